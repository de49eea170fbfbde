// The control commands behind `hanse domain set`, get, keys, erase and watch.
#include "hanse/node/commands/runtime_commands.hpp"

#include "hanse/control/requests/values.hpp"
#include "hanse/node/commands/names.hpp"

#include <charconv>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::uint32_t value_wait_max_ms = 5000; ///< longer: a node that stops waits longer for its commands
constexpr int value_write_waits = 3; ///< of that length; together longer than a restarted node waits for other members

/// JSON carries only UTF-8, so other values are given as "hex".
json json_of(const value_change& change) {
  if (!change.value) return {{"key", change.key}, {"value", nullptr}};
  if (is_utf8(*change.value)) return {{"key", change.key}, {"value", *change.value}};
  return {{"key", change.key}, {"hex", to_hex(as_byte_view(*change.value))}};
}

std::string cursor_text(const value_cursor& cursor) {
  return std::to_string(cursor.began) + "-" + std::to_string(cursor.seen);
}

value_cursor read_cursor(object_reader& in) {
  const auto text = in.text("since");
  const auto dash = text.find('-');
  value_cursor cursor;
  if (dash != text.npos) {
    std::from_chars(text.data(), text.data() + dash, cursor.began);
    std::from_chars(text.data() + dash + 1, text.data() + text.size(), cursor.seen);
  }
  if (!text.empty() && text != cursor_text(cursor)) in.problem("since", "expected the \"next\" of an earlier answer");
  return cursor;
}

expected<unit> write_when_possible(const node_parts& n, const node_life& life, const identity& domain,
                                   const value_change& change) {
  for (int waits = 1;; ++waits) {
    auto written = n.domains->write(domain, change, value_wait_max_ms);
    if (written || written.code() != errc::timed_out || waits == value_write_waits || life.is_ending()) return written;
  }
}

control_result domain_set(const node_parts& n, const node_life& life, control_request& r) {
  const auto key = r.in.required_text("key");
  if (r.in.has("value") == r.in.has("hex")) r.in.problem("value", "expected either \"value\" or \"hex\"");
  const auto text = r.in.text("value");
  const auto binary = from_hex(r.in.text("hex"));
  if (!binary) r.in.problem("hex", "expected pairs of hexadecimal digits");
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_CHECK(write_when_possible(n, life, domain, {key, text + std::string{as_text(*binary)}}));
  return domain_done_json(r, domain);
}

control_result domain_erase(const node_parts& n, const node_life& life, control_request& r) {
  const auto key = r.in.required_text("key");
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_CHECK(write_when_possible(n, life, domain, {key, std::nullopt}));
  return domain_done_json(r, domain);
}

control_result domain_get(const node_parts& n, control_request& r) {
  const auto key = r.in.required_text("key");
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(auto value, n.domains->get(domain, key));
  auto answer = json_of(value_change{key, std::move(value)});
  answer["domain"] = domain;
  return answer;
}

expected<domain_keys_request::reply> domain_keys(const node_parts& n, const domain_keys_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(auto page, n.domains->keys({domain, r.prefix, r.after, r.count}));
  return domain_keys_request::reply{domain, std::move(page.keys), page.more};
}

control_result domain_watch(const node_parts& n, control_request& r) {
  change_query query{{}, r.in.text("prefix"), read_cursor(r.in), r.in.count("wait_ms", 0, value_wait_max_ms, 0)};
  HANSE_TRY(query.domain, read_domain(n, r));
  HANSE_TRY(const auto page, n.domains->changes(query));
  auto changes = json::array();
  for (const auto& change : page.changes) changes.push_back(json_of(change));
  return json{{"domain", query.domain}, {"changes", changes}, {"next", cursor_text(page.next)}};
}

} // namespace

command_table value_commands(const node_parts& n, const node_life& life) {
  return {{"domain_set", command_of(domain_set, n, life)},     {"domain_put", command_of(domain_set, n, life)},
          {"domain_erase", command_of(domain_erase, n, life)}, {"domain_get", command_of(domain_get, n)},
          serve<domain_keys_request>(domain_keys, n),          {"domain_watch", command_of(domain_watch, n)}};
}

} // namespace hanse::app
