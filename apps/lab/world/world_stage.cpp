#include "hanse/lab/world/world_stage.hpp"

#include "hanse/lab/faults/message_faults.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/search/adversary/adversary.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

world_stage::world_stage(world& w, std::vector<std::string> names, node_switches switches)
    : runner(*this, names.size()), world_(w), names_(std::move(names)), switches_(std::move(switches)),
      nodes_(names_.size()) {
  if (!switches_.crash) switches_.crash = [this](std::uint32_t node) { world_.crash(names_[node]); };
  if (!switches_.restart) switches_.restart = [this](std::uint32_t node) { world_.restart(names_[node]); };
  for (std::uint32_t node = 0; node < names_.size(); ++node)
    earlier_on_commit_.push_back(std::exchange(w.disk_of(names_[node]).on_commit,
                                               [this, node](std::size_t records) { return commit(node, records); }));
}

world_stage::~world_stage() {
  stop();
  world_.faulty().follow(nullptr);
  for (std::uint32_t node = 0; node < names_.size(); ++node)
    world_.disk_of(names_[node]).on_commit = std::move(earlier_on_commit_[node]);
}

void world_stage::run(const sim::scenario& s, std::uint64_t seed, std::vector<sim::action> schedule,
                      sim::performer perform) {
  if (std::ranges::any_of(schedule, &sim::action::is<sim::adversary_fault>)) {
    adversary_ = make_adversary(s, [this, perform](const sim::action& crash, time_ms delay) {
      runner.after(delay, [this, perform, crash] {
        if (!runner.is_stopped()) perform(crash, false);
      });
    });
    world_.faulty().follow(adversary_.get());
  }
  runner.prepare(s, seed, std::move(schedule), std::move(perform));
  const auto hear = [this](const engine_report& event) {
    const auto node = static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin());
    if (node == names_.size()) return;
    runner.hear(event.name, node);
    if (adversary_) adversary_->hear(event.at_ms, node, event.name, event.fields);
  };
  follows_events_ = adversary_ || std::ranges::any_of(s.faults, &sim::fault_rule::follows_events);
  if (follows_events_) {
    std::ranges::for_each(world_.events(), hear);
    world_.on_event(hear);
  }
  runner.start();
}

void world_stage::stop() {
  if (std::exchange(follows_events_, false)) world_.on_event({});
  if (adversary_) adversary_->stop(now());
  runner.stop();
}

time_ms world_stage::now() const {
  return world_.now_ms();
}

void world_stage::after(time_ms delay, callback action) {
  world_.after(delay, std::move(action));
}

void world_stage::later(std::uint32_t node, time_ms delay, callback action) {
  runner.after(delay, runner.unless_stopped(node, std::move(action)));
}

// --- nodes ---

bool world_stage::is_up(std::uint32_t node) const {
  return world_.has_power(names_[node]) && !nodes_[node].is_stopping;
}

/// The node is destroyed a moment later, because one of its actors may be the caller.
void world_stage::crash(std::uint32_t node) {
  world_.power_off(names_[node]);
  report(sim::trace_kind::crash, node, runner.stops(node));
  later(node, 0, [this, node] {
    if (runner.is_down(node)) destroy(node);
  });
}

void world_stage::destroy(std::uint32_t node) {
  if (!std::exchange(nodes_[node].is_destroyed, true)) switches_.crash(node);
}

void world_stage::start(std::uint32_t node) {
  destroy(node);
  switches_.restart(node);
}

time_ms world_stage::draw_start_ms() {
  return start_ms.max == 0 ? 0 : start_ms.min + world_.random().below(start_ms.max - start_ms.min + 1);
}

void world_stage::forget(std::uint32_t node) {
  nodes_[node] = {.is_stopping = nodes_[node].is_stopping};
  crashes_.erase(node);
  failures_.erase(node);
  of_engines_.erase(node);
}

/// The node waits for its actors, so its engines recover first.
void world_stage::shut_down(std::uint32_t node) {
  heal_engines(node);
  nodes_[node].is_stopping = true;
  switches_.shut_down(node);
}

void world_stage::calm(std::uint32_t node) {
  crash_as_planned(node); // it has waited in vain for its commit
  failures_.erase(node);
  heal_engines(node);
}

bool world_stage::is_paused(std::uint32_t node) const {
  return world_.is_paused(names_[node]);
}

void world_stage::pause(std::uint32_t node, time_ms until) {
  report(sim::trace_kind::pause, node, until);
  world_.pause(names_[node], true);
}

bool world_stage::resume(std::uint32_t node) {
  if (!is_paused(node)) return false;
  world_.pause(names_[node], false);
  return true;
}

// --- clocks ---

void world_stage::set_clock(std::uint32_t node, std::int64_t ahead_ms) {
  world_.set_clock(names_[node], ahead_ms);
}

void world_stage::set_drift(std::uint32_t node, std::int64_t permille) {
  world_.set_drift(names_[node], permille);
}

void world_stage::sleep(time_ms duration) {
  world_.sleep(duration);
}

// --- disks ---

void world_stage::crash_at(std::uint32_t node, sim::crash_point point, time_ms within_ms, callback strike) {
  crashes_[node] = {point, std::move(strike)};
  if (within_ms == 0) return crash_as_planned(node);
  later(node, within_ms, [this, node] { crash_as_planned(node); });
}

void world_stage::crash_as_planned(std::uint32_t node) {
  if (const auto planned = crashes_.extract(node)) planned.mapped().strike();
}

std::uint64_t world_stage::writes_left(std::uint32_t node) const {
  const auto planned = crashes_.find(node);
  return planned == crashes_.end() ? 0 : planned->second.point.writes;
}

void world_stage::count_writes(std::uint32_t node, std::uint64_t writes) {
  if (writes_left(node) == 0) return;
  auto& left = crashes_.at(node).point.writes;
  left -= std::min(left, writes);
  if (left == 0) later(node, 1, [this, node] { crash_as_planned(node); });
}

commit_fate world_stage::commit(std::uint32_t node, std::size_t records) {
  if (const auto failure = failures_.extract(node)) {
    report(sim::trace_kind::disk_error, node, records);
    nodes_[node].has_failed_disk = true;
    failure.mapped()();
  }
  if (nodes_[node].has_failed_disk) return commit_fate::failed;
  if (const auto planned = crashes_.find(node); planned != crashes_.end()) {
    if (auto& point = planned->second.point; point.writes == 0 && point.commits-- == 0) {
      const bool is_written = point.is_written;
      if (is_written) on_unconfirmed_commit(node);
      crash_as_planned(node);
      return is_written ? commit_fate::written : commit_fate::lost;
    }
  }
  report(sim::trace_kind::commit, node, records);
  return earlier_on_commit_[node] ? earlier_on_commit_[node](records) : commit_fate::written;
}

sim::stage::callback world_stage::back_up(std::uint32_t node) {
  return [this, backup = world_.back_up(names_[node])] { world_.restore(backup); };
}

// --- paths and messages ---

void world_stage::block(const sim::node_sides& sides, time_ms until, bool loses) {
  const auto paths = std::make_shared<const sim::blocked_paths>(with_names(sides, names_));
  world_.network().block(paths, until, now());
  if (!loses_messages) return;
  std::erase_if(blocked_, [this](const timed_blockage& b) { return b.until <= now(); });
  blocked_.push_back({{paths, loses}, until});
  if (!loses) return;
  for (const auto delay : {time_ms{0}, until - now()}) runner.after(delay, [this] { lose_messages(); });
}

void world_stage::hold_paths(std::vector<sim::blockage> partitions) {
  held_ = std::move(partitions);
  block_again();
}

/// The network cannot end a single partition, so this ends all, and begins those again that a fault still holds.
void world_stage::block_again() {
  world_.heal();
  world_.faulty().stop_paths_again();
  lose_messages();
  for (const auto& [what, until] : blocked_) world_.network().block(what.paths, until, now());
  for (const auto& what : held_) world_.network().block(what.paths, UINT64_MAX, now());
}

void world_stage::lose_messages() {
  std::erase_if(blocked_, [this](const timed_blockage& b) { return b.until <= now(); });
  std::vector<sim::shared_paths> losing;
  for (const auto& what : held_)
    if (what.loses_messages) losing.push_back(what.paths);
  for (const auto& [what, until] : blocked_)
    if (what.loses_messages) losing.push_back(what.paths);
  world_.wires().cut(std::move(losing), world_.wall_ms());
}

void world_stage::disturb(const sim::message_fault& f, time_ms until) {
  const auto name = [this](std::uint32_t node) { return node < names_.size() ? names_[node] : std::string{}; };
  world_.wires().disturb({f.kind, name(f.node), name(f.to), f.permille, until, f.late_ms, f.protocol, f.handler,
                          f.is_held, std::bind_front(&faulty_replicas::name_of_handler, &world_.faulty())});
}

void world_stage::intercept(const sim::action& a) {
  world_.faulty().apply(a, [this, node = a.node()] { runner.reboot(node, 0); });
}

void world_stage::unleash(const sim::action& a) {
  if (adversary_) adversary_->begin(a, now());
}

void world_stage::calm_network() {
  stop();
  world_.wires().calm();
  world_.faulty().calm();
  blocked_.clear();
  block_again();
}

// --- engines ---

bool world_stage::hinder(const sim::engine_fault& fault, time_ms until) {
  const auto node = fault.node;
  if (std::ranges::none_of(world_.engines_of(names_[node]), [&](const auto& e) { return fault.hits(e.second); }))
    return false;
  hit_engine_aims_.insert(sim::aim_name(fault.name(), "", "", fault.engine));
  of_engines_[node].emplace_back(fault).until_ms = until;
  update_engines(node);
  later(node, until - now(), [this, node] { update_engines(node); });
  return true;
}

/// Gives each engine that a fault hits, or has hit until now, the worst of the faults that last.
void world_stage::update_engines(std::uint32_t node) {
  const auto found = of_engines_.find(node);
  if (found == of_engines_.end()) return;
  const auto faults = found->second;
  const auto is_over = [this](const sim::engine_fault& f) { return f.until_ms <= now(); };
  if (std::erase_if(found->second, is_over) == faults.size()) of_engines_.erase(found);
  for (const auto& [id, name] : world_.engines_of(names_[node])) {
    bool is_hit = false, fails = false;
    time_ms each_ms = 0;
    for (const auto& f : faults) {
      if (!f.hits(name)) continue;
      is_hit = true;
      if (is_over(f)) continue;
      fails = fails || f.kind == sim::fault_kind::failing;
      each_ms = std::max(each_ms, f.kind == sim::fault_kind::stuck ? world::stuck : f.each_ms);
    }
    if (!is_hit) continue;
    world_.set_handling_time(names_[node], id, each_ms);
    world_.set_failing(names_[node], id, fails);
  }
  world_.release_stopped_engines(names_[node]);
}

void world_stage::heal_engines(std::uint32_t node) {
  if (const auto found = of_engines_.find(node); found != of_engines_.end())
    for (auto& fault : found->second) fault.until_ms = 0;
  update_engines(node);
}

// --- results ---

std::vector<sim::action> world_stage::adversary_deeds() const {
  return adversary_ ? adversary_->deeds() : std::vector<sim::action>{};
}

sim::counts world_stage::happened() const {
  auto all = runner.happened();
  for (const auto& [kind, payloads] : world_.wires().counts().hits) all[std::string{to_string(kind)}] = payloads;
  if (world_.failed_requests() > 0) all["failing"] = world_.failed_requests();
  all.insert_range(world_.faulty().happened());
  return all;
}

std::set<std::string> world_stage::hit_aims() const {
  auto all = world_.wires().counts().hit_aims;
  all.insert_range(hit_engine_aims_);
  return all;
}

} // namespace hanse::test
