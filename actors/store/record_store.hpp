// Where a node keeps its durable tables: in an SQLite file (database.hpp), or on a simulated disk.
#pragma once

#include "hanse/transport/router/router_scope.hpp"

namespace hanse {

/// Not thread-safe, except for `scan`: store_shell owns it. Errors: `io_error`.
class record_store {
public:
  virtual ~record_store() = default;

  /// Writes all records in one transaction, which is durable when this returns.
  virtual expected<unit> write(const std::vector<record>& records) = 0;

  /// Returns all records of a table, ascending by key.
  virtual expected<std::vector<record>> load(std::string_view table) = 0;

  /// Returns at most `limit` committed records with `from` <= key < `to`, ascending. Any thread may call it, and it
  /// does not wait for a write.
  virtual expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to,
                                             std::size_t limit) = 0;

  /// Writes everything to a new file that database::open can read.
  virtual expected<unit> copy_to(const std::string& path) = 0;
};

} // namespace hanse
