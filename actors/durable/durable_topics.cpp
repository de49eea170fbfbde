// See internal/durable_topics.hpp.
#include "hanse/actors/durable/internal/durable_topics.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// An event that waits for space becomes a dead letter after seven days, because the events behind it may be the ones
// that would free that space.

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
  f(lost.chain.publisher, lost.chain.epoch, lost.first, lost.last, field(q.gap.reason, gap_reason::misdated),
    q.is_missed, q.is_kept);
};

expected<queued_gap> read_queued_gap(const envelope& message) {
  queued_gap queued{{message.destination, {}}};
  msgpack_reader in{message.body.view()};
  transfer(in, queued, queued_gap_fields);
  HANSE_CHECK(in.finish());
  return queued;
}

/// An engine that has ended needs neither of these.
void store_start(durable_engine& engine, const topic_cursor& start) {
  const auto store = [start](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* inputs, machine.inputs());
    const auto place = inputs->place_in(start.topic);
    return place && !place->has_start ? inputs->set_place({start, place->began_ms}) : ok();
  };
  static_cast<void>(engine.machine()->run_between_turns(store));
}

/// Leaves out the part of the gap that an earlier subscription has brought.
void queue_gap(durable_engine& engine, const topic_delivery& item, time_ms now) {
  const auto machine = engine.machine();
  queued_gap queued{*item.notice->gap, item.notice->is_missed, item.is_kept};
  auto& lost = queued.gap.lost;
  if (item.is_kept) {
    const auto place = machine->place_in(queued.gap.topic);
    if (!place) return;
    lost.first = std::max(lost.first, place->cursor.mark_of(lost.chain) + 1);
  }
  if (lost.first > lost.last) return;
  bytes body;
  queued_gap_fields(std::as_const(queued), [&body](const auto&... fields) { body = encode_array(fields...); });
  machine->push({queued.gap.topic, lost.chain.publisher, shared_bytes{std::move(body)}, item.is_kept, lost.chain.epoch,
                 lost.last, now, true, &gap_protocol()});
}

/// Queues events for an engine, and collects those that find no room. Their gaps wait here until the engine has worked
/// off its queue, so that a stuck engine does not pile up gaps instead of events.
class event_feeder : public std::enable_shared_from_this<event_feeder> {
public:
  event_feeder(const std::shared_ptr<durable_engine>& engine, services_ptr services)
      : engine_(engine), services_(std::move(services)) {}

  /// Returns how many events have found no room.
  std::uint64_t push(const std::vector<topic_delivery>& events) {
    const auto engine = engine_.lock();
    if (events.empty() || !engine) return 0;
    std::uint64_t count = 0;
    const auto machine = engine->machine();
    for (const auto& e : events) {
      const turn_event event{e.topic, e.publisher, e.body, e.is_causal, e.epoch, e.seq, e.published_ms, e.is_kept};
      if (machine->push(event) == 0) continue;
      ++count;
      if (e.is_causal && note_dropped(e))
        machine->after_queued([self = shared_from_this()] { self->queue_gaps(); }, e.topic);
    }
    return count;
  }

private:
  /// Returns true for the first event since the last gaps.
  bool note_dropped(const topic_delivery& e) {
    const mutex_lock guard{mutex_};
    const bool is_first = gaps_.empty();
    const chain_key chain{e.publisher, e.epoch};
    auto& runs = gaps_[chain];
    if (runs.empty() || runs.back().lost.last + 1 != e.seq)
      runs.push_back({e.topic, {chain, e.seq, e.seq}, gap_reason::too_slow});
    runs.back().lost.last = e.seq;
    return is_first;
  }

  void queue_gaps() {
    mutex_lock guard{mutex_};
    const auto gaps = std::exchange(gaps_, {});
    guard.unlock();
    const auto engine = engine_.lock();
    if (!engine) return;
    for (const auto& [chain, runs] : gaps)
      for (const auto& gap : runs) {
        topic_delivery item;
        item.notice = std::make_shared<const topic_notice>(topic_notice{{}, gap, true});
        queue_gap(*engine, item, services_->now_ms());
      }
  }

  const std::weak_ptr<durable_engine> engine_;
  const services_ptr services_;
  checked_mutex mutex_;
  std::map<chain_key, std::vector<topic_gap>> gaps_ HANSE_GUARDED_BY(mutex_);
};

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
  request.cursor.reset();
  if (place.has_start || !place.cursor.marks.empty()) request.cursor = std::move(place.cursor);
  return true;
}

caf::strong_actor_ptr make_event_sink(const std::shared_ptr<durable_engine>& engine, const std::string& name) {
  const auto warn = [name, services = engine->services](std::uint64_t count) {
    services->log(log_level::warning, "events_missed", {{"engine", name}, {"count", std::to_string(count)}});
  };
  const auto push = [warn, feeder = std::make_shared<event_feeder>(engine, engine->services)](const auto& events) {
    if (const auto dropped = feeder->push(events); dropped != 0) warn(dropped);
  };
  const auto take = [=, services = engine->services](caf::message& content) {
    if (!content.match_elements<std::vector<topic_delivery>>()) return;
    std::vector<topic_delivery> events;
    for (const auto& item : content.get_as<std::vector<topic_delivery>>(0)) {
      if (!item.notice) {
        events.push_back(item);
        continue;
      }
      push(std::exchange(events, {}));
      const auto& [start, gap, is_missed] = *item.notice;
      if (start) store_start(*engine, *start);
      if (is_missed) warn(gap->lost.last - gap->lost.first + 1);
      if (gap) queue_gap(*engine, item, services->now_ms());
    }
    push(events);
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
