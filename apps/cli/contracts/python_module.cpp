// Writes a dataclass for each struct, a Protocol for implementers, and a typed client.
#include "hanse/cli/contracts/generated_code.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <format>
#include <map>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app::contract {
namespace {

constexpr std::string_view python_keywords =
    "False None True and as assert async await break class continue def del elif else except finally for from global "
    "if import in is lambda nonlocal not or pass raise return try while with yield";

/// A field or a method with one of these names would hide it from the annotations that follow.
constexpr std::string_view python_names = " bool bytes dataclasses dict float int list self str tuple typing hanse";

std::string class_name_of(std::string_view name) {
  std::string made;
  bool begins_word = true;
  for (const char c : as_identifier(name)) {
    if (c != '_') made += begins_word ? std::toupper(c, std::locale::classic()) : c;
    begins_word = c == '_';
  }
  return made;
}

class module_writer final : code_writer {
public:
  module_writer(const interface& engine, const protocol_id& protocol)
      : engine_(engine), protocol_(protocol), name_(classes_.take(class_name_of(protocol.name) + "Handlers")),
        client_name_(classes_.take(class_name_of(protocol.name) + "Client")) {}

  generated_code write() {
    for (const auto& h : engine_.handlers)
      if (const auto added = add_handler(h); !added)
        code_.left_out.push_back(literal_of(h.full_name) + ": " + added.error().detail);
    code_.text = std::format(
        R"(# The interface of a protocol. `hanse engine generate` has written it from an engine's description.

from __future__ import annotations

{}import typing

import hanse

PROTOCOL = {}
{}

class {}(typing.Protocol):
    """What an engine implements. A plain engine's handler may also be `async`."""
{}

class {}:
    """Calls an engine: `{}(node.remote(engine, PROTOCOL))`."""

    def __init__(self, remote: hanse.Remote) -> None:
        self._remote = remote
{})",
        records_.contains("@dataclasses") ? "import dataclasses\n" : "", literal_of(to_string(protocol_)), records_,
        name_, handlers_, client_name_, client_name_, calls_);
    return std::move(code_);
  }

private:
  static name_scope new_scope() { return name_scope{std::string{python_keywords} += python_names}; }

  expected<std::string> type_of(const part& p, const std::string& hint) override {
    if (!p.literals.empty())
      return "typing.Literal[" +
             joined(std::ranges::to<std::vector>(p.literals | std::views::transform(literal_of)), ", ") + ']';
    HANSE_TRY(const auto type, type_of(*p.type, p.name.empty() ? hint : p.name));
    return p.is_nullable && type != "typing.Any" ? type + " | None" : type;
  }

  expected<std::string> type_of(const shape& type, const std::string& hint) {
    static const std::map<shape::kind_type, std::string> singles{
        {shape::any, "typing.Any"}, {shape::opaque, "typing.Any"},
        {shape::boolean, "bool"},   {shape::integer, "int"},
        {shape::real, "float"},     {shape::text, "str"},
        {shape::binary, "bytes"},   {shape::identity, "hanse.Identity"}};
    if (const auto single = singles.find(type.kind); single != singles.end()) return single->second;
    if (type.kind == shape::atom) return "typing.Literal[" + literal_of(type.name) + ']';
    if (type.kind == shape::record) return class_of(type, hint);
    if (type.kind == shape::variant) return union_of(type, hint);
    HANSE_TRY(const auto inside, types_of(type.parts, hint));
    if (type.kind == shape::map) return "dict[" + inside + ']';
    if (type.kind == shape::tuple) return "tuple[" + (inside.empty() ? "()" : inside) + ']';
    return "list[" + inside + ']'; // CAF's wrapper of an optional is a list of one value, too
  }

  /// A variant of C++ travels with the name of its type.
  expected<std::string> union_of(const shape& type, const std::string& hint) {
    std::vector<std::string> members;
    for (const auto& p : type.parts) {
      HANSE_TRY(const auto member, type_of(*p.type, hint));
      members.push_back(engine_.is_cpp ? std::format("tuple[typing.Literal[{}], {}]", literal_of(p.name), member)
                                       : member);
    }
    return members.empty() ? "typing.Any" : joined(members, " | ");
  }

  /// Returns " = VALUE", or nothing if the field has no default that the description shows.
  std::string default_of(const part& field, bool is_tuple) const {
    if (field.fallback_json.empty()) return field.is_optional && field.is_nullable ? " = None" : "";
    const auto value = nlohmann::json::parse(field.fallback_json);
    if (value.is_boolean()) return value == true ? " = True" : " = False";
    if (!value.is_structured()) return " = " + field.fallback_json;
    if (field.type->kind == shape::binary) return R"( = b"")";
    const bool is_map = field.type->kind == shape::map;
    if (is_tuple) return is_map ? " = {}" : " = []";
    return std::format(" = dataclasses.field(default_factory={})", is_map ? "dict" : "list");
  }

  expected<std::string> class_of(const shape& type, const std::string& hint) {
    if (type.is_incomplete)
      return error{errc::bad_type, "the fields of " + literal_of(type.name) + " are not described"};
    if (const auto open = open_.find(&type); open != open_.end()) return open->second;
    const auto fingerprint = fingerprint_of(type);
    if (const auto known = written_.find(fingerprint); known != written_.end()) return known->second;
    const auto name = open_[&type] = classes_.take(class_name_of(type.name == "anonymous" ? hint : type.name));
    auto scope = new_scope();
    std::vector<std::string> names;
    for (const auto& field : type.parts) names.push_back(scope.take(as_identifier(field.name)));
    // A dataclass travels by its names. A tuple does not, so its fields can have others.
    const bool is_renamed = !std::ranges::equal(names, type.parts, {}, {}, &part::name);
    if (is_renamed && !type.is_by_position)
      return error{errc::bad_type,
                   "a field of " + literal_of(type.name) + " has a name that a dataclass cannot use here"};
    const bool is_tuple = is_renamed || (type.is_by_position && !engine_.is_cpp);
    std::vector<std::string> lines, defaults;
    for (const auto& [described, own] : std::views::zip(type.parts, names)) {
      auto field = described; // C++ sends nothing in place of a default that the description does not show
      field.is_nullable |= field.is_optional && field.fallback_json.empty();
      HANSE_TRY(const auto declared, type_of(field, name));
      lines.push_back(std::format("    {}: {}", own, declared));
      defaults.push_back(default_of(field, is_tuple));
    }
    open_.erase(&type);
    const bool has_defaults_last = std::ranges::is_partitioned(defaults, &std::string::empty);
    records_ += is_tuple ? std::format("\n\nclass {}(typing.NamedTuple):\n", name)
                         : std::format("\n\n@dataclasses.dataclass{}\nclass {}:\n",
                                       has_defaults_last ? "" : "(kw_only=True)", name);
    for (const auto& [line, given] : std::views::zip(lines, defaults))
      records_ += line + (is_tuple && !has_defaults_last ? "" : given) + '\n';
    if (lines.empty()) records_ += "    pass\n";
    return written_[fingerprint] = name;
  }

  expected<unit> add_handler(const handler& h) {
    const bool has_name = !h.arguments.empty() && h.arguments[0].type->kind == shape::atom;
    auto scope = new_scope();
    for (const auto* own : {"caller", "declared", "result", "rest"}) scope.take(own);
    std::string parameters, omissible, values = has_name ? literal_of(h.name) : "";
    for (const auto& argument : std::span{h.arguments}.subspan(has_name)) {
      auto wanted = as_identifier(h.has_names                            ? argument.name
                                  : argument.type->kind == shape::record ? argument.type->name
                                                                         : "value");
      if (!h.has_names) wanted[0] = std::tolower(wanted[0], std::locale::classic()); // or it would hide its class
      const auto name = scope.take(wanted);
      HANSE_TRY(const auto type, type_of(argument, h.name));
      parameters += std::format(", {}: {}{}", name, type, argument.is_optional ? " = _ABSENT" : "");
      (argument.is_optional ? omissible : values) += (argument.is_optional || !values.empty() ? ", " : "") + name;
    }
    if (!omissible.empty()) values += std::format("{}*_given({})", values.empty() ? "" : ", ", omissible.substr(2));
    if (!omissible.empty() && !std::exchange(has_absent_, true)) records_ += absent_code;
    if (h.rest) {
      HANSE_TRY(const auto type, type_of(*h.rest, h.name));
      parameters += ", *rest: " + type;
      values += values.empty() ? "*rest" : ", *rest";
    }
    const auto is_namesake = [&h](const handler& other) { return other.name == h.name; };
    if (engine_.is_cpp && (!has_name || std::ranges::count_if(engine_.handlers, is_namesake) > 1))
      values += std::format("{}handler={}", values.empty() ? "" : ", ", literal_of(h.full_name));

    HANSE_TRY(auto result, types_of(h.results, h.name + "_result"));
    result = h.results.empty() ? "None" : h.results.size() > 1 ? "tuple[" + result + ']' : result;
    calls_ += std::format("\n    async def {}(self{}) -> {}:\n",
                          methods_.take(has_name ? as_identifier(h.name) : "call"), parameters, result);
    calls_ += h.results.empty() ? std::format("        await self._remote({})\n", values)
                                : std::format("        declared: typing.Any = {0}\n"
                                              "        result: {0} = hanse.convert(await self._remote({1}), declared)\n"
                                              "        return result\n",
                                              result, values);

    // An engine in Python has one method for each name, and takes a returned tuple for several results.
    const auto method = has_name ? h.name : "__call__";
    if (h.results.size() == 1 && h.results[0].type->kind == shape::tuple) result = "tuple[" + result + ']';
    if (is_identifier(method) && name_scope{python_keywords}.take(method) == method &&
        implemented_.insert(method).second)
      handlers_ += std::format("\n    def {0}(self, caller: hanse.Caller{1}) -> {2} | typing.Awaitable[{2}]: ...\n",
                               method, h.has_names || h.rest ? parameters : parameters + ", /", result);
    return ok();
  }

  static constexpr std::string_view absent_code = R"(

_ABSENT: typing.Any = object()  # the engine takes its own default


def _given(*values: typing.Any) -> list[typing.Any]:
    given = [value for value in values if value is not _ABSENT]
    if any(value is _ABSENT for value in values[:len(given)]):
        raise TypeError("only the last arguments can be left out, because only the engine knows their defaults")
    return given
)";

  const interface& engine_;
  const protocol_id& protocol_;
  name_scope classes_{std::string{python_keywords} + " PROTOCOL"}, methods_ = new_scope();
  const std::string name_, client_name_;
  std::map<const shape*, std::string> open_;   ///< the classes whose fields are being written
  std::map<std::string, std::string> written_; ///< the others, by their fingerprints
  std::set<std::string> implemented_;
  std::string records_, handlers_, calls_;
  bool has_absent_ = false;
  generated_code code_;
};

} // namespace

generated_code python_module(const interface& engine, const protocol_id& protocol) {
  return module_writer{engine, protocol}.write();
}

} // namespace hanse::app::contract
