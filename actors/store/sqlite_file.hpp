// An SQLite file with prepared statements, for the node's database and the block database. Not thread-safe. Its owner
// runs in a thread that may wait for the disk.
#pragma once

#include "hanse/crypto/hash.hpp"

#include <filesystem>
#include <memory>
#include <optional>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace hanse {

/// Brings a file of an earlier layout to the next one.
struct sqlite_migration {
  const char* is_needed = ""; ///< a query whose number is not 0 if the file has the earlier layout
  const char* change = "";
};

/// A change of the schema or a record needs a higher `version` if earlier releases would misread it.
struct sqlite_format {
  int application_id = 0;                        ///< distinguishes these files from others
  int version = 0;                               ///< files of a newer one are refused
  std::vector<const char*> settings;             ///< run at each start
  const char* schema = "";                       ///< run once, in a transaction
  std::vector<const char*> statements;           ///< named by their index
  std::vector<sqlite_migration> migrations = {}; ///< oldest first; all that a file needs run in one transaction
  bool has_readers = false;                      ///< `open_reader` may be used

  /// Runs at each start if the file has at most `checked_bytes_max`. Unless it says "ok", the file is refused.
  const char* check = "PRAGMA integrity_check(1)";
  std::uint64_t checked_bytes_max = 64 << 20; ///< a start takes a few milliseconds longer for each MiB
  bool is_missed = false; ///< FILE-created is kept beside the file, so that its loss is not taken for a first start
  void (*add_functions)(sqlite3* db) = nullptr; ///< for the migrations
  /// Runs before a file of an earlier version is changed. If it fails, so does `open`, and the file stays as it was.
  std::function<expected<unit>()> before_migration = {};
};

/// After the first I/O error, every call returns that error, because it is unknown which data is durable.
class sqlite_file {
public:
  /// Opens or creates a file that no other process has open. `vfs` names a registered SQLite VFS, by which tests inject
  /// faults; null: the system's. Errors: `io_error` (the detail says why), `bad_version` (the file
  /// is of a newer version, and stays untouched).
  static expected<sqlite_file> open(const std::filesystem::path& path, const sqlite_format& format,
                                    const char* vfs = nullptr);

  /// Fails with `io_error` if a file whose format `is_missed` is gone or empty.
  static expected<unit> check_not_lost(const std::filesystem::path& file);

  /// Opens another connection, for another thread to read from. An error does not disable it.
  expected<sqlite_file> open_reader(const std::vector<const char*>& statements) const;

  /// Opens a file of any version that no node has open, to read from it. Neither migrates nor creates it. Errors:
  /// `not_found`, `io_error` (also if its structure is damaged, or it is empty).
  static expected<sqlite_file> inspect(const std::filesystem::path& path, const char* check);

  /// Returns the number in the first row of a query.
  expected<int> read_number(const char* sql);
  expected<unit> add_statement(const char* sql); ///< it gets the next index

  /// Begins a transaction if there is none. Closing the file rolls back what was not committed.
  expected<unit> begin();
  /// Makes everything written so far durable, and gives free room back. Error: `io_error`, also if the file was deleted
  /// or moved.
  expected<unit> commit();

  /// Writes what is committed to a new or empty file. No transaction may be open. A failure leaves this file usable.
  expected<unit> copy_to(const std::filesystem::path& path);

  expected<unit> check() const { return failed_ ? expected<unit>{*failed_} : ok(); }
  std::int64_t last_row() const;
  std::string name() const;
  bool has_met_damage() const; ///< whether the last error came from the file's content

  /// Records an I/O error, or content that cannot be right.
  error fail(std::string_view what);

  /// One use of a statement. The data that it binds must outlive it.
  class query {
  public:
    query(sqlite_file& file, std::size_t statement) : file_(file), statement_(file.statements_[statement].get()) {}
    ~query();
    query(const query&) = delete;
    query& operator=(const query&) = delete;

    query& text(int at, std::string_view value);
    query& blob(int at, byte_view value);
    query& number(int at, std::uint64_t value);

    expected<bool> step(); ///< true while there is a row
    expected<unit> run();
    expected<bool> insert(); ///< false if a row with this key exists, which stays

    byte_view blob_at(int column) const;
    std::uint64_t number_at(int column) const;
    expected<digest> digest_at(int column) const;

  private:
    sqlite_file& file_;
    sqlite3_stmt* statement_;
  };

private:
  struct closer {
    void operator()(sqlite3* db) const noexcept;
    void operator()(sqlite3_stmt* statement) const noexcept;
  };

  using statement_ptr = std::unique_ptr<sqlite3_stmt, closer>;

  class lock;

  static expected<sqlite_file> connect(const std::string& name, int flags, const char* vfs, std::shared_ptr<lock> held);
  expected<statement_ptr> compile(const char* sql);
  expected<int> run_kept(statement_ptr& kept, const char* sql);
  expected<unit> execute(const char* sql);
  expected<unit> check_structure(const char* sql);
  expected<std::uint64_t> bytes_in(const char* pages);
  void give_room_back();
  expected<int> read_version(const sqlite_format& format);
  expected<unit> bring_up_to_date(const sqlite_format& format, int version);
  expected<unit> prepare(const sqlite_format& format);

  std::shared_ptr<lock> lock_; ///< outlives all connections to the file
  std::unique_ptr<sqlite3, closer> db_;
  std::vector<statement_ptr> statements_;
  statement_ptr begin_, commit_, free_pages_; ///< each commit runs them
  std::uint64_t page_size_ = 0;
  bool writing_ = false, is_reader_ = false, can_shrink_ = false;
  std::optional<error> failed_;
};

} // namespace hanse
