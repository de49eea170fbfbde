// What Hanse's own actors send each other, and the type ids for it. These messages stay in one process and are never
// serialised, so they may hold keys, handles and shared buffers.
#pragma once

#include "hanse/actors/base/block_messages.hpp"
#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/membership_protocol.hpp"
#include "hanse/domains/membership/value_index.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/transport/router/directory.hpp"

#include <caf/allowed_unsafe_message_type.hpp>

#include <functional>

namespace hanse {

/// One step of a traced message.
struct trace_event {
  std::uint64_t time_us = 0;
  trace_id trace;
  std::string event; ///< post, copy, send, receive, deliver, reply, fault, drop
  identity source;
  identity destination;
  message_id id = 0;
  std::string detail;
  std::string_view kind = {}; ///< of the message: one_way, request, reply, fault, working
  protocol_id protocol = {};
  std::string handler = {}; ///< of a call, if its first argument looks like a handler's name
  /// The spans of the message at its two ends, as in OpenTelemetry. An answer has those of its request.
  std::uint64_t sender_span = 0, receiver_span = 0;
  std::uint64_t parent_span = 0;           ///< of a post or a copy: the span that has caused it; 0: none, or unknown
  internal::question_id durable_call = {}; ///< if the message is one
};

/// An item of a subscription that is no event.
struct topic_notice {
  std::optional<topic_cursor> start = {}; ///< the subscriber's cursor from here on
  std::optional<topic_gap> gap = {};
  bool is_missed = false; ///< false for history that was gone before the subscription
};

/// An event of a topic, for a subscriber at this node.
struct topic_delivery {
  identity topic;
  identity publisher;
  std::uint64_t epoch = 0;  ///< of the publisher; higher after each restart
  std::uint64_t seq = 0;    ///< 1, 2, … in that epoch; also counts joins, which subscribers do not get
  time_ms published_ms = 0; ///< the publisher's clock
  bool is_causal = true;    ///< false: published unreliably
  shared_bytes body;
  bool is_kept = false;                            ///< it comes from a log, as all but unreliable events do
  std::shared_ptr<const topic_notice> notice = {}; ///< if set, this is no event; see subscribe_request::takes_notices
};

/// An event to publish in the name of `source`: a local engine, or the node.
struct topic_publication {
  identity topic;
  identity source;
  shared_bytes body;
  event_mode mode = event_mode::causal;
  std::vector<shared_bytes> more = {};         ///< further events, which end at the first one that is refused
  std::shared_ptr<std::size_t> published = {}; ///< if set, it counts the events until the answer
};

/// A request for the events of a topic, or, without one, of all topics of a domain with a tag. `listener` is a
/// topic_listener_actor. Without it, events are kept until they are fetched.
struct subscribe_request {
  identity topic = {};
  identity domain = {};
  std::string tag = {};
  std::uint32_t history = 0; ///< how many earlier events are wanted, at most topic_history_max
  caf::strong_actor_ptr listener = {};
  /// Tells a listener how many events it will never get. It runs in the topics' actor, so it may only send a message.
  std::function<void(std::uint64_t missed)> on_gap = {};
  std::optional<topic_cursor> cursor = {}; ///< continues after it, instead of `history`
  time_ms began_ms = 0;          ///< continues a subscription that has begun at this time, with or without a cursor
  bool takes_notices = false;    ///< its start and its gaps come among the events
  bool is_busy = false;          ///< the listener gets an empty notice, and nothing from the log until it has answered
  time_ms keeper_timeout_ms = 0; ///< see subscribe_options
  bool wait_for_replicas = true; ///< likewise
  bool checks_bans = false;      ///< the listener refuses the events of banned publishers itself, and wants no gaps
  identity engine = {};          ///< the durable engine that subscribes, for which this node keeps the topic
  std::weak_ptr<void> holder = {}; ///< while it lives, the subscription lasts even if nobody fetches its events
};

/// Events that were fetched. `missed`: how many were not fetched in time, or are at no node any more.
struct topic_fetch {
  std::vector<topic_delivery> events;
  std::uint64_t missed = 0;
};

/// What this node's replica of a topic's log has.
struct log_replica_stats {
  std::uint64_t events = 0, bytes = 0;
  std::uint64_t lost = 0; ///< events in its holes
};

/// One topic, for `hanse topic show`.
struct topic_report {
  topic_info info;
  std::vector<identity> forked; ///< publishers that signed two events for the same place
  std::uint64_t lost = 0;       ///< events that no node had any more
  bool kept = false;            ///< this node takes part whether or not it has subscribers
  bool in_domain = false;
  std::string dissemination;                  ///< the protocol by which its events travel
  std::optional<log_replica_stats> archive;   ///< none if this node does not keep the topic
  error why;                                  ///< why there are no topics of its domain here
  std::vector<topic_keeping> keepers = {};    ///< also this node
  std::uint64_t unconfirmed_events = 0;       ///< that this node holds because no keeper has them yet
  std::vector<identity> awaited_keepers = {}; ///< they may have events that are missing here, and do not answer
  bool is_copying = false;                    ///< this node keeps the topic, and still fetches from other logs
  bool holds_overdue_events = false;          ///< beyond its retention, because another keeper may need them
  std::uint64_t forced_drops = 0;             ///< such events that it has dropped since its start, for lack of room
};

} // namespace hanse

#define HANSE_FOR_EACH_MESSAGE(X)                                                                                      \
  X(hanse::error)                                                                                                      \
  X(std::vector<hanse::weighted_address>)                                                                              \
  X(hanse::route)                                                                                                      \
  X(hanse::way)                                                                                                        \
  X(hanse::route_request)                                                                                              \
  X(hanse::route_explanation)                                                                                          \
  X(hanse::enrolment)                                                                                                  \
  X(hanse::domain_change)                                                                                              \
  X(hanse::domain_role_changed)                                                                                        \
  X(hanse::checkpoint_proposal)                                                                                        \
  X(hanse::lace_drawing)                                                                                               \
  X(std::vector<hanse::domain_report>)                                                                                 \
  X(std::vector<hanse::domain_member>)                                                                                 \
  X(hanse::value_change)                                                                                               \
  X(hanse::key_query)                                                                                                  \
  X(hanse::key_page)                                                                                                   \
  X(hanse::change_query)                                                                                               \
  X(hanse::change_page)                                                                                                \
  X(hanse::topic_publication)                                                                                          \
  X(hanse::subscribe_request)                                                                                          \
  X(hanse::topic_fetch)                                                                                                \
  X(std::vector<hanse::topic_delivery>)                                                                                \
  X(std::vector<hanse::topic_report>)                                                                                  \
  X(hanse::put_request)                                                                                                \
  X(hanse::content_kept)                                                                                               \
  X(hanse::block_batch)                                                                                                \
  X(hanse::replicate_request)                                                                                          \
  X(hanse::spread_state)                                                                                               \
  X(hanse::get_request)                                                                                                \
  X(hanse::content_part)                                                                                               \
  X(hanse::block_report)                                                                                               \
  X(hanse::topic_tree)                                                                                                 \
  X(std::vector<hanse::block_entry>)                                                                                   \
  X(hanse::verify_result)                                                                                              \
  X(hanse::domain_members)                                                                                             \
  X(hanse::engine_entry)                                                                                               \
  X(hanse::link_peer)                                                                                                  \
  X(hanse::link_metrics)                                                                                               \
  X(hanse::link_load)                                                                                                  \
  X(hanse::pool_effects::dial_request)                                                                                 \
  X(std::vector<hanse::bytes>)                                                                                         \
  X(std::vector<hanse::outbound>)                                                                                      \
  X(std::vector<hanse::post>)                                                                                          \
  X(std::vector<hanse::answer>)                                                                                        \
  X(std::vector<hanse::inbound>)                                                                                       \
  X(std::vector<hanse::handled>)                                                                                       \
  X(std::vector<hanse::record>)                                                                                        \
  X(std::vector<hanse::peer_info>)                                                                                     \
  X(std::vector<hanse::engine_entry>)                                                                                  \
  X(std::vector<hanse::engine_info>)
