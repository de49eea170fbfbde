// Private files on POSIX file systems: permissions, and new files that are complete or absent. These functions block,
// so use them at start-up and in commands.
#include "hanse/crypto/keys/private_file.hpp"

#include "hanse/crypto/keys/internal/file_sync.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

namespace hanse {

namespace {

/// A file descriptor, closed at the end of its scope.
class descriptor {
public:
  explicit descriptor(int fd) : fd_(fd) {}
  ~descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  int get() const { return fd_; }

private:
  int fd_;
};

/// Converts the last error of the system. `what` names the call that failed.
error system_error(const char* what) {
  const int number = errno;
  auto detail = std::string{what} + ": " + std::generic_category().message(number);
  if (number == EEXIST) return {errc::already_exists, std::move(detail)};
  if (number == ENOENT) return {errc::not_found, std::move(detail)};
  return {errc::io_error, std::move(detail)};
}

expected<unit> write_all(int fd, byte_view data) {
  while (!data.empty()) {
    const auto written = ::write(fd, data.data(), data.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return error{errc::io_error, system_error("write").detail};
    data = data.subspan(static_cast<std::size_t>(written));
  }
  if (internal::sync_descriptor(fd) != 0) return error{errc::io_error, system_error("fsync").detail};
  return ok();
}

/// Writes `content` to a temporary file beside `path`. `publish` then turns that file into `path`.
template <class Publish>
expected<unit> write_by_way_of(const std::filesystem::path& path, byte_view content, random_source& random,
                               Publish publish) {
  std::array<std::byte, 8> suffix{};
  random.fill(suffix);
  const auto temporary = path.parent_path() / (".hanse-" + to_hex(suffix) + ".tmp");
  const descriptor file{::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR)};
  if (file.get() < 0) return error{errc::io_error, system_error("open").detail};
  auto result = write_all(file.get(), content);
  if (result && publish(temporary.c_str(), path.c_str()) != 0) result = system_error("publish");
  ::unlink(temporary.c_str());
  if (result) result = sync_folder(path);
  return result;
}

/// Gives a file a name that no other file has, in the best way that the file system offers. Fails like `link`.
int publish_under_new_name(const char* from, const char* to) {
  if (::link(from, to) == 0) return 0;
  if (errno != EPERM && errno != EOPNOTSUPP && errno != ENOSYS && errno != EMLINK) return -1;
  if (::renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) return 0;
  if (errno != EINVAL && errno != EOPNOTSUPP && errno != ENOSYS) return -1;
  // An empty file reserves the name. A crash may leave it behind, but no other file is ever replaced.
  const int placeholder = ::open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (placeholder < 0) return -1;
  ::close(placeholder);
  if (::rename(from, to) == 0) return 0;
  const int reason = errno;
  ::unlink(to);
  errno = reason;
  return -1;
}

expected<unit> check_file(int fd) {
  struct stat info {};
  if (::fstat(fd, &info) != 0) return system_error("stat");
  if (!S_ISREG(info.st_mode)) return error{errc::bad_value, "not a regular file"};
  if ((info.st_mode & (S_IRWXG | S_IRWXO)) != 0)
    return error{errc::bad_permissions, "a file with a secret must be accessible to its owner only (mode 0600)"};
  return ok();
}

/// The whole file, if it is at most `size_max` long.
expected<secret_bytes> read_file(int fd, std::size_t size_max) {
  secret_bytes text(size_max + 1);
  std::size_t size = 0;
  while (size < text.size()) {
    const auto got = ::read(fd, text.data() + size, text.size() - size);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return system_error("read");
    if (got == 0) break;
    size += static_cast<std::size_t>(got);
  }
  if (size > size_max) return error{errc::too_long, "the file is larger than " + std::to_string(size_max) + " bytes"};
  text.resize(size);
  return text;
}

/// Returns false if the two files still have different access lists.
bool copy_access_list(const std::filesystem::path& from, int to) {
  constexpr const char* attribute = "system.posix_acl_access";
  const auto has_none = [] { return errno == ENODATA || errno == EOPNOTSUPP; };
  bytes list(std::size_t{64} * 1024); // the most that an attribute can have
  const auto size = ::getxattr(from.c_str(), attribute, list.data(), list.size());
  if (size >= 0) return ::fsetxattr(to, attribute, list.data(), static_cast<std::size_t>(size), 0) == 0;
  return has_none() && (::fremovexattr(to, attribute) == 0 || has_none()); // its folder may have given it a list
}

} // namespace

expected<unit> take_over_access(int file, const std::filesystem::path& replaced, unsigned mode_max) {
  struct stat old {};
  if (::stat(replaced.c_str(), &old) != 0) return error{errc::io_error, system_error(replaced.c_str()).detail};
  const bool has_same_readers = (mode_max & ~S_IRWXU) != 0 && ::fchown(file, static_cast<uid_t>(-1), old.st_gid) == 0 &&
                                copy_access_list(replaced, file);
  // File systems without modes, such as FAT, refuse the call. Their files all have the same readers.
  if (::fchmod(file, old.st_mode & mode_max & (has_same_readers ? ACCESSPERMS : S_IRWXU)) != 0 && errno != EPERM &&
      errno != EOPNOTSUPP)
    return error{errc::io_error, system_error(replaced.c_str()).detail};
  return ok();
}

expected<unit> sync_folder(const std::filesystem::path& path) {
  auto folder = path.parent_path();
  const descriptor dir{::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (dir.get() < 0 && errno == EACCES) return ok(); // one may write into a folder that one may not read
  if (dir.get() < 0 ||
      (internal::sync_descriptor(dir.get()) != 0 && errno != EINVAL && errno != EOPNOTSUPP)) // many shares cannot
    return error{errc::io_error, system_error("fsync").detail};
  return ok();
}

expected<secret_bytes> read_private_file(const std::filesystem::path& path, std::size_t size_max) {
  // Non-blocking, so that a pipe in the file's place is refused instead of waited for.
  const descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)};
  if (file.get() < 0) return system_error("open");
  HANSE_CHECK(check_file(file.get()));
  return read_file(file.get(), size_max);
}

expected<unit> write_private_file(const std::filesystem::path& path, byte_view content, random_source& random) {
  return write_by_way_of(path, content, random, publish_under_new_name);
}

expected<unit> replace_private_file(const std::filesystem::path& path, byte_view content, random_source& random) {
  return write_by_way_of(path, content, random, ::rename);
}

} // namespace hanse
