// The subscribers of topics on this node: actors, and clients that fetch events, such as the control socket. All events
// pass `hand`, which moves the subscription's cursor. The multicast pushes them there. From a log they are read only
// when the subscriber has room. topic_queues.cpp has the events that wait.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/automatic_logs.hpp"
#include "hanse/actors/topics/ended_chains.hpp"
#include "hanse/actors/topics/topic_logs.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// After so many bytes, a paced listener must answer before it gets more. Smaller: more round trips.
constexpr std::size_t listener_window_bytes = topic_answer_bytes_max / 2;

/// How often the node looks whether the holder of a subscription is alive.
constexpr time_ms holder_check_ms = topic_fetch_idle_ms / 4;

topic_delivery delivery_of_notice(const identity& topic, topic_notice notice, bool is_kept) {
  return {topic, {}, 0, 0, 0, false, {}, is_kept, std::make_shared<const topic_notice>(std::move(notice))};
}

std::uint64_t events_in(const chain_range& range) {
  return range.last - range.first + 1;
}

} // namespace

expected<std::uint64_t> topic_shell::subscribe(subscribe_request wish) {
  if (subscriptions_.size() >= topic_subscriptions_max) return error{errc::table_full, "subscriptions"};
  if (wish.topic) HANSE_CHECK(available(wish.topic));
  if (wish.cursor && wish.cursor->topic != wish.topic)
    return error{errc::bad_value, "the cursor belongs to another topic, " + to_string(wish.cursor->topic)};
  if (wish.topic && machine().find(wish.topic)) publishing_.make_room_for(wish.topic);
  if (!wish.listener)
    idle_check_ms_ = std::min(idle_check_ms_, now() + (wish.holder.expired() ? topic_fetch_idle_ms : holder_check_ms));
  const auto token = ++last_token_;
  auto& s = subscriptions_[token];
  s.request = wish;
  s.fetched_ms = now();
  s.began_ms = wish.began_ms != 0 ? std::min(wish.began_ms, now()) : now();
  if (wish.listener) s.listener = caf::actor_cast<topic_listener_actor>(wish.listener);
  const bool is_resumed = wish.topic && (wish.cursor || wish.began_ms != 0);
  if (is_resumed) {
    auto& stream = stream_of(s, wish.topic);
    stream.is_resumed = stream.may_have_gap = true;
    stream.has_start = wish.cursor.has_value();
    if (wish.cursor) stream.cursor = *std::exchange(s.request.cursor, std::nullopt);
  }
  if (wish.is_busy && s.listener) {
    enqueue(token, s, delivery_of_notice(wish.topic, {}, true));
    send_events();
  }
  const auto wanted = is_resumed ? topic_history_max : std::min(wish.history, topic_history_max);
  const bool is_logged = logs_->find(wish.topic) && machine().company_of(wish.topic).has_joined;
  const auto at_hand = static_cast<std::uint32_t>(is_logged ? 0 : std::min<std::size_t>(wanted, join_history_max));
  topics_effects out;
  auto done = wish.topic ? machine().subscribe(wish.topic, token, at_hand, now(), out)
                         : machine().subscribe_tag(wish.domain, wish.tag, token, at_hand, now(), out);
  for (const auto& [domain, settings] : settings_)
    if (done && !wish.topic && domain != wish.domain && settings.carrier == wish.domain)
      done = machine().subscribe_tag(domain, wish.tag, token, at_hand, now(), out);
  if (!done) {
    subscriptions_.erase(token);
    return done.error();
  }
  if (machine().company_of(wish.topic).has_joined) place_subscription(token, out);
  for (const auto& effect : out)
    if (const auto* d = std::get_if<topic_deliver>(&effect); d && is_resumed) note_replayed(*d);
  if (wish.engine) automatic_logs_->note_subscription(wish.topic, wish.engine);
  if (is_resumed) ended_chains_->check_later(wish.topic);
  machine().adopt(wish.topic, *core_->key, now(), out);
  perform(std::move(out));
  if (const auto log = logs_->touch_reviewed(wish.topic); !log) {
    unsubscribe(token);
    return log.error();
  }
  send_events();
  finish_burst();
  if (wish.listener)
    compat::on_termination(wish.listener, [topics = topic_actor{self_}, token](const caf::error&) {
      compat::anon_send(topics, remove_subscriber_atom_v, token);
    });
  return token;
}

void topic_shell::unsubscribe(std::uint64_t token) {
  auto node = subscriptions_.extract(token);
  if (!node) return;
  auto& s = node.mapped();
  if (s.request.engine) automatic_logs_->survey_soon();
  if (s.waiting) s.waiting->deliver(topic_fetch{});
  while (!s.events.empty()) dequeue(s, s.events.begin());
  unread_.note_end(s);
  to_listeners_.erase(token);
  fetchable_.erase(token);
  run([&](auto& out) { machine().unsubscribe(token, now(), out); });
  finish_burst();
}

/// Settles where a subscription begins in a topic without a log, before the multicast replays its events. The node must
/// have joined the topic. In a kept topic, the log does this.
void topic_shell::place_subscription(std::uint64_t token, const topics_effects& replay) {
  const auto found = subscriptions_.find(token);
  if (found == subscriptions_.end() || std::exchange(found->second.is_placed, true)) return;
  auto& s = found->second;
  const auto& topic = s.request.topic;
  if (!topic || logs_->find(topic) || std::ranges::any_of(machine().keepings(topic), &topic_keeping::keeps)) return;
  const auto known = s.streams.find(topic);
  auto* resumed = known != s.streams.end() && known->second.is_resumed ? &known->second : nullptr;
  const bool lacks_start = s.request.history != 0 && s.request.history < topic_history_max &&
                           (resumed ? !resumed->has_start : s.request.takes_notices);
  // Events that wait for a large body are in no queue yet, so a start could not include them.
  if (lacks_start && contents_.waiting(topic) == 0) {
    auto start = start_of_history(token, s, replay);
    if (resumed) {
      resumed->has_start = true;
      resumed->cursor.since_ms = start.since_ms;
      for (const auto& [chain, seq] : start.marks) resumed->cursor.pass(chain, seq);
    }
    // The events of this node come even before it has joined. The start goes ahead of those that still wait, and must
    // not take a subscriber back behind the others. A durable engine moves its cursor only when it commits.
    if (!s.request.engine)
      for (const auto& [place, taken] : s.taken) start.pass(place.second, taken.range.last);
    if (s.request.takes_notices) {
      enqueue(token, s, delivery_of_notice(topic, {std::move(start)}, false));
      if (!s.events.empty()) std::rotate(s.events.begin(), s.events.end() - 1, s.events.end());
    }
  }
  if (resumed) unread_.hand_to(token, s, *resumed);
}

/// Returns the cursor just before the history of a subscription. The multicast has chosen the history of a new one. A
/// resumed one counts back from its beginning.
topic_cursor topic_shell::start_of_history(std::uint64_t token, const subscription& s,
                                           const topics_effects& replay) const {
  topic_cursor start{s.request.topic, s.began_ms};
  std::set<chain_key> chains;
  const auto include = [&](const chain_key& chain, std::uint64_t seq, time_ms published_ms) {
    if (!chains.insert(chain).second) return;
    if (seq > 1)
      start.pass(chain, seq - 1);
    else // only the date can include a chain from its beginning
      start.since_ms = std::min(start.since_ms, published_ms);
  };
  const auto stored = machine_->node.stored_events(start.topic);
  for (const auto& [place, taken] : s.taken) {
    const auto is_first = [&range = taken.range](const multicast_deliver& d) {
      return d.event.chain == range.chain && d.event.seq == range.first;
    };
    const auto first = std::ranges::find_if(stored, is_first);
    include(place.second, taken.range.first, first == stored.end() ? 0 : first->event.published_ms);
  }
  for (const auto& e : s.events)
    if (e.is_causal) include({e.publisher, e.epoch}, e.seq, e.published_ms);
  if (s.request.began_ms != 0) {
    auto first = std::ranges::find_if(stored, [&s](const auto& d) { return d.event.published_ms >= s.began_ms; });
    for (auto left = s.request.history; left > 0 && first != stored.begin();)
      if ((--first)->event.mode != event_mode::join) --left;
    for (; first != stored.end(); ++first) include(first->event.chain, first->event.seq, first->event.published_ms);
  } else {
    for (const auto& effect : replay)
      if (const auto* d = std::get_if<topic_deliver>(&effect);
          d && d->to && d->event.mode != event_mode::unreliable && std::ranges::count(*d->to, token) != 0)
        include(d->event.chain, d->event.seq, d->event.published_ms);
  }
  for (const auto& d : stored)
    if (!chains.contains(d.event.chain)) start.pass(d.event.chain, d.event.seq);
  for (const auto& old : unread_.after({start.topic}))
    if (old.published_ms < s.began_ms && !chains.contains(old.range.chain)) start.pass(old.range.chain, old.range.last);
  return start;
}

topic_shell::stream& topic_shell::stream_of(subscription& s, const identity& topic) {
  const auto [found, is_new] = s.streams.try_emplace(topic);
  if (is_new) found->second.cursor = {topic, s.request.history > 0 ? 0 : s.began_ms};
  return found->second;
}

// --- from the multicast ---

void topic_shell::deliver(topic_deliver& d) {
  note_hosts(d.event);
  if (!contents_.wait_for_content(d)) deliver_now(d);
}

/// Notes an event of the history that the multicast gives to a subscription. Only its date can say whether it is new.
void topic_shell::note_replayed(const topic_deliver& d) {
  const auto& e = d.event;
  if (e.mode == event_mode::unreliable || logs_->find(e.topic)) return;
  for (const auto token : *d.to) {
    const auto s = subscriptions_.find(token);
    if (s == subscriptions_.end()) continue;
    if (const auto i = s->second.streams.find(e.topic);
        i != s->second.streams.end() && i->second.is_resumed && e.published_ms < i->second.cursor.since_ms)
      i->second.too_old[e.chain].replayed = e.seq;
  }
}

/// Tells `level_of` from which node an engine publishes. The engine's advert would not do, as it may name any node.
void topic_shell::note_hosts(const topic_event& event) {
  const auto& [publisher, epoch] = event.chain;
  const auto* advert = machine().find(event.topic);
  if (!advert || advert->value.publishers.empty()) return; // only nodes publish
  auto& hosted = notes_[event.topic].hosted;
  if (const auto known = hosted.find(publisher); known != hosted.end() && known->second >= epoch) return;
  auto hosts = machine().hosts_of(event.topic, publisher);
  if (hosts.empty()) return;
  hosted[publisher] = epoch;
  core_->set_hosts(publisher, std::move(hosts));
  std::erase_if(hosted, [&](const auto& entry) {
    const bool is_listed = std::ranges::binary_search(advert->value.publishers, entry.first);
    if (!is_listed) core_->set_hosts(entry.first, {});
    return !is_listed;
  });
}

/// Queues an event for its subscribers, or for the topic's log. `send_events` sends it.
void topic_shell::deliver_now(topic_deliver& d) {
  auto& e = d.event;
  if (e.mode != event_mode::unreliable && logs_->find(e.topic)) {
    if (d.to->front() == topic_log_token) logs_->offer(d);
    return;
  }
  if (e.mode == event_mode::join) return;
  topic_delivery event{
      e.topic,          e.chain.publisher, e.chain.epoch, e.seq, e.published_ms, e.mode != event_mode::unreliable,
      std::move(e.body)};
  for (const auto token : *d.to) {
    const auto i = subscriptions_.find(token);
    if (i == subscriptions_.end()) continue;
    if (hand(token, i->second, token == d.to->back() ? std::move(event) : event)) continue;
    auto& stream = i->second.streams.at(e.topic);
    auto& skipped = stream.too_old[e.chain];
    if (std::exchange(skipped.last, e.seq) == 0) skipped.replayed = std::max(skipped.replayed, e.seq - 1);
    if (e.seq <= skipped.replayed) continue;
    stream.doubted.insert(e.chain);
    readable_.insert(token);
    finish_burst();
  }
}

/// Counts events that no node has any more, and tells the topic's subscribers. In a kept topic, the log decides that.
void topic_shell::lose_events(const topic_gap& gap) {
  if (auto* log = logs_->touch(gap.topic)) return log->look(now());
  notes_[gap.topic].lost += events_in(gap.lost);
  core_->services->log(log_level::warning, "topic_gap",
                       {{"topic", to_short_string(gap.topic)},
                        {"publisher", to_short_string(gap.lost.chain.publisher)},
                        {"events", std::to_string(events_in(gap.lost))}});
  const auto* advert = machine().find(gap.topic);
  for (auto& [token, s] : subscriptions_) {
    const bool has_tag = advert && carrier_of(s.request.domain) == carrier_of(advert->value.domain) &&
                         std::ranges::binary_search(advert->value.tags, s.request.tag);
    if (s.request.topic != gap.topic && !has_tag) continue;
    if (auto& stream = stream_of(s, gap.topic); stream.is_resumed) stream.met.insert(gap.lost.chain);
    tell_gap(token, s, gap);
  }
}

// --- from logs ---

/// Reads one batch for each subscriber that has room, so that none of them holds up the actor.
void topic_shell::read_logs() {
  for (const auto token : std::exchange(readable_, {})) {
    const auto found = subscriptions_.find(token);
    if (found == subscriptions_.end() || found->second.unanswered != 0) continue;
    auto& s = found->second;
    for (auto& [topic, stream] : s.streams) {
      if (!stream.is_logged) {
        tell_misdated(token, s, stream, std::nullopt);
        continue;
      }
      const auto bytes_max = room_to_read(s);
      if (bytes_max == 0) break;
      auto* log = logs_->touch(topic);
      auto batch = log ? log->read(token, stream.withheld.empty() ? bytes_max : 0, now()) : internal::log_batch{};
      if (batch.start) {
        stream.cursor = *batch.start;
        stream.has_start = true;
        if (s.request.takes_notices) enqueue(token, s, delivery_of_notice(topic, {std::move(batch.start)}, true));
      }
      const bool has_answer = batch.arrivals && !stream.withheld.empty();
      if (log && s.request.engine) {
        if (batch.arrivals) stream.arrivals = batch.arrivals;
        stream.withheld.insert(stream.withheld.end(), batch.entries.begin(), batch.entries.end());
        hand_withheld(token, s, stream, log->log(), has_answer);
      } else {
        for (const auto& entry : batch.entries) hand(token, s, topic, *entry);
      }
      tell_misdated(token, s, stream, batch.arrivals);
      if (log && !(stream.doubted.empty() && stream.withheld.empty())) log->ask_arrivals(token, stream.cursor.since_ms);
      if (!batch.entries.empty() || has_answer) readable_.insert(token);
    }
  }
  send_events();
}

/// Passes a log's entries to a durable subscriber, which also gets the events that only their dates make seem old. It
/// stops at such an event until the replicas have said whether they had it before the subscription, because the later
/// entries may depend on it. `has_answer`: they have said so since these entries were read.
void topic_shell::hand_withheld(std::uint64_t token, subscription& s, stream& from, const internal::topic_log& log,
                                bool has_answer) {
  const auto seems_old = [&from](const topic_event& e) {
    return e.mode != event_mode::join && e.published_ms < from.cursor.since_ms;
  };
  for (; !from.withheld.empty(); from.withheld.pop_front()) {
    const auto& entry = *from.withheld.front();
    const auto& [chain, first, last] = entry.range;
    std::uint64_t last_old = UINT64_MAX;
    if (from.cursor.mark_of(chain) == 0 && std::ranges::any_of(entry.events, seems_old)) {
      // An earlier answer can only prove that events are old. A replica that had more may have returned since.
      if (!has_answer && (!from.arrivals || from.arrivals->mark_of(chain) < last)) return;
      last_old = last_old_event(s, from, chain);
      // Before a resumption, the subscriber may have skipped the entry, and handled events that depend on it.
      if (last_old < last) {
        const auto is_overtaken = log.is_overtaken({chain, last}, from.cursor);
        if (!is_overtaken || *is_overtaken) last_old = UINT64_MAX;
      }
    }
    hand(token, s, from.cursor.topic, entry, last_old);
  }
}

/// Returns up to which event a chain counts as older than the subscription. Precondition: `from` has `arrivals`.
std::uint64_t topic_shell::last_old_event(const subscription& s, const stream& from, const chain_key& chain) {
  bool is_corrected = false;
  for (const auto& entry : from.withheld) {
    if (entry->range.chain != chain) continue;
    const auto correction = std::ranges::find_if(entry->events, internal::corrects_dates);
    if (correction == entry->events.end()) continue;
    if (correction->published_ms < from.cursor.since_ms + s.clock_steps_ms) return correction->seq;
    is_corrected = true;
    break;
  }
  const auto& arrivals = *from.arrivals;
  if (arrivals.since_ms == from.cursor.since_ms) return arrivals.mark_of(chain);
  // The replicas are newer than the subscription, and take all that they have copied for old. But a chain is new if the
  // subscription has already covered an earlier one of its publisher.
  const auto earliest = from.cursor.marks.lower_bound({chain.publisher, 0});
  if (is_corrected || (earliest != from.cursor.marks.end() && earliest->first < chain)) return 0;
  return arrivals.since_ms == 0 ? UINT64_MAX : arrivals.mark_of(chain);
}

/// The events after `last_old` are new, whatever their dates say.
void topic_shell::hand(std::uint64_t token, subscription& s, const identity& topic, const internal::log_entry& entry,
                       std::uint64_t last_old) {
  auto& stream = s.streams.at(topic);
  const auto& [chain, first, last] = entry.range;
  const bool is_refused =
      notes_[topic].forked.contains(chain.publisher) || machine().is_uninvited(topic, token, chain.publisher);
  if (!entry.gap && !is_refused) {
    note_hosts(entry.events.front());
    for (const auto& e : entry.events)
      if (internal::corrects_dates(e))
        take_correction(token, s, e);
      else if (e.mode != event_mode::join &&
               !hand(token, s, {topic, chain.publisher, chain.epoch, e.seq, e.published_ms, true, e.body, true},
                     e.seq > last_old)) {
        stream.too_old[chain].last = e.seq;
        stream.doubted.insert(chain);
      }
    return;
  }
  const auto mark = stream.cursor.mark_of(chain);
  const auto reason = entry.gap.value_or(gap_reason::refused);
  const auto date_ms = entry.gap ? entry.gap_ms : entry.events.back().published_ms;
  // A cursor's date allows for slow clocks, so it does not cover the last minutes before the subscription.
  const bool is_before_keeping =
      mark == 0 && reason == gap_reason::not_kept && (!stream.is_resumed || date_ms < s.request.began_ms);
  if (stream.cursor.covers(chain, last, date_ms) || (is_before_keeping && stream.cursor.since_ms != 0)) return;
  const bool is_old_history = mark == 0 && !stream.is_resumed && stream.cursor.since_ms == 0 && date_ms < s.began_ms &&
                              (reason == gap_reason::expired || reason == gap_reason::forgotten);
  const topic_gap gap{topic, {chain, std::max(first, mark + 1), last}, reason};
  stream.cursor.pass(chain, last);
  if (is_before_keeping || is_old_history)
    tell_gap(token, s, gap, true, false);
  else
    lose_logged(token, s, gap, true);
}

void topic_shell::lose_logged(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_kept) {
  notes_[gap.topic].lost += events_in(gap.lost);
  core_->services->log(log_level::warning, "topic_gap",
                       {{"topic", to_short_string(gap.topic)},
                        {"publisher", to_short_string(gap.lost.chain.publisher)},
                        {"events", std::to_string(events_in(gap.lost))},
                        {"reason", std::string{to_string(gap.reason)}}});
  tell_gap(token, s, gap, is_kept);
}

// --- to subscribers ---

/// Skips the events that the subscriber has had. After a resumption, it notices those that the multicast lacks.
/// Returns false if it has skipped the event only because of its date, which does not count if it `is_new`.
bool topic_shell::hand(std::uint64_t token, subscription& s, topic_delivery event, bool is_new) {
  if (event.is_causal) {
    auto& stream = stream_of(s, event.topic);
    const chain_key chain{event.publisher, event.epoch};
    const auto mark = stream.cursor.mark_of(chain);
    const bool is_first = stream.is_resumed && !event.is_kept && stream.met.insert(chain).second;
    const bool has_date = !is_new && (stream.has_start || stream.is_resumed);
    if (mark == 0 ? has_date && event.published_ms < stream.cursor.since_ms : event.seq <= mark) {
      stream.may_have_gap = false;
      return mark != 0;
    }
    if (is_first && event.seq > mark + 1 && (mark != 0 || stream.may_have_gap))
      tell_gap(token, s, {event.topic, {chain, mark + 1, event.seq - 1}, gap_reason::not_kept});
    stream.cursor.pass(chain, event.seq);
  }
  const auto& bans = core_->services->bans;
  if (s.request.checks_bans || bans.empty() || !bans.covers(event.publisher, core_->hosts_of(event.publisher))) {
    enqueue(token, s, std::move(event));
    return true;
  }
  // The event still travels on and enters the log, because a ban is only this node's opinion.
  refuse("event_refused", event.publisher, {errc::untrusted, "this node has banned the publisher"});
  const topic_gap gap{event.topic, {{event.publisher, event.epoch}, event.seq, event.seq}, gap_reason::refused};
  if (event.is_causal) tell_gap(token, s, gap, true, false);
  return true;
}

/// Tells of the events that were skipped for their dates, although they have arrived only after the subscription began.
/// Nobody can say whether their publisher's clock was behind, or the publisher was offline. In a kept topic, the events
/// stay in doubt until the keepers have said which `arrivals` were earlier. The stream's cursor stays where it is, so
/// further old events of the chain become gaps, too.
void topic_shell::tell_misdated(std::uint64_t token, subscription& s, stream& from,
                                const std::optional<topic_cursor>& arrivals) {
  for (const auto& chain : std::exchange(from.doubted, {})) {
    auto& skipped = from.too_old.at(chain);
    auto old = from.is_logged ? skipped.told : std::max(skipped.told, skipped.replayed);
    if (from.is_logged && skipped.told == 0) {
      if (!arrivals) from.doubted.insert(chain);
      old = arrivals && arrivals->since_ms != 0 ? arrivals->mark_of(chain) : skipped.last;
    }
    if (old >= skipped.last) continue;
    skipped.told = skipped.last;
    const bool is_in_place = from.is_logged && from.cursor.mark_of(chain) == 0;
    lose_logged(token, s, {from.cursor.topic, {chain, old + 1, skipped.last}, gap_reason::misdated}, is_in_place);
  }
}

/// Tells of the events that were skipped for their dates, although they were published after the subscription began.
/// Unlike the keepers, the publisher's node knows the true dates, if it has seen the correction.
/// If later events of their chain were delivered, the gap comes late and leaves the cursor alone.
void topic_shell::take_correction(std::uint64_t token, subscription& s, const topic_event& correction) {
  const auto& chain = correction.chain;
  auto& stream = s.streams.at(correction.topic);
  stream.doubted.erase(chain); // the correction says how old they are
  if (stream.cursor.since_ms == 0 || correction.published_ms < stream.cursor.since_ms + s.clock_steps_ms) return;
  const auto found = stream.too_old.extract(chain);
  const auto skipped = found ? found.mapped() : skipped_events{};
  const bool is_in_place = stream.cursor.mark_of(chain) == 0;
  const auto last = is_in_place ? correction.seq - 1 : skipped.last;
  stream.cursor.pass(chain, last);
  if (last > skipped.told)
    lose_logged(token, s, {correction.topic, {chain, skipped.told + 1, last}, gap_reason::misdated}, is_in_place);
}

void topic_shell::tell_gap(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_kept, bool is_missed) {
  if (s.request.takes_notices) enqueue(token, s, delivery_of_notice(gap.topic, {{}, gap, is_missed}, is_kept));
  if (!is_missed) return;
  if (s.request.on_gap) {
    send_events(); // those before it
    s.request.on_gap(events_in(gap.lost));
  }
  if (s.request.takes_notices || s.listener) return;
  s.missed += events_in(gap.lost);
  if (s.waiting) fetchable_.insert(token);
}

/// A listener answers when it has handled the events of a log, or a window of others. Only then does it get more.
void topic_shell::send_events() {
  for (auto& [token, events] : std::exchange(to_listeners_, {})) {
    const auto i = subscriptions_.find(token);
    if (i == subscriptions_.end()) continue;
    auto& s = i->second;
    if (paces_listeners())
      for (const auto& e : events) s.told_bytes += sizeof e + e.body.size();
    const bool is_window_full = s.told_bytes >= listener_window_bytes || !s.events.empty();
    if (!is_window_full && std::ranges::none_of(events, &topic_delivery::is_kept)) {
      compat::tell(self_, s.listener, std::move(events));
      continue;
    }
    ++s.unanswered;
    s.told_bytes = 0;
    compat::request(self_, s.listener, caf::infinite, std::move(events))
        .then([this, token = token] { continue_listener(token); },
              [this, token = token](const caf::error&) { continue_listener(token); });
  }
  for (const auto token : std::exchange(fetchable_, {}))
    if (const auto i = subscriptions_.find(token); i != subscriptions_.end()) answer_fetch(token, i->second);
}

/// Passes on the events that have waited for a listener's answer.
void topic_shell::continue_listener(std::uint64_t token) {
  const auto i = subscriptions_.find(token);
  if (i == subscriptions_.end() || --i->second.unanswered != 0) return;
  auto& s = i->second;
  if (s.missed != 0) {
    core_->services->log(log_level::warning, "events_missed",
                         {{"topic", to_short_string(s.request.topic)}, {"count", std::to_string(s.missed)}});
    if (s.request.on_gap) s.request.on_gap(s.missed);
  }
  for (auto& item : take_fetched(token, s, UINT32_MAX).events) to_listeners_[token].push_back(std::move(item));
  send_events();
  readable_.insert(token);
  finish_burst();
}

caf::result<topic_fetch> topic_shell::fetch(std::uint64_t token, std::uint32_t count, std::uint32_t wait_ms) {
  const auto i = subscriptions_.find(token);
  if (i == subscriptions_.end() || i->second.listener)
    return to_caf(error{errc::not_found, "no such subscription (any more): subscribe again"});
  auto& s = i->second;
  if (s.events.empty() && machine().is_removed(s.request.topic)) return to_caf(available(s.request.topic).error());
  s.fetched_ms = now();
  if (std::exchange(s.is_starved, false)) {
    readable_.insert(token);
    finish_burst();
  }
  if (s.waiting) std::exchange(s.waiting, std::nullopt)->deliver(topic_fetch{}); // it was replaced
  if (!s.events.empty() || s.missed != 0 || wait_ms == 0) return take_fetched(token, s, count);
  s.waiting = self_->make_response_promise<topic_fetch>();
  s.wanted = count;
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{wait_ms}, wait_over_atom_v, token, ++s.round);
  return *s.waiting;
}

/// Answers the caller that waits for events, if there is one.
void topic_shell::answer_fetch(std::uint64_t token, subscription& s) {
  if (s.waiting) std::exchange(s.waiting, std::nullopt)->deliver(take_fetched(token, s, s.wanted));
}

topic_fetch topic_shell::take_fetched(std::uint64_t token, subscription& s, std::uint32_t count) {
  topic_fetch result;
  result.missed = std::exchange(s.missed, 0);
  for (const auto& [place, range] : std::exchange(s.dropped, {}))
    result.events.push_back(
        delivery_of_notice(place.first, {{}, topic_gap{place.first, range, gap_reason::too_slow}, true}, false));
  for (std::size_t bytes = 0; !s.events.empty() && count > 0 && bytes < topic_answer_bytes_max;) {
    auto item = dequeue(s, s.events.begin());
    if (item.notice && item.notice->is_missed) result.missed += events_in(item.notice->gap->lost);
    if (!item.notice || item.notice->gap) --count;
    bytes += item.body.size() + (s.listener ? sizeof item : 0);
    result.events.push_back(std::move(item));
  }
  s.fetched_ms = now();
  if (!result.events.empty()) { // there is room again
    readable_.insert(token);
    finish_burst();
  }
  return result;
}

void topic_shell::let_idle_go() {
  if (now() < idle_check_ms_) return;
  idle_check_ms_ = UINT64_MAX;
  std::vector<std::uint64_t> idle;
  for (auto& [token, s] : subscriptions_) {
    if (s.listener) continue;
    const bool is_held = !s.request.holder.expired();
    if (is_held) s.held_ms = now();
    const auto used_ms = s.waiting ? now() : std::max(s.fetched_ms, s.held_ms);
    const auto end_ms = used_ms + (is_held ? holder_check_ms : topic_fetch_idle_ms);
    if (end_ms <= now())
      idle.push_back(token);
    else
      idle_check_ms_ = std::min(idle_check_ms_, std::max(end_ms, now() + topic_idle_survey_ms));
  }
  for (const auto token : idle) unsubscribe(token);
}

} // namespace hanse
