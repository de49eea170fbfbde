// Partial synchrony (Dwork, Lynch and Stockmeyer 1988): any delays until a time, and bounded ones after it.
#pragma once

#include "hanse/lab/faults/replica_faults.hpp"

namespace hanse::sim {

/// The adversary drops and delays messages, and crashes nodes, as it sees fit. ../search/adversary/adversary.hpp says
/// how.
struct adversary_fault {
  std::uint32_t node = any_node; ///< has no effect, but saved schedules name one
  time_ms until_ms = 0;
  bool is_lossless = false;            ///< it only delays
  std::uint64_t pick = 0;              ///< the seed of its choices
  std::vector<std::string> usual = {}; ///< the handlers that a run without faults keeps using

  static std::string_view name() { return "adversary"; }
  static fault_needs needs() { return {.whole_nodes = false, .simulator = true}; }
  action_keys keys() {
    return {{"node", &node, key_use::optional},
            {"until_ms", &until_ms},
            {"lossless", &is_lossless},
            {"usual", &usual},
            {"pick", &pick, key_use::optional}};
  }

  static void perform(fault_runner& r, const action& a) {
    r.stage.unleash(a);
    r.show(a, a.length());
  }
};

/// Afterwards, all messages may be as late as the bound allows, or those of some nodes, or none.
inline std::vector<action> draw_asynchrony(const occurrence& o) {
  if (o.length == 0) return {};
  std::vector<action> all{
      {o.at, adversary_fault{.until_ms = o.end(), .is_lossless = true, .pick = o.random.below(UINT32_MAX)}}};
  const auto delay = [&](std::uint32_t sender, time_ms late_ms) {
    if (late_ms == 0) return;
    all.emplace_back(
        o.end() - 1,
        interception{
            .kind = interception_kind::delay, .node = sender, .until_ms = o.end(), .late_ms = late_ms, .stays = true});
  };
  const auto how = o.random.below(4);
  if (how < 2) delay(any_node, o.rule.late_ms);
  for (std::uint32_t node = 0; how == 2 && node < o.in.node_count(); ++node)
    delay(node, o.random.below(2) == 0 ? o.rule.late_ms : o.random.below(o.rule.late_ms + 1));
  return all;
}

inline fault_file asynchrony_faults() {
  return {.rules = {{.name = asynchrony_name,
                     .description =
                         "Messages of engines take any time until `to_ms`, and at most `late_ms` longer afterwards.",
                     .draw = draw_asynchrony,
                     .timing = fault_timing::period,
                     .counted_as = adversary_fault::name(),
                     .needs = adversary_fault::needs()}},
          .actions = {{0, adversary_fault{}}}};
}

} // namespace hanse::sim
