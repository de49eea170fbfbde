// See internal/durable_topics.hpp.
#include "hanse/actors/durable/internal/durable_topics.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// An engine skips an event that has waited for space for seven days, because the events behind it may be the ones that
// would free that space.

namespace hanse::internal {

namespace {

/// What the message of a gap says.
struct queued_gap {
  topic_gap gap;
  bool is_missed = false;
  bool is_kept = false;
};

constexpr auto queued_gap_fields = [](auto& q, const auto& f) {
  auto& lost = q.gap.lost;
  f(lost.chain.publisher, lost.chain.epoch, lost.first, lost.last, field(q.gap.reason, gap_reason_stored_max),
    q.is_missed, q.is_kept);
};

expected<queued_gap> read_queued_gap(const envelope& message) {
  queued_gap queued{{message.destination, {}}};
  msgpack_reader in{message.body.view()};
  transfer(in, queued, queued_gap_fields);
  HANSE_CHECK(in.finish());
  queued.gap.reason = reported_reason(queued.gap.reason);
  return queued;
}

/// Stores where the chains begin of which the engine has got nothing. In the others, only its turns move the cursor.
void store_start(durable_engine& engine, const topic_cursor& start) {
  const auto store = [start](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* inputs, machine.inputs());
    const auto place = inputs->place_in(start.topic);
    if (!place) return ok(); // the engine has unsubscribed
    auto rest = start;
    std::erase_if(rest.marks, [&place](const auto& mark) { return place->cursor.mark_of(mark.first) != 0; });
    return inputs->set_place({rest, place->began_ms});
  };
  static_cast<void>(engine.machine()->run_between_turns(store));
}

/// Leaves out the part of the gap that an earlier subscription has brought.
void queue_gap(durable_engine& engine, const topic_delivery& item, time_ms now) {
  const auto machine = engine.machine();
  queued_gap queued{*item.notice->gap, item.notice->is_missed, item.is_kept};
  auto& lost = queued.gap.lost;
  const auto place = machine->place_in(queued.gap.topic);
  if (!place) return;
  lost.first = std::max(lost.first, place->cursor.mark_of(lost.chain) + 1);
  if (lost.first > lost.last) return;
  bytes body;
  queued_gap_fields(std::as_const(queued), [&body](const auto&... fields) { body = encode_array(fields...); });
  machine->push({queued.gap.topic, lost.chain.publisher, shared_bytes{std::move(body)}, item.is_kept, lost.chain.epoch,
                 lost.last, now, true, &gap_protocol()});
}

} // namespace

const protocol_id& gap_protocol() {
  static const protocol_id p{std::string{topic_gap_protocol_name}, 1, 0};
  return p;
}

expected<topic_gap> read_gap(const envelope& message) {
  HANSE_TRY(const auto queued, read_queued_gap(message));
  return queued.gap;
}

std::function<void()> handler_of_gap(durable_engine& turn, const envelope& message) {
  const auto queued = read_queued_gap(message);
  const auto& handlers = turn.notes.gap_handlers;
  if (const auto known = handlers.find(message.destination); queued && known != handlers.end())
    return [on_gap = known->second, notice = topic_notice{{}, queued->gap, queued->is_missed}] { on_gap(notice); };
  if (!queued || !queued->is_kept) return [] {};
  turn.machine()->put_off_event();
  return {};
}

expected<bool> subscribe_engine(durable_engine& turn, subscribe_request& request) {
  const auto now = turn.services->now_ms();
  const topic_cursor first{request.topic, request.history > 0 ? 0 : now};
  if (request.cursor && request.cursor->topic != request.topic)
    return error{errc::bad_value, "the cursor belongs to another topic, " + to_string(request.cursor->topic)};
  const auto machine = turn.machine();
  HANSE_TRY(const auto is_resumed, machine->subscribe(request.topic, first.since_ms));
  request.takes_notices = request.checks_bans = true;
  request.engine = machine->id();
  HANSE_TRY(auto* inputs, machine->inputs());
  if (!is_resumed) {
    HANSE_CHECK(
        inputs->set_place(request.cursor ? topic_position{*request.cursor} : topic_position{first, now, false}));
    return false;
  }
  HANSE_TRY(auto place, inputs->place_in(request.topic));
  request.began_ms = place.began_ms;
  const bool has_place = place.has_start || !place.cursor.marks.empty();
  request.cursor = has_place ? std::optional{std::move(place.cursor)} : std::nullopt;
  return true;
}

caf::strong_actor_ptr make_event_sink(const std::shared_ptr<durable_engine>& engine, const std::string& name) {
  const auto warn = [name, services = engine->services](std::uint64_t count) {
    services->log(log_level::warning, "events_missed", {{"engine", name}, {"count", std::to_string(count)}});
  };
  const auto take = [=, services = engine->services](caf::message& content) {
    if (!content.match_elements<std::vector<topic_delivery>>()) return;
    std::uint64_t missed = 0; // only unreliable events can find the queue full
    for (const auto& e : content.get_as<std::vector<topic_delivery>>(0)) {
      if (!e.notice) {
        missed += engine->machine()->push(
            {e.topic, e.publisher, e.body, e.is_causal, e.epoch, e.seq, e.published_ms, e.is_kept});
        continue;
      }
      const auto& [start, gap, is_missed] = *e.notice;
      if (start) store_start(*engine, *start);
      if (is_missed) missed += gap->lost.last - gap->lost.first + 1;
      if (gap) queue_gap(*engine, e, services->now_ms());
    }
    if (missed != 0) warn(missed);
  };
  const auto after_events = [engine](const caf::message& content, std::function<void()> respond) {
    using batch = std::vector<topic_delivery>;
    const bool has_items = content.match_elements<batch>() && !content.get_as<batch>(0).empty();
    engine->machine()->after_queued(std::move(respond),
                                    has_items ? content.get_as<batch>(0).front().topic : identity{});
  };
  return make_sink(engine->system, take, after_events);
}

std::function<void()> subscribe_in_turn(durable_engine& turn, const caf::strong_actor_ptr& subscriber,
                                        subscribe_request& request, std::function<void(const topic_notice&)> on_gap) {
  if (turn.actor != subscriber->get()) return {};
  const auto engine = turn.shared_from_this();
  if (const auto done = subscribe_engine(turn, request); !done) turn.machine()->spoil(done.error());
  turn.notes.gap_handlers[request.topic] = std::move(on_gap);
  // Each try of a waiting event may construct the engine again. Its subscriptions must not read further and further.
  {
    const auto machine = turn.machine();
    if (const auto inputs = machine->inputs()) request.is_busy = (*inputs)->replace_waiting_subscription(request.topic);
  }
  request.listener = make_event_sink(engine, to_short_string(caller_of(subscriber, subscriber).id));
  request.on_gap = {}; // `on_gap` hears of all gaps
  return [engine = std::weak_ptr{engine}, topic = request.topic] {
    const auto alive = engine.lock();
    if (!alive || alive.get() != current_turn()) return;
    alive->notes.gap_handlers.erase(topic);
    if (const auto done = alive->machine()->unsubscribe(topic); !done) alive->machine()->spoil(done.error());
  };
}

} // namespace hanse::internal
