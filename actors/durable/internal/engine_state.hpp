// What a durable engine's handlers read and write: its values and timers, within its quota.
#pragma once

#include "hanse/actors/durable/internal/engine_rows.hpp"

namespace hanse::internal {

/// Writes go into the rows of the open turn. Not thread-safe.
class engine_state {
public:
  struct timer {
    time_ms due_ms = 0; ///< 0 if there is no such timer
    shared_bytes body = {};
  };

  engine_state(engine_rows& rows, engine_header& header, std::uint64_t quota_bytes)
      : rows_(rows), header_(header), quota_bytes_(quota_bytes) {}

  /// Returns no bytes if there is no such value.
  expected<bytes> get(std::string_view key);

  /// An empty value erases the key. Errors: `too_long`, `bad_value`, `table_full` (the quota), those of the disk.
  expected<unit> put(std::string_view key, bytes value);

  expected<timer> read_timer(std::string_view name) const;
  expected<unit> set_timer(std::string_view name, time_ms due_ms, byte_view body); ///< Errors: as `put`
  expected<unit> cancel_timer(std::string_view name);

  /// Returns the name of the timer that a row of the kind `due` stands for.
  static std::string timer_name(const std::string& due_row);

  /// Counts the writes of a turn for the quota, or forgets them.
  void end_turn(bool is_kept);

private:
  expected<unit> write(std::string row, bytes value);
  expected<unit> replace_timer(std::string_view name, bytes row);

  engine_rows& rows_;
  engine_header& header_;
  const std::uint64_t quota_bytes_;
  std::int64_t added_bytes_ = 0;                  ///< by the open turn
  std::pair<std::string, std::size_t> last_read_; ///< saves `put` a second read of the size that it replaces
};

} // namespace hanse::internal
