#include "hanse/lab/record/run_record.hpp"

#include "hanse/lab/plan/misdeeds.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

namespace hanse::app {

nlohmann::json record_of(const run_history& history, const sim::scenario& s, const std::vector<sim::action>& actions,
                         std::uint64_t seed) {
  using nlohmann::json;
  json record{{"seed", seed}, {"nodes", sim::node_names(s)}};
  for (const auto* list : {"faulty", "events", "calls", "faults"}) record[list] = json::array();
  for (const auto node : sim::faulty_nodes(actions)) record["faulty"].push_back(sim::node_name(s, node));
  for (const auto& e : history.events)
    record["events"].push_back({{"at_us", e.at_us}, {"node", e.node}, {"event", e.name}, {"fields", e.fields}});
  for (const auto& line : history.call_lines) record["calls"].push_back(json::parse(line));
  for (const auto& f : history.faults)
    record["faults"].push_back({{"kind", f.kind},
                                {"place", f.place},
                                {"detail", f.detail},
                                {"from_us", f.from_us},
                                {"to_us", f.to_us ? json(*f.to_us) : json{}}});
  return record;
}

sim::action on_clock_of_run(sim::action a, std::int64_t work_began_us) {
  const auto began_ms = static_cast<time_ms>(work_began_us / 1000);
  a.at += began_ms;
  if (sim::form_of(a.what).y == "until_ms") a.y += began_ms;
  return a;
}

std::vector<std::string> actions_in_words(std::vector<sim::action> schedule, const sim::scenario& s,
                                          const run_history& history) {
  for (auto& a : schedule) a = on_clock_of_run(std::move(a), history.work_began_us.value_or(0));
  // A crash or a disk error may wait for a commit. Each one in the record belongs to the last action before it.
  std::set<const sim::action*> placed;
  for (const auto& fault : history.faults) {
    const auto at = static_cast<time_ms>(fault.from_us / 1000);
    const auto cause = std::ranges::find_if(schedule.rbegin(), schedule.rend(), [&](const sim::action& a) {
      return a.at <= at && sim::form_of(a.what).y == "down_ms" && to_string(a.what) == fault.kind &&
             sim::node_name(s, a.a) == fault.place;
    });
    if (cause != schedule.rend() && placed.insert(&*cause).second) cause->at = at;
  }
  std::ranges::stable_sort(schedule, {}, &sim::action::at);
  std::vector<std::string> lines;
  lines.reserve(schedule.size());
  for (const auto& a : schedule) lines.push_back(sim::describe(a, s));
  return lines;
}

std::string problem_in_lines(std::string_view problem, std::size_t width) {
  const auto traceback = problem.find("\nTraceback");
  auto text = printable(problem.substr(0, traceback), width);
  std::istringstream rest{std::string{traceback == problem.npos ? "" : problem.substr(traceback + 1)}};
  for (std::string line; std::getline(rest, line);) text += "\n  " + printable(line);
  return text;
}

} // namespace hanse::app
