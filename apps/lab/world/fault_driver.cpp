#include "hanse/lab/world/fault_driver.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/plan/internal/adversary.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

namespace {

constexpr time_ms restart_after_jump_ms = 100;   ///< the clock jumps while the node is down
constexpr time_ms stop_after_disk_error_ms = 50; ///< until then, the node must not act as if it had stored anything
constexpr time_ms restart_after_restore_ms = 100;

sim::fault_kind restore_kind() {
  return *sim::fault_called(sim::restore_name);
}

bool hits(const sim::action& fault, const std::string& engine) {
  return fault.engine.empty() ? engine != sim::spared_engine : engine == fault.engine;
}

} // namespace

fault_driver::fault_driver(world& w, std::vector<std::string> names, node_switches switches)
    : world_(w), names_(std::move(names)), switches_(std::move(switches)), nodes_(names_.size()) {
  if (!switches_.crash) switches_.crash = [this](std::uint32_t node) { world_.crash(names_[node]); };
  if (!switches_.restart) switches_.restart = [this](std::uint32_t node) { world_.restart(names_[node]); };
  for (std::uint32_t node = 0; node < names_.size(); ++node)
    earlier_on_commit_.push_back(std::exchange(w.disk_of(names_[node]).on_commit,
                                               [this, node](std::size_t records) { return commit(node, records); }));
}

fault_driver::~fault_driver() {
  stop();
  world_.faulty().follow(nullptr);
  for (std::uint32_t node = 0; node < names_.size(); ++node)
    world_.disk_of(names_[node]).on_commit = std::move(earlier_on_commit_[node]);
}

bool fault_driver::is_up(std::uint32_t node) const {
  return world_.has_power(names_[node]) && !spared_.contains(node);
}

void fault_driver::run(const sim::scenario& s, std::uint64_t seed, std::vector<sim::action> schedule,
                       sim::performer perform) {
  crash_within_ms_ = s.crash_within_ms;
  if (std::ranges::count(schedule, sim::action_kind::adversary, &sim::action::what) > 0) {
    adversary_ = make_adversary(s, [this, perform](const sim::action& crash, time_ms delay) {
      later(sim::any_node, delay, [this, perform, crash] {
        if (runner_) perform({crash}, false);
      });
    });
    world_.faulty().follow(adversary_.get());
  }
  runner_.emplace(s, seed, std::move(schedule),
                  sim::plan_stage{[this] { return world_.now_ms(); },
                                  [this](time_ms delay, auto action) { world_.after(delay, std::move(action)); },
                                  std::move(perform)});
  const auto hear = [this](const engine_report& event) {
    const auto node = static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin());
    if (node == names_.size()) return;
    runner_->hear(event.name, node);
    if (adversary_) adversary_->hear(event.at_ms, node, event.name, event.fields);
  };
  follows_events_ = adversary_ || std::ranges::any_of(s.faults, &sim::fault_rule::follows_events);
  if (follows_events_) {
    std::ranges::for_each(world_.events(), hear);
    world_.on_event(hear);
  }
  runner_->start();
}

void fault_driver::stop() {
  if (std::exchange(follows_events_, false)) world_.on_event({});
  if (adversary_) adversary_->stop(world_.now_ms());
  runner_.reset();
}

bool fault_driver::apply(const sim::action& a) {
  using kind = sim::action_kind;
  if (is_work(a.what) || a.what == kind::byzantine) return false;
  const auto now = world_.now_ms(), until = now + sim::length_of(a);
  const auto name = [this](std::uint32_t node) { return node < names_.size() ? names_[node] : std::string{}; };
  if (a.what <= kind::reorder) {
    world_.wires().disturb({a.what, name(a.a), name(a.b), a.x, until, a.z, a.protocol, a.handler, a.flag,
                            std::bind_front(&faulty_replicas::name_of_handler, &world_.faulty())});
    return true;
  }
  if (a.what == kind::adversary) {
    if (adversary_) adversary_->begin(a, now);
    return adversary_ != nullptr;
  }
  if (a.a >= names_.size() && !may_hit_any_node(a.what)) return false;
  if (intercepts(a.what)) {
    world_.faulty().apply(a, [this, node = a.a] { reboot(node, 0); });
  } else if (a.what == kind::sleep) {
    ++happened_["sleep"];
    world_.sleep(std::min(a.x, sim::sleep_max_ms));
  } else if (a.what == kind::clog || a.what == kind::block) {
    const auto is_partition = a.what == kind::block;
    if (!is_partition) ++happened_["clog"];
    if (is_partition && partitions_.emplace(now, until).second) {
      ++happened_["partition"];
      if (loses_messages)
        for (const auto delay : {time_ms{0}, until - now}) later(sim::any_node, delay, [this] { lose_messages(); });
    }
    block_path(name(a.a), name(a.b), until, is_partition);
    if (is_partition && !a.flag) block_path(name(a.b), name(a.a), until, true);
  } else if (a.what == kind::crash) {
    plan_crash(a);
  } else if (a.what == kind::clock_drift) {
    drift(a, until);
  } else if (a.what == kind::restore) {
    back_up(a.a, until);
  } else if (a.what == kind::clock_jump) {
    begin(sim::fault_kind::clock_jump, a.a);
    nodes_[a.a].has_wrong_clock = true;
    world_.set_clock(name(a.a), a.flag ? -static_cast<std::int64_t>(a.x) : static_cast<std::int64_t>(a.x));
    reboot(a.a, restart_after_jump_ms);
  } else if (!is_up(a.a)) {
    return true;
  } else if (hits_engines(a.what)) {
    hinder_engines(a, until);
  } else if (a.what == kind::pause) {
    pause(a.a, until);
  } else {
    nodes_[a.a].disk_error = std::make_unique<sim::action>(a);
  }
  return true;
}

/// Plans an action, which is void if the node stops before. That of `any_node` is not.
void fault_driver::later(std::uint32_t node, time_ms delay, std::function<void()> action) {
  const auto stops = [this, node] { return node == sim::any_node ? 0 : nodes_[node].stops; };
  world_.after(delay, [is_alive = std::weak_ptr{is_alive_}, stops, before = stops(), action = std::move(action)] {
    if (!is_alive.expired() && stops() == before) action();
  });
}

void fault_driver::begin(sim::fault_kind kind, std::uint32_t node) {
  ++happened_[std::string{to_string(kind)}];
  on_change(kind, node, true);
}

// --- paths ---

void fault_driver::block_path(const std::string& from, const std::string& to, time_ms until, bool loses) {
  world_.network().clog(from, to, until, world_.now_ms());
  if (!loses_messages) return;
  auto& path = blocked_[{from, to}];
  path = {std::max(path.until, until), std::max(path.loses_until, loses ? until : 0)};
}

void fault_driver::block(host_paths paths, host_paths losing) {
  held_paths_ = std::move(paths);
  held_losing_ = std::move(losing);
  block_again();
}

/// The network cannot open a single path, so this opens all, and blocks those again that a fault still holds.
void fault_driver::block_again() {
  const auto now = world_.now_ms();
  world_.heal();
  world_.faulty().stop_paths_again();
  lose_messages();
  for (const auto& [path, fault] : blocked_) world_.network().clog(path.first, path.second, fault.until, now);
  for (const auto& [from, to] : held_paths_) world_.network().partition({from}, {to}, true, now);
}

void fault_driver::lose_messages() {
  const auto now = world_.now_ms();
  std::erase_if(blocked_, [now](const auto& entry) { return entry.second.until <= now; });
  auto losing = held_losing_;
  for (const auto& [path, fault] : blocked_)
    if (fault.loses_until > now) losing.insert(path);
  world_.wires().cut(losing, world_.wall_ms());
}

// --- engines ---

void fault_driver::hinder_engines(sim::action a, time_ms until) {
  const auto node = a.a;
  if (std::ranges::none_of(world_.engines_of(names_[node]), [&a](const auto& e) { return hits(a, e.second); })) return;
  if (a.what != sim::action_kind::failing) ++happened_[std::string{to_string(a.what)}];
  hit_engine_aims_.insert(aim_name(a));
  a.y = until;
  nodes_[node].of_engines.push_back(std::move(a));
  update_engines(node);
  later(node, until - world_.now_ms(), [this, node] { update_engines(node); });
}

/// Gives each engine that a fault hits, or has hit until now, the worst of the faults that last.
void fault_driver::update_engines(std::uint32_t node) {
  auto& faults = nodes_[node].of_engines;
  if (faults.empty()) return;
  const auto is_over = [this](const sim::action& a) { return a.y <= world_.now_ms(); };
  for (const auto& [id, name] : world_.engines_of(names_[node])) {
    bool is_hit = false, fails = false;
    time_ms each_ms = 0;
    for (const auto& a : faults) {
      if (!hits(a, name)) continue;
      is_hit = true;
      if (is_over(a)) continue;
      fails = fails || a.what == sim::action_kind::failing;
      each_ms = std::max(each_ms, a.what == sim::action_kind::stuck ? world::stuck : a.x);
    }
    if (!is_hit) continue;
    world_.set_handling_time(names_[node], id, each_ms);
    world_.set_failing(names_[node], id, fails);
  }
  world_.release_stopped_engines(names_[node]);
  std::erase_if(faults, is_over);
}

void fault_driver::heal_engines(std::uint32_t node) {
  for (auto& a : nodes_[node].of_engines) a.y = 0;
  update_engines(node);
}

// --- nodes ---

void fault_driver::plan_crash(sim::action a) {
  const auto node = a.a;
  if (!has_program(node)) a.z = 0;
  const auto wait_ms = wait_of_crash(a, crash_within_ms_);
  if (!is_up(node)) return wait_ms == 0 ? keep_down(node, a.y) : void();
  nodes_[node].crash = std::make_unique<sim::action>(std::move(a));
  if (wait_ms == 0) return crash_as_planned(node);
  later(node, wait_ms, [this, node] { crash_as_planned(node); });
}

void fault_driver::count_writes(std::uint32_t node, std::uint64_t writes) {
  if (writes_left(node) == 0) return;
  auto& left = nodes_[node].crash->z;
  left -= std::min(left, writes);
  if (left == 0) later(node, 1, [this, node] { crash_as_planned(node); });
}

void fault_driver::drift(const sim::action& a, time_ms until) {
  ++happened_[std::string{to_string(a.what)}];
  const auto permille = static_cast<std::int64_t>(std::min(a.x, sim::drift_max_permille));
  world_.set_drift(names_[a.a], a.flag ? -permille : permille);
  drifts_[a.a] = until;
  later(sim::any_node, until - world_.now_ms(), [this, node = a.a, until] {
    if (std::erase_if(drifts_, [&](const auto& d) { return d.first == node && d.second == until; }) > 0)
      world_.set_drift(names_[node], 0);
  });
}

/// A node has one backup at a time. An older one could be generations behind, which only an operator can overrule.
void fault_driver::back_up(std::uint32_t node, time_ms until) {
  if (std::ranges::any_of(backups_, [node](const auto& entry) { return entry.second.first == node; })) return;
  backups_.emplace(until, std::pair{node, world_.back_up(names_[node])});
  later(sim::any_node, until - world_.now_ms(), [this] { restore_due(world_.now_ms()); });
}

/// A node that is down gets its backup, too, and starts from it whenever it starts.
void fault_driver::restore_due(time_ms now) {
  while (!backups_.empty() && backups_.begin()->first <= now) {
    const auto [node, backup] = std::move(backups_.extract(backups_.begin()).mapped());
    if (spared_.contains(node)) continue; // it still writes to its disk
    begin(restore_kind(), node);
    reboot(node, restart_after_restore_ms);
    world_.restore(backup);
    later(sim::any_node, restart_after_restore_ms, [this, node = node] { on_change(restore_kind(), node, false); });
  }
}

void fault_driver::pause(std::uint32_t node, time_ms until) {
  if (!world_.is_paused(names_[node])) begin(sim::fault_kind::pause, node);
  report(sim::trace_kind::pause, node, until);
  nodes_[node].paused_until = std::max(nodes_[node].paused_until, until);
  world_.pause(names_[node], true);
  later(node, until - world_.now_ms(), [this, node] { update_pause(node); });
}

void fault_driver::hold(std::uint32_t node, bool is_paused) {
  nodes_[node].is_held = is_paused;
  is_paused ? world_.pause(names_[node], true) : update_pause(node);
}

void fault_driver::update_pause(std::uint32_t node) {
  const auto& n = nodes_[node];
  if (n.is_held || n.paused_until > world_.now_ms() || !world_.is_paused(names_[node])) return;
  world_.pause(names_[node], false);
  on_change(sim::fault_kind::pause, node, false);
}

void fault_driver::forget(std::uint32_t node) {
  auto& n = nodes_[node];
  if (n.is_down) return;
  n = {n.stops + 1, false, false, n.has_wrong_clock, false, false, 0, 0, {}, {}};
  update_pause(node);
}

void fault_driver::spare_during(std::uint32_t node, const std::function<void()>& shut_down) {
  heal_engines(node);
  forget(node);
  spared_.insert(node);
  shut_down();
  spared_.erase(node);
}

void fault_driver::crash_as_planned(std::uint32_t node) {
  const auto planned = std::exchange(nodes_[node].crash, {});
  if (!planned || !is_up(node)) return;
  begin(sim::fault_kind::crash, node);
  reboot(node, planned->y);
}

commit_fate fault_driver::commit(std::uint32_t node, std::size_t records) {
  auto& n = nodes_[node];
  if (const auto planned = std::exchange(n.disk_error, {})) {
    begin(sim::fault_kind::disk_error, node);
    report(sim::trace_kind::disk_error, node, records);
    n.has_failed_disk = true;
    later(node, stop_after_disk_error_ms, [this, node, down_ms = planned->y] { reboot(node, down_ms); });
  }
  if (n.has_failed_disk) return commit_fate::failed;
  if (n.crash && n.crash->z == 0 && n.crash->x-- == 0) {
    const bool is_written = n.crash->flag;
    if (is_written) on_unconfirmed_commit(node);
    crash_as_planned(node);
    return is_written ? commit_fate::written : commit_fate::lost;
  }
  report(sim::trace_kind::commit, node, records);
  return earlier_on_commit_[node] ? earlier_on_commit_[node](records) : commit_fate::written;
}

/// The node is destroyed a moment later, because one of its actors may be the caller.
void fault_driver::reboot(std::uint32_t node, time_ms down_ms) {
  auto& n = nodes_[node];
  if (!is_up(node)) return;
  n.is_down = false; // the caller may have started it early
  forget(node);
  world_.power_off(names_[node]);
  report(sim::trace_kind::crash, node, n.stops);
  later(node, 0, [this, node] { destroy(node); });
  keep_down(node, down_ms);
}

void fault_driver::keep_down(std::uint32_t node, time_ms down_ms) {
  auto& n = nodes_[node];
  if (start_ms.max > 0) down_ms += start_ms.min + world_.random().below(start_ms.max - start_ms.min + 1);
  n.is_down = true;
  n.down_until = std::max(n.down_until, world_.now_ms() + down_ms);
  later(node, down_ms, [this, node] {
    if (nodes_[node].down_until <= world_.now_ms()) restart(node);
  });
}

void fault_driver::destroy(std::uint32_t node) {
  if (nodes_[node].is_down && !std::exchange(nodes_[node].is_destroyed, true)) switches_.crash(node);
}

void fault_driver::restart(std::uint32_t node) {
  destroy(node);
  if (!std::exchange(nodes_[node].is_down, false)) return;
  nodes_[node].is_held = false;
  for (const auto kind : {sim::fault_kind::crash, sim::fault_kind::disk_error}) on_change(kind, node, false);
  switches_.restart(node);
}

void fault_driver::heal() {
  stop();
  world_.wires().calm();
  world_.faulty().calm();
  blocked_.clear();
  block_again();
  restore_due(UINT64_MAX);
  for (const auto& [node, until] : std::exchange(drifts_, {})) world_.set_drift(names_[node], 0);
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) { // first, because actors run while a node starts
    auto& n = nodes_[node];
    crash_as_planned(node); // it has waited in vain for its commit
    n.disk_error.reset();
    heal_engines(node);
    if (n.has_wrong_clock) world_.set_clock(names_[node], 0);
    if (n.has_wrong_clock) on_change(sim::fault_kind::clock_jump, node, false);
    if (std::exchange(n.has_wrong_clock, false) || n.has_failed_disk) reboot(node, 0);
    if (std::exchange(n.paused_until, 0) != 0) update_pause(node);
  }
  for (std::uint32_t node = 0; node < nodes_.size(); ++node) restart(node);
}

std::vector<sim::action> fault_driver::adversary_deeds() const {
  return adversary_ ? adversary_->deeds() : std::vector<sim::action>{};
}

sim::counts fault_driver::happened() const {
  auto all = happened_;
  for (const auto& [kind, payloads] : world_.wires().counts().hits) all[std::string{to_string(kind)}] = payloads;
  if (world_.failed_requests() > 0) all["failing"] = world_.failed_requests();
  all.insert(world_.faulty().happened().begin(), world_.faulty().happened().end());
  return all;
}

std::set<std::string> fault_driver::hit_aims() const {
  auto all = world_.wires().counts().hit_aims;
  all.insert(hit_engine_aims_.begin(), hit_engine_aims_.end());
  return all;
}

} // namespace hanse::test
