// See refused_ranges.hpp.
#include "hanse/node/objects/refused_ranges.hpp"

#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

#include <format>

namespace hanse::app {
namespace {

constexpr std::uint32_t retried_at_once = 64;
constexpr std::uint32_t log_silence_ms = 5000; ///< then no log is taken to have the other events

/// Returns a subscription that begins before the first of the events.
subscribe_request reading_of(const internal::refused_events& refused, time_ms now) {
  topic_cursor start{refused.topic, now};
  for (const auto& range : refused.ranges) {
    if (range.first == 1) start.since_ms = 0; // no mark stands before the first event of a chain
    auto& mark = start.marks.try_emplace(range.chain, UINT64_MAX).first->second;
    mark = std::min(mark, range.first - 1);
  }
  std::erase_if(start.marks, [](const auto& mark) { return mark.second == 0; });
  return {.topic = refused.topic, .cursor = std::move(start), .takes_notices = true, .wait_for_replicas = false};
}

/// Returns how many of the events a log still has.
expected<std::uint64_t> queue_again(const node_parts& n, const identity& engine,
                                    const internal::refused_events& refused, topic_subscription log) {
  std::uint64_t found = 0;
  auto unread = refused.ranges;
  const auto pass = [&unread](const chain_key& chain, std::uint64_t seq) {
    std::erase_if(unread, [&](const chain_range& r) { return r.chain == chain && r.last <= seq; });
  };
  const auto began_ms = n.node->services().now_ms();
  for (auto read_ms = began_ms; !unread.empty() && n.node->services().now_ms() < read_ms + log_silence_ms;) {
    HANSE_TRY(const auto page, n.topics->fetch(log, retried_at_once, log_silence_ms));
    std::vector<internal::turn_event> events;
    for (const auto& e : page.events) {
      if (e.notice && e.notice->gap) pass(e.notice->gap->lost.chain, e.notice->gap->lost.last);
      if (e.notice || !e.is_causal) continue;
      pass({e.publisher, e.epoch}, e.seq);
      if (refused.contains({{e.publisher, e.epoch}, e.seq}))
        events.push_back({e.topic, e.publisher, e.body, true, e.epoch, e.seq, e.published_ms});
    }
    found += events.size();
    if (!events.empty())
      HANSE_CHECK(internal::run_maintenance(*n.node->core(), engine, [events](auto& machine) -> expected<unit> {
        for (const auto& event : events) HANSE_CHECK(machine.retry_refused(event));
        return ok();
      }));
    const auto is_old = [began_ms](const topic_delivery& e) { return e.published_ms < began_ms; };
    if (!events.empty() || std::ranges::any_of(page.events, is_old)) read_ms = n.node->services().now_ms();
  }
  return found;
}

} // namespace

expected<std::vector<internal::refused_events>> refused_events_of(node& n, const identity& engine) {
  HANSE_TRY(auto disk, n.core()->durable->disk());
  return internal::scan_refused_events(internal::rows_of(std::move(disk), engine));
}

expected<unit> retry_refused(const node_parts& n, const identity& engine, const internal::refused_events& refused) {
  HANSE_TRY(const auto log, n.topics->open(reading_of(refused, n.node->services().now_ms())));
  const auto found = queue_again(n, engine, refused, log);
  n.topics->unsubscribe(log);
  if (!found) return found.error();
  if (*found < refused.count())
    return error{errc::expired, std::format("no log has {} of the {} events any more, or its node is away; try again "
                                            "later, or give them up with `hanse engine drop`",
                                            refused.count() - *found, refused.count())};
  HANSE_TRY(const auto left, refused_events_of(*n.node, engine));
  const auto same = std::ranges::find(left, refused.number, &internal::refused_events::number);
  if (same == left.end()) return ok();
  return error{errc::permission_denied,
               std::format("the engine's rule still refuses {} of the events; change the rule, or give them up with "
                           "`hanse engine drop`",
                           same->count())};
}

expected<unit> drop_refused(const node_parts& n, const identity& engine, const internal::refused_events& refused) {
  return internal::run_maintenance(*n.node->core(), engine, [refused](auto& machine) {
    return machine.drop_refused(refused.topic, refused.publisher);
  });
}

} // namespace hanse::app
