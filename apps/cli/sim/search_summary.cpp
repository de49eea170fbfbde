#include "hanse/cli/sim/search_summary.hpp"

#include "hanse/cli/sim/shard_store.hpp"
#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/lab/plan/counts.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <sstream>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t faults_shown_max = 40; ///< the file has all of them

/// The keys of a failure that name files, and how these names end.
constexpr std::array<std::pair<const char*, const char*>, 2> failure_files{{{"file", ".json"}, {"picture", ".html"}}};

std::vector<std::string> texts_in(const json& summary, const char* key) {
  return summary.at(key).get<std::vector<std::string>>();
}

void print_found_failure(std::ostream& out, const json& failure) {
  const auto schedule = texts_in(failure, "actions");
  out << (schedule.empty() ? "It needs no planned fault" : "It needs these actions, with their times in ms")
      << (!schedule.empty() && failure.at("has_died") == true ? " since the faults began" : "")
      << (failure.at("follows_events") == true ? ", and faults that follow events" : "")
      << (schedule.empty() ? ".\n" : ":\n");
  for (std::size_t i = 0; i < schedule.size() && i < faults_shown_max; ++i) out << "  " << schedule[i] << '\n';
  if (schedule.size() > faults_shown_max) out << "  … and " << schedule.size() - faults_shown_max << " more\n";
  out << story_text(failure.value("story", std::vector<std::string>{}));
  if (!failure.value("repeats", true))
    out << "This failure does not repeat: the same seed and faults have also ended in another way.\n";
  if (failure.contains("difference")) out << "This run " << difference_in_words(failure["difference"]) << '\n';
  if (failure.contains("picture")) out << "See it:    " << shell_word(failure.value("picture", "")) << '\n';
  if (failure.contains("file") && !failure.contains("picture"))
    out << "There is no picture, because the run that draws it has not come to its end.\n";
  if (failure.contains("file")) out << "Repeat it: hanse sim run " << shell_word(failure.value("file", "")) << '\n';
}

/// Writes the files of a shard's failure into `out`, and returns its summary with their new names.
expected<json> unpack_failure(const json& result, const std::string& out) {
  auto summary = result.at("summary");
  for (const auto& [key, ending] : failure_files) {
    if (!result.contains(key)) continue;
    const auto seed = summary.at("failure").at("seed").get<std::uint64_t>();
    const auto file = std::filesystem::path{out} / ("sim-failure-" + std::to_string(seed) + ending);
    HANSE_CHECK(replace_file(file, result.at(key).get<std::string>()));
    summary["failure"][key] = file.string();
  }
  return summary;
}

/// Adds up the counts of two searches. Something is unreached, and a note holds, only if that is so in both.
void add_search(json& sum, const json& more) {
  const auto add = [](json& to, const json& count) {
    to = (to.is_null() ? 0 : to.get<std::uint64_t>()) + count.get<std::uint64_t>();
  };
  for (const auto* key : {"seeds", "inconclusive"}) add(sum[key], more.at(key));
  for (const auto* key : {"faults", "checked", "events"})
    for (const auto& [name, count] : more.at(key).items()) add(sum[key][name], count);
  for (const auto* key : {"seconds", "features"})
    if (sum[key] < more.at(key)) sum[key] = more.at(key);
  for (const auto* key : {"unreached_handlers", "never", "notes"}) {
    auto common = texts_in(sum, key);
    const auto others = texts_in(more, key);
    std::erase_if(common, [&](const std::string& text) { return std::ranges::count(others, text) == 0; });
    sum[key] = common;
  }
  sum["lacks_evidence"] = sum["lacks_evidence"] == true && more.at("lacks_evidence") == true;
  if (more.contains("inconclusive_example")) sum.emplace("inconclusive_example", more["inconclusive_example"]);
}

} // namespace

std::string story_text(const std::vector<std::string>& story) {
  std::string text = story.empty() ? "" : "These are its nearest causes, and ! marks what the check blames:\n";
  for (const auto& line : story) text += printable(line) + '\n';
  return text;
}

std::string difference_in_words(const json& difference) {
  return "differed when it was repeated, so an engine or a judge is not deterministic, and a failure's file may pass.\n"
         "Take time and randomness from the engine's context. The first difference is:\n  first: " +
         difference.value("first", "") + "\n  again: " + difference.value("again", "");
}

bool has_only_idle_checks(const sim::counts& checked) {
  return checked.contains("events") &&
         std::ranges::all_of(checked, [](const auto& kind) { return kind.second == 0 || kind.first == "calls"; });
}

void judge_evidence(json& summary) {
  std::string why;
  const auto checked = summary.at("checked").get<sim::counts>();
  if (summary.at("lacks_evidence") == true)
    why = has_only_idle_checks(checked)
              ? "its checks have compared no events in any run, so they could not fail; the notes say why"
          : std::ranges::any_of(checked, [](const auto& kind) { return kind.second > 0; })
              ? "no run has checked anything under faults"
              : "no run has checked anything; add steps that check";
  if (const auto never = texts_in(summary, "never"); !never.empty())
    why = "no seed has reached " + joined(never) + (why.empty() ? "" : ", and " + why);
  set_verdict(summary, why.empty() ? verdict_kind::passed : verdict_kind::no_evidence, why);
}

std::string search_text(const json& summary) {
  const auto kind = verdict_in(summary);
  const bool has_ended_early = kind > verdict_kind::no_evidence;
  const auto counts = [&](const char* key) { return summary.at(key).get<sim::counts>(); };
  std::ostringstream out;
  out << field(summary, "scenario") << ": " << summary.at("seeds") << " seeds in "
      << static_cast<int>(summary.at("seconds").get<double>()) << " s, "
      << (!has_ended_early               ? "no failure"
          : kind == verdict_kind::failed ? "then a failure"
                                         : "then it stopped");
  if (summary.at("inconclusive") > 0)
    out << "; in " << summary.at("inconclusive") << ", the faults left nothing to check, as in "
        << field(summary, "inconclusive_example");
  auto faults = counts("faults");
  out << "\nFaults: " << sim::counts_text(faults) << ". Checked: " << sim::counts_text(counts("checked")) << ".\n";
  if (!counts("events").empty()) out << "Events: " << printable(sim::counts_text(counts("events"))) << ".\n";
  if (const auto idle = texts_in(summary, "unreached_handlers"); !has_ended_early && !idle.empty())
    out << "Handlers that no run has reached: " << printable(joined(idle)) << ".\n";
  if (summary.at("has_whole_nodes") == true && faults["duplicate"] + faults["replay"] > 0)
    out << "Note: no engine sees a duplicate or a replay, because its node drops them.\n";
  for (const auto& note : texts_in(summary, "notes")) out << "Note: " << note << '\n';
  out << verdict_line(summary);
  if (summary.contains("failure")) print_found_failure(out, summary["failure"]);
  return std::move(out).str();
}

expected<json> search_result(const json& summary) {
  json result{{"verdict", summary.at("verdict")}, {"summary", summary}, {"text", search_text(summary)}};
  for (const auto& [key, ending] : failure_files) {
    if (!summary.contains("failure") || !summary["failure"].contains(key)) continue;
    const auto name = summary["failure"][key].get<std::string>();
    HANSE_TRY(const auto file, open_file(name));
    HANSE_TRY(result[key], read_rest(file.get(), shard_result_size_max / 4, name));
  }
  return result;
}

expected<json> merge_searches(const shard_results& results, const std::string& out) {
  json sum, gravest;
  for (const auto& [number, result] : results) {
    HANSE_TRY(const auto summary, unpack_failure(result, out));
    if (gravest.is_null() || verdict_in(summary) > verdict_in(gravest)) gravest = summary;
    if (sum.is_null())
      sum = summary;
    else
      add_search(sum, summary);
  }
  if (verdict_in(gravest) > verdict_kind::no_evidence) {
    for (const auto* key : {"verdict", "reason", "notes", "failure", "early_check"})
      if (gravest.contains(key)) sum[key] = gravest[key];
    return sum;
  }
  judge_evidence(sum);
  const auto common = texts_in(sum, "notes");
  for (const auto& [number, result] : results)
    for (const auto& note : texts_in(result.at("summary"), "notes"))
      if (std::ranges::count(common, note) == 0)
        sum["notes"].push_back("in shard " + std::to_string(number) + ", " + note);
  return sum;
}

} // namespace hanse::app
