// Writes, checks and restores backups. A backup is a folder with a node's configuration, keys, database and content,
// and with contents.json, which has the hashes of the other files, and the place of the node's configuration.
#pragma once

#include "hanse/actors/store/database.hpp"
#include "hanse/control/engine_move.hpp"
#include "hanse/control/requests/backups.hpp"

namespace hanse::app {

/// What an operator is told who lets an engine go on from an earlier copy of its data.
inline constexpr const char* what_may_repeat =
    "What an engine has done since then is forgotten, also if it has answered. Its timers fire again, and its "
    "undelivered messages are sent again. A message that it handles again may pay or send a second time.";

/// Returns the piece with some records of a node's database. The backup notes the node's `config_file`, so that a
/// restore finds the node's later bans.
backup_piece piece_of_records(const std::vector<record>& records, const std::filesystem::path& config_file);

using piece_taker = std::function<expected<unit>(const backup_piece&)>;

/// Calls `take` for each piece of a backup, until that fails.
using backup_source = std::function<expected<unit>(const piece_taker& take)>;

/// Writes a backup to a new folder, which gets its name when it is complete and durable. Errors: `already_exists`,
/// `io_error`, those of `source`.
expected<unit> write_backup(const std::filesystem::path& folder, const backup_source& source);

/// Writes a backup of a node that does not run. `node` is its directory or its configuration. The
/// data keeps its format, so the release that has written it can run the restored node. Errors: those of write_backup.
expected<unit> back_up_stopped_node(const std::filesystem::path& node, const std::filesystem::path& folder);

struct check_result {
  std::uint64_t records = 0; ///< that were read from the node's database
  std::vector<std::string> problems;
};

/// Reads all of a backup, or of the directory or data directory of a node that does not run.
check_result check_stored_data(const std::filesystem::path& folder);

/// Restores a node from a backup, after checking it. Never replaces a file, which may be newer than the backup or
/// another node's only key. Adds the bans that read_bans finds in `bans_from`, which by default is where the node was.
/// Returns why the default place had none to read, or no error. Errors: `already_exists`, `bad_value` (the backup is
/// damaged), `io_error`, and those of read_bans for a `bans_from` that is given.
expected<std::optional<error>> restore_backup(const std::filesystem::path& backup,
                                              const std::filesystem::path& directory,
                                              const std::filesystem::path& bans_from = {});

/// Returns lines that tell an operator what a restore of this backup has not brought back, and what to do next.
/// `without_bans` is the result of restore_backup.
std::string what_a_backup_lacks(const std::filesystem::path& backup, const std::optional<error>& without_bans);

/// Gives `take` the state of each object of an engine in a backup, without starting a node. `engine` is a name or an
/// identity. Errors: `not_found`, `bad_value` (the backup is damaged), and those of `take`.
expected<unit> read_states_in_backup(const std::filesystem::path& backup, const std::string& engine,
                                     const std::function<expected<unit>(std::string_view key, byte_view state)>& take);

/// Lets one engine of a running node go on from its data in a backup, after checking that. `engine` is a name or an
/// identity. Returns the node's answer. Errors: `not_found`, `bad_value` (the backup is damaged), those of the node.
expected<started_engine> restore_engine_from(const node_asker& node, const std::string& engine,
                                             const std::filesystem::path& backup);

} // namespace hanse::app
