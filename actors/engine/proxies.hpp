// The gateways through which messages of other nodes reach local actors. Like the handles of remote actors
// (handles/remote_actor.hpp), they are CAF actor proxies without a mailbox or thread. They encode and decode in the
// thread of the actor that sends to them, so an `inspect` must not block.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/routing/gate.hpp"

namespace hanse {

struct gateway_options {
  std::vector<identity> supervisors = {};       ///< as in engine_options
  bool is_leased = false;                       ///< as in engine_entry
  std::shared_ptr<durable_engine> durable = {}; ///< if set, it queues the messages, and passes each back in its turn
  std::optional<key_pair> key = {};             ///< of the engine, for callers that ask for a signed answer
  std::shared_ptr<const engine_access> access = {}; ///< null: every handler is open
  bool refuses_late_requests = false;               ///< as in engine_options
};

/// Makes a gateway_actor, which takes messages from other nodes for a local engine, and returns its answers. The
/// gateway without an engine takes the messages for the references of the node `id`.
caf::strong_actor_ptr make_gateway(const node_core& core, caf::strong_actor_ptr engine,
                                   std::span<const handler_types> handlers, const identity& id,
                                   gateway_options options = {});

/// Makes a topic_listener_actor, which decodes the events of a topic for a subscriber. Events that fit no handler are
/// counted (`schema_mismatch`) and dropped. If the subscriber is an engine, so are those that its rules refuse.
/// `after_each` gets the other events, the notices, and a gap for each reliable event that is dropped.
caf::strong_actor_ptr make_event_gateway(const node_core& core, caf::strong_actor_ptr subscriber,
                                         std::span<const handler_types> handlers,
                                         std::function<void(const topic_delivery&)> after_each = {});

/// The number of requests and bursts that the engine behind a gateway has not handled yet.
std::size_t open_requests(const caf::strong_actor_ptr& gateway);

namespace internal {

class own_system;

/// Prepares the rules of an engine of this node. Without `handlers`, the engine is in another program.
/// Errors: `bad_config` (an unknown handler or group).
expected<std::shared_ptr<const engine_access>> access_of(const node_core& core, access_rules rules,
                                                         const identity& engine = {},
                                                         const std::vector<identity>& serves = {},
                                                         std::span<const handler_types> handlers = {});

/// As engine_context::grant, without its check of the names. A grant that `is_lasting` outlasts a restart.
expected<unit> grant(const node_core& core, const identity& engine, const identity& party,
                     std::vector<std::string> handlers, bool is_lasting);

/// Gives a starting node its proxy_context, and registers the service for actors_protocol. With hanse::remoting, it
/// also starts the sessions. See handle_rules for `sweeps_early`.
expected<unit> start_handles(node_core& core, own_system own, std::size_t memory_bytes, bool sweeps_early);

/// Calls `done` when a local actor has handled the messages that it has now, or has ended before.
void after_mailbox(const caf::strong_actor_ptr& actor, std::function<void(bool is_handled)> done,
                   compat::host_type* host);

/// Returns what reads the figures of the engine behind a gateway that `make_gateway` has made.
std::function<std::vector<handler_figures>()> figures_behind(const caf::strong_actor_ptr& gateway);

identity engine_behind(const caf::strong_actor_ptr& gateway); ///< none unless `make_gateway` has made it

} // namespace internal
} // namespace hanse
