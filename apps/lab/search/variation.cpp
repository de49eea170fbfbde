#include "hanse/lab/search/variation.hpp"

#include "hanse/lab/plan/misdeeds.hpp"

namespace hanse::sim {
namespace {

constexpr time_ms before_a_turn_ms = 10; // a crash this long before a step also prevents its commit

} // namespace

bool is_disturbance(const action& a) {
  return !is_work(a.what) && a.what != action_kind::byzantine;
}

time_ms end_of(const action& a) {
  const auto meaning = form_of(a.what).y;
  return meaning == "until_ms" ? std::max(a.at, a.y) : meaning == "down_ms" ? a.at + a.y : a.at;
}

void set_period(action& a, time_ms begin, time_ms end) {
  if (!a.aim.round.empty()) return; // rounds decide when it acts
  const auto meaning = form_of(a.what).y;
  a.at = begin;
  if (meaning == "until_ms") a.y = end;
  if (meaning == "down_ms") a.y = end - begin;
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
  std::erase_if(schedule_, [&](const action& a) { return is_disturbance(a) && end_of(a) > where.at && chance(20); });
  for (const auto& fault : whole_faults(plan(scenario_, random_.below(UINT32_MAX))))
    if (is_disturbance(fault.front()) && end_of(fault.front()) > where.at && chance(30))
      schedule_.insert(schedule_.end(), fault.begin(), fault.end());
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
  schedule_.push_back({.at = where.at, .what = action_kind::crash, .a = where.node});
  const auto back = end_after(where.at, rejoining_ms + random_.below(rejoining_ms));
  if (!end_lasting_faults(where.at, back) || chance(30))
    schedule_.push_back({.at = where.at, .what = action_kind::pause, .a = where.peer, .y = back});
}

/// A crash shows what a node forgets only if others have missed its last messages, or if it then hears from a node that
/// is behind before it hears from the rest.
void variation::crash_after(const coverage_point& where) {
  const auto back = crash(where.node, where.at + 1) + rejoining_ms;
  if (chance(50)) end_lasting_faults(where.at, end_after(back, random_.below(rejoining_ms)));
  const auto company = random_.below(10);
  if (company < 4) { // without a peer, it has crashed between its commit and its messages
    schedule_.push_back(loss_of_messages(where.node, company == 0 ? any_node : where.peer, where.at, where.at + 1));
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
  schedule_.push_back({.at = at, .what = action_kind::crash, .a = node, .y = restart - at});
  return restart;
}

/// Adds a fault other than a crash.
void variation::disturb(const coverage_point& where, time_ms end) {
  const auto node = where.node, peer = where.peer;
  const auto begin = where.at + random_.below(2); // just before the step, or just after it
  const auto cut = [&](bool one_way, const auto& is_cut) {
    for (std::uint32_t from = 0; from < nodes_; ++from)
      for (std::uint32_t to = one_way ? 0 : from + 1; to < nodes_; ++to)
        if (from != to && (is_cut(from, to) || (!one_way && is_cut(to, from))))
          schedule_.push_back({.at = begin, .what = action_kind::block, .a = from, .b = to, .y = end, .flag = one_way});
  };
  const auto is_in_pair = [&](std::uint32_t n) { return n == node || n == peer; };
  switch (random_.below(10)) {
  case 0:
    return schedule_.push_back({.at = begin, .what = action_kind::pause, .a = node, .y = end});
  case 1:
    return schedule_.push_back({.at = begin, .what = action_kind::pause, .a = peer, .y = end});
  case 2:
  case 3:
    return cut(chance(30), [&](auto from, auto) { return from == node; });
  case 4:
    return cut(chance(30), [&](auto, auto to) { return to == peer; });
  case 5:
    return cut(chance(30), [&](auto from, auto to) { return from == node && to == peer; });
  case 6:
    return cut(false, [&](auto from, auto to) { return is_in_pair(from) && !is_in_pair(to); });
  default:
    return hinder_messages(where, end);
  }
}

/// Delays or loses the message of the step and those like it, on one link or on all but one.
void variation::hinder_messages(const coverage_point& where, time_ms end) {
  auto a = loss_of_messages(where.node, where.peer, where.at, end);
  if (chance(70)) a.handler = where.handler;
  if (chance(60)) a = as_delay(a);
  if (chance(60)) return schedule_.push_back(a);
  const auto spared = chance(50) ? where.peer : any_node;
  for (a.b = 0; a.b < nodes_; ++a.b)
    if (a.b != a.a && a.b != spared) schedule_.push_back(a);
}

/// Lets the faults that began before `now` and still last end at `end`. Returns whether there are any.
bool variation::end_lasting_faults(time_ms now, time_ms end) {
  bool has_changed = false;
  for (auto& a : schedule_) {
    if (!is_disturbance(a) || a.at >= now || end_of(a) <= now) continue;
    set_period(a, a.at, end);
    has_changed = true;
  }
  return has_changed;
}

/// Works for every kind of fault, because it changes only times. Returns false if there is no fault.
bool variation::change_a_fault(const coverage_point& where) {
  if (chance(25) && end_lasting_faults(where.at, where.at)) return true;
  auto faults = whole_faults(schedule_);
  std::vector<std::vector<action>*> choices;
  for (auto& fault : faults)
    if (is_disturbance(fault.front())) choices.push_back(&fault);
  if (choices.empty()) return false;
  auto& chosen = *choices[random_.below(choices.size())];
  const auto move = [](std::vector<action>& fault, time_ms begin, time_ms end) {
    for (auto& a : fault) set_period(a, begin, end);
  };
  const auto begin = chosen.front().at, length = end_of(chosen.front()) - begin;
  if (const auto how = random_.below(4); how == 0) {
    chosen.clear();
  } else if (how == 1) {
    move(chosen, begin, end_after(begin, long_length()));
  } else {
    auto copy = how == 2 ? chosen : std::exchange(chosen, {});
    move(copy, where.at, end_after(where.at, length));
    faults.push_back(std::move(copy));
  }
  schedule_.clear();
  for (const auto& fault : faults) schedule_.insert(schedule_.end(), fault.begin(), fault.end());
  return true;
}

} // namespace hanse::sim
