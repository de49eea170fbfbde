#include "hanse/actors/migrations/topic_rows.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

void upgrade_life_row(record& row, std::uint64_t now_us) {
  if (row.value.size() != sizeof(std::uint64_t)) return;
  for (int shift = 56; shift >= 0; shift -= 8) row.value.push_back(static_cast<std::byte>(now_us >> shift));
}

void upgrade_kept_row(record& row) {
  topic_retention stored;
  msgpack_reader in{row.value};
  read_array(in, stored.age_ms, stored.size_bytes);
  if (const topic_retention usual; !in.finish()) row.value = encode_array(usual.age_ms, usual.size_bytes);
}

} // namespace hanse::internal
