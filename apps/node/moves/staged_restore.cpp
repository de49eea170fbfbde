// See staged_restore.hpp. The key of a staged row is the engine's identity and the row's own key. The identity alone
// has [the next part, whether the rows are replacing the data].
#include "hanse/node/moves/staged_restore.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::app {
namespace {

constexpr std::string_view staging_table = "restore";
constexpr std::size_t staged_rows_per_read = 16; ///< each may have a megabyte
constexpr std::size_t staged_bytes_per_commit = 512 * 1024, staged_rows_erased_at_once = 256;

struct staging {
  std::uint64_t next_part = 0;
  bool is_replacing = false;
};

record staged_record(const identity& engine, byte_view key, bytes value) {
  record r{std::string{staging_table}, to_bytes(engine.wire()), std::move(value)};
  append(r.key, key);
  return r;
}

bytes end_of_staged(const identity& engine) {
  return staged_record(engine, as_byte_view("\xff"), {}).key;
}

expected<std::shared_ptr<record_store>> disk_of(node& n) {
  HANSE_TRY(const auto weak, n.core()->durable->disk());
  if (auto disk = weak.lock()) return disk;
  return error{errc::cancelled, "the node has stopped"};
}

expected<unit> commit_records(node& n, std::vector<record> records) {
  return n.core()->durable->write_and_wait(*n.core(), std::move(records));
}

expected<staging> read_staging(node& n, const identity& engine) {
  HANSE_TRY(const auto disk, disk_of(n));
  HANSE_TRY(const auto found, disk->scan(staging_table, engine.wire(), staged_record(engine, bytes(1), {}).key, 1));
  staging s;
  if (found.empty()) return s;
  msgpack_reader in{found.front().value};
  internal::read_array(in, s.next_part, s.is_replacing);
  HANSE_CHECK(in.finish());
  return s;
}

record record_of_staging(const identity& engine, const staging& s) {
  return staged_record(engine, {}, internal::encode_array(s.next_part, s.is_replacing));
}

/// The record of the staging goes first, so that no restore is completed from a part of its rows.
expected<unit> erase_staged(node& n, const identity& engine) {
  HANSE_TRY(const auto disk, disk_of(n));
  while (true) {
    HANSE_TRY(auto found,
              disk->scan_keys(staging_table, engine.wire(), end_of_staged(engine), staged_rows_erased_at_once));
    if (found.empty()) return ok();
    for (auto& r : found) r.value.clear();
    HANSE_CHECK(commit_records(n, std::move(found)));
  }
}

/// Returns the next rows after the key `after`.
expected<std::vector<key_value_write>> read_staged(node& n, const identity& engine, bytes after) {
  HANSE_TRY(const auto disk, disk_of(n));
  std::vector<key_value_write> rows;
  for (std::size_t size = 0; size < staged_bytes_per_commit; after = rows.back().key) {
    after.emplace_back();
    HANSE_TRY(auto found, disk->scan(staging_table, staged_record(engine, after, {}).key, end_of_staged(engine),
                                     staged_rows_per_read));
    if (found.empty()) break;
    for (auto& r : found) {
      size += r.key.size() + r.value.size();
      rows.push_back({to_bytes(byte_view{r.key}.subspan(identity::size_bytes)), std::move(r.value)});
    }
  }
  return rows;
}

} // namespace

expected<unit> stage_rows(node& n, const identity& engine, std::uint64_t part, std::vector<key_value_write> rows) {
  if (part == 0) HANSE_CHECK(erase_staged(n, engine));
  HANSE_TRY(const auto before, read_staging(n, engine));
  if (part != before.next_part)
    return error{errc::stale, "another restore or a restart has come in between; repeat the restore"};
  std::vector<record> records{record_of_staging(engine, {part + 1})};
  for (auto& [key, value] : rows) {
    if (!internal::is_row_key(as_text(key)) || !value)
      return error{errc::bad_value, "the backup has a row that this release does not know"};
    if (as_text(key) == internal::row_key(internal::row_kind::header))
      HANSE_CHECK(internal::decode_engine_header(*value));
    records.push_back(staged_record(engine, key, *std::move(value)));
  }
  return commit_records(n, std::move(records));
}

expected<std::uint32_t> restore_staged_rows(node& n, const identity& engine) {
  HANSE_CHECK(commit_records(n, {record_of_staging(engine, {.is_replacing = true})}));
  HANSE_CHECK(restore_engine_data(n, engine, {}, true));
  for (bytes after;;) {
    HANSE_TRY(auto rows, read_staged(n, engine, after));
    if (rows.empty()) break;
    after = rows.back().key;
    HANSE_CHECK(restore_engine_data(n, engine, std::move(rows), false));
  }
  HANSE_TRY(const auto generation, take_over(n, engine));
  HANSE_CHECK(erase_staged(n, engine));
  return generation;
}

expected<unit> settle_staged_rows(node& n) {
  if (!n.core()->durable->has_disk()) return ok();
  HANSE_TRY(const auto disk, disk_of(n));
  const bytes end(identity::size_bytes + 1, std::byte{0xff});
  while (true) {
    HANSE_TRY(const auto first, disk->scan_keys(staging_table, {}, end, 1));
    if (first.empty()) return ok();
    const byte_view key{first.front().key};
    HANSE_TRY(const auto engine, identity::decode_unchecked(key.first(std::min(key.size(), identity::size_bytes))));
    HANSE_TRY(const auto found, read_staging(n, engine));
    if (found.is_replacing) HANSE_CHECK(restore_staged_rows(n, engine));
    HANSE_CHECK(erase_staged(n, engine));
  }
}

} // namespace hanse::app
