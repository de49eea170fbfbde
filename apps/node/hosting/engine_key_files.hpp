// The keys of a node's engines, in its folder `engines`. They are encrypted if the node's own key is.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"
#include "hanse/node/hosting/engine_folder.hpp"

namespace hanse::app {

/// The object never changes, so it needs no lock.
class engine_key_files {
public:
  engine_key_files(std::filesystem::path directory, std::optional<secret_bytes> passphrase, engine_file_copies& copies)
      : directory_(std::move(directory)), passphrase_(std::move(passphrase)), copies_(copies) {}

  /// The key file of an engine that was started here under that name.
  std::filesystem::path of_name(const std::string& name) const { return directory_ / (name + ".key"); }

  /// The key file of an engine that has moved here.
  std::filesystem::path of_moved(const identity& engine) const { return of_name(to_string(engine)); }

  /// The key file of a program's engine. It is apart from the others, so no program can take their identity.
  std::filesystem::path of_program(const std::string& name) const { return directory_ / "clients" / (name + ".key"); }

  const std::optional<secret_bytes>& passphrase() const noexcept { return passphrase_; }

  /// Errors: those of load_key_file.
  expected<key_pair> load(const std::filesystem::path& file) const;

  /// Loads the key of an engine. Errors: also `wrong_signer` if its file has another key now.
  expected<key_pair> key_of(const engine_record& engine) const;

  /// Loads the key in `file`, or creates it if there is none. Errors: also `not_found` if its engine has moved away.
  expected<key_pair> load_or_create(const std::filesystem::path& file, random_source& random) const;

  expected<unit> save(const std::filesystem::path& file, const key_pair& key, random_source& random) const;

  /// These three change the folder durably. A missing file is no error for `remove`.
  expected<unit> remove(const std::filesystem::path& file) const;
  expected<unit> rename(const std::filesystem::path& from, const std::filesystem::path& to) const;
  expected<unit> note_moved(const std::filesystem::path& key_file, const identity& engine) const;

  engine_file_copies& copies() const noexcept { return copies_; }

private:
  std::filesystem::path directory_;
  std::optional<secret_bytes> passphrase_;
  engine_file_copies& copies_;
};

/// The file that replaces a key which is found by a name, while its engine is elsewhere. It has the engine's identity,
/// and keeps the node from making a new engine under that name.
inline std::filesystem::path moved_note_of(const std::filesystem::path& key_file) {
  return key_file.string() + ".moved";
}

/// Returns the identity in that file, or none.
identity moved_engine_of(const std::filesystem::path& key_file);

} // namespace hanse::app
