// The operations of a topic's handle.
#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/durable/internal/turn_orders.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/parts/internal/operation.hpp"
#include "hanse/protocols/topics/named_topic.hpp"

namespace hanse::internal {

struct topic_state {
  std::shared_ptr<part_owner> parts;
  identity id, domain;
  error refusal; ///< why there is no such topic
  bytes advert;  ///< of a name-only topic
  std::atomic<time_ms> renewed_ms = 0;
};

namespace {

/// Keeps the node from forgetting a name-only topic that the caller is about to use, or brings the topic back.
void renew(topic_state& topic) {
  const auto now = topic.parts->core().services->now_ms();
  if (topic.advert.empty() || now < topic.renewed_ms + topic_advert_lease_ms / 2) return;
  compat::anon_send(topic.parts->actors().topics, claim_atom_v, std::vector<bytes>{topic.advert});
  topic.renewed_ms = now;
}

/// Continues when this node takes part in the topic: it gets the events of other nodes, and they get its own.
void await_joined(const operation& op, const identity& topic, const std::function<void()>& then) {
  op.ask<std::vector<topic_report>>(op.actors().topics, std::tuple{list_atom_v, topic}, [=](const auto& found) {
    if (!found.empty() && found.front().why.code != errc::none) return op.fail(found.front().why);
    if (!found.empty() && found.front().info.joined) return then();
    const auto* missing = found.empty()              ? "no member has told this node of the topic"
                          : !found.front().in_domain ? "this node is no member of the topic's domain"
                                                     : "no node of the topic has answered";
    op.retry(operation_timeout_ms, {errc::timed_out, missing}, [=] { await_joined(op, topic, then); });
  });
}

/// Like `await_joined`, but warns at the timeout and goes on waiting until the subscriber has ended.
void await_joined_patiently(const operation& op, const identity& topic,
                            const std::shared_ptr<std::atomic<bool>>& has_ended, const std::function<void()>& then,
                            bool has_warned = false) {
  auto attempt = op;
  attempt.fail = [=](const error& why) {
    if (why.code != errc::timed_out || *has_ended) return op.fail(why);
    if (!has_warned)
      op.core().services->log(log_level::warning, "subscription_waits",
                              {{"topic", to_short_string(topic)}, {"reason", why.detail}});
    op.self->run_delayed(std::chrono::seconds{1}, [=] { await_joined_patiently(op, topic, has_ended, then, true); });
  };
  await_joined(attempt, topic, then);
}

/// Adds the subscriber, and finishes when the node takes part in the topic. `forget` is what a cancellation does, too.
void add_subscriber(const operation& op, const subscribe_request& request, const caf::strong_actor_ptr& subscriber,
                    const std::function<void()>& forget, bool is_patient, const finish<subscription>& done) {
  op.ask<std::uint64_t>(op.actors().topics, std::tuple{add_subscriber_atom_v, request},
                        [op, subscriber, done, forget, is_patient, topic = request.topic](auto token) {
                          const auto unsubscribe = [topics = op.actors().topics, token] {
                            compat::anon_send(topics, remove_subscriber_atom_v, token);
                          };
                          const auto has_ended = std::make_shared<std::atomic<bool>>(false);
                          const auto unwatch = op.parts->subscribers().add(subscriber, token, [unsubscribe, has_ended] {
                            *has_ended = true;
                            unsubscribe();
                          });
                          const subscription made{[unsubscribe, unwatch] {
                            unwatch();
                            unsubscribe();
                          }};
                          auto joining = op;
                          joining.fail = [op, made](const error& why) {
                            made.cancel();
                            op.fail(why);
                          };
                          const auto joined = [done, made, forget] {
                            done(!forget ? made : subscription{[made, forget] {
                              made.cancel();
                              forget();
                            }});
                          };
                          if (is_patient) return await_joined_patiently(joining, topic, has_ended, joined);
                          await_joined(joining, topic, joined);
                        });
}

/// Returns what the gateway does after each item, for a subscriber that wants its gaps or its cursor.
std::function<void(const topic_delivery&)> follower_of(const caf::strong_actor_ptr& subscriber, topic_cursor first,
                                                       subscribe_options options) {
  struct follower {
    topic_cursor cursor;
    subscribe_options options;

    void take(const topic_delivery& item) {
      const auto* gap = item.notice && item.notice->gap ? &*item.notice->gap : nullptr;
      if (item.notice && item.notice->start) cursor = *item.notice->start;
      if (gap) cursor.pass(gap->lost.chain, gap->lost.last);
      if (item.is_causal) cursor.pass({item.publisher, item.epoch}, item.seq);
      if (gap && options.on_lost) options.on_lost(*gap);
      if (options.on_cursor) options.on_cursor(cursor);
    }
  };
  return [subscriber,
          f = std::make_shared<follower>(follower{std::move(first), std::move(options)})](const topic_delivery& item) {
    if (item.notice || f->options.on_cursor) run_in(subscriber, [f, item] { f->take(item); });
  };
}

template <class T, class Mode>
auto perform_on_topic(const Mode& mode, const std::shared_ptr<topic_state>& topic, first_step<T> step) {
  renew(*topic);
  return perform<T>(mode, topic->parts, [topic, step = std::move(step)](const operation& op, const finish<T>& done) {
    if (topic->refusal.code != errc::none) return op.fail(topic->refusal);
    step(op, done);
  });
}

} // namespace

std::shared_ptr<topic_state> open_topic(const domain_state& domain, const identity& id) {
  auto topic = std::make_shared<topic_state>();
  topic->parts = domain.parts;
  topic->id = id;
  topic->domain = domain.id;
  return topic;
}

std::shared_ptr<topic_state> open_topic(const domain_state& domain, const std::string& name) {
  const auto advert = named_topic(domain.origin, name);
  auto topic = open_topic(domain, advert ? advert->value.topic : identity{});
  if (!advert) {
    topic->refusal = advert.error();
    return topic;
  }
  topic->advert = advert->wire;
  topic->renewed_ms = domain.parts->core().services->now_ms();
  compat::anon_send(domain.parts->actors().topics, learn_atom_v, std::vector<bytes>{advert->wire});
  return topic;
}

template <class Mode>
const identity& untyped_topic<Mode>::id() const noexcept {
  return state_->id;
}

template <class Mode>
caf::actor_system& untyped_topic<Mode>::system() const noexcept {
  return state_->parts->core().system;
}

template <class Mode>
auto untyped_topic<Mode>::keep(bool wanted, bool force) const -> result<unit> {
  return perform_on_topic<unit>(
      mode_, state_, [topic = id(), wanted, force](const operation& op, const finish<unit>& done) {
        op.ask<void>(op.actors().topics, std::tuple{keep_topic_atom_v, topic, wanted, force}, [=] {
          if (!wanted) return done({});
          await_joined(op, topic, [done] { done({}); });
        });
      });
}

template <class Mode>
auto untyped_topic<Mode>::keep(const topic_retention& retention) const -> result<unit> {
  return perform_on_topic<unit>(
      mode_, state_, [topic = id(), retention](const operation& op, const finish<unit>& done) {
        op.ask<void>(op.actors().topics, std::tuple{keep_topic_atom_v, topic, retention.age_ms, retention.size_bytes},
                     [=] { await_joined(op, topic, [done] { done({}); }); });
      });
}

template <class Mode>
auto untyped_topic<Mode>::publish_body(expected<bytes> body) const -> result<unit> {
  topic_publication event{id(), {}, body ? shared_bytes{std::move(*body)} : shared_bytes{}};
  if constexpr (std::is_same_v<Mode, non_blocking>) event.source = caller_of(mode_.self.lock(), mode_.self.lock()).id;
  const auto refusal = body ? state_->refusal : body.error();
  if constexpr (std::is_same_v<Mode, non_blocking>)
    if (auto* turn = current_turn(); turn && refusal.code == errc::none) {
      renew(*state_);
      return order_in_turn(*turn, mode_.self.lock(), id(), actors_protocol(), event.body);
    }
  return perform_on_topic<unit>(mode_, state_, [event, refusal](const operation& op, const finish<unit>& done) {
    if (refusal.code != errc::none) return op.fail(refusal);
    op.ask<void>(op.actors().topics, std::tuple{publish_atom_v, event}, [done] { done({}); });
  });
}

template <class Mode>
auto untyped_topic<Mode>::subscribe_actor(const caf::strong_actor_ptr& subscriber,
                                          std::span<const handler_types> handlers, subscribe_options options) const
    -> result<subscription> {
  subscribe_request request{.topic = id(),
                            .history = options.history,
                            .cursor = options.cursor,
                            .keeper_timeout_ms = options.keeper_timeout_ms,
                            .wait_for_replicas = options.wait_for_replicas};
  if (options.on_gap) // at most one call waits in the mailbox of a slow subscriber
    request.on_gap = [subscriber, on_gap = options.on_gap,
                      untold = std::make_shared<std::atomic<std::uint64_t>>(0)](std::uint64_t missed) {
      if (untold->fetch_add(missed) == 0) run_in(subscriber, [on_gap, untold] { on_gap(untold->exchange(0)); });
    };
  const auto refusal = subscriber ? state_->refusal : error{errc::bad_value, "the subscriber is an empty handle"};
  std::function<void()> forget;
  if (auto* turn = current_turn(); turn && refusal.code == errc::none) {
    forget = subscribe_in_turn(*turn, subscriber, request, [options](const topic_notice& notice) {
      if (options.on_gap && notice.is_missed) options.on_gap(notice.gap->lost.last - notice.gap->lost.first + 1);
      if (options.on_lost) options.on_lost(*notice.gap);
    });
    if (forget) turn->event_handlers[id()] = handlers;
  }
  std::function<void(const topic_delivery&)> follower;
  if (!request.listener && (options.on_lost || options.on_cursor)) {
    const topic_cursor first{id(), options.history > 0 ? 0 : state_->parts->core().services->now_ms()};
    request.takes_notices = true;
    follower = follower_of(subscriber, options.cursor.value_or(first), options);
  }
  // A durable engine subscribes only when it starts, so a timeout in a split would leave it deaf.
  const bool is_patient = forget && std::is_same_v<Mode, non_blocking>;
  const auto step = [=](const operation& op, const finish<subscription>& done) {
    if (refusal.code != errc::none) return op.fail(refusal);
    auto complete = request;
    if (!complete.listener) complete.listener = make_event_gateway(op.core(), subscriber, handlers, follower);
    add_subscriber(op, complete, subscriber, forget, is_patient, done);
  };
  return perform_on_topic<subscription>(mode_, state_, step);
}

template class untyped_topic<blocking>;
template class untyped_topic<non_blocking>;

} // namespace hanse::internal
