#include "hanse/cli/arguments.hpp"

#include "hanse/crypto/bech32m.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/text/json/units.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>

namespace hanse::app {
namespace {

/// Removes leading zeros, which CLI11 takes for octal. Returns a complaint, or nothing.
std::string as_decimal_integer(std::string& text, bool is_signed) {
  text = std::string{trim_spaces(text)};
  if (text.empty()) return "expected a whole number, found nothing";
  if (text.front() == '-' && !is_signed) return "expected a number of 0 or more, found " + text;
  const std::size_t first = text.front() == '-' || text.front() == '+' ? 1 : 0;
  while (text.size() > first + 1 && text[first] == '0' && text[first + 1] >= '0' && text[first + 1] <= '9')
    text.erase(first, 1);
  errno = 0;
  char* end = nullptr;
  (void)std::strtoull(text.c_str(), &end, 0);
  if (*end != '\0') return "expected a whole number, found " + text;
  return errno == ERANGE ? text + " is too large" : "";
}

std::string check_finite_number(const std::string& text) {
  return text.empty() || !std::isfinite(std::strtod(text.c_str(), nullptr)) ? "expected a number, found " + text : "";
}

/// Returns what the name or the help text of an option says that it counts.
number_unit unit_of_option(const CLI::Option& option) {
  for (auto name : option.get_lnames()) {
    std::ranges::replace(name, '-', '_');
    if (const auto unit = unit_of_key(name); unit != number_unit::none) return unit;
  }
  const auto& help = option.get_description();
  if (help.starts_with("Milliseconds") || help.ends_with("in milliseconds") || option.check_lname("clock-ahead"))
    return number_unit::milliseconds;
  if (help.starts_with("Seconds")) return number_unit::seconds;
  return help.starts_with("Bytes") ? number_unit::bytes : number_unit::none;
}

/// Replaces a time or a size by its number of `unit`. An option that takes fractions of a second also takes "500ms".
std::string without_unit(std::string text, number_unit unit, bool takes_fractions) {
  const std::size_t sign = text.starts_with('-') ? 1 : 0;
  if (const auto whole = parse_quantity(text.substr(sign), unit)) return text.substr(0, sign) + std::to_string(*whole);
  const auto ms = parse_quantity(text, number_unit::milliseconds);
  return ms && takes_fractions && unit == number_unit::seconds ? std::to_string(*ms) + "e-3" : text;
}

} // namespace

void read_numbers_as_written(CLI::App& command) {
  for (auto* option : command.get_options()) {
    if (option->get_items_expected_max() == 0) continue; // a flag
    const auto type = option->get_type_name();
    const bool is_signed = type.starts_with("INT");
    if (is_signed || type.starts_with("UINT"))
      option->transform(
          CLI::Validator{[is_signed](std::string& text) { return as_decimal_integer(text, is_signed); }, ""});
    if (type.starts_with("FLOAT")) option->check(check_finite_number);
    if (const auto unit = unit_of_option(*option); unit != number_unit::none) // the last transform runs first
      option->transform([unit, takes_fractions = type.starts_with("FLOAT")](std::string text) {
        return without_unit(std::move(text), unit, takes_fractions);
      });
  }
  for (auto* below : command.get_subcommands([](CLI::App*) { return true; })) read_numbers_as_written(*below);
}

std::vector<std::string> join_pasted_words(std::vector<std::string> words) {
  for (auto first = words.begin(); first != words.end(); ++first) {
    const auto prefix = first->substr(0, first->find('1'));
    if (prefix != "hticket" && prefix != "hdomain" && prefix != "hinvite" && prefix != "hk" && prefix != "hg") continue;
    std::string whole;
    for (auto last = first; last != words.end() && !last->starts_with('-'); ++last) {
      whole += without_spaces(*last);
      if (!decode_bech32m(whole, whole.size())) continue;
      if (last != first) *first = whole;
      words.erase(first + 1, last + 1);
      break;
    }
  }
  return words;
}

} // namespace hanse::app
