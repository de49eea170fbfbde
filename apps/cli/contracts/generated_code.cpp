#include "hanse/cli/contracts/generated_code.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <format>
#include <locale>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app::contract {
namespace {

bool is_of_identifier(char c) {
  return c == '_' || std::isalnum(c, std::locale::classic());
}

std::string fingerprint_within(const shape& type, std::vector<const shape*>& around) {
  auto text = std::format("{} {} {} {}", std::to_underlying(type.kind), literal_of(type.name), type.is_by_position,
                          literal_of(type.enum_name));
  for (const auto& c : type.choices) text += literal_of(c.name) + c.value_json;
  if (std::ranges::contains(around, &type)) return text;
  around.push_back(&type);
  for (const auto& p : type.parts)
    text += std::format("({} {}{} {} {} {})", literal_of(p.name), p.is_optional, p.is_nullable, p.fallback_json,
                        nlohmann::json(p.literals).dump(), fingerprint_within(*p.type, around));
  around.pop_back();
  return text;
}

} // namespace

bool is_identifier(std::string_view name) {
  return !name.empty() && !std::isdigit(name.front(), std::locale::classic()) &&
         std::ranges::all_of(name, is_of_identifier);
}

std::string as_identifier(std::string_view name) {
  name = name.substr(0, name.find('<'));
  std::string made{name.substr(name.rfind(':') + 1)};
  std::ranges::replace_if(made, std::not_fn(is_of_identifier), '_');
  return is_identifier(made) && !made.starts_with('_') ? made : 'x' + made;
}

std::string literal_of(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

name_scope::name_scope(std::string_view reserved) {
  for (const auto word : reserved | std::views::split(' ')) reserved_.emplace(std::string_view{word});
}

std::string name_scope::take(const std::string& wanted) {
  auto name = reserved_.contains(wanted) ? wanted + '_' : wanted;
  for (int number = 2; !taken_.insert(name).second; ++number) name = std::format("{}_{}", wanted, number);
  return name;
}

expected<std::string> code_writer::types_of(std::span<const part> parts, const std::string& hint) {
  std::vector<std::string> types;
  for (const auto& p : parts) {
    HANSE_TRY(types.emplace_back(), type_of(p, hint));
  }
  return joined(types);
}

std::string fingerprint_of(const shape& type) {
  std::vector<const shape*> around;
  return fingerprint_within(type, around);
}

} // namespace hanse::app::contract
