// A manifest has version 1, which release 0.2 reads, whenever it fits into it. Version 2 is a head and a row of pages,
// because one value of the codec has at most 1 MiB.
#include "hanse/domains/content/directory_manifest.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// Version 1 is `["hanse-directory", 1, [entry, …]]`. An entry is `[name, kind, mode, size, capability]`: text of 1 to
// 255 bytes; 0 for a file or 1 for a directory; uint ≤ 511 (0777); number; `bin 66`. There are at most 8192 entries,
// strictly ascending by name, and the whole has at most 1 MiB. A name is not `.` or `..` and has no `/`, `\` or control
// characters. A directory's capability is that of its manifest.
//
// Version 2 is `["hanse-directory", 2, [page, …]]`. A directory has this form if and only if it does not fit into the
// first. There are at most 128 pages. A page is a `bin` that holds `[entry, …]` with 2048 entries; the last one has 1
// to 2048. Here a name is `bin` and may have any bytes but `/` and zero.

namespace hanse {

namespace {

constexpr std::string_view manifest_magic = "hanse-directory";
constexpr std::uint16_t mode_max = 0777;
constexpr std::size_t small_manifest_entries_max = 8192;
constexpr std::size_t manifest_page_entries = 2048; // with the longest names, a page stays below codec_size_max
constexpr std::size_t manifest_pages_max = manifest_entries_max / manifest_page_entries;

constexpr auto manifest_entry_fields = [](auto& e, const auto& f) {
  f(internal::field(e.name, manifest_name_size_max), internal::field(e.kind, manifest_kind::directory),
    internal::field(e.mode, mode_max), e.size, internal::field(e.content, decode_eris_capability));
};

bool is_small_manifest_name(std::string_view name) noexcept {
  const auto forbidden = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f || c == '\\'; };
  return is_manifest_name(name) && is_utf8(name) && std::ranges::none_of(name, forbidden);
}

/// Returns version 1, or nothing if the manifest does not fit into it.
std::optional<bytes> encode_small_manifest(const directory_manifest& m) {
  if (m.entries.size() > small_manifest_entries_max ||
      !std::ranges::all_of(m.entries, is_small_manifest_name, &manifest_entry::name))
    return std::nullopt;
  auto wire = internal::encode_array(manifest_magic, 1U,
                                     internal::list_of(m.entries, small_manifest_entries_max, manifest_entry_fields));
  if (wire.size() > codec_size_max) return std::nullopt;
  return wire;
}

bytes encode_manifest_page(std::span<const manifest_entry> entries) {
  msgpack_writer out;
  out.array(entries.size());
  for (const auto& e : entries)
    internal::write_array(out, as_byte_view(e.name), e.kind, e.mode, e.size, encode(e.content));
  return std::move(out).take();
}

expected<unit> read_manifest_page(byte_view page, bool is_last, directory_manifest& m) {
  msgpack_reader in{page};
  const auto count = in.array(manifest_page_entries);
  for (std::size_t i = 0; i < count && in.good(); ++i) {
    auto& e = m.entries.emplace_back();
    in.array_exactly(5);
    e.name = as_text(in.blob(manifest_name_size_max));
    internal::read_values(in, internal::field(e.kind, manifest_kind::directory), internal::field(e.mode, mode_max),
                          e.size, internal::field(e.content, decode_eris_capability));
  }
  if (count == 0 || (!is_last && count < manifest_page_entries)) in.fail(errc::not_canonical);
  return in.finish();
}

/// How every manifest begins: an array of three, and the text.
const std::string& manifest_head() {
  static const auto head = "\x93\xaf" + std::string{manifest_magic};
  return head;
}

} // namespace

bool is_manifest_name(std::string_view name) noexcept {
  return !name.empty() && name.size() <= manifest_name_size_max && name != "." && name != ".." &&
         name.find('/') == name.npos && name.find('\0') == name.npos;
}

bool begins_like_manifest(byte_view content) {
  return as_text(content).starts_with(manifest_head());
}

expected<bytes> encode(directory_manifest m) {
  if (m.entries.size() > manifest_entries_max)
    return error{errc::too_long, "a directory has at most " + std::to_string(manifest_entries_max) + " entries"};
  if (!internal::ascends(m.entries, &manifest_entry::name)) std::ranges::sort(m.entries, {}, &manifest_entry::name);
  for (const auto& e : m.entries) {
    if (!is_manifest_name(e.name)) return error{errc::bad_value, "name"};
    if (e.mode > mode_max) return error{errc::bad_value, "mode"};
  }
  if (const auto e = std::ranges::adjacent_find(m.entries, {}, &manifest_entry::name); e != m.entries.end())
    return error{errc::already_exists, e->name};
  if (auto small = encode_small_manifest(m)) return *std::move(small);
  std::vector<bytes> pages;
  for (std::span<const manifest_entry> rest{m.entries}; !rest.empty();) {
    const auto count = std::min(rest.size(), manifest_page_entries);
    pages.push_back(encode_manifest_page(rest.first(count)));
    rest = rest.subspan(count);
  }
  return internal::encode_array(manifest_magic, 2U, pages);
}

expected<directory_manifest> decode_manifest(byte_view wire) {
  const bool is_paged = as_text(wire).starts_with(manifest_head() + '\x02');
  msgpack_reader in{wire, is_paged ? manifest_size_max : codec_size_max};
  directory_manifest m;
  internal::read_head(in, 3, is_paged ? 2 : 1, manifest_magic);
  if (!is_paged)
    internal::read_values(in, internal::list_of(m.entries, small_manifest_entries_max, manifest_entry_fields));
  for (auto left = is_paged ? in.array(manifest_pages_max) : 0; left > 0 && in.good(); --left)
    if (const auto read = read_manifest_page(in.blob(codec_size_max), left == 1, m); !read) in.fail(read.error());
  HANSE_CHECK(in.finish());
  if (!std::ranges::all_of(m.entries, is_paged ? is_manifest_name : is_small_manifest_name, &manifest_entry::name))
    return error{errc::bad_value, "name"};
  if (!internal::ascends(m.entries, &manifest_entry::name) || (is_paged && encode_small_manifest(m)))
    return errc::not_canonical;
  return m;
}

} // namespace hanse
