// The topics of a running node, behind its topic_handle: adverts that you sign yourself, tags, events as bytes, and
// reports. docs/reference/topics.md has the guarantees.
//
// from: test/actors/domain_handle_test.cpp topics
//  HANSE_TRY(const auto parts, n.parts());
//  const topic_advert weather{key.identity(), 1, lab.id(), "weather", {"outdoors"}, {member}};
//  HANSE_CHECK(parts.topics->add(sign(weather, key))); // only `member` may publish
#pragma once

#include "hanse/actors/blocks.hpp"

namespace hanse {

struct topic_options {
  dissemination_registry dissemination = dissemination_registry::builtin(); ///< what a domain may use
  topics_config machine = {};
  node_blocks* blocks = nullptr; ///< stores the large bodies of unreliable events; null: they are refused
};

/// Add these to `node_options::speaks` of a node with topics.
std::vector<protocol_id> topic_node_protocols();

/// Identifies a subscription on this node.
using topic_subscription = std::uint64_t;

/// Destroy it before the node and its domains. Thread-safe. Calls wait, so actors must not make them.
/// The destructor ends the topics here. Events that were published still leave before the node stops.
class node_topics : public actor_owner<topic_actor> {
public:
  using actor_owner::actor_owner;

  /// node::parts calls this for you. Restores known adverts and kept topics. Errors: those of node::register_service;
  /// `io_error`.
  static expected<std::unique_ptr<node_topics>> start(node& n, node_domains& domains, topic_options options);

  /// Adds a topic by its advert, and tells the members of its domain that this node vouches for it. From then on,
  /// messages to the topic from engines here are published. Errors: those of topics::create.
  expected<unit> add(const signed_topic_advert& advert);

  /// Removes a topic at all members: it loses its name and tags, and carries no more events. The node needs the
  /// permission `expel`, and `add` at such a node brings the topic back. Only this node erases its log.
  /// Errors: `not_found`, `permission_denied` (also if the topic has a log replica and `force` is false).
  expected<unit> remove(const identity& topic, bool force = false);

  /// Removes a topic, and erases its events at all members. The domain's owner must have signed the removal, or the
  /// topic's key if it has its own. Errors: those of topics::erase.
  expected<unit> erase(const signed_topic_ruling& removal);

  /// Publishes a body of `encode_body` in the name of `source`, if this is a local engine that the topic lists, or else
  /// of the node. Returns when the event is in this node's log. A plain send to the
  /// topic does the same. Errors: `not_found`, `permission_denied`, `too_long`, `queue_full`, `in_doubt`.
  expected<unit> publish(const identity& topic, shared_bytes body, const identity& source = {},
                         event_mode mode = event_mode::causal);

  /// Publishes several events, in one commit. After an error, the first `published` ones are
  /// published. Errors: those of `publish`.
  expected<unit> publish_all(const identity& topic, std::vector<shared_bytes> bodies, const identity& source,
                             std::size_t& published);

  /// Subscribes to a topic, or to all topics of a domain that have a tag, also to later ones. A `listener`, which is a
  /// topic_listener_actor, gets the topic, publisher, place and bytes of each event. Without one, events are buffered
  /// until `fetch`, and an idle subscription without a `holder` ends after a minute.
  /// Errors: `bad_value`, `table_full`.
  expected<topic_subscription> open(subscribe_request wish);

  /// Returns at most `count` events. Waits up to `wait_ms` for the first one. Errors: `not_found`.
  expected<topic_fetch> fetch(topic_subscription s, std::uint32_t count, std::uint32_t wait_ms);

  void unsubscribe(topic_subscription s);

  /// Stores the topic's events at this node for all members, also after a restart. Without a retention, an earlier one
  /// stays. Errors: `table_full`, `not_found` (the topic was removed), `bad_value` (a retention of 0),
  /// `permission_denied` (ending the last replica would drop its old events, and `force` is false).
  expected<unit> keep(const identity& topic, bool wanted, bool force = false);
  expected<unit> keep(const identity& topic, const topic_retention& retention);

  /// Waits until subscribers here get everything that is published in the topic from now on, and this node can publish.
  /// It waits for no member that is known to be away. Errors: `timed_out`, which
  /// says what is missing.
  expected<unit> await_joined(const identity& topic, std::uint32_t timeout_ms = 20'000);

  /// Waits until `done` returns true for a report of the topic. Calls it after each change of the topic's domain,
  /// advert or forks, and when the topic is joined. Errors: `not_found`, `timed_out`.
  expected<topic_report> await(const identity& topic, const std::function<bool(const topic_report&)>& done,
                               std::uint32_t timeout_ms = 20'000);

  expected<std::vector<topic_report>> reports();
  expected<topic_report> report(const identity& topic); ///< Errors: `not_found`
};

} // namespace hanse
