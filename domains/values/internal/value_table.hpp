// The entries of a domain's values at one node. It decides which ones stay, and hashes ranges of them. Tables that
// have got the same entries are equal, whatever the order was.
#pragma once

#include "hanse/domains/values/internal/value_entry.hpp"
#include "hanse/protocols/wire/durable.hpp"

#include <map>

namespace hanse::internal {

/// How long a replaced entry stays. It returns if the write that has replaced it is cancelled.
inline constexpr time_ms value_undo_ms = 30 * time_ms{86'400'000};

/// What an entry counts beyond its bytes, because it takes memory in several tables.
inline constexpr std::size_t value_overhead_bytes = 128;

/// A range with at most so many entries is hashed and sent whole.
inline constexpr std::size_t value_leaf_entries = 16;

/// The keys whose *place*, a hash of 64 bits, begins with `depth` hexadecimal digits of `first`.
struct value_range {
  static constexpr std::uint8_t depth_max = 16;
  std::uint64_t first = 0;
  std::uint8_t depth = 0;

  static value_range around(std::uint64_t place, std::uint8_t depth);
  bool is_valid() const { return depth <= depth_max && around(first, depth).first == first; }
  std::uint64_t last() const { return depth == depth_max ? first : first | UINT64_MAX >> 4 * depth; }
  std::array<value_range, 16> parts() const; ///< Precondition: depth < depth_max
  friend auto operator<=>(const value_range&, const value_range&) = default;
};

/// Not thread-safe.
class value_table {
public:
  /// `clock_lead_ms` returns by how much the clock may be ahead. Replaced entries stay for that much longer.
  explicit value_table(const identity& domain, std::function<time_ms()> clock_lead_ms = {},
                       std::pmr::memory_resource* memory = std::pmr::get_default_resource())
      : domain_(domain), clock_lead_ms_(std::move(clock_lead_ms)), slots_(memory) {}

  std::pmr::memory_resource* memory() const noexcept { return slots_.get_allocator().resource(); }

  /// Called before the entries of a key change.
  std::function<void(std::string_view key)> on_change = [](std::string_view) {};

  /// Whether `add` would keep the entry.
  bool would_keep(const value_ptr& entry, time_ms now) const;

  /// Adds an entry, and drops those that it makes superfluous. `is_stored`: its row exists already.
  void add(const value_ptr& entry, time_ms now, bool is_stored = false);

  /// Drops the entry if it is here.
  void remove(const value_ptr& entry);

  /// Drops the entries that have been replaced for long.
  void sweep(time_ms now);

  /// Takes the entries of an author out of the table and returns them. Their rows stay.
  value_list take_out(const identity& author);

  /// The entries of a key, latest first.
  const value_list& find(std::string_view key) const;
  value_ptr find(std::string_view key, const identity& author) const;
  bool contains(const value_ptr& entry) const { return find(entry->key, entry->author) == entry; }

  /// Calls `visit` with the entries of each key. It must not change the table.
  void for_each(const std::function<void(const value_list&)>& visit) const;

  /// The bytes that the entries of each author count.
  const std::map<identity, std::size_t>& authors() const noexcept { return authors_; }
  std::size_t bytes_of(const identity& author) const;

  /// The entries of a range, or nothing if it has more than `count` and can be split.
  std::optional<value_list> leaf(const value_range& range, std::size_t count = value_leaf_entries) const;

  /// Zeros if the range is empty.
  short_hash hash_of(const value_range& range) const;

  /// The rows that have changed since the last call. Precondition: their entries are signed.
  std::vector<key_value_write> take_writes();
  void erase_row(const value_entry& entry) { writes_.emplace_back(row_of(position_of(entry.key), entry), nullptr); }

private:
  using position = std::pair<std::uint64_t, std::pmr::string>;

  time_ms expiry_time(time_ms now) const;
  position position_of(std::string_view key) const;
  bytes row_of(const position& at, const value_entry& entry) const;
  void replace(const position& at, value_list next, bool erases_rows);

  identity domain_;
  std::function<time_ms()> clock_lead_ms_;
  std::pmr::map<position, value_list> slots_;
  std::map<identity, std::size_t> authors_;
  mutable std::map<value_range, short_hash> hashes_; ///< of the ranges that have not changed since they were hashed
  std::vector<std::pair<bytes, value_ptr>> writes_;  ///< null erases the row
};

inline std::size_t charge_of(const value_entry& entry) {
  return entry.size + value_overhead_bytes;
}

} // namespace hanse::internal
