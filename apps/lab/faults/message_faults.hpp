// The faults of single signed payloads between two nodes. The streams below them stay reliable.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

struct message_fault {
  fault_kind kind = fault_kind::loss;           ///< or duplicate, replay, reorder
  std::uint32_t node = any_node, to = any_node; ///< the sender and the receiver
  std::uint64_t permille = 0;
  time_ms until_ms = 0;
  time_ms late_ms = 0;                     ///< the longest delay, for replay and reorder
  bool is_held = false;                    ///< reorder delays them until the end instead
  std::string protocol = {}, handler = {}; ///< it hits only payloads with such a message; empty: any

  std::string_view name() const { return to_string(kind); }
  fault_needs needs() const { return {.whole_nodes = kind == fault_kind::duplicate || kind == fault_kind::replay}; }
  action_keys keys() {
    action_keys all{{"node", &node, key_use::optional},
                    {"to", &to, key_use::optional},
                    {"permille", &permille},
                    {"until_ms", &until_ms}};
    if (kind == fault_kind::replay || kind == fault_kind::reorder) all.push_back({"late_ms", &late_ms});
    all.insert(all.end(), {{"protocol", &protocol}, {"handler", &handler}});
    if (kind == fault_kind::reorder) all.push_back({"held", &is_held});
    return all;
  }

  fault_label label(const scenario& s) const {
    const auto name_of = [&s](std::uint32_t end) { return end == any_node ? "all" : node_name(s, end); };
    const auto link = name_of(node) + " to " + name_of(to);
    fault_label named{.place = link, .detail = link};
    for (const auto& only : {protocol, handler}) named.detail += only.empty() ? "" : ", only " + only;
    return named;
  }

  static std::vector<action> draw(const occurrence& o) {
    constexpr time_ms replay_late_max_ms = 120'000;
    if (o.length == 0) return {};
    const auto& f = o.rule;
    const auto ends = [&](const std::string& group) {
      return group == "*" ? std::vector{any_node} : nodes_of(o.in, group);
    };
    const auto late_ms = f.what == fault_kind::replay    ? std::min(f.length_ms.max, replay_late_max_ms)
                         : f.what == fault_kind::reorder ? f.length_ms.max
                                                         : 0;
    std::vector<action> all;
    for (const auto sender : ends(f.from))
      for (const auto receiver : ends(f.to))
        all.emplace_back(
            o.at, message_fault{f.what, sender, receiver, f.permille, o.end(), late_ms, false, f.protocol, f.handler});
    return all;
  }

  /// The stage counts the payloads that it hits.
  void perform(fault_runner& r, const action& a) const {
    r.stage.disturb(*this, r.end_of(a));
    r.show(a, a.length());
  }
};

inline fault_file message_faults() {
  fault_file file;
  const auto add = [&file](fault_kind kind, const char* description) {
    file.rules.push_back({.name = words<fault_kind>[std::to_underlying(kind)],
                          .description = description,
                          .draw = message_fault::draw,
                          .timing = fault_timing::share,
                          .needs_length = kind == fault_kind::reorder,
                          .needs = message_fault{kind}.needs()});
    file.actions.emplace_back(0, message_fault{kind});
  };
  add(fault_kind::loss, "Messages vanish.");
  add(fault_kind::duplicate, "Messages come twice.");
  add(fault_kind::replay, "Messages come again, up to `length_ms` later (at most two minutes).");
  add(fault_kind::reorder, "Messages are held back for up to `length_ms`.");
  return file;
}

} // namespace hanse::sim
