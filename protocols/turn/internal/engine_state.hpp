// What a durable engine's handlers read and write: its values and timers, within its quota.
#pragma once

#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/quota.hpp"

namespace hanse::internal {

/// Writes go into the rows of the open turn. Not thread-safe.
class engine_state {
public:
  struct timer {
    time_ms due_ms = 0; ///< 0 if there is no such timer
    shared_bytes body = {};
  };

  /// `host` is the engine's node.
  engine_state(turn_rows& rows, engine_header& header, std::uint64_t quota_bytes, const identity& host)
      : rows_(rows), header_(header), quota_bytes_(quota_bytes), host_(host) {}

  /// Returns no bytes if there is no such value.
  expected<bytes> get(std::string_view key);

  /// An empty value erases the key. Errors: `too_long`, `bad_value`, `table_full` (the quota), those of the disk.
  expected<unit> put(std::string_view key, bytes value);

  expected<timer> read_timer(std::string_view name) const;
  static expected<timer> decode_timer(byte_view row);

  /// Does not check the name or the quota. Errors: `too_long`, those of the disk.
  expected<unit> set_timer(std::string_view name, time_ms due_ms, byte_view body);
  expected<unit> cancel_timer(std::string_view name);

  /// Checks a key or the name of a timer, and the size of its value. Errors: `too_long`, `bad_value`.
  static expected<unit> check_entry(std::string_view key, std::size_t size, std::size_t size_max);

  /// Checks that a timer of the engine fits into the quota. Errors: `table_full`, those of the disk.
  expected<unit> check_quota_for_timer(std::string_view name, std::size_t size);

  /// Convert between the name of a timer and its row of the kind `due`.
  static std::string due_row(time_ms due_ms, std::string_view name);
  static std::string timer_name(const std::string& row);

  /// Writes another kind of row that counts for the quota. Errors: `table_full`, those of the disk.
  expected<unit> write(std::string row, bytes value);

  /// The same, even beyond the quota. Errors: those of the disk.
  expected<unit> overwrite(std::string row, bytes value);

  /// The same for a row whose size the caller knows.
  void replace(std::string row, std::size_t old_size, bytes value);

  /// Whether the open turn has taken the engine beyond its quota, or further beyond it.
  bool has_outgrown_quota() const { return added_bytes_ > 0 && exceeds_quota(); }
  /// Whether the open turn has added, or tried to add, more than even an empty store would take.
  bool exceeds_whole_quota() const { return has_refused_for_good_ || added_bytes() > quota_bytes_; }
  std::uint64_t added_bytes() const { return added_bytes_ > 0 ? static_cast<std::uint64_t>(added_bytes_) : 0; }
  error beyond_quota(const std::string& what) const; ///< `table_full`
  std::uint64_t quota_bytes() const noexcept { return quota_bytes_; }
  void set_quota(std::uint64_t bytes) noexcept { quota_bytes_ = bytes; }

  /// Other nodes share the part of the quota that the engine's own data leaves free, for the messages that it keeps
  /// for them. Errors: `table_full`, those of the disk.
  expected<unit> check_share(const account& from, std::size_t size) const;

  /// Returns the bytes that a node holds. None stands for all nodes.
  expected<std::uint64_t> held_by(const identity& node) const;

  /// Adds to the bytes that a node holds, or subtracts from them. Errors: those of the disk.
  expected<unit> change_share(const identity& node, std::int64_t growth);

  /// Adds a row to the next commit, even beyond the quota. An open turn that is undone does not take it back.
  void add_between_turns(const std::string& row, bytes value);

  /// Erases a row of `size` bytes likewise.
  void erase_between_turns(const std::string& row, std::size_t size);

  bool exceeds_quota() const { return header_.used_bytes + static_cast<std::uint64_t>(added_bytes_) > quota_bytes_; }
  bool is_within_share(const account& node, std::size_t held) const {
    return fits_share(quota_bytes_, header_.used_bytes, held, 0, node.established);
  }
  bool stays_half_free(std::size_t size) const { return header_.used_bytes + size <= quota_bytes_ / 2; }

  /// Counts the writes of a turn for the quota, or forgets them.
  void end_turn(bool is_kept);

private:
  expected<unit> replace_timer(std::string_view name, bytes value);
  expected<unit> check_growth(std::string_view what, std::int64_t growth);

  turn_rows& rows_;
  engine_header& header_;
  std::uint64_t quota_bytes_;
  const identity host_;
  std::int64_t added_bytes_ = 0;                  ///< by the open turn
  bool has_refused_for_good_ = false;             ///< a write of the open turn
  std::pair<std::string, std::size_t> last_read_; ///< saves `put` a second read of the size that it replaces
};

} // namespace hanse::internal
