// See internal/content_files.hpp.
#include "hanse/actors/parts/internal/content_files.hpp"

#include "hanse/actors/blocks/internal/folder_files.hpp"
#include "hanse/crypto/keys/private_file.hpp"

#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <system_error>
#include <unistd.h>

namespace hanse::internal {

namespace {

using content_stream = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

error content_file_error(const std::filesystem::path& file) {
  const int number = errno;
  return {errc::io_error, file.string() + ": " + std::generic_category().message(number)};
}

} // namespace

expected<content_kept> put_file(node_blocks& blocks, const put_request& request, const std::filesystem::path& file) {
  const content_stream in{std::fopen(file.c_str(), "rbe"), std::fclose};
  if (!in) return content_file_error(file);
  return blocks.put(request, [&](std::span<std::byte> into) -> expected<std::size_t> {
    if (std::feof(in.get()) != 0) return std::size_t{0};
    const auto size = std::fread(into.data(), 1, into.size(), in.get());
    if (std::ferror(in.get()) != 0) return content_file_error(file);
    return size;
  });
}

expected<unit> get_file(node_blocks& blocks, const get_request& request, const std::filesystem::path& file, bool is_raw,
                        random_source& random) {
  std::array<std::byte, 8> suffix{};
  random.fill(suffix);
  const auto temporary = file.parent_path() / (".hanse-" + to_hex(suffix) + ".tmp");
  std::error_code ignored;
  const int opened = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (opened < 0) return content_file_error(file);
  const content_stream out{::fdopen(opened, "wb"), std::fclose};
  if (!out) ::close(opened);
  const auto write = [&]() -> expected<unit> {
    if (!out) return content_file_error(file);
    bool is_checked = is_raw;
    HANSE_CHECK(blocks.get(request, [&](byte_view part) -> expected<unit> {
      if (!std::exchange(is_checked, true) && begins_like_manifest(part)) return content_is_folder();
      if (std::fwrite(part.data(), 1, part.size(), out.get()) != part.size()) return content_file_error(file);
      return ok();
    }));
    if (std::filesystem::exists(file, ignored)) HANSE_CHECK(take_over_access(opened, file));
    if (std::fflush(out.get()) != 0 || ::fsync(::fileno(out.get())) != 0 ||
        std::rename(temporary.c_str(), file.c_str()) != 0)
      return content_file_error(file);
    return sync_folder(file);
  };
  auto written = write();
  if (!written) ::unlink(temporary.c_str());
  return written;
}

expected<content_kept> put_folder(node_blocks& blocks, const put_request& request,
                                  const std::filesystem::path& folder) {
  folder_reader reader;
  HANSE_CHECK(reader.open(folder));
  return blocks.put_folder(request, [&reader](std::span<std::byte> into) { return reader.read(into); });
}

expected<unit> get_folder(node_blocks& blocks, get_request request, const std::filesystem::path& folder) {
  request.is_folder = true;
  folder_writer writer;
  HANSE_CHECK(writer.open(folder));
  HANSE_CHECK(blocks.get(request, [&writer](byte_view part) { return writer.write(part); }));
  return writer.finish();
}

expected<std::vector<eris_capability>> parts_of_content(node_blocks& blocks, const identity& domain,
                                                        const eris_capability& content) {
  std::vector<eris_capability> parts{content};
  std::set<std::pair<digest, manifest_kind>> seen;
  for (std::vector folders{content}; !folders.empty();) {
    const get_request request{.domain = domain, .content = folders.back()};
    folders.pop_back();
    bytes wire;
    const auto got = blocks.get(request, [&wire](byte_view part) -> expected<unit> {
      append(wire, part);
      if (!begins_like_manifest(wire) || wire.size() > manifest_size_max) return errc::bad_type;
      return ok();
    });
    if (!got && got.error() != errc::bad_type) return got.error();
    const auto manifest = got ? decode_manifest(wire) : got.error();
    if (!manifest && parts.size() == 1 && manifest.error() != errc::bad_version) break; // it is a file
    if (!manifest) return manifest.error();
    for (const auto& e : manifest->entries) {
      if (!seen.emplace(e.content.root.reference, e.kind).second) continue;
      parts.push_back(e.content);
      if (e.kind == manifest_kind::directory) folders.push_back(e.content);
    }
  }
  std::reverse(parts.begin(), parts.end());
  return parts;
}

} // namespace hanse::internal
