// See internal/node_metrics.hpp. CAF cannot remove a metric, so this file edits the private list of its family.
#include "hanse/actors/caf_private/internal/node_metrics.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>

namespace hanse::internal {

template <class Type>
using metric_family_of = caf::telemetry::metric_family_impl<Type>;
template <class Type>
using metric_list = std::vector<std::unique_ptr<caf::telemetry::metric_impl<Type>>>;

// An explicit instantiation may name private members. Its friends pass them on.
template <class Type, auto Mutex, auto Lines>
struct family_access {
  friend std::mutex& mutex_of(metric_family_of<Type>& family) { return family.*Mutex; }
  friend metric_list<Type>& lines_of(metric_family_of<Type>& family) { return family.*Lines; }
};
template struct family_access<caf::telemetry::int_counter, &caf::telemetry::int_counter_family::mx_,
                              &caf::telemetry::int_counter_family::metrics_>;
template struct family_access<caf::telemetry::int_gauge, &caf::telemetry::int_gauge_family::mx_,
                              &caf::telemetry::int_gauge_family::metrics_>;
std::mutex& mutex_of(caf::telemetry::int_counter_family& family);
std::mutex& mutex_of(caf::telemetry::int_gauge_family& family);
metric_list<caf::telemetry::int_counter>& lines_of(caf::telemetry::int_counter_family& family);
metric_list<caf::telemetry::int_gauge>& lines_of(caf::telemetry::int_gauge_family& family);

namespace {

using caf_text = decltype(std::declval<caf::telemetry::label_view>().name()); // CAF 0.18 has its own string_view

std::vector<caf_text> names_in(const node_metrics::labels& labels) {
  std::vector<caf_text> names;
  for (const auto& label : labels) names.push_back(label.name());
  return names;
}

/// The gauge of running nodes. The registry owns it, so it also keeps what the nodes of an actor system share.
class running_nodes_gauge final : public caf::telemetry::metric_impl<caf::telemetry::int_gauge> {
public:
  running_nodes_gauge() : metric_impl({}) {}

  static running_nodes_gauge& of(caf::telemetry::metric_registry& registry) {
    auto& family = *registry.gauge_family("hanse", "nodes", std::initializer_list<caf_text>{},
                                          "Nodes that run in this actor system.");
    const std::lock_guard guard{mutex_of(family)};
    if (lines_of(family).empty()) lines_of(family).push_back(std::make_unique<running_nodes_gauge>());
    return static_cast<running_nodes_gauge&>(*lines_of(family).front());
  }

  void enter(const std::string& node) {
    const std::lock_guard guard{mutex_};
    ++sharers_[node];
    impl().inc();
  }

  void leave(const std::string& node) {
    const std::lock_guard guard{mutex_};
    impl().dec();
    if (--sharers_[node] != 0) return;
    sharers_.erase(node);
    for (auto* family : counter_families_) remove_lines(*family, node);
    for (auto* family : gauge_families_) remove_lines(*family, node);
  }

  void note(caf::telemetry::int_counter_family* family) {
    const std::lock_guard guard{mutex_};
    counter_families_.insert(family);
  }

  void note(caf::telemetry::int_gauge_family* family) {
    const std::lock_guard guard{mutex_};
    gauge_families_.insert(family);
  }

private:
  template <class Type>
  void remove_lines(metric_family_of<Type>& family, const std::string& node) {
    const auto names_node = [&](const caf::telemetry::label& l) {
      return l.name() == caf_text{"node"} && l.value() == caf_text{node};
    };
    const std::lock_guard guard{mutex_of(family)};
    for (auto& line : lines_of(family)) {
      if (std::ranges::none_of(line->labels(), names_node)) continue;
      const_cast<std::vector<caf::telemetry::label>&>(line->labels()) = std::vector<caf::telemetry::label>{};
      removed_.push_back(std::move(line));
    }
    std::erase(lines_of(family), nullptr);
  }

  std::mutex mutex_;
  std::map<std::string, std::size_t> sharers_; ///< how many nodes have each value of the label "node"
  std::set<caf::telemetry::int_counter_family*> counter_families_;
  std::set<caf::telemetry::int_gauge_family*> gauge_families_;
  /// CAF's exporter remembers the name of a line by its address, and would give that name to another metric at the same
  /// address. So a removed line keeps its address, which takes about 60 bytes.
  std::deque<std::unique_ptr<caf::telemetry::metric>> removed_;
};

} // namespace

node_metrics::node_metrics(caf::telemetry::metric_registry& registry, std::string node)
    : registry_(&registry), node_(std::move(node)) {
  running_nodes_gauge::of(*registry_).enter(node_);
}

caf::telemetry::int_counter& node_metrics::counter(std::string_view name, std::string_view help, labels more) {
  const std::lock_guard guard{mutex_};
  if (is_withdrawn_) return unexported_counter_;
  more.emplace_back("node", node_);
  auto* family = registry_->counter_family("hanse", name, names_in(more), help, "1", true);
  running_nodes_gauge::of(*registry_).note(family);
  return *family->get_or_add(more);
}

caf::telemetry::int_gauge& node_metrics::gauge(std::string_view name, std::string_view help, labels more) {
  const std::lock_guard guard{mutex_};
  if (is_withdrawn_) return unexported_gauge_;
  more.emplace_back("node", node_);
  auto* family = registry_->gauge_family("hanse", name, names_in(more), help);
  running_nodes_gauge::of(*registry_).note(family);
  return *family->get_or_add(more);
}

void node_metrics::withdraw() {
  const std::lock_guard guard{mutex_};
  if (!std::exchange(is_withdrawn_, true)) running_nodes_gauge::of(*registry_).leave(node_);
}

} // namespace hanse::internal
