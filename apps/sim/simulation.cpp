// See simulation.hpp. The run performs the schedule, then ends all faults and waits until the nodes have converged.
#include "hanse/sim/simulation.hpp"

#include "hanse/sim/nodes/sim_node.hpp"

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
      auto path = usual_path(s);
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
      : world_(s, seed, options.log), schedule_(schedule), options_(options) {}

  run_result run() {
    build();
    const auto end = world_.what.duration_ms + world_.what.converge_ms + linger_ms;
    world_.events.at(world_.what.duration_ms, [this] { heal(); });
    world_.events.at(check_every_ms, [this] { check(); });
    while (!done_ && !world_.judge.verdict()) {
      const auto next = std::min({world_.events.next(), world_.net.next_event_time(), next_action()});
      if (next > end) break;
      world_.now = next;
      step();
      if (++steps_ % stop_every == 0 && options_.stop && options_.stop()) {
        interrupted_ = true;
        break;
      }
    }
    if (!interrupted_ && !world_.judge.verdict()) conclude();
    return result();
  }

private:
  void build() {
    const auto n = world_.what.node_count();
    world_.judge.set_names(node_names(world_.what));
    for (std::uint32_t i = 0; i < n; ++i) {
      world_.nodes.push_back(std::make_unique<sim_node>(world_, i));
      world_.owners[world_.nodes[i]->node_id()] = i;
      world_.owners[world_.nodes[i]->engine_id()] = i;
    }
    set_paths();
    // All nodes start before any of them learns tickets, so that every ticket exists by then.
    for (auto& node : world_.nodes) node->start();
    if (world_.domain) world_.domain->seal(world_);
    for (std::uint32_t i = 0; i < n; ++i)
      world_.nodes[i]->set_contacts(contacts_of(world_.what, world_.seed, i), world_.what.contacts > 0);
    for (auto& node : world_.nodes) node->meet();
  }

  void set_paths() {
    for (const auto& rule : links_of(world_.what)) {
      if (rule.from == "*" && rule.to == "*") continue; // the network's default path
      const auto receivers = nodes_of(world_.what, rule.to);
      for (const auto a : nodes_of(world_.what, rule.from))
        for (const auto b : receivers)
          if (a != b) world_.net.set_path(network_host(a), network_host(b), rule.path);
    }
  }

  time_ms next_action() const { return next_ < schedule_.size() ? schedule_[next_].at : UINT64_MAX; }

  void step() {
    while (next_action() <= world_.now && !world_.judge.verdict()) perform(schedule_[next_++]);
    if (world_.net.next_event_time() <= world_.now)
      for (auto& e : world_.net.advance(world_.now)) {
        world_.nodes[static_cast<std::size_t>(std::stoul(e.host.substr(1)))]->on_event(e);
        ++steps_;
      }
    while (world_.events.next() <= world_.now && !done_) {
      world_.events.take()();
      ++steps_;
    }
  }

  void perform(const action& a) {
    if (world_.healed || (a.a != any_node && a.a >= world_.nodes.size())) return;
    if (a.what == action_kind::send) return send(a);
    if (a.what >= action_kind::enter) {
      if (world_.domain) world_.nodes[a.a]->act(a);
      return;
    }
    world_.record(trace_kind::fault, a.a, static_cast<std::uint64_t>(a.what), a.b,
                  options_.log ? describe(a, world_.what) : std::string{});
    switch (a.what) {
    case action_kind::loss:
    case action_kind::duplicate:
    case action_kind::replay:
    case action_kind::reorder:
      return world_.chaos.add(a);
    case action_kind::clog:
      ++world_.faults[fault_kind::clog];
      return world_.net.clog(network_host(a.a), network_host(a.b), a.y, world_.now);
    case action_kind::block:
      if (partitions_.emplace(a.at, a.y).second) ++world_.faults[fault_kind::partition]; // it blocks many paths
      world_.net.clog(network_host(a.a), network_host(a.b), a.y, world_.now);
      if (!a.flag) world_.net.clog(network_host(a.b), network_host(a.a), a.y, world_.now);
      return;
    case action_kind::pause:
      return world_.nodes[a.a]->pause(a.y);
    case action_kind::clock_jump:
      return world_.nodes[a.a]->jump_clock(a.flag ? -static_cast<std::int64_t>(a.x) : static_cast<std::int64_t>(a.x));
    case action_kind::crash:
      return world_.nodes[a.a]->crash_after(a.x, a.flag, a.y);
    case action_kind::disk_error:
      return world_.nodes[a.a]->fail_disk(a.y);
    case action_kind::byzantine:
      ++world_.faults[fault_kind::byzantine];
      return world_.nodes[a.a]->turn(static_cast<byzantine_behaviour>(a.x));
    default:
      return;
    }
  }

  void send(const action& a) {
    if (a.b >= world_.nodes.size() || a.a == a.b || !world_.nodes[a.a]->alive()) return;
    message_info m{a.a, a.b, static_cast<std::uint32_t>(a.z), static_cast<std::uint32_t>(a.y), a.flag, false};
    world_.nodes[a.a]->post(world_.number(m), a.x);
  }

  void heal() {
    world_.healed = true;
    world_.record(trace_kind::heal, any_node);
    world_.chaos.clear();
    world_.net.heal(world_.now);
    for (auto& node : world_.nodes) node->heal();
    world_.events.at(world_.now + probes_after_ms, [this] { probe(); });
  }

  /// Makes every honest node send a message to an honest neighbour. Without faults, each has to arrive.
  void probe() {
    probed_ = true;
    for (auto& node : world_.nodes) {
      const auto others = node->neighbours();
      if (!node->honest() || others.empty()) continue;
      message_info m;
      m.from = node->index();
      m.to = others[world_.seed % others.size()];
      m.reliable = m.probe = true;
      m.ttl_ms = static_cast<std::uint32_t>(std::min<time_ms>(world_.what.converge_ms, ttl_max_ms));
      ++world_.probes_open;
      node->post(world_.number(m), 8);
    }
  }

  void check() {
    for (const auto& node : world_.nodes) node->check_bounds();
    if (converged_at_ == 0 && probed_ && !unsettled() && !probe_domain()) {
      converged_at_ = world_.now;
      world_.record(trace_kind::converged, any_node);
      world_.events.at(world_.now + linger_ms, [this] {
        done_ = !unsettled();
        if (!done_) converged_at_ = 0; // a late delivery is on its way to the others
      });
    }
    world_.events.at(world_.now + check_every_ms, [this] { check(); });
  }

  /// Makes every honest member write and publish once after the faults. Returns whether it did so now.
  bool probe_domain() {
    if (!world_.domain || std::exchange(domain_probed_, true)) return false;
    for (const auto i : world_.domain->nodes)
      if (world_.nodes[i]->honest()) world_.nodes[i]->probe_domain();
    return true;
  }

  /// Returns what has not settled yet, and the invariant that it violates if it never does.
  std::optional<broken> unsettled() const {
    const auto some = [](std::string what) { return broken{invariant::converges, std::move(what)}; };
    if (world_.probes_open > 0) return some(std::to_string(world_.probes_open) + " messages of the healed phase");
    for (const auto& node : world_.nodes) {
      if (!node->honest()) continue;
      if (const auto what = node->unsettled(); !what.empty())
        return some(node_name(world_.what, node->index()) + ": " + what);
    }
    if (auto what = adverts_apart(); !what.empty()) return some(std::move(what));
    if (world_.domain) return sim::unsettled(world_);
    return std::nullopt;
  }

  /// Returns the version of each honest node's advert that `node` knows, by index. 0 means none.
  std::vector<std::uint64_t> versions_known(const sim_node& node) const {
    std::vector<std::uint64_t> versions;
    for (const auto& subject : world_.nodes) {
      const auto* advert = subject->honest() ? node.adverts().node(subject->node_id()) : nullptr;
      versions.push_back(advert ? advert->value.version : 0);
    }
    return versions;
  }

  /// Linked nodes exchange adverts, so both must know the same versions. Returns a difference, or an empty string.
  std::string adverts_apart() const {
    std::vector<std::vector<std::uint64_t>> known;
    for (const auto& node : world_.nodes)
      known.push_back(node->honest() ? versions_known(*node) : std::vector<std::uint64_t>{});
    for (std::uint32_t i = 0; i < known.size(); ++i) {
      if (known[i].empty()) continue;
      for (const auto n : world_.nodes[i]->neighbours()) {
        if (known[i] == known[n]) continue;
        for (std::uint32_t of = 0; of < known[i].size(); ++of)
          if (known[i][of] != 0 && known[i][of] != known[n][of] && (world_.what.gossip || of == i))
            return node_name(world_.what, n) + " does not know what its neighbour " + node_name(world_.what, i) +
                   " knows of " + node_name(world_.what, of);
      }
    }
    return {};
  }

  void conclude() {
    if (converged_at_ == 0) {
      const auto left = probed_ ? unsettled() : broken{invariant::converges, "the run ended before the final check"};
      const auto why = left.value_or(broken{invariant::converges, "the nodes agreed too late after the last fault"});
      world_.judge.violate(why.what, "not settled " + std::to_string(world_.what.converge_ms) +
                                         " ms after the faults ended: " + why.text);
      return;
    }
    world_.judge.finish();
    if (!world_.domain || !is_open(world_)) return;
    world_.domain->members.finish(domain_views(world_));
  }

  run_result result() {
    run_result r;
    if (const auto& v = world_.judge.verdict()) {
      world_.record(trace_kind::violation, any_node, static_cast<std::uint64_t>(v->what), 0, v->text);
      r.violation = violation{v->what, steps_, world_.now, v->text};
    }
    r.trace_hash = world_.hash.finish();
    r.steps = steps_;
    r.virtual_ms = world_.now;
    r.converged_ms = converged_at_ == 0 ? 0 : converged_at_ - world_.what.duration_ms;
    r.real_signatures = world_.signing.real();
    r.interrupted = interrupted_;
    for (const auto& [name, n] : world_.counters) r.counters.emplace(name, n);
    r.counters["records"] = world_.hash.records();
    if (world_.domain) r.counters["events_delivered"] = world_.domain->events.deliveries();
    add_delays(r, "message", world_.message_delays);
    add_delays(r, "event", world_.event_delays);
    for (const auto& [code, n] : world_.dropped) r.counters["drop." + std::string{to_string(code)}] = n;
    count_faults(r);
    for (const auto& [kind, counter] :
         {std::pair{"messages", "delivered"}, {"deliveries", "events_delivered"}, {"writes", "writes"}})
      if (const auto n = r.counters.find(counter); n != r.counters.end() && n->second > 0) r.checked[kind] = n->second;
    return r;
  }

  void count_faults(run_result& r) const {
    for (const auto& f : world_.what.faults) r.faults[std::string{to_string(f.what)}] = 0;
    const auto add = [&r](auto kind, std::uint64_t n) {
      if (n > 0) r.faults[std::string{to_string(kind)}] = n;
    };
    for (const auto& [kind, n] : world_.faults) add(kind, n);
    for (const auto& [kind, n] : world_.chaos.hits) add(kind, n);
    add(fault_kind::pause, world_.counters.at("pauses"));
    add(fault_kind::clock_jump, world_.counters.at("clock_jumps"));
    add(fault_kind::disk_error, world_.counters.at("disk_errors"));
  }

  static void add_delays(run_result& r, const std::string& what, std::vector<time_ms> delays) {
    if (delays.empty()) return;
    std::ranges::sort(delays);
    r.counters[what + "_p50_ms"] = delays[(delays.size() - 1) / 2];
    r.counters[what + "_p99_ms"] = delays[(delays.size() - 1) * 99 / 100];
  }

  world world_;
  const std::vector<action>& schedule_;
  const run_options& options_;
  std::size_t next_ = 0; // index into schedule_
  std::uint64_t steps_ = 0;
  std::set<std::pair<time_ms, time_ms>> partitions_; // by begin and end
  time_ms converged_at_ = 0;
  bool probed_ = false, domain_probed_ = false, done_ = false, interrupted_ = false;
};

} // namespace

run_result run(const scenario& s, std::uint64_t seed, const run_options& options) {
  return run(s, seed, plan(s, seed), options);
}

run_result run(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options) {
  return runner{s, seed, schedule, options}.run();
}

} // namespace hanse::sim
