#include "hanse/lab/plan/scenario_keys.hpp"

#include "hanse/lab/plan/plan.hpp"
#include "hanse/protocols/dissemination/dissemination.hpp"

#include <algorithm>

namespace hanse::sim {

namespace {

constexpr std::size_t name_size_max = 64; // characters
constexpr std::size_t times_max = 10'000; // entries of "at_ms"

/// Collects problems, each with the path of the part that has it.
class inspector {
public:
  explicit inspector(const scenario& s) : scenario_(s) {}

  std::vector<std::string> run() {
    std::uint64_t nodes = 0; // 64 bits, because node_count() could overflow
    for (const auto& g : scenario_.groups) nodes += g.count;
    if (scenario_.groups.empty()) problem("nodes", "expected at least one group of nodes");
    const auto most = scenario_.fidelity == fidelity_level::engines ? bare_nodes_max : nodes_max;
    if (nodes > most)
      problem("nodes", "expected 1.." + std::to_string(most) + ", found " + std::to_string(nodes) +
                           (nodes > bare_nodes_max ? "" : R"(; more nodes need "fidelity": "engines")"));
    if (nodes <= most) node_names_ = node_names(scenario_);
    std::ranges::sort(node_names_);
    visit_keys(*this, scenario_);
    if (nodes > 1) number("contacts", scenario_.contacts, 0, nodes - 1);
    if (const auto twice = std::ranges::adjacent_find(node_names_); twice != node_names_.end())
      problem("nodes", "two nodes are called \"" + *twice + "\"");
    std::uint64_t sends = 0;
    for (const auto& w : scenario_.workload) sends += w.per_minute * scenario_.duration_ms / 60'000 * nodes;
    if (problems_.empty() && sends > actions_max)
      problem("workload",
              "about " + std::to_string(sends) + " messages, expected at most " + std::to_string(actions_max));
    return std::move(problems_);
  }

  void number(const std::string& key, std::uint64_t value, std::uint64_t least, std::uint64_t most) {
    if (value < least || value > most)
      problem(key,
              "expected " + std::to_string(least) + ".." + std::to_string(most) + ", found " + std::to_string(value));
  }

  void range(const std::string& key, std::uint64_t from, std::uint64_t to, std::uint64_t least, std::uint64_t most) {
    number(key, from, least, most);
    if (to != from) number(key, to, least, most);
    if (from > to) problem(key, "expected a minimum that is no larger than the maximum");
  }

  void name(const std::string& key, const std::string& text) {
    if (text.empty() || text.size() > name_size_max || text == "*")
      problem(key, "expected a name of 1.." + std::to_string(name_size_max) + " characters other than \"*\"");
  }

  void group(const std::string& key, const std::string& name) {
    if (name == "*" || is_one_of(scenario_.groups, name)) return;
    std::string known;
    for (const auto& g : scenario_.groups) known += ", \"" + g.name + "\"";
    problem(key, "expected \"*\"" + known + ", found \"" + name + "\"");
  }

  void key(const std::string&, const auto&) {}

  template <class T>
  void key(const std::string& key, const std::vector<T>& items) {
    const auto most = std::same_as<T, topic_rule>  ? topics_max
                      : std::same_as<T, link_rule> ? link_rules_max
                      : std::is_class_v<T>         ? rules_max
                                                   : times_max;
    if (items.size() > most)
      return problem(key,
                     "expected at most " + std::to_string(most) + " entries, found " + std::to_string(items.size()));
    if constexpr (std::is_class_v<T>)
      for (std::size_t i = 0; i < items.size(); ++i) visit(key + "[" + std::to_string(i) + "].", items[i]);
  }

  template <class T>
  void key(const std::string& key, const std::optional<T>& part) {
    if (part) visit(key + ".", *part);
  }

private:
  void problem(const std::string& key, const std::string& what) { problems_.push_back(path_ + key + ": " + what); }

  void visit(std::string path, const auto& part) {
    path_ = std::move(path);
    visit_keys(*this, part);
    check(part);
    path_.clear();
  }

  static bool is_one_of(const auto& parts, const std::string& name) {
    return std::ranges::any_of(parts, [&](const auto& p) { return p.name == name; });
  }

  void check_single(const auto& parts, const std::string& name) {
    if (std::ranges::count_if(parts, [&](const auto& p) { return p.name == name; }) > 1)
      problem("name", "\"" + name + "\" exists twice");
  }

  void check(const node_group& g) {
    check_single(scenario_.groups, g.name);
    if (g.site.empty()) return;
    if (g.region != cloud_region{}) return problem("site", "this and \"region\" exclude each other");
    if (!scenario_.sites) return problem("site", "expected \"sites\" in the scenario, with a file of latencies");
    if (std::ranges::count(scenario_.sites->names, g.site) == 0)
      problem("site", "the file of \"sites\" has no site \"" + g.site + '"');
  }

  void check(const link_rule& l) {
    if (l.path.latency_min == l.path.latency_max && l.path.least_us() > l.path.most_us())
      problem("latency_ms", "expected a minimum that is no larger than the maximum");
  }

  void check(const site_matrix& m) {
    if (m.names.empty() || m.one_way_us.size() != m.names.size() * m.names.size())
      problem("one_way_ms", "expected a latency for each pair of sites");
  }

  void check(const computing_costs&) {}

  void check(const period& p) {
    if (p.to_ms != 0 && p.from_ms > p.to_ms) problem("to_ms", "expected a time after from_ms");
  }

  void check(const fault_rule& f) {
    check(f.when);
    if (type_of(f.what).timing != fault_timing::moments || !f.from.starts_with(last_reporter_prefix))
      check_nodes("from", f.from);
    check_nodes("to", f.to);
    if (f.what == fault_kind::faulty && problems_.empty())
      number("count", f.count, 0, nodes_of(scenario_, f.from).size());
    if (type_of(f.what).name == churn_name && problems_.empty()) check_churn(f);
    if (scenario_.fidelity == fidelity_level::engines && problems_.empty()) check_pairs(f);
  }

  /// A schedule has an action for each pair of nodes that a fault of messages names, which could use up the machine's
  /// memory.
  void check_pairs(const fault_rule& f) {
    if (type_of(f.what).timing != fault_timing::share || f.from == "*" || f.to == "*") return;
    if (const auto pairs = nodes_of(scenario_, f.from).size() * nodes_of(scenario_, f.to).size();
        pairs > bare_pairs_max)
      problem("do", "this fault can hit " + std::to_string(pairs) + " pairs of nodes, expected at most " +
                        std::to_string(bare_pairs_max) + R"(; leave out "from" or "to")");
  }

  void check_churn(const fault_rule& f) {
    constexpr std::uint32_t weibull_shape_min = 200; // below it, most sessions would be shorter than a millisecond
    using enum session_distribution;
    if (f.distribution == exponential && f.shape_permille != 0)
      problem("shape_permille", R"(only the "distribution" "weibull" or "pareto" has a shape)");
    if (f.distribution == weibull && f.shape_permille < weibull_shape_min)
      problem("shape_permille",
              "expected the shape in thousandths, from " + std::to_string(weibull_shape_min) + " on; 500 means 0.5");
    if (f.distribution == pareto && f.shape_permille <= 1000)
      problem("shape_permille", "expected the shape in thousandths, above 1000, because sessions need a mean");
    if (f.session_ms == 0) return;
    const auto crashes =
        nodes_of(scenario_, f.from).size() * scenario_.duration_ms / (f.session_ms + f.length_ms.max / 2);
    if (crashes > actions_max)
      problem("session_ms",
              "about " + std::to_string(crashes) + " crashes, expected at most " + std::to_string(actions_max));
  }

  void check_nodes(const std::string& key, const std::string& name) {
    if (name == "*" || is_one_of(scenario_.groups, name) || std::ranges::binary_search(node_names_, name)) return;
    problem(key, "expected \"*\", a group or a node, found \"" + name + "\"");
  }

  void check(const workload_rule& w) {
    if (w.what != work_kind::send && !scenario_.domain)
      problem("do", "expected a \"domain\" in the scenario, for \"" + std::string{to_string(w.what)} + "\"");
    if (w.what == work_kind::publish && !is_one_of(scenario_.topics, w.topic))
      problem("topic", "expected the name of one of the \"topics\", found \"" + w.topic + "\"");
    check(w.when);
  }

  void check(const domain_rule& d) {
    name("name", d.name);
    std::uint64_t members = 0;
    for (const auto& g : scenario_.groups)
      if (d.members == "*" || d.members == g.name) members += g.count;
    number("introducers", d.introducers, 1, std::clamp<std::uint64_t>(members, 1, 8));
    if (const auto fine = dissemination_registry::builtin().check(d.dissemination, d.parameters); !fine)
      problem(fine.code() == errc::bad_config ? "parameters" : "dissemination",
              "expected what a domain may name; " + hanse::to_string(fine.error()));
  }

  void check(const topic_rule& t) {
    if (!scenario_.domain) problem("name", "expected a \"domain\" in the scenario: topics belong to one");
    check_single(scenario_.topics, t.name);
  }

  const scenario& scenario_;
  std::vector<std::string> node_names_; ///< sorted; empty if there are too many nodes
  std::string path_;
  std::vector<std::string> problems_;
};

} // namespace

std::uint32_t scenario::node_count() const noexcept {
  std::uint32_t n = 0;
  for (const auto& g : groups) n += g.count;
  return n;
}

std::vector<std::string> problems_of(const scenario& s) {
  return inspector{s}.run();
}

} // namespace hanse::sim
