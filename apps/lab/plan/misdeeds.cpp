#include "hanse/lab/plan/misdeeds.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

constexpr std::uint64_t actions_per_way_max = 3;   ///< more: a faulty replica is hardly ever listened to
constexpr std::uint64_t length_halvings_max = 5;   ///< of the period, for the shortest actions
constexpr std::uint64_t delay_halvings_max = 10;   ///< the same for delays, which must also fit into one round
constexpr std::uint64_t actions_in_a_row_max = 64; ///< more: shrinking takes longer

std::vector<misdeed_kind> allowed_ways(const fault_rule& rule) {
  auto ways = rule.ways;
  for (std::size_t i = 0; rule.ways.empty() && i < words<misdeed_kind>.size(); ++i)
    ways.push_back(static_cast<misdeed_kind>(i));
  return ways;
}

class byzantine_action_generator {
public:
  byzantine_action_generator(const scenario& s, const fault_rule& rule, time_ms from, time_ms to, random_source& random)
      : rule_(rule), receivers_(nodes_of(s, rule.to)), from_(from), to_(to), random_(random) {}

  std::vector<action> draw(std::vector<std::uint32_t> suspects) {
    while (faulty_.size() < rule_.count && !suspects.empty()) {
      faulty_.push_back(suspects[random_.below(suspects.size())]);
      std::erase(suspects, faulty_.back());
    }
    for (const auto way : some_ways()) {
      if (way == misdeed_kind::twins) add_splits();
      for (const auto node : way == misdeed_kind::twins ? std::vector<std::uint32_t>{} : faulty_)
        for (auto n = 1 + random_.below(actions_per_way_max); n > 0; --n) out_.push_back(draw_action(way, node));
    }
    if (rule_.stays) add_lasting_actions();
    return std::move(out_);
  }

  action draw_action(misdeed_kind way, std::uint32_t node) {
    auto a = way != misdeed_kind::forget && goes_by_rounds() ? for_rounds(random_.below(rule_.rounds), some_rounds())
                                                             : for_a_time();
    a.a = node;
    a.x = static_cast<std::uint64_t>(way);
    if (way == misdeed_kind::forget) return a;
    if (way != misdeed_kind::omit && (way != misdeed_kind::change || coin())) a.z = length(delay_halvings_max);
    a.handler = rule_.handler;
    a.flag = a.handler.empty() && coin();
    a.aim.pick = random_.below(UINT32_MAX);
    if (!coin()) a.aim.nodes = some_receivers(node);
    return a;
  }

  /// All of them hit every receiver or only some, and come in the message's place or after it.
  std::vector<action> in_a_row(misdeed_kind way, std::uint32_t node) {
    const bool hits_all = random_.below(4) != 0, is_late = way != misdeed_kind::change || random_.below(4) == 0;
    const bool has_rounds = !rule_.round.empty();
    const auto total = has_rounds ? std::uint64_t{rule_.rounds} : to_ - from_;
    const auto step = 1 + (total - 1) / actions_in_a_row_max;
    for (std::uint64_t next = 0; next < total; next += step) {
      auto a = has_rounds
                   ? for_rounds(next, step)
                   : action{.at = from_ + next, .what = action_kind::faulty, .y = std::min(to_, from_ + next + step)};
      a.a = node;
      a.x = static_cast<std::uint64_t>(way);
      if (way != misdeed_kind::omit && is_late) a.z = length(delay_halvings_max);
      a.handler = rule_.handler;
      a.aim.pick = random_.below(UINT32_MAX);
      if (!hits_all) a.aim.nodes = some_receivers(node);
      out_.push_back(std::move(a));
    }
    return std::move(out_);
  }

private:
  enum class side : std::uint8_t { first, twin, both, alone };

  bool coin() { return random_.below(2) == 0; }
  bool goes_by_rounds() { return !rule_.round.empty() && coin(); }
  time_ms length(std::uint64_t halvings_max = length_halvings_max) {
    return 1 + random_.below(1 + ((to_ - from_) >> random_.below(halvings_max + 1)));
  }
  std::uint64_t some_rounds() { return coin() ? 1 : 1 + random_.below(rule_.rounds); }

  std::vector<std::uint32_t> some_receivers(std::uint32_t sender) {
    std::vector<std::uint32_t> some;
    for (const auto receiver : receivers_)
      if (receiver != sender && coin()) some.push_back(receiver);
    return some;
  }

  /// A run with few ways of misbehaving gets further in each of them than a run with all (swarm testing).
  std::vector<misdeed_kind> some_ways() {
    const auto all = allowed_ways(rule_);
    std::vector<misdeed_kind> ways;
    while (ways.empty())
      for (const auto way : all)
        if (random_.below(way == misdeed_kind::twins || way == misdeed_kind::change ? 2 : 4) == 0) ways.push_back(way);
    return ways;
  }

  action for_a_time() {
    action a{.at = random_.below(4) == 0 ? from_ : from_ + random_.below(to_ - from_), .what = action_kind::faulty};
    a.y = std::min(to_, a.at + length());
    return a;
  }

  action for_rounds(std::uint64_t first, std::uint64_t count) const {
    action a{.at = from_, .what = action_kind::faulty, .y = to_};
    a.aim.round = rule_.round;
    a.aim.rounds = {first, first + count - 1};
    return a;
  }

  /// Each faulty node gets a Byzantine action that never ends. Half of them are silence, if the rule allows that.
  void add_lasting_actions() {
    auto ways = allowed_ways(rule_);
    std::erase_if(ways, [](auto way) { return way == misdeed_kind::twins || way == misdeed_kind::forget; });
    for (const auto node : ways.empty() ? std::vector<std::uint32_t>{} : faulty_) {
      const bool is_silent = std::ranges::count(ways, misdeed_kind::omit) > 0 && coin();
      auto a = draw_action(is_silent ? misdeed_kind::omit : ways[random_.below(ways.size())], node);
      if (is_silent) a.flag = false;
      a.y = to_;
      a.aim = {.nodes = is_silent && rule_.to == "*" ? std::vector<std::uint32_t>{} : a.aim.nodes,
               .pick = a.aim.pick,
               .stays = true};
      out_.push_back(std::move(a));
    }
  }

  /// Splits follow each other without a gap, as the partitions of the Twins paper do. In a gap, the sides would learn
  /// from each other.
  void add_splits() {
    for (const auto node : receivers_)
      if (std::ranges::count(faulty_, node) == 0) sides_.push_back({node, side::first});
    if (sides_.empty()) return;
    draw_sides();
    if (!goes_by_rounds()) {
      auto a = for_a_time();
      for (auto n = 1 + random_.below(actions_per_way_max); n > 0 && a.at < to_; --n, a.at = a.y) {
        a.y = std::min(to_, a.at + std::max({length(), length()}));
        add_split(a);
      }
      return;
    }
    const bool is_per_round = coin();
    auto round = random_.below(1 + random_.below(rule_.rounds));
    for (const auto last = round + random_.below(rule_.rounds); round <= last;) {
      auto a = for_rounds(round, is_per_round ? 1 : some_rounds());
      a.z = length();
      round = a.aim.rounds.max + 1;
      add_split(std::move(a));
    }
  }

  void draw_sides() {
    enum shape { two_sides, bridged_sides, one_alone, shapes };
    const auto drawn = coin() ? std::uint64_t{two_sides} : random_.below(shapes);
    for (auto& [node, where] : sides_) {
      where = drawn == one_alone || coin() ? side::first : side::twin;
      if (drawn == bridged_sides && coin()) where = side::both;
    }
    if (drawn == one_alone) any_side() = side::alone;
  }

  side& any_side() { return sides_[random_.below(sides_.size())].second; }

  /// All faulty nodes share the sides, so that their twins act together. The next split moves one node, or all.
  void add_split(action a) {
    for (const auto& [node, where] : sides_) {
      if (where == side::first || where == side::alone) a.aim.nodes.push_back(node);
      if (where == side::twin || where == side::alone) a.aim.with_twin.push_back(node);
    }
    a.x = static_cast<std::uint64_t>(misdeed_kind::twins);
    for (const auto node : faulty_) {
      a.a = node;
      out_.push_back(a);
    }
    if (coin()) return draw_sides();
    const auto where = static_cast<side>(random_.below(4));
    any_side() = where;
  }

  const fault_rule& rule_;
  const std::vector<std::uint32_t> receivers_;
  const time_ms from_, to_;
  random_source& random_;
  std::vector<std::uint32_t> faulty_;
  std::vector<std::pair<std::uint32_t, side>> sides_; ///< of the correct nodes in the next split
  std::vector<action> out_;
};

/// Returns the first faulty rule that names a node, or null.
const fault_rule* faulty_rule_of(const scenario& s, std::uint32_t node) {
  const auto rule = std::ranges::find_if(s.faults, [&](const fault_rule& f) {
    return f.what == fault_kind::faulty && std::ranges::count(suspects_of(s, f), node) > 0;
  });
  return rule == s.faults.end() ? nullptr : &*rule;
}

/// Returns the rule of a node as far as it applies to the messages for `handler` between two times, or nothing if it
/// allows no Byzantine action there.
std::optional<fault_rule> narrowed_rule(const scenario& s, std::uint32_t node, const std::string& handler, time_ms from,
                                        time_ms to) {
  const auto* whole = faulty_rule_of(s, node);
  if (!whole || !(whole->handler.empty() || handler.empty() || whole->handler == handler)) return std::nullopt;
  auto rule = *whole;
  if (!handler.empty()) rule.handler = handler;
  rule.when = {std::max(from, rule.when.from_ms), rule.when.to_ms == 0 ? to : std::min(to, rule.when.to_ms)};
  rule.ways = allowed_ways(rule);
  std::erase_if(rule.ways, [](auto way) { return way == misdeed_kind::twins || way == misdeed_kind::forget; });
  if (rule.ways.empty() || rule.when.from_ms >= rule.when.to_ms) return std::nullopt;
  return rule;
}

void exchange_nodes(action& a, std::uint32_t surplus, std::uint32_t faulty) {
  a.a = faulty;
  for (auto* nodes : {&a.aim.nodes, &a.aim.with_twin}) std::ranges::replace(*nodes, faulty, surplus);
}

} // namespace

std::vector<std::uint32_t> suspects_of(const scenario& s, const fault_rule& rule) {
  return nodes_of(s, rule.from);
}

std::vector<action> draw_misdeeds(const scenario& s, const fault_rule& rule, time_ms from, time_ms to,
                                  random_source& random) {
  return from < to ? byzantine_action_generator{s, rule, from, to, random}.draw(suspects_of(s, rule))
                   : std::vector<action>{};
}

std::optional<action> aim_misdeed(const scenario& s, const std::vector<action>& schedule, time_ms at,
                                  std::uint32_t node, const std::string& handler, random_source& random) {
  auto rule = narrowed_rule(s, node, handler, at, s.duration_ms);
  if (!rule || rule->when.from_ms > at || std::ranges::count(faulty_nodes(schedule), node) == 0) return std::nullopt;
  rule->round.clear();
  const auto way = rule->ways[random.below(rule->ways.size())];
  auto a = byzantine_action_generator{s, *rule, at, rule->when.to_ms, random}.draw_action(way, node);
  a.at = at;
  return a;
}

std::vector<action> misdeeds_in_a_row(const scenario& s, std::uint32_t node, const std::string& handler, time_ms from,
                                      time_ms to, random_source& random) {
  const auto rule = narrowed_rule(s, node, handler, from, to);
  if (!rule) return {};
  // The network also loses and delays messages, but only a faulty replica changes them.
  const bool changes = std::ranges::count(rule->ways, misdeed_kind::change) > 0 && random.below(8) != 0;
  const auto way = changes ? misdeed_kind::change : rule->ways[random.below(rule->ways.size())];
  return byzantine_action_generator{s, *rule, rule->when.from_ms, rule->when.to_ms, random}.in_a_row(way, node);
}

std::vector<action> lasting_silence(const scenario& s, const std::vector<action>& schedule, time_ms from, time_ms to) {
  std::vector<action> silence;
  for (const auto node : faulty_nodes(schedule)) {
    const auto rule = narrowed_rule(s, node, "", from, to);
    if (!rule || faulty_rule_of(s, node)->when.to_ms != 0 || std::ranges::count(rule->ways, misdeed_kind::omit) == 0)
      continue;
    silence.push_back({.at = rule->when.from_ms,
                       .what = action_kind::faulty,
                       .a = node,
                       .x = static_cast<std::uint64_t>(misdeed_kind::omit),
                       .y = to,
                       .handler = rule->handler,
                       .aim = {.stays = true}});
  }
  return silence;
}

void limit_faulty_nodes(const scenario& s, std::vector<action>& schedule) {
  std::map<const fault_rule*, std::vector<std::uint32_t>> chosen;
  for (auto& a : schedule) {
    const auto* rule = a.what == action_kind::faulty ? faulty_rule_of(s, a.a) : nullptr;
    if (!rule) continue;
    auto& faulty = chosen[rule];
    if (std::ranges::count(faulty, a.a) > 0) continue;
    if (faulty.size() < rule->count)
      faulty.push_back(a.a);
    else
      exchange_nodes(a, a.a, faulty[a.a % faulty.size()]);
  }
}

std::vector<std::uint32_t> faulty_nodes(const std::vector<action>& schedule) {
  std::vector<std::uint32_t> nodes;
  for (const auto& a : schedule)
    if (a.what == action_kind::faulty && std::ranges::count(nodes, a.a) == 0) nodes.push_back(a.a);
  std::ranges::sort(nodes);
  return nodes;
}

} // namespace hanse::sim
