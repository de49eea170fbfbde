// The faults that hit messages between an engine and its router, where they still have names and fields: the *misdeeds*
// of faulty replicas, and the *attacks* of a script. misdeeds.hpp draws the former, and ../replicas performs both.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

/// The handler by which `drop` and `delay` know the answer to a request.
inline constexpr const char* reply_handler = "reply";

/// Which messages an interception hits.
struct message_aim {
  /// The receivers, or all if it is empty. For twins, those on the side of the first copy. A node in neither list is on
  /// both sides, and a node in both lists is alone.
  std::vector<std::uint32_t> nodes = {}, with_twin = {};
  std::string handler = {};   ///< empty: any
  bool some_handlers = false; ///< without a `handler`, `pick` chooses half of them
  std::string round = {};     ///< the field that must be in `rounds`; empty: any message
  range rounds = {};
  std::vector<field_test> where = {}; ///< the position of the messages, such as a height and a round
};

enum class interception_kind : std::uint8_t {
  faulty, ///< a replica commits a misdeed
  set,    ///< a replica changes one field, as a script says
  drop,   ///< the network loses the messages
  delay,  ///< the network delays them
};
template <>
inline constexpr std::array<std::string_view, 4> words<interception_kind>{"faulty", "set", "drop", "delay"};

struct interception {
  interception_kind kind = interception_kind::faulty;
  std::uint32_t node = any_node; ///< the sender; the network may hit any
  time_ms until_ms = 0;
  misdeed_kind way = misdeed_kind::change; ///< of a replica
  time_ms late_ms = 0;
  bool is_held = false; ///< a delay keeps the messages until `late_ms` after its end
  bool stays = false;   ///< it goes on after its end, where it no longer counts as a fault
  message_aim aim = {};
  std::uint64_t pick = 0; ///< the seed that chooses the handlers and the changed field
  std::string field = {}; ///< `set` gives this field `value`
  field_value value = {};

  bool is_by_replica() const { return kind == interception_kind::faulty || kind == interception_kind::set; }
  bool is_misdeed(misdeed_kind of) const { return is_by_replica() && way == of; }

  /// Returns how long after its end a `delay` still keeps messages waiting.
  time_ms aftermath_ms() const { return kind == interception_kind::delay && !stays ? late_ms : 0; }

  std::string_view name() const { return to_string(kind); }
  static fault_needs needs() { return {.whole_nodes = false}; }
  time_ms lingers_ms(const scenario&) const { return aftermath_ms(); }
  fault_label label(const scenario&) const { return {.kind = is_by_replica() ? "faulty" : ""}; }
  std::string in_words(const scenario& s, time_ms at) const; // misdeed_words.cpp

  action_keys keys() {
    using enum interception_kind;
    action_keys all{{"node", &node, is_by_replica() ? key_use::usual : key_use::optional}};
    if (kind == faulty) all.push_back({"way", &way});
    if (kind == set)
      all.insert(all.end(), {{"field", &field, key_use::required}, {"value", &value, key_use::required}});
    all.push_back({"until_ms", &until_ms, kind == faulty ? key_use::usual : key_use::until_end});
    if (kind != drop) all.push_back({"late_ms", &late_ms, key_use::usual, duration_max_ms});
    if (kind == delay) all.push_back({"held", &is_held});
    all.insert(all.end(), {{"handler", &aim.handler},
                           {"where", &aim.where},
                           {"stays", &stays},
                           {kind == faulty ? "nodes" : "to", &aim.nodes}});
    if (kind != faulty) return all;
    all.insert(all.end(), {{"some_handlers", &aim.some_handlers},
                           {"with_twin", &aim.with_twin},
                           {"round", &aim.round},
                           {"pick", &pick, key_use::optional}});
    if (!aim.round.empty()) all.push_back({"rounds", &aim.rounds, key_use::required});
    return all;
  }

  std::string problem() const {
    const bool does_nothing = kind == interception_kind::delay && late_ms == 0 && !is_held;
    return does_nothing ? R"(expected "late_ms", or "held": true to keep messages until "until_ms")" : "";
  }

  /// The stage counts the messages that it hits.
  void perform(fault_runner& r, const action& a) const {
    r.stage.intercept(a);
    r.show(a, a.length() + aftermath_ms());
  }
};

/// Returns whether a file calls the action `drop`, `delay` or `set`.
inline bool is_attack(const action& a) {
  const auto* hit = a.as<interception>();
  return hit && hit->kind != interception_kind::faulty;
}

/// Returns the action if a faulty replica commits it, and otherwise null.
inline const interception* as_misdeed(const action& a) {
  const auto* hit = a.as<interception>();
  return hit && hit->is_by_replica() ? hit : nullptr;
}

/// Chooses the faulty nodes of a rule, and returns their misdeeds.
std::vector<action> draw_misdeeds(const occurrence& o); // misdeeds.cpp

inline fault_file replica_faults() {
  using enum interception_kind;
  return {.rules = {{.name = "faulty",
                     .description =
                         "The engines of `count` nodes are Byzantine: they have twins, change messages, or forget.",
                     .draw = draw_misdeeds,
                     .timing = fault_timing::period,
                     .has_receivers = true,
                     .needs = interception::needs()}},
          .actions = {
              {0, interception{faulty}}, {0, interception{set}}, {0, interception{drop}}, {0, interception{delay}}}};
}

} // namespace hanse::sim
