// A node whose disk is getting full sets some space aside in a file. If it fills the disk and stops, its next start
// takes that space back, so that the operator can delete something. Deleting an engine takes a part of it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>

#include <fcntl.h>
#include <unistd.h>

namespace hanse::internal {

/// With less, a full write-ahead log may not fit.
inline constexpr std::int64_t disk_reserve_bytes = 8 << 20;
/// The free space below which a node keeps its reserve. A larger commit can fill the disk before that.
inline constexpr std::uint64_t reserve_below_bytes = 256 << 20;

inline constexpr std::uint64_t room_for_deleting_bytes = 2 << 20;

class disk_reserve {
public:
  explicit disk_reserve(const std::filesystem::path& folder) : file_(folder / "reserve") {}

  /// Makes the empty file. A folder without it, such as a backup, gets no reserve.
  void allow() const {
    if (const int fd = ::open(file_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600); fd >= 0) ::close(fd);
  }

  /// Fills the file, unless the disk has too few `free_bytes` for that. If this fails, a later call tries again.
  void fill(std::uint64_t free_bytes) const {
    const int fd =
        free_bytes < std::uint64_t{2} * disk_reserve_bytes ? -1 : ::open(file_.c_str(), O_WRONLY | O_CLOEXEC);
    if (fd < 0) return;
    if (::lseek(fd, 0, SEEK_END) < disk_reserve_bytes && ::posix_fallocate(fd, 0, disk_reserve_bytes) != 0) release();
    ::close(fd);
  }

  /// Empties the file if the disk has less free space than it holds.
  void release_if_needed() const {
    std::error_code absent;
    if (std::filesystem::space(file_, absent).available < std::uint64_t{disk_reserve_bytes}) release();
  }

  /// Shortens the file until the disk has `free_bytes`. The rest stays for the next start.
  void make_room(std::uint64_t free_bytes) const {
    std::error_code absent;
    const auto available = std::filesystem::space(file_, absent).available;
    const auto size = std::filesystem::file_size(file_, absent);
    if (!absent && available < free_bytes)
      std::filesystem::resize_file(file_, size - std::min(size, free_bytes - available), absent);
  }

private:
  void release() const {
    std::error_code absent;
    std::filesystem::resize_file(file_, 0, absent);
  }

  std::filesystem::path file_;
};

} // namespace hanse::internal
