// The results of `hanse sim compare`: the figures of each run, and the tables and plots that are made from them.
#pragma once

#include "hanse/lab/figures/plots.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/record/verdict.hpp"
#include "hanse/text/text_table.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cmath>

namespace hanse::app {

inline constexpr const char* left_out_figure = "parts_left_out"; ///< only an incomplete run has it
inline constexpr const char* own_messages_figure = "own_messages";
inline constexpr const char* comparison_plots = "compare-plots"; ///< the folder, and the stem of its script and data

/// Returns the name under which the theory of a declared figure stands.
inline std::string theory_figure(const std::string& name) {
  return "theory:" + name;
}

/// Returns a percentile by nearest rank, as the step `load` does. Returns NaN if there are no values.
double percentile_of(std::vector<double> values, double part);

/// The values of a declared figure that runs along a field of its events.
struct measured_curve {
  figure_style style;
  std::string along;
  std::map<double, double> values = {}, theory = {}; ///< by the value of the field
  double elsewhere = NAN; ///< its value where only other runs have events; 0 for a count or a sum
};

/// A latency is not a number if no call was answered. A figure that a run does not list is 0. A run without any figures
/// has died, and counts in no mean.
struct measured_run {
  std::uint64_t seed = 0;
  std::string problem = {}; ///< empty if the run passed
  std::map<std::string, double> figures = {};
  std::map<std::string, std::vector<double>> series = {}; ///< with a value for each interval since the work began
  std::vector<fault_span> faults = {};                    ///< in times since the work began
  verdict_kind kind = verdict_kind::passed;
  std::vector<std::string> notes = {};     ///< those of the run's report
  std::vector<figure_style> declared = {}; ///< the figures of its scenario that have one value, in their order
  std::vector<measured_curve> curves = {}; ///< the others
  std::string fidelity = {};               ///< empty with processes, and if the run has died
};

/// Computes the figures of a run with steps, from the beginning of its work to its end.
measured_run measure_run(const run_history& history, std::uint32_t interval_ms);

/// Adds the figures that the scenario declares, and a note for each that has no value. Their formulas may name the
/// figures that `run` has already.
void add_declared_figures(const scenario_file& plan, const run_history& history, measured_run& run);

struct compared_variant {
  std::string name;
  std::vector<measured_run> runs = {}; ///< all variants have the same seeds

  /// These return a value for each seed, which is not a number if that run has none.
  std::vector<double> figures(const std::string& figure) const;
  std::vector<double> series(const std::string& figure, std::size_t interval) const;

  /// Returns the number of intervals that all runs have, except those that have died.
  std::size_t common_intervals() const;
};

struct compared_parameter {
  std::string name;
  std::vector<std::string> values; ///< one for each variant; empty for a variant that does not set it
  bool sets_load = false;          ///< the rate of a step `load` follows it
};

struct comparison {
  std::string title;
  std::string origin; ///< says what ran where, for the plots
  std::uint32_t interval_ms = 0;
  std::vector<compared_variant> variants = {};
  std::vector<compared_parameter> parameters = {};
  plot_style style = {};

  bool has_figure(const std::string& name) const; ///< in any run
  std::vector<figure_style> declared() const;     ///< by any variant, and with one value in a run

  /// Begins with the declared figures. Leaves out the others that are 0 in all runs.
  std::vector<std::string> shown_figures() const;
  std::vector<std::string> shown_series() const;

  /// Returns the means of the main figures, and their differences from the first variant.
  text_table table() const;
  nlohmann::json means() const;

  /// Returns the content of the CSV files, by their names.
  std::map<std::string, std::string> files() const;

  std::string caption() const; ///< says what the means are made of
  std::vector<plot> plots() const;
};

} // namespace hanse::app
