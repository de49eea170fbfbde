// The rows of a backup wait beside an engine's data until all have arrived. So a restore that is interrupted before
// that changes nothing, and one that is interrupted afterwards can be completed.
// All functions wait for the disk, and can fail with `io_error` and `bad_checksum`.
#pragma once

#include "hanse/actors/engine_data.hpp"

namespace hanse::app {

/// Part 0 replaces what was staged before. Errors: `stale` (it is not the next part), `bad_value`, `bad_version`.
expected<unit> stage_rows(node& n, const identity& engine, std::uint64_t part, std::vector<key_value_write> rows);

/// Replaces the data of an engine that does not run by the staged rows, and lets it take over. Returns its generation.
expected<std::uint32_t> restore_staged_rows(node& n, const identity& engine);

/// Completes the restores that have begun to replace data, and erases the rows of all others. No engine may run yet.
expected<unit> settle_staged_rows(node& n);

} // namespace hanse::app
