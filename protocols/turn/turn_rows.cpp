// See internal/turn_rows.hpp.
#include "hanse/protocols/turn/internal/turn_rows.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <endian.h>

namespace hanse::internal {
namespace {

constexpr std::uint64_t engine_header_version = 1;
constexpr std::size_t rows_per_read = 1024;
constexpr std::size_t recent_bytes_max = 256 * 1024, recent_value_max = 1024, recent_row_overhead = 128;
constexpr std::array recent_kinds{row_kind::value,    row_kind::object,  row_kind::ordered, row_kind::timer,
                                  row_kind::workflow, row_kind::outcome, row_kind::share};

bool is_of_recent_kind(std::string_view key) {
  return !key.empty() && std::ranges::find(recent_kinds, static_cast<row_kind>(key.front())) != recent_kinds.end();
}

/// Returns the lowest key above all that begin with `prefix`. No row_kind is 0xff.
std::string end_of_prefix(std::string_view prefix) {
  std::string end{prefix.substr(0, prefix.find_last_not_of('\xff') + 1)};
  if (end.empty()) return "\xff";
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

} // namespace

std::string row_key(row_kind kind, std::string_view first, std::string_view second, std::string_view third) {
  std::string key(1 + first.size() + second.size() + third.size(), static_cast<char>(kind));
  auto* end = std::copy(first.begin(), first.end(), key.data() + 1);
  end = std::copy(second.begin(), second.end(), end);
  std::copy(third.begin(), third.end(), end);
  return key;
}

std::string sortable(std::uint64_t number) {
  const std::uint64_t big_endian = htobe64(number);
  return {reinterpret_cast<const char*>(&big_endian), sizeof big_endian};
}

std::uint64_t from_sortable(std::string_view text) {
  std::uint64_t number = 0;
  for (const char c : text.substr(0, 8)) number = number << 8 | static_cast<unsigned char>(c);
  return number;
}

expected<std::uint64_t> only_number_in(byte_view row) {
  std::uint64_t number = 0;
  if (row.empty()) return number;
  msgpack_reader in{row};
  read_array(in, number);
  HANSE_CHECK(in.finish());
  return number;
}

bytes encode(const engine_header& header) {
  return encode_array(engine_header_version, header.used_bytes, header.last_number, header.set_aside);
}

expected<engine_header> decode_engine_header(byte_view value) {
  engine_header header;
  if (value.empty()) return header;
  msgpack_reader in{value};
  read_head(in, 4, engine_header_version);
  read_values(in, header.used_bytes, header.last_number, header.set_aside);
  HANSE_CHECK(in.finish());
  return header;
}

expected<turn_rows::list> turn_rows::read(std::string_view from, std::string_view to, std::size_t limit) const {
  auto rows = committed_(from, to, limit);
  if (!rows && failure_.code == errc::none) failure_ = rows.error();
  return rows;
}

/// Returns null if the row is not in memory. It may still be on the disk.
const bytes* turn_rows::find_in_memory(std::string_view key) const {
  for (const auto* layer : {&turn, &next, &committing})
    if (const auto found = layer->find(key); found != layer->end()) return &found->second;
  const auto found = recent_.find(key);
  return found == recent_.end() ? nullptr : &found->second;
}

expected<bytes> turn_rows::read_row(std::string_view key) const {
  HANSE_TRY(auto rows, read(key, std::string{key} + '\0', 1));
  auto value = rows.empty() ? bytes{} : std::move(rows.front().second);
  if (is_of_recent_kind(key) && value.size() <= recent_value_max) remember(std::string{key}, bytes(value));
  return value;
}

expected<bytes> turn_rows::get(std::string_view key) const {
  if (const auto* value = find_in_memory(key)) return *value;
  return read_row(key);
}

expected<std::size_t> turn_rows::size_of(std::string_view key) const {
  if (const auto* value = find_in_memory(key)) return value->size();
  HANSE_TRY(const auto value, read_row(key));
  return value.size();
}

void turn_rows::remember(std::string&& key, bytes&& value) const {
  const auto overhead = recent_row_overhead + key.size();
  auto known = recent_.find(key);
  if (known != recent_.end()) recent_bytes_ -= overhead + known->second.size();
  if (value.size() > recent_value_max) {
    if (known != recent_.end()) recent_.erase(known);
    return;
  }
  if (recent_bytes_ + overhead + value.size() > recent_bytes_max) {
    recent_.clear();
    recent_bytes_ = 0;
    known = recent_.end();
  }
  recent_bytes_ += overhead + value.size();
  if (value.capacity() > value.size() + recent_row_overhead) value.shrink_to_fit();
  if (known == recent_.end())
    recent_.emplace(std::move(key), std::move(value));
  else
    known->second = std::move(value);
}

void turn_rows::create(std::string key, bytes value) {
  const bool is_in_next = next.contains(key);
  const auto [row, is_new] = turn.insert_or_assign(std::move(key), std::move(value));
  if (is_new && !is_in_next) created_.push_back(row->first);
}

turn_rows::list turn_rows::begin_commit() {
  for (const auto& key : created_)
    if (const auto row = next.find(key); row != next.end() && row->second.empty()) next.erase(row);
  created_.clear();
  created_before_turn_ = 0;
  committing = std::exchange(next, {});
  return {committing.begin(), committing.end()};
}

void turn_rows::end_commit() {
  for (auto i = committing.begin(); i != committing.end();) {
    if (!is_of_recent_kind(i->first)) {
      ++i;
      continue;
    }
    auto row = committing.extract(i++);
    remember(std::move(row.key()), std::move(row.mapped()));
  }
  committing.clear();
}

expected<turn_rows::list> turn_rows::scan(std::string_view prefix, std::string_view from, std::size_t limit) const {
  const auto end = end_of_prefix(prefix);
  const auto page_size = std::min(limit, rows_per_read);
  list rows;
  for (std::string first{std::max(prefix, from)}; first < end && rows.size() < limit;) {
    HANSE_TRY(auto stored, read(first, end, page_size));
    auto page_end = stored.size() < page_size ? end : stored.back().first + '\0';
    changes page{std::make_move_iterator(stored.begin()), std::make_move_iterator(stored.end())};
    for (const auto* layer : {&committing, &next, &turn}) {
      std::size_t added = 0;
      for (auto i = layer->lower_bound(first); i != layer->end() && i->first < page_end; ++i) {
        page.insert_or_assign(i->first, i->second);
        if (!i->second.empty() && ++added == page_size) page_end = i->first + '\0';
      }
    }
    for (auto& [key, value] : page)
      if (!value.empty() && key < page_end && rows.size() < limit) rows.emplace_back(key, std::move(value));
    first = std::move(page_end);
  }
  return rows;
}

void turn_rows::undo_turn() {
  turn.clear();
  created_.resize(created_before_turn_);
}

std::size_t turn_rows::end_turn() {
  created_before_turn_ = created_.size();
  std::size_t size = 0;
  for (const auto& [key, value] : turn) size += key.size() + value.size();
  if (next.empty()) next.swap(turn);
  while (!turn.empty()) {
    auto added = next.insert(turn.extract(turn.begin()));
    if (!added.inserted) added.position->second = std::move(added.node.mapped());
  }
  return size;
}

} // namespace hanse::internal
