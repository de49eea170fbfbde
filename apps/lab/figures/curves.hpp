// Shows the declared figures that run along a field of their events, such as the variance in each cycle.
#pragma once

#include "hanse/lab/figures/comparison.hpp"

namespace hanse::app {

/// The values behind one row of the table.
struct compared_row {
  std::string name;
  std::vector<std::vector<double>> values = {}; ///< by variant and seed; not a number where a run has none
};

/// Returns a few points of each figure, under names such as "variance(10)".
std::vector<compared_row> curve_rows(const comparison& c);

/// Returns a note for each figure that some seeds lack at some points. Its means there may be biased.
std::vector<std::string> curve_notes(const comparison& c);

/// Returns the content of the CSV and SVG files by their names, or no files if no figure runs along a field.
std::map<std::string, std::string> curve_files(const comparison& c, const std::string& caption);

} // namespace hanse::app
