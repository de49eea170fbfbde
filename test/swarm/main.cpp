// Swarm testing of durable engines (Groce et al. 2012). Each seed draws a subset of the features and faults, and
// performs these between payments. A seed without a feature lets the others meet more often.
// Usage: swarm [SEEDS [FIRST]]. Without FIRST, it runs seeds that no run before has seen.
#include "swarm/features.hpp"
#include "swarm/judge.hpp"

#include <iostream>

namespace swarm {
namespace {

constexpr int steps_per_seed = 12;

void promises_hold(hanse::test::world& w) {
  hanse::seeded_random plan{w.random().next_u64()};
  std::vector<feature> chosen;
  bool has_news = false;
  while (chosen.empty())
    for (const auto& f : all_features())
      if (plan.below(1000) < f.permille) {
        chosen.push_back(f);
        has_news = has_news || std::string_view{f.name} == "news";
      }
  bank b{w, has_news, plan.below(2) == 0 && w.number_fault("tiny_limits")};
  std::vector<std::function<void()>> pending;
  for (int i = 0; i < steps_per_seed; ++i) {
    step s{b, hanse::seeded_random{plan.next_u64()}, pending};
    for (auto count = s.random.below(3); count > 0; --count) {
      const auto& payer = s.any_account();
      b.pay(payer, s.any_account());
    }
    w.run_for(s.random.below(s.random.below(2) == 0 ? 150 : 2'000));
    const auto& f = chosen.at(s.random.below(chosen.size()));
    if (w.number_fault(std::string{f.name} + " in step " + std::to_string(i))) f.perform(s);
    if (plan.below(3) == 0 && !pending.empty()) {
      const auto next = pending.begin() + static_cast<std::ptrdiff_t>(s.random.below(pending.size()));
      const auto finish = std::move(*next);
      pending.erase(next);
      finish();
    }
    judge_memory(b);
  }
  for (const auto& finish : std::exchange(pending, {})) finish();
  judge(b, has_news);
}

} // namespace
} // namespace swarm

int main(int argc, char** argv) {
  const hanse::system_config<caf::id_block::swarm_types> registers_the_types;
  const auto now =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  const std::uint64_t seeds = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 100;
  const std::uint64_t first = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : static_cast<std::uint64_t>(now.count());
  std::cout << "seeds from " << first << std::endl;
  return hanse::test::search(swarm::promises_hold, {.first = first, .seeds = seeds});
}
