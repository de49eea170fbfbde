// See internal/simulated_run.hpp.
#include "hanse/lab/workload/internal/simulated_run.hpp"

#include "hanse/lab/faults/clock_faults.hpp"
#include "hanse/lab/plan/links.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/replicas/stand_in_signatures.hpp"
#include "hanse/lab/world/wiring.hpp"

#include <algorithm>

namespace hanse::sim {

namespace {

constexpr time_ms check_every_ms = 500;                 // between checks of convergence and of table sizes
constexpr time_ms probes_after_ms = 2000;               // time for links to come up after the faults end
constexpr time_ms linger_ms = 3000;                     // the run continues after convergence, to catch late deliveries
constexpr std::uint64_t copies_free_bytes = 128 * 1024; // a delayed ack may cause a few copies
constexpr std::uint32_t idle_callers = 3;               // of each idle engine
constexpr std::uint32_t domain_calls_at_once = 6;

std::vector<std::string> host_names(const scenario& s, const run_setup& setup) {
  auto names = node_names(s);
  if (!setup.switches.crash) // the names of light nodes need not be valid in an address
    for (std::uint32_t i = 0; i < names.size(); ++i) names[i] = network_host(i);
  return names;
}

/// Whether nothing has happened that can lose a message. Steps may do so in ways that the run does not see.
bool is_undisturbed(const run_state& run) {
  const auto is_lossy = [](const link_rule& l) { return l.path.loss_permille > 0 || l.path.spike_ms > 1000; };
  const auto is_honest = [](const auto& n) { return n->honest(); };
  return !run.is_guest && run.stage.happened().empty() && std::ranges::none_of(run.what.links, is_lossy) &&
         std::ranges::all_of(run.nodes, is_honest);
}

void add_delays(run_result& r, const std::string& what, std::vector<time_ms> delays) {
  if (delays.empty()) return;
  std::ranges::sort(delays);
  r.counters[what + "_p50_ms"] = delays[(delays.size() - 1) / 2];
  r.counters[what + "_p99_ms"] = delays[(delays.size() - 1) * 99 / 100];
}

} // namespace

simulated_run::simulated_run(const scenario& s, std::uint64_t seed, std::vector<action> schedule,
                             const run_setup& setup)
    : has_real_signatures_(s.signatures == signing_share::real ||
                           (s.signatures == signing_share::some && seed % 8 == 0)),
      waits_for_steps_(setup.waits_for_steps),
      signatures_(has_real_signatures_ ? nullptr : std::make_shared<stand_in_signatures>()),
      world_(setup.switches.crash ? seed : run_stream(seed, 1), path_for_all(s)),
      stage_(world_, host_names(s, setup),
             setup.switches.crash ? setup.switches
                                  : test::node_switches{[this](std::uint32_t i) { node(i).destroy(); },
                                                        [this](std::uint32_t i) { node(i).start(); }}),
      run_(s, seed, {world_, stage_, host_names(s, setup), setup.switches.crash != nullptr, setup.has_work}),
      schedule_(std::move(schedule)) {
  set_paths(world_.network(), s, run_.hosts);
  if (s.computing) world_.set_costs(*s.computing);
  world_.set_workers(s.workers);
  if ((run_.is_guest && s.fidelity == fidelity_level::nodes) ||
      std::ranges::any_of(schedule_, &action::is<drift_fault>))
    world_.use_own_clocks();
  if (s.limits == limit_sizes::tiny) world_.use_tiny_limits(run_.nodes.size());
  for (const auto& a : schedule_) {
    if (!a.is<engine_fault>() || a.node() >= run_.nodes.size()) continue;
    hindered_.insert(a.node());
    ++engine_faults_;
  }
  run_.has_idle_engines = !hindered_.empty() && run_.has_work && !run_.is_guest;
  world_.faulty().prepare(run_.hosts, schedule_);
  stage_.make_liar = [this](std::uint32_t i, byzantine_behaviour behaviour) { node(i).turn(behaviour); };
  stage_.report = std::bind_front(&simulated_run::suffer, this);
  world_.after(check_every_ms, [this] { check(); });
}

void simulated_run::suffer(trace_kind fault, std::uint32_t index, std::uint64_t x) {
  run_.record(fault, index, x);
  if (!run_.nodes.empty()) return node(index).suffers(fault, x);
  if (fault == trace_kind::crash) world_.power_off(run_.hosts[index]);
}

void simulated_run::start_own_nodes() {
  for (const auto& n : run_.nodes) n->start();
}

void simulated_run::begin() {
  if (run_.has_work) world_.after(run_.what.duration_ms, [this] { heal(); });
  if (run_.domain && !verdict()) run_.domain->seal(run_);
  if (!run_.is_guest)
    for (const auto& n : run_.nodes) n->meet();
  stage_.run(run_.what, run_.seed, std::move(schedule_), [this](const action& a, bool is_caused) {
    if (verdict()) return;
    perform(a);
    if (is_caused) on_caused_fault(a);
  });
}

time_ms simulated_run::settling_max_ms() const {
  return run_.what.converge_ms + linger_ms;
}

counts simulated_run::checked() const {
  counts all{{"messages", run_.counters.at("delivered")},
             {"deliveries", run_.domain ? run_.domain->events.deliveries() : 0},
             {"writes", run_.counters.at("writes")}};
  std::erase_if(all, [](const auto& entry) { return entry.second == 0; });
  return all;
}

run_result simulated_run::result() {
  run_result r;
  if (const auto* v = verdict()) {
    run_.record(trace_kind::violation, any_node, static_cast<std::uint64_t>(v->what), 0, v->text);
    r.violation = violation{v->what, world_.steps(), run_.now(), v->text};
  }
  r.trace_hash = run_.hash.finish();
  r.steps = world_.steps();
  r.virtual_ms = run_.now();
  r.converged_ms = converged_at_ == 0 ? 0 : converged_at_ - run_.healed_ms;
  r.real_signatures = has_real_signatures_;
  r.checked = checked();
  for (std::uint32_t i = 0; i < run_.nodes.size(); ++i) r.held_messages += node(i).held_messages();
  r.faults = stage_.happened();
  if (const auto liars = std::ranges::count_if(run_.nodes, [](const auto& n) { return !n->honest(); }))
    r.faults["byzantine"] = static_cast<std::uint64_t>(liars);
  for (const auto& f : run_.what.faults) r.faults.try_emplace(std::string{type_of(f.what).counted_as}, 0);

  const auto& wires = world_.wires().counts();
  const auto count_of = [&](const char* fault) { return r.faults.contains(fault) ? r.faults[fault] : 0; };
  r.counters = {{"records", run_.hash.records()},
                {"bytes", wires.bytes},
                {"payloads", wires.payloads},
                {"payloads_lost", wires.lost},
                {"payloads_repeated", wires.repeated},
                {"payloads_late", wires.late},
                {"crashes", count_of("crash")},
                {"pauses", count_of("pause")},
                {"clock_jumps", count_of("clock_jump")},
                {"disk_errors", count_of("disk_error")}};
  for (const auto& [name, n] : run_.counters) r.counters.emplace(name, n);
  if (run_.domain) r.counters["events_delivered"] = run_.domain->events.deliveries();
  add_delays(r, "message", run_.message_delays);
  add_delays(r, "event", run_.event_delays);
  for (const auto& [limit, times] : world_.reached_limits()) r.counters["limit." + limit] = times;
  auto dropped = run_.dropped;
  for (const auto& n : run_.nodes) n->add_drops(dropped);
  for (const auto& [reason, n] : dropped) r.counters["drop." + reason] = n;
  return r;
}

void simulated_run::dismiss() {
  is_dismissed_ = true;
  stage_.stop();
  world_.wires().rewrite = {};
  for (const auto& n : run_.nodes) n->destroy();
}

void simulated_run::perform(const action& a) {
  if (a.is_work()) return run_.work.perform(a);
  run_.record(trace_kind::fault, a.node(), 0, 0, run_.log ? describe(a, run_.what) : std::string{});
  stage_.runner.strike(a);
}

void simulated_run::heal() {
  run_.healed = true;
  run_.record(trace_kind::heal, any_node);
  stage_.runner.heal();
  if (run_.has_work && !waits_for_steps_) settle();
}

void simulated_run::settle() {
  run_.healed_ms = run_.now();
  world_.after(probes_after_ms, [this] { probe(); });
}

/// Makes every honest node send a message to an honest neighbour. Without faults, each has to arrive.
void simulated_run::probe() {
  if (is_dismissed_) return;
  probed_ = true;
  for (auto& node : run_.nodes) {
    const auto others = node->neighbours();
    if (!node->honest() || others.empty()) continue;
    message_info m;
    m.from = node->index();
    m.to = others[run_.seed % others.size()];
    m.reliable = m.probe = true;
    m.ttl_ms = static_cast<std::uint32_t>(std::min<time_ms>(run_.what.converge_ms, ttl_max_ms));
    ++run_.probes_open;
    node->post(run_.number(m), 8);
  }
}

void simulated_run::check() {
  if (is_dismissed_) return;
  world_.run_for(0); // so that no message waits in a mailbox, where the judges would miss it
  for (const auto& node : run_.nodes) node->check_bounds();
  if (run_.copied_bytes > copies_free_bytes + run_.large_bytes * 3 / 10 && is_undisturbed(run_))
    run_.judge.violate(invariant::few_copies, "links got " + std::to_string(run_.copied_bytes) +
                                                  " bytes of copies for " + std::to_string(run_.large_bytes) +
                                                  " bytes of large messages");
  if (run_.has_idle_engines && !run_.healed) call_idle_engines();
  if (run_.calls_domain() && !run_.healed) call_domain();
  if (converged_at_ == 0 && probed_ && !unsettled() && !probe_domain()) {
    converged_at_ = run_.now();
    run_.record(trace_kind::converged, any_node);
    world_.after(linger_ms, [this] {
      world_.run_for(0);
      if (is_dismissed_) return;
      done_ = !unsettled();
      if (!done_) converged_at_ = 0; // a late delivery is on its way to the others
    });
  }
  world_.after(check_every_ms, [this] { check(); });
}

/// Lets a few nodes call the idle engine of each node whose other engine suffers faults.
void simulated_run::call_idle_engines() {
  const auto count = static_cast<std::uint32_t>(run_.nodes.size());
  for (const auto callee : hindered_)
    for (std::uint32_t i = 1; i < std::min(count, idle_callers + 1); ++i)
      node((callee + i) % count).call_idle_engine_of(callee);
}

/// Lets the first member call the domain, once it has a link to a member whose engines no fault hits.
void simulated_run::call_domain() {
  auto& caller = node(run_.domain->nodes.front());
  if (!caller.alive()) return;
  const auto members = caller.sight().members;
  const auto is_idle_member = [&](std::uint32_t i) { // an introducer is listed before it has entered
    return members.contains(i) && !hindered_.contains(i) && node(i).alive() && node(i).sight().is_in;
  };
  if (std::ranges::none_of(caller.neighbours(), is_idle_member)) return;
  for (std::uint32_t i = 0; i < domain_calls_at_once; ++i) caller.call_domain(engine_faults_);
}

/// Makes every honest member write and publish once after the faults. Returns whether it did so now.
bool simulated_run::probe_domain() {
  if (!run_.domain || std::exchange(domain_probed_, true)) return false;
  for (const auto i : run_.domain->nodes)
    if (run_.nodes[i]->honest()) run_.nodes[i]->probe_domain();
  return true;
}

/// Returns what has not settled yet, and the invariant that it violates if it never does.
std::optional<broken> simulated_run::unsettled() const {
  const auto some = [](std::string what) { return broken{invariant::converges, std::move(what)}; };
  if (run_.probes_open > 0) return some(std::to_string(run_.probes_open) + " messages of the healed phase");
  for (const auto& node : run_.nodes) {
    if (!node->honest()) continue;
    if (const auto what = node->unsettled(); !what.empty())
      return some(node_name(run_.what, node->index()) + ": " + what);
  }
  if (auto what = adverts_apart(); !what.empty()) return some(std::move(what));
  if (run_.domain) return sim::unsettled(run_);
  return std::nullopt;
}

/// Returns the version of an honest node's advert that `node` knows. 0 means none.
std::uint64_t simulated_run::version_known(std::uint32_t node, std::uint32_t of) const {
  const auto& subject = *run_.nodes[of];
  const auto* advert = subject.honest() ? run_.nodes[node]->adverts().node(subject.node_id()) : nullptr;
  return advert ? advert->value.version : 0;
}

/// Linked nodes exchange adverts, so both must know the same versions. Without gossip, or in a network that looks
/// adverts up, a node tells only of itself. Returns a difference, or an empty string.
std::string simulated_run::adverts_apart() const {
  if (const auto reached = world_.reached_limits(); reached.contains("known_nodes")) return {}; // it forgets adverts
  const bool is_large = (run_.what.contacts > 0 || run_.is_guest) && run_.nodes.size() > limit_settings{}.flooded_nodes;
  const bool floods = run_.what.gossip && !is_large;
  for (const auto& node : run_.nodes) {
    if (!node->honest()) continue;
    const auto i = node->index();
    for (const auto n : node->neighbours()) {
      const auto end = floods ? run_.nodes.size() : i + 1;
      for (std::uint32_t of = floods ? 0 : i; of < end; ++of)
        if (const auto version = version_known(i, of); version != 0 && version != version_known(n, of))
          return node_name(run_.what, n) + " does not know what its neighbour " + node_name(run_.what, i) +
                 " knows of " + node_name(run_.what, of);
    }
  }
  return {};
}

void simulated_run::conclude() {
  if (converged_at_ == 0) {
    const auto left = probed_ ? unsettled() : broken{invariant::converges, "the run ended before the final check"};
    const auto why = left.value_or(broken{invariant::converges, "the nodes agreed too late after the last fault"});
    run_.judge.violate(why.what, "not settled " + std::to_string(run_.what.converge_ms) +
                                     " ms after the faults ended: " + why.text);
    return;
  }
  run_.judge.finish();
  if (!run_.domain || !is_open(run_)) return;
  run_.domain->members.finish(domain_views(run_));
}

} // namespace hanse::sim
