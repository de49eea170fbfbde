// Keeps the fields that a later version has added to a stored value when an earlier version writes it back.
#include "hanse/actors/engine/bodies/body_loader.hpp"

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
  msgpack_writer out;
  out.array(fields.size());
  for (const auto field : fields) out.raw(field);
  return std::move(out).take();
}

} // namespace

expected<bytes> with_unknown_fields(bytes value, byte_view stored, const unknown_fields& unknown) {
  if (!unknown.can_be_kept) return no_place_for_fields();
  for (const auto& path : unknown.paths) {
    HANSE_TRY(value, with_fields_at(path, value, stored));
  }
  return value;
}

} // namespace hanse::internal
