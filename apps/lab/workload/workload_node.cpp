// See internal/workload_node.hpp. This file starts and stops a node, and has what the judges learn from its router.
#include "hanse/lab/workload/internal/workload_node.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/lab/workload/internal/idle_engines.hpp"
#include "hanse/lab/workload/internal/liar.hpp"
#include "hanse/lab/world/internal/bodies.hpp"

namespace hanse::sim {

namespace {

constexpr std::int64_t skew_max_ms = 100; ///< normal difference of a clock, as with NTP
constexpr time_ms probe_again_ms = 2000;
constexpr std::size_t large_body_min = 4096;        ///< bytes; copies of smaller messages are cheap
constexpr std::uint64_t first_node_stream = 0x1000; ///< each node has a random stream of its own

/// Counts a large message that a link gets. A copy is free if a better link has replaced that of the last one, and
/// so is one for each message that a receiver had no capacity to hold.
void count_copy(run_state& run, const envelope& m, link_id link) {
  const auto number = message_number(m);
  if (number == 0) return;
  const auto lost = run.counters.at("links_lost");
  const auto [last, is_first] = run.large_messages.try_emplace(number, link, lost);
  if (is_first) {
    run.large_bytes += m.body.size();
  } else if (last->second.first == link || last->second.second != lost) {
    if (++run.copies > run.world.reached_limits()["held_stream_bytes"]) run.copied_bytes += m.body.size();
  }
  last->second = {link, lost};
}

} // namespace

workload_node::workload_node(run_state& run, std::uint32_t index)
    : run_(run), index_(index), host_(run.hosts[index]), random_(run_stream(run.seed, first_node_stream + index)),
      key_(run.is_guest ? run.world.key(host_) : key_pair::generate(random_)), engine_key_(key_pair::generate(random_)),
      skew_us_(1000 * (static_cast<std::int64_t>(random_.below(2 * skew_max_ms + 1)) - skew_max_ms)) {}

workload_node::~workload_node() = default;

// --- starting and stopping ---

node_options workload_node::options() {
  node_options o;
  o.key = key_;
  o.log = run_.log ? log_level::info : log_level::quiet;
  o.sink = [this](log_level, std::string_view event, const log_fields& fields) {
    for (const auto& [name, value] : fields)
      if (event == "link_closed" && name == "reason") link_end_ = value;
  };
  if (run_.domain) o.parts = std::make_shared<part_options>(part_options{.blocks = {.table = content_}});
  auto& tuning = run_.world.power_on(host_, o);
  equip(o, tuning);
  // A busy link soon forgets a payload. Then only the router can recognise its replay.
  if ((run_.seed + index_) % 2 == 0) tuning.link.recent_max = 0;
  auto& environment = tuning.environment;
  environment.now_us = [clock = environment.now_us, skew = static_cast<std::uint64_t>(skew_us_)] {
    return clock() + skew;
  };
  environment.shares_metrics = true;
  return o;
}

void workload_node::equip(node_options& o, node_tuning& tuning) {
  run_.count("starts");
  run_.record(trace_kind::start, index_, ++incarnations_);
  if (liar_) liar_->before_start();
  lasts_ = std::make_shared<bool>();
  router_ = nullptr;
  tuning.share_adverts = run_.what.gossip;
  tuning.environment.observers.push_back(this);
  if (!run_.has_work) return;
  for (const auto& stranger : run_.strangers) o.trust[stranger] = trust_default - 1;
  o.on_start = [this, others = std::move(o.on_start)](node& n) -> expected<unit> {
    HANSE_CHECK(others(n)); // the world has set one
    if (run_.has_idle_engines) HANSE_CHECK(start_idle_engine(n, idle_key()));
    if (run_.calls_domain() && run_.domain->includes(index_) && index_ != run_.domain->nodes.front())
      HANSE_CHECK(start_member_engine(n, run_.world.key("member engine of " + host_), run_.domain->domain()));
    return start_engine(n);
  };
  tuning.adjust_directory = [this](directory_options& directory) {
    directory.established_trust = trust_default; // the nodes of a run have one operator
    directory.read_advert = [this](const bytes& wire) { return run_.read_advert(wire); };
  };
}

void workload_node::start() {
  auto started = node::start(run_.world.actors(), options());
  if (!started) {
    run_.judge.violate(invariant::converges,
                       run_.judge.name(index_) + " does not start: " + to_string(started.error()));
    return power_off();
  }
  own_node_ = *std::move(started);
  board(*own_node_);
}

void workload_node::board(node& started) {
  if (run_.is_guest) run_.world.run_for(0); // the judges look at the node while `start_domain` waits
  node_ = &started;
  const auto& core = *node_->core();
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(core.router), "router");
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(core.transport), "transport");
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(core.store), "store");
  if (engine_) expect_to_last(engine_, "engine");
  if (run_.domain) start_domain();
  run_.world.run_for(0); // until each actor has shown its machine
  if (liar_) liar_->after_start();
}

/// An actor that ends by itself, such as by an exception, fails the run.
void workload_node::expect_to_last(const caf::strong_actor_ptr& actor, std::string_view what) {
  compat::on_termination(actor, [this, what, lasts = std::weak_ptr{lasts_}](const caf::error& why) {
    if (lasts.expired()) return;
    run_.judge.violate(invariant::converges, "the " + std::string{what} + " of " + run_.judge.name(index_) +
                                                 " has ended: " + caf::to_string(why));
    power_off();
  });
}

/// With all nodes as contacts, a node dials when it has a message. Otherwise it keeps links to its contacts, and learns
/// of engines through them.
void workload_node::meet() {
  if (!alive()) return;
  std::vector<bytes> wires;
  for (const auto contact : contacts_of(run_.what, run_.seed, index_)) {
    const auto& other = *run_.nodes[contact];
    if (!other.alive()) continue;
    if (run_.what.contacts > 0) {
      (void)node_->add(other.node_->ticket());
      continue;
    }
    wires.push_back(other.adverts().node(other.node_id())->wire);
    for (const auto& engine : other.adverts().engines_of(other.node_id()))
      wires.push_back(other.adverts().engine(engine)->wire);
  }
  const auto& core = *node_->core();
  (void)hanse::internal::ask<std::uint64_t>(core, core.router, learn_atom_v, identity{}, std::move(wires));
  run_.world.run_for(0);
}

void workload_node::suffers(trace_kind fault, std::uint64_t x) {
  if (fault == trace_kind::commit) run_.count("commits");
  if (fault == trace_kind::pause) paused_until_ = std::max(paused_until_, x);
  if (fault != trace_kind::crash) return;
  power_off();
  run_.judge.crashed(index_);
  if (run_.domain) run_.domain->events.ended(index_);
}

void workload_node::power_off() {
  run_.world.power_off(host_);
  lasts_.reset();
  router_ = nullptr;
  takes_part_ = false;
  paused_until_ = 0;
  messages_open_ = 0;
}

void workload_node::destroy() {
  lasts_.reset();
  add_drops(run_.dropped);
  engine_ = nullptr;
  node_ = nullptr;
  own_node_.reset();
}

void workload_node::turn(byzantine_behaviour b) {
  const bool was_honest = honest();
  if (was_honest) liar_ = make_simulated_liar(*this);
  liar_->behaviour = b;
  run_.judge.exempt(index_);
  if (b == byzantine_behaviour::starve) { // the operator of all other nodes trusts this one less
    run_.strangers.push_back(node_id());
    for (const auto& other : run_.nodes)
      other->later(0, [&n = *other, id = node_id()] { (void)n.node_->set_trust(id, trust_default - 1); });
  }
  if (was_honest && alive()) liar_->after_start();
}

void workload_node::later(time_ms delay, std::function<void()> action) {
  if (!alive()) return;
  run_.world.after(delay, [this, lasts = std::weak_ptr{lasts_}, action = std::move(action)]() mutable {
    run_.world.run_for(0);
    if (lasts.expired()) return;
    const auto now = run_.now();
    if (run_.world.is_paused(host_)) return later(std::max(paused_until_, now + 1) - now, std::move(action));
    run_.world.work_for(host_);
    action();
  });
}

void workload_node::call_idle_engine_of(std::uint32_t node) {
  const auto on_failure = [this, node, lasts = std::weak_ptr{lasts_}](const std::string& why) {
    if (lasts.expired() || !run_.has_only_hindered_engines()) return;
    run_.judge.violate(invariant::idle_answers, "the idle engine of " + run_.judge.name(node) + " did not answer " +
                                                    run_.judge.name(index_) + ": " + why);
  };
  later(0, [this, node, on_failure] { call_idle_engine(*node_, run_.nodes[node]->idle_key().identity(), on_failure); });
}

void workload_node::call_domain(std::uint64_t faults) {
  const auto on_failure = [this, faults, lasts = std::weak_ptr{lasts_}](const std::string& why) {
    if (lasts.expired() || !run_.has_only_hindered_engines()) return;
    if (++domain_failures_ <= faults * domain_failures_per_fault + domain_calls_ / 10) return;
    run_.judge.violate(invariant::idle_answers, "the domain has an idle member, but " +
                                                    std::to_string(domain_failures_) + " of " +
                                                    std::to_string(domain_calls_) + " calls failed: " + why);
  };
  ++domain_calls_;
  run_.count("domain_calls");
  later(0, [this, on_failure] { call_member_engines(*node_, run_.domain->domain(), on_failure); });
}

// --- what the router reports ---

void workload_node::performs(const router& machine, const router_effects& out) {
  router_ = &machine;
  for (const auto& batch : out.to_links)
    for (const auto& m : batch.messages)
      if (m.message.stream && m.message.body.size() >= large_body_min)
        count_copy(run_, m.message, machine.connections().link_of(batch.node).value_or(0));
  for (const auto& request : out.dial) {
    run_.count("dials");
    run_.record(trace_kind::dial, index_, run_.owner(request.peer), request.link);
  }
  for (const auto& [peer, is_up] : out.peers) {
    run_.count(is_up ? "links" : "links_lost");
    run_.record(is_up ? trace_kind::link_up : trace_kind::link_down, index_, run_.owner(peer), 0,
                is_up ? "" : link_end_);
  }
}

void workload_node::received(const identity&, const std::vector<inbound>& messages) {
  for (const auto& in : messages) {
    const auto& m = in.message;
    run_.record(trace_kind::receive, index_, message_number(m), run_.owner(m.source),
                run_.log && m.destination == node_id() ? m.protocol.name : std::string{});
  }
}

void workload_node::dropped(const envelope* message, const error& why) {
  drop(message ? message_number(*message) : 0, why.code);
}

void workload_node::drop(std::uint64_t message, errc why) {
  run_.record(trace_kind::drop, index_, message, static_cast<std::uint64_t>(why));
}

void workload_node::learned(const identity& subject, std::uint64_t version) {
  run_.count("adverts_learned");
  run_.record(trace_kind::advert, index_, version, run_.owner(subject));
  report_advert(subject, version);
}

// --- for the judges ---

bool workload_node::testify(const testimony& t) {
  using kind = testimony::kind;
  const auto lacks_capacity = [](errc code) { return outcome_for(code) == outcome::refused || code == errc::in_doubt; };
  if (t.what == kind::ended && t.flag && run_.what.limits == limit_sizes::tiny &&
      lacks_capacity(static_cast<errc>(t.value)))
    return probe_again(t);
  const bool is_known = tell(run_.judge, index_, t);
  if (t.what == kind::sent) {
    run_.messages[t.number].sent_ms = run_.now();
    run_.count("sent");
    run_.record(trace_kind::send, index_, t.number, t.peer);
    if (t.flag && run_.is_guest) ++messages_open_;
  } else if (t.what == kind::delivered) {
    run_.count("delivered");
    run_.record(trace_kind::deliver, index_, t.number, t.peer);
    if (is_known) run_.message_delays.push_back(run_.now() - run_.messages[t.number].sent_ms);
    if (is_known && run_.messages[t.number].is_planned) ++run_.planned_deliveries;
    if (is_known && run_.has_idle_engines) check_mailbox(run_.messages[t.number]);
  } else if (t.what == kind::handled) {
    run_.record(trace_kind::handled, index_, t.number, t.value);
  } else if (t.what == kind::ended) {
    const auto code = static_cast<errc>(t.value);
    if (messages_open_ > 0) --messages_open_;
    run_.record(code == errc::none ? trace_kind::confirm : trace_kind::fail, index_, t.number, t.value);
    run_.count(code == errc::none ? "confirmed" : outcome_for(code) == outcome::refused ? "refused" : "failed");
    if (code == errc::in_doubt) run_.count("in_doubt");
    if (t.flag && code == errc::none) --run_.probes_open;
  } else if (t.what == kind::accused) {
    run_.count("proofs");
    run_.record(trace_kind::proof, index_, t.peer);
  }
  return is_known;
}

/// Tiny tables may still be full when the faults have ended. They have to free capacity before the run ends.
bool workload_node::probe_again(testimony refused) {
  later(probe_again_ms, [this, m = run_.messages[refused.number]] { post(run_.number(m), 8); });
  refused.flag = false;
  return testify(refused);
}

/// An engine that was stuck empties its mailbox in one millisecond. That shows how much has waited there.
void workload_node::check_mailbox(const message_info& delivered) {
  if (std::exchange(delivered_ms_, run_.now()) != run_.now()) delivered_bytes_.clear();
  if (delivered.reliable) return;
  delivered_bytes_[delivered.from] += delivered.size;
  check_size("what one node has put into a mailbox", delivered_bytes_[delivered.from],
             hanse::internal::backlog_bytes_max / 2);
}

void workload_node::add_drops(counts& all) const {
  if (!node_) return;
  for (const auto& [reason, count] : node_->services().counters.drops()) all[reason] += count;
}

std::string workload_node::unsettled() const {
  if (!alive()) return "it is down";
  if (messages_open_ > 0) return std::to_string(messages_open_) + " messages have no outcome";
  if (run_.is_guest) return {}; // other engines may keep the router busy for ever
  const auto s = router_->streams();
  if (router_->waiting() > 0) return "messages wait for the disk or a route";
  if (s.queued > 0) return std::to_string(s.queued) + " messages are not confirmed";
  if (s.pending > 0) return std::to_string(s.pending) + " messages are held back";
  if (s.open > 0) return std::to_string(s.open) + " messages are being handled";
  if (router_->requests().size() > 0) return std::to_string(router_->requests().size()) + " messages have no outcome";
  return {};
}

void workload_node::check_bounds() {
  if (!alive()) return;
  check_sizes(*router_);
  if (run_.is_guest) return; // its configuration may allow more links
  static const auto pool_limits = default_node_limits();
  check_size("links", router_->connections().links(), pool_limits.links_max);
  check_size("handshakes", router_->connections().handshakes(), pool_limits.handshakes_max);
}

std::vector<std::uint32_t> workload_node::neighbours() const {
  std::vector<std::uint32_t> out;
  if (!alive()) return out;
  for (const auto& peer : router_->known().linked()) {
    const auto other = run_.owner(peer);
    if (other != any_node && run_.nodes[other]->honest() && run_.nodes[other]->alive()) out.push_back(other);
  }
  return out;
}

} // namespace hanse::sim
