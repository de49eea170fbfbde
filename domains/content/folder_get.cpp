#include "hanse/domains/content/folder_get.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t folder_records_max = 4096;  // listed ahead of the stream
constexpr std::size_t manifest_ahead_blocks = 16; // requested in advance; the size of a manifest is unknown

expected<unit> request_manifest(content_queue& queue, const eris_capability& content) {
  return queue.add(content, manifest_size_max, (manifest_ahead_blocks - 1) * bytes_of(content.block_size));
}

std::uint64_t sum_without_overflow(std::uint64_t a, std::uint64_t b) {
  return a + std::min(b, UINT64_MAX - a);
}

} // namespace

folder_get::folder_get(storage_protocol& exchange, const eris_capability& root, std::vector<identity> providers,
                       std::uint64_t size_max)
    : exchange_(exchange), size_max_(size_max), manifests_(exchange, providers, progress_),
      files_(exchange, providers, progress_), folders_{{root}} {}

void folder_get::on(const block_arrived& e) {
  manifests_.on(e);
  files_.on(e);
}

void folder_get::on(const block_missing& e) {
  manifests_.on(e);
  files_.on(e);
}

void folder_get::cancel() {
  manifests_.cancel();
  files_.cancel();
}

/// Returns the first manifest of the queue, or nothing if a block of it is not here yet.
expected<std::optional<directory_manifest>> folder_get::read_manifest(bool is_root) {
  const error damaged{errc::bad_value, "the content is a damaged directory; you can still get its raw bytes"};
  const error misfit = is_root ? error{errc::bad_type, "the content is no directory; get it as a file"} : damaged;
  while (!manifests_.is_first_done()) {
    const auto size = manifests_.read([this](byte_view part) { append(manifest_, part); });
    if (!size) return size.error() == errc::too_long ? misfit : size.error();
    if (*size == 0) return std::optional<directory_manifest>{};
    work_ += *size;
    if (manifest_.size() > manifest_size_max || (!manifest_.empty() && !begins_like_manifest(manifest_))) return misfit;
  }
  manifests_.remove_first();
  if (manifest_.empty()) return misfit;
  auto manifest = decode_manifest(std::exchange(manifest_, {}));
  if (manifest.code() == errc::bad_version)
    return error{errc::bad_version, "a newer release has stored this directory; upgrade Hanse, or get its raw bytes"};
  if (!manifest) return damaged;
  auto& entries = manifest->entries;
  const auto mode = is_root ? std::ranges::find(entries, root_mode_name, &manifest_entry::name) : entries.end();
  if (mode != entries.end() && mode->kind == manifest_kind::file && mode->size == 0) {
    root_mode_ = mode->mode;
    // The stream does not need its block, but a node that keeps the folder does.
    if (!folders_.empty()) HANSE_CHECK(files_.add(mode->content, 0, 0));
    entries.erase(mode);
  }
  return std::optional{*std::move(manifest)};
}

/// Takes the next manifest of the survey. Returns false if it must wait.
expected<bool> folder_get::survey() {
  while (requested_ < folders_.size() && manifests_.has_room())
    HANSE_CHECK(request_manifest(manifests_, folders_[requested_++].content));
  if (surveyed_ == folders_.size()) {
    while (!files_.empty() && !files_.is_first_done()) { // the mode of the root
      HANSE_TRY(const auto size, files_.read([](byte_view) {}));
      if (size == 0) return false;
    }
    if (!files_.empty()) files_.remove_first();
    HANSE_CHECK(end_survey());
    return true;
  }
  HANSE_TRY(const auto manifest, read_manifest(surveyed_ == 0));
  if (!manifest) return false;
  totals own{manifest->entries.size()};
  std::vector<std::uint32_t> below;
  for (const auto& e : manifest->entries) {
    if (e.kind == manifest_kind::file) {
      own.bytes = sum_without_overflow(own.bytes, e.size);
      continue;
    }
    if (++listed_folders_ > tree_folders_max) return tree_too_large();
    const auto [at, is_new] = folder_numbers_.emplace(e.content.root.reference, folders_.size());
    if (is_new) folders_.push_back({e.content});
    below.push_back(at->second);
  }
  listed_entries_ += own.entries;
  folders_[surveyed_].all = own;
  folders_[surveyed_++].below = std::move(below);
  return true;
}

/// Adds all that is below a folder to its totals, copies included.
expected<unit> folder_get::count(std::uint32_t folder, std::size_t depth) {
  auto& all = folders_[folder].all;
  if (all.levels != 0) return check_folder_depth(depth + all.levels - 1);
  HANSE_CHECK(check_folder_depth(depth));
  std::size_t levels = 0;
  for (const auto number : folders_[folder].below) {
    HANSE_CHECK(count(number, depth + 1));
    const auto& below = folders_[number].all;
    all.entries = sum_without_overflow(all.entries, below.entries);
    all.bytes = sum_without_overflow(all.bytes, below.bytes);
    levels = std::max(levels, below.levels);
  }
  all.levels = levels + 1;
  return ok();
}

expected<unit> folder_get::end_survey() {
  HANSE_CHECK(count(0, 0));
  const auto root = std::exchange(folders_, {}).front();
  folder_numbers_.clear();
  HANSE_CHECK(check_folder_copies(root.all.entries, listed_entries_));
  if (root.all.bytes > size_max_) return error{errc::too_long, "content above the limit"};
  records_.push_back({folder_record::type::folder, root_mode_, root.all.bytes});
  return request_manifest(manifests_, root.content);
}

/// Lists the next entry of the tree, and requests its content. Returns false if it must wait.
expected<bool> folder_get::list() {
  if (!manifests_.empty()) {
    HANSE_TRY(auto manifest, read_manifest(path_.empty()));
    if (!manifest) return false;
    HANSE_CHECK(check_folder_depth(path_.size()));
    path_.push_back({std::move(manifest->entries)});
    std::size_t open_entries = 0;
    for (const auto& folder : path_) open_entries += folder.entries.size();
    if (open_entries > open_entries_max) return tree_too_large();
    return true;
  }
  if (is_listed_ || records_.size() >= folder_records_max || !files_.has_room()) return false;
  auto& folder = path_.back();
  if (folder.next == folder.entries.size()) {
    records_.push_back({folder_record::type::end});
    path_.pop_back();
    is_listed_ = path_.empty();
    return true;
  }
  auto& e = folder.entries[folder.next++];
  const bool is_file = e.kind == manifest_kind::file;
  HANSE_CHECK(is_file ? files_.add(e.content, e.size, e.size) : request_manifest(manifests_, e.content));
  records_.push_back({is_file ? folder_record::type::file : folder_record::type::folder, e.mode, e.size, e.name});
  return true;
}

/// Writes the next record, or the next block of a file. Returns false if it must wait.
expected<bool> folder_get::write(const eris_content_sink& sink) {
  if (records_.empty()) return false;
  const auto& record = records_.front();
  if (!file_left_) {
    const auto wire = encode(record);
    sink(wire);
    work_ += wire.size();
    if (record.kind == folder_record::type::file)
      file_left_ = record.size;
    else
      records_.pop_front();
    return true;
  }
  bool is_too_long = false;
  const auto size = files_.read([&](byte_view part) {
    is_too_long = part.size() > *file_left_;
    if (is_too_long) return;
    *file_left_ -= part.size();
    progress_.bytes += part.size();
    sink(part);
  });
  if (is_too_long || size.code() == errc::too_long || (size && files_.is_first_done() && *file_left_ != 0))
    return error{errc::bad_value, record.name + ": its size differs from that in the directory"};
  if (!size) return size.error();
  work_ += *size;
  if (!files_.is_first_done()) return *size != 0;
  files_.remove_first();
  records_.pop_front();
  file_left_.reset();
  return true;
}

expected<unit> folder_get::pump(time_ms now, std::uint64_t bytes_max, const eris_content_sink& sink,
                                block_effects& out) {
  auto pumped = done() ? ok() : advance(now, bytes_max, sink, out);
  if (!pumped) cancel();
  return pumped;
}

expected<unit> folder_get::advance(time_ms now, std::uint64_t bytes_max, const eris_content_sink& sink,
                                   block_effects& out) {
  const auto step = [&]() -> expected<bool> {
    if (!folders_.empty()) return survey();
    HANSE_TRY(const auto has_listed, list());
    return has_listed ? true : write(sink);
  };
  work_ = 0;
  for (bool may_go_on = true; may_go_on;) {
    for (bool has_moved = true; has_moved && work_ < bytes_max;) {
      HANSE_TRY(has_moved, step());
    }
    HANSE_TRY(const auto has_read_manifests, manifests_.request(now, out));
    HANSE_TRY(const auto has_read_files, files_.request(now, out));
    may_go_on = has_read_manifests || has_read_files;
  }
  if (done()) exchange_.store().await_commit(now); // so that it need not be fetched again
  return ok();
}

} // namespace hanse
