// See internal/folder_files.hpp.
#include "hanse/actors/blocks/internal/folder_files.hpp"

#include "hanse/crypto/keys/internal/file_sync.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <dirent.h>
#include <fcntl.h>
#include <fstream>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace hanse::internal {

namespace {

using record_type = folder_record::type;

constexpr int open_below = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
constexpr const char* hidden_root_name = "folder";

error folder_failure(const std::filesystem::path& path, int number) {
  const auto code = number == ENOENT   ? errc::not_found
                    : number == EEXIST ? errc::already_exists
                    : number == EACCES ? errc::permission_denied
                                       : errc::io_error;
  return {code, path.string() + ": " + std::generic_category().message(number)};
}

error error_in(const std::filesystem::path& path, const error& e) {
  return {e.code, path.string() + ": " + e.detail};
}

/// Returns the sorted names in a folder.
expected<std::vector<std::string>> names_in_folder(int folder, const std::filesystem::path& path) {
  socket_fd own{::openat(folder, ".", open_below)};
  const std::unique_ptr<DIR, int (*)(DIR*)> listing{own.get() < 0 ? nullptr : ::fdopendir(own.get()), ::closedir};
  if (!listing) return folder_failure(path, errno);
  own.release();
  std::vector<std::string> names;
  while (names.size() <= manifest_entries_max) {
    errno = 0;
    const auto* entry = ::readdir(listing.get());
    if (!entry && errno != 0) return folder_failure(path, errno);
    if (!entry) {
      std::ranges::sort(names);
      return names;
    }
    if (const std::string_view name = entry->d_name; name != "." && name != "..") names.emplace_back(name);
  }
  return error_in(path, folder_too_large());
}

/// Removes all that is in a folder, even if the folders below forbid writing.
void empty_folder(int folder) {
  const auto names = names_in_folder(folder, {});
  if (!names) return;
  for (const auto& name : *names) {
    struct stat is{};
    if (::fstatat(folder, name.c_str(), &is, AT_SYMLINK_NOFOLLOW) != 0) continue;
    if (S_ISDIR(is.st_mode)) {
      ::fchmodat(folder, name.c_str(), S_IRWXU, 0);
      if (const socket_fd below{::openat(folder, name.c_str(), open_below)}; below.get() >= 0)
        empty_folder(below.get());
    }
    ::unlinkat(folder, name.c_str(), S_ISDIR(is.st_mode) ? AT_REMOVEDIR : 0);
  }
}

/// The kernel applies the umask, except below a default access list. umask(2) cannot read it safely among threads.
unsigned umask_of_process() {
  std::ifstream status{"/proc/self/status"};
  unsigned mask = 0;
  for (std::string word; status >> word && word != "Umask:";) continue;
  status >> std::oct >> mask;
  return mask;
}

/// Takes from a folder the permissions that `mode` lacks. Returns false and sets errno if it fails.
bool restrict_folder(int folder, unsigned mode) {
  struct stat is{};
  if (::fstat(folder, &is) != 0) return false;
  return (is.st_mode & 0777 & ~mode) == 0 || ::fchmod(folder, is.st_mode & (07000 | mode)) == 0;
}

} // namespace

bool rename_without_replacing(int from_folder, const char* from, int to_folder, const char* to) {
  if (::renameat2(from_folder, from, to_folder, to, RENAME_NOREPLACE) == 0) return true;
  if (errno != EINVAL && errno != ENOSYS) return false;
  struct stat is{}; // some file systems, such as NFS, lack that flag
  if (::fstatat(to_folder, to, &is, AT_SYMLINK_NOFOLLOW) != 0) return ::renameat(from_folder, from, to_folder, to) == 0;
  errno = EEXIST;
  return false;
}

// --- reading ---

expected<unit> folder_reader::open(const std::filesystem::path& folder, const std::function<bool()>& is_cancelled) {
  path_ = folder;
  const auto& root = parents_.emplace_back(::open(folder.c_str(), open_below & ~O_NOFOLLOW));
  struct stat is{};
  if (root.get() < 0 || ::fstat(root.get(), &is) != 0) return folder_failure(folder, errno);
  pending_ = encode(folder_record{record_type::folder, static_cast<std::uint16_t>(is.st_mode & 0777)});
  return scan(root.get(), 0, is_cancelled);
}

expected<unit> folder_reader::scan(int folder, std::size_t depth, const std::function<bool()>& is_cancelled) {
  if (const auto fits = check_folder_depth(depth); !fits) return error_in(path_, fits.error());
  if (is_cancelled && is_cancelled()) return errc::cancelled;
  ++all_.folders;
  HANSE_TRY(const auto names, names_in_folder(folder, path_));
  for (const auto& name : names) {
    struct stat is{};
    if (::fstatat(folder, name.c_str(), &is, AT_SYMLINK_NOFOLLOW) != 0) return folder_failure(path_ / name, errno);
    if (!is_manifest_name(name)) return folder_failure(path_ / name, ENAMETOOLONG);
    const auto mode = static_cast<std::uint16_t>(is.st_mode & 0777);
    if (S_ISREG(is.st_mode)) {
      records_.push_back({record_type::file, mode, 0, name});
      ++all_.files;
      all_.bytes += static_cast<std::uint64_t>(is.st_size);
    } else if (S_ISDIR(is.st_mode)) {
      records_.push_back({record_type::folder, mode, 0, name});
      const socket_fd below{::openat(folder, name.c_str(), open_below)};
      if (below.get() < 0) return folder_failure(path_ / name, errno);
      path_ /= name;
      HANSE_CHECK(scan(below.get(), depth + 1, is_cancelled));
      path_ = path_.parent_path();
    } else {
      left_out_.push_back((path_ / name).string());
    }
  }
  records_.push_back({record_type::end});
  return ok();
}

expected<unit> folder_reader::begin(folder_record record) {
  if (record.kind == record_type::end) {
    parents_.pop_back();
    path_ = path_.parent_path();
  } else if (record.kind == record_type::folder) {
    parents_.emplace_back(::openat(parents_.back().get(), record.name.c_str(), open_below));
    if (parents_.back().get() < 0) return folder_failure(path_ / record.name, errno);
    path_ /= record.name;
  } else { // it may have become a link or a pipe meanwhile
    file_ =
        socket_fd{::openat(parents_.back().get(), record.name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)};
    struct stat is{};
    if (file_.get() < 0 || ::fstat(file_.get(), &is) != 0) return folder_failure(path_ / record.name, errno);
    if (!S_ISREG(is.st_mode)) return error_in(path_ / record.name, {errc::io_error, "it is no longer a file"});
    file_left_ = record.size = static_cast<std::uint64_t>(is.st_size);
    file_name_ = record.name;
    ++files_read_;
  }
  pending_ = encode(record);
  return ok();
}

expected<std::size_t> folder_reader::read(std::span<std::byte> into) {
  auto rest = into;
  while (!rest.empty()) {
    if (!pending_.empty()) {
      const auto size = std::min(rest.size(), pending_.size());
      std::copy_n(pending_.begin(), size, rest.begin());
      pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(size));
      rest = rest.subspan(size);
    } else if (file_left_ > 0) {
      const auto size = ::read(file_.get(), rest.data(), std::min<std::uint64_t>(rest.size(), file_left_));
      if (size < 0 && errno == EINTR) continue;
      if (size < 0) return folder_failure(path_ / file_name_, errno);
      if (size == 0)
        return error_in(path_ / file_name_, {errc::io_error, "it has shrunk while it was read; try again"});
      file_left_ -= static_cast<std::uint64_t>(size);
      rest = rest.subspan(static_cast<std::size_t>(size));
    } else if (!records_.empty()) {
      HANSE_CHECK(begin(std::move(records_.front())));
      records_.pop_front();
    } else {
      break;
    }
  }
  return into.size() - rest.size();
}

// --- writing ---

folder_writer::~folder_writer() {
  if (hidden_.get() < 0) return;
  empty_folder(hidden_.get());
  ::unlinkat(home_.get(), hidden_name_.c_str(), AT_REMOVEDIR);
}

expected<unit> folder_writer::open(const std::filesystem::path& folder) {
  target_ = path_ = folder.has_filename() ? folder : folder.parent_path();
  const error taken{errc::already_exists, folder.string() + " already exists, and is not an empty directory"};
  std::error_code failed;
  exists_ = std::filesystem::exists(std::filesystem::symlink_status(target_, failed));
  if (exists_ && !std::filesystem::is_directory(target_, failed)) return taken;
  const auto home = exists_ ? target_ : target_.parent_path() / ".";
  home_ = socket_fd{::open(home.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)};
  if (home_.get() < 0 || target_.empty()) return folder_failure(folder, target_.empty() ? ENOENT : errno);
  // The name follows from the target, so that the next get finds what a killed one has left. Python uses it, too.
  const auto hash = blake2b_256(as_byte_view(exists_ ? std::string{} : target_.filename().string()));
  hidden_name_ = ".hanse-" + to_hex(hash.view().first(8)) + ".part";
  if (exists_) {
    const auto names = names_in_folder(home_.get(), folder);
    if (!names && names.error() != errc::too_long) return names.error();
    if (!names || (!names->empty() && *names != std::vector{hidden_name_})) return taken;
  }
  const bool is_new = ::mkdirat(home_.get(), hidden_name_.c_str(), S_IRWXU) == 0;
  if (!is_new && errno != EEXIST) return folder_failure(folder, errno);
  socket_fd hidden{::openat(home_.get(), hidden_name_.c_str(), open_below)};
  struct stat is{};
  if (hidden.get() < 0 || ::fstat(hidden.get(), &is) != 0) return folder_failure(home / hidden_name_, errno);
  if (!is_new && (is.st_uid != ::geteuid() || (is.st_mode & 077) != 0))
    return error_in(home / hidden_name_, {errc::already_exists, "it is not yours alone; remove it"});
  if (::flock(hidden.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return error_in(folder, {errc::already_exists, "another get is writing it"});
  hidden_ = std::move(hidden);
  empty_folder(hidden_.get());
  umask_ = umask_of_process();
  return ok();
}

expected<unit> folder_writer::begin(const folder_record& record) {
  if (record.kind == record_type::end) return end_folder();
  const auto mode = record.mode & ~umask_;
  if (record.kind == record_type::file) {
    file_ = socket_fd{
        ::openat(folders_.back().fd.get(), record.name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)};
    if (file_.get() < 0) return folder_failure(path_ / record.name, errno);
    file_name_ = record.name;
    file_left_ = record.size;
    ++written_.files;
    return ok();
  }
  const bool is_root = folders_.empty();
  if (is_root)
    bytes_in_all_ = record.size;
  else
    path_ /= record.name;
  const auto parent = is_root ? hidden_.get() : folders_.back().fd.get();
  const auto* name = is_root ? hidden_root_name : record.name.c_str();
  if (::mkdirat(parent, name, mode | S_IRWXU) != 0) return folder_failure(path_, errno);
  folders_.push_back({socket_fd{::openat(parent, name, open_below)}, record.mode});
  ++written_.folders;
  return folders_.back().fd.get() < 0 ? folder_failure(path_, errno) : ok();
}

/// A folder gets its mode last, because that may forbid writing. One that will move gets it after the move.
expected<unit> folder_writer::end_folder() {
  auto ended = std::move(folders_.back());
  folders_.pop_back();
  if (folders_.empty()) {
    root_ = std::move(ended.fd);
    root_mode_ = ended.mode;
    return ok();
  }
  if ((ended.mode & S_IRWXU) != S_IRWXU) {
    if (exists_ && folders_.size() == 1)
      top_modes_.emplace_back(path_.filename().string(), ended.mode);
    else if (!restrict_folder(ended.fd.get(), ended.mode))
      return folder_failure(path_, errno);
  }
  path_ = path_.parent_path();
  return ok();
}

expected<unit> folder_writer::write(byte_view stream) {
  while (!stream.empty()) {
    if (root_.get() >= 0) return error{errc::trailing_bytes, "the stream of a directory goes on after its end"};
    if (file_left_ > 0) {
      const auto size = ::write(file_.get(), stream.data(), std::min<std::uint64_t>(stream.size(), file_left_));
      if (size < 0 && errno == EINTR) continue;
      if (size < 0) return folder_failure(path_ / file_name_, errno);
      file_left_ -= static_cast<std::uint64_t>(size);
      written_.bytes += static_cast<std::uint64_t>(size);
      stream = stream.subspan(static_cast<std::size_t>(size));
    } else {
      const auto size = std::min(stream.size(), folder_record_size(pending_) - pending_.size());
      append(pending_, stream.first(size));
      stream = stream.subspan(size);
      if (pending_.size() < folder_record_size(pending_)) continue;
      HANSE_TRY(const auto record, decode_folder_record(pending_, folders_.size()));
      pending_.clear();
      HANSE_CHECK(begin(record));
    }
    // NFS reports a full disk when the file is closed.
    if (file_left_ == 0 && file_.get() >= 0 && ::close(file_.release()) != 0)
      return folder_failure(path_ / file_name_, errno);
  }
  return ok();
}

/// A folder that exists never gains permissions, and is closed to others before its first file arrives.
expected<unit> folder_writer::move_entries() {
  const socket_fd target{::openat(home_.get(), ".", open_below)};
  if (target.get() < 0) return folder_failure(target_, errno);
  if (root_mode_ != usual_root_mode && !restrict_folder(target.get(), root_mode_ | S_IRWXU))
    return error_in(target_, {errc::permission_denied,
                              "it is more open than the stored directory, and cannot be closed; name a new directory"});
  HANSE_TRY(const auto names, names_in_folder(root_.get(), target_));
  for (auto name = names.begin(); name != names.end(); ++name) {
    if (rename_without_replacing(root_.get(), name->c_str(), target.get(), name->c_str())) continue;
    const auto failure = folder_failure(target_ / *name, errno);
    while (name-- != names.begin()) ::renameat(target.get(), name->c_str(), root_.get(), name->c_str());
    return failure;
  }
  for (const auto& [name, mode] : top_modes_)
    if (const socket_fd moved{::openat(target.get(), name.c_str(), open_below)}; !restrict_folder(moved.get(), mode))
      return folder_failure(target_ / name, errno);
  return ok();
}

expected<unit> folder_writer::finish() {
  if (root_.get() < 0) return error{errc::truncated, "the stream of a directory has ended early"};
  // One call for the whole file system waits for the disk once, where fsync would wait for each file.
  const auto sync = [this] { return skips_syncs || ::syncfs(hidden_.get()) == 0; };
  if (!sync()) return folder_failure(target_, errno);
  if (exists_)
    HANSE_CHECK(move_entries());
  else if (!rename_without_replacing(hidden_.get(), hidden_root_name, home_.get(), target_.filename().c_str()) ||
           !restrict_folder(root_.get(), root_mode_))
    return folder_failure(target_, errno);
  return sync() ? ok() : folder_failure(target_, errno);
}

} // namespace hanse::internal
