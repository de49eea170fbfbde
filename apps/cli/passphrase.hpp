// Reads a passphrase from a file, the environment, or the terminal without echo, and makes keys with one.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"

#include <filesystem>
#include <optional>

namespace CLI {
class App;
}

namespace hanse::app {

/// Where a passphrase comes from, in this order: `file`, HANSE_PASSPHRASE, the terminal.
struct passphrase_options {
  std::filesystem::path file; ///< the passphrase is its first line of text; refused if others can read it; empty: none
  bool confirm = false;       ///< ask twice on the terminal, for a new key
  std::string prompt = "Passphrase: ";
};

/// Errors: `bad_permissions`, `not_found`, `io_error` for the file; `bad_value` (empty, too long, or the two differ);
/// `wrong_passphrase` if there is no file, no variable and no terminal.
expected<secret_bytes> get_passphrase(const passphrase_options& options);

/// Loads a key file. Sets `used` to the passphrase, if the key has one. Errors name the file that is wrong.
expected<key_pair> load_key(const std::filesystem::path& file, const passphrase_options& options,
                            std::optional<secret_bytes>* used = nullptr);

inline constexpr const char* passphrase_file_help = "Take the first line of this file as the passphrase";

/// The options of a command that creates an encrypted key.
struct new_key_options {
  std::string passphrase_file;
  bool no_passphrase = false;

  void add_to(CLI::App& command);
};

/// Makes a key in a new file. Errors: those of get_passphrase and write_key_file.
expected<identity> make_key_file(const std::filesystem::path& file, const new_key_options& options,
                                 const std::string& prompt);

} // namespace hanse::app
