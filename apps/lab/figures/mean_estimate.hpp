// Estimates the mean of a figure from its values in several runs.
#pragma once

#include <vector>

namespace hanse::app {

/// A mean, and half the width of its 95 % confidence interval (Student's t).
struct mean_estimate {
  double mean = 0, half = 0;
  bool is_significant = false; ///< the interval excludes 0
  bool has_interval = false;   ///< one value says nothing about the spread
};

/// Leaves out the values that are not numbers.
mean_estimate estimate_mean(std::vector<double> values);

} // namespace hanse::app
