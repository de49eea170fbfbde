#include "hanse/lab/plan/fault_runner.hpp"

#include <ranges>

namespace hanse::sim {
namespace {

/// Removes the values of one key, and returns them in their order.
template <class T>
std::vector<T> take_all(std::multimap<std::uint32_t, T>& by_node, std::uint32_t node) {
  std::vector<T> values;
  const auto [first, last] = by_node.equal_range(node);
  for (auto entry = first; entry != last; ++entry) values.push_back(std::move(entry->second));
  by_node.erase(first, last);
  return values;
}

} // namespace

void fault_runner::prepare(const scenario& s, std::uint64_t seed, std::vector<action> schedule, performer perform) {
  crash_within_ms_ = s.crash_within_ms;
  timetable_.emplace(s, seed, std::move(schedule), stage, std::move(perform));
}

void fault_runner::strike(const action& fault) {
  const bool has_node = fault.node() == any_node || fault.node() < nodes_.size();
  if (has_node && stage.offers(fault.needs())) fault.what_->perform(*this, fault);
}

void fault_runner::heal() {
  stop();
  stage.calm_network();
  while (!endings_.empty()) endings_.extract(endings_.begin()).mapped()();
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) { // first, because actors run while a node starts
    stage.calm(node);
    for (const auto& action : take_all(healers_, node)) action();
    if (std::exchange(nodes_[node].paused_until, 0) != 0) update_pause(node);
  }
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) {
    nodes_[node].down_until = 0;
    restart_if_due(node);
  }
}

// --- steps ---

void fault_runner::hold(outage kind, std::uint32_t node, holder by) {
  auto& n = nodes_[node];
  if (kind == outage::pause) {
    if (!stage.is_up(node)) return;
    n.held_paused.insert(by);
    return pause(node, 0);
  }
  if (n.held_down.empty()) begin_outage(kind == outage::crash ? "crash" : "stop", node);
  if (kind == outage::stop && stage.is_up(node)) {
    stage.shut_down(node);
    n.is_down = false; // as in `reboot`
    forget(node);
    keep_down(node, 0);
  }
  reboot(node, 0);
  n.held_down.insert(by);
}

void fault_runner::release(outage kind, std::uint32_t node, std::optional<holder> by) {
  auto& holders = kind == outage::pause ? nodes_[node].held_paused : nodes_[node].held_down;
  if (std::erase_if(holders, [by](holder h) { return h == by.value_or(h); }) == 0 || !holders.empty()) return;
  if (kind == outage::pause) return update_pause(node);
  keep_down(node, 0); // for as long as it takes to start
  restart_if_due(node);
}

void fault_runner::split(const named_sides& sides, holder by) {
  held_paths_.erase(by);
  if (!sides.groups.empty()) held_paths_[by] = {std::make_shared<const blocked_paths>(sides)};
  stage.hold_paths(held_paths_ | std::views::values | std::ranges::to<std::vector>());
}

void fault_runner::bounce(std::uint32_t node) {
  reboot(node, 0);
  restart_if_due(node);
}

// --- time ---

void fault_runner::after(time_ms delay, callback action) {
  stage.after(delay, [is_alive = std::weak_ptr{is_alive_}, action = std::move(action)] {
    if (!is_alive.expired()) action();
  });
}

void fault_runner::until(time_ms length, callback end) {
  const std::pair key{length == until_healed ? length : stage.now() + length, ++last_ending_};
  endings_.emplace(key, std::move(end));
  if (length == until_healed) return;
  after(length, [this, key] {
    if (const auto ending = endings_.extract(key)) ending.mapped()();
  });
}

fault_runner::callback fault_runner::unless_stopped(std::uint32_t node, callback action) {
  return [this, node, before = stops(node), action = std::move(action)] {
    if (stops(node) == before) action();
  };
}

// --- the record ---

void fault_runner::show(const action& fault, time_ms length) {
  stage.note(fault, true);
  until(length, [this, fault] { stage.note(fault, false); });
}

void fault_runner::begin(std::string_view kind, std::uint32_t node) {
  count(kind);
  stage.note(kind, node, true);
}

void fault_runner::begin_outage(std::string_view kind, std::uint32_t node) {
  begin(kind, node);
  outages_.emplace(node, kind);
}

// --- nodes ---

void fault_runner::reboot(std::uint32_t node, time_ms down_ms) {
  if (!stage.is_up(node)) return;
  nodes_[node].is_down = false; // something else may have started it early
  forget(node);
  stage.crash(node);
  keep_down(node, down_ms);
}

void fault_runner::keep_down(std::uint32_t node, time_ms down_ms) {
  auto& n = nodes_[node];
  down_ms += stage.draw_start_ms();
  n.is_down = true;
  n.down_until = std::max(n.down_until, stage.now() + down_ms);
  after(down_ms, unless_stopped(node, [this, node] { restart_if_due(node); }));
}

void fault_runner::restart_if_due(std::uint32_t node) {
  auto& n = nodes_[node];
  if (n.down_until > stage.now() || !n.held_down.empty() || !std::exchange(n.is_down, false)) return;
  const auto kinds = take_all(outages_, node);
  stage.start(node);
  for (const auto kind : kinds) stage.note(kind, node, false);
}

void fault_runner::forget(std::uint32_t node) {
  auto& n = nodes_[node];
  if (n.is_down) return;
  n = {.stops = n.stops + 1};
  stage.forget(node);
  update_pause(node);
}

void fault_runner::pause(std::uint32_t node, time_ms length) {
  const auto until = stage.now() + length;
  if (!stage.is_paused(node)) begin("pause", node);
  nodes_[node].paused_until = std::max(nodes_[node].paused_until, until);
  stage.pause(node, until);
  after(length, unless_stopped(node, [this, node] { update_pause(node); }));
}

void fault_runner::update_pause(std::uint32_t node) {
  const auto& n = nodes_[node];
  if (n.paused_until <= stage.now() && n.held_paused.empty() && stage.resume(node)) stage.note("pause", node, false);
}

} // namespace hanse::sim
