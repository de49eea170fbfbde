// File access by POSIX calls, because permissions, exclusive creation and syncing matter here.
#include "hanse/text/text_file.hpp"

#include "hanse/crypto/bytes.hpp"
#include "hanse/crypto/keys/internal/file_sync.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/text_decoder.hpp"
#include "hanse/text/quoting.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <poll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

namespace hanse::app {

namespace fs = std::filesystem;

expected<unit> write_all(int fd, byte_view data, const fs::path& file) {
  while (!data.empty()) {
    auto n = ::write(fd, data.data(), data.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_failure(file, errno);
    data = data.subspan(static_cast<std::size_t>(n));
  }
  return ok();
}

expected<std::string> read_rest(int fd, std::size_t size_max, const fs::path& file) try {
  const auto too_long = [&] {
    return error{errc::too_long, file.string() + ": larger than " + std::to_string(size_max) + " bytes"};
  };
  std::string content;
  if (struct stat info{}; ::fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && ::lseek(fd, 0, SEEK_CUR) == 0) {
    if (static_cast<std::uint64_t>(info.st_size) > size_max) return too_long();
    content.reserve(static_cast<std::size_t>(info.st_size));
  }
  char buffer[16384];
  while (true) {
    auto n = ::read(fd, buffer, sizeof buffer);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_failure(file, errno);
    if (n == 0) return content;
    if (content.size() + static_cast<std::size_t>(n) > size_max) return too_long();
    content.append(buffer, static_cast<std::size_t>(n));
  }
} catch (const std::bad_alloc&) {
  return error{errc::too_long, file.string() + ": too large for the memory of this process"};
}

error io_failure(const fs::path& file, int error_number) {
  auto code = error_number == ENOENT   ? errc::not_found
              : error_number == EEXIST ? errc::already_exists
              : error_number == EACCES ? errc::permission_denied
                                       : errc::io_error;
  return {code, file.string() + ": " + std::generic_category().message(error_number)};
}

expected<unique_fd> open_file(const fs::path& file, int flags, unsigned mode) {
  unique_fd fd{::open(file.c_str(), flags | O_CLOEXEC, mode)};
  if (!fd) return io_failure(file, errno);
  return fd;
}

expected<std::string> read_text_file(const fs::path& file, std::size_t size_max) try {
  const auto name = file == "-" ? "standard input" : file.string();
  HANSE_TRY(const auto fd, file == "-" ? unique_fd{} : open_file(file));
  HANSE_TRY(const auto data, read_rest(fd ? fd.get() : STDIN_FILENO, size_max, name));
  std::string text;
  HANSE_CHECK(decode_text(data, name, [&](std::string_view part) { text += part; }));
  return text;
} catch (const std::bad_alloc&) {
  return error{errc::too_long, file.string() + ": too large for the memory of this process"};
}

expected<unit> read_input_lines(std::size_t size_max,
                                const std::function<bool(const std::string& line, std::size_t number)>& use,
                                const std::function<bool()>& pause, const fs::path& file) {
  const auto name = file == "-" ? "standard input" : file.string();
  HANSE_TRY(const auto opened, file == "-" ? unique_fd{} : open_file(file));
  const auto fd = opened ? opened.get() : STDIN_FILENO;
  std::string arrived, line;
  text_decoder decoder{name, [&](std::string_view part) { arrived += part; }};
  std::array<char, 65536> buffer{};
  for (std::size_t number = 1;;) {
    const auto n = ::read(fd, buffer.data(), buffer.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_failure(name, errno);
    HANSE_CHECK(n == 0 ? decoder.finish() : decoder.add({buffer.data(), static_cast<std::size_t>(n)}));
    if (n == 0) arrived += '\n';
    for (std::string_view rest = arrived;; ++number, line.clear()) {
      const auto end = rest.find('\n');
      line += rest.substr(0, end);
      if (line.size() > size_max)
        return error{errc::too_long, name + ':' + std::to_string(number) + ": a line has at most " +
                                         std::to_string(size_max) + " bytes"};
      if (end == rest.npos) break;
      rest.remove_prefix(end + 1);
      if (!trim_spaces(line).empty() && !use(line, number)) return ok();
    }
    if (n == 0) return ok();
    arrived.clear();
    pollfd input{fd, POLLIN, 0};
    if (::poll(&input, 1, 0) <= 0 && !pause()) return ok();
  }
}

expected<std::string> read_text_tail(const fs::path& file, std::size_t bytes) {
  HANSE_TRY(const auto fd, open_file(file));
  auto size = ::lseek(fd.get(), 0, SEEK_END);
  if (size < 0) return io_failure(file, errno);
  ::lseek(fd.get(), std::max<off_t>(0, size - static_cast<off_t>(bytes)), SEEK_SET);
  return read_rest(fd.get(), 2 * bytes + 1, file); // it may grow while it is read
}

namespace {

/// If `replaced` is not empty, the new file gets its permissions, as far as `mode` allows them.
expected<unit> create_file(const fs::path& file, std::string_view content, unsigned mode, const fs::path& replaced) {
  HANSE_TRY(const auto fd, open_file(file, O_WRONLY | O_CREAT | O_EXCL, replaced.empty() ? mode : mode & 0600));
  auto written = write_all(fd.get(), as_byte_view(content), file);
  if (written && !replaced.empty())
    if (const auto taken = take_over_access(fd.get(), replaced, mode); !taken)
      written = error{taken.code(), file.string() + ": " + taken.error().detail};
  if (written && internal::sync_descriptor(fd.get()) != 0) written = io_failure(file, errno);
  if (written) written = sync_folder(file);
  if (!written) ::unlink(file.c_str());
  return written;
}

} // namespace

expected<unit> write_new_file(const fs::path& file, std::string_view content, unsigned mode) {
  return create_file(file, content, mode, {});
}

fs::path temporary_name_beside(const fs::path& file) {
  std::array<std::byte, 8> suffix{};
  system_random{}.fill(suffix);
  return file.parent_path() / (".hanse-" + to_hex(suffix) + ".tmp");
}

expected<unit> replace_file(const fs::path& file, std::string_view content, unsigned mode) {
  std::error_code failed;
  if (const auto kind = fs::status(file, failed); fs::exists(kind) && !fs::is_regular_file(kind)) {
    HANSE_TRY(const auto fd, open_file(file, O_WRONLY));
    return write_all(fd.get(), as_byte_view(content), file);
  }
  auto target = fs::canonical(file, failed);
  if (failed) target = file;
  const auto temporary = temporary_name_beside(target);
  if (const auto written = create_file(temporary, content, mode, failed ? fs::path{} : target); !written)
    return error{written.code(), file.string() + written.error().detail.substr(temporary.string().size())};
  if (::rename(temporary.c_str(), target.c_str()) == 0) return sync_folder(target);
  auto failure = io_failure(file, errno);
  ::unlink(temporary.c_str());
  return failure;
}

expected<unit> sync_tree(const fs::path& top) {
  std::error_code failed;
  if (fs::is_directory(top, failed)) {
    for (fs::directory_iterator i{top, failed}; !failed && i != fs::directory_iterator{}; i.increment(failed))
      HANSE_CHECK(sync_tree(i->path()));
    if (failed) return io_failure(top, failed.value());
    HANSE_CHECK(sync_folder(top / "."));
  } else {
    HANSE_TRY(const auto fd, open_file(top));
    if (internal::sync_descriptor(fd.get()) != 0) return io_failure(top, errno);
  }
  return sync_folder(top);
}

expected<unit> make_private_directory(const fs::path& directory) {
  if (::mkdir(directory.c_str(), 0700) == 0)
    return sync_folder(directory.has_filename() ? directory : directory.parent_path());
  if (errno != EEXIST) return io_failure(directory, errno);
  struct stat info{};
  if (::stat(directory.c_str(), &info) != 0) return io_failure(directory, errno);
  if (!S_ISDIR(info.st_mode)) return error{errc::io_error, directory.string() + ": is no directory"};
  if (info.st_uid != ::geteuid()) return error{errc::bad_permissions, directory.string() + ": belongs to another user"};
  if ((info.st_mode & 077) != 0)
    return error{errc::bad_permissions,
                 directory.string() + ": is open to others (run: chmod 700 " + shell_word(directory.string()) + ")"};
  return ok();
}

expected<file_digest> hash_file(const fs::path& file) {
  HANSE_TRY(const auto fd, open_file(file));
  struct stat info{};
  if (::fstat(fd.get(), &info) != 0) return io_failure(file, errno);
  if (!S_ISREG(info.st_mode)) return error{errc::io_error, file.string() + ": is no regular file"};
  auto size = static_cast<std::size_t>(info.st_size);
  if (size == 0) return file_digest{blake2b_256(byte_view{}), 0};
  // Mapped, so that a file larger than memory works.
  auto* data = ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd.get(), 0);
  if (data == MAP_FAILED) return io_failure(file, errno);
  auto hash = blake2b_256(byte_view{static_cast<const std::byte*>(data), size});
  ::munmap(data, size);
  return file_digest{hash, size};
}

} // namespace hanse::app
