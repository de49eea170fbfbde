#include "hanse/lab/files/plot_style.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

plot_style read_plot_style(object_reader& scenario) {
  plot_style style;
  scenario.object("plot", [&style](object_reader& in) {
    in.texts_by_key("labels", style.labels);
    style.legend =
        in.choice("legend", {"auto", "upper left", "upper right", "lower left", "lower right", "outside", "none"});
    const auto* ranges = in.find("ranges");
    in.note_schema("ranges", {{"type", "object"}});
    if (!ranges) return;
    if (!ranges->is_object()) return in.problem("ranges", R"(expected an object, such as {"success": [0, 1]})");
    for (const auto& [name, ends] : ranges->items()) {
      if (ends.is_array() && ends.size() == 2 && ends[0].is_number() && ends[1].is_number() && ends[0] < ends[1])
        ends.get_to(style.ranges[name]);
      else
        in.problem("ranges." + name, "expected the lower and the upper end of the axis, such as [0, 1]");
    }
  });
  return style;
}

} // namespace hanse::app
