#include "hanse/lab/figures/curves.hpp"

#include "hanse/lab/figures/cells.hpp"

#include <algorithm>
#include <cmath>

namespace hanse::app {
namespace {

constexpr std::size_t curve_steps_in_table = 4; // with more, the rows of other figures scroll away

bool is_same_curve(const measured_curve& a, const measured_curve& b) {
  return a.style.name == b.style.name && a.along == b.along;
}

/// Returns the first point, the last one, and a few at equal steps between them.
std::set<double> points_for_table(const std::vector<variant_curves>& variants) {
  std::set<double> all, chosen;
  for (const auto& v : variants) all.insert(v.points.begin(), v.points.end());
  const auto step = std::max<std::size_t>(1, (all.size() + curve_steps_in_table - 2) / curve_steps_in_table);
  std::size_t index = 0;
  for (const auto at : all)
    if (index++ % step == 0 || index == all.size()) chosen.insert(at);
  return chosen;
}

} // namespace

std::vector<const measured_curve*> distinct_curves(const comparison& c) {
  std::vector<const measured_curve*> all;
  for (const auto& variant : c.variants)
    for (const auto& run : variant.runs)
      for (const auto& curve : run.curves)
        if (std::ranges::none_of(all, [&](const auto* known) { return is_same_curve(*known, curve); }))
          all.push_back(&curve);
  return all;
}

variant_curves::variant_curves(const compared_variant& variant, const measured_curve& example) {
  for (const auto& run : variant.runs) {
    const auto found =
        std::ranges::find_if(run.curves, [&](const auto& curve) { return is_same_curve(curve, example); });
    curves_.push_back(found == run.curves.end() ? nullptr : &*found);
    if (!curves_.back()) continue;
    for (const auto& point : found->values) points.insert(point.first);
  }
}

std::ptrdiff_t variant_curves::seeds_at(double at) const {
  return std::ranges::count_if(values_at(at), [](double value) { return !std::isnan(value); });
}

bool variant_curves::has_holes() const {
  const auto seeds = std::ssize(curves_) - std::ranges::count(curves_, nullptr);
  return std::ranges::any_of(points, [&](double at) { return seeds_at(at) < seeds; });
}

std::vector<double> variant_curves::collect(std::map<double, double> measured_curve::* member, double at) const {
  std::vector<double> all;
  for (const auto* curve : curves_) {
    all.push_back(curve && member == &measured_curve::values ? curve->elsewhere : NAN);
    if (curve && (curve->*member).contains(at)) all.back() = (curve->*member).at(at);
  }
  return all;
}

std::vector<compared_row> curve_rows(const comparison& c) {
  std::vector<compared_row> rows;
  for (const auto* example : distinct_curves(c)) {
    std::vector<variant_curves> variants;
    for (const auto& variant : c.variants) variants.emplace_back(variant, *example);
    for (const auto at : points_for_table(variants)) {
      compared_row measured{example->style.name + '(' + precise_number(at) + ')'};
      compared_row theory{theory_figure(measured.name)};
      bool has_theory = false;
      for (const auto& v : variants) {
        measured.values.push_back(v.values_at(at));
        has_theory |= !std::isnan(estimate_mean(theory.values.emplace_back(v.theories_at(at))).mean);
      }
      rows.push_back(std::move(measured));
      if (has_theory) rows.push_back(std::move(theory));
    }
  }
  return rows;
}

std::vector<std::string> curve_notes(const comparison& c) {
  std::vector<std::string> notes;
  for (const auto* example : distinct_curves(c)) {
    const auto has_holes = [&](const compared_variant& v) { return variant_curves{v, *example}.has_holes(); };
    if (std::ranges::any_of(c.variants, has_holes))
      notes.push_back("some means of the figure " + example->style.name +
                      " lack some seeds, because not every run has each " + printable(example->along) +
                      R"(; see the column "seeds" of compare-along.csv)");
  }
  return notes;
}

std::map<std::string, std::string> curve_files(const comparison& c) {
  const auto headings = parameter_headings(c, {"along", "at", "mean", "half_width", "seeds", "theory"});
  auto means = "variant,figure,along,at,mean,half_width,seeds,theory" + headings + '\n';
  auto values = "variant,seed,figure,along,at,value,theory" + headings + '\n';
  const auto examples = distinct_curves(c);
  for (const auto* example : examples) {
    for (const auto& variant : c.variants) {
      const variant_curves runs{variant, *example};
      const auto first = csv_text(variant.name) + ',', last = parameter_cells(c, variant) + '\n';
      for (const auto at : runs.points) {
        const auto point = example->style.name + ',' + csv_text(example->along) + ',' + precise_number(at) + ',';
        const auto measured = runs.values_at(at), theories = runs.theories_at(at);
        const auto e = estimate_mean(measured);
        means += first + point + precise_number(e.mean) + ',' + precise_number(e.has_interval ? e.half : NAN) + ',' +
                 std::to_string(runs.seeds_at(at)) + ',' + precise_number(estimate_mean(theories).mean) + last;
        for (std::size_t i = 0; i < measured.size(); ++i)
          values += first + std::to_string(variant.runs[i].seed) + ',' + point + precise_number(measured[i]) + ',' +
                    precise_number(theories[i]) + last;
      }
    }
  }
  if (examples.empty()) return {};
  return {{"compare-along.csv", means}, {"compare-along-runs.csv", values}};
}

} // namespace hanse::app
