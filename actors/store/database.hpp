// Durable key-value tables in one SQLite file. One connection writes, and others read meanwhile. Each record has a
// checksum, so a read returns what was written or fails.
#pragma once

#include "hanse/actors/store/record_store.hpp"
#include "hanse/actors/store/sqlite_file.hpp"

#include <mutex>

namespace hanse {

class database final : public record_store {
public:
  /// The version of the stored form. Releases refuse a file with a higher one than theirs.
  static constexpr int version = 9;
  static constexpr int first_version_with_checksums = 4; ///< later ones have its tables, and differ in their records

  /// Opens or creates. See sqlite_format for `before_migration`. Errors: those of sqlite_file::open.
  static expected<database> open(const std::filesystem::path& path,
                                 std::function<expected<unit>()> before_migration = {});

  /// The same, for a copy of data that stays readable for the release which has written it.
  static expected<database> open_as(const std::filesystem::path& path, int written_as);

  /// Reads all of a file that no node has open, also of an earlier release, and gives `take` its sound records. Returns
  /// the damaged ones, without values. Errors: those of sqlite_file::inspect, `bad_version`.
  static expected<std::vector<record>> inspect(const std::filesystem::path& path, const batch_taker& take);

  /// Says whose a record is: "the engine hk1…" or "the node's table advert".
  static std::string owner_of(const record& r);

  /// Writes all records in one transaction; durable when it returns. Error: `io_error`.
  expected<unit> write(const std::vector<record>& records) override;

  /// All records of a table, ascending by key. Error: `io_error`.
  expected<std::vector<record>> load(std::string_view table) override;

  expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) override;
  expected<std::vector<record>> scan_keys(std::string_view table, byte_view from, byte_view to,
                                          std::size_t limit) override;
  expected<unit> read_all(const batch_taker& take) override;

private:
  struct reader;

  database(sqlite_file file, std::shared_ptr<reader> r) : file_(std::move(file)), reader_(std::move(r)) {}
  static expected<database> open_with(const std::filesystem::path& path, const sqlite_format& format);
  std::unique_lock<std::mutex> lock_writer();

  sqlite_file file_;
  std::shared_ptr<reader> reader_;
};

} // namespace hanse
