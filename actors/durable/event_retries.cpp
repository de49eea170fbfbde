// See internal/event_retries.hpp.
#include "hanse/actors/durable/internal/event_retries.hpp"

#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

#include <format>

namespace hanse::internal {
namespace {

constexpr std::uint32_t retried_at_once = 256;
constexpr std::uint32_t log_silence_ms = 5000;   ///< then no log is taken to have the other events
constexpr time_ms retried_turn_wait_ms = 30'000; ///< for one turn; less: a slow handler ends the retry
constexpr std::uint32_t retried_poll_ms = 10;

struct retry_result {
  std::uint64_t found = 0;         ///< in a log
  std::uint64_t skipped_again = 0; ///< among those
};

/// Returns a subscription that begins before the first of the events.
subscribe_request reading_of(const identity& topic, const std::vector<chain_range>& ranges, time_ms now) {
  topic_cursor start{topic, now};
  for (const auto& range : ranges) {
    if (range.first == 1) start.since_ms = 0; // no mark stands before the first event of a chain
    auto& mark = start.marks.try_emplace(range.chain, UINT64_MAX).first->second;
    mark = std::min(mark, range.first - 1);
  }
  std::erase_if(start.marks, [](const auto& mark) { return mark.second == 0; });
  return {.topic = topic, .cursor = std::move(start), .takes_notices = true, .wait_for_replicas = false};
}

/// Waits for the turns of the events, which bounds the engine's queue. Returns how many of them are still recorded.
expected<std::uint64_t> run_events_again(const node_core& core, const identity& engine,
                                         const std::vector<turn_event>& events) {
  HANSE_CHECK(run_maintenance(core, engine, [events](turn_machine& machine) -> expected<unit> {
    for (const auto& event : events) HANSE_CHECK(machine.retry_event(event));
    return ok();
  }));
  struct progress {
    std::size_t waiting = SIZE_MAX;
    std::uint64_t recorded = 0;
  };
  const auto seen = std::make_shared<progress>();
  const auto look = [events, seen](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(const auto* inputs, machine.inputs());
    HANSE_TRY(const auto* rows, machine.rows());
    seen->waiting = inputs->count_retried();
    if (seen->waiting != 0) return ok();
    for (const auto& e : events) {
      HANSE_TRY(const auto is_recorded, is_unhandled(*rows, e.topic, {{e.publisher, e.epoch}, e.seq}));
      seen->recorded += is_recorded ? 1 : 0;
    }
    return ok();
  };
  for (time_ms deadline = 0;;) {
    const auto waiting_before = seen->waiting;
    HANSE_CHECK(run_maintenance(core, engine, look, retried_turn_wait_ms));
    if (seen->waiting == 0) return seen->recorded;
    const auto now = core.services->now_ms();
    if (seen->waiting != waiting_before) deadline = now + retried_turn_wait_ms;
    if (now >= deadline)
      return error{errc::timed_out, "the engine does not get on with the events, which stay recorded; see whether its "
                                    "program runs and its quota is not full, and retry again"};
    (void)core.changes->wait(*core.services, retried_poll_ms, [] { return false; });
  }
}

expected<retry_result> read_events_again(const node_parts& n, const identity& engine,
                                         const std::vector<chain_range>& ranges, topic_subscription log) {
  std::map<chain_mark, std::uint64_t> unread; // the first event of each range, by its last one
  for (const auto& range : ranges) unread[{range.chain, range.last}] = range.first;
  const auto is_wanted = [&unread](const chain_mark& event) {
    const auto range = unread.lower_bound(event);
    return range != unread.end() && range->first.chain == event.chain && range->second <= event.seq;
  };
  const auto pass = [&unread](const chain_key& chain, std::uint64_t seq) {
    unread.erase(unread.lower_bound({chain, 0}), unread.upper_bound({chain, seq}));
  };
  retry_result result;
  const auto began_ms = n.node->services().now_ms();
  for (auto read_ms = began_ms; !unread.empty() && n.node->services().now_ms() < read_ms + log_silence_ms;) {
    HANSE_TRY(const auto page, n.topics->fetch(log, retried_at_once, log_silence_ms));
    std::vector<turn_event> events;
    for (const auto& e : page.events) {
      if (e.notice && e.notice->gap) pass(e.notice->gap->lost.chain, e.notice->gap->lost.last);
      if (e.notice || !e.is_causal) continue;
      if (is_wanted({{e.publisher, e.epoch}, e.seq}))
        events.push_back({e.topic, e.publisher, e.body, true, e.epoch, e.seq, e.published_ms});
      pass({e.publisher, e.epoch}, e.seq);
    }
    HANSE_TRY(const auto skipped,
              events.empty() ? std::uint64_t{0} : run_events_again(*n.node->core(), engine, events));
    result.found += events.size();
    result.skipped_again += skipped;
    const auto is_old = [began_ms](const topic_delivery& e) { return e.published_ms < began_ms; };
    if (!events.empty() || std::ranges::any_of(page.events, is_old)) read_ms = n.node->services().now_ms();
  }
  return result;
}

} // namespace

expected<std::vector<unhandled_events>> unhandled_events_of(node& n, const identity& engine) {
  HANSE_TRY(auto disk, n.core()->durable->disk());
  return scan_unhandled_events(rows_of(std::move(disk), engine));
}

expected<unit> retry_events(node& n, const identity& engine, const unhandled_events& record) {
  if (!record.has_places())
    return error{errc::expired, sentence_about(record) + "; give them up with `hanse engine drop`"};
  HANSE_TRY(auto disk, n.core()->durable->disk());
  HANSE_TRY(const auto ranges, runs_of(rows_of(std::move(disk), engine), record));
  HANSE_TRY(const auto parts, n.parts());
  HANSE_TRY(const auto log, parts.topics->open(reading_of(record.topic, ranges, n.services().now_ms())));
  const auto result = read_events_again(parts, engine, ranges, log);
  parts.topics->unsubscribe(log);
  if (!result) return result.error();
  if (result->skipped_again != 0)
    return error{errc::engine_error, std::format("the engine has skipped {} of the {} events again, and `hanse engine "
                                                 "failed` says why; change its rule or its handlers, or give the "
                                                 "events up with `hanse engine drop`",
                                                 result->skipped_again, record.count)};
  if (result->found < record.count)
    return error{errc::expired, std::format("no log has {} of the {} events any more, or its node is away; try again "
                                            "later, or give them up with `hanse engine drop`",
                                            record.count - result->found, record.count)};
  return ok();
}

} // namespace hanse::internal
