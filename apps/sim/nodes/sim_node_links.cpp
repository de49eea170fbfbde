// See sim_node.hpp. This file runs links as link_shell in actors/ does.
#include "hanse/sim/nodes/sim_body.hpp"
#include "hanse/sim/nodes/sim_node.hpp"

#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/session/plain_session.hpp"

namespace hanse::sim {

// --- links ---

sim_node::connection* sim_node::connection_of(link_id id) const {
  return id < life_->connections.size() ? life_->connections[id].get() : nullptr;
}

void sim_node::on_event(sim_event& e) {
  if (!life_) return;
  if (paused_until_ > world_.now)
    return later(0, [this, e]() mutable { on_event(e); }); // `later` keeps the order of waiting events
  if (e.what == sim_event::kind::accepted) {
    const auto id = router_now().accept(e.from);
    if (!id) {
      world_.drop(index_, 0, id.error().code);
      world_.net.close(e.endpoint, world_.now);
    } else {
      open_link(*id, link_role::acceptor, e.endpoint, std::nullopt);
    }
    return finish();
  }
  const auto id = e.endpoint < world_.links.size() ? world_.links[e.endpoint] : 0;
  auto* c = connection_of(id);
  if (!c || c->endpoint != e.endpoint) return; // it has ended, perhaps in an earlier life
  auto& machine = c->machine;
  link_effects fx;
  if (e.what == sim_event::kind::connected) machine.start(local(), fx);
  if (e.what == sim_event::kind::data) machine.received(e.bytes, local(), fx);
  if (e.what == sim_event::kind::closed) machine.disconnected(e.why, fx);
  machine.flush(local(), fx);
  if (!c->queue.empty()) life_->dirty.insert(id); // it waits for a receipt, which is here or overdue
  const bool is_quiet = c->queue.empty() && !fx.up && !fx.closed && fx.data.empty() && fx.adverts.empty();
  settle(id, std::move(fx));
  if (!is_quiet) finish(); // most events are pings
}

void sim_node::open_link(link_id id, link_role role, endpoint_id endpoint, const std::optional<identity>& expected) {
  link_config config;
  config.self = node_id();
  config.expected_peer = expected;
  config.ours.id_floor = life_->router.replays().floor();
  config.ours.life = life_->nonce;
  const auto place = [](auto& table, std::size_t index) -> auto& {
    if (table.size() <= index) table.resize(index + 1);
    return table[index];
  };
  place(world_.links, endpoint) = id;
  auto& c = place(life_->connections, id);
  c = std::make_unique<connection>(connection{endpoint,
                                              0,
                                              {role, make_plain_session(role, node_id(), expected), config, random_},
                                              expected.value_or(identity{})});
  if (role == link_role::dialer) return; // it starts when the stream is open
  link_effects fx;
  c->machine.start(local(), fx);
  settle(id, std::move(fx));
}

/// Performs the effects of a link, which may be gone afterwards.
void sim_node::settle(link_id id, link_effects fx) {
  if (!connection_of(id)) return;
  auto& c = *connection_of(id);
  if (!fx.output.empty()) {
    world_.counters.at("bytes") += fx.output.size();
    (void)world_.net.send(c.endpoint, fx.output, world_.now);
    c.machine.written(fx.output.size(), local());
  }
  if (fx.up) {
    c.peer = fx.up->peer;
    c.up = true;
    ++world_.counters.at("links");
    world_.record(trace_kind::link_up, index_, world_.owner(c.peer), id);
    router_now().link_up(id, link_port{id}, {c.peer, fx.up->theirs.id_floor, fx.up->theirs.life});
  }
  for (const auto receipt : fx.receipts) c.queue.confirmed(receipt, local() * 1000);
  const auto peer = c.peer;
  for (const auto& payload : fx.adverts) {
    if (const auto wires = decode_adverts(payload.view()))
      router_now().known().learn(*wires, peer);
    else
      world_.drop(index_, 0, wires.error().code);
  }
  for (const auto& payload : fx.data) {
    if (behaviour_) remember(payload);
    const auto opened = world_.signing.open(payload);
    if (!opened) {
      world_.drop(index_, 0, opened.error().code);
      continue;
    }
    std::vector<inbound> messages;
    const auto& measured = c.machine.metrics();
    for (const auto& m : opened->messages) {
      world_.record(trace_kind::receive, index_, message_number(m), world_.owner(m.source),
                    world_.log && m.destination == node_id() ? m.protocol.name : std::string{});
      messages.push_back({m});
      adjust_times(messages.back().message, measured.clock_ahead_ms.value_or(0), measured.clock_error_ms);
    }
    router_now().received(peer, std::move(messages));
  }
  if (fx.closed) return end_link(id, *fx.closed);
  arm(id, c);
}

void sim_node::end_link(link_id id, const error& why) {
  const auto ended = std::move(life_->connections[id]);
  auto& c = *ended;
  world_.net.close(c.endpoint, world_.now);
  life_->dirty.erase(id);
  if (c.up) ++world_.counters.at("links_lost");
  world_.record(trace_kind::link_down, index_, world_.owner(c.peer), static_cast<std::uint64_t>(why.code), why.detail);
  router_now().link_closed(id, why);
  router_now().unsent(c.queue.take_all(), {errc::link_closed, "the link has closed"});
}

void sim_node::close(const pool_effects::closing& what) {
  if (auto* c = connection_of(what.link); c && !c->queue.empty()) { // what is queued leaves first
    c->queue.stop_pacing();
    life_->dirty.insert(what.link);
  }
  flush_links();
  auto* c = connection_of(what.link);
  if (!c) return;
  auto& machine = c->machine;
  link_effects fx;
  if (what.graceful && machine.state() == link_state::up)
    machine.finish(what.why, local(), fx);
  else
    machine.close(what.why, fx);
  machine.flush(local(), fx);
  settle(what.link, std::move(fx));
}

void sim_node::dial(const pool_effects::dial_request& request) {
  ++world_.counters.at("dials");
  world_.record(trace_kind::dial, index_, world_.owner(request.peer), request.link);
  const auto endpoint = world_.net.connect(network_host(index_), request.address.host, world_.now);
  open_link(request.link, link_role::dialer, endpoint, request.peer);
}

void sim_node::arm(link_id id, connection& c) {
  const auto due = c.machine.next_timer();
  if (due == UINT64_MAX) return;
  const auto now = local();
  const auto at = world_.now + (due > now ? due - now : 1);
  if (c.timer_at != 0 && c.timer_at <= at) return;
  c.timer_at = at;
  const auto tick = [this, id, at] {
    auto* due = connection_of(id);
    if (!due || due->timer_at != at) return;
    due->timer_at = 0;
    link_effects fx;
    due->machine.tick(local(), fx);
    due->machine.flush(local(), fx);
    const bool ends = fx.closed.has_value();
    settle(id, std::move(fx));
    if (ends) finish();
  };
  later(at - world_.now, tick, false);
}

// --- from queues to links ---

void sim_node::to_link(link_id id, std::vector<outbound> messages) {
  auto* c = connection_of(id);
  if (!c) return router_now().unsent(std::move(messages), {errc::link_closed, "the link has closed"});
  router_now().unsent(c->queue.push(std::move(messages), local() * 1000),
                      {errc::queue_full, "the link cannot keep up"});
  life_->dirty.insert(id);
}

void sim_node::flush_links() {
  while (!life_->dirty.empty()) {
    const auto id = life_->dirty.extract(life_->dirty.begin()).value();
    auto& c = *connection_of(id);
    if (c.machine.state() != link_state::up) continue; // it ends soon, and then returns its queue
    link_effects fx;
    const outbox::sender send = [&](const key_pair& key, auto messages, std::uint64_t receipt) {
      for (const auto& payload : world_.signing.seal(key, messages, random_)) send_payload(c, payload, fx);
      if (receipt != 0) c.machine.ask_receipt(receipt, fx);
      return ok();
    };
    while (*c.queue.send_next(c.machine.writable_budget(), local() * 1000, send) > 0)
      if (!c.queue.empty()) life_->dirty.insert(id); // the link has room again after `settle`
    c.machine.flush(local(), fx);
    settle(id, std::move(fx));
  }
}

/// Sends a payload, unless a fault loses, repeats or delays it.
void sim_node::send_payload(connection& c, const bytes& payload, link_effects& fx) {
  ++world_.counters.at("payloads");
  if (behaviour_ == byzantine_behaviour::withhold) return;
  if (behaviour_) remember(shared_bytes{payload});
  std::vector<time_ms> delays;
  world_.chaos.delays(index_, world_.owner(c.peer), world_.now, delays);
  if (delays.empty()) ++world_.counters.at("payloads_lost");
  if (delays.size() > 1) ++world_.counters.at("payloads_repeated");
  for (const auto delay : delays) {
    if (delay == 0) {
      (void)c.machine.send_data(payload, fx);
      continue;
    }
    ++world_.counters.at("payloads_late");
    later(delay, [this, peer = c.peer, payload] { put_on_link(peer, payload); });
  }
}

/// Sends a finished payload on the current link to `peer`, if there is one.
void sim_node::put_on_link(const identity& peer, const bytes& payload) {
  const auto id = link_to(peer);
  if (!connection_of(id)) return;
  auto& machine = connection_of(id)->machine;
  link_effects fx;
  (void)machine.send_data(payload, fx);
  machine.flush(local(), fx);
  settle(id, std::move(fx));
}

void sim_node::send_adverts(link_id id, const std::vector<bytes>& frames) {
  auto* c = connection_of(id);
  if (!c) return;
  link_effects fx;
  for (const auto& frame : frames)
    if (const auto sent = c->machine.send_adverts(frame, fx); !sent) world_.drop(index_, 0, sent.error().code);
  c->machine.flush(local(), fx);
  settle(id, std::move(fx));
}

} // namespace hanse::sim
