// Draws a service under load, and its bad moments: long handlers, a pause of all members, a slow tail, and an outage of
// all members. Counts the handlers of each call, and demands that the service is back soon after each fault.
#pragma once

#include "generated/routing/service.hpp"

#include <set>

namespace routes {

class load_story {
public:
  explicit load_story(hanse::test::world& world) : w_(world) {}

  /// Returns the rules that were broken.
  std::set<std::string> tell() {
    std::vector episodes{&load_story::long_handlers, &load_story::pause_of_all, &load_story::slow_tail,
                         &load_story::outage_of_all};
    for (std::size_t i = 0; i < episodes.size(); ++i) {
      std::swap(episodes[i], episodes[i + below(episodes.size() - i)]);
      first_ = service_.calls.size();
      options_ = {};
      const auto kind = below(3);
      options_.reliable = kind == 1;
      options_.hedged = kind == 2;
      w_.note(std::array{"plain calls", "reliable calls", "hedged calls"}.at(kind));
      (this->*episodes[i])();
      w_.run_for(15'000); // so that late copies count
      check_runs();
      if (below(2) == 0) w_.run_for(60'000);
    }
    return broken_;
  }

private:
  static constexpr time_ms recovery_ms = 10'000;

  std::uint64_t below(std::uint64_t count) { return random_.below(count); }
  const hanse::identity& draw_address() { return below(2) == 0 ? service_.domain : service_.group; }

  void demand(bool holds, const std::string& rule) {
    if (!holds && broken_.insert(rule).second) w_.note("broken: " + rule);
  }

  void demand_of_calls(const std::string& rule, const std::function<bool(const call_record&)>& holds) {
    service_.await_outcomes();
    for (auto i = first_; i < service_.calls.size(); ++i) demand(holds(service_.calls[i]), rule);
  }

  void check_runs() {
    std::size_t extra = 0;
    for (auto i = first_; i < service_.calls.size(); ++i) extra += std::max<std::size_t>(service_.calls[i].runs, 1) - 1;
    if (options_.hedged)
      demand(extra <= 10 + (service_.calls.size() - first_ + 9) / 10, "hedging adds at most a tenth to the load");
    else
      demand(extra == 0, "a call runs at most one handler");
  }

  void long_handlers() {
    w_.note("handlers take most of the calls' time");
    for (int i = 0; i < 4; ++i) {
      service_.call(draw_address(), options_, 10'000, 5500 + below(3500));
      w_.run_for(15'000);
    }
    demand_of_calls("a long handler is answered", [](const auto& c) { return c.is_answered; });
  }

  // A group prefers its nearest member, so only a domain gets load.
  void pause_of_all() {
    const time_ms timeout_ms = 2000 + below(2001), pause_ms = 3000 + below(1001);
    const auto percent = 50 + below(11);
    w_.note("all members pause for " + std::to_string(pause_ms) + " ms, at " + std::to_string(percent) +
            "% of capacity");
    const auto call = [&] { service_.call(service_.domain, options_, timeout_ms); };
    service_.offer(percent, 2000, call);
    const auto back_ms = service_.pause_all(pause_ms) + recovery_ms;
    service_.offer(percent, pause_ms + recovery_ms + 5000, call);
    demand_of_calls("a service recovers from a pause",
                    [=](const auto& c) { return c.sent_ms < back_ms || c.is_answered; });
  }

  void slow_tail() {
    const time_ms timeout_ms = 2000, slow_ms = 1200 + below(8000);
    const auto percent = 30 + below(31), every = 50 + below(51);
    w_.note("one call in " + std::to_string(every) + " takes " + std::to_string(slow_ms) + " ms");
    // A member may be paused since an earlier episode. That pause ends within a minute, when it answers a trial call.
    w_.run_for(60'000);
    service_.offer(percent, 3000, [&] { service_.call(service_.domain, options_, timeout_ms); });
    std::uint64_t made = 0;
    service_.offer(percent, 20'000, [&] {
      service_.call(service_.domain, options_, timeout_ms, ++made % every == 20 ? slow_ms : 0);
      if (made % 10 != 0) return;
      const auto why = w_["caller"].why(service_.domain, {}, {}, timeout_ms, {"numbered", 1, 0}).value();
      for (const auto& member : why.candidates) demand(!member.status.is_paused, "a slow call pauses no member");
    });
    demand_of_calls("a slow call fails no other", [](const auto& c) { return c.waits_ms > 0 || c.is_answered; });
  }

  void outage_of_all() {
    const auto& members = service_.members;
    const auto& returning = members[below(members.size())];
    w_.note("all members are down, and " + returning + " returns");
    for (const auto& name : members) w_.crash(name);
    w_.run_for(20'000); // a call that leaves on a dead link is in doubt
    for (int i = 0; i < 10; ++i) service_.call(draw_address(), options_, 40'000);
    w_.run_for(500 + below(8000));
    w_.restart(returning);
    const auto back_ms = w_.now_ms() + recovery_ms;
    demand_of_calls("a call that was never sent goes to the member that returns",
                    [=](const auto& c) { return c.is_answered && c.ended_ms <= back_ms; });
    for (const auto& name : members)
      if (name != returning) w_.restart(name);
  }

  hanse::test::world& w_;
  hanse::seeded_random random_{w_.random().next_u64()};
  service service_{w_, 3 + below(3), 150 + below(101)};
  hanse::remote_options options_; ///< of this episode's calls
  std::size_t first_ = 0;         ///< and the number of the first one
  std::set<std::string> broken_;
};

} // namespace routes
