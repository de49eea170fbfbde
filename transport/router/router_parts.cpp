// See internal/router_parts.hpp.
#include "hanse/transport/router/internal/router_parts.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t held_message_bytes_min = 1024; // what a small message counts as while its stream holds it

/// No message waits for an engine that cannot tell, such as one that a program has implemented itself.
bool has_come(const engine_table& engines, const lasting_cause& cause) {
  const auto* engine = engines.find(cause.destination);
  return !engine || !engine->has_cause || engine->has_cause(cause);
}

} // namespace

router_parts::router_parts(const key_pair& node_key, directory_options options, pool_config dialling,
                           random_source& source, router_observer& observer, time_us now_us, const capacity& limits)
    : random(source), scope{node_key.identity(), observer, now_us, limits}, key(node_key), started_ms(now_us / 1000),
      known(scope, std::move(options)), callers(scope, known), lookup(scope, known, source),
      copies(scope.self, known.adverts(), source), services(known), watchers(limits.watches),
      watched(scope.self, known, links, limits.watches), connections(std::move(dialling), source), ids(scope.limits),
      waiting(scope.limits), flow(known, links, scope.own_receiver(), limits), backlogs(limits),
      requests(limits.requests), groups(scope, known, requests),
      streams(source, {.streams_max = limits.streams.size(),
                       .queue_max = limits.stream_messages.size(),
                       .queue_bytes_max = std::min(reliable_queue_bytes_max, limits.sent_stream_bytes.size() / 4),
                       .node_bytes_max = limits.sent_stream_bytes.size(),
                       .pending_max = limits.held_stream_bytes.size() / held_message_bytes_min,
                       .pending_bytes_max = limits.held_stream_bytes.size(),
                       .open_max = limits.open_stream_messages.size(),
                       .ack_every = stream_window_max / 2, // an ack that only says "held" costs a signature
                       .only_dependencies_from = known.keeps_order_through_others() ? identity{} : scope.self,
                       .is_durable = [this](const identity& engine) { return is_durable(known.adverts(), engine); },
                       .path_to = [this](const identity& destination) { return path_to(*this, destination); },
                       .books = limits,
                       .orders_across_streams = !ends_at_loss(),
                       .node = scope.self,
                       .on_order_given_up = [&observer](order_loss why,
                                                        const identity& other) { observer.gave_up_order(why, other); },
                       .has_come = [this](const lasting_cause& cause) { return has_come(engines, cause); },
                       .is_deleted = [this](const identity& engine) { return is_deleted(known.adverts(), engine); }}),
      idempotent(limits) {
  limits.assert_relations();
  scope.lookup = &lookup;
  known.ask_for_local_service([this](const identity& domain, const protocol_id& protocol) {
    if (protocol.name.empty()) return engines.serves(domain);
    envelope message;
    message.source = self();
    message.destination = domain;
    message.protocol = protocol;
    return is_here(*this, message);
  });
}

const key_pair* key_of(const router_parts& r, const identity& source) {
  if (source == r.self()) return &r.key;
  if (const auto* engine = r.engines.find(source)) return &*engine->key;
  const auto* key = r.flow.key_of_lingering(source);
  return key ? key : r.departed.key_of(source);
}

bool is_here(const router_parts& r, const envelope& e) {
  return r.engines.contains(e.destination) || r.services.claimant(e) ||
         (r.engines.serves(e.destination) && serving_engine(r, e).has_value());
}

bool is_expected(const router_parts& r, const identity& engine) {
  return r.now() < r.started_ms + hosting_patience_ms && !r.engines.contains(engine) &&
         !r.watchers.is_released(engine) && r.known.host_of(engine) == r.self();
}

expected<identity> serving_engine(const router_parts& r, const envelope& e,
                                  const std::function<verdict(const engine_entry&)>& ask) {
  const auto* d = r.known.domain(e.destination);
  if (!d || (!d->contains(r.self()) && std::ranges::find(d->introducers, r.self()) == d->introducers.end()))
    return error{errc::permission_denied, "this node is no member of the domain " + to_short_string(e.destination)};
  return r.engines.serving(e.destination, e.protocol, [&](const engine_entry& engine) -> expected<unit> {
    // Trust is this node's opinion, so a ban holds only for its own messages.
    if (r.known.adverts().trust(engine.id) == trust_banned && key_of(r, e.source))
      return error{errc::untrusted, "the engine of this node that serves the domain is banned"};
    const auto decided = ask ? ask(engine) : verdict{};
    return decided ? ok() : expected<unit>{decided.why};
  });
}

bool extends_stop(const router_parts& r, const pending_request& request) {
  return r.stop.has_begun() && request.handed_to && request.handed_to != r.self() && is_lost_with_node(r, request);
}

bool is_lost_with_node(const router_parts& r, const pending_request& request) {
  const bool is_piece = request.ends_with_link; // even a durable engine does not store the pieces of an answer
  return request.delays_stop && (is_piece || !is_durable(r.known.adverts(), request.source));
}

void await_at_stop(router_parts& r, const envelope& e) {
  const bool is_of_node = e.kind == message_kind::tell && e.protocol.name.starts_with("hanse.");
  if (!r.stop.has_begun() || e.kind == message_kind::ask || is_of_node) return;
  const auto* request = r.requests.get(e.id);
  if (request && (request->delays_stop || is_durable(r.known.adverts(), e.source))) return;
  const auto host = r.known.host_of(e.destination);
  const auto peer = host ? host : e.destination;
  if (peer != r.self() && r.known.route_of(e).code() != errc::engine_down) r.stop.await(e.id, peer);
}

time_ms last_activity_ms(const router_parts& r, const identity& destination) {
  const auto path = path_to(r, destination);
  return std::max(path.progress_ms, path.paused_ms);
}

gate gate_of(const router_parts& r, const engine_entry& engine) {
  return {r.self(), engine.access, engine.supervisors, engine.is_durable, true, engine.is_in_program};
}

bool admits_node(const router_parts& r, const gate& rules, purpose what, const identity& node) {
  return rules.admits_node(what, node, [&r](const identity& engine) { return r.known.host_of(engine); });
}

path_state path_to(const router_parts& r, const identity& destination) {
  if (r.engines.contains(destination)) return {.bytes_per_s = UINT64_MAX};
  const auto host = r.known.host_of(destination);
  const auto gauge = r.links.gauge_of(host ? host : destination);
  return gauge ? gauge->get() : path_state{};
}

bool needs_session(const router_parts& r, const way& by) {
  return !by.carrier.empty() && r.known.traits_of(by.carrier)->reach == transport_reach::session;
}

void save(router_parts& r, std::vector<record> records, std::function<void()> then) {
  r.after_write.emplace(++r.last_write, std::move(then));
  r.scope.out.writes.push_back({r.last_write, std::move(records)});
}

} // namespace hanse::internal
