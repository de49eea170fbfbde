// Writes the cells of an experiment's table and CSV files. A value that is not a number gives an empty cell, and only
// 0 is written as zero.
#pragma once

#include "hanse/lab/figures/comparison.hpp"
#include "hanse/lab/figures/mean_estimate.hpp"

namespace hanse::app {

/// Has one decimal at most. But a declared figure may be far below 1, so it keeps three significant digits.
std::string figure_text(double value, bool is_declared = false);
std::string estimate_text(const mean_estimate& e, bool is_declared);

std::string precise_number(double value); ///< has twelve significant digits
std::string csv_number(double value);     ///< has three decimals at most

/// Returns the finite number that is the whole text.
std::optional<double> number_in(const std::string& text);

/// Returns a cell with a text. An apostrophe keeps a spreadsheet from taking the text for a formula.
std::string csv_text(const std::string& text);

/// Returns the headings of the parameters, each after a comma. One that is `taken` gets an underscore at its end.
std::string parameter_headings(const comparison& c, std::set<std::string> taken);
std::string parameter_cells(const comparison& c, const compared_variant& variant);

} // namespace hanse::app
