// The faults of engines, while their node and its other engines go on.
#pragma once

#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

/// The name of the engine that shows whether a node still answers. No fault of engines hits it.
inline constexpr std::string_view spared_engine = "hanse-idle";

struct engine_fault {
  fault_kind kind = fault_kind::slow; ///< or stuck, or failing
  std::uint32_t node = 0;
  time_ms until_ms = 0;
  time_ms each_ms = 0;     ///< how long a slow engine takes for a message
  std::string engine = {}; ///< it hits only this one; empty: all

  std::string_view name() const { return to_string(kind); }
  static fault_needs needs() { return {.simulator = true}; }
  action_keys keys() {
    action_keys all{{"node", &node}, {"until_ms", &until_ms}, {"engine", &engine}};
    if (kind == fault_kind::slow) all.insert(all.begin() + 1, {"each_ms", &each_ms});
    return all;
  }

  static std::vector<action> draw(const occurrence& o) {
    const auto each_ms = o.rule.what == fault_kind::slow ? o.rule.each_ms : 0;
    return {{o.at, engine_fault{o.rule.what, o.node, o.end(), each_ms, o.rule.engine}}};
  }

  bool hits(const std::string& named) const { return engine.empty() ? named != spared_engine : named == engine; }

  void perform(fault_runner& r, const action& a) const {
    const bool has_hit = r.stage.is_up(node) && r.stage.hinder(*this, r.end_of(a));
    if (has_hit && kind != fault_kind::failing) r.count(name()); // the stage counts the requests that fail
    r.show(a, a.length());
  }
};

inline fault_file engine_faults() {
  fault_file file;
  const auto add = [&file](fault_kind kind, const char* description) {
    file.rules.push_back({.name = words<fault_kind>[std::to_underlying(kind)],
                          .description = description,
                          .draw = engine_fault::draw,
                          .needs_length = true,
                          .needs = engine_fault::needs()});
    file.actions.emplace_back(0, engine_fault{kind});
  };
  add(fault_kind::slow, "The engines of a node take `each_ms` for each message.");
  add(fault_kind::stuck, "The engines of a node handle nothing for a while.");
  add(fault_kind::failing, "The engines of a node answer each request at once with an error.");
  return file;
}

} // namespace hanse::sim
