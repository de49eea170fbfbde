// Archives of the topics that this node keeps (domains/history/topic_archive.hpp). Their segments are stored in the
// domain's blocks, and the list of segments in the node's store. topic_history.cpp reads archives.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/topic_shell.hpp"

#include <bit>

namespace hanse {

void topic_shell::restore_archives(std::vector<record> records) {
  if (!blocks_) return;
  for (const auto& r : records) {
    const byte_view key{r.key};
    const auto topic = identity::decode_unchecked(key.first(std::min(key.size(), identity::size_bytes)));
    if (!topic) continue;
    auto& a = archives_.try_emplace(*topic, *topic).first->second;
    if (auto done = a.restore(key, r.value); !done) refuse("archive_not_restored", *topic, done.error());
  }
}

void topic_shell::archive(const topic_event& event, const parcel_place& where) {
  const auto a = archives_.find(event.topic);
  if (a == archives_.end()) return;
  archive_effects out;
  const auto lost = a->second.stats().lost;
  a->second.add(event, where, now(), out);
  if (const auto more = a->second.stats().lost; std::bit_width(more) > std::bit_width(lost)) // each time it doubles
    core_->services->log(log_level::warning, "topic_not_archived",
                         {{"topic", to_short_string(event.topic)},
                          {"events", std::to_string(more)},
                          {"reason", "they come faster than the publisher's share or the disk allows"}});
  perform(event.topic, std::move(out));
}

void topic_shell::perform(const identity& topic, archive_effects effects) {
  if (const auto a = archives_.find(topic); a != archives_.end())
    archives_due_ = std::min(archives_due_, a->second.next_timer().value_or(UINT64_MAX));
  for (auto& effect : effects) {
    if (auto* segment = std::get_if<archive_store>(&effect)) {
      put_segment(topic, std::move(*segment));
    } else if (auto* w = std::get_if<archive_write>(&effect)) {
      write(topic_archive_table, std::move(w->key), std::move(w->value));
    } else if (const auto& reply = std::get<archive_reply>(effect); reply.to != core_->services->self) {
      run([&](auto& out) { machine().tell_archive(reply.to, topic, reply.body, out); });
    } else if (const auto own = decode_archive_message(reply.body)) {
      archive_told(topic, reply.to, *own);
    }
  }
}

void topic_shell::put_segment(const identity& topic, archive_store segment) {
  const auto settle = [this, topic](const eris_capability* content) {
    const auto a = archives_.find(topic);
    if (a == archives_.end()) return; // no longer kept
    archive_effects out;
    if (content)
      a->second.stored(*content, now(), out);
    else
      a->second.refused(now(), out);
    perform(topic, std::move(out));
    send_events();
    schedule();
    quit_if_settled();
  };
  const auto* advert = machine().find(topic);
  std::vector<bytes> data;
  data.push_back(std::move(segment.segment));
  compat::request(self_, blocks_, std::chrono::milliseconds{topic_put_wait_ms}, put_atom_v,
                  put_request{.domain = advert ? advert->value.domain : identity{}, .lease_ms = segment.until - now()},
                  std::move(data))
      .then([settle](const content_kept& kept) { settle(&kept.content); },
            [this, topic, settle](const caf::error& why) {
              const auto reason = to_hanse(why);
              core_->services->counters.drop(reason.code);
              core_->services->log(log_level::warning, "topic_not_archived",
                                   {{"topic", to_short_string(topic)}, {"reason", to_string(reason)}});
              settle(nullptr);
            });
}

/// Ends an archive. Its blocks stay until their lease ends.
void topic_shell::end_archive(const identity& topic) {
  auto archive = archives_.extract(topic);
  if (!archive) return;
  archive_effects out;
  archive.mapped().forget(out);
  perform(topic, std::move(out));
}

void topic_shell::take_archive_body(const topic_archive_body& body, topics_effects& out) {
  auto message = decode_archive_message(body.body);
  if (!message) return refuse("archive_body_refused", body.from, message.error());
  if (!std::holds_alternative<archive_ask>(*message)) return archive_told(body.topic, body.from, *message);
  const auto a = archives_.find(body.topic);
  if (a == archives_.end())
    return machine().tell_archive(body.from, body.topic, encode(archive_message{archive_answer{}}), out);
  archive_effects effects;
  if (auto done = a->second.ask(body.from, std::get<archive_ask>(*message), now(), effects); !done)
    refuse("archive_body_refused", body.from, done.error());
  perform(body.topic, std::move(effects));
}

void topic_shell::tick_archives() {
  std::vector<std::pair<identity, archive_effects>> all;
  if (archives_due_ <= now()) {
    archives_due_ = UINT64_MAX;
    for (auto& [topic, a] : archives_)
      if (const auto due = a.next_timer().value_or(UINT64_MAX); due <= now())
        a.tick(now(), all.emplace_back(topic, archive_effects{}).second);
      else
        archives_due_ = std::min(archives_due_, due);
  }
  for (auto& [topic, effects] : all) perform(topic, std::move(effects));
  std::vector<std::uint64_t> late;
  for (const auto& [token, r] : replays_)
    if (r.answers_by != 0 && r.answers_by <= now()) late.push_back(token);
  for (const auto token : late)
    if (const auto r = replays_.find(token); r != replays_.end()) ask_archives(token, r->second);
  send_events();
}

std::optional<time_ms> topic_shell::next_archive_timer() const {
  std::optional<time_ms> next;
  const auto sooner = [&](time_ms at) { next = std::min(next.value_or(at), at); };
  if (archives_due_ != UINT64_MAX && !archives_.empty()) sooner(archives_due_);
  for (const auto& [token, r] : replays_)
    if (r.answers_by != 0) sooner(r.answers_by);
  return next;
}

/// Stops the actor as soon as another node has the events that were published here, and the archives are durable.
void topic_shell::stop() {
  flush();
  subscriptions_.clear();
  replays_.clear();
  hand_over(now() + topic_hand_over_ms);
}

void topic_shell::hand_over(time_ms until) {
  flush();
  std::uint64_t events = publishing_.waiting();
  run([&](auto& out) { events += machine().hand_over(now(), out); });
  if (events > 0 && now() < until) {
    self_->run_delayed(std::chrono::milliseconds{topic_hand_over_again_ms}, [this, until] { hand_over(until); });
    return;
  }
  if (events > 0)
    core_->services->log(log_level::warning, "events_not_handed_over",
                         {{"events", std::to_string(events)}, {"reason", "no other node has confirmed them"}});
  stopping_ = true;
  for (auto& [topic, a] : archives_) {
    archive_effects out;
    a.seal(now(), out);
    perform(topic, std::move(out));
  }
  quit_if_settled();
}

void topic_shell::quit_if_settled() {
  if (!stopping_) return;
  for (const auto& [topic, a] : archives_)
    if (!a.settled()) return;
  self_->quit();
}

} // namespace hanse
