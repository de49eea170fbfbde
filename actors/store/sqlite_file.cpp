// Data from a file may be damaged, so it is checked like data from a peer.
#include "hanse/actors/store/sqlite_file.hpp"

#include "hanse/actors/store/internal/disk_reserve.hpp"

#include <sqlite3.h>

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <thread>

namespace hanse {

namespace {

constexpr int lock_patience_ms = 1000; ///< another node on this directory may be about to stop
/// A file keeps this much free room for new data. With less, a busy file would shrink and grow again all the time.
constexpr std::uint64_t free_bytes_max = 4 << 20;
/// With less room on its disk, a file's log is emptied after each commit, so that the next one needs no new room.
constexpr std::uint64_t low_room_bytes = 16 << 20;
constexpr std::uint64_t migration_spare_bytes = 1 << 20; ///< what a migration leaves free, so that the node can start
constexpr const char* one_process_vfs = "unix-excl";     ///< keeps the index of a write-ahead log in memory
constexpr const char* lockless_vfs = "unix-none";
constexpr int sqlite_version_min = 3'035'000; ///< for RETURNING

std::filesystem::path creation_mark_of(const std::filesystem::path& file) {
  return file.string() + "-created";
}

/// Returns the free bytes on the disk of a file. Where they are unknown, there seems to be plenty of room.
std::uint64_t room_beside(const std::string& file) {
  std::error_code unknown;
  const auto disk = std::filesystem::space(file, unknown);
  return unknown || disk.capacity == 0 ? UINT64_MAX : disk.available;
}

/// Copies the write-ahead log into the database, without waiting for readers. Returns whether the next commit can begin
/// at the start of the log. SQLITE_CHECKPOINT_TRUNCATE also gives the log's room back.
bool empty_log(sqlite3* db, int mode) {
  sqlite3_busy_timeout(db, 0);
  const auto status = sqlite3_wal_checkpoint_v2(db, nullptr, mode, nullptr, nullptr);
  sqlite3_busy_timeout(db, lock_patience_ms);
  return status == SQLITE_OK;
}

/// Removes free pages from a file. A step writes the pages that it moves to the log, so it takes only a part of the
/// room that the disk has left, and makes room for a larger step.
void shrink_in_steps(sqlite3* db, const std::string& file, std::uint64_t pages, std::uint64_t page_size) {
  for (auto step_max = pages; pages > 0 && step_max > 0;) {
    const auto step = std::clamp<std::uint64_t>(room_beside(file) / 4 / page_size, 1, std::min(pages, step_max));
    if (step < pages && !empty_log(db, SQLITE_CHECKPOINT_RESTART)) return; // the steps would add up in the log
    const auto sql = "PRAGMA incremental_vacuum(" + std::to_string(step) + ")";
    const bool has_shrunk = sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK;
    if (has_shrunk)
      pages -= step;
    else
      step_max = step / 2;
    empty_log(db, has_shrunk ? SQLITE_CHECKPOINT_RESTART : SQLITE_CHECKPOINT_TRUNCATE);
  }
}

/// Refuses a migration that needs `bytes` more than the `held` ones which it has taken already.
expected<unit> check_room_to_migrate(const std::string& file, std::uint64_t bytes, std::uint64_t held) {
  const auto room = room_beside(file);
  const auto needed = bytes + migration_spare_bytes;
  if (room >= needed) return ok();
  return error{errc::io_error, "its migration needs " + std::to_string(((needed + held) >> 20) + 1) +
                                   " MiB of free space, and the disk has " + std::to_string((room + held) >> 20) +
                                   " MiB. The data is unchanged; free space, or run the earlier release"};
}

} // namespace

expected<unit> sqlite_file::check_not_lost(const std::filesystem::path& file) {
  std::error_code failed;
  if (!exists(creation_mark_of(file), failed)) return ok();
  if (const auto size = file_size(file, failed); !failed && size > 0) return ok();
  return error{errc::io_error, file.string() +
                                   " was lost or emptied, with all that the node and its engines had stored " +
                                   "in it. Restore a backup, or remove " + creation_mark_of(file).string() +
                                   " to go on without that data"};
}

/// Keeps every other user of SQLite out of a file, also in this process. SQLite's own locks end as soon as the process
/// closes any descriptor of the file, for example after a command has read it. This one ends with its own descriptor.
class sqlite_file::lock {
public:
  explicit lock(int fd) : fd_(fd) {}
  ~lock() { ::close(fd_); }
  lock(const lock&) = delete;
  lock& operator=(const lock&) = delete;

  static expected<std::shared_ptr<lock>> take(const std::filesystem::path& path, bool writes) {
    const int fd = ::open(path.c_str(), (writes ? O_RDWR | O_CREAT : O_RDONLY) | O_CLOEXEC, 0600);
    if (fd < 0)
      return error{errno == ENOENT && !writes ? errc::not_found : errc::io_error,
                   "cannot open " + path.string() + ": " + std::strerror(errno)};
    auto held = std::make_shared<lock>(fd);
    struct flock range {};
    range.l_type = writes ? F_WRLCK : F_RDLCK;
    range.l_start = 0x40000000; // SQLite's "pending byte", which it locks first, except with one_process_vfs
    range.l_len = 1;
    for (int waited_ms = 0; ::fcntl(fd, F_OFD_SETLK, &range) != 0; waited_ms += 10) {
      if (errno == ENOLCK && !writes) break; // no node can use a file system without locks, but a backup may lie there
      if (errno == ENOLCK)
        return error{errc::io_error,
                     "cannot lock " + path.string() + ": this file system has no locks; choose another"};
      if (errno != EAGAIN && errno != EACCES)
        return error{errc::io_error, "cannot lock " + path.string() + ": " + std::strerror(errno)};
      if (waited_ms >= lock_patience_ms)
        return error{errc::io_error, "cannot use " + path.string() +
                                         ": database is locked (is another node running on this data directory?)"};
      std::this_thread::sleep_for(std::chrono::milliseconds{10});
    }
    return held;
  }

private:
  int fd_;
};

void sqlite_file::closer::operator()(sqlite3* db) const noexcept {
  sqlite3_close_v2(db);
}

void sqlite_file::closer::operator()(sqlite3_stmt* statement) const noexcept {
  sqlite3_finalize(statement);
}

std::string sqlite_file::name() const {
  const auto* path = sqlite3_db_filename(db_.get(), "main");
  return path ? path : "database";
}

bool sqlite_file::has_met_damage() const {
  return sqlite3_errcode(db_.get()) == SQLITE_CORRUPT;
}

error sqlite_file::fail(std::string_view what) {
  error why{errc::io_error, name() + ": " + std::string{what}};
  if (sqlite3_errcode(db_.get()) != SQLITE_OK) why.detail += std::string{": "} + sqlite3_errmsg(db_.get());
  if (sqlite3_errcode(db_.get()) == SQLITE_BUSY) why.detail += " (is another node running on this data directory?)";
  if (has_met_damage()) why.detail += "; restore a backup";
  if (!is_reader_) failed_ = why;
  return why;
}

expected<unit> sqlite_file::execute(const char* sql) {
  if (sqlite3_exec(db_.get(), sql, nullptr, nullptr, nullptr) != SQLITE_OK) return fail(sql);
  return ok();
}

expected<sqlite_file::statement_ptr> sqlite_file::compile(const char* sql) {
  sqlite3_stmt* statement = nullptr;
  if (sqlite3_prepare_v3(db_.get(), sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, nullptr) != SQLITE_OK)
    return fail(sql);
  return statement_ptr{statement};
}

expected<unit> sqlite_file::add_statement(const char* sql) {
  HANSE_TRY(auto statement, compile(sql));
  statements_.push_back(std::move(statement));
  return ok();
}

/// Runs a statement that is compiled at its first use. Returns the number in its first row, or 0 if it has no rows.
expected<int> sqlite_file::run_kept(statement_ptr& kept, const char* sql) {
  if (!kept) {
    HANSE_TRY(kept, compile(sql));
  }
  const auto status = sqlite3_step(kept.get());
  expected<int> number = status == SQLITE_ROW ? sqlite3_column_int(kept.get(), 0) : 0;
  if (status != SQLITE_ROW && status != SQLITE_DONE) number = fail(sql);
  sqlite3_reset(kept.get());
  return number;
}

expected<int> sqlite_file::read_number(const char* sql) {
  HANSE_TRY(const auto statement, compile(sql));
  if (sqlite3_step(statement.get()) != SQLITE_ROW) return fail(sql);
  return sqlite3_column_int(statement.get(), 0);
}

expected<sqlite_file> sqlite_file::connect(const std::string& name, int flags, const char* vfs,
                                           std::shared_ptr<lock> held) {
  if (sqlite3_libversion_number() < sqlite_version_min) // the shared library may be older than that of the build
    return error{errc::io_error,
                 std::string{"Hanse needs SQLite 3.35 or newer, and has loaded "} + sqlite3_libversion()};
  sqlite3* raw = nullptr;
  const auto status = sqlite3_open_v2(name.c_str(), &raw, flags | SQLITE_OPEN_NOMUTEX, vfs ? vfs : one_process_vfs);
  sqlite_file file;
  file.lock_ = std::move(held);
  file.db_.reset(raw);
  if (status != SQLITE_OK) return error{errc::io_error, "cannot open " + name + ": " + sqlite3_errstr(status)};
  sqlite3_busy_timeout(raw, lock_patience_ms);
  (void)file.execute("PRAGMA cell_size_check=ON"); // it reads nothing, so it cannot fail
  return file;
}

expected<sqlite_file> sqlite_file::open(const std::filesystem::path& path, const sqlite_format& format,
                                        const char* vfs) {
  std::shared_ptr<lock> held;
  if (!vfs && path != ":memory:") {
    HANSE_CHECK(check_not_lost(path));
    HANSE_TRY(held, lock::take(path, true));
    internal::disk_reserve{path.parent_path()}.release_if_needed();
  }
  HANSE_TRY(auto file, connect(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, vfs, held));
  if (auto done = file.prepare(format); !done)
    return error{done.error().code, "cannot use " + path.string() + ": " + done.error().detail};
  if (held && format.is_missed) // without room for the mark, the next start tries again
    std::ofstream{creation_mark_of(path), std::ios::app}.close();
  return file;
}

expected<sqlite_file> sqlite_file::open_reader(const std::vector<const char*>& statements) const {
  HANSE_TRY(auto file, connect(name(), SQLITE_OPEN_READWRITE, nullptr, lock_));
  file.is_reader_ = true;
  for (const auto* sql : statements) HANSE_CHECK(file.add_statement(sql));
  return file;
}

expected<sqlite_file> sqlite_file::inspect(const std::filesystem::path& path, const char* check) {
  HANSE_CHECK(check_not_lost(path));
  HANSE_TRY(auto held, lock::take(path, false));
  // The file may be on a disk that is read-only or has no locks. Our own lock keeps nodes out, so SQLite takes none,
  // and in its exclusive mode it reads a write-ahead log without writing anything.
  std::error_code ignored;
  const bool has_journal = std::filesystem::exists(path.string() + "-wal", ignored) ||
                           std::filesystem::exists(path.string() + "-journal", ignored);
  std::string uri = "file:";
  for (const char c : path.string()) uri += '%' + to_hex(as_byte_view(std::string_view{&c, 1}));
  HANSE_TRY(auto file, connect(has_journal ? uri : uri + "?immutable=1", SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI,
                               lockless_vfs, std::move(held)));
  sqlite3_db_config(file.db_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  file.is_reader_ = true;
  HANSE_CHECK(file.execute("PRAGMA locking_mode=EXCLUSIVE"));
  HANSE_TRY(const auto version, file.read_number("PRAGMA user_version"));
  if (version == 0) return error{errc::io_error, path.string() + " is empty"};
  HANSE_CHECK(file.check_structure(check));
  return file;
}

expected<unit> sqlite_file::check_structure(const char* sql) {
  HANSE_TRY(const auto statement, compile(sql));
  if (sqlite3_step(statement.get()) != SQLITE_ROW) return fail(sql);
  std::string verdict = reinterpret_cast<const char*>(sqlite3_column_text(statement.get(), 0));
  if (verdict == "ok") return ok();
  std::ranges::replace(verdict, '\n', ' ');
  return error{errc::io_error, name() + " is damaged (" + verdict + "); restore a backup"};
}

expected<std::uint64_t> sqlite_file::bytes_in(const char* pages) {
  HANSE_TRY(const auto count, read_number(pages));
  HANSE_TRY(const auto size, read_number("PRAGMA page_size"));
  return static_cast<std::uint64_t>(count) * static_cast<std::uint64_t>(size);
}

/// Shrinks the file. If that fails, for example on a full disk, the data is unchanged and a later call tries again.
void sqlite_file::give_room_back() {
  const auto room = room_beside(name());
  if (lock_ && room < internal::reserve_below_bytes)
    internal::disk_reserve{std::filesystem::path{name()}.parent_path()}.fill(room);
  if (room < low_room_bytes) empty_log(db_.get(), SQLITE_CHECKPOINT_RESTART);
  const auto free_pages = run_kept(free_pages_, "PRAGMA freelist_count");
  if (!free_pages || static_cast<std::uint64_t>(*free_pages) * page_size_ <= free_bytes_max) return;
  if (!can_shrink_) { // a file of an earlier release must be written anew before it can shrink in steps
    can_shrink_ = sqlite3_exec(db_.get(), "VACUUM", nullptr, nullptr, nullptr) == SQLITE_OK;
    empty_log(db_.get(), SQLITE_CHECKPOINT_TRUNCATE);
  } else {
    shrink_in_steps(db_.get(), name(), static_cast<std::uint64_t>(*free_pages), page_size_);
  }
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
  // The check runs while checkpoints are still off, so that a refusal changes no byte of the file.
  if (version != 0 && version < format.version && format.before_migration) HANSE_CHECK(format.before_migration());
  sqlite3_db_config(db_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 0, nullptr);
  return version;
}

/// Creates the tables of a new file, or migrates an old one. After a crash the file has all of that or none. A
/// migration to another version may write each row twice: to the log, and from there to the end of the file.
expected<unit> sqlite_file::bring_up_to_date(const sqlite_format& format, int version) {
  const auto change = [&](const std::string& sql) -> expected<unit> {
    HANSE_CHECK(begin());
    return execute(sql.c_str());
  };
  if (version == 0) HANSE_CHECK(change(format.schema));
  HANSE_TRY(const auto old_size, bytes_in("PRAGMA page_count"));
  HANSE_TRY(const auto free, bytes_in("PRAGMA freelist_count"));
  const auto old_room = room_beside(name());
  bool is_rewritten = false;
  for (const auto& migration : format.migrations) {
    HANSE_TRY(const auto is_needed, read_number(migration.is_needed));
    if (is_needed == 0) continue;
    if (version != format.version && !is_rewritten) {
      const auto used = old_size - std::min(old_size, free);
      HANSE_CHECK(check_room_to_migrate(name(), 2 * used - std::min(used, free), 0));
      is_rewritten = true;
    }
    HANSE_CHECK(change(migration.change));
  }
  if (version != format.version)
    HANSE_CHECK(change("PRAGMA application_id=" + std::to_string(format.application_id) +
                       ";PRAGMA user_version=" + std::to_string(format.version)));
  if (!is_rewritten) return commit();
  // The new rows may be larger than the old ones. After the commit, it would be too late to find that they do not fit.
  sqlite3_db_cacheflush(db_.get()); // if this fails, so does the commit
  HANSE_TRY(const auto new_size, bytes_in("PRAGMA page_count"));
  const auto logged = old_room - std::min(old_room, room_beside(name()));
  HANSE_CHECK(check_room_to_migrate(name(), new_size - std::min(new_size, old_size), logged));
  HANSE_CHECK(commit());
  empty_log(db_.get(), SQLITE_CHECKPOINT_TRUNCATE);
  return ok();
}

expected<unit> sqlite_file::prepare(const sqlite_format& format) {
  HANSE_TRY(const auto version, read_version(format));
  HANSE_TRY(const auto size, bytes_in("PRAGMA page_count"));
  if (version != 0 && size <= format.checked_bytes_max) HANSE_CHECK(check_structure(format.check));
  // Some builds of SQLite overwrite every page that they free. Deleting data would then take as much room as that data.
  HANSE_CHECK(execute("PRAGMA secure_delete=FAST"));
  for (const auto* setting : format.settings) HANSE_CHECK(execute(setting));
  if (format.add_functions) format.add_functions(db_.get());
  HANSE_CHECK(bring_up_to_date(format, version));
  HANSE_TRY(const auto page_size, read_number("PRAGMA page_size"));
  page_size_ = static_cast<std::uint64_t>(page_size);
  HANSE_TRY(const auto auto_vacuum, read_number("PRAGMA auto_vacuum"));
  can_shrink_ = auto_vacuum != 0;
  HANSE_TRY(const auto free, bytes_in("PRAGMA freelist_count"));
  if (can_shrink_ || free >= size / 4) give_room_back(); // writing a file anew must be worth its time
  for (const auto* sql : format.statements) HANSE_CHECK(add_statement(sql));
  return ok();
}

expected<unit> sqlite_file::begin() {
  HANSE_CHECK(check());
  if (writing_) return ok();
  HANSE_CHECK(run_kept(begin_, "BEGIN IMMEDIATE"));
  writing_ = true;
  return ok();
}

expected<unit> sqlite_file::commit() {
  HANSE_CHECK(check());
  if (!writing_) return ok();
  int has_moved = 0;
  sqlite3_file_control(db_.get(), "main", SQLITE_FCNTL_HAS_MOVED, &has_moved);
  if (has_moved) return fail("was deleted or moved while the node ran; restore the data directory and start again");
  HANSE_CHECK(run_kept(commit_, "COMMIT"));
  writing_ = false;
  if (can_shrink_) give_room_back();
  return ok();
}

expected<unit> sqlite_file::copy_to(const std::filesystem::path& path) {
  HANSE_CHECK(check());
  HANSE_TRY(const auto statement, compile("VACUUM INTO ?1"));
  sqlite3_bind_text(statement.get(), 1, path.c_str(), -1, SQLITE_STATIC);
  if (sqlite3_step(statement.get()) == SQLITE_DONE) return ok();
  return error{errc::io_error, "cannot copy " + name() + " to " + path.string() + ": " + sqlite3_errmsg(db_.get())};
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
