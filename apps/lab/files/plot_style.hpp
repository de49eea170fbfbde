// What a scenario says in `plot` about the plots of its experiments. docs/reference/experiments.md describes the keys.
#pragma once

#include "hanse/text/json/object_reader.hpp"

#include <array>
#include <map>

namespace hanse::app {

struct plot_style {
  std::map<std::string, std::string> labels = {};           ///< of figures, parameters, fields and variants, by name
  std::map<std::string, std::array<double, 2>> ranges = {}; ///< of axes, by the name of what they show
  std::string legend = "auto";
};

/// Reads the key "plot" of a scenario.
plot_style read_plot_style(object_reader& scenario);

} // namespace hanse::app
