// Publishes what this node and its engines send to a topic. An engine that the topic lists publishes in its own name,
// with its key from the router. Others publish in the name of their node. See topic_shell.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/event_content.hpp"

#include <algorithm>

namespace hanse {

namespace {

bool needs_capability(const shared_bytes& body) {
  return body.size() > event_body_max && body.size() <= event_content_max;
}

} // namespace

/// Publishes a plain message to a topic. An ask gets an empty reply when the log has confirmed the event, or else the
/// error.
void topic_shell::publishing::take_message(inbound& in) {
  auto& m = in.message;
  const auto topic = m.destination;
  publication p{m.source, std::exchange(m.body, {}), event_mode::causal, {}};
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
  if (!early_.empty() || is_early(topic, p)) return await_domains(topic, std::move(p));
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
  if (!publishers_.contains(key) || !shell_.machine().has_publisher(topic, key.second)) {
    make_room_for(topic);
    const auto known = publishers_.find(key); // if so, this node has left the topic's domain and come back
    if (known == publishers_.end() && key.second != self) return find_key(key, std::move(p));
    const auto signer = known != publishers_.end() ? known->second.signer : signer_with(*shell_.core_->key);
    if (const auto ready = add_publisher(key, signer); !ready) return finish(p, ready);
  }
  publishers_.at(key).used_ms = shell_.now();
  if (p.mode == event_mode::unreliable) return publish_unreliable(key, domain, std::move(p));
  publish_in_log(key, domain, std::move(p));
}

void topic_shell::publishing::publish_unreliable(const publisher_key& key, const identity& domain, publication p) {
  if (shell_.blocks_ && needs_capability(p.body)) return put_body(key, domain, std::move(p));
  auto& machine = shell_.machine();
  auto done = machine.publish_unreliable(key.first, key.second, p.body);
  if (done.code() == errc::queue_full) {
    shell_.run([&](auto& out) { machine.flush(shell_.now(), out); });
    done = machine.publish_unreliable(key.first, key.second, p.body);
  }
  finish(p, done);
}

/// A large body is only in the logs, so it ends with its event.
void topic_shell::publishing::publish_in_log(const publisher_key& key, const identity& domain, publication p) {
  const auto& [topic, publisher] = key;
  if (!shell_.machine().may_publish(topic, publisher) || shell_.notes_[topic].forked.contains(publisher))
    return finish(p, errc::permission_denied);
  const auto signer = publishers_.at(key).signer;
  internal::log_publication logged{p.body, {}, p.source, p.position, p.done};
  if (needs_capability(p.body)) {
    const auto& secrets = shell_.settings_[domain].secrets;
    if (secrets.empty()) return await_secret(key, domain, std::move(p));
    logged.large = {p.body, secrets.front()};
    if (const auto capability = internal::capability_of(logged.large, eris_block_size::large))
      logged.body = shared_bytes{encode_event_content(*capability)};
  }
  const auto log = shell_.logs().touch_opened(topic, shell_.now());
  if (const auto queued = log ? (*log)->publish(signer, logged) : log.error(); !queued) finish(p, queued);
}

/// Right after a start, the topics have not heard of the node's domains yet, and would refuse every publisher. An event
/// that this node's disk will not have also waits for the first member, which may tell of a replica.
bool topic_shell::publishing::is_early(const identity& topic, const publication& p) const {
  const auto& machine = shell_.machine();
  const auto* advert = machine.find(topic);
  if (advert == nullptr) return false;
  if (!shell_.settings_.contains(advert->value.domain)) return !knows_domains_;
  if (shell_.memory_.outlives_node && p.mode != event_mode::unreliable) return false;
  return !machine.knows_keepers(advert->value.domain, shell_.now()) && machine.keepings(topic).empty();
}

void topic_shell::publishing::release_early() {
  if (early_.empty()) return;
  early_ms_ = shell_.now() + topic_early_again_ms;
  if (is_early(early_.front().first, early_.front().second)) return;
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
  shell_.logs().review_later(key.first);
  publishers_.insert_or_assign(key, local_publisher{std::move(signer), shell_.now()});
  return ok();
}

} // namespace hanse
