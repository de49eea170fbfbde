// Where a node keeps its durable tables: in an SQLite file (database.hpp), or on a simulated disk.
#pragma once

#include "hanse/transport/router/router_scope.hpp"

namespace hanse {

/// store_shell owns it, and alone calls `write` and `load`. Any thread may call the other functions, which
/// do not wait for a write. Errors: `io_error`; `bad_checksum` if a record is damaged, which leaves all others usable.
class record_store {
public:
  virtual ~record_store() = default;

  /// Writes all records in one transaction, which is durable when this returns.
  virtual expected<unit> write(const std::vector<record>& records) = 0;

  /// Returns all records of a table, ascending by key. A damaged one has an empty value.
  virtual expected<std::vector<record>> load(std::string_view table) = 0;

  /// Returns at most `limit` committed records with `from` <= key < `to`, ascending.
  virtual expected<std::vector<record>> scan(std::string_view table, byte_view from, byte_view to,
                                             std::size_t limit) = 0;

  /// Like `scan`, but does not mind damage and may leave the values out. It finds the records to erase.
  virtual expected<std::vector<record>> scan_keys(std::string_view table, byte_view from, byte_view to,
                                                  std::size_t limit) {
    return scan(table, from, to, limit);
  }

  /// Gives `take` all records of one moment, in batches, until it fails. Writes go on meanwhile.
  using batch_taker = std::function<expected<unit>(const std::vector<record>&)>;
  virtual expected<unit> read_all(const batch_taker&) { return error{errc::not_found, "this node has no database"}; }
};

} // namespace hanse
