// Gives a run the figures that its scenario declares, with their formulas, their theories and their notes.
#include "hanse/lab/figures/comparison.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/lab/figures/journal_figures.hpp"
#include "hanse/lab/files/formula.hpp"

#include <algorithm>
#include <cmath>

namespace hanse::app {
namespace {

class figure_adder {
public:
  figure_adder(const declared_figure& f, double nodes, const run_history& history, measured_run& run)
      : f_(f), nodes_(nodes), history_(history), run_(run) {}

  void add_single_value() {
    const auto& name = run_.declared.emplace_back(f_.style).name;
    const auto value = f_.formula.empty() ? measure_figure(f_, history_) : computed(f_.formula, 0);
    run_.figures[name] = value && std::isfinite(*value) ? per_node(*value) : NAN;
    if (!value)
      note("has no value: " + value.error().detail);
    else if (!std::isfinite(*value))
      note("has no value: " + why_undefined());
    else if (!has_source())
      note_missing_source();
    else if (*value <= 0 && f_.style.log.ends_with('y'))
      note("is not above 0, which its logarithmic axis cannot show");
    if (f_.theory.empty()) return;
    const auto theory = computed(f_.theory, 0);
    run_.figures[theory_figure(name)] = theory ? *theory : NAN;
    if (!theory || std::isnan(*theory)) note("has no theory: " + (theory ? undefined_formula : theory.error().detail));
  }

  void add_curve() {
    const auto values = f_.formula.empty() ? measure_curve(f_, history_) : computed_curve();
    auto& curve = run_.curves.emplace_back(measured_curve{f_.style, f_.along});
    if (!f_.formula.empty()) curve.elsewhere = per_node(computed_elsewhere());
    if (!values && std::isnan(curve.elsewhere)) note("has no value: " + values.error().detail);
    if (!values) return;
    using enum declared_figure::summary;
    if (f_.formula.empty() && (f_.take == count || f_.take == sum)) curve.elsewhere = 0;
    for (const auto& [at, value] : *values)
      if (std::isfinite(value)) curve.values[at] = per_node(value);
    const auto undefined =
        std::ranges::find_if(*values, [](const auto& point) { return !std::isfinite(point.second); });
    if (undefined != values->end())
      note("lacks values, first where " + printable(f_.along) + " is " + precise_number(undefined->first) + ": " +
           why_undefined());
    if (!has_source()) note_missing_source();
    if (f_.style.log.ends_with('y') &&
        std::ranges::any_of(curve.values, [](const auto& point) { return point.second <= 0; }))
      note("has values that are not above 0, which its logarithmic axis cannot show");
    if (f_.theory.empty() || values->empty()) return;
    for (const auto& point : *values)
      if (const auto theory = computed(f_.theory, point.first); theory && !std::isnan(*theory))
        curve.theory[point.first] = *theory;
    if (curve.theory.empty()) note("has no theory: its formula is undefined for each " + printable(f_.along));
  }

private:
  static constexpr const char* undefined_formula = "its formula is undefined, as after a division by 0";

  void note(const std::string& text) { run_.notes.push_back("the figure " + f_.style.name + ' ' + text); }
  void note_missing_source() { note("is 0: the run has no \"" + printable(f_.event + f_.protocol) + '"'); }
  double per_node(double value) const { return f_.is_per_node ? value / nodes_ : value; }

  std::string why_undefined() const {
    if (!f_.formula.empty()) return undefined_formula;
    return f_.take == declared_figure::summary::variance ? "a variance needs two reports, and values below 1e154"
                                                         : "the sum of its values is too large";
  }

  /// Returns whether the run has the event or the protocol at all. If not, a count of 0 may come from a wrong name.
  bool has_source() const {
    return !f_.formula.empty() ||
           std::ranges::find(history_.events, f_.event, &reported_event::name) != history_.events.end() ||
           std::ranges::count(history_.protocols, f_.protocol, &protocol_sample::protocol) > 0;
  }

  const measured_curve* curve_named(const std::string& name) const {
    const auto found = std::ranges::find_if(run_.curves, [&](const measured_curve& c) { return c.style.name == name; });
    return found == run_.curves.end() ? nullptr : &*found;
  }

  /// Error: `not_found`.
  expected<double> value_named(const std::string& name, double at) const {
    if (const auto* curve = curve_named(name)) {
      const auto rounding = 1e-15 * std::abs(at); // 0.3 - 0.1 is slightly below 0.2
      const auto found = curve->values.lower_bound(at - rounding);
      if (found != curve->values.end() && found->first <= at + rounding) return found->second;
      if (!std::isnan(curve->elsewhere)) return curve->elsewhere;
      return error{errc::not_found, name + '(' + precise_number(at) + ") has none"};
    }
    const auto found = run_.figures.find(name);
    if (found == run_.figures.end() && !name.ends_with("_ms"))
      return 0.0; // a run without calls lists no counts of them
    if (found != run_.figures.end() && !std::isnan(found->second)) return found->second;
    return error{errc::not_found, name + " has none"};
  }

  /// Computes a formula where the field `along` is `at`. Error: `not_found` if a figure in it has no value.
  expected<double> computed(const std::string& formula, double at) const {
    return value_of_formula(formula, nodes_,
                            [&](const std::string& name, std::optional<double> argument) -> expected<double> {
                              if (name == f_.along && !argument) return at;
                              return value_named(name, argument.value_or(at));
                            });
  }

  /// Computes the formula for all points at which this run has no events, but another run may have some. There is no
  /// such value if it depends on the point, that is, if the field is more than the plain argument of a figure.
  double computed_elsewhere() const {
    constexpr double nowhere = -1e12 - 0.5; // no run has this point
    int other_uses = 0;
    const auto value =
        value_of_formula(f_.formula, nodes_, [&](const std::string& name, std::optional<double> argument) {
          const bool is_field = name == f_.along && !argument;
          other_uses += is_field ? 1 : argument == nowhere ? -1 : 0;
          return is_field ? expected<double>{nowhere} : value_named(name, argument.value_or(nowhere));
        });
    return value && other_uses == 0 && std::isfinite(*value) ? *value : NAN;
  }

  /// Leaves out the points for which a figure in the formula has no value, such as the first for `variance(cycle - 1)`.
  expected<std::map<double, double>> computed_curve() const {
    std::map<double, double> values;
    error why{errc::not_found, f_.sources.front() + " has none"};
    for (const auto& source : f_.sources)
      for (const auto& point : curve_named(source)->values) {
        if (values.contains(point.first)) continue;
        if (const auto value = computed(f_.formula, point.first))
          values[point.first] = *value;
        else
          why = value.error();
      }
    if (values.empty()) return why;
    return values;
  }

  const declared_figure& f_;
  const double nodes_;
  const run_history& history_;
  measured_run& run_;
};

} // namespace

void add_declared_figures(const scenario_file& plan, const run_history& history, measured_run& run) {
  for (const auto& f : plan.figures) {
    figure_adder adder{f, static_cast<double>(plan.scenario.node_count()), history, run};
    if (f.along.empty())
      adder.add_single_value();
    else
      adder.add_curve();
  }
}

} // namespace hanse::app
