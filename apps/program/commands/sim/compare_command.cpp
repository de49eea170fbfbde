// hanse sim compare: runs variants of a scenario under the same seeds, and shows which figures differ significantly.
#include "hanse/program/commands/command.hpp"

#include "hanse/program/base/quoting.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"
#include "hanse/program/cluster/scenario_file.hpp"
#include "hanse/program/commands/sim/plots.hpp"
#include "hanse/sim/simulation.hpp"

#include <CLI/CLI.hpp>
#include <cmath>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

struct compare_arguments {
  std::vector<std::string> variants;
  std::string scenario;
  std::uint32_t seeds = 10;
  std::uint64_t from_seed = 1;
  std::string out = ".";
};

/// The figures in the table, which leaves out those that are 0 in all runs. compare.csv has all figures.
constexpr std::array shown{"delivered", "failed",       "message_p50_ms", "message_p99_ms", "events_delivered",
                           "gaps",      "event_p50_ms", "event_p99_ms",   "payloads",       "payloads_lost",
                           "bytes",     "dials",        "settled_ms"};

/// The figures of one variant by name, with one value for each seed.
using samples = std::map<std::string, std::vector<double>>;

/// A mean, and half the width of its 95 % confidence interval (Student's t).
struct estimate {
  double mean = 0, half = 0;
};

estimate estimate_of(const std::vector<double>& values) {
  static constexpr std::array quantiles{12.71, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228,
                                        2.201, 2.179, 2.160, 2.145, 2.131, 2.120, 2.110, 2.101, 2.093, 2.086};
  estimate e;
  const auto count = static_cast<double>(values.size());
  for (const auto v : values) e.mean += v / count;
  if (values.size() < 2) return e;
  double squares = 0;
  for (const auto v : values) squares += (v - e.mean) * (v - e.mean);
  const auto freedom = values.size() - 1;
  const auto t = freedom <= quantiles.size() ? quantiles[freedom - 1] : 1.96 + 2.5 / static_cast<double>(freedom);
  e.half = t * std::sqrt(squares / static_cast<double>(freedom) / count);
  return e;
}

std::string text_of(double value) {
  return decimal_text(value, std::abs(value) >= 1000 ? 0 : 1);
}

std::string text_of(const estimate& e) {
  return text_of(e.mean) + " ± " + text_of(e.half);
}

/// Applies a variant to the scenario. "a.b=1,c=2" sets values, "plumtree/1" selects a dissemination protocol with its
/// default parameters, and the name of a JSON file merges that file (RFC 7396). Throws nlohmann::json::exception if the
/// variant does not fit the scenario.
expected<nlohmann::json> changed(nlohmann::json scenario, const std::string& variant) {
  if (variant.ends_with(".json")) {
    HANSE_TRY(const auto text, read_text_file(variant, scenario_size_max));
    HANSE_TRY(const auto patch, json_document::parse(text, variant, scenario_size_max));
    scenario.merge_patch(patch.root());
    return scenario;
  }
  std::istringstream parts{variant};
  for (std::string part; std::getline(parts, part, ',');) {
    const auto equals = part.find('=');
    if (equals == std::string::npos) {
      scenario["domain"]["dissemination"] = part;
      scenario["domain"].erase("parameters");
      continue;
    }
    std::string path = "/" + part.substr(0, equals);
    std::ranges::replace(path, '.', '/');
    const auto value = part.substr(equals + 1);
    auto parsed = parse_json(value);
    scenario[nlohmann::json::json_pointer{path}] = parsed ? *std::move(parsed) : nlohmann::json(value);
  }
  return scenario;
}

expected<sim::scenario> scenario_of(const compare_arguments& a, const std::string& variant) {
  HANSE_TRY(const auto text, read_text_file(a.scenario, scenario_size_max));
  HANSE_TRY(const auto original, json_document::parse(text, a.scenario, scenario_size_max));
  try {
    HANSE_TRY(const auto document, changed(original.root(), variant));
    HANSE_TRY(auto file, parse_scenario(document.dump(1), a.scenario, scenario_runner::simulator));
    if (!file.nodes.empty()) return error{errc::bad_config, "a comparison needs a scenario without steps or engines"};
    return std::move(file.scenario);
  } catch (const nlohmann::json::exception& e) {
    return error{errc::bad_config, variant + ": " + e.what()};
  }
}

/// Runs the scenario with each seed. An invariant that does not hold is printed and makes the command fail.
samples run_all(command_context& c, const compare_arguments& a, const std::string& variant, const sim::scenario& s) {
  samples all;
  for (std::uint64_t seed = a.from_seed; seed < a.from_seed + a.seeds; ++seed) {
    const auto r = sim::run(s, seed);
    if (r.violation) {
      c.err << variant << ", seed " << seed << ": " << sim::to_string(r.violation->what) << ": "
            << printable(r.violation->text) << "\n";
      c.exit_code = exit_failed;
    }
    const auto index = static_cast<std::size_t>(seed - a.from_seed);
    const auto add = [&](const std::string& name, std::uint64_t value) {
      all[name].resize(a.seeds);
      all[name][index] = static_cast<double>(value);
    };
    for (const auto& [name, value] : r.counters) add(name, value);
    add("settled_ms", r.converged_ms);
  }
  return all;
}

void compare(command_context& c, const compare_arguments& a) {
  std::vector<sim::scenario> scenarios;
  for (const auto& v : a.variants) {
    auto s = scenario_of(a, v);
    if (!s) return c.fail("change the scenario", s.error());
    scenarios.push_back(std::move(*s));
  }
  std::vector<samples> results;
  for (std::size_t i = 0; i < scenarios.size(); ++i) results.push_back(run_all(c, a, a.variants[i], scenarios[i]));

  std::string csv = "variant,seed,figure,value\n";
  for (std::size_t i = 0; i < results.size(); ++i)
    for (const auto& [name, values] : results[i])
      for (std::size_t seed = 0; seed < values.size(); ++seed)
        csv += csv_field(a.variants[i]) + ',' + std::to_string(a.from_seed + seed) + ',' + name + ',' +
               text_of(values[seed]) + '\n';

  std::vector<std::string> headings{"mean of " + std::to_string(a.seeds) + " seeds"};
  for (const auto& v : a.variants) headings.push_back(">" + v);
  for (std::size_t i = 1; i < a.variants.size(); ++i) headings.push_back(">difference of " + a.variants[i]);
  text_table table{headings};
  auto rows = nlohmann::json::array();
  std::vector<plot_line> bars;
  std::vector<std::string> names;
  for (const std::string name : shown) {
    std::vector<std::vector<double>> values;
    for (auto& r : results) {
      r[name].resize(a.seeds);
      values.push_back(r[name]);
    }
    if (std::ranges::all_of(values,
                            [](const auto& v) { return std::ranges::all_of(v, [](double x) { return x == 0; }); }))
      continue;
    std::vector<std::string> row{name};
    nlohmann::json about{{"figure", name}, {"variants", nlohmann::json::array()}};
    const auto first = estimate_of(values[0]);
    names.push_back(name);
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto e = estimate_of(values[i]);
      row.push_back(text_of(e));
      about["variants"].push_back({{"variant", a.variants[i]}, {"mean", e.mean}, {"half_width", e.half}});
      if (first.mean == 0) continue;
      const auto x = e.mean / first.mean, half = e.half / std::abs(first.mean);
      const auto y = static_cast<double>(names.size()) + 0.15 * static_cast<double>(i);
      bars.push_back({a.variants[i], {{std::max(x - half, 0.0), y}, {x, y}, {x, y - 0.1}, {x, y}, {x + half, y}}});
    }
    for (std::size_t i = 1; i < values.size(); ++i) { // compares seed by seed, as both had the same network and faults
      auto differences = values[i];
      for (std::size_t seed = 0; seed < differences.size(); ++seed) differences[seed] -= values[0][seed];
      const auto e = estimate_of(differences);
      row.push_back(text_of(e) + (std::abs(e.mean) > e.half && a.seeds > 1 ? " *" : "  "));
    }
    table.add(std::move(row));
    rows.push_back(std::move(about));
  }
  c.print({{"scenario", a.scenario}, {"from_seed", a.from_seed}, {"seeds", a.seeds}, {"figures", rows}}, [&] {
    table.print(c.out);
    c.out << "± is the 95 % confidence interval; * marks a significant difference\n";
  });
  const auto plot = to_svg(a.scenario, "relative to " + a.variants[0], "", bars, names);
  for (const auto& [ending, text] : {std::pair{".csv", csv}, std::pair{".svg", plot}})
    if (auto written = replace_file(fs::path{a.out} / (std::string{"compare"} + ending), text); !written)
      return c.fail("write the results", written.error());
}

} // namespace

void add_compare_command(CLI::App& sim, command_context& context) {
  auto* s = sim.add_subcommand("compare", "Run variants of a scenario under the same seeds, and say what differs");
  auto a = std::make_shared<compare_arguments>();
  s->add_option("VARIANT", a->variants,
                "A dissemination protocol, KEY=VALUE[,KEY=VALUE…] of the scenario, or a JSON file to merge into it")
      ->required()
      ->expected(2, 8);
  s->add_option("--scenario", a->scenario, "The scenario; docs/reference/scenarios.md describes it")->required();
  s->add_option("--seeds", a->seeds, "How many seeds to run")->check(CLI::Range(1U, 100'000U))->capture_default_str();
  s->add_option("--from-seed", a->from_seed, "The first seed")->capture_default_str();
  s->add_option("--out", a->out, "The directory for compare.csv and compare.svg")->capture_default_str();
  s->footer("Exit status 1 if an invariant does not hold.\n\n"
            "Example:\n  hanse sim compare full-mesh/1 plumtree/1 --scenario topic_faults.json --seeds 20");
  s->callback([&context, a] { compare(context, *a); });
}

} // namespace hanse::app
