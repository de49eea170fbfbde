// See internal/judged_run.hpp.
#include "hanse/lab/workload/internal/judged_run.hpp"

#include "hanse/lab/world/wiring.hpp"

#include <algorithm>

namespace hanse::sim {

namespace {

constexpr time_ms check_every_ms = 500;   // between checks of convergence and of table sizes
constexpr time_ms probes_after_ms = 2000; // time for links to come up after the faults end
constexpr time_ms linger_ms = 3000;       // the run continues after convergence, to catch late deliveries

} // namespace

judged_run::judged_run(const scenario& s, std::uint64_t seed, const run_stage& stage, trace_log* log)
    : run_(s, seed, stage, log) {}

void judged_run::begin() {
  if (run_.domain && !run_.judge.verdict()) run_.domain->seal(run_);
  run_.world.after(check_every_ms, [this] { check(); });
}

time_ms judged_run::settling_max_ms() const {
  return run_.what.converge_ms + linger_ms;
}

counts judged_run::checked() const {
  counts all{{"messages", run_.counters.at("delivered")},
             {"deliveries", run_.domain ? run_.domain->events.deliveries() : 0},
             {"writes", run_.counters.at("writes")}};
  std::erase_if(all, [](const auto& entry) { return entry.second == 0; });
  return all;
}

counts judged_run::faults() const {
  auto all = run_.faults.happened();
  if (const auto liars = std::ranges::count_if(run_.nodes, [](const auto& n) { return !n->honest(); }))
    all["byzantine"] = static_cast<std::uint64_t>(liars);
  return all;
}

void judged_run::dismiss() {
  is_dismissed_ = true;
  run_.world.wires().rewrite = {};
  for (const auto& node : run_.nodes) node->dismiss();
}

void judged_run::perform(const action& a) {
  if (run_.healed ||
      (a.a >= run_.nodes.size() && (a.a != any_node || a.what == action_kind::send || a.what > action_kind::reorder)))
    return;
  if (a.what == action_kind::send) return send(a);
  if (a.what >= action_kind::enter && a.what <= action_kind::publish) {
    if (run_.domain) run_.nodes[a.a]->act(a);
    return;
  }
  run_.record(trace_kind::fault, a.a, static_cast<std::uint64_t>(a.what), a.b,
              run_.log ? describe(a, run_.what) : std::string{});
  if (a.what == action_kind::byzantine)
    run_.nodes[a.a]->turn(static_cast<byzantine_behaviour>(a.x));
  else
    run_.faults.apply(a);
}

void judged_run::send(const action& a) {
  if (a.b >= run_.nodes.size() || a.a == a.b || !run_.nodes[a.a]->alive()) return;
  message_info m{a.a, a.b, static_cast<std::uint32_t>(a.z), static_cast<std::uint32_t>(a.y), a.flag, false};
  run_.nodes[a.a]->post(run_.number(m), a.x);
}

void judged_run::heal() {
  run_.healed = true;
  run_.record(trace_kind::heal, any_node);
  run_.faults.heal();
  run_.world.after(probes_after_ms, [this] { probe(); });
}

/// Makes every honest node send a message to an honest neighbour. Without faults, each has to arrive.
void judged_run::probe() {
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

void judged_run::check() {
  if (is_dismissed_) return;
  run_.world.run_for(0); // so that no message waits in a mailbox, where the judges would miss it
  for (const auto& node : run_.nodes) node->check_bounds();
  if (converged_at_ == 0 && probed_ && !unsettled() && !probe_domain()) {
    converged_at_ = run_.now();
    run_.record(trace_kind::converged, any_node);
    run_.world.after(linger_ms, [this] {
      run_.world.run_for(0);
      if (is_dismissed_) return;
      done_ = !unsettled();
      if (!done_) converged_at_ = 0; // a late delivery is on its way to the others
    });
  }
  run_.world.after(check_every_ms, [this] { check(); });
}

/// Makes every honest member write and publish once after the faults. Returns whether it did so now.
bool judged_run::probe_domain() {
  if (!run_.domain || std::exchange(domain_probed_, true)) return false;
  for (const auto i : run_.domain->nodes)
    if (run_.nodes[i]->honest()) run_.nodes[i]->probe_domain();
  return true;
}

/// Returns what has not settled yet, and the invariant that it violates if it never does.
std::optional<broken> judged_run::unsettled() const {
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
std::uint64_t judged_run::version_known(std::uint32_t node, std::uint32_t of) const {
  const auto& subject = *run_.nodes[of];
  const auto* advert = subject.honest() ? run_.nodes[node]->adverts().node(subject.node_id()) : nullptr;
  return advert ? advert->value.version : 0;
}

/// Linked nodes exchange adverts, so both must know the same versions. Without gossip, a node tells only of itself.
/// Returns a difference, or an empty string.
std::string judged_run::adverts_apart() const {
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

void judged_run::conclude() {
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
