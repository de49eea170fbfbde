// Computes a formula, such as "log2(nodes) + ln(nodes)" or "variance(cycle) / variance(0)".
#pragma once

#include "hanse/crypto/error.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace hanse::app {

/// Returns the value of `name`, or of `name(argument)`.
using formula_names = std::function<expected<double>(const std::string& name, std::optional<double> argument)>;

/// A formula has numbers, `nodes`, + - * / ^, parentheses, and the functions ln, log2, log10, exp, sqrt, floor and
/// ceil. `others` is asked for each other name, and for `nodes` if that is empty. The result is not a number where the
/// formula is undefined. Errors: `bad_value`, and those of `others`.
expected<double> value_of_formula(std::string_view formula, std::optional<double> nodes, const formula_names& others);

} // namespace hanse::app
