// Reads and writes whole files, such as configurations and reports. For keys, use crypto/keys/key_file.hpp.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/text/unique_fd.hpp"

#include <fcntl.h>
#include <filesystem>
#include <functional>

namespace hanse::app {

/// Opens a file, by default to read it. Errors: `not_found`, `already_exists`, `permission_denied`, `io_error`.
expected<unique_fd> open_file(const std::filesystem::path& file, int flags = O_RDONLY, unsigned mode = 0600);

/// Returns the text of a file of at most `size_max` bytes, as text_decoder gives it; "-" is standard input. Errors:
/// `not_found`, `too_long`, `bad_value`, `io_error`; the detail names the file.
expected<std::string> read_text_file(const std::filesystem::path& file, std::size_t size_max);

/// Calls `use` for each line of a file that is not blank, as soon as it has arrived, until `use` returns false.
/// Calls `pause` before it waits for more input; that may return false, too.
/// Errors: `too_long` (a line of more than `size_max` bytes), and those of read_text_file.
expected<unit> read_input_lines(std::size_t size_max,
                                const std::function<bool(const std::string& line, std::size_t number)>& use,
                                const std::function<bool()>& pause, const std::filesystem::path& file = "-");

/// Reads the rest of an open file, of at most `size_max` bytes; `name` is for messages. Errors: `too_long`,
/// `io_error`.
expected<std::string> read_rest(int file, std::size_t size_max, const std::filesystem::path& name);

/// Writes all of `data` to an open file. Error: `io_error`.
expected<unit> write_all(int file, byte_view data, const std::filesystem::path& name);

/// Reads the last `bytes` of a file, or all of it. Errors: `not_found`, `io_error`.
expected<std::string> read_text_tail(const std::filesystem::path& file, std::size_t bytes);

/// Writes a new file of mode `mode`, complete and synced. Errors: `already_exists` (never overwrites), `io_error`.
expected<unit> write_new_file(const std::filesystem::path& file, std::string_view content, unsigned mode = 0600);

/// Returns an unused name beside `file`, for writing it before it gets its own name.
std::filesystem::path temporary_name_beside(const std::filesystem::path& file);

/// Creates or replaces a file, by renaming a temporary one. Follows a symbolic link, and writes into a device or a pipe
/// such as /dev/stdout. A replaced file keeps those of its permissions that `mode` allows. Error: `io_error`.
expected<unit> replace_file(const std::filesystem::path& file, std::string_view content, unsigned mode = 0644);

/// Makes a file, or a directory with all that it contains, durable with its name. Error: `io_error`.
expected<unit> sync_tree(const std::filesystem::path& top);

/// Creates `directory` (not its parents) with mode 0700, or checks that it belongs to this user and is closed to
/// others. Errors: `bad_permissions`, `io_error`.
expected<unit> make_private_directory(const std::filesystem::path& directory);

/// BLAKE2b-256 of a file of any size, and its size.
struct file_digest {
  digest hash;
  std::uint64_t size = 0;
};
expected<file_digest> hash_file(const std::filesystem::path& file);

/// Makes an error from errno: "PATH: message of the operating system".
error io_failure(const std::filesystem::path& file, int error_number);

} // namespace hanse::app
