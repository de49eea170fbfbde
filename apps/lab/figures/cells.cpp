#include "hanse/lab/figures/cells.hpp"

#include "hanse/text/quoting.hpp"

#include <charconv>
#include <cmath>
#include <sstream>

namespace hanse::app {
namespace {

/// Returns at least three significant digits. Precondition: the value is not 0.
std::string significant_text(double value) {
  const auto size = std::abs(value);
  if (size >= 1e-4 && size < 10) return decimal_text(value, 2 - static_cast<int>(std::floor(std::log10(size))));
  std::ostringstream text;
  text.precision(2);
  text << std::scientific << value;
  return std::move(text).str();
}

/// Rounds to so many decimals, unless that leaves only zeros, or more digits than a double has.
std::string rounded_text(double value, int decimals) {
  if (std::isnan(value)) return "";
  if (value == 0) return decimal_text(0, decimals);
  const auto text = decimal_text(value, decimals);
  return text.find_first_of("123456789") == text.npos || std::abs(value) >= 1e15 ? significant_text(value) : text;
}

} // namespace

std::string figure_text(double value, bool is_declared) {
  const auto size = std::abs(value);
  return is_declared && size > 0 && size < 10 ? significant_text(value) : rounded_text(value, size >= 1000 ? 0 : 1);
}

std::string estimate_text(const mean_estimate& e, bool is_declared) {
  if (std::isnan(e.mean)) return "-";
  const auto half = e.half > 1e-14 * std::abs(e.mean) ? e.half : 0; // a smaller one is an error of rounding
  return figure_text(e.mean, is_declared) + (e.has_interval ? " ± " + figure_text(half, is_declared) : "");
}

std::string precise_number(double value) {
  std::ostringstream text;
  text.precision(12);
  if (!std::isnan(value)) text << value;
  return std::move(text).str();
}

std::string csv_number(double value) {
  return rounded_text(value, value == std::floor(value) ? 0 : 3);
}

std::optional<double> number_in(const std::string& text) {
  double value = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), value);
  const bool is_number = problem == std::errc{} && end == text.data() + text.size() && std::isfinite(value);
  return is_number ? std::optional{value} : std::nullopt;
}

std::string csv_text(const std::string& text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  const bool is_formula = first != text.npos && std::string_view{"=+-@"}.find(text[first]) != text.npos;
  return csv_field(is_formula ? '\'' + text : text);
}

std::string parameter_headings(const comparison& c, std::set<std::string> taken) {
  taken.insert({"variant", "seed", "ok", "figure", "value", "time_s", "fault", "place", "from_s", "to_s"});
  std::string cells;
  for (const auto& p : c.parameters) {
    auto name = p.name;
    while (!taken.insert(name).second) name += '_';
    cells += ',' + csv_text(name);
  }
  return cells;
}

std::string parameter_cells(const comparison& c, const compared_variant& variant) {
  std::string cells;
  for (const auto& p : c.parameters) {
    const auto& value = p.values[static_cast<std::size_t>(&variant - c.variants.data())];
    cells += ',' + (value.empty() || number_in(value) ? value : csv_text(value));
  }
  return cells;
}

} // namespace hanse::app
