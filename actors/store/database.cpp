// https://www.sqlite.org/wal.html explains what synchronous=FULL guarantees.
#include "hanse/actors/store/database.hpp"

namespace hanse {

namespace {

enum : std::size_t { put, erase, load_table };

const sqlite_format& database_format() {
  static const sqlite_format format{
      0x48616e73, // "Hans"
      1,
      {"PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL"},
      "CREATE TABLE entry(tab TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, PRIMARY KEY(tab, key)) "
      "WITHOUT ROWID",
      {"INSERT INTO entry(tab, key, value) VALUES(?1, ?2, ?3) "
       "ON CONFLICT(tab, key) DO UPDATE SET value = excluded.value",
       "DELETE FROM entry WHERE tab = ?1 AND key = ?2", "SELECT key, value FROM entry WHERE tab = ?1 ORDER BY key"}};
  return format;
}

} // namespace

expected<database> database::open(const std::filesystem::path& path) {
  HANSE_TRY(auto file, sqlite_file::open(path, database_format()));
  return database{std::move(file)};
}

expected<unit> database::write(const std::vector<record>& records) {
  HANSE_CHECK(file_.begin());
  for (const auto& r : records) {
    sqlite_file::query q{file_, r.value.empty() ? erase : put};
    q.text(1, r.table).blob(2, r.key);
    if (!r.value.empty()) q.blob(3, r.value);
    HANSE_CHECK(q.run());
  }
  return file_.commit();
}

expected<std::vector<record>> database::load(std::string_view table) {
  HANSE_CHECK(file_.check());
  std::vector<record> result;
  sqlite_file::query q{file_, load_table};
  q.text(1, table);
  for (;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return result;
    result.push_back({std::string{table}, to_bytes(q.blob_at(0)), to_bytes(q.blob_at(1))});
  }
}

} // namespace hanse
