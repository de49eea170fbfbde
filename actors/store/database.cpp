// https://www.sqlite.org/wal.html explains what synchronous=FULL guarantees.
//
// A record's name is its table, a zero byte and its key. The table `entry` has all names, and the small values. Large
// values are in the table `large`, because SQLite reads a whole row of `entry` for each comparison of names. `sum` has
// 32 bits of the BLAKE2b-256 of the name, and then 32 bits of that of this hash and the value.
#include "hanse/actors/store/database.hpp"

#include <sqlite3.h>

namespace hanse {

namespace {

constexpr std::size_t small_value_max = 512; ///< bytes; the migration has this number, too
constexpr std::size_t batch_bytes = 256 * 1024;

/// `name` is a buffer to reuse.
bytes name_of(std::string_view table, byte_view key, bytes name = {}) {
  name.clear();
  name.reserve(table.size() + 1 + key.size());
  append(name, as_byte_view(table));
  name.emplace_back();
  append(name, key);
  return name;
}

record record_named(byte_view name) {
  const auto table = as_text(name).substr(0, as_text(name).find('\0'));
  return {std::string{table}, to_bytes(name.subspan(std::min(name.size(), table.size() + 1))), {}};
}

std::uint64_t first_32_bits(const digest& hash) {
  std::uint64_t bits = 0;
  for (const auto b : hash.view().first(4)) bits = bits << 8 | std::to_integer<std::uint64_t>(b);
  return bits;
}

std::uint64_t checksum_of(byte_view name, byte_view value) {
  const auto of_name = blake2b_256(name);
  return first_32_bits(of_name) << 32 | first_32_bits(blake2b_256({of_name.view(), value}));
}

void add_checksum_function(sqlite3* db) {
  const auto call = [](sqlite3_context* context, int, sqlite3_value** arguments) {
    const auto blob = [arguments](int i) {
      const auto* start = static_cast<const std::byte*>(sqlite3_value_blob(arguments[i]));
      return byte_view{start, static_cast<std::size_t>(sqlite3_value_bytes(arguments[i]))};
    };
    sqlite3_result_int64(context, static_cast<sqlite3_int64>(checksum_of(blob(0), blob(1))));
  };
  sqlite3_create_function(db, "checksum", 2, SQLITE_UTF8, nullptr, call, nullptr, nullptr);
}

#define HANSE_DATABASE_SCHEMA                                                                                          \
  "CREATE TABLE entry(name BLOB PRIMARY KEY, value BLOB, sum INTEGER) WITHOUT ROWID;"                                  \
  "CREATE TABLE large(name BLOB UNIQUE, value BLOB);"

enum : std::size_t {
  entries_from,
  entry_before,
  large_value,
  put_entry,
  erase_entry,
  put_large,
  erase_large,
  next_large
};

// A name of another type has the same bytes but another place in the order, so it counts as damaged.
const std::vector<const char*> read_statements{
    "SELECT name, value, iif(typeof(name) = 'blob', sum, 0) FROM entry WHERE name >= ?1 ORDER BY name",
    "SELECT name, value, iif(typeof(name) = 'blob', sum, 0) FROM entry WHERE name < ?1 ORDER BY name DESC LIMIT 1",
    "SELECT value FROM large WHERE name = ?1"};

constexpr sqlite_migration database_from_0_3{
    "SELECT count(*) = 0 FROM sqlite_master WHERE name = 'large'",
    "ALTER TABLE entry RENAME TO old;" HANSE_DATABASE_SCHEMA
    "CREATE VIEW named AS SELECT CAST(tab || x'00' || key AS BLOB) AS name, value FROM old;"
    "INSERT INTO large SELECT name, value FROM named WHERE length(value) > 512;"
    "INSERT INTO entry SELECT name, iif(length(value) > 512, x'', value), checksum(name, value) FROM named;"
    "DROP VIEW named; DROP TABLE old"};

sqlite_format database_format() {
  auto statements = read_statements;
  statements.insert(statements.end(), {"REPLACE INTO entry VALUES(?1, ?2, ?3)", "DELETE FROM entry WHERE name = ?1",
                                       "INSERT INTO large VALUES(?1, ?2)", "DELETE FROM large WHERE name = ?1",
                                       "SELECT name FROM large WHERE name >= ?1 ORDER BY name LIMIT 1"});
  return {.application_id = 0x48616e73, // "Hans"
          .version = database::version,
          .settings = {"PRAGMA auto_vacuum=INCREMENTAL", "PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL",
                       "PRAGMA journal_size_limit=8388608"},
          .schema = HANSE_DATABASE_SCHEMA,
          .statements = std::move(statements),
          .migrations = {database_from_0_3},
          .has_readers = true,
          .check = "PRAGMA quick_check(1)", // leaves the rows to their checksums, so that damage stops only their owner
          .is_missed = true,
          .add_functions = add_checksum_function};
}

#undef HANSE_DATABASE_SCHEMA

/// Walks the entries from a name on, as they were at its first step.
class entry_cursor {
public:
  entry_cursor(sqlite_file& file, std::size_t statement, bytes start)
      : file_(file), start_(std::move(start)), query_(file, statement) {
    query_.blob(1, start_);
  }

  expected<bool> step() { return query_.step(); }
  byte_view name() const { return query_.blob_at(0); }
  bool is_name_sound() const { return query_.number_at(2) >> 32 == first_32_bits(blake2b_256(name())); }
  bool is_before(byte_view end) const { return as_text(name()) < as_text(end); }

  /// The value is empty if the entry is damaged.
  expected<record> read() {
    auto r = record_named(name());
    r.value = to_bytes(query_.blob_at(1));
    if (r.value.empty()) {
      sqlite_file::query large{file_, large_value};
      HANSE_TRY(const auto found, large.blob(1, name()).step());
      if (found) r.value = to_bytes(large.blob_at(0));
    }
    if (query_.number_at(2) != checksum_of(name(), r.value)) r.value.clear();
    return r;
  }

private:
  sqlite_file& file_;
  bytes start_;
  sqlite_file::query query_;
};

/// A range of names that have no large value.
struct small_range {
  bytes from;
  std::optional<bytes> to; ///< none: it has no end

  bool contains(byte_view name) const {
    return as_text(from) <= as_text(name) && (!to || as_text(name) < as_text(*to));
  }
};

expected<small_range> small_range_from(sqlite_file& file, byte_view name) {
  sqlite_file::query next{file, next_large};
  HANSE_TRY(const auto found, next.blob(1, name).step());
  return small_range{to_bytes(name), found ? std::optional{to_bytes(next.blob_at(0))} : std::nullopt};
}

error damage_to(const sqlite_file& file, const record& r) {
  return {errc::bad_checksum, file.name() + " has a damaged row of " + database::owner_of(r) +
                                  ". Stop the node, run `hanse node check`, and restore a backup"};
}

/// Reads a range of keys. A search that a damaged key misleads ends beside that key. So the keys on both sides of the
/// range are checked too, and a damaged record cannot pass for a missing one.
expected<std::vector<record>> read_range(sqlite_file& file, std::string_view table, byte_view from, byte_view to,
                                         std::size_t limit) {
  const auto damage = [&] { return damage_to(file, {std::string{table}, to_bytes(from), {}}); };
  const auto checked = [&](entry_cursor& cursor) -> expected<bool> {
    const auto more = cursor.step();
    if (more ? *more && !cursor.is_name_sound() : file.has_met_damage()) return damage();
    return more;
  };
  std::vector<record> found;
  const auto end = name_of(table, to);
  entry_cursor entries{file, entries_from, name_of(table, from)};
  while (found.size() < limit) {
    HANSE_TRY(const auto more, checked(entries));
    if (!more || !entries.is_before(end)) break;
    auto r = entries.read();
    if (r ? r->value.empty() : file.has_met_damage()) return damage();
    HANSE_TRY(found.emplace_back(), std::move(r));
  }
  if (found.empty() || !equal(found.front().key, from)) {
    entry_cursor before{file, entry_before, name_of(table, from)};
    HANSE_CHECK(checked(before));
  }
  return found;
}

/// Gives `take` the records that `next` returns until there are no more, in batches.
template <class Next>
expected<unit> pass_batches(Next next, const record_store::batch_taker& take) {
  std::vector<record> batch;
  for (std::size_t size = 0;;) {
    HANSE_TRY(auto r, next());
    if (!r) return take(batch);
    size += sizeof(record) + r->key.size() + r->value.size();
    batch.push_back(std::move(*r));
    if (size < batch_bytes) continue;
    HANSE_CHECK(take(std::exchange(batch, {})));
    size = 0;
  }
}

/// Passes on the sound records of a file, and returns the damaged ones.
expected<std::vector<record>> read_file(sqlite_file& file, const record_store::batch_taker& take) {
  std::vector<record> damaged;
  entry_cursor before{file, entry_before, {}}; // only damage can put a name there
  HANSE_TRY(const auto is_misplaced, before.step());
  if (is_misplaced) damaged.push_back(record_named(before.name()));
  entry_cursor entries{file, entries_from, {}};
  const auto next = [&]() -> expected<std::optional<record>> {
    for (;;) {
      HANSE_TRY(const auto more, entries.step());
      if (!more) return std::optional<record>{};
      HANSE_TRY(auto r, entries.read());
      if (!r.value.empty()) return std::optional{std::move(r)};
      damaged.push_back(std::move(r));
    }
  };
  HANSE_CHECK(pass_batches(next, take));
  return damaged;
}

/// The same for a file of release 0.3 or earlier, which has no checksums.
expected<unit> read_earlier_file(sqlite_file& file, const record_store::batch_taker& take) {
  HANSE_CHECK(file.add_statement("SELECT tab, key, value FROM entry"));
  sqlite_file::query q{file, 0};
  const auto next = [&]() -> expected<std::optional<record>> {
    HANSE_TRY(const auto more, q.step());
    if (!more) return std::optional<record>{};
    return std::optional<record>{{std::string{as_text(q.blob_at(0))}, to_bytes(q.blob_at(1)), to_bytes(q.blob_at(2))}};
  };
  return pass_batches(next, take);
}

} // namespace

struct database::reader {
  std::mutex mutex;
  std::mutex writer_mutex;         ///< guards the other connection, which two actors use if the node has a mirror
  std::optional<sqlite_file> file; ///< none for a database in memory, which has one connection only
};

expected<database> database::open(const std::filesystem::path& path, std::function<expected<unit>()> before_migration) {
  auto format = database_format();
  format.before_migration = std::move(before_migration);
  return open_with(path, format);
}

expected<database> database::open_as(const std::filesystem::path& path, int written_as) {
  if (written_as < first_version_with_checksums || written_as > version)
    return error{errc::bad_version, "this program cannot write data of format " + std::to_string(written_as) +
                                        "; use the release that has written the data"};
  auto format = database_format();
  format.version = written_as;
  return open_with(path, format);
}

expected<database> database::open_with(const std::filesystem::path& path, const sqlite_format& format) {
  HANSE_TRY(auto file, sqlite_file::open(path, format));
  const auto r = std::make_shared<reader>();
  if (path != ":memory:") {
    HANSE_TRY(r->file, file.open_reader(read_statements));
  }
  return database{std::move(file), r};
}

expected<std::vector<record>> database::inspect(const std::filesystem::path& path, const batch_taker& take) {
  HANSE_TRY(auto file, sqlite_file::inspect(path, database_format().check));
  HANSE_TRY(const auto written_as, file.read_number("PRAGMA user_version"));
  if (written_as > version) return error{errc::bad_version, path.string() + ": a newer version of Hanse wrote it"};
  if (written_as < first_version_with_checksums) {
    HANSE_CHECK(read_earlier_file(file, take));
    return std::vector<record>{};
  }
  for (const auto* sql : read_statements) HANSE_CHECK(file.add_statement(sql));
  return read_file(file, take);
}

std::string database::owner_of(const record& r) {
  if (r.table == "state" && r.key.size() >= identity::size_bytes)
    if (const auto engine = identity::decode_unchecked(byte_view{r.key}.first(identity::size_bytes)))
      return "the engine " + to_string(*engine);
  return "the node's table " + r.table;
}

std::unique_lock<std::mutex> database::lock_writer() {
  return std::unique_lock{reader_->file ? reader_->writer_mutex : reader_->mutex};
}

expected<unit> database::write(const std::vector<record>& records) {
  using query = sqlite_file::query;
  const auto guard = lock_writer();
  HANSE_CHECK(file_.begin());
  std::optional<small_range> range; // an engine's records come in order, so one search in `large` serves many of them
  bytes name;
  for (const auto& [table, key, value] : records) {
    name = name_of(table, key, std::move(name));
    const bool is_large = value.size() > small_value_max;
    if (is_large) {
      range.reset();
    } else if (!range || !range->contains(name)) {
      HANSE_TRY(range, small_range_from(file_, name));
    }
    if (!range || !range->contains(name)) HANSE_CHECK(query(file_, erase_large).blob(1, name).run());
    if (is_large) HANSE_CHECK(query(file_, put_large).blob(1, name).blob(2, value).run());
    query change{file_, value.empty() ? erase_entry : put_entry};
    if (!value.empty()) change.blob(2, is_large ? byte_view{} : value).number(3, checksum_of(name, value));
    HANSE_CHECK(change.blob(1, name).run());
  }
  return file_.commit();
}

expected<std::vector<record>> database::load(std::string_view table) {
  const auto guard = lock_writer();
  HANSE_CHECK(file_.check());
  std::vector<record> found;
  entry_cursor before{file_, entry_before, name_of(table, {})};
  HANSE_TRY(auto more, before.step());
  if (more && !before.is_name_sound()) found.push_back({std::string{table}, record_named(before.name()).key, {}});
  for (entry_cursor entries{file_, entries_from, name_of(table, {})};;) {
    HANSE_TRY(more, entries.step());
    if (!more || (record_named(entries.name()).table != table && entries.is_name_sound())) return found;
    HANSE_TRY(found.emplace_back(), entries.read());
    found.back().table = table;
  }
}

expected<std::vector<record>> database::scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) {
  const std::lock_guard guard{reader_->mutex};
  return read_range(reader_->file ? *reader_->file : file_, table, from, to, limit);
}

expected<std::vector<record>> database::scan_keys(std::string_view table, byte_view from, byte_view to,
                                                  std::size_t limit) {
  const std::lock_guard guard{reader_->mutex};
  std::vector<record> found;
  const auto end = name_of(table, to);
  for (entry_cursor entries{reader_->file ? *reader_->file : file_, entries_from, name_of(table, from)};
       found.size() < limit;) {
    HANSE_TRY(const auto more, entries.step());
    if (!more || !entries.is_before(end)) break;
    found.push_back(record_named(entries.name()));
  }
  return found;
}

expected<unit> database::read_all(const batch_taker& take) {
  std::unique_lock guard{reader_->mutex};
  std::optional<sqlite_file> own; // so that other readers need not wait
  if (reader_->file) {
    HANSE_TRY(own, reader_->file->open_reader(read_statements));
    guard.unlock();
  }
  auto& file = own ? *own : file_;
  HANSE_TRY(const auto damaged, read_file(file, take));
  if (!damaged.empty()) return damage_to(file, damaged.front());
  return ok();
}

} // namespace hanse
