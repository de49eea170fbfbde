// See internal/object_rows.hpp.
#include "hanse/protocols/turn/internal/object_rows.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr char object_timer_tag = '\xff';

std::optional<object_row_name> parse_after(char prefix, std::string_view name) {
  const auto end = name.find('\0');
  if (!name.starts_with(prefix) || end == name.npos || end + 1 == name.size()) return std::nullopt;
  return object_row_name{name.substr(1, end - 1), static_cast<object_part>(name[end + 1]), name.substr(end + 2)};
}

} // namespace

std::string object_row(std::string_view key, object_part part, std::string_view rest) {
  const auto kind = part == object_part::in_line || part == object_part::failed ? row_kind::ordered : row_kind::object;
  const std::array separator{'\0', static_cast<char>(part)};
  return row_key(kind, key, {separator.data(), separator.size()}, rest);
}

std::string object_timer_prefix(std::string_view key) {
  return object_timer_tag + std::string{key} + '\0';
}

std::string object_timer(std::string_view key, object_part part, std::string_view rest) {
  auto name = object_row(key, part, rest);
  name.front() = object_timer_tag;
  return name;
}

std::optional<object_row_name> parse_object_row(std::string_view row) {
  const auto ordered = parse_after(static_cast<char>(row_kind::ordered), row);
  return ordered ? ordered : parse_after(static_cast<char>(row_kind::object), row);
}

bool is_row_of_waiting_message(std::string_view row) {
  if (row.starts_with(row_key(row_kind::skipped))) return true;
  const auto name = parse_object_row(row);
  return name && (name->part == object_part::postponed || name->part == object_part::in_line);
}

std::optional<object_row_name> parse_object_timer(std::string_view name) {
  return parse_after(object_timer_tag, name);
}

bytes encode(const object_head& head) {
  return head.born == 0 && head.postponed == 0 ? bytes{} : encode_array(head.born, head.postponed, head.state);
}

expected<object_head> decode_object_head(byte_view value) {
  object_head head;
  if (value.empty()) return head;
  msgpack_reader in{value};
  read_array(in, head.born, head.postponed, field(head.state, codec_size_max));
  HANSE_CHECK(in.finish());
  return head;
}

bool workflow_row::is_complete() const {
  const auto count = [this](heard what) { return static_cast<std::size_t>(std::ranges::count(outcomes, what)); };
  const auto open = count(heard::nothing) + count(heard::error_until_repeat);
  if (enough == 0) return open == 0;
  return count(heard::answer) >= enough || count(heard::answer) + open < enough;
}

bytes encode(const workflow_row& row) {
  assert(row.asked.size() == row.outcomes.size());
  if (row.timeout_at_ms == 0) return encode_array(row.key, row.enough, row.at, row.asked, row.outcomes);
  return encode_array(row.key, row.enough, row.at, row.asked, row.outcomes, row.timeout_at_ms, row.pause_ms);
}

expected<workflow_row> decode_workflow_row(byte_view value) {
  workflow_row row;
  msgpack_reader in{value};
  const bool may_repeat = in.array(7) == 7;
  read_values(in, field(row.key, object_key_size_max), row.enough, field(row.at, workflow_row::stage::timed_out),
              list_of(row.asked, questions_max),
              list_of(row.outcomes, questions_max, workflow_row::heard::error_until_repeat));
  if (may_repeat) read_values(in, row.timeout_at_ms, row.pause_ms);
  HANSE_CHECK(in.finish());
  if (row.asked.size() != row.outcomes.size()) return errc::bad_value;
  return row;
}

} // namespace hanse::internal
