// Swarm testing of durable engines (Groce et al. 2012). Each seed draws a subset of the features and faults, and
// performs these between payments. A seed without a feature lets the others meet more often.
// With the flag --tiny, it runs only the seeds that draw tiny limits. With --clean, it sets no option, and nodes stop
// cleanly instead of crashing. Then even a dead letter counts as a loss.
#include "generated/generator.hpp"
#include "generated/durable_engines/checker.hpp"
#include "generated/durable_engines/features.hpp"

namespace swarm {
namespace {

constexpr int steps_per_seed = 12;

void promises_hold(hanse::test::world& w, bool only_if_tiny, bool is_clean) {
  hanse::seeded_random plan{w.random().next_u64()};
  std::vector<feature> chosen;
  bool has_news = false;
  while (chosen.empty())
    for (const auto& f : is_clean ? features_of_good_days() : all_features())
      if (plan.below(1000) < f.permille) {
        chosen.push_back(f);
        has_news = has_news || std::string_view{f.name} == "news";
      }
  const bool draws_tiny_limits = plan.below(2) == 0 && !is_clean;
  if (only_if_tiny && !draws_tiny_limits) return;
  bank b{w, has_news, draws_tiny_limits && w.number_fault("tiny_limits")};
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
    check_memory(b);
  }
  for (const auto& finish : std::exchange(pending, {})) finish();
  check_promises(b, has_news);
  if (!is_clean) return;
  for (const auto& account : account_names) w.expect(b.reported_by(account).empty(), "each payment arrives");
}

} // namespace
} // namespace swarm

generated::generator generated::make_generator(const flag_set& flags) {
  const hanse::system_config<caf::id_block::swarm_types> registers_the_types;
  const bool only_if_tiny = flags.contains("--tiny"), is_clean = flags.contains("--clean");
  return {.run = [=](hanse::test::world& w) { swarm::promises_hold(w, only_if_tiny, is_clean); },
          .known_flags = {"--tiny", "--clean"}};
}
