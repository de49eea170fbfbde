// The turn of an object that has failed, and holds its key until a later try succeeds. Its message is among the
// object's postponed ones, and the timer that tries these again is due at its next try.
//
//   the object's part `failed`       [number, tries, fault]
//   row_kind::index, 0xff, number    [key], so that an operator finds all of them
#pragma once

#include "hanse/protocols/turn/internal/engine_state.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"

namespace hanse::internal {

inline constexpr time_ms failed_pause_min_ms = 100, failed_pause_max_ms = 600'000; ///< it doubles with each try

/// The detail of the error of a turn during which the engine's program has ended.
inline constexpr std::string_view program_ended_detail = "the engine's program has ended";

struct failed_turn {
  std::string key;
  std::uint64_t number = 0; ///< of its postponed message
  std::uint32_t tries = 0;
  fault_body why = {};

  time_ms pause_ms() const { return std::min(failed_pause_min_ms << std::min(tries - 1, 20U), failed_pause_max_ms); }
};

// All of these can fail with the errors of the disk. They write to the open turn, even beyond the quota.

expected<std::optional<failed_turn>> read_failed_turn(const turn_rows& rows, std::string_view key);

/// Returns at most `limit` turns whose numbers are above `after`, oldest first.
expected<std::vector<failed_turn>> scan_failed_turns(const turn_rows& rows, std::uint64_t after, std::size_t limit);

expected<unit> write_failed_turn(engine_state& state, const failed_turn& failed);
expected<unit> erase_failed_turn(engine_state& state, const failed_turn& failed);

} // namespace hanse::internal
