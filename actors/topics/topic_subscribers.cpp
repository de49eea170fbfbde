// The subscribers of topics on this node: actors, and clients that fetch events, such as the control socket. A log is
// read only when the subscriber has room. topic_queues.cpp has the events that wait.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/event_content.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// After so many bytes, a paced listener must answer before it gets more. Smaller: more round trips.
constexpr std::size_t listener_window_bytes = topic_answer_bytes_max / 2;

/// How often the node looks whether the holder of a subscription is alive.
constexpr time_ms holder_check_ms = topic_fetch_idle_ms / 4;

topic_delivery delivery_of_notice(const identity& topic, topic_notice notice) {
  return {topic, {}, 0, 0, 0, false, {}, true, std::make_shared<const topic_notice>(std::move(notice))};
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
  if (wish.cursor && wish.cursor->since_ms != 0 && wish.cursor->marks.empty()) { // it has not got its start
    wish.began_ms = std::exchange(wish.cursor, std::nullopt)->since_ms;
    wish.history = 0;
  }
  const auto token = ++last_token_;
  auto& s = subscriptions_[token];
  if (auto from = std::exchange(wish.cursor, std::nullopt))
    s.streams[wish.topic] = {.cursor = *from,
                             .has_start = true,
                             .is_resumed = true,
                             .fold_at = from->marks.size() + internal::unfolded_chains_min};
  s.request = wish;
  s.fetched_ms = now();
  s.began_ms = wish.began_ms != 0 ? std::min(wish.began_ms, now()) : now();
  if (wish.listener) s.listener = caf::actor_cast<topic_listener_actor>(wish.listener);
  if (wish.is_busy && s.listener) {
    enqueue(token, s, delivery_of_notice(wish.topic, {}));
    send_events();
  }
  topics_effects out;
  auto done = wish.topic ? machine().subscribe(wish.topic, token, now(), out)
                         : machine().subscribe_tag(wish.domain, wish.tag, token, now(), out);
  for (const auto& [domain, settings] : settings_)
    if (done && !wish.topic && domain != wish.domain && settings.carrier == wish.domain)
      done = machine().subscribe_tag(domain, wish.tag, token, now(), out);
  if (!done) {
    subscriptions_.erase(token);
    return done.error();
  }
  if (!s.streams.empty()) hand_unread(token, s, s.streams.at(wish.topic));
  if (wish.engine) logs().automatic().note_subscription(wish.topic, wish.engine, now());
  machine().adopt(wish.topic, *core_->key, now(), out);
  perform(std::move(out));
  if (const auto log = logs().touch_reviewed(wish.topic, now()); !log) {
    unsubscribe(token);
    return log.error();
  }
  perform(logs_.take_effects()); // an automatic keeping is stored before the subscriber hears of its subscription
  send_events();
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
  if (s.request.engine) logs().automatic().survey_soon(now());
  if (s.waiting) s.waiting->deliver(topic_fetch{});
  while (!s.events.empty()) dequeue(s, s.events.begin());
  to_listeners_.erase(token);
  fetchable_.erase(token);
  run([&](auto& out) { machine().unsubscribe(token, now(), out); });
  finish_burst();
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

/// Queues an unreliable event for its subscribers. `send_events` sends it.
void topic_shell::deliver(topic_deliver d) {
  const auto& e = d.event;
  if (is_event_content(e.body.view())) return fetch_body(std::move(d));
  note_hosts(e);
  for (const auto token : *d.to)
    if (const auto s = subscriptions_.find(token); s != subscriptions_.end())
      hand(token, s->second, {e.topic, e.chain.publisher, e.chain.epoch, e.seq, e.published_ms, false, e.body});
}

/// Passes on the events that an earlier release has saved for a subscriber that resumes.
void topic_shell::hand_unread(std::uint64_t token, subscription& s, stream& from) {
  for (auto& event : unlogged_.unread_of(from.cursor.topic)) {
    const chain_key chain{event.publisher, event.epoch};
    if (from.cursor.folded.count != 0 || from.cursor.covers(chain, event.seq, event.published_ms)) continue;
    if (const auto mark = from.cursor.mark_of(chain); mark != 0 && mark + 1 < event.seq)
      tell_gap(token, s, {event.topic, {chain, mark + 1, event.seq - 1}, gap_reason::expired}, true);
    from.cursor.pass(chain, event.seq);
    hand(token, s, std::move(event));
  }
}

/// Reads one batch for each subscriber that has room, so that none of them holds up the actor.
void topic_shell::read_logs() {
  for (const auto token : std::exchange(readable_, {})) {
    const auto found = subscriptions_.find(token);
    if (found == subscriptions_.end() || found->second.unanswered != 0) continue;
    auto& s = found->second;
    for (auto& [topic, stream] : s.streams) {
      if (const auto* open = logs_.find(topic); open == nullptr || !open->has_subscriber(token)) continue;
      const auto bytes_max = room_to_read(s);
      if (bytes_max == 0) break;
      auto& log = *logs().touch(topic);
      auto batch = log.read(token, bytes_max, now());
      if (batch.start) {
        stream.cursor = *std::move(batch.start);
        stream.has_start = true;
        tell_cursor(token, s, stream, log);
      }
      for (const auto& entry : batch.entries) {
        hand(token, s, stream, *entry);
        if (!s.request.engine && stream.cursor.marks.size() >= stream.fold_at) tell_cursor(token, s, stream, log);
      }
      if (batch.start || !batch.entries.empty()) readable_.insert(token);
    }
  }
  send_events();
}

/// A durable engine stores its cursor by chains, so it needs no small one.
void topic_shell::tell_cursor(std::uint64_t token, subscription& s, stream& from, const internal::kept_topic& log) {
  from.fold_at = from.cursor.marks.size() + internal::unfolded_chains_min;
  if (s.request.takes_notices)
    enqueue(token, s,
            delivery_of_notice(from.cursor.topic, {s.request.engine ? from.cursor : log.folded(from.cursor)}));
}

/// The entry may begin with events that the subscriber has had.
void topic_shell::hand(std::uint64_t token, subscription& s, stream& from, const internal::log_entry& entry) {
  auto& cursor = from.cursor;
  const auto& topic = cursor.topic;
  const auto& [chain, first, last] = entry.range;
  const auto date_ms = entry.gap ? entry.gap_ms : entry.events.back().published_ms;
  if (cursor.covers(chain, last, date_ms)) return;
  const auto mark = cursor.mark_of(chain);
  if (entry.gap || notes_[topic].forked.contains(chain.publisher) ||
      machine().is_uninvited(topic, token, chain.publisher)) {
    const auto reason = internal::reported_reason(entry.gap.value_or(gap_reason::refused));
    const bool was_gone_before = mark == 0 && !from.is_resumed && reason == gap_reason::expired && date_ms < s.began_ms;
    tell_gap(token, s, {topic, {chain, std::max(first, mark + 1), last}, reason}, !was_gone_before);
  } else {
    note_hosts(entry.events.front());
    for (const auto& e : entry.events)
      if (e.mode != event_mode::join && (mark == 0 ? e.published_ms >= cursor.since_ms : e.seq > mark))
        hand(token, s, {topic, chain.publisher, chain.epoch, e.seq, e.published_ms, true, e.body, true});
  }
  cursor.pass(chain, last);
}

/// The event of a banned publisher still travels on and enters the log, because a ban is only this node's opinion.
void topic_shell::hand(std::uint64_t token, subscription& s, topic_delivery event) {
  const auto& bans = core_->services->bans;
  if (s.request.checks_bans || bans.empty() || !bans.covers(event.publisher, core_->hosts_of(event.publisher)))
    return enqueue(token, s, std::move(event));
  refuse("event_refused", event.publisher, {errc::untrusted, "this node has banned the publisher"});
  const topic_gap gap{event.topic, {{event.publisher, event.epoch}, event.seq, event.seq}, gap_reason::refused};
  if (event.is_causal) tell_gap(token, s, gap, false);
}

void topic_shell::tell_gap(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_missed) {
  for (auto* observer : core_->services->observers()) observer->tells_subscriber(gap);
  if (s.request.takes_notices) enqueue(token, s, delivery_of_notice(gap.topic, {{}, gap, is_missed}));
  if (!is_missed) return;
  notes_[gap.topic].lost += events_in(gap.lost);
  core_->services->log(log_level::warning, "topic_gap",
                       {{"topic", to_short_string(gap.topic)},
                        {"publisher", to_short_string(gap.lost.chain.publisher)},
                        {"events", std::to_string(events_in(gap.lost))},
                        {"reason", std::string{to_string(gap.reason)}}});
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
