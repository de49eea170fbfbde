// Searches for a seed with which a test fails, and for the fewest faults that make it fail. See world.hpp.
#include "hanse/lab/world/world.hpp"

#include "hanse/lab/checks/counts.hpp"
#include "hanse/lab/plan/shrink.hpp"

#include <cstdlib>
#include <iostream>
#include <numeric>
#include <sstream>

namespace hanse::test {

namespace {

constexpr std::size_t shorter_runs_max = 100;
constexpr std::chrono::seconds progress_every{10};

} // namespace

/// Runs a test once and returns how it failed, if it did.
std::optional<finding> run_once(const std::function<void(world&)>& test, std::uint64_t seed, const sim_path& path,
                                const kept_faults& kept) {
  world w{seed, path};
  w.kept_faults_ = kept;
  finding f{seed, {}, {}, {}, {}};
  try {
    test(w);
    w.expect(!w.broken_, w.broken_.value_or(""));
    return std::nullopt;
  } catch (const std::exception& e) {
    f.what = e.what();
  }
  for (std::size_t number = 1; number <= w.faults_.size(); ++number)
    if (!kept || kept->contains(number)) {
      f.faults.insert(number);
      f.in_words.push_back(w.faults_[number - 1]);
    }
  f.trace = w.trace();
  return f;
}

std::optional<finding> find_failure(const std::function<void(world&)>& test, const search_options& options) {
  std::optional<finding> found;
  auto seed = options.first;
  for (; !found && seed < options.first + options.seeds; ++seed) found = run_once(test, seed, options.path, {});
  if (!found) return found;
  const auto first_failing = [&](const std::vector<sim::part_numbers>& one) -> std::optional<std::size_t> {
    std::set<std::size_t> kept;
    for (const auto part : one.front()) kept.insert(part + 1); // the numbers of faults begin with 1
    auto shorter = run_once(test, found->seed, options.path, std::move(kept));
    if (!shorter || shorter->what != found->what) return std::nullopt;
    found = std::move(shorter);
    return 0;
  };
  sim::part_numbers all(found->faults.size());
  std::iota(all.begin(), all.end(), std::size_t{0});
  sim::shrink_trials<sim::part_numbers> trials{first_failing, shorter_runs_max};
  sim::needed_parts(all.size(), {all}, trials);
  return found;
}

int search(const std::function<void(world&)>& test, const search_options& options) {
  sim::counts faults;
  std::uint64_t runs = 0;
  auto shown = std::chrono::steady_clock::now();
  const auto counted = [&](world& w) {
    if (const auto now = std::chrono::steady_clock::now(); now >= shown + progress_every) {
      std::cerr << runs << " runs so far" << std::endl;
      shown = now;
    }
    ++runs;
    test(w);
    for (const auto& fault : w.faults_so_far()) { // "fault 3: crash alice at …"
      const auto kind = fault.find(": ") + 2;
      ++faults[fault.substr(kind, fault.find(' ', kind) - kind)];
    }
  };
  std::optional<finding> found;
  if (const auto* replay = std::getenv("HANSE_SEED")) {
    std::istringstream in{replay};
    std::uint64_t seed = 0;
    char separator = 0;
    in >> seed;
    kept_faults kept;
    if (in >> separator) kept.emplace();
    for (std::size_t number = 0; in >> number; in >> separator) kept->insert(number);
    found = run_once(test, seed, options.path, kept);
    if (found)
      for (const auto& line : found->trace) std::cerr << line << '\n';
  } else {
    found = find_failure(counted, options);
  }
  if (!found) {
    std::cout << "holds under " << (std::getenv("HANSE_SEED") ? 1 : options.seeds) << " seeds" << std::endl;
    if (!faults.empty()) std::cerr << "faults: " << sim::counts_text(faults) << std::endl;
    return 0;
  }
  std::cout << "does not hold: " << found->what << '\n';
  for (const auto& fault : found->in_words) std::cout << "  " << fault << '\n';
  std::cout << "replay with HANSE_SEED=" << found->seed << ':';
  for (const auto number : found->faults) std::cout << (number == *found->faults.begin() ? "" : ",") << number;
  std::cout << std::endl;
  return 1;
}

} // namespace hanse::test
