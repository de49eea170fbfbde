#include "hanse/lab/search/variation.hpp"

#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/lab/faults/pause_faults.hpp"

namespace hanse::sim {
namespace {

constexpr time_ms before_a_turn_ms = 10; // a crash this long before a step also prevents its commit

} // namespace

bool is_disturbance(const action& a) {
  return !a.is_work() && !a.is<liar_fault>();
}

void set_period(action& a, time_ms begin, time_ms end) {
  if (const auto* hit = a.as<interception>(); !hit || hit->aim.round.empty()) a.set_period(begin, end);
}

std::vector<action> variation::vary(std::vector<action> schedule, const coverage_point& where) {
  schedule_ = std::move(schedule);
  if (!scenario_.faults.empty() && chance(50) && vary_listed_faults(where)) return take_schedule();
  const bool meets = nodes_ > 2 && chance(45);
  if (meets || chance(30))
    std::erase_if(schedule_, [&](const action& a) { return is_disturbance(a) && a.at > where.at; });
  if (meets) {
    meet_after_crash(where);
    return take_schedule();
  }
  if (!chance(15) || !change_a_fault(where)) add_faults(where);
  if (chance(60)) storms_.add(schedule_, where.at, end_after(where.at, rejoining_ms + long_length()));
  return take_schedule();
}

std::vector<action> variation::take_schedule() {
  std::ranges::stable_sort(schedule_, {}, &action::at);
  return std::move(schedule_);
}

time_ms variation::end_after(time_ms begin, time_ms length) const {
  return std::max(begin, std::min(begin + length, calm_from(scenario_)));
}

std::uint32_t variation::other_than(std::uint32_t node) {
  return static_cast<std::uint32_t>((node + 1 + random_.below(nodes_ - 1)) % nodes_);
}

/// Returns the same moment at another node, as one at which that node deals with the first.
coverage_point variation::bystander_of(const coverage_point& where) {
  return {.at = where.at, .node = other_than(where.node), .peer = where.node};
}

/// Aims a Byzantine action at the step, or else mixes in faults that the scenario's rules draw with another seed.
/// Returns false if that has changed nothing.
bool variation::vary_listed_faults(const coverage_point& where) {
  const auto before = schedule_;
  if (auto aimed = aim_misdeed(scenario_, schedule_, where.at, where.node, where.handler, random_);
      aimed && chance(70)) {
    schedule_.push_back(*std::move(aimed));
    return true;
  }
  std::erase_if(schedule_, [&](const action& a) { return is_disturbance(a) && a.end() > where.at && chance(20); });
  for (auto& fault : plan(scenario_, random_.below(UINT32_MAX)))
    if (is_disturbance(fault) && fault.end() > where.at && chance(30)) schedule_.push_back(std::move(fault));
  limit_faulty_nodes(scenario_, schedule_);
  return schedule_ != before;
}

void variation::add_faults(coverage_point where) {
  if (nodes_ == 1) return void(crash(where.node, where.at + 1));
  if (where.peer >= nodes_ || where.peer == where.node || chance(15)) where.peer = other_than(where.node);
  if (chance(50)) return where.at > before_a_turn_ms && chance(25) ? crash_before(where) : crash_after(where);
  disturb(where, end_after(where.at, long_length()));
  if (chance(20)) {
    const auto bystander = bystander_of(where);
    disturb(bystander, end_after(where.at, long_length()));
  }
}

/// Restarts the node just before its step, and keeps the message that caused the step away until the node is back.
void variation::crash_before(coverage_point where) {
  where.at -= before_a_turn_ms;
  schedule_.emplace_back(where.at, crash_fault{where.node});
  const auto back = end_after(where.at, rejoining_ms + random_.below(rejoining_ms));
  if (!end_lasting_faults(where.at, back) || chance(30))
    schedule_.emplace_back(where.at, pause_fault{where.peer, back});
}

/// A crash shows what a node forgets only if others have missed its last messages, or if it then hears from a node that
/// is behind before it hears from the rest.
void variation::crash_after(const coverage_point& where) {
  const auto back = crash(where.node, where.at + 1) + rejoining_ms;
  if (chance(50)) end_lasting_faults(where.at, end_after(back, random_.below(rejoining_ms)));
  const auto company = random_.below(10);
  if (company < 4) { // without a peer, it has crashed between its commit and its messages
    schedule_.emplace_back(where.at, loss_of_messages(where.node, company == 0 ? any_node : where.peer, where.at + 1));
  } else if (company < 7) {
    const auto bystander = bystander_of(where);
    disturb(bystander, end_after(back, any_length()));
  } else if (company < 8) {
    for (std::uint32_t node = 0; node < nodes_; ++node)
      if (node != where.node && chance(80)) crash(node, where.at + 1);
  }
}

/// Lets the node take its step and crash. It then meets a node that may know nothing of the step.
void variation::meet_after_crash(const coverage_point& where) {
  const auto at = where.at + 1;
  if (chance(85)) end_lasting_faults(at, end_after(at, random_.below(rejoining_ms)));
  const auto partner = other_than(where.node);
  const auto end = end_after(at, 2 * rejoining_ms + any_length() / 2);
  std::ranges::move(crash_and_meet(scenario_, where.node, partner, at, end), std::back_inserter(schedule_));
}

/// Returns when the node restarts.
time_ms variation::crash(std::uint32_t node, time_ms at) {
  const auto restart = end_after(at, chance(70) ? 0 : any_length());
  schedule_.emplace_back(at, crash_fault{node, restart - at});
  return restart;
}

/// Adds a fault other than a crash.
void variation::disturb(const coverage_point& where, time_ms end) {
  const auto node = where.node, peer = where.peer;
  const auto begin = where.at + random_.below(2); // just before the step, or just after it
  const auto cut = [&](node_sides sides, bool one_way) {
    sides.one_way = one_way;
    if (partition_fault fault{std::move(sides), end}; fault.separates_any()) schedule_.emplace_back(begin, fault);
  };
  switch (random_.below(10)) {
  case 0:
    return schedule_.push_back({begin, pause_fault{node, end}});
  case 1:
    return schedule_.push_back({begin, pause_fault{peer, end}});
  case 2:
  case 3:
    return cut(apart_from_rest({node}, nodes_), chance(30));
  case 4:
    return cut({{apart_from_rest({peer}, nodes_).groups.back(), {peer}}}, chance(30));
  case 5:
    return cut({{{node}, {peer}}}, chance(30));
  case 6:
    return cut(apart_from_rest({std::min(node, peer), std::max(node, peer)}, nodes_), false);
  default:
    return hinder_messages(where, end);
  }
}

/// Delays or loses the message of the step and those like it, on one link or on all but one.
void variation::hinder_messages(const coverage_point& where, time_ms end) {
  auto fault = loss_of_messages(where.node, where.peer, end);
  if (chance(70)) fault.handler = where.handler;
  if (chance(60)) fault = as_delay(fault);
  if (chance(60)) return schedule_.push_back({where.at, fault});
  const auto spared = chance(50) ? where.peer : any_node;
  for (fault.to = 0; fault.to < nodes_; ++fault.to)
    if (fault.to != fault.node && fault.to != spared) schedule_.emplace_back(where.at, fault);
}

/// Lets the faults that began before `now` and still last end at `end`. Returns whether there are any.
bool variation::end_lasting_faults(time_ms now, time_ms end) {
  bool has_changed = false;
  for (auto& a : schedule_) {
    if (!is_disturbance(a) || a.at >= now || a.end() <= now) continue;
    set_period(a, a.at, end);
    has_changed = true;
  }
  return has_changed;
}

/// Works for every kind of fault, because it changes only times. Returns false if there is no fault.
bool variation::change_a_fault(const coverage_point& where) {
  if (chance(25) && end_lasting_faults(where.at, where.at)) return true;
  std::vector<std::vector<action>::iterator> choices;
  for (auto a = schedule_.begin(); a != schedule_.end(); ++a)
    if (is_disturbance(*a)) choices.push_back(a);
  if (choices.empty()) return false;
  const auto chosen = choices[random_.below(choices.size())];
  if (const auto how = random_.below(4); how == 0) {
    schedule_.erase(chosen);
  } else if (how == 1) {
    set_period(*chosen, chosen->at, end_after(chosen->at, long_length()));
  } else {
    auto copy = *chosen;
    if (how == 3) schedule_.erase(chosen);
    set_period(copy, where.at, end_after(where.at, copy.length()));
    schedule_.push_back(std::move(copy));
  }
  return true;
}

} // namespace hanse::sim
