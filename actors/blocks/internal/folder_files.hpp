// Turns a folder on disk into a stream (domains/content/folder_stream.hpp), and back. This runs in the program that
// names the folder. It opens everything below that folder relative to its parent, and never through a symbolic link.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/domains/content/folder_stream.hpp"

#include <filesystem>

namespace hanse::internal {

struct folder_counts {
  std::uint64_t files = 0, folders = 0, bytes = 0;
};

/// Reads a folder. Errors: `not_found`, `permission_denied`, `io_error`, `too_deep`, `too_long`.
class folder_reader {
public:
  /// Reads all names, so that a limit refuses the folder before anything is stored.
  expected<unit> open(const std::filesystem::path& folder, const std::function<bool()>& is_cancelled = {});

  /// Fills the span with the next bytes of the stream and returns their number; 0: the end.
  expected<std::size_t> read(std::span<std::byte> into);

  const folder_counts& all() const noexcept { return all_; }
  std::uint64_t files_read() const noexcept { return files_read_; }
  const std::vector<std::string>& left_out() const noexcept { return left_out_; } ///< links, devices and the like

private:
  expected<unit> scan(int folder, std::size_t depth, const std::function<bool()>& is_cancelled);
  expected<unit> begin(folder_record record);

  std::filesystem::path path_; ///< of the present folder, for errors
  std::deque<folder_record> records_;
  std::vector<socket_fd> parents_;
  bytes pending_; ///< the rest of a record
  socket_fd file_;
  std::string file_name_;
  std::uint64_t file_left_ = 0, files_read_ = 0;
  folder_counts all_;
  std::vector<std::string> left_out_;
};

/// Writes a folder under a hidden name, and gives it its own when it is whole and durable. If the folder exists, the
/// hidden one is inside it, and its entries move up at the end. Errors: `already_exists` (it is not empty, or another
/// get is writing it), `not_found`, `permission_denied`, `io_error`, and those of decode_folder_record.
class folder_writer {
public:
  folder_writer() = default;
  folder_writer(const folder_writer&) = delete;
  folder_writer& operator=(const folder_writer&) = delete;
  ~folder_writer(); ///< removes what `finish` has not named

  /// Also removes what a killed get of this folder has left.
  expected<unit> open(const std::filesystem::path& folder);
  expected<unit> write(byte_view stream);
  expected<unit> finish();

  const folder_counts& written() const noexcept { return written_; }
  std::uint64_t bytes_in_all() const noexcept { return bytes_in_all_; }

private:
  struct open_folder {
    socket_fd fd;
    std::uint16_t mode = 0;
  };
  expected<unit> begin(const folder_record& record);
  expected<unit> end_folder();
  expected<unit> move_entries();

  std::filesystem::path target_, path_; ///< `path_`: of the present folder, for errors
  bool exists_ = false;
  socket_fd home_, hidden_, root_; ///< each contains the next; `home_` is the target if that exists
  std::string hidden_name_;
  unsigned umask_ = 0;
  std::uint16_t root_mode_ = usual_root_mode;
  std::vector<open_folder> folders_;
  std::vector<std::pair<std::string, std::uint16_t>> top_modes_; ///< of the root's folders that their owner cannot use
  bytes pending_;                                                ///< the start of a record
  socket_fd file_;
  std::string file_name_;
  std::uint64_t file_left_ = 0, bytes_in_all_ = 0;
  folder_counts written_;
};

/// Gives a file or a folder another name, unless that name is taken. Returns false and sets errno if it fails.
bool rename_without_replacing(int from_folder, const char* from, int to_folder, const char* to);

} // namespace hanse::internal
