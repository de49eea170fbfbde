// See plan.hpp. Each rule has its own random stream, so that adding a rule does not change what the others do.
#include "hanse/lab/plan/plan.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/plan/work.hpp"

#include <algorithm>

namespace hanse::sim {

namespace {

constexpr std::uint64_t enter_stream = 3000;
constexpr std::uint64_t level_first = 2, level_count = 18; ///< levels that promotions assign, below introducers
constexpr std::uint64_t contacts_stream = 4000;            ///< rules have the streams from 1 and from 1000 on

std::uint64_t in_range(random_source& random, range r) {
  return r.min + random.below(r.max - r.min + 1);
}

class planner {
public:
  planner(const scenario& s, std::uint64_t seed) : scenario_(s), seed_(seed) {}

  std::vector<action> make() {
    for (std::size_t i = 0; i < scenario_.faults.size(); ++i) {
      seeded_random random{stream(1 + i)};
      add(scenario_.faults[i], random);
    }
    for (std::size_t i = 0; i < scenario_.workload.size(); ++i) {
      seeded_random random{stream(1000 + i)};
      add(scenario_.workload[i], random);
    }
    if (scenario_.domain) add_entries();
    std::erase_if(out_, [this](const action& a) { return a.at >= scenario_.duration_ms; });
    std::stable_sort(out_.begin(), out_.end(), [](const action& a, const action& b) { return a.at < b.at; });
    return std::move(out_);
  }

private:
  std::uint64_t stream(std::uint64_t purpose) const { return seed_ * 4096 + purpose; }

  std::vector<std::uint32_t> members(const std::string& group) const { return nodes_of(scenario_, group); }

  std::pair<time_ms, time_ms> span(const period& p) const {
    const auto to = p.to_ms == 0 ? scenario_.duration_ms : std::min(p.to_ms, scenario_.duration_ms);
    return {std::min(p.from_ms, to), to};
  }

  static std::uint32_t pick(const std::vector<std::uint32_t>& from, random_source& random) {
    return from[random.below(from.size())];
  }

  /// Returns a number of occurrences that is `per_minute` on average. Chance decides on the fraction.
  static std::uint64_t occurrences(std::uint64_t per_minute, time_ms length, random_source& random) {
    const auto total = per_minute * length;
    return total / 60'000 + (random.below(60'000) < total % 60'000 ? 1 : 0);
  }

  void add_entries() {
    seeded_random random{stream(enter_stream)};
    for (const auto node : domain_nodes(scenario_)) {
      const auto at = std::min(in_range(random, scenario_.domain->enter_ms), scenario_.duration_ms - 1);
      out_.emplace_back(at, enter_work{node});
    }
  }

  /// Adds work in the domain. Only introducers promote and expel, and they never leave.
  void add_domain_work(const workload_rule& w, random_source& random) {
    const auto [from, to] = span(w.when);
    if (from >= to || !scenario_.domain) return;
    const auto inside = domain_nodes(scenario_);
    const auto last_introducer = inside[scenario_.domain->introducers - 1];
    const bool by_rank = w.what == work_kind::promote || w.what == work_kind::expel;
    auto doers = members(w.from), targets = members(w.to);
    std::erase_if(doers, [&](auto n) {
      return !std::binary_search(inside.begin(), inside.end(), n) || (by_rank && n > last_introducer);
    });
    std::erase_if(targets,
                  [&](auto n) { return !std::binary_search(inside.begin(), inside.end(), n) || n <= last_introducer; });
    if (w.what == work_kind::leave) std::erase_if(doers, [&](auto n) { return n <= last_introducer; });
    if (by_rank && targets.empty()) return;
    for (const auto doer : doers)
      for (auto n = occurrences(w.per_minute, to - from, random); n > 0; --n)
        out_.push_back(draw_domain_work(w, from + random.below(to - from), doer, targets, random));
  }

  /// The order of the draws is that of the fields, because they stand in braces.
  action draw_domain_work(const workload_rule& w, time_ms at, std::uint32_t node,
                          const std::vector<std::uint32_t>& targets, random_source& random) const {
    switch (w.what) {
    case work_kind::put:
      return {at, put_work{node, random.below(registers_max)}};
    case work_kind::promote:
      return {at, promote_work{node, pick(targets, random), level_first + random.below(level_count)}};
    case work_kind::expel:
      return {at, expel_work{node, pick(targets, random)}};
    case work_kind::leave:
      return {at, leave_work{node, in_range(random, w.away_ms)}};
    default:
      const auto topic = std::ranges::find(scenario_.topics, w.topic, &topic_rule::name) - scenario_.topics.begin();
      return {at, publish_work{node, static_cast<topic_index>(topic), in_range(random, w.body_bytes),
                               random.below(1000) < w.reliable_permille}};
    }
  }

  void add(const workload_rule& w, random_source& random) {
    if (w.what != work_kind::send) return add_domain_work(w, random);
    const auto senders = members(w.from), all = members(w.to);
    const auto [from, to] = span(w.when);
    if (from >= to) return;
    for (const auto sender : senders) {
      auto receivers = all;
      std::erase(receivers, sender);
      if (!scenario_.gossip && scenario_.contacts > 0) { // it never learns of other nodes
        const auto known = contacts_of(scenario_, seed_, sender);
        std::erase_if(receivers, [&](auto r) { return !std::binary_search(known.begin(), known.end(), r); });
      }
      if (receivers.empty()) continue;
      if (w.destinations > 0 && w.destinations < receivers.size()) {
        for (std::size_t i = 0; i < w.destinations; ++i)
          std::swap(receivers[i], receivers[i + random.below(receivers.size() - i)]);
        receivers.resize(w.destinations);
      }
      for (auto n = occurrences(w.per_minute, to - from, random); n > 0; --n) {
        const auto at = from + random.below(to - from);
        out_.emplace_back(at, send_work{sender, pick(receivers, random), in_range(random, w.body_bytes), w.ttl_ms,
                                        w.reply_permille, random.below(1000) < w.reliable_permille});
      }
    }
  }

  void add(const fault_rule& f, random_source& random) {
    const auto& type = type_of(f.what);
    const auto occur = [&](time_ms at, time_ms length, std::uint32_t node) {
      std::ranges::move(type.draw({scenario_, f, random, at, length, node}), std::back_inserter(out_));
    };
    const auto [from, to] = span(f.when);
    if (type.timing == fault_timing::share && f.permille == 0) return; // it is off, so no check may wait for its end
    if (type.timing != fault_timing::moments) return occur(from, to - from, any_node);
    const auto victims = members(f.from);
    if (victims.empty() || f.follows_events()) return;
    auto times = f.at_ms;
    for (auto n = from < to ? occurrences(f.per_minute, to - from, random) : 0; n > 0; --n)
      times.push_back(from + random.below(to - from));
    std::sort(times.begin(), times.end());
    for (const auto at : times) {
      const auto node = pick(victims, random); // drawn first: arguments have no order
      occur(at, in_range(random, f.length_ms), node);
    }
  }

  const scenario& scenario_;
  std::uint64_t seed_;
  std::vector<action> out_;
};

} // namespace

std::string node_name(const scenario& s, std::uint32_t index) {
  if (index == any_node) return "any";
  for (const auto& g : s.groups) {
    if (index < g.count) return g.count == 1 ? g.name : g.name + std::to_string(index + 1);
    index -= g.count;
  }
  return "unknown";
}

std::vector<std::string> node_names(const scenario& s) {
  std::vector<std::string> names;
  for (std::uint32_t i = 0; i < s.node_count(); ++i) names.push_back(node_name(s, i));
  return names;
}

bool in_group(const scenario& s, std::uint32_t index, std::string_view group) {
  if (group == "*") return true;
  if (std::ranges::count(s.groups, group, &node_group::name) == 0)
    return index < s.node_count() && node_name(s, index) == group;
  for (const auto& g : s.groups) {
    if (index < g.count) return g.name == group;
    index -= g.count;
  }
  return false;
}

std::vector<std::uint32_t> nodes_of(const scenario& s, std::string_view group) {
  std::vector<std::uint32_t> out;
  for (std::uint32_t i = 0; i < s.node_count(); ++i)
    if (in_group(s, i, group)) out.push_back(i);
  return out;
}

std::vector<std::uint32_t> domain_nodes(const scenario& s) {
  return s.domain ? nodes_of(s, s.domain->members) : std::vector<std::uint32_t>{};
}

std::vector<std::uint32_t> contacts_of(const scenario& s, std::uint64_t seed, std::uint32_t index) {
  const auto n = s.node_count();
  std::vector<std::uint32_t> out;
  if (s.contacts == 0 || s.contacts >= n - 1) {
    for (std::uint32_t i = 0; i < n; ++i)
      if (i != index) out.push_back(i);
    return out;
  }
  seeded_random random{seed * 4096 + contacts_stream + (std::uint64_t{index} << 40)};
  out.push_back((index + 1) % n); // a ring of all nodes
  while (out.size() < s.contacts) {
    const auto c = static_cast<std::uint32_t>(random.below(n));
    if (c != index && std::find(out.begin(), out.end(), c) == out.end()) out.push_back(c);
  }
  std::sort(out.begin(), out.end());
  return out;
}

std::vector<action> plan(const scenario& s, std::uint64_t seed) {
  return planner{s, seed}.make();
}

} // namespace hanse::sim
