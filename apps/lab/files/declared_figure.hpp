// A figure that a scenario declares in `figures`. docs/reference/experiments.md describes its keys.
#pragma once

#include "hanse/text/json/object_reader.hpp"

#include <array>

namespace hanse::app {

/// How a declared figure is shown.
struct figure_style {
  std::string name;
  std::string unit = {};
  std::string log = {}; ///< the logarithmic axes: "x", "y", "xy" or "none"; empty: x if its values are far apart
};

/// The figures of each run with steps that a formula may name.
inline constexpr std::array<std::string_view, 9> built_in_figures{
    "calls", "failures", "calls_per_second", "p50_ms", "p99_ms", "messages", "own_messages", "bytes", "advert_bytes"};

struct declared_figure {
  enum class summary : std::uint8_t { count, bytes, sum, mean, min, max, quantile, variance };

  figure_style style;
  std::string event = {}, protocol = {};         ///< only one of these and `formula` is given
  std::string field = {};                        ///< of the event; empty: its time since the start
  std::map<std::string, std::string> where = {}; ///< fields that an event must have
  summary take = summary::count;
  double quantile = 0;
  std::string since = {};      ///< "start", "work", "event:NAME" or "fault:KIND"
  std::string until = {};      ///< "end", "event:NAME" or "fault:KIND"
  std::uint64_t length_ms = 0; ///< from `since`; 0: `until` decides
  std::string along = {};      ///< a field of the event; if given, the figure has a value for each value of that field
  bool is_per_node = false;
  std::string formula = {}, theory = {}; ///< they name only earlier figures, but the theory also its own
  std::vector<std::string> sources = {}; ///< the figures in `formula` that run along the same field
};

/// Reads the key "figures" of a scenario with so many nodes.
std::vector<declared_figure> read_figures(object_reader& scenario, std::uint32_t nodes);

} // namespace hanse::app
