// The ways to subscribe of Hanse 0.2, on top of node_topics::open. Today's programs use a topic_handle for typed
// events, and `open` for bytes and tags.
#pragma once

#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/topics.hpp"

namespace hanse {

/// Sends events as typed messages to `subscriber`, until it ends. `history`: how many earlier events it also gets.
template <class Interface>
expected<topic_subscription> node_topics::subscribe(const identity& topic, Interface subscriber,
                                                    std::uint32_t history) {
  auto gateway =
      make_event_gateway(*core_, caf::actor_cast<caf::strong_actor_ptr>(subscriber), handlers_of<Interface>());
  auto token = listen(topic, caf::actor_cast<topic_listener_actor>(gateway), history);
  if (token) // the gateway has no other owner, so it ends with the subscription
    compat::on_termination(subscriber, [topics = actor_, t = *token](const caf::error&) {
      compat::anon_send(topics, remove_subscriber_atom_v, t);
    });
  return token;
}

} // namespace hanse
