// Data from a file may be damaged, so it is checked like data from a peer.
#include "hanse/actors/store/sqlite_file.hpp"

#include <sqlite3.h>

#include <algorithm>

namespace hanse {

void sqlite_file::closer::operator()(sqlite3* db) const noexcept {
  sqlite3_close_v2(db);
}

void sqlite_file::closer::operator()(sqlite3_stmt* statement) const noexcept {
  sqlite3_finalize(statement);
}

error sqlite_file::fail(std::string_view what) {
  const auto* name = sqlite3_db_filename(db_.get(), "main");
  auto text = std::string{name ? name : "database"} + ": " + std::string{what};
  if (sqlite3_errcode(db_.get()) != SQLITE_OK) text += std::string{": "} + sqlite3_errmsg(db_.get());
  if (sqlite3_errcode(db_.get()) == SQLITE_BUSY) text += " (is another node running on this data directory?)";
  failed_ = error{errc::io_error, std::move(text)};
  return *failed_;
}

expected<unit> sqlite_file::execute(const char* sql) {
  if (sqlite3_exec(db_.get(), sql, nullptr, nullptr, nullptr) != SQLITE_OK) return fail(sql);
  return ok();
}

expected<unit> sqlite_file::add_statement(const char* sql) {
  sqlite3_stmt* statement = nullptr;
  if (sqlite3_prepare_v3(db_.get(), sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, nullptr) != SQLITE_OK)
    return fail(sql);
  statements_.emplace_back(statement);
  return ok();
}

expected<int> sqlite_file::read_number(const char* pragma) {
  HANSE_CHECK(add_statement(pragma));
  const auto statement = std::move(statements_.back());
  statements_.pop_back();
  if (sqlite3_step(statement.get()) != SQLITE_ROW) return fail(pragma);
  return sqlite3_column_int(statement.get(), 0);
}

expected<sqlite_file> sqlite_file::open(const std::filesystem::path& path, const sqlite_format& format,
                                        const char* vfs) {
  if (!vfs && format.has_readers) vfs = "unix-excl"; // locks the file for the process, not for the connection
  sqlite3* raw = nullptr;
  const auto status =
      sqlite3_open_v2(path.c_str(), &raw, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, vfs);
  sqlite_file file;
  file.db_.reset(raw);
  if (status != SQLITE_OK) return error{errc::io_error, "cannot open " + path.string() + ": " + sqlite3_errstr(status)};
  sqlite3_busy_timeout(raw, 1000); // another node on this directory may be about to stop
  if (auto done = file.prepare(format); !done)
    return error{done.error().code, "cannot use " + path.string() + ": " + done.error().detail};
  return file;
}

/// Returns 0 for a new file. Writes nothing, so that a file that is refused stays as it is.
expected<int> sqlite_file::read_version(const sqlite_format& format) {
  sqlite3_db_config(db_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  if (!format.has_readers) HANSE_CHECK(execute("PRAGMA locking_mode=EXCLUSIVE"));
  HANSE_TRY(const auto version, read_number("PRAGMA user_version"));
  HANSE_TRY(const auto application, read_number("PRAGMA application_id"));
  if (version != 0 && application != format.application_id) return error{errc::io_error, "another kind of database"};
  if (version > format.version)
    return error{errc::bad_version, "a newer version of Hanse wrote it (layout " + std::to_string(version) +
                                        "; this program reads up to " + std::to_string(format.version) +
                                        "). The file is unchanged; run the newer version"};
  sqlite3_db_config(db_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, nullptr);
  return version;
}

/// Creates the tables of a new file, or migrates an old one. After a crash the file has all of that or none.
expected<unit> sqlite_file::bring_up_to_date(const sqlite_format& format, int version) {
  const auto change = [&](const std::string& sql) -> expected<unit> {
    HANSE_CHECK(begin());
    return execute(sql.c_str());
  };
  if (version == 0) HANSE_CHECK(change(format.schema));
  for (const auto& migration : format.migrations) {
    HANSE_TRY(const auto is_needed, read_number(migration.is_needed));
    if (is_needed != 0) HANSE_CHECK(change(migration.change));
  }
  if (version != format.version)
    HANSE_CHECK(change("PRAGMA application_id=" + std::to_string(format.application_id) +
                       ";PRAGMA user_version=" + std::to_string(format.version)));
  return commit();
}

expected<unit> sqlite_file::prepare(const sqlite_format& format) {
  HANSE_TRY(const auto version, read_version(format));
  for (const auto* setting : format.settings) HANSE_CHECK(execute(setting));
  HANSE_CHECK(bring_up_to_date(format, version));
  for (const auto* sql : format.statements) HANSE_CHECK(add_statement(sql));
  return ok();
}

expected<unit> sqlite_file::begin() {
  HANSE_CHECK(check());
  if (writing_) return ok();
  HANSE_CHECK(execute("BEGIN IMMEDIATE"));
  writing_ = true;
  return ok();
}

expected<unit> sqlite_file::commit() {
  HANSE_CHECK(check());
  if (!writing_) return ok();
  int has_moved = 0;
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved) return fail("was deleted or moved while the node ran; restore the data directory and start again");
  HANSE_CHECK(execute("COMMIT"));
  writing_ = false;
  return ok();
}

expected<unit> sqlite_file::copy_to(const std::string& path) {
  HANSE_CHECK(check());
  const std::unique_ptr<char, decltype(&sqlite3_free)> sql{sqlite3_mprintf("VACUUM INTO %Q", path.c_str()),
                                                           sqlite3_free};
  if (sqlite3_exec(db_.get(), sql.get(), nullptr, nullptr, nullptr) != SQLITE_OK)
    return error{errc::io_error, "cannot write " + path + ": " + sqlite3_errmsg(db_.get())};
  return ok();
}

std::int64_t sqlite_file::last_row() const {
  return sqlite3_last_insert_rowid(db_.get());
}

sqlite_file::query::~query() {
  sqlite3_reset(statement_);
  sqlite3_clear_bindings(statement_);
}

sqlite_file::query& sqlite_file::query::text(int at, std::string_view value) {
  sqlite3_bind_text(statement_, at, value.data(), static_cast<int>(value.size()), SQLITE_STATIC);
  return *this;
}

sqlite_file::query& sqlite_file::query::blob(int at, byte_view value) {
  const auto* data = value.empty() ? "" : static_cast<const void*>(value.data()); // a null pointer would bind NULL
  sqlite3_bind_blob(statement_, at, data, static_cast<int>(value.size()), SQLITE_STATIC);
  return *this;
}

sqlite_file::query& sqlite_file::query::number(int at, std::uint64_t value) {
  sqlite3_bind_int64(statement_, at, static_cast<sqlite3_int64>(value));
  return *this;
}

expected<bool> sqlite_file::query::step() {
  const auto status = sqlite3_step(statement_);
  if (status == SQLITE_ROW) return true;
  if (status == SQLITE_DONE) return false;
  return file_.fail("read or write");
}

expected<unit> sqlite_file::query::run() {
  HANSE_CHECK(step());
  return ok();
}

expected<bool> sqlite_file::query::insert() {
  const auto status = sqlite3_step(statement_);
  if (status == SQLITE_DONE) return true;
  if ((status & 0xff) == SQLITE_CONSTRAINT) return false;
  return file_.fail("write");
}

byte_view sqlite_file::query::blob_at(int column) const {
  const auto* start = static_cast<const std::byte*>(sqlite3_column_blob(statement_, column)); // before column_bytes
  return {start, static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
}

std::uint64_t sqlite_file::query::number_at(int column) const {
  return static_cast<std::uint64_t>(sqlite3_column_int64(statement_, column));
}

expected<digest> sqlite_file::query::digest_at(int column) const {
  const auto data = blob_at(column);
  digest d;
  if (data.size() != d.bytes.size()) return file_.fail("damaged: a name of another size");
  std::ranges::copy(data, d.bytes.begin());
  return d;
}

} // namespace hanse
