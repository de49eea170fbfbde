// Tests that an outsider can neither reach nor see what is closed to it, without a list of ways to try. Each seed
// generates engines, rules, honest work and the outsider's actions, and checker.cpp compares three runs of them.
//
// It has two flags:
//   --harmless  the outsider only calls what is open to it, which checks the checkers
//   --all       reports every seed that fails; otherwise, it shrinks the first one and stops
#include "generated/generator.hpp"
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
      if (std::erase_if(smaller.actions, is_left_out) > 0 && check_plan(smaller).broken.contains(promise)) p = smaller;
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

using evidence_counts = std::map<std::string, std::uint64_t>;

bool keeps_promises(plan p, bool shrinks, evidence_counts& evidence) {
  auto v = check_plan(p);
  for (const auto& [what, count] : v.with_outsider.evidence) evidence[what] += count;
  if (v.broken.empty()) return true;
  if (shrinks) {
    p = shrink(p, v.broken.begin()->first);
    v = check_plan(p);
  }
  print_broken(p, v);
  std::cout << p.in_words() << "  the outsider's actions:\n";
  print_actions(v);
  return false;
}

bool report_evidence(const evidence_counts& evidence, std::uint64_t seeds, bool is_harmless) {
  for (const auto& [what, count] : evidence) std::cout << count << " times, " << what << '\n';
  const auto missing =
      seeds < seeds_for_evidence ? std::vector<std::string>{} : missing_evidence(evidence, is_harmless);
  for (const auto& what : missing) std::cout << "it never happened that " << what << '\n';
  return missing.empty();
}

} // namespace
} // namespace outsiders

generated::generator generated::make_generator(const flag_set& flags) {
  outsiders::secret = "secret-nil";
  const hanse::system_config<caf::id_block::outsider_types> registers_the_types;
  if (!hanse::app::register_types({})) throw std::runtime_error{"the program's message types cannot be registered"};
  const bool is_harmless = flags.contains("--harmless"), reports_all = flags.contains("--all");
  const auto evidence = std::make_shared<outsiders::evidence_counts>();
  const auto passes = [=](std::uint64_t seed) {
    outsiders::plan p{seed};
    p.is_harmless = is_harmless;
    return outsiders::keeps_promises(std::move(p), !reports_all, *evidence);
  };
  return {
      .run = in_own_worlds{.passes = passes, .stops_at_failure = !reports_all},
      .report_coverage = [=](std::uint64_t count) { return outsiders::report_evidence(*evidence, count, is_harmless); },
      .known_flags = {"--all", "--harmless"}};
}
