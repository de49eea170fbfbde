#include "hanse/lab/figures/mean_estimate.hpp"

#include <array>
#include <cmath>

namespace hanse::app {

mean_estimate estimate_mean(std::vector<double> values) {
  static constexpr std::array quantiles{12.71, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228,
                                        2.201, 2.179, 2.160, 2.145, 2.131, 2.120, 2.110, 2.101, 2.093, 2.086};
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
  const auto t = freedom <= quantiles.size() ? quantiles[freedom - 1] : 1.96 + 2.5 / static_cast<double>(freedom);
  e.half = t * root_of_squares / std::sqrt(static_cast<double>(freedom) * count);
  e.has_interval = true;
  e.is_significant = std::abs(e.mean) > e.half;
  return e;
}

} // namespace hanse::app
