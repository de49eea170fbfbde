// Files are created with openat below the target directory, and never through a symbolic link.
#include "hanse/cli/content/content_tree.hpp"

#include "hanse/control/part_stream.hpp"
#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <dirent.h>
#include <future>
#include <map>
#include <mutex>
#include <set>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr mode_t mode_mask = 0777;
constexpr std::size_t file_getters_max = 4; // files that are fetched at once; each takes a connection to the node

// A manifest has the modes of its entries, but not its own. So a root with an unusual mode gets one more entry, an
// empty file with that mode. A new version of the manifest would make such trees unreadable for nodes of 0.9.
constexpr std::string_view root_mode_name = ".hanse-root-mode";
constexpr std::uint16_t usual_root_mode = 0755;

bool is_root_mode(const manifest_entry& e) {
  return e.name == root_mode_name && e.kind == manifest_kind::file && e.size == 0;
}

error at_path(const fs::path& path, const error& e) {
  return {e.code, path.string() + ": " + (e.detail.empty() ? std::string{to_string(e.code)} : e.detail)};
}

expected<unit> check_tree_depth(const fs::path& path, std::size_t depth) {
  if (depth < manifest_depth_max) return ok();
  return at_path(path, {errc::too_deep, "a tree has at most " + std::to_string(manifest_depth_max) +
                                            " levels of directories; pack it with tar"});
}

/// Equal directories share one manifest. Without this limit, a few nested manifests could create millions of files.
/// `entries` counts every copy, and `listed` counts each manifest once.
expected<unit> check_tree_copies(const fs::path& path, std::uint64_t entries, std::uint64_t listed) {
  if (entries - listed <= 65'536 + 64 * listed) return ok();
  return at_path(path, {errc::too_long, "the tree repeats the same directories over and over: more than 65536 entries "
                                        "are copies, and more than 64 for each other one; take a part of it"});
}

json get_request_for(const content_client& client, const std::string& content, std::uint64_t size_max) {
  return {{"command", "content_get"}, {"domain", client.domain}, {"content", content}, {"size_max", size_max}};
}

json put_request_for(const content_client& client) {
  json request{{"command", "content_put"},
               {"domain", client.domain},
               {"private", client.is_private},
               {"lease_ms", client.lease_ms}};
  if (client.replicas) request["replicas"] = *client.replicas;
  if (client.is_shared) request["shared"] = true;
  return request;
}

/// Lets several threads update a summary and report progress.
class tree_progress {
public:
  tree_progress(const content_client& client, tree_summary& done) : client_(client), done_(done) {}

  void report(const json& line) {
    const std::lock_guard lock{mutex_};
    if (client_.on_progress) client_.on_progress(line);
  }

  void add_file(std::uint64_t size) {
    const std::lock_guard lock{mutex_};
    ++done_.files;
    done_.bytes += size;
  }

private:
  const content_client& client_;
  tree_summary& done_;
  std::mutex mutex_;
};

/// A directory on disk. Its entries lack sizes and capabilities until it is stored.
struct scanned_directory {
  directory_manifest manifest;
  std::vector<scanned_directory> below; ///< in the order of their entries
};

expected<std::vector<std::string>> names_in_directory(const fs::path& path) {
  const std::unique_ptr<DIR, int (*)(DIR*)> directory{::opendir(path.c_str()), ::closedir};
  if (!directory) return io_failure(path, errno);
  std::vector<std::string> names;
  while (names.size() <= manifest_entries_max) {
    errno = 0;
    const auto* entry = ::readdir(directory.get());
    if (!entry && errno != 0) return io_failure(path, errno);
    if (!entry) return names;
    if (const std::string_view name = entry->d_name; name != "." && name != "..") names.emplace_back(name);
  }
  return at_path(path, {errc::too_long, "a directory has at most " + std::to_string(manifest_entries_max) +
                                            " entries; divide it, or pack it with tar"});
}

/// Reads the names of a whole tree, so that a limit refuses it before anything is stored.
expected<scanned_directory> scan_tree(const fs::path& directory, std::size_t depth, const stop_event* cancel,
                                      tree_summary& done) {
  HANSE_CHECK(check_tree_depth(directory, depth));
  if (cancel && cancel->is_set()) return errc::cancelled;
  HANSE_TRY(auto names, names_in_directory(directory));
  std::ranges::sort(names);
  scanned_directory scanned;
  for (auto& name : names) {
    const auto path = directory / name;
    struct stat is {};
    if (::lstat(path.c_str(), &is) != 0) return io_failure(path, errno);
    if (depth == 0 && name == root_mode_name) {
      if (S_ISREG(is.st_mode) && is.st_size == 0) continue; // `hanse get` of 0.9 has written it
      return at_path(path, {errc::bad_value, "Hanse needs this name for the mode of the directory; rename it"});
    }
    if (S_ISDIR(is.st_mode)) {
      HANSE_TRY(auto below, scan_tree(path, depth + 1, cancel, done));
      scanned.below.push_back(std::move(below));
    } else if (S_ISREG(is.st_mode)) {
      ++done.files_in_all;
      done.bytes_in_all += static_cast<std::uint64_t>(is.st_size);
    } else {
      done.left_out.push_back(path.string());
      continue;
    }
    const auto kind = S_ISDIR(is.st_mode) ? manifest_kind::directory : manifest_kind::file;
    scanned.manifest.entries.push_back(
        {std::move(name), kind, static_cast<std::uint16_t>(is.st_mode & mode_mask), 0, {}});
  }
  return scanned;
}

class tree_putter {
public:
  tree_putter(int socket, tree_progress& progress) : parts_(socket), progress_(progress) {}

  /// Returns the number of directories.
  expected<std::uint64_t> put(const fs::path& directory, scanned_directory tree) {
    HANSE_TRY(const auto root_mode, put_root_mode(directory));
    manifest_entry root;
    HANSE_CHECK(put_directory(directory, tree, root, root_mode));
    HANSE_CHECK(check_tree_copies(directory, entries_, listed_));
    HANSE_CHECK(parts_.finish());
    return directories_;
  }

private:
  /// Returns the entry that records the mode of the root, if it needs one.
  expected<std::optional<manifest_entry>> put_root_mode(const fs::path& directory) {
    struct stat is {};
    if (::stat(directory.c_str(), &is) != 0) return io_failure(directory, errno);
    manifest_entry e{
        std::string{root_mode_name}, manifest_kind::file, static_cast<std::uint16_t>(is.st_mode & mode_mask), 0, {}};
    if (e.mode == usual_root_mode) return std::optional<manifest_entry>{};
    HANSE_TRY(const auto empty, memory_file({}));
    HANSE_TRY(e.content, parts_.send(empty.get(), directory, e.size));
    return std::optional{std::move(e)};
  }

  /// Sets the size and the capability in `entry`.
  expected<unit> put_directory(const fs::path& directory, scanned_directory& scanned, manifest_entry& entry,
                               const std::optional<manifest_entry>& root_mode = {}) {
    auto below = scanned.below.begin();
    for (auto& e : scanned.manifest.entries) {
      const auto path = directory / e.name;
      HANSE_CHECK(e.kind == manifest_kind::directory ? put_directory(path, *below++, e) : put_file(path, e));
      entry.size += e.size;
    }
    const auto count = scanned.manifest.entries.size();
    if (root_mode) scanned.manifest.entries.push_back(*root_mode);
    const auto encoded = encode(std::move(scanned.manifest));
    if (!encoded) return at_path(directory, encoded.error());
    HANSE_TRY(const auto file, memory_file(*encoded));
    std::uint64_t size = 0;
    HANSE_TRY(entry.content, parts_.send(file.get(), directory, size));
    ++directories_;
    entries_ += count;
    if (manifests_.insert(entry.content.root.reference).second) listed_ += count;
    return ok();
  }

  expected<unit> put_file(const fs::path& path, manifest_entry& entry) {
    HANSE_TRY(const auto file, open_file(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)); // it may have changed its kind
    HANSE_TRY(entry.content, parts_.send(file.get(), path, entry.size));
    progress_.add_file(0); // the node reports the bytes
    return ok();
  }

  part_sender parts_;
  tree_progress& progress_;
  std::set<digest> manifests_;
  std::uint64_t directories_ = 0, entries_ = 0, listed_ = 0;
};

expected<directory_manifest> fetch_manifest(const content_client& client, const std::string& content,
                                            const fs::path& path, std::size_t depth) {
  HANSE_CHECK(check_tree_depth(path, depth));
  const error is_a_file{errc::bad_type, path.string() + ": the content is no directory; get it with -o FILE"};
  HANSE_TRY(const auto file, memory_file({}));
  const auto got = client.get(content, file.get(), manifest_size_max);
  if (!got) return got.error() == errc::too_long ? is_a_file : got.error();
  ::lseek(file.get(), 0, SEEK_SET);
  const auto data = read_rest(file.get(), manifest_size_max, path);
  if (!data) return data.error() == errc::too_long ? is_a_file : data.error();
  auto manifest = decode_manifest(as_byte_view(*data));
  if (manifest || !begins_like_manifest(as_byte_view(*data))) return manifest ? std::move(manifest) : is_a_file;
  if (manifest.error() == errc::bad_version)
    return at_path(path, {errc::bad_version, "a newer release has stored this directory; upgrade Hanse"});
  return at_path(path, {errc::bad_value, "the content is a damaged directory; --raw gets its bytes"});
}

/// Removes a file or a tree, even if its directories forbid writing.
void discard_tree(const fs::path& path) {
  std::error_code ignored;
  if (fs::is_directory(fs::symlink_status(path, ignored))) {
    fs::permissions(path, fs::perms::owner_all, ignored);
    if (const auto names = names_in_directory(path))
      for (const auto& name : *names) discard_tree(path / name);
  }
  fs::remove(path, ignored);
}

class tree_getter {
public:
  tree_getter(const content_client& client, tree_summary& done)
      : client_(client), done_(done), progress_(client, done), umask_(::umask(0)) {
    ::umask(umask_);
  }

  /// Removes what it has written if it fails. `is_new` says that the caller has created the directory, with mode 0700.
  expected<unit> get(const std::string& content, const fs::path& path, bool is_new) {
    HANSE_TRY(const auto all, count(content, path, 0));
    HANSE_CHECK(check_tree_copies(path, all.entries, listed_));
    done_.files_in_all = all.files;
    done_.bytes_in_all = all.bytes;
    HANSE_TRY(const auto root, open_file(path, O_RDONLY | O_DIRECTORY));
    root_ = root.get();
    struct stat before {};
    if (::fstat(root_, &before) != 0) return io_failure(path, errno);
    // A directory that exists is closed before the first file arrives. A new one gets its mode last, because that may
    // forbid writing.
    const mode_t too_open = root_mode_ && !is_new ? before.st_mode & ~*root_mode_ & (S_IRWXG | S_IRWXO) : 0;
    if (too_open != 0 && ::fchmod(root_, before.st_mode & ~too_open) != 0)
      return at_path(path, {errc::permission_denied,
                            "it is more open than the stored directory, and cannot be closed; name a new directory"});
    auto written = write(content, root_, path, 0);
    const mode_t mode = (root_mode_.value_or(usual_root_mode) & ~umask_) | (before.st_mode & S_ISGID);
    if (written && is_new && ::fchmod(root_, mode) != 0) written = io_failure(path, errno);
    if (written) return written;
    for (const auto& name : created_) discard_tree(path / name);
    if (too_open != 0) ::fchmod(root_, before.st_mode);
    return written;
  }

private:
  struct totals {
    std::uint64_t entries = 0, files = 0, bytes = 0;
  };

  /// Returns the entries that are to be written, and notes the mode of the root.
  expected<directory_manifest> fetch_entries(const std::string& content, const fs::path& path, std::size_t depth) {
    HANSE_TRY(auto manifest, fetch_manifest(client_, content, path, depth));
    if (const auto e = std::ranges::find_if(manifest.entries, is_root_mode);
        depth == 0 && e != manifest.entries.end()) {
      root_mode_ = e->mode;
      manifest.entries.erase(e);
    }
    return manifest;
  }

  /// Counts a directory and everything below it, copies included. Fetches each directory once.
  expected<totals> count(const std::string& content, const fs::path& path, std::size_t depth) {
    if (const auto known = totals_.find(content); known != totals_.end()) return known->second;
    HANSE_TRY(const auto manifest, fetch_entries(content, path, depth));
    totals all{manifest.entries.size(), 0, 0};
    listed_ += all.entries;
    for (const auto& e : manifest.entries) {
      HANSE_TRY(const auto below, e.kind == manifest_kind::directory
                                      ? count(to_urn(e.content), path / e.name, depth + 1)
                                      : expected<totals>(totals{0, 1, e.size}));
      all.entries = std::min<std::uint64_t>(all.entries + below.entries, INT64_MAX); // avoids an overflow
      all.files += below.files;
      all.bytes += below.bytes;
    }
    return totals_[content] = all;
  }

  expected<unit> write(const std::string& content, int directory, const fs::path& path, std::size_t depth) {
    HANSE_TRY(const auto manifest, fetch_entries(content, path, depth));
    ++done_.directories;
    std::vector<const manifest_entry*> files;
    for (const auto& e : manifest.entries) {
      if (e.kind == manifest_kind::file) {
        files.push_back(&e);
        continue;
      }
      const auto place = path / e.name;
      if (::mkdirat(directory, e.name.c_str(), 0700) != 0) return io_failure(place, errno);
      note_created(directory, e.name);
      const unique_fd below{::openat(directory, e.name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
      if (!below) return io_failure(place, errno);
      HANSE_CHECK(write(to_urn(e.content), below.get(), place, depth + 1));
      HANSE_CHECK(set_mode(below.get(), e.mode, place)); // last, because the mode may forbid writing
    }
    return write_files(files, directory, path);
  }

  /// Fetches several files at once, because each one waits for a round trip to another member.
  expected<unit> write_files(const std::vector<const manifest_entry*>& files, int directory, const fs::path& path) {
    std::atomic<std::size_t> next = 0;
    const auto write_some = [&]() -> expected<unit> {
      HANSE_TRY(auto session, control_session::open(client_.socket, client_.cancel));
      for (auto i = next++; i < files.size(); i = next++) {
        auto written = write_file(session, *files[i], directory, path / files[i]->name);
        if (written) continue;
        next = files.size();
        return written;
      }
      return ok();
    };
    std::vector<std::future<expected<unit>>> getters;
    while (getters.size() < std::min(files.size(), file_getters_max))
      getters.push_back(std::async(std::launch::async, write_some));
    for (auto& getter : getters) HANSE_CHECK(getter.get());
    return ok();
  }

  expected<unit> write_file(control_session& session, const manifest_entry& e, int directory, const fs::path& path) {
    const unique_fd file{
        ::openat(directory, e.name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600)};
    if (!file) return io_failure(path, errno);
    note_created(directory, e.name);
    const auto got = session.ask(get_request_for(client_, to_urn(e.content), e.size), transfer_silence, file.get(),
                                 [this](const json& line) { progress_.report(line); });
    if (!got) return at_path(path, got.error());
    if (got->at("bytes") != e.size)
      return at_path(path, {errc::bad_value, "its size differs from that in the directory"});
    progress_.add_file(e.size);
    progress_.report(json::object());
    return set_mode(file.get(), e.mode, path);
  }

  void note_created(int directory, const std::string& name) {
    const std::lock_guard lock{mutex_};
    if (directory == root_) created_.push_back(name);
  }

  expected<unit> set_mode(int file, std::uint16_t mode, const fs::path& path) const {
    if (::fchmod(file, mode & mode_mask & ~umask_) != 0) return io_failure(path, errno);
    return ok();
  }

  const content_client& client_;
  tree_summary& done_;
  tree_progress progress_;
  mode_t umask_;
  std::map<std::string, totals> totals_; ///< of each directory, by its capability
  std::uint64_t listed_ = 0;             ///< entries in the manifests, without copies
  int root_ = -1;
  std::optional<mode_t> root_mode_; ///< if the tree records one
  std::mutex mutex_;
  std::vector<std::string> created_; ///< in the root; guarded by the mutex
};

expected<unit> add_tree_parts(const content_client& client, const std::string& content, std::size_t depth,
                              std::set<std::string>& seen, std::vector<std::string>& parts) {
  HANSE_TRY(const auto manifest, fetch_manifest(client, content, "the directory", depth));
  for (const auto& e : manifest.entries) {
    const auto urn = to_urn(e.content);
    if (!seen.insert(urn).second) continue;
    if (e.kind == manifest_kind::directory) HANSE_CHECK(add_tree_parts(client, urn, depth + 1, seen, parts));
    parts.push_back(urn);
  }
  return ok();
}

} // namespace

control_result content_client::put(int file) const {
  return ask_node(socket, put_request_for(*this), transfer_silence, cancel, file, on_progress);
}

control_result content_client::get(const std::string& content, int file, std::uint64_t size_max) const {
  return ask_node(socket, get_request_for(*this, content, size_max), transfer_silence, cancel, file, on_progress);
}

expected<unique_fd> memory_file(byte_view content) {
  unique_fd fd{::memfd_create("hanse", MFD_CLOEXEC)};
  if (!fd) return io_failure("a file in memory", errno);
  HANSE_CHECK(write_all(fd.get(), content, "a file in memory"));
  ::lseek(fd.get(), 0, SEEK_SET);
  return fd;
}

expected<std::string> put_tree(const content_client& client, const fs::path& directory, tree_summary& done) {
  HANSE_TRY(auto tree, scan_tree(directory, 0, client.cancel, done));
  int ends[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return io_failure("a pair of sockets", errno);
  const unique_fd ours{ends[0]}, theirs{ends[1]};
  tree_progress progress{client, done};
  auto request = put_request_for(client);
  request["parts"] = true;
  auto asked = std::async(std::launch::async, [&] {
    auto answer = ask_node(client.socket, request, transfer_silence, client.cancel, theirs.get(),
                           [&](const json& line) { progress.report(line); });
    ::shutdown(ours.get(), SHUT_RDWR); // wakes the sender after an error
    return answer;
  });
  const auto directories = tree_putter{ours.get(), progress}.put(directory, std::move(tree));
  ::shutdown(ours.get(), SHUT_WR); // if the parts are incomplete, the node removes them before it answers
  const auto answer = asked.get();
  if (!directories && (answer || directories.error() != errc::link_closed)) return directories.error();
  if (!answer) return answer.error();
  done.directories = *directories;
  done.bytes = answer->at("bytes").get<std::uint64_t>();
  done.replicas = static_cast<std::uint32_t>(answer->at("replicas").size());
  return answer->at("content").get<std::string>();
}

expected<unit> get_tree(const content_client& client, const std::string& content, const fs::path& directory,
                        tree_summary& done) {
  const bool is_new = ::mkdir(directory.c_str(), 0700) == 0;
  if (!is_new && errno != EEXIST) return io_failure(directory, errno);
  std::error_code ignored;
  if (!is_new && (!fs::is_directory(directory, ignored) || !fs::is_empty(directory, ignored)))
    return error{errc::already_exists, directory.string() + " already exists, and is not an empty directory"};
  auto got = tree_getter{client, done}.get(content, directory, is_new);
  if (!got && is_new) ::rmdir(directory.c_str());
  return got;
}

expected<std::vector<std::string>> parts_of(const content_client& client, const std::string& content) {
  std::set<std::string> seen;
  std::vector<std::string> parts;
  if (const auto added = add_tree_parts(client, content, 0, seen, parts); !added && added.error() != errc::bad_type)
    return added.error();
  parts.push_back(content);
  return parts;
}

control_result keep_content(const content_client& client, const std::string& content, const std::string& from) {
  HANSE_TRY(const auto nowhere, open_file("/dev/null", O_WRONLY));
  HANSE_TRY(auto parts, parts_of(client, content));
  parts.pop_back();
  for (const auto& part : parts) HANSE_CHECK(client.get(part, nowhere.get()));
  const json request{
      {"command", "content_get"}, {"domain", client.domain}, {"content", content}, {"keep", true}, {"from", from}};
  return ask_node(client.socket, request, transfer_silence, client.cancel, nowhere.get(), client.on_progress);
}

} // namespace hanse::app
