// A figure that a scenario declares in `figures`. docs/reference/experiments.md describes its keys.
#pragma once

#include "hanse/common/json/object_reader.hpp"

namespace hanse::app {

/// How a declared figure is shown.
struct figure_style {
  std::string name;
  std::string unit = {};
  std::string log = {}; ///< the logarithmic axes: "x", "y", "xy", or empty
};

struct declared_figure {
  enum class summary : std::uint8_t { count, bytes, sum, mean, min, max, quantile };

  figure_style style;
  std::string event = {}, protocol = {};         ///< one of them is empty
  std::string field = {};                        ///< of the event; empty: its time since the start
  std::map<std::string, std::string> where = {}; ///< fields that an event must have
  summary take = summary::count;
  double quantile = 0;
  std::string since = {}; ///< "start", "work", "event:NAME" or "fault:KIND"
  bool is_per_node = false;
  std::optional<double> theory = {};
};

/// Reads the key "figures" of a scenario with so many nodes.
std::vector<declared_figure> read_figures(object_reader& scenario, std::uint32_t nodes);

} // namespace hanse::app
