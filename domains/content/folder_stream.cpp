// A record is its kind (1 byte), the length of its name (1), its mode (2), its size (8), and its name. Numbers are
// big-endian.
#include "hanse/domains/content/folder_stream.hpp"

namespace hanse {

bytes encode(const folder_record& record) {
  bytes wire;
  wire.reserve(folder_record::head_size + record.name.size());
  const auto add = [&wire](std::uint64_t number, int size) {
    while (size-- > 0) wire.push_back(static_cast<std::byte>(number >> (8 * size)));
  };
  add(static_cast<std::uint8_t>(record.kind), 1);
  add(record.name.size(), 1);
  add(record.mode, 2);
  add(record.size, 8);
  append(wire, as_byte_view(record.name));
  return wire;
}

std::size_t folder_record_size(byte_view start) noexcept {
  return folder_record::head_size + (start.size() < 2 ? 0 : std::to_integer<std::size_t>(start[1]));
}

expected<folder_record> decode_folder_record(byte_view wire, std::size_t depth) {
  using type = folder_record::type;
  const error malformed{errc::bad_value, "the stream of a directory has a record with a wrong kind, name or mode"};
  if (wire.size() != folder_record_size(wire)) return malformed;
  const auto number = [wire](std::size_t at, std::size_t size) {
    std::uint64_t value = 0;
    for (const auto b : wire.subspan(at, size)) value = value << 8 | std::to_integer<std::uint64_t>(b);
    return value;
  };
  folder_record record{static_cast<type>(number(0, 1)), static_cast<std::uint16_t>(number(2, 2)), number(4, 8),
                       std::string{as_text(wire.subspan(folder_record::head_size))}};
  const bool has_name = depth > 0 && record.kind != type::end;
  if (record.kind > type::end || record.mode > 0777 || (depth == 0 && record.kind != type::folder) ||
      (has_name ? !is_manifest_name(record.name) : !record.name.empty()))
    return malformed;
  if (record.kind == type::folder) HANSE_CHECK(check_folder_depth(depth));
  return record;
}

expected<unit> check_folder_depth(std::size_t depth) {
  if (depth < manifest_depth_max) return ok();
  return error{errc::too_deep,
               "a tree has at most " + std::to_string(manifest_depth_max) + " levels of directories; pack it with tar"};
}

expected<unit> check_folder_copies(std::uint64_t entries, std::uint64_t listed) {
  if (entries <= 65'536 + 65 * listed) return ok();
  return error{errc::too_long, "the tree repeats the same directories over and over: more than 65536 entries are "
                               "copies, and more than 64 for each other one; take a part of it"};
}

error folder_too_large() {
  return {errc::too_long, "a directory has at most " + std::to_string(manifest_entries_max) +
                              " entries; divide it, or pack it with tar"};
}

error tree_too_large() {
  return {errc::too_long, "a tree has at most " + std::to_string(tree_folders_max) + " directories, and at most " +
                              std::to_string(open_entries_max) +
                              " entries in directories that contain each other; divide it, or pack it with tar"};
}

error content_is_folder() {
  return {errc::bad_type, "it is a directory; get it as one, or ask for its raw bytes"};
}

} // namespace hanse
