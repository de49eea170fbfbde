// A toy protocol for the tests of verdicts: at each tick, the first replica tells the others a value, and they decide
// it. Most of its bugs show only after a restart, so that a run without faults passes.
#pragma once

#include "planted.hpp"

#include <cstdlib>
#include <random>
#include <thread>
#include <unistd.h>
#include <utility>

namespace dictator {

using replica_actor = caf::typed_actor<caf::result<void>(decree)>;

} // namespace dictator

HANSE_PROTOCOL(dictator::replica_actor, "dictator/1.0")

namespace dictator {

inline bool has_dozed = false; ///< in this run
inline const auto drawn_at_load = std::random_device{}();

class replica : planted::engine<replica_actor> {
public:
  using engine::engine;
  using engine::parameters;
  static constexpr hanse::time_ms patience_ms = 100; ///< of the bug "fixed_timeout"

  replica_actor::behavior_type make_behavior() {
    has_restarted_ = store_.get("has_started", false);
    store_.put("has_started", true);
    if (name_ == context_.peers().begin()->first)
      self_->run_delayed(tick, [this] { every_tick([this] { propose(); }); });
    return {[this](const decree& d) { decide(d); }};
  }

private:
  void propose() {
    const auto number = store_.get<std::uint64_t>("number", 0);
    store_.put("number", number + 1);
    const decree d{number / 2, number % 2, "v", context_.now_ms()};
    context_.event("proposed", {{"height", d.height}, {"round", d.round}});
    for (const auto& [name, id] : context_.peers())
      if (name != name_) send<replica_actor>(name, d);
  }

  void decide(decree d) {
    if (has_bug("throws_at_a_lie") && d.value != "v") throw std::logic_error{"the value is wrong"};
    if (has_bug("fixed_timeout") && context_.now_ms() > d.sent_ms + patience_ms) return;
    if (has_restarted_ && has_bug("random")) d.value = std::to_string(std::random_device{}());
    if (has_bug("random_at_load")) d.value = std::to_string(drawn_at_load) + (has_restarted_ ? "!" : "");
    if (has_restarted_ && has_bug("exits")) std::_Exit(3);
    if (has_bug("exits_with_0")) std::exit(0);
    if (has_bug("ends_with_0")) ::_exit(0);
    if (has_bug("ends_with_256")) std::_Exit(256);
    if (has_restarted_ && has_bug("hangs")) std::this_thread::sleep_for(std::chrono::hours{1});
    if (has_restarted_ && has_bug("is_slow") && !std::exchange(has_dozed, true))
      std::this_thread::sleep_for(std::chrono::seconds{5});
    for (volatile bool spins = (has_restarted_ && has_bug("spins")) || has_bug("spins_at_once"); spins;) {
    }
    if (has_bug("stores_decisions")) store_.put("decided", d.sent_ms); // no bug, but its event now follows a commit
    context_.event("decided", {{"height", d.height}, {"round", d.round}, {"value", d.value}});
  }

  bool has_restarted_ = false;
};

} // namespace dictator
