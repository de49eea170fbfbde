// See internal/engine_state.hpp.
#include "hanse/protocols/turn/internal/engine_state.hpp"

#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <utility>

namespace hanse::internal {
namespace {

constexpr std::size_t row_overhead_bytes = 48;       ///< what the quota counts besides key and value
constexpr std::size_t timer_row_overhead_bytes = 12; ///< the least that a timer's row has besides its message

std::size_t row_cost(std::string_view row, std::size_t size) {
  return size == 0 ? 0 : row_overhead_bytes + row.size() + size;
}

std::int64_t row_growth(std::string_view row, std::size_t old_size, std::size_t size) {
  return static_cast<std::int64_t>(row_cost(row, size)) - static_cast<std::int64_t>(row_cost(row, old_size));
}

std::string share_row(const identity& node) {
  return row_key(row_kind::share, node ? as_text(node.wire()) : std::string_view{});
}

} // namespace

expected<unit> engine_state::check_entry(std::string_view key, std::size_t size, std::size_t size_max) {
  if (key.size() > store_key_size_max)
    return error{errc::too_long, "a key has at most " + std::to_string(store_key_size_max) + " bytes"};
  if (!is_utf8(key)) return error{errc::bad_value, "a key is text in UTF-8; write binary keys in hexadecimal"};
  if (size <= size_max) return ok();
  return error{errc::too_long, "the value of \"" + std::string{key} + "\" has " + std::to_string(size) +
                                   " bytes and may have " + std::to_string(size_max) + "; split it"};
}

expected<bytes> engine_state::get(std::string_view key) {
  auto row = row_key(row_kind::value, key);
  HANSE_TRY(auto value, rows_.get(row));
  last_read_ = {std::move(row), value.size()};
  return value;
}

expected<unit> engine_state::put(std::string_view key, bytes value) {
  HANSE_CHECK(check_entry(key, value.size(), store_value_size_max));
  return write(row_key(row_kind::value, key), std::move(value));
}

expected<engine_state::timer> engine_state::decode_timer(byte_view row) {
  timer found;
  if (row.empty()) return found;
  msgpack_reader in{row};
  read_array(in, found.due_ms, field(found.body, body_size_max));
  HANSE_CHECK(in.finish());
  return found;
}

expected<engine_state::timer> engine_state::read_timer(std::string_view name) const {
  HANSE_TRY(const auto row, rows_.get(row_key(row_kind::timer, name)));
  return decode_timer(row);
}

expected<unit> engine_state::check_quota_for_timer(std::string_view name, std::size_t size) {
  const auto row = row_key(row_kind::timer, name);
  HANSE_TRY(const auto old_size, rows_.size_of(row));
  return check_growth(name, row_growth(row, old_size, size + timer_row_overhead_bytes));
}

expected<unit> engine_state::set_timer(std::string_view name, time_ms due_ms, byte_view body) {
  if (body.size() > body_size_max)
    return error{errc::too_long, "a stored message has at most " + std::to_string(body_size_max) + " bytes"};
  HANSE_CHECK(replace_timer(name, encode_array(due_ms, body)));
  rows_.create(due_row(due_ms, name), encode_array());
  return ok();
}

expected<unit> engine_state::cancel_timer(std::string_view name) {
  return replace_timer(name, {});
}

std::string engine_state::due_row(time_ms due_ms, std::string_view name) {
  return row_key(row_kind::due, sortable(due_ms), name);
}

std::string engine_state::timer_name(const std::string& row) {
  return row.substr(due_row(0, {}).size());
}

void engine_state::end_turn(bool is_kept) {
  if (is_kept) header_.used_bytes += static_cast<std::uint64_t>(added_bytes_);
  added_bytes_ = 0;
  has_refused_for_good_ = false;
  last_read_ = {};
}

void engine_state::add_between_turns(const std::string& row, bytes value) {
  header_.used_bytes += row_cost(row, value.size());
  rows_.next[row] = std::move(value);
}

void engine_state::erase_between_turns(const std::string& row, std::size_t size) {
  header_.used_bytes -= row_cost(row, size);
  rows_.next[row] = {};
}

expected<unit> engine_state::write(std::string row, bytes value) {
  auto [read_row, old_size] = std::exchange(last_read_, {});
  if (read_row != row) {
    HANSE_TRY(old_size, rows_.size_of(row));
  }
  HANSE_CHECK(check_growth(std::string_view{row}.substr(1), row_growth(row, old_size, value.size())));
  replace(std::move(row), old_size, std::move(value));
  return ok();
}

expected<unit> engine_state::overwrite(std::string row, bytes value) {
  HANSE_TRY(const auto old_size, rows_.size_of(row));
  replace(std::move(row), old_size, std::move(value));
  return ok();
}

void engine_state::replace(std::string row, std::size_t old_size, bytes value) {
  if (old_size == 0 && value.empty()) return;
  added_bytes_ += row_growth(row, old_size, value.size());
  if (old_size == 0) return rows_.create(std::move(row), std::move(value));
  rows_.turn.insert_or_assign(std::move(row), std::move(value));
}

expected<unit> engine_state::check_growth(std::string_view what, std::int64_t growth) {
  if (growth <= 0 || header_.used_bytes + static_cast<std::uint64_t>(added_bytes_ + growth) <= quota_bytes_)
    return ok();
  has_refused_for_good_ |= std::cmp_greater(added_bytes_ + growth, quota_bytes_);
  return beyond_quota('"' + std::string{what} + '"');
}

error engine_state::beyond_quota(const std::string& what) const {
  return {errc::table_full, what + " exceeds the engine's quota of " + std::to_string(quota_bytes_) +
                                " bytes; erase keys, or raise store_quota_bytes"};
}

expected<std::uint64_t> engine_state::held_by(const identity& node) const {
  HANSE_TRY(const auto stored, rows_.get(share_row(node)));
  return only_number_in(stored);
}

expected<unit> engine_state::check_share(const account& from, std::size_t size) const {
  if (!from.node || from.node == host_) return ok();
  HANSE_TRY(const auto held, held_by(from.node));
  HANSE_TRY(const auto all, held_by({}));
  const auto free =
      quota_bytes_ - std::min(quota_bytes_, header_.used_bytes + static_cast<std::uint64_t>(added_bytes_));
  if (fits_share(free + all, all, held, size, from.established)) return ok();
  if (all == 0) return beyond_quota("the message");
  return error{errc::table_full, "the messages that the engine keeps for the node " + to_short_string(from.node) +
                                     " take " + std::to_string(held) + " bytes and those of other nodes " +
                                     std::to_string(all - held) +
                                     ", so its share of the quota is full; wait, or raise store_quota_bytes"};
}

/// Hanse 0.5 has kept messages without counting them, so a node may give back more than it holds.
expected<unit> engine_state::change_share(const identity& node, std::int64_t growth) {
  if (!node || node == host_) return ok();
  for (const auto& holder : {node, identity{}}) {
    HANSE_TRY(const auto held, held_by(holder));
    growth = std::max(growth, -static_cast<std::int64_t>(held));
    if (growth == 0) break;
    const auto after = held + static_cast<std::uint64_t>(growth);
    rows_.turn[share_row(holder)] = after == 0 ? bytes{} : encode_array(after);
  }
  return ok();
}

expected<unit> engine_state::replace_timer(std::string_view name, bytes value) {
  auto row = row_key(row_kind::timer, name);
  HANSE_TRY(const auto stored, rows_.get(row));
  HANSE_TRY(const auto old, decode_timer(stored));
  replace(std::move(row), stored.size(), std::move(value));
  if (old.due_ms != 0) rows_.turn[due_row(old.due_ms, name)] = {};
  return ok();
}

} // namespace hanse::internal
