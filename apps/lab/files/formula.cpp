#include "hanse/lab/files/formula.hpp"

#include "hanse/crypto/text.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace hanse::app {
namespace {

constexpr std::size_t formula_size_max = 1000; ///< characters; this bounds the depth of the reader's recursion

constexpr std::pair<std::string_view, double (*)(double)> formula_functions[] = {
    {"ln", [](double x) { return std::log(x); }},      {"log2", [](double x) { return std::log2(x); }},
    {"log10", [](double x) { return std::log10(x); }}, {"exp", [](double x) { return std::exp(x); }},
    {"sqrt", [](double x) { return std::sqrt(x); }},   {"floor", [](double x) { return std::floor(x); }},
    {"ceil", [](double x) { return std::ceil(x); }}};

class formula_reader {
public:
  formula_reader(std::string_view text, std::optional<double> nodes, const formula_names& others)
      : rest_(text), nodes_(nodes), others_(others) {}

  expected<double> whole() {
    HANSE_TRY(const auto value, sum());
    if (!trim_spaces(rest_).empty()) return lacks("an operator");
    return value;
  }

private:
  bool take(std::string_view word) {
    rest_ = trim_spaces(rest_);
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }

  error lacks(const std::string& what) const {
    const auto place = rest_.empty() ? "at the end" : "at \"" + printable(rest_, 20) + '"';
    return {errc::bad_value, "expected " + what + ' ' + place};
  }

  expected<double> sum() {
    HANSE_TRY(auto value, product());
    for (bool adds = false; (adds = take("+")) || take("-");) {
      HANSE_TRY(const auto term, product());
      value += adds ? term : -term;
    }
    return value;
  }

  expected<double> product() {
    HANSE_TRY(auto value, power());
    for (bool multiplies = false; (multiplies = take("*")) || take("/");) {
      HANSE_TRY(const auto factor, power());
      value = multiplies ? value * factor : factor == 0 ? NAN : value / factor;
    }
    return value;
  }

  expected<double> power() {
    if (take("-")) {
      HANSE_TRY(const auto negated, power());
      return -negated;
    }
    HANSE_TRY(const auto base, operand());
    if (!take("^")) return base;
    HANSE_TRY(const auto exponent, power());
    return std::pow(base, exponent);
  }

  expected<double> operand() {
    if (take("(")) return rest_of_parentheses();
    if (const auto name = take_name(); !name.empty()) return value_of(name);
    double number = 0;
    const auto [end, problem] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    if (problem != std::errc{}) return lacks("a number or a name");
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return number;
  }

  /// Returns an empty text unless a name comes next.
  std::string take_name() {
    const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; };
    if (rest_.empty() || !is_letter(rest_.front())) return "";
    const std::string name{
        rest_.begin(), std::ranges::find_if_not(rest_, [&](char c) { return is_letter(c) || (c >= '0' && c <= '9'); })};
    rest_.remove_prefix(name.size());
    return name;
  }

  expected<double> value_of(const std::string& name) {
    if (name == "nodes" && nodes_) return *nodes_;
    std::optional<double> argument;
    if (take("(")) {
      HANSE_TRY(argument, rest_of_parentheses());
    }
    for (const auto& [known, function] : formula_functions) {
      if (known != name) continue;
      if (!argument) return lacks("\"(\"");
      return function(*argument);
    }
    return others_(name, argument);
  }

  expected<double> rest_of_parentheses() {
    HANSE_TRY(const auto value, sum());
    if (!take(")")) return lacks("\")\"");
    return value;
  }

  std::string_view rest_;
  const std::optional<double> nodes_;
  const formula_names& others_;
};

} // namespace

expected<double> value_of_formula(std::string_view formula, std::optional<double> nodes, const formula_names& others) {
  if (formula.size() > formula_size_max)
    return error{errc::bad_value, "expected at most " + std::to_string(formula_size_max) + " characters"};
  HANSE_TRY(const auto value, formula_reader(formula, nodes, others).whole());
  return std::isfinite(value) ? value : NAN;
}

} // namespace hanse::app
