// Keeps the fields that a later version has added to a value when an earlier version writes it again.
#include "hanse/actors/engine/bodies/body_loader.hpp"

#include <algorithm>

namespace hanse::internal {
namespace {

/// Returns nothing if the value is no struct.
std::vector<byte_view> encoded_fields_of(byte_view value) {
  msgpack_reader in{value, SIZE_MAX};
  in.allow_arguments();
  std::vector<byte_view> fields(in.array(codec_tokens_max));
  for (auto& field : fields) field = in.raw();
  return fields;
}

error no_place_for_fields() {
  return {errc::schema_mismatch, "it has more than its type can hold, and writing it back would drop that"};
}

bytes list_of_fields(const std::vector<byte_view>& fields) {
  msgpack_writer out;
  out.array(fields.size());
  for (const auto field : fields) out.raw(field);
  return std::move(out).take();
}

expected<bytes> with_fields_at(std::span<const std::size_t> path, byte_view value, byte_view stored) {
  auto fields = encoded_fields_of(value);
  const auto old = encoded_fields_of(stored);
  if (fields.empty() || (!path.empty() && path.front() >= std::min(fields.size(), old.size())))
    return no_place_for_fields();
  bytes inner;
  if (path.empty()) {
    while (fields.size() < old.size()) fields.push_back(old[fields.size()]);
  } else {
    HANSE_TRY(inner, with_fields_at(path.subspan(1), fields[path.front()], old[path.front()]));
    fields[path.front()] = inner;
  }
  return list_of_fields(fields);
}

} // namespace

bytes map_of_fields(std::vector<std::pair<std::string_view, byte_view>> fields) {
  std::ranges::sort(fields, {}, [](const auto& field) { return std::pair{field.first.size(), field.first}; });
  msgpack_writer out;
  out.map(fields.size());
  for (const auto& [name, value] : fields) {
    out.text(name);
    out.raw(value);
  }
  return std::move(out).take();
}

expected<bytes> with_kept_fields(byte_view value, const unknown_fields& unknown) {
  auto own = encoded_fields_of(value);
  if (unknown.known.empty()) {
    std::ranges::copy(encoded_fields_of(unknown.encoded), std::back_inserter(own));
    return list_of_fields(own);
  }
  if (own.size() != unknown.known.size())
    return error{errc::schema_mismatch, "a struct has the unknown fields of another type; assign {} to that member"};
  std::vector<std::pair<std::string_view, byte_view>> all;
  for (std::size_t i = 0; i < own.size(); ++i)
    if (!msgpack_reader{own[i], SIZE_MAX}.nil()) all.emplace_back(unknown.known[i], own[i]); // nil stands for absent
  msgpack_reader in{unknown.encoded, SIZE_MAX};
  in.allow_arguments();
  for (auto left = in.map(codec_tokens_max); left > 0; --left) {
    const auto name = in.text(SIZE_MAX);
    all.emplace_back(name, in.raw());
  }
  HANSE_CHECK(in.finish());
  return map_of_fields(std::move(all));
}

expected<bytes> with_unknown_fields(bytes value, byte_view stored, const skipped_fields& unknown) {
  if (!unknown.can_be_kept) return no_place_for_fields();
  for (const auto& path : unknown.paths) {
    HANSE_TRY(value, with_fields_at(path, value, stored));
  }
  return value;
}

} // namespace hanse::internal
