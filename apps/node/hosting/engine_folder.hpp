// The records in the folder `engines` of a node: a file IDENTITY.json for each engine that says whether it may run
// here. What the engines store is in the node's database.
#pragma once

#include "hanse/node/config/node_config.hpp"
#include "hanse/node/hosting/engine_file_copies.hpp"

#include <nlohmann/json_fwd.hpp>

#include <set>

namespace hanse::app {

enum class engine_place {
  here,     ///< it may run on this node, and on no other
  leaving,  ///< it is stopped, and its data stays until another node has it
  arriving, ///< its data is incomplete, so it may not run
  gone      ///< the record only keeps the configuration and old copies from starting it
};

/// What a node remembers of an engine. Each start gives the engine's advert a higher version, so the version at which
/// the engine was exported identifies a move.
struct engine_record : engine_config {
  identity id;
  engine_place place = engine_place::here;
  bool starts = false;        ///< with the node, even though the configuration does not name it
  std::uint64_t version = 0;  ///< of the last move from or to this node
  std::uint64_t imported = 0; ///< the last move that ended here
  std::uint64_t refused = 0;  ///< the last move to this node that was cancelled
  std::string to;             ///< the node that it is leaving for, if that is known
  std::string secret_hash;    ///< a program needs the secret with this hash to run the engine; empty: it needs none

  bool has_old_default = false; ///< a release before 0.11 has stored it; see migrations/old_default_rule.hpp

  /// During an export or import: the user's file, and the hidden name that it has meanwhile.
  std::filesystem::path file, temporary;
  bool is_configured = false; ///< not stored

  friend bool operator==(const engine_record&, const engine_record&) = default;
};

class engine_folder {
public:
  engine_folder(std::filesystem::path directory, engine_file_copies& copies)
      : directory_(std::move(directory)), copies_(copies) {}

  /// Creates the folder if necessary, and reads its records. Errors: `io_error`, `bad_value` (a record is damaged).
  expected<unit> open();

  const std::filesystem::path& directory() const noexcept { return directory_; }
  const std::map<identity, engine_record>& all() const noexcept { return records_; }
  std::optional<engine_record> find(const identity& engine) const;

  /// Finds an engine by its identity, or by its name unless it is gone. Errors: `not_found`, `bad_value` (several have
  /// this name).
  expected<engine_record> find(const std::string& text) const;

  /// Returns the records with this name that are not gone.
  std::vector<engine_record> called(const std::string& name) const;

  /// Returns the rules that an engine has had: under its identity, or else under its name and an earlier key. Engines
  /// of programs and those of the node inherit nothing from each other.
  access_rules earlier_rules(const identity& engine, const engine_config& config) const;

  /// Adds or replaces a record, durably. Error: `io_error`.
  expected<unit> save(const engine_record& engine);
  expected<unit> remove(const identity& engine);

  /// Whether a file is in this folder. Key files elsewhere belong to the user, and are never removed.
  bool contains(const std::filesystem::path& file) const;

private:
  std::string text_of(const engine_record& engine) const;
  bool is_stored(const engine_record& engine) const;
  void keep(const engine_record& engine);

  std::filesystem::path directory_;
  engine_file_copies& copies_;
  std::map<identity, engine_record> records_;
  std::set<std::pair<std::string, identity>> names_; ///< of the records that are not gone
};

/// Says why an engine that is not `here` does not run, and what to do.
error cannot_run(const engine_record& engine);

/// Returns the settings that move with an engine: all but its key file.
nlohmann::json settings_of(const engine_config& engine);

/// Reads them, also from an earlier release. Errors: those of identity::parse. Throws nlohmann::json::exception.
expected<unit> read_settings(const nlohmann::json& settings, engine_config& engine);

/// Removes a file durably. It is no error if there is none. Error: `io_error`.
expected<unit> remove_file(const std::filesystem::path& file);

/// Renames a file durably within its directory. Errors: `not_found`, `permission_denied`, `io_error`.
expected<unit> rename_file(const std::filesystem::path& from, const std::filesystem::path& to);

} // namespace hanse::app
