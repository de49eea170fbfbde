#include "hanse/lab/world/fault_driver.hpp"

#include "hanse/lab/world/wiring.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

namespace {

constexpr time_ms crash_anyway_ms = 5000;        ///< a node without commits crashes after this time
constexpr time_ms restart_after_jump_ms = 100;   ///< the clock jumps while the node is down
constexpr time_ms stop_after_disk_error_ms = 50; ///< until then, the node must not act as if it had stored anything

} // namespace

fault_driver::fault_driver(world& w, std::vector<std::string> names, node_switches switches)
    : world_(w), names_(std::move(names)), switches_(std::move(switches)), nodes_(names_.size()) {
  if (!switches_.crash) switches_.crash = [this](std::uint32_t node) { world_.crash(names_[node]); };
  if (!switches_.restart) switches_.restart = [this](std::uint32_t node) { world_.restart(names_[node]); };
  for (std::uint32_t node = 0; node < names_.size(); ++node)
    w.disk_of(names_[node]).on_commit = [this, node](std::size_t records) { return commit(node, records); };
}

fault_driver::~fault_driver() {
  for (const auto& name : names_) world_.disk_of(name).on_commit = {};
}

bool fault_driver::is_up(std::uint32_t node) const {
  return world_.has_power(names_[node]);
}

bool fault_driver::apply(const sim::action& a) {
  using kind = sim::action_kind;
  if (a.what == kind::send || (a.what >= kind::byzantine && a.what <= kind::publish)) return false;
  const auto now = world_.now_ms(), until = now + (std::max(a.y, a.at) - a.at);
  const auto name = [this](std::uint32_t node) { return node < names_.size() ? names_[node] : std::string{}; };
  if (a.what <= kind::reorder) {
    world_.wires().disturb({a.what, name(a.a), name(a.b), a.x, until, a.z, a.protocol, a.handler});
    return true;
  }
  if (a.a >= names_.size()) return false;
  if (a.what == kind::clog || a.what == kind::block) {
    if (a.what == kind::clog) count(sim::fault_kind::clog);
    if (a.what == kind::block && partitions_.emplace(now, until).second) count(sim::fault_kind::partition);
    world_.network().clog(name(a.a), name(a.b), until, now);
    if (a.what == kind::block && !a.flag) world_.network().clog(name(a.b), name(a.a), until, now);
  } else if (a.what == kind::clock_jump) {
    count(sim::fault_kind::clock_jump);
    nodes_[a.a].has_wrong_clock = true;
    world_.set_clock(name(a.a), a.flag ? -static_cast<std::int64_t>(a.x) : static_cast<std::int64_t>(a.x));
    reboot(a.a, restart_after_jump_ms);
  } else if (!is_up(a.a)) {
    return true;
  } else if (a.what == kind::pause) {
    pause(a.a, until);
  } else if (a.what == kind::crash) {
    nodes_[a.a].crash = a;
    later(a.a, crash_anyway_ms, [this, node = a.a] { crash_as_planned(node); });
  } else {
    nodes_[a.a].disk_error = a;
  }
  return true;
}

/// Plans an action, which is void if the node stops before.
void fault_driver::later(std::uint32_t node, time_ms delay, std::function<void()> action) {
  world_.after(
      delay, [this, is_alive = std::weak_ptr{is_alive_}, node, stops = nodes_[node].stops, action = std::move(action)] {
        if (!is_alive.expired() && nodes_[node].stops == stops) action();
      });
}

void fault_driver::pause(std::uint32_t node, time_ms until) {
  count(sim::fault_kind::pause);
  report(sim::trace_kind::pause, node, until);
  nodes_[node].paused_until = std::max(nodes_[node].paused_until, until);
  world_.pause(names_[node], true);
  later(node, until - world_.now_ms(), [this, node] {
    if (nodes_[node].paused_until <= world_.now_ms()) world_.pause(names_[node], false);
  });
}

void fault_driver::crash_as_planned(std::uint32_t node) {
  const auto planned = std::exchange(nodes_[node].crash, {});
  if (!planned || !is_up(node)) return;
  count(sim::fault_kind::crash);
  reboot(node, planned->y);
}

commit_fate fault_driver::commit(std::uint32_t node, std::size_t records) {
  auto& n = nodes_[node];
  if (const auto planned = std::exchange(n.disk_error, {})) {
    count(sim::fault_kind::disk_error);
    report(sim::trace_kind::disk_error, node, records);
    n.has_failed_disk = true;
    later(node, stop_after_disk_error_ms, [this, node, down_ms = planned->y] { reboot(node, down_ms); });
  }
  if (n.has_failed_disk) return commit_fate::failed;
  if (n.crash && n.crash->x-- == 0) {
    const bool is_written = n.crash->flag;
    crash_as_planned(node);
    return is_written ? commit_fate::written : commit_fate::lost;
  }
  report(sim::trace_kind::commit, node, records);
  return commit_fate::written;
}

/// The node is destroyed a moment later, because one of its actors may be the caller.
void fault_driver::reboot(std::uint32_t node, time_ms down_ms) {
  auto& n = nodes_[node];
  if (!is_up(node)) return;
  n = {n.stops + 1, true, false, n.has_wrong_clock, false, 0, {}, {}};
  world_.power_off(names_[node]);
  report(sim::trace_kind::crash, node, n.stops);
  later(node, 0, [this, node] { destroy(node); });
  later(node, down_ms, [this, node] { restart(node); });
}

void fault_driver::destroy(std::uint32_t node) {
  if (nodes_[node].is_down && !std::exchange(nodes_[node].is_destroyed, true)) switches_.crash(node);
}

void fault_driver::restart(std::uint32_t node) {
  destroy(node);
  if (std::exchange(nodes_[node].is_down, false)) switches_.restart(node);
}

void fault_driver::heal() {
  world_.wires().calm();
  world_.heal();
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) { // first, because actors run while a node starts
    auto& n = nodes_[node];
    crash_as_planned(node); // it has waited in vain for its commit
    n.disk_error.reset();
    if (n.has_wrong_clock) world_.set_clock(names_[node], 0);
    if (std::exchange(n.has_wrong_clock, false) || n.has_failed_disk) reboot(node, 0);
    if (std::exchange(n.paused_until, 0) != 0) world_.pause(names_[node], false);
  }
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) restart(node);
}

sim::counts fault_driver::happened() const {
  auto all = happened_;
  for (const auto& [kind, payloads] : world_.wires().counts().hits) all[std::string{to_string(kind)}] = payloads;
  return all;
}

} // namespace hanse::test
