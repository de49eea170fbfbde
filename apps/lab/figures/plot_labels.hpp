// Names the axes and lines of an experiment's plots: as its scenario says, or else in words and handy units.
#pragma once

#include "hanse/lab/figures/comparison.hpp"

namespace hanse::app {

/// Returns the label or the range with this name, or null. A variant may name the variable "n" as "set.n".
template <class Value>
const Value* style_named(const std::map<std::string, Value>& all, const std::string& name) {
  constexpr std::string_view variables = "set.";
  auto found = all.find(name);
  if (found == all.end() && name.starts_with(variables)) found = all.find(name.substr(variables.size()));
  return found == all.end() ? nullptr : &found->second;
}

class plot_labels {
public:
  explicit plot_labels(const comparison& c) : c_(c) {}

  /// Returns the label of the axis of a figure, a series or a field.
  std::string of_figure(const std::string& name, const std::string& unit) const;

  /// Returns the label of a parameter's axis, and the number by which its values are divided for the unit in it.
  std::pair<std::string, double> of_axis(const compared_parameter& p) const;

  /// Returns what tells a variant from the others, apart from the parameter `but`. It is empty if nothing does.
  std::string of_variant(std::size_t index, const compared_parameter* but = nullptr) const;

private:
  const std::string* given(const std::string& name) const;
  std::string words_of(const compared_parameter& p) const;
  std::string of_value(const compared_parameter& p, const std::string& value) const;

  const comparison& c_;
};

} // namespace hanse::app
