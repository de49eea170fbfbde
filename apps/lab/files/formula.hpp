// Computes the formula of a theory, such as "log2(nodes) + ln(nodes)".
#pragma once

#include "hanse/crypto/error.hpp"

#include <string_view>

namespace hanse::app {

/// A formula has numbers, `nodes`, + - * / ^, parentheses, and the functions ln, log2, log10, exp, sqrt, floor and
/// ceil. The result is not a number where the formula is undefined. Error: `bad_value`.
expected<double> value_of_formula(std::string_view formula, double nodes);

} // namespace hanse::app
