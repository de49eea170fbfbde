// Publishes what this node and its engines send to a topic. An engine that the topic lists publishes in its own name,
// with its key from the router. Others publish in the name of their node. See topic_shell.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/domains/history/event_content.hpp"

#include <algorithm>

namespace hanse {

namespace {

bool needs_capability(const shared_bytes& body) {
  return body.size() > event_body_max && body.size() <= event_content_max;
}

} // namespace

/// Publishes a plain message to a topic. An ask gets an empty reply when the event is on its way, or else the error. A
/// durable engine forgets its event at that reply, so a reliable ask waits until the event would outlive a crash.
void topic_shell::publishing::take_message(inbound& in) {
  auto& m = in.message;
  const auto topic = m.destination;
  publication p{m.source, std::exchange(m.body, {}), event_mode::causal, {}};
  p.needs_receipt = in.needs_outcome;
  p.position = in.position;
  if (m.kind == message_kind::ask)
    p.done = [this, request = std::move(m)](const expected<unit>& published) {
      const auto& self = shell_.core_->services->self;
      std::vector<post> answer;
      answer.push_back(published ? reply_to(self, request, shared_bytes{*encode_body()})
                                 : refusal_of(self, request, published.error()));
      compat::send(shell_.self_, shell_.core_->router, std::move(answer));
    };
  if (in.peer != shell_.core_->services->self)
    return finish(p, error{errc::permission_denied, "a topic is published to at the publisher's own node"});
  publish(topic, std::move(p));
}

/// Answers when the last event has its outcome, with the first error.
void topic_shell::publishing::publish_all(topic_publication p, done_function done) {
  const auto source = p.source ? p.source : shell_.core_->services->self;
  if (p.more.empty() && !p.published) return publish(p.topic, {source, std::move(p.body), p.mode, std::move(done)});
  struct batch {
    done_function done;
    std::shared_ptr<std::size_t> published;
    std::size_t open = 0;
    expected<unit> outcome = ok();
  };
  const auto b = std::make_shared<batch>(batch{std::move(done), p.published, p.more.size() + 1});
  const auto count = [b](const expected<unit>& outcome) {
    if (b->outcome) b->outcome = outcome;
    if (outcome && b->published) ++*b->published;
    if (--b->open == 0 && b->done) b->done(b->outcome);
  };
  const auto has_failed = std::make_shared<bool>(false);
  p.more.insert(p.more.begin(), std::move(p.body));
  for (auto& body : p.more)
    publish(p.topic,
            {.source = source, .body = std::move(body), .mode = p.mode, .done = count, .has_failed = has_failed});
}

void topic_shell::publishing::finish(const publication& p, const expected<unit>& outcome) {
  if (!outcome && !(p.has_failed && std::exchange(*p.has_failed, true)))
    shell_.refuse("event_refused", p.source, outcome.error());
  if (p.done) p.done(outcome);
}

void topic_shell::publishing::publish(const identity& topic, publication p) {
  const auto* advert = shell_.machine().find(topic);
  if (!advert) return finish(p, error{errc::not_found, "no topic of that identity is known here"});
  if (p.has_failed && *p.has_failed) return finish(p, error{errc::cancelled, "an earlier event was refused"});
  const auto domain = advert->value.domain;
  if (!early_.empty() || is_early(domain, topic)) return await_domains(topic, std::move(p));
  if (auto can = shell_.available(topic); !can) return finish(p, can);
  const auto& self = shell_.core_->services->self;
  const publisher_key key{topic, std::ranges::binary_search(advert->value.publishers, p.source) ? p.source : self};
  if (!p.is_content && is_event_content(p.body.view()))
    return finish(p, error{errc::bad_value, "a body that begins like the capability of one"});
  if (auto waiting = held_.find(key); waiting != held_.end()) {
    const auto is_large = p.body.size() > event_body_max && waiting->second.size() >= topic_held_large_max;
    if (held_count_ >= topic_held_max || is_large)
      return finish(p, error{errc::queue_full, "events that wait for their engine"});
    ++held_count_;
    waiting->second.push_back(std::move(p));
    return;
  }
  if ((!publishers_.contains(key) || !shell_.machine().has_room_for(topic)) && !make_room_for(topic))
    return await_room(key, std::move(p));
  const auto known = publishers_.find(key);
  if (known != publishers_.end()) known->second.used_ms = shell_.now();
  if (known == publishers_.end() && key.second != self) return find_key(key, std::move(p));
  if (known == publishers_.end())
    if (auto ready = add_publisher(key, signer_with(*shell_.core_->key)); !ready) return finish(p, ready);
  if (p.mode != event_mode::unreliable && publish_in_log(key, domain, p)) return;
  if (shell_.blocks_ && needs_capability(p.body)) return put_body(key, domain, std::move(p));
  auto done = shell_.machine().publish(topic, key.second, p.body, p.mode, shell_.now());
  if (!done && done.code() == errc::queue_full) {
    shell_.flush();
    done = shell_.machine().publish(topic, key.second, p.body, p.mode, shell_.now());
  } else if (!done && done.code() == errc::not_found && known != publishers_.end()) {
    // This node has left the topic meanwhile, and may have joined it again.
    done = add_publisher(key, known->second.signer);
    if (done) return publish(topic, std::move(p));
  }
  if (done && p.mode != event_mode::unreliable) shell_.unlogged_.note(topic, key.second);
  if (!done || !p.needs_receipt) return finish(p, done);
  receipts_[key].awaited.push_back({std::move(p.done), shell_.now(), p.position.number != 0});
}

/// Returns false if the topic is not kept. A large body is only in the logs, so it ends with its event.
bool topic_shell::publishing::publish_in_log(const publisher_key& key, const identity& domain, publication& p) {
  const auto& [topic, publisher] = key;
  const auto log = shell_.logs_->touch_reviewed(topic);
  if (log && !*log) return false;
  const auto& secrets = shell_.settings_[domain].secrets;
  internal::large_body large{p.content};
  if (!secrets.empty()) large.secret = secrets.front();
  internal::log_publication logged{p.body, std::move(large), p.source, p.position, p.done};
  if (log && needs_capability(p.body)) {
    if (secrets.empty()) {
      await_secret(key, domain, std::move(p));
      return true;
    }
    logged.large.content = p.body;
    if (const auto capability = internal::capability_of(logged.large, eris_block_size::large))
      logged.body = shared_bytes{encode_event_content(*capability)};
  }
  const bool may_publish =
      shell_.machine().may_publish(topic, publisher) && !shell_.notes_[topic].forked.contains(publisher);
  const auto queued = !log           ? log.error()
                      : !may_publish ? expected<unit>{errc::permission_denied}
                                     : (*log)->publish(publishers_.at(key).signer, logged);
  if (!queued) finish(p, queued);
  return true;
}

void topic_shell::publishing::collect_receipts() {
  const auto now = shell_.now();
  topics_effects out;
  for (auto& [key, r] : receipts_) {
    if (now >= r.ask_ms) {
      shell_.machine().hand_over(key.first, now, out);
      r.ask_ms = now + topic_receipt_again_ms;
    }
    finish_received(key, r);
  }
  std::erase_if(receipts_, [](const auto& r) { return r.second.awaited.empty(); });
  if (!out.empty() || !receipts_.empty()) shell_.perform(std::move(out));
}

void topic_shell::publishing::finish_received(const publisher_key& key, receipts& r) {
  const auto progress = shell_.machine().progress_of(key.first, key.second);
  for (auto a = r.awaited.rbegin(); a != r.awaited.rend() && !a->seq; ++a) a->seq = progress.published;
  std::vector<done_function> unstored;
  const auto* advert = shell_.machine().find(key.first);
  for (; !r.awaited.empty(); r.awaited.pop_front()) {
    auto& first = r.awaited.front();
    const bool is_received = *first.seq <= progress.handed_over;
    if (!is_received && shell_.now() < first.since_ms + topic_receipt_ms) break;
    if (!is_received && !std::exchange(r.has_warned, true))
      shell_.core_->services->log(log_level::warning, "events_not_handed_over",
                                  {{"events", std::to_string(r.awaited.size())},
                                   {"reason", "no other node has confirmed them, so a crash of this one loses them"}});
    if (first.is_durable && advert && shell_.machine().may_miss_keepers(advert->value.domain))
      unstored.push_back(std::move(first.done));
    else
      first.done(ok());
  }
  if (!unstored.empty()) finish_when_stored(key.first, std::move(unstored));
}

/// A member that is out of touch may have a durable subscriber, and a durable engine forgets an event at its outcome.
void topic_shell::publishing::finish_when_stored(const identity& topic, std::vector<done_function> waiting) {
  shell_.unlogged_.save_events(topic);
  storing_ += waiting.size();
  compat::request(shell_.self_, shell_.core_->store, caf::infinite, write_atom_v, std::vector<record>{})
      .then(
          [this, waiting = std::move(waiting)] {
            storing_ -= waiting.size();
            for (const auto& done : waiting) done(ok());
          },
          [](const caf::error&) {}); // the store stops the node
}

std::optional<time_ms> topic_shell::publishing::next_timer() const {
  auto next = early_.empty() && placeless_.empty() ? std::nullopt : std::optional{early_ms_};
  for (const auto& [key, r] : receipts_) next = std::min(next.value_or(r.ask_ms), r.ask_ms);
  return next;
}

/// Right after a start, the topics have not heard of the node's domains yet, and would refuse every publisher. Right
/// after a join, they may not have heard that the topic is kept.
bool topic_shell::publishing::is_early(const identity& domain, const identity& topic) const {
  if (!shell_.settings_.contains(domain)) return !knows_domains_;
  return !shell_.machine().knows_keepers(domain, shell_.now()) && shell_.machine().keepings(topic).empty();
}

void topic_shell::publishing::release_early() {
  if (early_.empty() && placeless_.empty()) return;
  if (shell_.now() >= early_ms_) {
    early_ms_ = shell_.now() + topic_receipt_again_ms;
    publish_placed();
  }
  if (early_.empty()) return;
  const auto* advert = shell_.machine().find(early_.front().first);
  if (advert && is_early(advert->value.domain, advert->value.topic)) return;
  for (auto& [to, waiting] : std::exchange(early_, {})) publish(to, std::move(waiting));
}

/// A look at the domains takes two questions in a row, so it is over when two later questions have been answered.
void topic_shell::publishing::await_domains(const identity& topic, publication p) {
  if (early_.size() >= topic_held_max)
    return finish(p, error{errc::queue_full, "events that wait for the node's start"});
  early_.emplace_back(topic, std::move(p));
  if (early_.size() > 1 || knows_domains_) return;
  const auto after_question = [this](auto next) {
    compat::request(shell_.self_, shell_.domains_, caf::infinite, list_summaries_atom_v)
        .then([next](const std::vector<domain_report>&) { next(); }, [next](const caf::error&) { next(); });
  };
  shell_.look_at_domains();
  after_question([this, after_question] {
    after_question([this] {
      knows_domains_ = true;
      shell_.finish_burst();
    });
  });
}

void topic_shell::publishing::find_key(const publisher_key& key, publication first) {
  if (held_count_ >= topic_held_max) return finish(first, error{errc::queue_full, "events that wait for their engine"});
  ++held_count_;
  held_[key].push_back(std::move(first));
  compat::request(shell_.self_, shell_.core_->router, caf::infinite, get_engine_atom_v, key.second)
      .then(
          [this, key](const engine_entry& e) {
            publish_held(key, e.key ? add_publisher(key, signer_with(*e.key)) : expected<unit>{errc::not_found});
          },
          [this, key](const caf::error& why) { publish_held(key, to_hanse(why)); });
}

/// The capability of a large body depends on the domain's secret.
void topic_shell::publishing::await_secret(const publisher_key& key, const identity& domain, publication first) {
  ++held_count_;
  held_[key].push_back(std::move(first));
  shell_.ask_for_secret(domain, [this, key](const expected<unit>& known) { publish_held(key, known); });
}

/// Stores a large body as content, under the domain's secret, with which subscribers verify it. The publisher's later
/// events in this topic wait until it is stored.
void topic_shell::publishing::put_body(const publisher_key& key, const identity& domain, publication p) {
  held_[key];
  std::vector<bytes> content;
  content.push_back(to_bytes(p.body.view()));
  p.content = std::exchange(p.body, {});
  shell_.ask_for_secret(domain);
  compat::request(
      shell_.self_, shell_.blocks_, caf::infinite, put_atom_v,
      put_request{.domain = shell_.carrier_of(domain), .lease_ms = topic_content_lease_ms, .is_event = true},
      std::move(content))
      .then(
          [this, key, p](const content_kept& kept) mutable {
            p.body = shared_bytes{encode_event_content(kept.content)};
            p.is_content = true;
            auto& waiting = held_[key];
            waiting.insert(waiting.begin(), std::move(p));
            ++held_count_;
            publish_held(key, ok());
          },
          [this, key, p](const caf::error& why) mutable {
            finish(p, to_hanse(why));
            publish_held(key, ok());
          });
}

void topic_shell::publishing::publish_held(const publisher_key& key, const expected<unit>& ready) {
  auto node = held_.extract(key);
  if (!node) return;
  held_count_ -= node.mapped().size();
  for (auto& p : node.mapped()) {
    if (ready)
      publish(key.first, std::move(p));
    else
      finish(p, ready);
  }
  shell_.finish_burst();
}

std::shared_ptr<event_signer> topic_shell::publishing::signer_with(const key_pair& pair) const {
  return std::make_shared<key_event_signer>(pair, shell_.machine_->random);
}

expected<unit> topic_shell::publishing::add_publisher(const publisher_key& key, std::shared_ptr<event_signer> signer) {
  if (publishers_.size() >= topic_publishers_here_max && !publishers_.contains(key))
    return error{errc::table_full, "publishers at this node"};
  topics_effects out;
  auto done = shell_.machine().add_publisher(key.first, signer, shell_.next_epoch(), shell_.now(), out);
  shell_.machine().adopt(key.first, *shell_.core_->key, shell_.now(), out);
  shell_.perform(std::move(out));
  if (!done && done.code() != errc::already_exists) {
    publishers_.erase(key);
    return done;
  }
  shell_.logs_->review_later(key.first);
  publishers_.insert_or_assign(key, local_publisher{std::move(signer), shell_.now()});
  return ok();
}

} // namespace hanse
