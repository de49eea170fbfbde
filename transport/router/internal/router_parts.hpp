// The parts of a router. Each owns one kind of data and its limits, takes inputs and returns effects, or adds them to
// `scope`. No part knows the router: the functions of steps.hpp carry messages and effects from one to the next.
#pragma once

#include "hanse/transport/router/internal/advertised.hpp"
#include "hanse/transport/router/internal/departed_engines.hpp"
#include "hanse/transport/router/internal/fencing.hpp"
#include "hanse/transport/router/internal/flow_control.hpp"
#include "hanse/transport/router/internal/known_nodes.hpp"
#include "hanse/transport/router/internal/monitors.hpp"
#include "hanse/transport/router/internal/owed_answers.hpp"
#include "hanse/transport/router/internal/stop_timer.hpp"
#include "hanse/transport/router/internal/stored_ids.hpp"
#include "hanse/transport/router/internal/waiting_messages.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::internal {

struct router_parts {
  router_parts(const key_pair& node_key, directory_options options, pool_config dialling, random_source& source,
               router_observer& observer, time_us now_us, const capacity& limits);

  random_source& random;
  router_scope scope; ///< the time, and the effects so far
  const key_pair key;
  const time_ms started_ms;

  // --- what this node knows ---
  directory known;        ///< adverts, hosts, ways and domains; decides routes
  known_nodes callers;    ///< the added peers, and the grants of engines
  identity_lookup lookup; ///< searches for adverts that the directory lacks, and keeps those of others
  fencing copies;         ///< which copy of a node or of a durable engine may run

  // --- who is here ---
  engine_table engines;
  departed_engines departed;
  service_table services; ///< also claims and carriers
  watch_table watchers;   ///< the nodes that watch engines here
  monitors watched;       ///< the engines that this node watches

  // --- links ---
  pool connections; ///< which links to open, keep and close; messages for nodes without a link
  link_table links;

  // --- messages ---
  stored_ids ids;
  waiting_messages waiting;
  flow_control flow;      ///< one-way messages for busy engines elsewhere
  backlog_table backlogs; ///< what waits for engines here
  request_table requests; ///< whose senders wait for an outcome
  group_table groups;     ///< messages to several receivers
  owed_answers owed;      ///< the requests of other nodes that are still open here
  reliable_unicast streams;
  idempotency_table idempotent;

  // --- of the steps themselves ---
  std::set<std::pair<identity, identity>> slow_streams;       ///< (here, there): streams that need no encryption
  std::map<std::uint64_t, std::function<void()>> after_write; ///< by token
  rate_limiter refusal_notes{{20, 1000, 1000}};               ///< by the peer that is told
  std::uint64_t last_write = 0;
  std::uint64_t unwritten = 0;      ///< the last token of the streams, at a node without a disk
  std::uint64_t advert_version = 0; ///< of the last advert of any engine here; the next one is newer
  time_ms tended_ms = 0, swept_ms = 0;
  stop_timer stop;
  bool has_wound_down = false;
  bool are_domains_loading = false;

  const identity& self() const noexcept { return scope.self; }
  time_ms now() const noexcept { return scope.now(); }
  bool is_stopping() const noexcept { return has_wound_down; }
  bool ends_at_loss() const noexcept { return known.options().ends_at_loss; }
  bool has_sessions() const noexcept { return known.options().has_sessions; }
};

// --- questions that take several parts to answer ---

/// The key of the node, or of an engine that is here or has just ended; null for any other source.
const key_pair* key_of(const router_parts& r, const identity& source);

/// Whether a message can be handed over on this node: to an engine, a claimant, or an engine that serves the domain.
bool is_here(const router_parts& r, const envelope& e);

/// Whether the engine ran here before this start, and will probably be hosted again in a moment.
bool is_expected(const router_parts& r, const identity& engine);

/// The engine here that takes a message to a domain. Errors: `permission_denied` (this node is neither a member nor an
/// introducer), and those of engine_table::serving. With `ask`, only the engines count that it admits.
expected<identity> serving_engine(const router_parts& r, const envelope& e,
                                  const std::function<verdict(const engine_entry&)>& ask = {});

/// Whether a stop waits for as long as this request moves. A durable engine sends its messages again in its next life.
bool extends_stop(const router_parts& r, const pending_request& request);

/// Whether the message is gone when this node has stopped. Otherwise it waits in a durable engine's outbox.
bool is_lost_with_node(const router_parts& r, const pending_request& request);

/// Makes a stop that has begun wait for a message of a stream, unless its request does that, or it is stored.
void await_at_stop(router_parts& r, const envelope& e);

/// Returns when the link to `destination` last gave a reason to wait: it made progress, or its peer was paused.
time_ms last_activity_ms(const router_parts& r, const identity& destination);

gate gate_of(const router_parts& r, const engine_entry& engine);
bool admits_node(const router_parts& r, const gate& rules, purpose what, const identity& node);
path_state path_to(const router_parts& r, const identity& destination); ///< a node, or the node of an engine
bool needs_session(const router_parts& r, const way& by);               ///< as datagrams do

/// Writes records, and calls `then` when they are durable.
void save(router_parts& r, std::vector<record> records, std::function<void()> then);

} // namespace hanse::internal
