// Shows the declared figures that run along a field of their events, such as the variance in each cycle.
#pragma once

#include "hanse/lab/figures/comparison.hpp"

namespace hanse::app {

/// Returns one example of each figure that any variant has.
std::vector<const measured_curve*> distinct_curves(const comparison& c);

/// One figure in the runs of one variant.
class variant_curves {
public:
  variant_curves(const compared_variant& variant, const measured_curve& example);

  std::set<double> points; ///< at which any run has a value

  /// These return one value for each seed, which is not a number if that run has none.
  std::vector<double> values_at(double at) const { return collect(&measured_curve::values, at); }
  std::vector<double> theories_at(double at) const { return collect(&measured_curve::theory, at); }

  std::ptrdiff_t seeds_at(double at) const;

  /// Returns whether a run that has the figure lacks one of its points.
  bool has_holes() const;

private:
  std::vector<double> collect(std::map<double, double> measured_curve::* member, double at) const;

  std::vector<const measured_curve*> curves_; ///< by seed; null for a run without the figure
};

/// The values behind one row of the table.
struct compared_row {
  std::string name;
  std::vector<std::vector<double>> values = {}; ///< by variant and seed; not a number where a run has none
};

/// Returns a few points of each figure, under names such as "variance(10)".
std::vector<compared_row> curve_rows(const comparison& c);

/// Returns a note for each figure that some seeds lack at some points. Its means there may be biased.
std::vector<std::string> curve_notes(const comparison& c);

/// Returns the content of the CSV files by their names, or no files if no figure runs along a field.
std::map<std::string, std::string> curve_files(const comparison& c);

} // namespace hanse::app
