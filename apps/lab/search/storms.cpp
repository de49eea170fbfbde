#include "hanse/lab/search/storms.hpp"

#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/faults/pause_faults.hpp"

#include <algorithm>
#include <bit>

namespace hanse::sim {
namespace {

constexpr time_ms shortest_fault_ms = 20;
constexpr std::size_t routes_max = 1000;        // bounds the memory if messages begin with random words
constexpr std::size_t storm_nodes_max = 4;      // of one group; more: longer schedules, and less progress
constexpr std::uint64_t storm_phases_max = 50;  // of one fault that goes on and off
constexpr std::uint32_t meeting_nodes_max = 10; // silencing more nodes takes too many actions
constexpr std::uint32_t drift_permille = 20;    // with more, a search blames leases that real clocks keep

bool is_passing_misdeed(const action& a) {
  const auto* misdeed = as_misdeed(a);
  return misdeed && !misdeed->stays;
}

} // namespace

time_ms any_length(const scenario& s, random_source& random) {
  const auto doublings = std::bit_width(std::max<time_ms>(1, s.duration_ms / 2 / shortest_fault_ms));
  const auto least = shortest_fault_ms << random.below(static_cast<std::uint64_t>(doublings));
  return least + random.below(least);
}

message_fault loss_of_messages(std::uint32_t from, std::uint32_t to, time_ms end) {
  return {.kind = fault_kind::loss, .node = from, .to = to, .permille = 1000, .until_ms = end};
}

message_fault as_delay(message_fault loss) {
  loss.kind = fault_kind::reorder;
  loss.is_held = true;
  return loss;
}

std::vector<action> crash_and_meet(const scenario& s, std::uint32_t node, std::uint32_t partner, time_ms at,
                                   time_ms end) {
  std::vector<action> faults{{at, crash_fault{node}}};
  for (std::uint32_t third = 0; third < std::min(s.node_count(), meeting_nodes_max) && at < end; ++third)
    if (third != node && third != partner) faults.emplace_back(at, loss_of_messages(third, any_node, end));
  return faults;
}

void storms::learn(const std::vector<coverage_point>& coverage) {
  const bool is_first_run = routes_.empty();
  for (const auto& sent : coverage) {
    if (sent.handler.empty() || sent.peer == any_node || routes_.size() == routes_max) continue;
    auto& route = routes_[{sent.handler, group_of(sent.node), group_of(sent.peer)}];
    const auto count = std::max(route.count, is_first_run ? sent.count : 0);
    route = sent;
    route.count = count;
  }
}

void storms::add(std::vector<action>& schedule, time_ms begin, time_ms end) {
  if (begin >= end) return;
  begin_ = begin;
  end_ = end;
  const auto faulty = faulty_nodes(schedule);
  const bool lies = !faulty.empty() && chance(80), is_deaf = lies && chance(55);
  if (lies) {
    const auto handler = chance(50) ? any_route().handler : "";
    if (chance(80)) std::erase_if(schedule, [&](const action& a) { return a.at >= begin && is_passing_misdeed(a); });
    const auto liar = faulty[random_.below(faulty.size())];
    faults_ = misdeeds_in_a_row(scenario_, liar, handler, begin, end, random_);
    // Many lies work only in an unusual round, and only if all correct replicas hear them. A liar that ignores one kind
    // of message brings such rounds about, and leaves the others in touch.
    if (is_deaf) {
      auto loss = loss_of_messages(any_node, liar, end);
      loss.handler = any_route().handler;
      faults_.emplace_back(begin, loss);
    }
  }
  if (chance(lies ? 20 : 70)) add_crashes();
  if (nodes_ == 1 || chance(10)) add_pauses();
  const bool spares_messages = nodes_ == 1 || (lies && chance(is_deaf ? 80 : 20));
  for (auto count = spares_messages ? 0 : chance(70) ? 1 : 2; count > 0; --count) hinder_messages();
  std::ranges::move(std::exchange(faults_, {}), std::back_inserter(schedule));
  std::ranges::stable_sort(schedule, {}, &action::at);
}

void storms::add_lies(std::vector<action>& schedule, time_ms end) {
  const auto faulty = faulty_nodes(schedule);
  if (faulty.empty()) return;
  const auto handler = chance(20) ? "" : any_route().handler;
  std::erase_if(schedule, is_passing_misdeed);
  std::ranges::move(misdeeds_in_a_row(scenario_, faulty[random_.below(faulty.size())], handler, 0, end, random_),
                    std::back_inserter(schedule));
}

void storms::add_rare_faults(std::vector<action>& schedule, time_ms end, bool has_programs) {
  using enum rare_kind;
  if (end == 0) return;
  begin_ = 0;
  end_ = end;
  std::vector kinds{late_messages, drift, pauses, late_messages};
  if (!synchronous_from(scenario_)) kinds.insert(kinds.end(), {jump, disk_error}); // they last until the very end
  for (std::size_t i = 0; has_programs && i < kinds.size(); i += 3)
    kinds.insert(kinds.begin() + static_cast<std::ptrdiff_t>(i), crashes_in_handlers);
  const auto first = kinds[rare_turns_++ % kinds.size()], second = kinds[random_.below(kinds.size())];
  add(first);
  if (second != first && chance(40)) add(second);
  std::ranges::move(std::exchange(faults_, {}), std::back_inserter(schedule));
  std::ranges::stable_sort(schedule, {}, &action::at);
}

void storms::add(rare_kind kind) {
  const auto per_minute = [this](std::uint64_t count) {
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(1 + count * 60'000 / end_, 60'000));
  };
  const auto drifts = [](const fault_rule& rule) { return type_of(rule.what).name == clock_drift_name; };
  switch (kind) {
  case rare_kind::late_messages:
    return nodes_ > 1 ? add_late_messages() : void();
  case rare_kind::drift: // a rule of the scenario says how good its clocks are
    if (std::ranges::any_of(scenario_.faults, drifts)) return;
    return add_by_rule({.what = *fault_called(clock_drift_name), .permille = drift_permille, .when = {0, end_}});
  case rare_kind::pauses:
    return add_pauses();
  case rare_kind::jump: {
    const auto by_ms = any_length(scenario_, random_) << random_.below(4);
    return add_by_rule({.what = fault_kind::clock_jump, .at_ms = {random_time() / 2}, .length_ms = {by_ms, by_ms}});
  }
  case rare_kind::disk_error:
    return add_by_rule({.what = fault_kind::disk_error, .at_ms = {random_time() / 2}, .length_ms = {0, end_ / 4}});
  case rare_kind::crashes_in_handlers:
    if (end_ <= write_within_ms) return;
    return add_by_rule({.what = *fault_called(crash_in_handler_name),
                        .per_minute = per_minute(3 + random_.below(3 * std::min<std::size_t>(nodes_, storm_nodes_max))),
                        .length_ms = {0, 0},
                        .when = {0, end_ - write_within_ms}});
  }
}

void storms::add_by_rule(const fault_rule& rule) {
  scenario alone{.name = {},
                 .groups = scenario_.groups,
                 .links = {},
                 .workload = {},
                 .faults = {rule},
                 .domain = {},
                 .topics = {},
                 .expect = {}};
  alone.duration_ms = scenario_.duration_ms;
  std::ranges::move(plan(alone, random_.below(UINT32_MAX)), std::back_inserter(faults_));
}

/// Delays the messages of a few short periods, often to the end of the storm. Those that follow overtake them.
void storms::add_late_messages() {
  for (auto count = 1 + random_.below(6); count > 0; --count) {
    const auto route = any_route();
    const auto at = random_time() * 2 / 3;
    interception late{.kind = interception_kind::delay, .node = some_like(route.node).front()};
    late.until_ms = std::min(end_, at + 1 + std::min(any_length(scenario_, random_), end_ / 4));
    const auto latest_ms = end_ - late.until_ms;
    late.late_ms = chance(30) ? latest_ms : latest_ms / 4 + random_.below(1 + latest_ms - latest_ms / 4);
    if (chance(70)) late.aim.handler = route.handler;
    if (chance(30)) late.node = any_node;
    if (chance(50)) late.aim.nodes = {some_like(route.peer == any_node ? route.node : route.peer).front()};
    if (late.late_ms > 0) faults_.emplace_back(at, late);
  }
}

/// Returns how many faults this storm gets, if one that lasts for the whole run gets `of_whole_run`.
std::uint64_t storms::share(std::uint64_t of_whole_run) const {
  return 1 + of_whole_run * (end_ - begin_) / scenario_.duration_ms;
}

std::size_t storms::group_of(std::uint32_t node) const {
  std::size_t group = 0;
  while (node >= scenario_.groups[group].count) node -= scenario_.groups[group++].count;
  return group;
}

/// Returns a few nodes of the group of `node`, in a random order.
std::vector<std::uint32_t> storms::some_like(std::uint32_t node) {
  auto nodes = nodes_of(scenario_, scenario_.groups[group_of(node)].name);
  const auto count = std::min(nodes.size(), storm_nodes_max);
  for (std::size_t i = 0; i < count; ++i) std::swap(nodes[i], nodes[i + random_.below(nodes.size() - i)]);
  nodes.resize(count);
  return nodes;
}

coverage_point storms::any_route() {
  if (routes_.empty()) return {.node = random_node(), .peer = random_node()};
  const auto any = [this] {
    return std::next(routes_.begin(), static_cast<std::ptrdiff_t>(random_.below(routes_.size())))->second;
  };
  const auto is_rarer = [](const coverage_point& a, const coverage_point& b) { return a.count < b.count; };
  return chance(50) ? any() : std::max({any(), any(), any(), any()}, is_rarer);
}

void storms::add_crashes() {
  auto victims = some_like(random_node());
  const bool hits_all = chance(30), meets = chance(45);
  if (chance(30)) victims.resize(1);
  for (auto count = share(3 + random_.below(meets ? 8 : 20)); count > 0; --count) {
    const auto node = hits_all ? random_node() : victims[random_.below(victims.size())], partner = random_node();
    const auto at = random_time(), end = meets ? std::min(end_, at + 2 * rejoining_ms) : at;
    std::ranges::move(crash_and_meet(scenario_, node, partner, at, end), std::back_inserter(faults_));
  }
}

void storms::add_pauses() {
  const auto length = std::max({any_length(scenario_, random_), any_length(scenario_, random_)});
  for (auto count = share(2 + random_.below(6)); count > 0; --count) {
    const auto at = random_time();
    faults_.emplace_back(at, pause_fault{random_node(), std::min(end_, at + length / 2 + random_.below(length))});
  }
}

void storms::hinder_messages() {
  auto losses = losses_along(any_route());
  if (losses.empty()) return;
  if (chance(40)) { // all the time, but only at some of the nodes
    losses.resize(1 + random_.below(1 + losses.size() / 2));
    for (const auto& loss : losses) faults_.emplace_back(begin_, loss);
    return;
  }
  const auto on_ms = std::max(any_length(scenario_, random_), scenario_.duration_ms / storm_phases_max);
  const auto off_ms = on_ms << random_.below(3);
  const bool delays = chance(35);
  for (const auto& loss : losses) switch_on_and_off(delays ? as_delay(loss) : loss, on_ms, off_ms);
}

/// Returns losses for the whole storm, in a random order: one for each sender, each receiver, or each of some links.
std::vector<message_fault> storms::losses_along(const coverage_point& route) {
  const auto senders = some_like(route.node), receivers = some_like(route.peer);
  const auto how = random_.below(5);
  const bool by_sender = how < 2 && senders.size() > 1, by_receiver = how >= 2 && how < 4 && receivers.size() > 1;
  const auto handler = chance(75) ? route.handler : "";
  std::vector<message_fault> losses;
  for (const auto from : by_receiver ? std::vector{any_node} : senders)
    for (const auto to : by_sender ? std::vector{any_node} : receivers) {
      if (from == to) continue;
      losses.push_back(loss_of_messages(from, to, end_));
      losses.back().handler = handler;
      std::swap(losses.back(), losses[random_.below(losses.size())]);
    }
  losses.resize(std::min(losses.size(), 2 * storm_nodes_max));
  return losses;
}

/// The arguments are mean lengths.
void storms::switch_on_and_off(message_fault fault, time_ms on_ms, time_ms off_ms) {
  for (auto at = begin_ + random_.below(off_ms); at < end_; at = fault.until_ms + 1 + random_.below(2 * off_ms)) {
    fault.until_ms = std::min(end_, at + on_ms / 2 + random_.below(on_ms));
    faults_.emplace_back(at, fault);
  }
}

} // namespace hanse::sim
