// Reads history from the archive of an older node, for subscribers that want more events than the topic's nodes have in
// memory. domains/released/archive_reader.hpp makes the decisions.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/topic_archives.hpp"
#include "hanse/domains/history/event_content.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t topic_archive_asks = 8;          ///< nodes asked for an archive at once
constexpr std::uint32_t topic_archive_wait_ms = 2000;  ///< how long to wait for their answers
constexpr std::uint32_t topic_archive_get_ms = 20'000; ///< how long fetching a segment or a body may take
constexpr std::size_t topic_archive_losses_max = 3;    ///< missing segments before the rest is abandoned

topic_delivery delivery_of(topic_event&& e) {
  return {e.topic, e.chain.publisher, e.chain.epoch, e.seq, e.published_ms, true, std::move(e.body)};
}

} // namespace

void topic_shell::archives::expect_replay(std::uint64_t token, const identity& topic, std::uint32_t wanted) {
  if (!shell_.blocks_) return;
  auto& r = replays_[token];
  r.topic = topic;
  r.wanted = wanted;
}

bool topic_shell::archives::holds(std::uint64_t token, const topic_delivery& event) {
  const auto r = replays_.find(token);
  if (r == replays_.end()) return false;
  r->second.bytes += event.body.size();
  r->second.held.push_back(event);
  if (r->second.held.size() > topic_fetch_events_max || r->second.bytes > topic_fetch_bytes_max)
    end_replay(token); // continues without the rest of the history
  return true;
}

void topic_shell::archives::continue_replay_later(std::uint64_t token) {
  if (!replays_.contains(token)) return;
  internal::run_in(caf::strong_actor_ptr{shell_.self_->ctrl()}, [this, token] {
    continue_history(token);
    shell_.send_events();
  });
}

void topic_shell::archives::tick() {
  std::vector<std::uint64_t> late;
  for (const auto& [token, r] : replays_)
    if (r.answers_by != 0 && r.answers_by <= shell_.now()) late.push_back(token);
  for (const auto token : late)
    if (const auto r = replays_.find(token); r != replays_.end()) ask_archives(token, r->second);
}

time_ms topic_shell::archives::next_timer() const {
  time_ms next = UINT64_MAX;
  for (const auto& [token, r] : replays_)
    if (r.answers_by != 0) next = std::min(next, r.answers_by);
  return next;
}

/// An archive does not say which events it lacks, so the gap has no chain.
void topic_shell::archives::tell_loss(std::uint64_t token, const identity& topic, std::uint64_t count) {
  shell_.notes_[topic].lost += count;
  shell_.core_->services->log(log_level::warning, "topic_gap",
                              {{"topic", to_short_string(topic)}, {"events", std::to_string(count)}});
  shell_.tell_gap(token, shell_.subscriptions_.at(token), {topic, {{}, 1, count}});
}

/// Records where the multicast begins, for subscribers that will read earlier events from an archive.
void topic_shell::archives::note_first(const topic_deliver& d) {
  const auto& e = d.event;
  if (replays_.empty() || e.mode == event_mode::unreliable) return;
  for (const auto token : *d.to)
    if (const auto r = replays_.find(token); r != replays_.end() && !r->second.reader)
      r->second.first.try_emplace(e.chain, e.seq);
}

/// If the topic is joined, subscribers have the events that the nodes had in memory, and their replays can begin.
void topic_shell::archives::topic_is_joined(const identity& topic) {
  std::vector<std::uint64_t> waiting;
  for (const auto& [token, r] : replays_)
    if (r.topic == topic && !r.reader) waiting.push_back(token);
  if (waiting.empty()) return;
  const auto info = shell_.machine().info(topic);
  if (!info || !info->joined) return;
  for (const auto token : waiting)
    if (const auto r = replays_.find(token); r != replays_.end()) begin_replay(token, r->second);
}

void topic_shell::archives::begin_replay(std::uint64_t token, replay& r) {
  const auto info = shell_.machine().info(r.topic);
  for (const auto& node : info->nodes)
    if (shell_.machine().lacks_logs(r.topic, node)) r.to_ask.push_back(node);
  if (r.held.size() >= r.wanted || r.to_ask.empty()) return end_replay(token);
  auto watermarks = shell_.machine().marks(r.topic);
  for (auto& m : watermarks)
    if (const auto first = r.first.find(m.chain); first != r.first.end()) m.seq = first->second - 1;
  const auto may_publish = [this, topic = r.topic](const identity& publisher) {
    return shell_.machine().may_publish(topic, publisher) && !shell_.notes_[topic].forked.contains(publisher);
  };
  r.reader = std::make_unique<archive_reader>(r.topic, shell_.machine_->verifier, may_publish, r.wanted, r.held.size(),
                                              watermarks);
  r.domain = info->advert.value.domain;
  for (std::size_t i = r.to_ask.size(); i > 1; --i)
    std::swap(r.to_ask[i - 1], r.to_ask[shell_.machine_->random.below(i)]);
  ask_archives(token, r);
}

/// Asks a few nodes at a time, and reads when one of them has events.
void topic_shell::archives::ask_archives(std::uint64_t token, replay& r) {
  r.asked.clear();
  r.answers_by = 0;
  if (r.reader->offered() > 0 || r.to_ask.empty()) return read_on(token);
  const auto topic = r.topic;
  const archive_ask ask{r.wanted};
  r.answers_by = shell_.now() + topic_archive_wait_ms;
  topics_effects out;
  for (; !r.to_ask.empty() && r.asked.size() < topic_archive_asks; r.to_ask.pop_back()) {
    r.asked.insert(r.to_ask.back());
    shell_.machine().tell_archive(r.to_ask.back(), topic, encode(archive_message{ask}), out);
  }
  shell_.perform(std::move(out));
}

void topic_shell::archives::archive_told(const identity& topic, const identity& from, const archive_message& told) {
  std::vector<std::uint64_t> complete;
  bool was_asked = false;
  for (auto& [token, r] : replays_) {
    if (r.topic != topic || !r.asked.contains(from)) continue;
    was_asked = true;
    if (const auto* loss = std::get_if<archive_loss>(&told)) {
      r.reader->note(*loss);
      continue;
    }
    r.asked.erase(from);
    r.reader->offer(from, std::get<archive_answer>(told));
    if (r.asked.empty()) complete.push_back(token);
  }
  if (!was_asked) shell_.refuse("archive_answer_refused", from, {errc::permission_denied, "nobody here waits for it"});
  for (const auto token : complete)
    if (const auto r = replays_.find(token); r != replays_.end()) ask_archives(token, r->second);
}

/// Fetches the next segment, or finishes if there is none.
void topic_shell::archives::read_on(std::uint64_t token) {
  auto& r = replays_.at(token);
  const auto content = r.reader->next();
  if (!content) {
    std::ranges::move(r.reader->finish(), std::back_inserter(r.events));
    r.is_last = true;
    return continue_history(token);
  }
  get_bytes(token, r, *content, archive_segment_max, [this](replay& at, std::vector<bytes>& data) {
    if (data.size() != 1) { // finding this out takes long, so do not repeat it for every segment
      at.reader->lose();
      if (++at.losses == topic_archive_losses_max)
        while (at.reader->next()) at.reader->lose();
      return;
    }
    auto events = at.reader->take(shared_bytes{std::move(data.front())});
    if (events)
      std::ranges::move(*events, std::back_inserter(at.events));
    else
      shell_.refuse("archive_segment_refused", at.topic, events.error());
  });
}

/// Calls `then` with the bytes, or with nothing if they cannot be fetched.
void topic_shell::archives::get_bytes(std::uint64_t token, replay& r, const eris_capability& content,
                                      std::size_t size_max, bytes_function then) {
  get_request wanted_content{.domain = r.domain, .content = content, .size_max = size_max};
  if (const auto& from = r.reader->source(); from != shell_.core_->services->self)
    wanted_content.providers.push_back(from);
  r.waits = true;
  const auto go_on = [this, token, then = std::move(then)](std::vector<bytes>& data) {
    resume(token, [&](replay& at) { then(at, data); });
  };
  compat::request(shell_.self_, shell_.blocks_, std::chrono::milliseconds{topic_archive_get_ms}, load_atom_v,
                  std::move(wanted_content))
      .then([go_on](std::vector<bytes>& data) { go_on(data); },
            [this, go_on, topic = r.topic](const caf::error& why) {
              shell_.refuse("archive_content_lost", topic, to_hanse(why));
              std::vector<bytes> none;
              go_on(none);
            });
}

/// Continues a replay that has waited for something, unless it has ended meanwhile.
void topic_shell::archives::resume(std::uint64_t token, const std::function<void(replay& r)>& then) {
  const auto i = replays_.find(token);
  if (i == replays_.end()) return;
  i->second.waits = false;
  then(i->second);
  continue_history(token);
  shell_.send_events();
}

/// Hands over events as far as the subscriber takes them, then reads on.
void topic_shell::archives::continue_history(std::uint64_t token) {
  const auto i = replays_.find(token);
  if (i == replays_.end()) return;
  auto& r = i->second;
  if (r.waits || !send_history(token, r)) return;
  if (r.is_last) return end_replay(token);
  if (r.reader && r.answers_by == 0) read_on(token);
}

/// Returns false if there is more for later.
bool topic_shell::archives::send_history(std::uint64_t token, replay& r) {
  auto& s = shell_.subscriptions_.at(token);
  while (!r.events.empty()) {
    if (!s.listener && (s.events.size() >= topic_fetch_events_max / 2 || s.bytes >= topic_fetch_bytes_max / 2))
      return false; // until `fetch`
    if (is_event_content(r.events.front().body.view())) {
      if (shell_.to_listeners_.contains(token)) break; // hand these over first
      get_body(token, r);
      return false;
    }
    shell_.hand(token, s, delivery_of(std::move(r.events.front())));
    r.events.pop_front();
  }
  auto to_listener = shell_.to_listeners_.extract(token);
  if (!to_listener) return true;
  r.waits = true; // does not flood a slow actor: waits until it has taken these
  const auto go_on = [this, token] { resume(token, [](replay&) {}); };
  compat::request(shell_.self_, s.listener, caf::infinite, std::move(to_listener.mapped()))
      .then([go_on] { go_on(); }, [go_on](const caf::error&) { go_on(); });
  return false;
}

/// Fetches the body of the first event, which is content of its own.
void topic_shell::archives::get_body(std::uint64_t token, replay& r) {
  const auto content = decode_event_content(r.events.front().body.view());
  get_bytes(token, r, content ? *content : eris_capability{}, event_content_max,
            [this, token](replay& at, std::vector<bytes>& data) {
              if (data.size() == 1 && !is_event_content(data.front())) {
                at.events.front().body = shared_bytes{std::move(data.front())};
              } else {
                at.events.pop_front();
                tell_loss(token, at.topic, 1);
              }
            });
}

/// Outside of a domain, no history will come. So subscribers get the events that were held back for it.
void topic_shell::archives::end_replays_in(const identity& domain) {
  std::vector<std::uint64_t> holding;
  for (const auto& [token, r] : replays_)
    if (const auto* advert = shell_.machine().find(r.topic);
        advert && advert->value.domain == domain && !r.held.empty())
      holding.push_back(token);
  for (const auto token : holding) end_replay(token);
}

/// Ends a replay, and hands over the events that were held back meanwhile.
void topic_shell::archives::end_replay(std::uint64_t token) {
  auto node = replays_.extract(token);
  if (!node) return;
  auto& r = node.mapped();
  auto& s = shell_.subscriptions_.at(token);
  if (r.reader) {
    if (const auto missed = r.reader->missed() + r.events.size(); missed > 0) tell_loss(token, r.topic, missed);
    if (const auto refused = r.reader->stats().refused) {
      const error why{errc::permission_denied, "archived events that their publisher may not publish or did not sign"};
      shell_.core_->services->counters.drop(why.code, refused);
      shell_.core_->services->log(
          log_level::debug, "topic_drops",
          {{"topic", to_short_string(r.topic)}, {"count", std::to_string(refused)}, {"reason", to_string(why)}});
    }
  }
  for (auto& event : r.held) shell_.hand(token, s, std::move(event));
}

} // namespace hanse
