#include "hanse/lab/faults/misdeeds.hpp"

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

/// A misdeed while it is drawn.
struct timed_misdeed {
  time_ms at = 0;
  interception what = {};
};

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
        for (auto n = 1 + random_.below(actions_per_way_max); n > 0; --n) add(draw_action(way, node));
    }
    if (rule_.stays) add_lasting_actions();
    return std::move(out_);
  }

  timed_misdeed draw_action(misdeed_kind way, std::uint32_t node) {
    auto drawn = way != misdeed_kind::forget && goes_by_rounds()
                     ? for_rounds(random_.below(rule_.rounds), some_rounds())
                     : for_a_time();
    auto& m = drawn.what;
    m.node = node;
    m.way = way;
    if (way == misdeed_kind::forget) return drawn;
    if (way != misdeed_kind::omit && (way != misdeed_kind::change || coin())) m.late_ms = length(delay_halvings_max);
    m.aim.handler = rule_.handler;
    m.aim.some_handlers = m.aim.handler.empty() && coin();
    m.pick = random_.below(UINT32_MAX);
    if (!coin()) m.aim.nodes = some_receivers(node);
    return drawn;
  }

  /// All of them hit every receiver or only some, and come in the message's place or after it.
  std::vector<action> in_a_row(misdeed_kind way, std::uint32_t node) {
    const bool hits_all = random_.below(4) != 0, is_late = way != misdeed_kind::change || random_.below(4) == 0;
    const bool has_rounds = !rule_.round.empty();
    const auto total = has_rounds ? std::uint64_t{rule_.rounds} : to_ - from_;
    const auto step = 1 + (total - 1) / actions_in_a_row_max;
    for (std::uint64_t next = 0; next < total; next += step) {
      auto drawn = has_rounds ? for_rounds(next, step)
                              : timed_misdeed{from_ + next, {.until_ms = std::min(to_, from_ + next + step)}};
      auto& m = drawn.what;
      m.node = node;
      m.way = way;
      if (way != misdeed_kind::omit && is_late) m.late_ms = length(delay_halvings_max);
      m.aim.handler = rule_.handler;
      m.pick = random_.below(UINT32_MAX);
      if (!hits_all) m.aim.nodes = some_receivers(node);
      add(std::move(drawn));
    }
    return std::move(out_);
  }

private:
  enum class side : std::uint8_t { first, twin, both, alone };

  void add(timed_misdeed drawn) { out_.emplace_back(drawn.at, std::move(drawn.what)); }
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

  timed_misdeed for_a_time() {
    const auto at = random_.below(4) == 0 ? from_ : from_ + random_.below(to_ - from_);
    return {at, {.until_ms = std::min(to_, at + length())}};
  }

  timed_misdeed for_rounds(std::uint64_t first, std::uint64_t count) const {
    return {from_, {.until_ms = to_, .aim = {.round = rule_.round, .rounds = {first, first + count - 1}}}};
  }

  /// Each faulty node gets a Byzantine action that never ends. Half of them are silence, if the rule allows that.
  void add_lasting_actions() {
    auto ways = allowed_ways(rule_);
    std::erase_if(ways, [](auto way) { return way == misdeed_kind::twins || way == misdeed_kind::forget; });
    for (const auto node : ways.empty() ? std::vector<std::uint32_t>{} : faulty_) {
      const bool is_silent = std::ranges::count(ways, misdeed_kind::omit) > 0 && coin();
      auto drawn = draw_action(is_silent ? misdeed_kind::omit : ways[random_.below(ways.size())], node);
      auto& m = drawn.what;
      m.until_ms = to_;
      m.stays = true;
      m.aim = {.nodes = is_silent && rule_.to == "*" ? std::vector<std::uint32_t>{} : m.aim.nodes,
               .handler = m.aim.handler,
               .some_handlers = m.aim.some_handlers && !is_silent};
      add(std::move(drawn));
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
      auto split = for_a_time();
      for (auto n = 1 + random_.below(actions_per_way_max); n > 0 && split.at < to_; --n) {
        split.what.until_ms = std::min(to_, split.at + std::max({length(), length()}));
        add_split(split);
        split.at = split.what.until_ms;
      }
      return;
    }
    const bool is_per_round = coin();
    auto round = random_.below(1 + random_.below(rule_.rounds));
    for (const auto last = round + random_.below(rule_.rounds); round <= last;) {
      auto split = for_rounds(round, is_per_round ? 1 : some_rounds());
      split.what.late_ms = length();
      round = split.what.aim.rounds.max + 1;
      add_split(std::move(split));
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
  void add_split(timed_misdeed split) {
    auto& aim = split.what.aim;
    for (const auto& [node, where] : sides_) {
      if (where == side::first || where == side::alone) aim.nodes.push_back(node);
      if (where == side::twin || where == side::alone) aim.with_twin.push_back(node);
    }
    split.what.way = misdeed_kind::twins;
    for (const auto node : faulty_) {
      split.what.node = node;
      add(split);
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

void give_to(std::uint32_t faulty, interception& misdeed) {
  const auto surplus = std::exchange(misdeed.node, faulty);
  for (auto* nodes : {&misdeed.aim.nodes, &misdeed.aim.with_twin}) std::ranges::replace(*nodes, faulty, surplus);
}

} // namespace

std::vector<std::uint32_t> suspects_of(const scenario& s, const fault_rule& rule) {
  return nodes_of(s, rule.from);
}

std::vector<action> draw_misdeeds(const occurrence& o) {
  if (o.length == 0) return {};
  return byzantine_action_generator{o.in, o.rule, o.at, o.end(), o.random}.draw(suspects_of(o.in, o.rule));
}

std::optional<action> aim_misdeed(const scenario& s, const std::vector<action>& schedule, time_ms at,
                                  std::uint32_t node, const std::string& handler, random_source& random) {
  auto rule = narrowed_rule(s, node, handler, at, s.duration_ms);
  if (!rule || rule->when.from_ms > at || std::ranges::count(faulty_nodes(schedule), node) == 0) return std::nullopt;
  rule->round.clear();
  const auto way = rule->ways[random.below(rule->ways.size())];
  return action{at, byzantine_action_generator{s, *rule, at, rule->when.to_ms, random}.draw_action(way, node).what};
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
    silence.emplace_back(
        rule->when.from_ms,
        interception{
            .node = node, .until_ms = to, .way = misdeed_kind::omit, .stays = true, .aim = {.handler = rule->handler}});
  }
  return silence;
}

void limit_faulty_nodes(const scenario& s, std::vector<action>& schedule) {
  std::map<const fault_rule*, std::vector<std::uint32_t>> chosen;
  for (auto& a : schedule) {
    const auto node = a.node();
    const auto* rule = as_misdeed(a) ? faulty_rule_of(s, node) : nullptr;
    if (!rule) continue;
    auto& faulty = chosen[rule];
    if (std::ranges::count(faulty, node) > 0) continue;
    if (faulty.size() < rule->count)
      faulty.push_back(node);
    else
      give_to(faulty[node % faulty.size()], *a.as<interception>());
  }
}

std::vector<std::uint32_t> faulty_nodes(const std::vector<action>& schedule) {
  std::vector<std::uint32_t> nodes;
  for (const auto& a : schedule)
    if (as_misdeed(a) && std::ranges::count(nodes, a.node()) == 0) nodes.push_back(a.node());
  std::ranges::sort(nodes);
  return nodes;
}

} // namespace hanse::sim
