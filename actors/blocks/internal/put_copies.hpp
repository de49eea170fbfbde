// Copies the ledger of a node's puts into its database, so that a recovery from the mirror has them.
// Layout: ../put_copies.cpp.
#pragma once

#include "hanse/actors/blocks/internal/put_ledger.hpp"
#include "hanse/actors/store/record_store.hpp"
#include "hanse/actors/store/table_copy.hpp"

namespace hanse {

/// Not thread-safe. Errors: those of the ledger and the database.
class put_copies {
public:
  static expected<put_copies> open(record_store& db);

  /// Returns the records that bring the copies of the puts with this root up to date; an empty root means all puts. The
  /// caller must write them. A null ledger has no puts.
  expected<std::vector<record>> changes(put_ledger* ledger, byte_view root);

private:
  put_copies(table_copy puts, table_copy blocks) : puts_(std::move(puts)), blocks_(std::move(blocks)) {}

  table_copy puts_, blocks_;
};

/// Adds the puts that `db` has and the ledger in `file` lacks. A put without a replica cannot come back, so it returns
/// the roots of these instead.
expected<std::vector<digest>> restore_puts(record_store& db, const std::filesystem::path& file, time_ms now);

} // namespace hanse
