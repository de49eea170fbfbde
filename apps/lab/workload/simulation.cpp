// See hanse/lab/simulation.hpp. The run performs the schedule, then ends all faults and waits until the nodes have
// converged.
#include "hanse/lab/simulation.hpp"

#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/lab/workload/internal/workload_node.hpp"
#include "hanse/lab/world/wiring.hpp"

namespace hanse::sim {

namespace {

constexpr time_ms check_every_ms = 500;    // between checks of convergence and of table sizes
constexpr time_ms probes_after_ms = 2000;  // time for links to come up after the faults end
constexpr time_ms linger_ms = 3000;        // the run continues after convergence, to catch late deliveries
constexpr std::uint64_t stop_every = 4096; // steps between calls of run_options::stop

/// Round trips in ms between the regions of `cloud_region`: means of February 2024 between virtual machines in IBM
/// Cloud (cloud.ibm.com/docs/vpc?topic=vpc-network-latency-dashboard).
constexpr std::array<std::array<time_ms, 10>, 10> round_trips{{
    {1, 34, 32, 123, 113, 118, 149, 185, 142, 144},
    {34, 1, 19, 92, 82, 107, 170, 215, 162, 130},
    {32, 19, 1, 98, 75, 87, 174, 215, 167, 119},
    {123, 92, 98, 1, 12, 29, 242, 260, 237, 196},
    {113, 82, 75, 12, 1, 26, 253, 272, 247, 186},
    {118, 107, 87, 29, 26, 1, 268, 281, 260, 205},
    {149, 170, 174, 245, 255, 268, 1, 124, 9, 293},
    {185, 215, 214, 260, 271, 285, 124, 1, 117, 329},
    {141, 164, 167, 237, 246, 259, 9, 117, 1, 286},
    {145, 128, 120, 196, 185, 206, 292, 326, 285, 1},
}};

/// The links between groups that have a region, and then those of the scenario.
std::vector<link_rule> links_of(const scenario& s) {
  std::vector<link_rule> out;
  for (const auto& from : s.groups)
    for (const auto& to : s.groups) {
      if (from.region == cloud_region{} || to.region == cloud_region{}) continue;
      auto path = path_for_all(s);
      path.latency_min = round_trips[std::size_t(from.region) - 1][std::size_t(to.region) - 1] / 2;
      path.latency_max = path.latency_min + 1;
      out.push_back({from.name, to.name, path});
    }
  out.insert(out.end(), s.links.begin(), s.links.end());
  return out;
}

class runner {
public:
  runner(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options)
      : run_(s, seed, options.log), schedule_(schedule), options_(options) {}

  run_result run() {
    start_nodes();
    auto& world = run_.world;
    world.after(run_.what.duration_ms, [this] { heal(); });
    world.after(check_every_ms, [this] { check(); });
    perform_due();
    world.run_until([this] { return is_over(); }, run_.what.duration_ms + run_.what.converge_ms + linger_ms);
    if (!interrupted_ && !run_.judge.verdict()) conclude();
    return result();
  }

private:
  /// All nodes start before any of them gets tickets, so that every ticket exists by then.
  void start_nodes() {
    set_paths();
    for (auto& node : run_.nodes) node->start();
    if (run_.domain && !run_.judge.verdict()) run_.domain->seal(run_);
    for (auto& node : run_.nodes) node->meet();
  }

  bool is_over() {
    if (options_.stop && ++looks_ % stop_every == 0) interrupted_ = options_.stop();
    return done_ || interrupted_ || run_.judge.verdict();
  }

  void set_paths() {
    for (const auto& rule : links_of(run_.what)) {
      if (rule.from == "*" && rule.to == "*") continue; // the network's default path
      const auto receivers = nodes_of(run_.what, rule.to);
      for (const auto a : nodes_of(run_.what, rule.from))
        for (const auto b : receivers)
          if (a != b) run_.world.network().set_path(network_host(a), network_host(b), rule.path);
    }
  }

  void perform_due() {
    const auto now = run_.now();
    while (next_ < schedule_.size() && schedule_[next_].at <= now && !run_.judge.verdict()) perform(schedule_[next_++]);
    if (next_ < schedule_.size() && schedule_[next_].at > now)
      run_.world.after(schedule_[next_].at - now, [this] { perform_due(); });
  }

  void perform(const action& a) {
    if (run_.healed ||
        (a.a >= run_.nodes.size() && (a.a != any_node || a.what == action_kind::send || a.what > action_kind::reorder)))
      return;
    if (a.what == action_kind::send) return send(a);
    if (a.what >= action_kind::enter && a.what <= action_kind::publish) {
      if (run_.domain) run_.nodes[a.a]->act(a);
      return;
    }
    run_.record(trace_kind::fault, a.a, static_cast<std::uint64_t>(a.what), a.b,
                options_.log ? describe(a, run_.what) : std::string{});
    if (a.what == action_kind::byzantine)
      run_.nodes[a.a]->turn(static_cast<byzantine_behaviour>(a.x));
    else
      run_.faults.apply(a);
  }

  void send(const action& a) {
    if (a.b >= run_.nodes.size() || a.a == a.b || !run_.nodes[a.a]->alive()) return;
    message_info m{a.a, a.b, static_cast<std::uint32_t>(a.z), static_cast<std::uint32_t>(a.y), a.flag, false};
    run_.nodes[a.a]->post(run_.number(m), a.x);
  }

  void heal() {
    run_.healed = true;
    run_.record(trace_kind::heal, any_node);
    run_.faults.heal();
    run_.world.after(probes_after_ms, [this] { probe(); });
  }

  /// Makes every honest node send a message to an honest neighbour. Without faults, each has to arrive.
  void probe() {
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

  void check() {
    run_.world.run_for(0); // so that no message waits in a mailbox, where the judges would miss it
    for (const auto& node : run_.nodes) node->check_bounds();
    if (converged_at_ == 0 && probed_ && !unsettled() && !probe_domain()) {
      converged_at_ = run_.now();
      run_.record(trace_kind::converged, any_node);
      run_.world.after(linger_ms, [this] {
        run_.world.run_for(0);
        done_ = !unsettled();
        if (!done_) converged_at_ = 0; // a late delivery is on its way to the others
      });
    }
    run_.world.after(check_every_ms, [this] { check(); });
  }

  /// Makes every honest member write and publish once after the faults. Returns whether it did so now.
  bool probe_domain() {
    if (!run_.domain || std::exchange(domain_probed_, true)) return false;
    for (const auto i : run_.domain->nodes)
      if (run_.nodes[i]->honest()) run_.nodes[i]->probe_domain();
    return true;
  }

  /// Returns what has not settled yet, and the invariant that it violates if it never does.
  std::optional<broken> unsettled() const {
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
  std::uint64_t version_known(std::uint32_t node, std::uint32_t of) const {
    const auto& subject = *run_.nodes[of];
    const auto* advert = subject.honest() ? run_.nodes[node]->adverts().node(subject.node_id()) : nullptr;
    return advert ? advert->value.version : 0;
  }

  /// Linked nodes exchange adverts, so both must know the same versions. Without gossip, a node tells only of itself.
  /// Returns a difference, or an empty string.
  std::string adverts_apart() const {
    for (const auto& node : run_.nodes) {
      if (!node->honest()) continue;
      const auto i = node->index();
      for (const auto n : node->neighbours()) {
        const auto end = run_.what.gossip ? run_.nodes.size() : i + 1;
        for (std::uint32_t of = run_.what.gossip ? 0 : i; of < end; ++of)
          if (const auto version = version_known(i, of); version != 0 && version != version_known(n, of))
            return node_name(run_.what, n) + " does not know what its neighbour " + node_name(run_.what, i) +
                   " knows of " + node_name(run_.what, of);
      }
    }
    return {};
  }

  void conclude() {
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

  run_result result() {
    run_result r;
    if (const auto& v = run_.judge.verdict()) {
      run_.record(trace_kind::violation, any_node, static_cast<std::uint64_t>(v->what), 0, v->text);
      r.violation = violation{v->what, run_.world.steps(), run_.now(), v->text};
    }
    r.trace_hash = run_.hash.finish();
    r.steps = run_.world.steps();
    r.virtual_ms = run_.now();
    r.converged_ms = converged_at_ == 0 ? 0 : converged_at_ - run_.what.duration_ms;
    r.real_signatures = !run_.stand_ins;
    r.interrupted = interrupted_;
    for (const auto& [name, n] : run_.counters) r.counters.emplace(name, n);
    r.counters["records"] = run_.hash.records();
    if (run_.domain) r.counters["events_delivered"] = run_.domain->events.deliveries();
    add_delays(r, "message", run_.message_delays);
    add_delays(r, "event", run_.event_delays);
    count_traffic(r);
    count_faults(r);
    for (const auto& [kind, counter] :
         {std::pair{"messages", "delivered"}, {"deliveries", "events_delivered"}, {"writes", "writes"}})
      if (const auto n = r.counters.find(counter); n != r.counters.end() && n->second > 0) r.checked[kind] = n->second;
    return r;
  }

  void count_faults(run_result& r) const {
    auto happened = run_.faults.happened();
    if (const auto liars = std::ranges::count_if(run_.nodes, [](const auto& n) { return !n->honest(); }))
      happened["byzantine"] = static_cast<std::uint64_t>(liars);
    r.faults = happened;
    for (const auto& f : run_.what.faults) r.faults.try_emplace(std::string{to_string(f.what)}, 0);
    for (const auto& [counter, fault] : {std::pair{"crashes", "crash"},
                                         {"pauses", "pause"},
                                         {"clock_jumps", "clock_jump"},
                                         {"disk_errors", "disk_error"}})
      r.counters[counter] = happened[fault];
  }

  void count_traffic(run_result& r) {
    const auto& wires = run_.world.wires().counts();
    r.counters.insert({{"bytes", wires.bytes},
                       {"payloads", wires.payloads},
                       {"payloads_lost", wires.lost},
                       {"payloads_repeated", wires.repeated},
                       {"payloads_late", wires.late}});
    auto dropped = run_.dropped;
    for (const auto& node : run_.nodes) node->add_drops(dropped);
    for (const auto& [reason, n] : dropped) r.counters["drop." + reason] = n;
  }

  static void add_delays(run_result& r, const std::string& what, std::vector<time_ms> delays) {
    if (delays.empty()) return;
    std::ranges::sort(delays);
    r.counters[what + "_p50_ms"] = delays[(delays.size() - 1) / 2];
    r.counters[what + "_p99_ms"] = delays[(delays.size() - 1) * 99 / 100];
  }

  run_state run_;
  const std::vector<action>& schedule_;
  const run_options& options_;
  std::size_t next_ = 0;    // index into schedule_
  std::uint64_t looks_ = 0; // calls of is_over
  time_ms converged_at_ = 0;
  bool probed_ = false, domain_probed_ = false, done_ = false, interrupted_ = false;
};

} // namespace

run_result run(const scenario& s, std::uint64_t seed, const run_options& options) {
  return run(s, seed, plan(s, seed), options);
}

run_result run(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options) {
  if (!hanse::internal::functions_of(caf::type_id_v<tick_atom>)) init_global_meta_objects();
  return runner{s, seed, schedule, options}.run();
}

} // namespace hanse::sim
