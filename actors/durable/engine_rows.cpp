// See internal/engine_rows.hpp.
#include "hanse/actors/durable/internal/engine_rows.hpp"

namespace hanse::internal {

bytes record_key_of(const identity& engine, std::string_view row) {
  bytes key(identity::size_bytes + row.size());
  std::copy_n(engine.wire().data(), identity::size_bytes, key.data());
  std::copy_n(as_byte_view(row).data(), row.size(), key.data() + identity::size_bytes);
  return key;
}

record record_of_row(const identity& engine, std::string_view key, bytes value) {
  return {std::string{state_table}, record_key_of(engine, key), std::move(value)};
}

turn_rows rows_of(std::weak_ptr<record_store> disk, const identity& engine) {
  return turn_rows{[disk = std::move(disk), engine](auto from, auto to, auto limit) -> expected<turn_rows::list> {
    const auto store = disk.lock();
    if (!store) return error{errc::cancelled, "the node has stopped"};
    HANSE_TRY(auto records, store->scan(state_table, record_key_of(engine, from), record_key_of(engine, to), limit));
    turn_rows::list rows;
    rows.reserve(records.size());
    for (auto& r : records) rows.emplace_back(as_text(r.key).substr(identity::size_bytes), std::move(r.value));
    return rows;
  }};
}

expected<std::vector<identity>> engines_with_rows(const std::weak_ptr<record_store>& weak) {
  const auto disk = weak.lock();
  if (!disk) return error{errc::cancelled, "the node has stopped"};
  std::vector<identity> engines;
  const bytes end(identity::size_bytes + 1, std::byte{0xff});
  for (bytes from;; from.push_back(std::byte{0xff})) {
    HANSE_TRY(const auto first, disk->scan_keys(state_table, from, end, 1));
    if (first.empty()) return engines;
    from = first.front().key;
    from.resize(identity::size_bytes);
    HANSE_TRY(engines.emplace_back(), identity::decode_unchecked(from));
  }
}

expected<std::vector<stored_value>> scan_values(const turn_rows& rows, std::string_view prefix, std::string_view from,
                                                std::size_t limit) {
  HANSE_TRY(auto found, rows.scan(row_key(row_kind::value, prefix), row_key(row_kind::value, from), limit));
  std::vector<stored_value> values;
  for (auto& [key, value] : found) values.push_back({key.substr(1), std::move(value)});
  return values;
}

} // namespace hanse::internal
