// The control commands behind `hanse domain set`, update, get, keys, erase and watch.
#include "hanse/node/commands/runtime_commands.hpp"

#include "hanse/control/requests/values.hpp"
#include "hanse/node/commands/names.hpp"

#include <charconv>
#include <cstring>

namespace hanse::app {

namespace {

constexpr int value_write_waits = 3; ///< of value_wait_max_ms; together longer than a restarted node waits for others

std::string cursor_text(const value_cursor& cursor) {
  return std::to_string(cursor.began) + "-" + std::to_string(cursor.seen);
}

expected<value_cursor> parse_value_cursor(const std::string& text) {
  const auto dash = text.find('-');
  value_cursor cursor;
  if (dash != text.npos) {
    std::from_chars(text.data(), text.data() + dash, cursor.began);
    std::from_chars(text.data() + dash + 1, text.data() + text.size(), cursor.seen);
  }
  if (text.empty() || text == cursor_text(cursor)) return cursor;
  return error{errc::bad_value, "since: expected the \"next\" of an earlier answer"};
}

/// Calls `write` with the domain, and again while the node may not write there yet.
template <class Request, class Write>
expected<domain_done> write_when_possible(const node_parts& n, const node_life& life, const Request& r,
                                          const Write& write) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  for (int waits = 1;; ++waits) {
    const expected<unit> written = write(domain);
    if (written) return domain_done{domain, std::string{Request::info.command}.substr(std::strlen("domain_"))};
    if (written.code() != errc::timed_out || waits == value_write_waits || life.is_ending()) return written.error();
  }
}

template <class Request>
expected<domain_done> domain_set(const node_parts& n, const node_life& life, const Request& r) {
  if (r.entry.value.has_value() == r.entry.hex.has_value())
    return error{errc::bad_value, R"(value: expected either "value" or "hex")"};
  return write_when_possible(n, life, r, [&](const identity& domain) {
    return n.domains->write(domain, {r.entry.key, r.entry.data()}, value_wait_max_ms);
  });
}

expected<domain_done> domain_erase(const node_parts& n, const node_life& life, const domain_erase_request& r) {
  return write_when_possible(n, life, r, [&](const identity& domain) {
    return n.domains->write(domain, {r.key, std::nullopt}, value_wait_max_ms);
  });
}

expected<domain_done> domain_update(const node_parts& n, const node_life& life, const domain_update_request& r,
                                    control_request& context) {
  if (r.changes.size() > changes_at_once_max)
    return error{errc::bad_value, "changes: expected at most " + std::to_string(changes_at_once_max)};
  const auto& given = context.in.whole()->at("changes");
  std::vector<value_change> changes;
  for (const auto& change : r.changes) {
    // Only an explicit null erases, so that a forgotten value destroys nothing.
    if (const auto i = changes.size(); change.hex ? change.value.has_value() : !given[i].contains("value"))
      return error{errc::bad_value, "changes[" + std::to_string(i) + R"(]: expected either "value" or "hex")"};
    changes.push_back({change.key, change.data()});
  }
  return write_when_possible(
      n, life, r, [&](const identity& domain) { return n.domains->write_all(domain, changes, value_wait_max_ms); });
}

expected<domain_get_request::reply> domain_get(const node_parts& n, const domain_get_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(auto value, n.domains->get(domain, r.key));
  return domain_get_request::reply{domain, keyed_value::of(r.key, std::move(value))};
}

expected<domain_keys_request::reply> domain_keys(const node_parts& n, const domain_keys_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(auto page, n.domains->keys({domain, r.prefix, r.after, r.count}));
  return domain_keys_request::reply{domain, std::move(page.keys), page.more};
}

expected<domain_watch_request::reply> domain_watch(const node_parts& n, const domain_watch_request& r) {
  HANSE_TRY(const auto since, parse_value_cursor(r.since));
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(auto page, n.domains->changes({domain, r.prefix, since, r.wait_ms}));
  domain_watch_request::reply reply{.domain = domain, .next = cursor_text(page.next)};
  for (auto& [key, value] : page.changes) reply.changes.push_back(keyed_value::of(std::move(key), std::move(value)));
  return reply;
}

} // namespace

command_table value_commands(const node_parts& n, const node_life& life) {
  return {serve<domain_set_request>(domain_set<domain_set_request>, n, life),
          serve<domain_put_request>(domain_set<domain_put_request>, n, life),
          serve<domain_erase_request>(domain_erase, n, life),
          serve<domain_update_request>(domain_update, n, life),
          serve<domain_get_request>(domain_get, n),
          serve<domain_keys_request>(domain_keys, n),
          serve<domain_watch_request>(domain_watch, n)};
}

} // namespace hanse::app
