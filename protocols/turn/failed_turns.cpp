// See internal/failed_turns.hpp.
#include "hanse/protocols/turn/internal/failed_turns.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

/// No identity begins with 0xff.
std::string failed_prefix() {
  return row_key(row_kind::index, "\xff");
}

std::string failed_row(std::uint64_t number) {
  return failed_prefix() + sortable(number);
}

} // namespace

expected<std::optional<failed_turn>> read_failed_turn(const turn_rows& rows, std::string_view key) {
  HANSE_TRY(const auto stored, rows.get(object_row(key, object_part::failed)));
  if (stored.empty()) return std::optional<failed_turn>{};
  failed_turn failed{std::string{key}};
  byte_view why;
  msgpack_reader in{stored};
  read_array(in, failed.number, failed.tries, field(why, codec_size_max));
  HANSE_CHECK(in.finish());
  HANSE_TRY(failed.why, decode_fault(why));
  return std::optional{std::move(failed)};
}

expected<std::vector<failed_turn>> scan_failed_turns(const turn_rows& rows, std::uint64_t after, std::size_t limit) {
  HANSE_TRY(const auto stored, rows.scan(failed_prefix(), failed_row(after) + '\0', limit));
  std::vector<failed_turn> all;
  for (const auto& [row, value] : stored) {
    std::string key;
    msgpack_reader in{value};
    read_array(in, field(key, object_key_size_max));
    HANSE_CHECK(in.finish());
    HANSE_TRY(auto failed, read_failed_turn(rows, key));
    if (failed) all.push_back(*std::move(failed)); // a reader of the disk may meet a commit between the two rows
  }
  return all;
}

expected<unit> write_failed_turn(engine_state& state, const failed_turn& failed) {
  HANSE_CHECK(erase_failed_turn(state, failed));
  state.replace(object_row(failed.key, object_part::failed), 0,
                encode_array(failed.number, failed.tries, hanse::encode(failed.why)));
  state.replace(failed_row(failed.number), 0, encode_array(failed.key));
  return ok();
}

expected<unit> erase_failed_turn(engine_state& state, const failed_turn& failed) {
  HANSE_CHECK(state.write(object_row(failed.key, object_part::failed), {}));
  return state.write(failed_row(failed.number), {});
}

} // namespace hanse::internal
