// See internal/folder_put.hpp.
#include "hanse/actors/blocks/internal/folder_put.hpp"

#include "hanse/domains/content/folder_stream.hpp"

#include <algorithm>
#include <set>

namespace hanse::internal {

namespace {

class folder_putter {
public:
  using store_function = std::function<expected<eris_capability>(const stream_source&)>;

  folder_putter(const stream_source& stream, const store_function& store) : stream_(stream), store_(store) {}

  expected<eris_capability> put() {
    HANSE_TRY(const auto record, read_record(0));
    manifest_entry root{.name = {}, .mode = record.mode, .content = {}};
    HANSE_CHECK(put_folder(root, 1));
    HANSE_CHECK(check_folder_copies(entries_, listed_entries_));
    return root.content;
  }

private:
  /// Reads at least one byte. The buffer saves two system calls for each small file.
  expected<std::size_t> read(std::span<std::byte> into) {
    if (buffered_.empty()) {
      const bool is_direct = into.size() >= buffer_.size();
      HANSE_TRY(const auto size, stream_(is_direct ? into : std::span{buffer_}));
      if (size == 0) return error{errc::truncated, "the stream of a directory has ended early"};
      if (is_direct) return size;
      buffered_ = byte_view{buffer_}.first(size);
    }
    const auto size = std::min(into.size(), buffered_.size());
    std::copy_n(buffered_.begin(), size, into.begin());
    buffered_ = buffered_.subspan(size);
    return size;
  }

  expected<folder_record> read_record(std::size_t depth) {
    bytes wire;
    for (std::size_t size = 0; size < folder_record_size(byte_view{wire}.first(size));) {
      wire.resize(folder_record_size(byte_view{wire}.first(size)));
      HANSE_TRY(const auto more, read(std::span{wire}.subspan(size)));
      size += more;
    }
    return decode_folder_record(wire, depth);
  }

  expected<eris_capability> put_file(std::uint64_t left) {
    return store_([&](std::span<std::byte> into) -> expected<std::size_t> {
      if (left == 0) return std::size_t{0};
      HANSE_TRY(const auto size, read(into.first(std::min<std::uint64_t>(into.size(), left))));
      left -= size;
      return size;
    });
  }

  /// Sets the size and the capability of `folder`. `depth` folders contain its entries.
  expected<unit> put_folder(manifest_entry& folder, std::size_t depth) {
    directory_manifest manifest;
    std::size_t folders = 0;
    for (;;) {
      HANSE_TRY(auto record, read_record(depth));
      if (record.kind == folder_record::type::end) break;
      const bool is_file = record.kind == folder_record::type::file;
      if (depth == 1 && record.name == root_mode_name) {
        if (is_file && record.size == 0) continue; // `hanse get` of 0.9 has written it
        return error{errc::bad_value, record.name + ": Hanse needs this name for the mode of the directory; rename it"};
      }
      if (manifest.entries.size() == manifest_entries_max) return folder_too_large();
      if (++open_entries_ > open_entries_max) return tree_too_large();
      manifest_entry e{std::move(record.name),
                       is_file ? manifest_kind::file : manifest_kind::directory,
                       record.mode,
                       is_file ? record.size : 0,
                       {}};
      if (is_file) {
        HANSE_TRY(e.content, put_file(e.size));
      } else {
        ++folders;
        HANSE_CHECK(put_folder(e, depth + 1));
      }
      folder.size += e.size;
      manifest.entries.push_back(std::move(e));
    }
    const auto count = manifest.entries.size();
    open_entries_ -= count;
    if (depth == 1 && folder.mode != usual_root_mode) {
      HANSE_TRY(const auto empty, put_file(0));
      manifest.entries.push_back({std::string{root_mode_name}, manifest_kind::file, folder.mode, 0, empty});
    }
    HANSE_TRY(const auto wire, encode(std::move(manifest)));
    HANSE_TRY(folder.content, store_(source_of(wire)));
    entries_ += count;
    if (!manifests_.insert(folder.content.root.reference).second) return ok();
    listed_entries_ += count;
    listed_folders_ += folders;
    return std::max(listed_folders_, manifests_.size() - 1) > tree_folders_max ? tree_too_large() : ok();
  }

  const stream_source& stream_;
  const store_function& store_;
  bytes buffer_ = bytes(128 << 10);
  byte_view buffered_;
  std::set<digest> manifests_;
  std::uint64_t entries_ = 0, listed_entries_ = 0;
  std::size_t listed_folders_ = 0, open_entries_ = 0;
};

} // namespace

expected<eris_capability> store_folder(const stream_source& stream,
                                       const std::function<expected<eris_capability>(const stream_source&)>& store) {
  return folder_putter{stream, store}.put();
}

stream_source source_of(byte_view content) {
  return [content](std::span<std::byte> into) mutable -> expected<std::size_t> {
    const auto size = std::min(into.size(), content.size());
    std::copy_n(content.begin(), size, into.begin());
    content = content.subspan(size);
    return size;
  };
}

} // namespace hanse::internal
