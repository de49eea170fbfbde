// Block data and block names are in separate tables, so that looking up a name only reads small pages.
#include "hanse/actors/blocks/block_database.hpp"

#include "hanse/actors/blocks/block_check.hpp"

#include <algorithm>

namespace hanse {

namespace {

// page_size: per stored byte, 32 KiB takes 80 % of the processor time of 16 KiB and 60 % of that of 8 KiB, for 12 %
// more space. At 64 KiB, half of the space would be lost. journal_mode: a write-ahead log would first store every
// block, with a checksum, and double the processor time and disk writes. A rollback journal only stores old pages,
// which new blocks do not have. In exchange, a commit waits for the disk three times instead of once.
const std::vector<const char*> block_settings{
    "PRAGMA page_size=32768",  "PRAGMA auto_vacuum=INCREMENTAL", "PRAGMA journal_mode=PERSIST",
    "PRAGMA synchronous=FULL", "PRAGMA cache_size=-24576",       "PRAGMA journal_size_limit=16777216",
};

constexpr const char* block_schema =
    "CREATE TABLE domain(id INTEGER PRIMARY KEY, name BLOB NOT NULL UNIQUE);"
    "CREATE TABLE bytes(id INTEGER PRIMARY KEY, content BLOB NOT NULL);"
    "CREATE TABLE block(name BLOB PRIMARY KEY, size INTEGER NOT NULL, bad INTEGER NOT NULL, bytes INTEGER NOT NULL)"
    " WITHOUT ROWID;"
    "CREATE TABLE lease(block BLOB NOT NULL, domain INTEGER NOT NULL, until INTEGER NOT NULL, PRIMARY KEY(block, "
    "domain))"
    " WITHOUT ROWID;"
    "CREATE INDEX lease_until ON lease(until)";

// Hanse 0.1 and 0.2 both call their layout version 1, so only the names of the tables tell them apart.
constexpr sqlite_migration blocks_from_0_1{
    "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = 'octets'",
    "ALTER TABLE octets RENAME TO bytes; ALTER TABLE block RENAME COLUMN octets TO bytes"};

enum : std::size_t {
  put_data,
  put_block,
  get_data,
  find_block,
  bad_block,
  drop_data,
  drop_block,
  list_all,
  list_after,
  put_lease,
  drop_lease,
  cut_leases,
  leases_block,
  leases_end,
  usage_all,
  add_holder,
  all_holders,
  unused_bytes,
  block_position,
  last_block_position,
  statement_count
};

const std::vector<const char*> block_statements{
    "INSERT INTO bytes(content) VALUES(?1)",
    "INSERT INTO block(name, size, bad, bytes) VALUES(?1, ?2, 0, ?3)",
    "SELECT content FROM bytes WHERE id = (SELECT bytes FROM block WHERE name = ?1)",
    "SELECT name, size, bad FROM block WHERE name = ?1",
    "UPDATE block SET bad = 1 WHERE name = ?1",
    "DELETE FROM bytes WHERE id = (SELECT bytes FROM block WHERE name = ?1)",
    "DELETE FROM block WHERE name = ?1",
    "SELECT name, size, bad FROM block ORDER BY name LIMIT ?1",
    "SELECT name, size, bad FROM block WHERE name > ?2 ORDER BY name LIMIT ?1",
    ("INSERT INTO lease(block, domain, until) VALUES(?1, ?2, ?3)"
     " ON CONFLICT(block, domain) DO UPDATE SET until = excluded.until"),
    "DELETE FROM lease WHERE block = ?1 AND domain = ?2",
    "UPDATE lease SET until = ?2 WHERE domain = ?1 AND until > ?2",
    "SELECT block, domain, until FROM lease WHERE block = ?1",
    "SELECT block, domain, until FROM lease WHERE until <= ?2 ORDER BY until LIMIT ?1",
    "SELECT domain, count(*), sum(size) FROM lease JOIN block ON block.name = lease.block GROUP BY domain",
    "INSERT INTO domain(name) VALUES(?1)",
    "SELECT id, name FROM domain",
    "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size",
    "SELECT ifnull(max(bytes), 0) FROM block WHERE name = ?1",
    "SELECT ifnull(max(id), 0) FROM bytes",
};

using query = sqlite_file::query;

} // namespace

bytes encode(const lease_holder& holder) {
  auto name = to_bytes(holder.domain.wire());
  if (holder.member) append(name, holder.member.wire());
  return name;
}

expected<lease_holder> decode_lease_holder(byte_view name) {
  const auto split = std::min(name.size(), identity::size_bytes);
  HANSE_TRY(const auto domain, identity::decode_unchecked(name.first(split)));
  if (split == name.size()) return lease_holder{domain};
  HANSE_TRY(const auto member, identity::decode_unchecked(name.subspan(split)));
  return lease_holder{domain, member};
}

block_database::block_database(sqlite_file file) : file_(std::move(file)) {}

expected<std::unique_ptr<block_database>> block_database::open(const std::filesystem::path& path, const char* vfs) {
  assert(block_statements.size() == statement_count);
  // A block is checked against its name when it is read. A lease is also in its index, and the two must agree.
  const sqlite_format format{.application_id = 0x48616e42, // "HanB"
                             .version = 1,
                             .settings = block_settings,
                             .schema = block_schema,
                             .statements = block_statements,
                             .migrations = {blocks_from_0_1},
                             .check = "PRAGMA integrity_check(lease)",
                             .checked_bytes_max = UINT64_MAX,
                             .is_missed = true};
  HANSE_TRY(auto file, sqlite_file::open(path, format, vfs));
  std::unique_ptr<block_database> db{new block_database{std::move(file)}};
  db->path_ = path;
  query q{db->file_, all_holders};
  for (;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return db;
    const auto holder = decode_lease_holder(q.blob_at(1));
    if (!holder) return db->file_.fail("damaged: a domain");
    db->note_holder(*holder, static_cast<std::int64_t>(q.number_at(0)));
  }
}

expected<std::uint64_t> count_damaged_blocks(const std::filesystem::path& path) {
  HANSE_TRY(auto file, sqlite_file::inspect(path, "PRAGMA integrity_check(1)"));
  HANSE_TRY(const auto is_of_0_1, file.read_number(blocks_from_0_1.is_needed));
  HANSE_CHECK(file.add_statement(is_of_0_1 != 0
                                     ? "SELECT name, content FROM block LEFT JOIN octets ON id = block.octets"
                                     : "SELECT name, content FROM block LEFT JOIN bytes ON id = block.bytes"));
  std::uint64_t damaged = 0;
  for (query q{file, 0};;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return damaged;
    if (!equal(q.blob_at(0), blake2b_256(q.blob_at(1)).view())) ++damaged;
  }
}

void block_database::note_holder(const lease_holder& holder, std::int64_t number) {
  holders_[holder] = number;
  holder_names_[number] = holder;
}

expected<std::int64_t> block_database::number_of(const lease_holder& holder) {
  if (const auto known = holders_.find(holder); known != holders_.end()) return known->second;
  const auto name = encode(holder);
  HANSE_CHECK(query(file_, add_holder).blob(1, name).run());
  const auto number = file_.last_row();
  note_holder(holder, number);
  return number;
}

expected<unit> block_database::put(const digest& name, byte_view data) {
  HANSE_CHECK(file_.begin());
  HANSE_CHECK(query(file_, put_data).blob(1, data).run());
  const auto id = static_cast<std::uint64_t>(file_.last_row());
  const auto insert = [&] {
    return query(file_, put_block).blob(1, name.view()).number(2, data.size()).number(3, id).insert();
  };
  HANSE_TRY(const auto fresh, insert());
  if (fresh) return ok();
  HANSE_CHECK(remove(name)); // it was damaged
  HANSE_TRY(const auto replaced, insert());
  if (!replaced) return file_.fail("damaged: a block that is there and is not");
  return ok();
}

expected<unit> block_database::remove(const digest& name) {
  HANSE_CHECK(file_.begin());
  HANSE_CHECK(query(file_, drop_data).blob(1, name.view()).run());
  return query(file_, drop_block).blob(1, name.view()).run();
}

expected<std::optional<bytes>> block_database::get(const digest& name) {
  HANSE_CHECK(file_.check());
  query q{file_, get_data};
  HANSE_TRY(const auto found, q.blob(1, name.view()).step());
  if (!found) return std::optional<bytes>{};
  return std::optional<bytes>{to_bytes(q.blob_at(0))};
}

expected<std::vector<block_info>> block_database::read_infos(sqlite_file::query& q) {
  std::vector<block_info> result;
  for (;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return result;
    HANSE_TRY(const auto name, q.digest_at(0));
    result.push_back({name, static_cast<std::uint32_t>(q.number_at(1)), q.number_at(2) != 0});
  }
}

expected<std::optional<block_info>> block_database::find(const digest& name) {
  HANSE_CHECK(file_.check());
  query q{file_, find_block};
  HANSE_TRY(const auto rows, read_infos(q.blob(1, name.view())));
  return rows.empty() ? std::optional<block_info>{} : std::optional{rows[0]};
}

expected<unit> block_database::mark_bad(const digest& name) {
  HANSE_CHECK(file_.begin());
  return query(file_, bad_block).blob(1, name.view()).run();
}

expected<std::vector<block_info>> block_database::blocks_after(const std::optional<digest>& after, std::size_t count) {
  HANSE_CHECK(file_.check());
  query q{file_, after ? list_after : list_all};
  if (after) q.blob(2, after->view());
  return read_infos(q.number(1, count));
}

expected<unit> block_database::lease(const block_lease& l) {
  HANSE_CHECK(file_.begin());
  HANSE_TRY(const auto holder, number_of(l.holder));
  return query(file_, put_lease)
      .blob(1, l.block.view())
      .number(2, static_cast<std::uint64_t>(holder))
      .number(3, l.until)
      .run();
}

expected<unit> block_database::release(const digest& name, const lease_holder& holder) {
  HANSE_CHECK(file_.begin());
  HANSE_TRY(const auto number, number_of(holder));
  return query(file_, drop_lease).blob(1, name.view()).number(2, static_cast<std::uint64_t>(number)).run();
}

expected<unit> block_database::end_leases(const lease_holder& holder, time_ms at) {
  HANSE_CHECK(file_.begin());
  HANSE_TRY(const auto number, number_of(holder));
  return query(file_, cut_leases).number(1, static_cast<std::uint64_t>(number)).number(2, at).run();
}

expected<std::vector<block_lease>> block_database::read_leases(sqlite_file::query& q) {
  std::vector<block_lease> result;
  for (;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return result;
    HANSE_TRY(const auto name, q.digest_at(0));
    const auto holder = holder_names_.find(static_cast<std::int64_t>(q.number_at(1)));
    if (holder == holder_names_.end()) return file_.fail("damaged: lease");
    result.push_back({name, holder->second, q.number_at(2)});
  }
}

expected<std::vector<block_lease>> block_database::leases_of(const digest& name) {
  HANSE_CHECK(file_.check());
  query q{file_, leases_block};
  return read_leases(q.blob(1, name.view()));
}

expected<std::vector<block_lease>> block_database::leases_until(time_ms until, std::size_t count) {
  HANSE_CHECK(file_.check());
  query q{file_, leases_end};
  return read_leases(q.number(1, count).number(2, until));
}

expected<std::map<lease_holder, domain_usage>> block_database::usage() {
  HANSE_CHECK(file_.check());
  std::map<lease_holder, domain_usage> result;
  query q{file_, usage_all};
  for (;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return result;
    const auto holder = holder_names_.find(static_cast<std::int64_t>(q.number_at(0)));
    if (holder == holder_names_.end()) return file_.fail("damaged: lease");
    result[holder->second] = {q.number_at(1), q.number_at(2)};
  }
}

expected<std::uint64_t> block_database::position_of(const digest& name) {
  HANSE_CHECK(file_.check());
  query q{file_, block_position};
  HANSE_CHECK(q.blob(1, name.view()).step());
  return q.number_at(0);
}

expected<std::uint64_t> block_database::last_position() {
  HANSE_CHECK(file_.check());
  query q{file_, last_block_position};
  HANSE_CHECK(q.step());
  return q.number_at(0);
}

/// The file does not shrink, so the pages of removed blocks count as free.
expected<std::uint64_t> block_database::free_bytes() {
  std::error_code unknown;
  const auto disk = std::filesystem::space(path_, unknown);
  if (unknown || disk.capacity == 0) return UINT64_MAX; // some file systems do not tell
  HANSE_CHECK(file_.check());
  query q{file_, unused_bytes};
  HANSE_CHECK(q.step());
  return disk.available + q.number_at(0);
}

} // namespace hanse
