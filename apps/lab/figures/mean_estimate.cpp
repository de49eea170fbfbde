#include "hanse/lab/figures/mean_estimate.hpp"

#include <boost/math/distributions/students_t.hpp>
#include <cmath>

namespace hanse::app {

mean_estimate estimate_mean(std::vector<double> values) {
  std::erase_if(values, [](double v) { return std::isnan(v); });
  if (values.empty()) return {NAN};
  mean_estimate e;
  const auto count = static_cast<double>(values.size());
  for (const auto v : values) e.mean += (v - values.front()) / count; // so equal values have a spread of exactly 0
  e.mean += values.front();
  if (values.size() < 2) return e;
  double root_of_squares = 0; // the squares of tiny figures would be 0
  for (const auto v : values) root_of_squares = std::hypot(root_of_squares, v - e.mean);
  const auto freedom = values.size() - 1;
  const auto t = boost::math::quantile(boost::math::students_t{static_cast<double>(freedom)}, 0.975);
  e.half = t * root_of_squares / std::sqrt(static_cast<double>(freedom) * count);
  e.has_interval = true;
  e.is_significant = std::abs(e.mean) > e.half;
  return e;
}

} // namespace hanse::app
