#include "hanse/lab/record/run_record.hpp"

#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/faults/disk_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

namespace hanse::app {
namespace {

/// Returns the action with its times counted from the start of the run. A schedule counts from its own start.
sim::action on_clock_of_run(sim::action a, std::int64_t work_began_us) {
  const auto began_ms = static_cast<time_ms>(work_began_us / 1000);
  a.set_period(a.at + began_ms, a.end() + began_ms);
  return a;
}

} // namespace

nlohmann::json record_of(const run_history& history, const sim::scenario& s, const std::vector<sim::action>& actions,
                         std::uint64_t seed) {
  using nlohmann::json;
  json record{{"seed", seed}, {"nodes", sim::node_names(s)}};
  for (const auto* list : {"faulty", "events", "calls", "faults"}) record[list] = json::array();
  for (const auto node : sim::faulty_nodes(actions)) record["faulty"].push_back(sim::node_name(s, node));
  for (const auto& e : history.events)
    record["events"].push_back({{"at_us", e.at_us}, {"node", e.node}, {"event", e.name}, {"fields", e.fields()}});
  for (const auto& line : history.call_lines) record["calls"].push_back(json::parse(line));
  for (const auto& f : history.faults)
    record["faults"].push_back({{"kind", f.kind},
                                {"place", f.place},
                                {"detail", f.detail},
                                {"from_us", f.from_us},
                                {"to_us", f.to_us ? json(*f.to_us) : json{}}});
  return record;
}

void note_fault(run_journal& journal, const sim::scenario& s, const sim::action& fault, bool begins) {
  auto [kind, place, detail] = fault.label(s);
  if (kind.empty()) kind = fault.name();
  if (place.empty()) {
    place = '#' + std::to_string(fault.at) + '-' + std::to_string(fault.over_ms(s));
    if (fault.node() != sim::any_node) place += '-' + sim::node_name(s, fault.node());
  }
  if (!begins) return journal.fault_ends(kind, place);
  if (detail.empty()) { // its description without its time and its name
    const auto line = describe(on_clock_of_run(fault, journal.work_began_us()), s);
    detail = line.substr(line.find(' ', line.find(' ') + 1) + 1);
  }
  journal.fault_begins(kind, place, detail);
}

std::vector<std::string> actions_in_words(std::vector<sim::action> schedule, const sim::scenario& s,
                                          const run_history& history) {
  for (auto& a : schedule) a = on_clock_of_run(std::move(a), history.work_began_us.value_or(0));
  // A crash or a disk error may wait for a commit. Each one in the record belongs to the last action before it.
  std::set<const sim::action*> placed;
  for (const auto& fault : history.faults) {
    const auto at = static_cast<time_ms>(fault.from_us / 1000);
    const auto cause = std::ranges::find_if(schedule.rbegin(), schedule.rend(), [&](const sim::action& a) {
      return a.at <= at && (a.is<sim::crash_fault>() || a.is<sim::disk_error_fault>()) && a.name() == fault.kind &&
             sim::node_name(s, a.node()) == fault.place;
    });
    if (cause != schedule.rend() && placed.insert(&*cause).second) cause->at = at;
  }
  std::ranges::stable_sort(schedule, {}, &sim::action::at);
  std::vector<std::string> lines;
  lines.reserve(schedule.size());
  for (const auto& a : schedule) lines.push_back(describe(a, s));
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
