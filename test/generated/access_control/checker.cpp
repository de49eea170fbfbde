#include "generated/access_control/checker.hpp"

#include <hanse/lab/replicas/stand_in_signatures.hpp>

#include <algorithm>

namespace outsiders {
namespace {

record run_with_secret(const plan& p, const char* text) {
  secret = text;
  const hanse::sim::stand_in_signatures cheap;
  town t{p};
  try {
    return t.run();
  } catch (const hanse::test::failure& f) {
    t.seen.failed_work.insert(f.what());
    return t.seen;
  }
}

/// Returns the lines that only one side has.
std::vector<std::string> differences(const lines& a, const char* only_a, const lines& b, const char* only_b) {
  std::vector<std::string> found;
  const auto add = [&found](const lines& one, const lines& other, const char* label) {
    std::vector<std::string> extra;
    std::ranges::set_difference(one, other, std::back_inserter(extra));
    extra.erase(std::unique(extra.begin(), extra.end()), extra.end());
    for (const auto& line : extra) found.push_back(label + line);
  };
  add(a, b, only_a);
  add(b, a, only_b);
  return found;
}

} // namespace

verdict check_plan(const plan& p) {
  auto idle = p;
  idle.actions.clear();
  const auto without = run_with_secret(idle, "secret-one");
  const auto other = run_with_secret(p, "secret-two");
  verdict v{{}, run_with_secret(p, "secret-one")};
  const auto& with = v.with_outsider;

  const auto none = [&v](const char* promise, const auto& found) {
    if (!found.empty()) v.broken[promise].assign(found.begin(), found.end());
  };
  const auto same = [&](const char* promise, lines record::* part) {
    const auto of = [&](const record& r) {
      auto all = r.*part;
      std::erase_if(all, [&](const auto& line) { return with.overflowed.contains(line); });
      return all;
    };
    none(promise, differences(of(with), "only with the outsider: ", of(without), "only without it: "));
  };
  none("honest work succeeds", without.failed_work);
  if (without.failed_work.empty()) { // otherwise, there is nothing to compare with
    none("honest work succeeds beside the outsider", with.failed_work);
    same("closed handlers run the same", &record::closed_runs);
    same("open handlers do the same honest work", &record::honest_runs);
    same("honest subscribers get the same", &record::events);
    same("the same addresses are dialled", &record::dials);
  }
  none("closed engines refuse the outsider", with.served);
  none("closed engines store nothing for the outsider", with.traces);
  none("the outsider sees no secret", differences(with.view, "with one: ", other.view, "with another: "));
  auto endless = with.endless;
  if (with.late_steps > 2 * without.late_steps + 200) // timers repeat answers to the outsider until these expire
    endless.insert(std::to_string(with.late_steps) + " late steps instead of " + std::to_string(without.late_steps));
  none("the outsider's work ends", endless);
  return v;
}

std::vector<std::string> missing_evidence(const std::map<std::string, std::uint64_t>& evidence, bool is_harmless) {
  std::vector<std::string> needed{"the outsider gets an answer", "a closed handler runs for an honest caller",
                                  "an honest subscriber gets an event", "reliable calls cross a restart",
                                  "an engine without callers is closed to the outsider"};
  if (!is_harmless) {
    needed.insert(needed.end(), {"the outsider gets an error", "the outsider gets a reference",
                                 "the outsider publishes", "the outsider hears of an engine's end",
                                 "the outsider starts a chain of replies", "a command of the client succeeds",
                                 "the operator spawns an engine", "a closed engine stores a row"});
    for (const std::string handler : handler_names)
      needed.push_back("the open handler " + handler + " runs for the outsider");
  }
  std::erase_if(needed, [&](const auto& what) { return evidence.contains(what) && evidence.at(what) > 0; });
  return needed;
}

} // namespace outsiders
