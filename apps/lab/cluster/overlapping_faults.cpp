#include "hanse/lab/cluster/overlapping_faults.hpp"

#include "hanse/lab/cluster/cluster.hpp"

#include <ranges>

namespace hanse::app {
namespace {

bool is_pause(outage_kind kind) {
  return kind == outage_kind::pause || kind == outage_kind::unnoted_pause;
}

} // namespace

overlapping_faults::node_outages& overlapping_faults::outages_of(const std::string& node) {
  const std::lock_guard lock{nodes_mutex_};
  return nodes_[node];
}

expected<unit> overlapping_faults::take_out(outage_kind kind, const std::string& node, step_scope& scope) {
  using enum outage_kind;
  if (kind == pause) return cluster_.pause(node, true, scope);
  if (kind == crash || kind == stop) return cluster_.end(node, kind == crash ? SIGKILL : SIGTERM, scope);
  if (kind != failure && !cluster_.state_of(node).running) return error{errc::not_found, node + " is not running"};
  if (kind == unnoted_pause) {
    cluster_.platform().pause(node, true);
    return ok();
  }
  cluster_.journal.fault_ends("pause", node);
  return cluster_.platform().end(node, SIGKILL, scope);
}

expected<unit> overlapping_faults::begin_outage(outage_kind kind, const std::string& node, step_scope& scope) {
  auto& of_node = outages_of(node);
  const std::lock_guard lock{of_node.changing};
  auto& all = is_pause(kind) ? of_node.paused : of_node.down;
  ++all.count;
  if (all.has_begun) return ok();
  HANSE_CHECK(take_out(kind, node, scope));
  all.has_begun = true;
  return ok();
}

expected<unit> overlapping_faults::end_outage(outage_kind kind, const std::string& node, step_scope& scope) {
  auto& of_node = outages_of(node);
  const std::lock_guard lock{of_node.changing};
  auto& all = is_pause(kind) ? of_node.paused : of_node.down;
  if (--all.count > 0 || !std::exchange(all.has_begun, false)) return ok();
  const auto runs = cluster_.state_of(node).running; // a crash may have ended a pause, and a step a crash
  if (runs != is_pause(kind)) return ok();
  HANSE_CHECK(is_pause(kind) ? cluster_.pause(node, false, scope) : cluster_.start(node, scope));
  cluster_.renew_tickets(node, scope);
  return ok();
}

expected<unit> overlapping_faults::block(const std::string& name, const sim::named_sides& sides, bool loses_messages) {
  const std::lock_guard lock{network_mutex_};
  blocked_.erase(name);
  if (!sides.groups.empty()) blocked_[name] = {std::make_shared<const sim::blocked_paths>(sides), loses_messages};
  return cluster_.platform().block(blocked_ | std::views::values | std::ranges::to<std::vector>());
}

expected<unit> overlapping_faults::split(const std::string& name, const sim::named_sides& sides) {
  HANSE_CHECK(block(name, sides));
  cluster_.journal.fault_ends("partition", name);
  if (!sides.groups.empty()) cluster_.journal.fault_begins("partition", name, in_words(sides));
  return ok();
}

} // namespace hanse::app
