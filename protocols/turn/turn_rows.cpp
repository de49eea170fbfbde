// See internal/turn_rows.hpp.
#include "hanse/protocols/turn/internal/turn_rows.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::uint64_t engine_header_version = 1;
constexpr std::size_t rows_per_read = 1024;
constexpr std::size_t recent_bytes_max = 256 * 1024, recent_value_max = 1024, recent_row_overhead = 128;
constexpr std::array recent_kinds{row_kind::value,        row_kind::object,  row_kind::ordered, row_kind::timer,
                                  row_kind::conversation, row_kind::outcome, row_kind::share};

/// Returns the lowest key above all that begin with `prefix`. No row_kind is 0xff.
std::string end_of_prefix(std::string_view prefix) {
  std::string end{prefix.substr(0, prefix.find_last_not_of('\xff') + 1)};
  if (end.empty()) return "\xff";
  end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return end;
}

} // namespace

std::string sortable(std::uint64_t number) {
  std::array<char, 8> text{};
  for (std::size_t i = 0; i < text.size(); ++i) text[i] = static_cast<char>(number >> (56 - 8 * i));
  return {text.data(), text.size()};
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

expected<bytes> turn_rows::get(std::string_view key) const {
  for (const auto* layer : {&turn, &next, &committing, &std::as_const(recent_)})
    if (const auto found = layer->find(key); found != layer->end()) return found->second;
  HANSE_TRY(auto rows, read(key, std::string{key} + '\0', 1));
  auto value = rows.empty() ? bytes{} : std::move(rows.front().second);
  remember(key, value);
  return value;
}

void turn_rows::remember(std::string_view key, const bytes& value) const {
  const auto cost = [&key](const bytes& v) { return recent_row_overhead + key.size() + v.size(); };
  if (key.empty() || std::ranges::count(recent_kinds, static_cast<row_kind>(key.front())) == 0) return;
  auto place = recent_.lower_bound(key);
  if (place != recent_.end() && place->first == key) {
    recent_bytes_ -= cost(place->second);
    place = recent_.erase(place);
  }
  if (value.size() > recent_value_max) return;
  if (recent_bytes_ + cost(value) > recent_bytes_max) {
    recent_.clear();
    recent_bytes_ = 0;
    place = recent_.end();
  }
  recent_bytes_ += cost(value);
  recent_.emplace_hint(place, key, value);
}

void turn_rows::end_commit() {
  for (const auto& [key, value] : std::exchange(committing, {})) remember(key, value);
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

std::size_t turn_rows::end_turn() {
  std::size_t size = 0;
  for (const auto& [key, value] : turn) size += key.size() + value.size();
  if (next.empty()) next.swap(turn);
  next.merge(turn); // this leaves the keys that both have
  for (auto& [key, value] : turn) next.at(key) = std::move(value);
  turn.clear();
  return size;
}

} // namespace hanse::internal
