#include "hanse/cli/sim/compare_summary.hpp"

#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/lab/figures/curves.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <cmath>
#include <ranges>
#include <set>

namespace hanse::app {
namespace {

using nlohmann::json;

/// JSON writes a value that is not a number as null.
double stored_figure(const json& value) {
  return value.is_null() ? NAN : value.get<double>();
}

std::string variant_name(const json& record, std::size_t index) {
  return record.at("variants").at(index).at("variant").get<std::string>();
}

/// Returns the title of the plots: the scenario's name, or that of its file if the variants do not share a name.
std::string title_of(const std::string& file, const json& record) {
  std::set<json> names;
  for (const auto& v : record.at("variants")) names.insert(v.at("scenario").value("name", json{}));
  const auto name = names.size() == 1 && names.begin()->is_string() ? names.begin()->get<std::string>() : "";
  const bool differs_by_variable = name.find("${") != name.npos;
  return name.empty() || differs_by_variable ? std::filesystem::path{file}.stem().string() : name;
}

/// Returns whether a parameter is the key "per_second" of a step in `parent`, or a variable in its value.
bool sets_load(const std::string& parameter, const json& parent) {
  const auto name = parameter.substr(parameter.starts_with("set.") ? 4 : 0);
  return name.ends_with(".per_second") ||
         std::ranges::any_of(parent.value("steps", json::array()), [&](const json& step) {
           const auto rate = step.value("per_second", json{});
           const auto words = rate.is_string() ? rate.get<std::string>() : "";
           const auto is_part = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
           const auto is_name = [&](const auto& word) { return std::ranges::equal(word, name); };
           auto parts = words | std::views::chunk_by([&](char a, char b) { return is_part(a) == is_part(b); });
           return std::ranges::any_of(parts, is_name) || sets_load(parameter, step);
         });
}

/// Returns each note of each variant once, with the first seed that has it.
std::vector<std::string> notes_of_runs(const json& record, const compared_runs& runs) {
  constexpr std::size_t notes_max = 40; // a note with a number in it may differ in each run
  std::set<std::pair<std::size_t, std::string>> seen;
  std::vector<std::string> notes;
  for (const auto& [key, run] : runs)
    for (const auto& note : run.notes)
      if (seen.emplace(key.second, note).second && notes.size() < notes_max)
        notes.push_back(variant_name(record, key.second) + ", seed " + std::to_string(key.first) + ": " + note);
  if (seen.size() > notes.size()) notes.push_back("and " + std::to_string(seen.size() - notes.size()) + " more notes");
  return notes;
}

/// Lets the runs pass whose load has tolerated that no call was answered, if other runs have answers. The scenario
/// works then, and the silence is a result, as at the end of a sweep over loss.
compared_runs with_silence_as_result(compared_runs runs) {
  const auto has_answers = [](const auto& entry) {
    const auto& figures = entry.second.figures;
    return figures.contains("calls") && figures.at("calls") > 0;
  };
  if (std::ranges::none_of(runs, has_answers)) return runs;
  for (auto& [key, run] : runs)
    if (run.problem.starts_with(no_evidence(no_call_answered).detail) && !run.figures.contains(left_out_figure)) {
      run.kind = verdict_kind::passed;
      run.problem.clear();
    }
  return runs;
}

/// A figure that only other variants declare has no value in a run. Any other missing figure counts as 0.
void add_undeclared_figures(compared_runs& runs) {
  std::set<std::string> names;
  for (const auto& [key, run] : runs)
    for (const auto& style : run.declared) {
      names.insert(style.name);
      if (run.figures.contains(theory_figure(style.name))) names.insert(theory_figure(style.name));
    }
  for (auto& [key, run] : runs)
    for (const auto& name : names)
      if (!run.figures.empty()) run.figures.try_emplace(name, NAN);
}

/// Returns the fidelity of each variant, as a parameter. Its value is empty if no run of the variant has said it.
compared_parameter fidelity_of(const json& record, const compared_runs& runs) {
  compared_parameter fidelity{"fidelity", std::vector<std::string>(record.at("variants").size())};
  for (const auto& [key, run] : runs)
    if (key.second < fidelity.values.size() && !run.fidelity.empty()) fidelity.values[key.second] = run.fidelity;
  return fidelity;
}

/// The shards of release 0.9 have no such entry in their record.
plot_style plot_style_in(const json& record) {
  plot_style style;
  if (!record.contains("plot")) return style;
  record.at("plot").at("labels").get_to(style.labels);
  record.at("plot").at("ranges").get_to(style.ranges);
  record.at("plot").at("legend").get_to(style.legend);
  return style;
}

/// Returns a note for each name in "plot" that is probably misspelt. A variable may be varied another time.
std::vector<std::string> unknown_plot_names(const comparison& c, const json& record) {
  std::set<std::string> known, named;
  for (const auto& v : record.at("variants")) {
    const auto variables = v.at("scenario").value("set", json::object());
    for (const auto& variable : variables.items()) known.insert(variable.key());
    known.insert(field(v, "variant"));
  }
  for (const auto& p : c.parameters) {
    known.insert(p.name);
    known.insert(p.values.begin(), p.values.end());
  }
  for (const auto* curve : distinct_curves(c)) known.insert({curve->style.name, curve->along});
  for (const auto& name : c.shown_series()) known.insert(name);
  for (const auto& label : c.style.labels) named.insert(label.first);
  for (const auto& range : c.style.ranges) named.insert(range.first);
  std::vector<std::string> notes;
  for (const auto& name : named)
    if (!known.contains(name) && !known.contains(name.substr(0, name.find('='))) && !c.has_figure(name))
      notes.push_back("\"plot\" names \"" + name + "\", but this experiment has no such figure, parameter or variant");
  return notes;
}

} // namespace

json stored_form_of(const measured_run& run, std::size_t variant, const json& record) {
  json line{{"index", variant},        {"variant", variant_name(record, variant)},
            {"seed", run.seed},        {"problem", run.problem},
            {"figures", run.figures},  {"series", run.series},
            {"faults", json::array()}, {"verdict", verdict_form_of(run.kind).name},
            {"notes", run.notes},      {"fidelity", run.fidelity}};
  for (const auto& f : run.faults)
    line["faults"].push_back(
        {{"kind", f.kind}, {"place", f.place}, {"from_us", f.from_us}, {"to_us", *f.to_us}, {"detail", f.detail}});
  for (const auto& style : run.declared)
    line["declared"].push_back({{"name", style.name}, {"unit", style.unit}, {"log", style.log}});
  for (const auto& curve : run.curves)
    line["curves"].push_back({{"name", curve.style.name},
                              {"unit", curve.style.unit},
                              {"log", curve.style.log},
                              {"along", curve.along},
                              {"values", curve.values},
                              {"theory", curve.theory},
                              {"elsewhere", curve.elsewhere}});
  return line;
}

measured_run run_from_stored(const json& stored) {
  measured_run run{stored.at("seed").get<std::uint64_t>(), stored.at("problem").get<std::string>()};
  for (const auto& [name, value] : stored.at("figures").items()) run.figures[name] = stored_figure(value);
  for (const auto& [name, values] : stored.at("series").items()) {
    auto& series = run.series[name];
    for (const auto& value : values) series.push_back(stored_figure(value));
  }
  for (const auto& f : stored.at("faults"))
    run.faults.push_back({f.at("kind").get<std::string>(), f.at("place").get<std::string>(),
                          f.at("from_us").get<std::int64_t>(), f.at("to_us").get<std::int64_t>(),
                          f.at("detail").get<std::string>()});
  const auto as_in_release_0_6 = run.problem.empty() ? verdict_kind::passed : verdict_kind::failed;
  run.kind = stored.contains("verdict") ? verdict_in(stored) : as_in_release_0_6;
  run.fidelity = stored.value("fidelity", "");
  run.notes = stored.value("notes", std::vector<std::string>{});
  for (const auto& style : stored.value("declared", json::array()))
    run.declared.push_back({field(style, "name"), field(style, "unit"), field(style, "log")});
  for (const auto& curve : stored.value("curves", json::array())) {
    auto& read = run.curves.emplace_back(
        measured_curve{{field(curve, "name"), field(curve, "unit"), field(curve, "log")}, field(curve, "along")});
    curve.at("values").get_to(read.values);
    curve.at("theory").get_to(read.theory);
    read.elsewhere = stored_figure(curve.at("elsewhere"));
  }
  return run;
}

void add_stored_run(compared_runs& runs, const json& stored) {
  auto run = run_from_stored(stored);
  const std::pair key{run.seed, stored.at("index").get<std::size_t>()};
  runs[key] = std::move(run);
}

json judge_runs(const std::string& scenario, const json& record, const compared_runs& measured) {
  const auto runs = with_silence_as_result(measured);
  json summary{{"scenario", scenario}, {"runs", runs.size()}, {"notes", notes_of_runs(record, runs)}};
  const auto failed = std::ranges::max_element(runs, {}, [](const auto& entry) { return entry.second.kind; });
  if (failed == runs.end() || failed->second.kind == verdict_kind::passed)
    set_verdict(summary, verdict_kind::passed, "");
  else
    set_verdict(summary, failed->second.kind,
                variant_name(record, failed->first.second) + ", seed " + std::to_string(failed->second.seed) + ": " +
                    failed->second.problem);
  return summary;
}

expected<json> write_comparison(const std::string& scenario, const json& record, compared_runs runs,
                                const std::string& out, const std::string& lacks) {
  runs = with_silence_as_result(std::move(runs));
  add_undeclared_figures(runs);
  auto summary = judge_runs(scenario, record, runs);
  auto fidelity = fidelity_of(record, runs);
  std::set<std::string> levels{fidelity.values.begin(), fidelity.values.end()};
  levels.erase("");
  const auto runner =
      field(record, "runner") + (levels.empty() ? "" : ", fidelity " + joined({levels.begin(), levels.end()}, " and "));
  const auto origin = runner + "; Hanse " + field(record, "version");
  comparison all{title_of(scenario, record), lacks.empty() ? origin : origin + "; INCOMPLETE, " + lacks,
                 record.at("interval_ms").get<std::uint32_t>()};
  all.style = plot_style_in(record);
  for (std::size_t i = 0; i < record.at("variants").size(); ++i) all.variants.push_back({variant_name(record, i)});
  for (const auto& p : record.value("parameters", json::array())) {
    all.parameters.push_back({p.at("name").get<std::string>(), p.at("values").get<std::vector<std::string>>()});
    all.parameters.back().values.resize(all.variants.size());
    all.parameters.back().sets_load = sets_load(all.parameters.back().name, record.at("variants").at(0).at("scenario"));
  }
  // Only runs without whole nodes need this column. Elsewhere it would shift columns whose places the manual promises.
  if (levels.contains("engines") && std::ranges::count(all.parameters, fidelity.name, &compared_parameter::name) == 0)
    all.parameters.push_back(std::move(fidelity));
  std::map<std::uint64_t, std::size_t> variants_by_seed;
  for (const auto& [key, run] : runs) ++variants_by_seed[key.first];
  for (auto& [key, run] : runs)
    if (key.second < all.variants.size() && variants_by_seed[key.first] == all.variants.size())
      all.variants[key.second].runs.push_back(std::move(run));
  const auto seeds = all.variants.empty() ? 0 : all.variants.front().runs.size();
  summary.update({{"from_seed", record.at("from_seed")}, {"seeds", seeds}, {"figures", json::array()}});
  if (seeds == 0) return summary;

  auto files = all.files();
  auto whole_record = record;
  const auto is_partial = [](const measured_run& run) { return run.figures.contains(left_out_figure); };
  for (const auto& v : all.variants)
    if (std::ranges::any_of(v.runs, is_partial)) whole_record["incomplete"] = "faults or links were left out";
  if (!lacks.empty()) whole_record["incomplete"] = lacks;
  files["compare-record.json"] = to_line(whole_record, 2) + '\n';
  std::error_code is_missing; // an earlier experiment may have left tables that this one does not have
  for (const auto* name : {"compare-along.csv", "compare-along-runs.csv"})
    std::filesystem::remove(std::filesystem::path{out} / name, is_missing);
  std::vector<std::string> names;
  for (const auto& [name, text] : files)
    HANSE_CHECK(replace_file(std::filesystem::path{out} / names.emplace_back(name), text));
  const auto plots = all.plots();
  HANSE_TRY(const auto undrawn, write_plots(out, comparison_plots, plots));
  names.push_back(std::string{comparison_plots} + ".py");
  if (undrawn.empty()) names.push_back(std::to_string(plots.size()) + " plots in " + comparison_plots + '/');
  if (!undrawn.empty()) summary["plot_problem"] = undrawn;
  summary["figures"] = all.means();
  for (const auto& note : unknown_plot_names(all, record)) summary["notes"].push_back(note);
  for (const auto& note : curve_notes(all)) summary["notes"].push_back(note);
  std::string notes;
  for (const auto& note : summary.at("notes")) notes += "Note: " + printable(note.get<std::string>()) + '\n';
  summary["table"] = joined(all.table().lines(), "\n") +
                     (seeds > 1 ? "\n± is the 95 % confidence interval; * marks a significant difference\n"
                                : "\nOne seed gives no confidence interval; use more with --repeat\n") +
                     (!levels.empty() ? "Measured in the " + runner + '\n' : "") + notes + "Written to " + out + ": " +
                     joined(names) + '\n' + (undrawn.empty() ? "" : printable(undrawn) + '\n');
  return summary;
}

expected<json> merge_comparisons(const shard_results& results, const std::string& out, const std::string& lacks) {
  compared_runs runs;
  for (const auto& [number, result] : results)
    for (const auto& run : result.at("runs")) add_stored_run(runs, run);
  const auto& first = results.begin()->second;
  return write_comparison(first.at("summary").at("scenario").get<std::string>(), first.at("record"), std::move(runs),
                          out, lacks);
}

} // namespace hanse::app
