// See sim_node.hpp. This file handles the domain as domain_shell in actors/ does, and acts as the node's operator, who
// repeats what failed.
#include "hanse/sim/nodes/sim_body.hpp"
#include "hanse/sim/nodes/sim_node.hpp"

#include "hanse/domains/domain_message.hpp"

namespace hanse::sim {

namespace {

constexpr std::uint32_t domain_ttl_ms = 15'000; // as in actors/, for domains and topics
constexpr time_ms operate_every_ms = 2000;      // interval between the operator's checks

/// Returns the secret that only two linked nodes know. Here, it is the same for all links between them.
join_channel channel_between(const identity& a, const identity& b) {
  return blake2b_256({std::min(a, b).wire(), std::max(a, b).wire()}).bytes;
}

std::string register_name(std::uint64_t key) {
  std::string out{"k"};
  return out += std::to_string(key);
}

} // namespace

sim_node::services::services(sim_node& n) : domain(n.key_, n.random_, domain_protocols::builtin()) {}

void sim_node::start_domain() {
  life_->shared = std::make_unique<services>(*this);
  auto& s = *life_->shared;
  for (const auto& [where, value] : disk_.read()) {
    if (is_of_router(where.first) || where.first == topics_table) continue;
    if (const auto done = s.domain.restore(where.first, where.second, value); !done)
      world_.drop(index_, 0, done.error().code);
  }
  for (const auto which : {domain_channel::join, domain_channel::advert, domain_channel::domain})
    (void)router_now().serve(protocol_of_channel(which).name, port{this});
  (void)router_now().serve(std::string{topics_protocol_name}, port{this});
  (void)s.domain.set_keys(world_.domain->domain(), world_.domain->keys);
  domain_effects out;
  s.domain.start(local(), out);
  perform(std::move(out));
  start_topics();
  operate_again();
}

// --- the operator ---

void sim_node::operate_again() {
  later(operate_every_ms, [this] {
    operate();
    operate_again();
  });
}

void sim_node::operate() {
  auto& s = *life_->shared;
  if (world_.domain->members.is_expelled(index_)) return;
  const auto report = s.domain.report(world_.domain->domain());
  const auto role = report ? report->role : domain_role::outside;
  if (enters_ && (role == domain_role::outside || role == domain_role::expelled)) return enter_domain();
  if (enters_ || (role != domain_role::member && role != domain_role::joining)) return;
  domain_effects out;
  (void)s.domain.leave(world_.domain->domain(), local(), out);
  perform(std::move(out));
}

/// Gives the node the domain's advert, and the introducers' addresses as if from a ticket.
void sim_node::enter_domain() {
  const auto& d = *world_.domain;
  std::vector<bytes> adverts;
  for (const auto& i : d.advert.value.introducers)
    if (i.node != node_id()) adverts.push_back(i.advert);
  router_now().known().learn(adverts, {});
  domain_effects out;
  const bool knows_key = behaviour_ != byzantine_behaviour::forge;
  const auto done = life_->shared->domain.enter({d.advert, knows_key ? d.keys : d.wrong_keys, "", ""}, local(), out);
  perform(std::move(out));
  if (!done) world_.drop(index_, 0, done.error().code);
}

void sim_node::leave_domain(time_ms away_ms) {
  if (!enters_) return;
  enters_ = false;
  ++world_.counters.at("removals");
  world_.domain->members.leaving(index_);
  world_.domain->events.removed(index_);
  if (life_) later(0, [this] { operate(); });
  if (away_ms == 0) return;
  ++world_.domain->returning;
  world_.events.at(world_.now + away_ms, [this] {
    --world_.domain->returning;
    enters_ = true;
    world_.domain->members.entering(index_);
    if (life_) later(0, [this] { operate(); });
  });
}

void sim_node::act(const action& a) {
  auto& d = *world_.domain;
  if (a.what == action_kind::enter) {
    enters_ = true;
    d.members.entering(index_);
    if (life_) later(0, [this] { operate(); });
  } else if (a.what == action_kind::leave) {
    leave_domain(a.y);
  } else if (a.what == action_kind::put) {
    if (life_) later(0, [this, key = a.x] { put(key); });
  } else if (a.what == action_kind::publish) {
    if (life_ && a.x < d.topics.size()) later(0, [this, a] { publish(a.x, a.y, a.flag); });
  } else if (life_ && a.b < world_.nodes.size()) {
    later(0, [this, a] {
      const auto& target = world_.nodes[a.b]->node_id();
      domain_effects out;
      auto& machine = life_->shared->domain;
      const bool expels = a.what == action_kind::expel;
      const auto done =
          expels ? machine.expel(world_.domain->domain(), target, local(), out)
                 : machine.promote(world_.domain->domain(), target, static_cast<member_level>(a.x), local(), out);
      if (done && expels) {
        world_.domain->members.expelling(a.b);
        world_.domain->events.removed(a.b);
      }
      perform(std::move(out));
      count_operation(done, expels ? world_.counters.at("removals") : world_.counters.at("promotions"), a.what, 0);
    });
  }
}

void sim_node::count_operation(const expected<unit>& done, std::uint64_t& counter, action_kind what,
                               std::uint64_t number) {
  ++(done ? counter : world_.counters.at("operations_refused"));
  world_.record(trace_kind::written, index_, done ? number : 0, static_cast<std::uint64_t>(what),
                std::string{to_string(what)} + (done ? "" : ", refused: " + hanse::to_string(done.error())));
}

void sim_node::put(std::uint64_t key) {
  auto& s = *life_->shared;
  const auto& id = world_.domain->domain();
  const auto* membership = s.domain.membership(id);
  const auto before = membership ? membership->value_of(register_name(key)) : std::nullopt;
  domain_effects out;
  // The value contains the number of the next write. A refused write does not use it up.
  auto& judge = world_.domain->members;
  const auto number = judge.next();
  const auto done = s.domain.put(id, register_name(key), body_of(number, 8), local(), out);
  if (done) {
    (void)judge.put(index_, key, before ? number_in(*before) : 0);
    std::uint64_t token = 0;
    for (const auto& e : out)
      if (const auto* w = std::get_if<domain_write>(&e)) token = std::max(token, w->token);
    if (token != 0) s.writes.emplace_back(token, number);
  }
  perform(std::move(out));
  count_operation(done, world_.counters.at("writes"), action_kind::put, number);
}

/// Writes and publishes once after everything has settled. This must reach all members.
void sim_node::probe_domain() {
  if (!life_ || !enters_ || world_.domain->members.is_expelled(index_)) return;
  later(0, [this] {
    put(index_ % registers_max);
    for (std::size_t t = 0; t < world_.domain->topics.size(); ++t)
      if (world_.domain->subscribes[t][index_]) publish(t, 8, true);
  });
}

// --- for the checkers ---

std::string sim_node::domain_unsettled() const {
  if (!life_) return "it is down";
  const auto report = life_->shared->domain.report(world_.domain->domain());
  if (world_.domain->members.is_expelled(index_)) return {};
  if (!report) return "does not know the domain";
  if (report->role != domain_role::member)
    return "is " + std::string{to_string(report->role)} +
           (report->why.code == errc::none ? "" : ", " + hanse::to_string(report->why));
  if (!report->may_write) return "may not write in the domain";
  // A block waits for ever if only a silent member has its predecessors.
  if (report->pending > 0 && !has_silent_member(world_, {sight()}))
    return std::to_string(report->pending) + " blocks wait for others";
  if (!life_->shared->takes_part) return "its topics do not know that it is a member";
  return {};
}

domain_view_at sim_node::sight() const {
  domain_view_at out;
  out.node = index_;
  const auto& machine = life_->shared->domain;
  const auto report = machine.report(world_.domain->domain());
  out.is_in = report && (report->role == domain_role::member || report->role == domain_role::leaving);
  if (!out.is_in) return out;
  out.state = report->state;
  for (const auto& m : machine.members(world_.domain->domain()))
    out.members[world_.owner(m.view.member)] = m.view.level;
  const auto* membership = machine.membership(world_.domain->domain());
  for (std::uint64_t key = 0; key < registers_max; ++key)
    if (const auto value = membership->value_of(register_name(key))) out.put[key] = number_in(*value);
  return out;
}

// --- in ---

void sim_node::domain_link(const identity& peer, bool up) {
  if (!life_->shared) return;
  later(0, [this, peer, up] {
    auto& s = *life_->shared;
    const auto now = local();
    domain_effects out;
    topics_effects more;
    if (up) {
      s.domain.link_up(peer, now, out);
      if (const auto* advert = adverts().node(peer)) s.domain.node_advert(peer, advert->wire);
      if (s.topics) s.topics->peer_up(peer, now, more);
    } else {
      s.domain.link_down(peer, now);
      if (s.topics) s.topics->peer_down(peer, now, more);
    }
    perform(std::move(out));
    perform(std::move(more));
  });
}

void sim_node::to_services(const inbound& in) {
  const auto& m = in.message;
  auto& s = *life_->shared;
  if (m.source != in.peer) return world_.drop(index_, 0, errc::wrong_signer);
  expected<unit> done = errc::unsupported_protocol;
  if (const auto which = channel_of(m.protocol)) {
    domain_effects out;
    done = s.domain.receive(m.source, *which, channel_between(node_id(), m.source), m.body.view(), local(), out);
    perform(std::move(out));
  } else if (m.protocol.name == topics_protocol_name && s.topics) {
    const auto domain = s.topics->domain_of(m.body.view());
    if (domain && (m.routing.scope != scope_kind::domain || m.routing.domain != *domain))
      return world_.drop(index_, 0, errc::permission_denied);
    topics_effects out;
    done = s.topics->receive(m.source, m.body.view(), local(), out);
    perform(std::move(out));
  }
  if (!done) world_.drop(index_, 0, done.error().code);
}

// --- out ---

void sim_node::post_to_node(const identity& to, const protocol_id& protocol, bytes body,
                            std::optional<identity> scope) {
  auto p = note_to(node_id(), to, protocol, shared_bytes{std::move(body)}, domain_ttl_ms);
  if (scope) {
    p.message.routing.scope = scope_kind::domain;
    p.message.routing.domain = *scope;
  }
  router_now().posted({std::move(p)});
}

void sim_node::perform(domain_effects effects) {
  for (auto& effect : effects) {
    if (auto* m = std::get_if<domain_message>(&effect)) {
      post_to_node(m->to, protocol_of_channel(m->which), std::move(m->body), std::nullopt);
    } else if (auto* w = std::get_if<domain_write>(&effect)) {
      write(std::move(*w));
    } else if (auto* r = std::get_if<peer_reach>(&effect)) {
      router_now().known().learn({std::move(r->advert)}, r->node);
    } else if (auto* v = std::get_if<domain_view>(&effect)) {
      (void)router_now().known().set_domain(std::move(v->members));
    } else if (std::holds_alternative<domain_change>(effect)) {
      plan_update();
    } else if (const auto* role = std::get_if<domain_role_changed>(&effect)) {
      ++world_.counters.at("role_changes");
      world_.record(trace_kind::role, index_, static_cast<std::uint64_t>(role->role), 0,
                    std::string{to_string(role->role)} +
                        (role->why.code == errc::none ? "" : ", " + hanse::to_string(role->why)));
      plan_update();
    } else if (const auto* e = std::get_if<domain_event>(&effect)) {
      if (e->name != "forked") continue;
      ++world_.counters.at("proofs");
      world_.record(trace_kind::proof, index_, world_.owner(e->node));
      world_.judge.accused(index_, world_.owner(e->node));
    }
  }
}

void sim_node::write(domain_write w) {
  if (w.token == 0) return save(w.table, std::move(w.writes));
  save(w.table, std::move(w.writes), [this, token = w.token] {
    auto& s = *life_->shared;
    for (const auto& [wanted, number] : s.writes)
      if (wanted <= token) world_.domain->members.durable(number);
    std::erase_if(s.writes, [token](const auto& waiting) { return waiting.first <= token; });
    domain_effects out;
    s.domain.persisted(world_.domain->domain(), token, local(), out);
    perform(std::move(out));
  });
}

// --- after every input ---

void sim_node::flush_services() {
  if (!life_->shared) return;
  if (auto& topics = life_->shared->topics) {
    topics_effects out;
    topics->flush(local(), out);
    perform(std::move(out));
  }
  auto& s = *life_->shared;
  auto due = s.domain.next_timer();
  if (s.topics)
    if (const auto other = s.topics->next_timer()) due = due ? std::min(*due, *other) : *other;
  arm(life_->services_timer, due, &sim_node::tick_services);
}

void sim_node::tick_services() {
  auto& s = *life_->shared;
  domain_effects out;
  s.domain.tick(local(), out);
  perform(std::move(out));
  if (!s.topics) return;
  topics_effects more;
  s.topics->tick(local(), more);
  perform(std::move(more));
}

} // namespace hanse::sim
