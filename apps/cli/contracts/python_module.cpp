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
constexpr std::string_view python_names =
    " bool bytes dataclasses dict enum float int list self str tuple typing hanse";

std::string class_name_of(std::string_view name) {
  std::string made;
  bool begins_word = true;
  for (const char c : as_identifier(name)) {
    if (c != '_') made += begins_word ? std::toupper(c, std::locale::classic()) : c;
    begins_word = c == '_';
  }
  return made;
}

/// Whether a member of a class can have this name.
bool is_free_name(const std::string& name) {
  return name_scope{std::string{python_keywords} += python_names}.take(as_identifier(name)) == name;
}

/// Returns a single value of JSON as Python writes it.
std::string python_value_of(const std::string& json) {
  return json == "true" ? "True" : json == "false" ? "False" : json == "null" ? "None" : json;
}

/// Whether the type has choices, and the description shows their values.
bool is_python_enum(const shape& type) {
  const auto is_single = [](const choice& c) { return nlohmann::json::parse(c.value_json).is_primitive(); };
  return !type.choices.empty() && std::ranges::all_of(type.choices, is_single);
}

class module_writer final : code_writer {
public:
  module_writer(const interface& engine, const protocol_id& protocol)
      : engine_(engine), protocol_(protocol), name_(classes_.take(class_name_of(protocol.name) + "Handlers")),
        client_name_(classes_.take(class_name_of(protocol.name) + "Client")) {}

  generated_code write() {
    // Other names come last, so that they take no handler's own name, and hide no type from later annotations.
    auto handlers = engine_.handlers;
    std::ranges::stable_partition(handlers, is_free_name, &handler::name);
    for (const auto& h : handlers)
      if (const auto added = add_handler(h); !added)
        code_.failures.push_back(literal_of(h.full_name) + ": " + added.error().detail);
    code_.text = std::format(
        R"(# The interface of a protocol. `hanse engine generate` has written it from an engine's description.

from __future__ import annotations

{}{}import typing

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
        records_.contains("@dataclasses") ? "import dataclasses\n" : "",
        records_.contains("(enum.") ? "import enum\n" : "", literal_of(to_string(protocol_)), records_, name_,
        handlers_, client_name_, client_name_, calls_);
    return std::move(code_);
  }

private:
  static name_scope new_scope() { return name_scope{std::string{python_keywords} += python_names}; }

  expected<std::string> type_of(const part& p, const std::string& hint) override {
    if (!p.literals.empty() && p.type->choices.empty()) // as release 0.10 describes them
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
    if (is_python_enum(type)) return enum_of(type);
    if (const auto single = singles.find(type.kind); single != singles.end()) return single->second;
    if (type.kind == shape::atom) return "typing.Literal[" + literal_of(type.name) + ']';
    if (type.kind == shape::record) return class_of(type, hint);
    if (type.kind == shape::variant) return union_of(type, hint);
    HANSE_TRY(const auto inside, types_of(type.parts, hint));
    if (type.kind == shape::map) return "dict[" + inside + ']';
    if (type.kind == shape::tuple) return "tuple[" + (inside.empty() ? "()" : inside) + ']';
    return "list[" + inside + ']'; // CAF's wrapper of an optional is a list of one value, too
  }

  /// An IntEnum and a StrEnum also take the members that a later version of the engine adds.
  std::string enum_of(const shape& type) {
    std::vector<std::string> values;
    for (const auto& c : type.choices) values.push_back(python_value_of(c.value_json));
    if (type.enum_name.empty()) return "typing.Literal[" + joined(values) + ']';
    const auto fingerprint = fingerprint_of(type);
    if (const auto known = written_.find(fingerprint); known != written_.end()) return known->second;
    const auto name = classes_.take(class_name_of(type.enum_name));
    const auto* base = type.is_flags                 ? "IntFlag"
                       : type.kind == shape::integer ? "IntEnum"
                       : type.kind == shape::text    ? "StrEnum"
                                                     : "Enum";
    records_ += std::format("\n\nclass {}(enum.{}):\n", name, base);
    name_scope members{std::string{python_keywords} + " mro name value"};
    for (const auto& [c, value] : std::views::zip(type.choices, values))
      records_ += std::format("    {} = {}\n", members.take(as_identifier(c.name)), value);
    return written_[fingerprint] = name;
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
  std::string default_of(const part& field, bool is_tuple) {
    if (field.fallback_json.empty()) return field.is_optional && field.is_nullable ? " = None" : "";
    const auto value = nlohmann::json::parse(field.fallback_json);
    const auto& type = *field.type;
    const bool is_member =
        type.is_flags || std::ranges::contains(type.choices, field.fallback_json, &choice::value_json);
    if (is_member && value.is_primitive() && is_python_enum(type) && !type.enum_name.empty())
      return std::format(" = {}({})", enum_of(type), python_value_of(field.fallback_json));
    if (!value.is_structured()) return " = " + python_value_of(field.fallback_json);
    if (type.kind == shape::binary) return R"( = b"")";
    const bool is_map = type.kind == shape::map;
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
    if (is_renamed && !type.is_by_position) {
      HANSE_CHECK(add_typed_dict(name, type));
      open_.erase(&type);
      return written_[fingerprint] = name;
    }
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

  /// The keys of a TypedDict can be any texts.
  expected<unit> add_typed_dict(const std::string& name, const shape& type) {
    std::string keys;
    for (const auto& field : type.parts) {
      HANSE_TRY(const auto declared, type_of(field, name));
      const auto quoted = literal_of(declared); // it may name a class that follows
      keys += std::format("    {}: {},\n", literal_of(field.name),
                          field.is_optional ? "typing.NotRequired[" + quoted + ']' : quoted);
    }
    records_ += std::format("\n\n{0} = typing.TypedDict(\"{0}\", {{\n{1}}})\n", name, keys);
    return ok();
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
      wanted[0] = std::tolower(wanted[0], std::locale::classic()); // or it might hide a class
      const auto name = scope.take(wanted);
      HANSE_TRY(const auto type, type_of(argument, h.name));
      parameters += std::format(", {}: {}{}", name, type, argument.is_optional ? " = _ABSENT" : "");
      (argument.is_optional ? omissible : values) += (argument.is_optional || !values.empty() ? ", " : "") + name;
    }
    if (!omissible.empty()) values += std::format("{}*_given({})", values.empty() ? "" : ", ", omissible.substr(2));
    if (!omissible.empty() && !std::exchange(has_absent_, true)) records_ += absent_code;
    if (h.rest) {
      HANSE_TRY(const auto type, type_of(part{"", h.rest, false, h.is_rest_nullable}, h.name));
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
    const bool is_method = !has_name || name_scope{python_keywords}.take(as_identifier(method)) == method;
    if (!is_method || !implemented_.insert(method).second)
      code_.notes.push_back(
          std::format("{} is no method of {}, because {}; to implement it, use {}", literal_of(h.full_name), name_,
                      is_method ? "another handler has the same name" : "Python cannot give a method its name",
                      is_method ? method : "__call__"));
    else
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
