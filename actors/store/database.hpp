// Durable key-value tables in one SQLite file. Not thread-safe: store_shell owns it.
#pragma once

#include "hanse/actors/base/messages.hpp"
#include "hanse/actors/store/record_store.hpp"
#include "hanse/actors/store/sqlite_file.hpp"

namespace hanse {

class database final : public record_store {
public:
  /// Opens or creates. Errors: those of sqlite_file::open.
  static expected<database> open(const std::filesystem::path& path);

  /// Writes all records in one transaction; durable when it returns. Error: `io_error`.
  expected<unit> write(const std::vector<record>& records) override;

  expected<unit> copy_to(const std::string& path) override { return file_.copy_to(path); }

  /// All records of a table, ascending by key. Error: `io_error`.
  expected<std::vector<record>> load(std::string_view table) override;

private:
  explicit database(sqlite_file file) : file_(std::move(file)) {}

  sqlite_file file_;
};

} // namespace hanse
