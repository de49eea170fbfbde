// Small files with secrets, such as keys: accessible to their owner only, and complete or absent. POSIX.
#pragma once

#include "hanse/crypto/keys/secret_bytes.hpp"
#include "hanse/crypto/random.hpp"

#include <filesystem>

namespace hanse {

/// Appends text to a secret.
inline void append_text(secret_bytes& secret, std::string_view text) {
  const auto view = as_byte_view(text);
  secret.insert(secret.end(), view.begin(), view.end());
}

/// Reads a whole regular file. Refuses it if others than its owner may access it.
/// Errors: `not_found`, `bad_permissions` (group or others have any access), `bad_value` (no regular file), `too_long`,
/// `io_error`.
expected<secret_bytes> read_private_file(const std::filesystem::path& path, std::size_t size_max);

/// Writes a new file of mode 0600: writes a temporary file next to `path`, syncs it, and links it. Never overwrites.
/// Errors: `already_exists`, `io_error` (also when the folder does not exist).
expected<unit> write_private_file(const std::filesystem::path& path, byte_view content, random_source& random);

/// The same, but atomically replaces the file that is there.
/// Error: `io_error` (also when the folder does not exist).
expected<unit> replace_private_file(const std::filesystem::path& path, byte_view content, random_source& random);

/// Gives the open `file` the group, the access list and the mode of the file that it is about to replace, but no bits
/// outside `mode_max`. If the group cannot be kept, only the owner has access. Create `file` with mode 0600, so that
/// nobody opens it earlier. Error: `io_error`.
expected<unit> take_over_access(int file, const std::filesystem::path& replaced, unsigned mode_max = 0777);

/// Syncs the folder that contains `path`, so that a new name in it survives a crash. Error: `io_error`.
expected<unit> sync_folder(const std::filesystem::path& path);

} // namespace hanse
