// https://www.sqlite.org/wal.html explains what synchronous=FULL guarantees.
#include "hanse/actors/store/database.hpp"

#include <sys/stat.h>

#include <set>

namespace hanse {

namespace {

enum : std::size_t { put, erase, load_table, scan_table };

const sqlite_format& database_format() {
  static const sqlite_format format{
      0x48616e73, // "Hans"
      1,
      {"PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL"},
      "CREATE TABLE entry(tab TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, PRIMARY KEY(tab, key)) "
      "WITHOUT ROWID",
      {"INSERT INTO entry(tab, key, value) VALUES(?1, ?2, ?3) "
       "ON CONFLICT(tab, key) DO UPDATE SET value = excluded.value",
       "DELETE FROM entry WHERE tab = ?1 AND key = ?2", "SELECT key, value FROM entry WHERE tab = ?1 ORDER BY key",
       "SELECT key, value FROM entry WHERE tab = ?1 AND key >= ?2 AND key < ?3 ORDER BY key"},
      {},
      true};
  return format;
}

/// SQLite keeps other processes out of a file. This keeps out other nodes of this process.
struct {
  std::mutex mutex;
  std::set<std::pair<dev_t, ino_t>> all;
} open_databases;

expected<std::vector<record>> read_records(sqlite_file::query& q, std::string_view table, std::size_t limit) {
  std::vector<record> result;
  while (result.size() < limit) {
    HANSE_TRY(const auto more, q.step());
    if (!more) break;
    result.push_back({std::string{table}, to_bytes(q.blob_at(0)), to_bytes(q.blob_at(1))});
  }
  return result;
}

} // namespace

struct database::reader {
  ~reader() {
    const std::lock_guard guard{open_databases.mutex};
    if (inode) open_databases.all.erase(*inode);
  }

  std::mutex mutex;
  std::optional<sqlite_file> file; ///< none for a database in memory, which has one connection only
  std::optional<std::pair<dev_t, ino_t>> inode;
};

expected<database> database::open(const std::filesystem::path& path) {
  HANSE_TRY(auto file, sqlite_file::open(path, database_format()));
  const auto r = std::make_shared<reader>();
  if (struct stat info{}; path != ":memory:" && stat(path.c_str(), &info) == 0) {
    const std::lock_guard guard{open_databases.mutex};
    if (!open_databases.all.emplace(info.st_dev, info.st_ino).second)
      return error{errc::io_error, "cannot use " + path.string() + ": another node of this process has it open"};
    r->inode = {info.st_dev, info.st_ino};
    HANSE_TRY(r->file, sqlite_file::open(path, database_format()));
  }
  return database{std::move(file), r};
}

std::unique_lock<std::mutex> database::lock_if_shared() {
  return reader_->file ? std::unique_lock<std::mutex>{} : std::unique_lock{reader_->mutex};
}

expected<unit> database::copy_to(const std::string& path) {
  const auto guard = lock_if_shared();
  return file_.copy_to(path);
}

expected<unit> database::write(const std::vector<record>& records) {
  const auto guard = lock_if_shared();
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
  const auto guard = lock_if_shared();
  HANSE_CHECK(file_.check());
  sqlite_file::query q{file_, load_table};
  q.text(1, table);
  return read_records(q, table, SIZE_MAX);
}

expected<std::vector<record>> database::scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) {
  const std::lock_guard guard{reader_->mutex};
  auto& file = reader_->file ? *reader_->file : file_;
  HANSE_CHECK(file.check());
  sqlite_file::query q{file, scan_table};
  q.text(1, table).blob(2, from).blob(3, to);
  return read_records(q, table, limit);
}

} // namespace hanse
