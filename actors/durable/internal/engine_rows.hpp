// The rows of one durable engine in the node's store. They are records of the table "state", whose keys begin with the
// engine's identity.
#pragma once

#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/store/record_store.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

namespace hanse::internal {

inline constexpr std::string_view state_table = "state";

bytes record_key_of(const identity& engine, std::string_view row);
record record_of_row(const identity& engine, std::string_view key, bytes value);

turn_rows rows_of(std::weak_ptr<record_store> disk, const identity& engine);

/// Returns the engines that have rows.
expected<std::vector<identity>> engines_with_rows(const std::weak_ptr<record_store>& disk);

/// The rows, for code that also writes them.
class engine_rows : public turn_rows {
public:
  engine_rows(std::weak_ptr<record_store> disk, const identity& engine)
      : turn_rows(rows_of(std::move(disk), engine)), engine_(engine) {}

  record record_of(std::string_view key, bytes value) const { return record_of_row(engine_, key, std::move(value)); }

private:
  identity engine_;
};

/// Returns at most `limit` values whose keys begin with `prefix`, in the order of their keys, starting at `from`.
expected<std::vector<stored_value>> scan_values(const turn_rows& rows, std::string_view prefix, std::string_view from,
                                                std::size_t limit);

} // namespace hanse::internal
