#include "hanse/lab/figures/plot_labels.hpp"

#include "hanse/lab/figures/cells.hpp"
#include "hanse/text/file_names.hpp"

#include <algorithm>
#include <format>
#include <ranges>

namespace hanse::app {
namespace {

struct label_unit {
  std::string_view ending; ///< of the names of settings in this unit; empty if there are none
  std::string_view name;
  double size = 1;
  bool is_time = true;
};

constexpr label_unit label_units[] = {{"_us", "µs", 1},
                                      {"_ms", "ms", 1e3},
                                      {"_s", "s", 1e6},
                                      {"", "min", 6e7},
                                      {"", "h", 36e8},
                                      {"_bytes", "bytes", 1, false},
                                      {"", "KiB", 0x1p10, false},
                                      {"", "MiB", 0x1p20, false},
                                      {"", "GiB", 0x1p30, false}};

/// Returns the unit with which a name ends, or null.
const label_unit* unit_in(std::string_view name) {
  for (const auto& unit : label_units)
    if (!unit.ending.empty() && name.ends_with(unit.ending)) return &unit;
  return nullptr;
}

/// Returns the largest unit of which each value is a multiple with at most one decimal.
label_unit handy_unit(const label_unit& own, const std::vector<std::string>& values) {
  const auto* best = &own;
  for (const auto& unit : label_units) {
    bool has_value = false;
    const auto fits = [&](const std::string& text) {
      const auto value = number_in(text).value_or(NAN) * own.size;
      has_value |= value != 0;
      return value == 0 || (value >= unit.size && std::fmod(10 * value, unit.size) == 0);
    };
    if (unit.is_time == own.is_time && unit.size > best->size && std::ranges::all_of(values, fits) && has_value)
      best = &unit;
  }
  return *best;
}

/// Returns "p50 latency" for "p50_latency_ms".
std::string name_in_words(std::string name) {
  if (const auto* unit = unit_in(name)) name.resize(name.size() - unit->ending.size());
  std::ranges::replace(name, '_', ' ');
  return plot_text(name);
}

/// Returns a setting's path without "set" and without places in lists, such as "links latency_ms".
std::string without_places(const std::string& path) {
  std::vector<std::string> words;
  for (const auto part : std::views::split(path, '.'))
    if (std::string word{part.begin(), part.end()}; !number_in(word) && word != "set") words.push_back(std::move(word));
  return words.empty() ? path : joined(words, " ");
}

} // namespace

const std::string* plot_labels::given(const std::string& name) const {
  return style_named(c_.style.labels, name);
}

std::string plot_labels::of_figure(const std::string& name, const std::string& unit) const {
  static const std::map<std::string, std::string> built_in{{"p50_ms", "median latency"},
                                                           {"p99_ms", "99th percentile of latency"},
                                                           {"message_p50_ms", "median latency of messages"},
                                                           {"message_p99_ms", "99th percentile of message latency"},
                                                           {"event_p50_ms", "median latency of events"},
                                                           {"event_p99_ms", "99th percentile of event latency"},
                                                           {"settled_ms", "time to settle"}};
  if (const auto* label = given(name)) return *label;
  auto words = built_in.contains(name) ? built_in.at(name) : name_in_words(name);
  if (const auto colon = words.find(':'); colon != words.npos) // "faults:crash" reads "crash faults"
    words = words.substr(colon + 1) + ' ' + words.substr(0, colon);
  const auto shown = unit_in(name) ? std::string{unit_in(name)->name} : plot_text(unit);
  return shown.empty() || words.contains(shown + ' ') || words.ends_with(' ' + shown) || words == shown
             ? words
             : words + " (" + shown + ')';
}

std::string plot_labels::words_of(const compared_parameter& p) const {
  const auto plain = without_places(p.name);
  const auto is_alike = [&](const compared_parameter& other) { return without_places(other.name) == plain; };
  return name_in_words(std::ranges::count_if(c_.parameters, is_alike) > 1 ? p.name : plain);
}

std::pair<std::string, double> plot_labels::of_axis(const compared_parameter& p) const {
  const auto* own = unit_in(p.name);
  const auto words = given(p.name) ? *given(p.name) : words_of(p);
  if (!own) return {words, 1};
  const auto unit = handy_unit(*own, p.values);
  return {std::format("{} ({})", words, unit.name), unit.size / own->size};
}

std::string plot_labels::of_value(const compared_parameter& p, const std::string& value) const {
  if (const auto* label = given(p.name == "change" ? value : p.name + '=' + value)) return *label;
  if (p.name == "change") return plot_text(is_json_name(value) ? std::filesystem::path{value}.stem().string() : value);
  const auto words = (given(p.name) ? *given(p.name) : words_of(p)) + " = ";
  const auto* own = unit_in(p.name);
  if (!own) return words + plot_text(value);
  const auto number = number_in(value);
  if (!number) return words + plot_text(value) + (value.starts_with('[') ? ' ' + std::string{own->name} : "");
  const auto unit = handy_unit(*own, {value});
  return std::format("{}{} {}", words, precise_number(*number * own->size / unit.size), unit.name);
}

std::string plot_labels::of_variant(std::size_t index, const compared_parameter* but) const {
  if (const auto* label = but ? nullptr : given(c_.variants[index].name)) return *label;
  std::vector<std::string> parts;
  for (const auto& p : c_.parameters)
    if (&p != but && !p.values[index].empty() && std::ranges::count(p.values, p.values[index]) < std::ssize(p.values))
      parts.push_back(of_value(p, p.values[index]));
  return joined(parts);
}

} // namespace hanse::app
