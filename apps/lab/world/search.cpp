// Searches for a seed with which a test fails, and for the fewest faults that make it fail. See world.hpp.
#include "hanse/lab/world/world.hpp"

#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/search/shrink.hpp"
#include "hanse/lab/world/internal/planned_faults.hpp"
#include "hanse/lab/world/internal/spare_process.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"

#include <algorithm>
#include <cstdlib>
#include <format>
#include <fstream>
#include <iostream>
#include <numeric>
#include <sstream>
#include <utility>

namespace hanse::test {

namespace {

constexpr std::size_t shorter_runs_max = 300;
constexpr std::uint64_t seeds_per_variation = 2; ///< so every third run is varied, as in the search of a scenario
constexpr std::chrono::seconds progress_every{10};
constexpr std::chrono::seconds repetition_grace{60}; ///< beside twice the time of the whole search

/// A run as HANSE_SEED names it: "17", or "17:2,5" for only the faults 2 and 5. With "17+2,5", these count after
/// single faults have replaced the adversary of that seed. "1v9:2" is the ninth varied run of the search that begins
/// with seed 1. Its faults follow from all runs before it.
struct named_run {
  explicit named_run(const std::string& text) {
    std::istringstream in{text};
    char separator = 0;
    in >> seed;
    if (in.peek() == 'v') in >> separator >> variation;
    if (in >> separator) kept.emplace();
    is_scripted = separator == '+';
    for (std::size_t number = 0; in >> number; in >> separator) kept->insert(number);
  }

  std::uint64_t seed = 0, variation = 0;
  kept_faults kept;
  bool is_scripted = false;
};

std::string name_of_run(const finding& f, const search_options& options) {
  auto name = f.variation == 0 ? std::to_string(f.seed) : std::format("{}v{}", options.first, f.variation);
  name += f.is_scripted ? '+' : ':';
  for (const auto number : f.faults) name += (number == *f.faults.begin() ? "" : ",") + std::to_string(number);
  return name;
}

/// Says which types the program still has to register, because CAF would abort at their first use. A program that has
/// registered Hanse's types itself is not checked: it may leave out the blocks of interfaces that it does not use.
std::optional<std::string> missing_types() {
  if (!seeded_system::provide_types()) return std::nullopt;
  const auto protocol = hanse::internal::protocol_with_unregistered_type();
  if (protocol.empty()) return std::nullopt;
  return "the message types of " + protocol +
         " are not registered; name their block of type ids, as in hanse::test::search<caf::id_block::NAME>(test)";
}

} // namespace

/// Runs a test with several seeds, and remembers what has held in any of them.
class seed_runs {
public:
  seed_runs(std::function<void(world&)> test, const sim_path& path) : test_(std::move(test)), path_(path) {}

  /// Returns the first failure. If there is none, but a `sometimes` has never held, it repeats the seeds until one
  /// fails for that.
  std::optional<finding> run(std::uint64_t first, std::uint64_t seeds, const kept_faults& kept) {
    const auto has_never_held = [](const auto& claim) { return !claim.second; };
    do {
      for (auto seed = first; seed < first + seeds; ++seed) {
        if (auto found = explore(seed, kept)) return found;
        if (const auto varied = vary_after(seed - first + 1))
          if (auto found = explore(*varied, kept)) return found;
        varied_.reset();
      }
    } while (!std::exchange(has_run_all_, true) && std::ranges::any_of(has_held_, has_never_held));
    return std::nullopt;
  }

  /// Runs the test with one seed, and returns its failure, if any.
  std::optional<finding> run_once(std::uint64_t seed, const kept_faults& kept, sim::run_picture* picture = nullptr) {
    planned_ = {.varied = varied_, .scripts = scripts_};
    world w{seed, path_};
    w.kept_faults_ = kept;
    w.search_ = this;
    w.planned_ = &planned_;
    if (picture) w.begin_picture();
    finding f{seed, {}, {}, {}, {}, !scripts_.empty(), varied_ ? variations_ : 0};
    try {
      test_(w);
      w.expect(!w.broken_, w.broken_.value_or(""));
      if (picture) *picture = w.end_picture();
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
    deeds_ = std::move(planned_.deeds);
    if (picture) {
      w.recorder()->picture.fail({w.recorder()->picture.now_us(), f.what});
      *picture = w.end_picture();
    }
    return f;
  }

  /// Lets single faults replace the adversaries of the last failure, if it stays the same then.
  void replace_adversaries(finding& found) {
    if (std::ranges::all_of(deeds_, &std::vector<sim::action>::empty)) return;
    scripts_ = deeds_;
    if (auto again = run_once(found.seed, {}); again && again->what == found.what)
      found = *std::move(again);
    else
      scripts_.clear();
  }

  /// Returns the failure of a run that HANSE_SEED names, if it has one.
  std::optional<finding> repeat(const named_run& named, sim::run_picture* picture = nullptr) {
    const auto seed = named.variation == 0 ? named.seed : reach_variation(named);
    if (!seed) return std::nullopt;
    if (named.is_scripted && run_once(*seed, {})) scripts_ = deeds_;
    return run_once(*seed, named.kept, picture);
  }

  /// Makes a run that has failed with `what` again. Returns how it ends instead, or "" if it fails in the same way.
  std::string other_ending(const named_run& run, const std::string& what) {
    if (const auto again = repeat(run)) return again->what == what ? "" : "fails with: " + again->what;
    const auto claim = has_held_.find(what);
    return claim != has_held_.end() && !claim->second ? "" : "passes";
  }

  /// Records the result of a call of `sometimes`. Returns false only if all seeds have run and it held in none.
  bool may_hold(bool holds, const std::string& what) {
    has_held_[what] |= holds;
    return has_held_[what] || !has_run_all_;
  }

private:
  /// Makes a run, and lets the explorer learn from it. The first call of `run_with_random_faults` makes the explorer,
  /// so that other tests need no picture.
  std::optional<finding> explore(std::uint64_t seed, const kept_faults& kept) {
    sim::run_picture picture;
    if (auto found = run_once(seed, kept, explorer_ ? &picture : nullptr)) return found;
    const auto& call = planned_.first;
    if (!call) return std::nullopt;
    const auto shape = std::pair{sim::node_names(call->scenario), call->scenario.duration_ms};
    if (!explorer_) {
      explorer_.emplace(call->scenario, seed, call->known);
      explored_shape_ = shape;
    } else if (shape == explored_shape_) {
      explorer_->learn(planned_.result_of(seed, picture));
    }
    return std::nullopt;
  }

  /// If a varied run is due after so many seeds, prepares its faults and returns its seed.
  std::optional<std::uint64_t> vary_after(std::uint64_t seeds) {
    auto next =
        explorer_ && !has_run_all_ && seeds % seeds_per_variation == 0 ? explorer_->next_variation() : std::nullopt;
    if (!next) return std::nullopt;
    ++variations_;
    varied_ = std::move(next->faults);
    return next->seed;
  }

  /// Repeats a search up to one of its varied runs, and returns the seed of that run. A test that has changed may never
  /// get there.
  std::optional<std::uint64_t> reach_variation(const named_run& named) {
    const auto seeds_max = search_options{}.seeds + 2 * seeds_per_variation * named.variation;
    for (std::uint64_t seeds = 1; seeds <= seeds_max; ++seeds) {
      explore(named.seed + seeds - 1, {});
      const auto varied = vary_after(seeds);
      if (varied && variations_ == named.variation) return varied;
      if (varied) explore(*varied, {});
      varied_.reset();
    }
    return std::nullopt;
  }

  const std::function<void(world&)> test_;
  const sim_path path_;
  std::map<std::string, bool> has_held_;
  bool has_run_all_ = false;
  std::vector<std::vector<sim::action>> scripts_, deeds_; ///< the deeds are those of the last failure
  std::optional<sim::fault_plan> varied_;                 ///< for the next runs
  planned_faults planned_;                                ///< of the last run
  std::optional<sim::explorer> explorer_;
  std::pair<std::vector<std::string>, time_ms> explored_shape_; ///< a test may draw its nodes and its duration
  std::uint64_t variations_ = 0;
};

void world::sometimes(bool holds, const std::string& what) {
  expect(search_ ? search_->may_hold(holds, what) : holds, what);
}

std::optional<finding> find_failure(const std::function<void(world&)>& test, const search_options& options) {
  if (auto why = missing_types()) return finding{options.first, *std::move(why), {}, {}, {}};
  seed_runs runs{test, options.path};
  auto found = runs.run(options.first, options.seeds, {});
  if (!found) return found;
  runs.replace_adversaries(*found);
  const auto first_failing = [&](const std::vector<sim::part_numbers>& one) -> std::optional<std::size_t> {
    std::set<std::size_t> kept;
    for (const auto part : one.front()) kept.insert(part + 1); // the numbers of faults begin with 1
    auto shorter = runs.run_once(found->seed, std::move(kept));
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

/// Repeats a failure, prints its story, and writes its picture.
static void explain(const std::function<void(world&)>& test, const search_options& options, const finding& found) {
  sim::run_picture picture;
  const auto again = seed_runs{test, options.path}.repeat(named_run{name_of_run(found, options)}, &picture);
  if (!again || again->what != found.what) return; // such as a `sometimes`, which no single run fails
  const auto story = picture.story();
  if (story.empty()) return; // no engine has done anything
  std::cout << "These are its nearest causes, and ! marks what the check blames:\n";
  for (const auto& line : story) std::cout << line << '\n';
  const auto file = "sim-failure-" + std::to_string(found.seed) + ".html";
  std::ofstream out{file, std::ios::binary};
  out << picture.page("seed " + std::to_string(found.seed)) << std::flush;
  std::cout << (out ? "see it in " : "cannot write its picture to ") << file << '\n';
}

int search(const std::function<void(world&)>& test, const search_options& options) {
  if (const auto why = missing_types()) {
    std::cout << "cannot search: " << *why << std::endl;
    return 1;
  }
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
  std::string other_ending;
  if (const auto* replay = std::getenv("HANSE_SEED")) {
    const named_run run{replay};
    seed_runs runs{test, options.path};
    found = run.is_scripted || run.variation != 0 ? runs.repeat(run) : runs.run(run.seed, 1, run.kept);
    if (found)
      for (const auto& line : found->trace) std::cerr << line << '\n';
  } else {
    const auto repeat = [&](const std::string& failure) {
      const auto end = failure.find('\n');
      return seed_runs{test, options.path}.other_ending(named_run{failure.substr(0, end)}, failure.substr(end + 1));
    };
    // In this process, the static variables that the seeds have changed would make the run fail again.
    spare_process untouched{repeat};
    const auto began = std::chrono::steady_clock::now();
    found = find_failure(counted, options);
    if (found) {
      const auto failure = name_of_run(*found, options) + '\n' + found->what;
      const auto took = std::chrono::ceil<std::chrono::seconds>(std::chrono::steady_clock::now() - began);
      other_ending = untouched.exists() ? untouched.ask(failure, repetition_grace + 2 * took).value_or("dies or hangs")
                                        : repeat(failure);
    }
  }
  if (!found) {
    std::cout << "holds under " << (std::getenv("HANSE_SEED") ? 1 : options.seeds) << " seeds" << std::endl;
    if (!faults.empty()) std::cerr << "faults: " << sim::counts_text(faults) << std::endl;
    return 0;
  }
  std::cout << "does not hold: " << found->what << '\n';
  for (const auto& fault : found->in_words) std::cout << "  " << fault << '\n';
  if (other_ending.empty()) explain(test, options, *found);
  if (!other_ending.empty())
    std::cout << "This failure does not repeat: by itself, its run " << other_ending
              << ".\nLook for static variables, which keep their values from one seed to the next, and for time or "
                 "randomness that is not the world's.\n";
  std::cout << "replay with HANSE_SEED=" << name_of_run(*found, options) << std::endl;
  return 1;
}

} // namespace hanse::test
