// Measures in virtual time how long a durable receiver needs to catch up after an outage, while its senders go on. Two
// traders report each deal three times to a ledger, whose node is down for a minute. The round trip is 40 ms.
// Usage: catch_up [DEALS_PER_SECOND [SEEDS]].
#include "generated/outages/market.hpp"

#include <iostream>

int main(int argc, char** argv) {
  constexpr std::uint64_t steps_per_deal = 3;
  constexpr hanse::time_ms outage_ms = 60'000, patience_ms = 60'000;
  const std::vector<std::string> arguments{argv + 1, argv + argc};
  const std::uint64_t deals_per_s = arguments.empty() ? 100 : std::stoull(arguments[0]);
  const std::uint64_t seeds = arguments.size() > 1 ? std::stoull(arguments[1]) : 5;
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::market_types>();
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    hanse::test::world w{seed, {.latency_min = 20, .latency_max = 20}};
    market::exchange market{w, {"ledger", "a", "b"}, steps_per_deal};
    const auto backlog = [&market] { return market.backlog_of(market::exchange::ledger); };
    market.trade(2'000, deals_per_s);
    w.crash("ledger");
    market.trade(outage_ms, deals_per_s);
    w.restart("ledger");
    const auto began_ms = w.now_ms();
    const auto first = backlog();
    market.trade(patience_ms, deals_per_s, [&] { return backlog() <= deals_per_s * steps_per_deal / 2; });
    std::cout << "seed " << seed << ": from " << first << " to " << backlog() << " reports in " << w.now_ms() - began_ms
              << " ms; " << market.overtaken_reports() << " have overtaken a cause" << std::endl;
  }
}
