// Tests that an outsider can neither reach nor see what is closed to it, without a list of ways to try. Each seed
// generates engines, rules, honest work and the outsider's actions, and judge.cpp compares three runs of them.
//
// Usage: outsiders [--harmless] [--all] [SEEDS [FIRST]]. Without FIRST, it runs seeds that no run before has seen.
//   --harmless  the outsider only calls what is open to it, which checks the judges
//   --all       reports every seed that fails; otherwise, it shrinks the first one and stops
#include "generated/access_control/checker.hpp"

#include <iostream>

namespace outsiders {
namespace {

constexpr std::uint64_t seeds_for_evidence = 50; ///< fewer seeds may lack some by chance
constexpr std::size_t lines_shown_max = 6;

/// Leaves out the actions that the outsider does not need to break this promise.
plan shrink(plan p, const std::string& promise) {
  for (auto size = action_count; size > 0; size /= 2)
    for (std::size_t first = 0; first < action_count; first += size) {
      auto smaller = p;
      const auto is_left_out = [&](std::size_t number) { return number >= first && number < first + size; };
      if (std::erase_if(smaller.actions, is_left_out) > 0 && judge(smaller).broken.contains(promise)) p = smaller;
    }
  return p;
}

void print_broken(const plan& p, const verdict& v) {
  for (const auto& [promise, found] : v.broken) {
    std::cout << "seed " << p.seed << " breaks: " << promise << '\n';
    for (auto line : std::span{found}.first(std::min(found.size(), lines_shown_max))) {
      std::erase_if(line, [](char c) { return c < ' ' || c > '~'; });
      const auto at = line.find("secret-");
      if (at != line.npos && at > 160) line.replace(80, at - 160, "...");
      std::cout << "  " << line.substr(0, 240) << '\n';
    }
  }
}

void print_actions(const verdict& v) {
  for (const auto& action : v.with_outsider.actions) std::cout << "    " << action << '\n';
}

int search(std::uint64_t seeds, std::uint64_t first, bool is_harmless, bool reports_all) {
  std::cout << "seeds from " << first << std::endl;
  std::map<std::string, std::uint64_t> evidence;
  std::uint64_t failures = 0;
  for (auto seed = first; seed < first + seeds; ++seed) {
    plan p{seed};
    p.is_harmless = is_harmless;
    auto v = judge(p);
    for (const auto& [what, count] : v.with_outsider.evidence) evidence[what] += count;
    if (v.broken.empty()) continue;
    ++failures;
    if (!reports_all) {
      p = shrink(p, v.broken.begin()->first);
      v = judge(p);
    }
    print_broken(p, v);
    std::cout << p.in_words() << "  the outsider's actions:\n";
    print_actions(v);
    std::cout << "repeat it with: outsiders " << (is_harmless ? "--harmless 1 " : "1 ") << seed << std::endl;
    if (!reports_all) return 1;
  }
  for (const auto& [what, count] : evidence) std::cout << count << " times, " << what << '\n';
  const auto missing =
      seeds < seeds_for_evidence ? std::vector<std::string>{} : missing_evidence(evidence, is_harmless);
  for (const auto& what : missing) std::cout << "it never happened that " << what << '\n';
  std::cout << seeds - failures << " of " << seeds << " seeds pass\n";
  return failures == 0 && missing.empty() ? 0 : 1;
}

} // namespace
} // namespace outsiders

int main(int argc, char** argv) {
  outsiders::secret = "secret-nil";
  const hanse::system_config<caf::id_block::outsider_types> registers_the_types;
  if (!hanse::app::register_types({})) return 2;
  std::vector<std::string> arguments{argv + 1, argv + argc};
  const bool is_harmless = std::erase(arguments, "--harmless") > 0, reports_all = std::erase(arguments, "--all") > 0;
  const auto now =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  const std::uint64_t seeds = arguments.empty() ? 100 : std::stoull(arguments[0]);
  const std::uint64_t first =
      arguments.size() > 1 ? std::stoull(arguments[1]) : static_cast<std::uint64_t>(now.count());
  return outsiders::search(seeds, first, is_harmless, reports_all);
}
