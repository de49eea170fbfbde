// Writes the structs of an interface, and the class that declares its methods. If a handler cannot be a method, the
// header also gets a typed actor, which can have any handler.
//
// A C++ engine picks its handler by the names of the arguments' types, without namespaces. So the header gives each
// argument the name that it has at the described engine.
#include "hanse/cli/contracts/generated_code.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <format>
#include <locale>
#include <map>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app::contract {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view cpp_keywords =
    "alignas alignof and and_eq asm auto bitand bitor bool break case catch char char8_t char16_t char32_t class compl "
    "concept const consteval constexpr constinit const_cast continue co_await co_return co_yield decltype default "
    "delete do double dynamic_cast else enum explicit export extern false float for friend goto if inline int long "
    "mutable namespace new noexcept not not_eq nullptr operator or or_eq private protected public register "
    "reinterpret_cast requires return short signed sizeof static static_assert static_cast struct switch template this "
    "thread_local throw true try typedef typeid typename union unsigned using virtual void volatile wchar_t while xor "
    "xor_eq contract_assert typeof EOF NULL assert errno linux stderr stdin stdout unix inspect caf std hanse";

constexpr std::size_t methods_max = 85;

error no_cpp_type(const std::string& why) {
  return {errc::bad_type, why};
}

error cannot_name(const std::string& original) {
  return no_cpp_type("the header cannot give a type the name " + literal_of(original) +
                     "; at the engine, put that type into a struct with a name of its own");
}

/// The name of a method or a field travels without a final "_". So a keyword can have one, and `from_` needs another.
std::string spelt(const std::string& name) {
  return name.ends_with('_') ? name + '_' : name;
}

/// Returns the name of a method, a field or a parameter. A name in capitals may be a macro, and Hanse's own macros
/// declare members that begin with "hanse_".
std::string member_name_of(std::string_view original) {
  const auto name = as_identifier(original);
  const bool may_be_macro = name.size() > 2 && std::ranges::none_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
  return may_be_macro || name.starts_with("hanse_") ? name + '_' : spelt(name);
}

/// Whether HANSE_ENUM can express the type. It would refuse combined flags.
bool is_cpp_enum(const shape& type) {
  const auto fits = [&type](const choice& c) {
    const auto value = nlohmann::json::parse(c.value_json);
    if (type.kind == shape::text) return value.is_string();
    return value.is_number_integer() &&
           (type.name == "uint64" || !value.is_number_unsigned() || value.get<std::uint64_t>() <= INT64_MAX);
  };
  const bool has_kind = type.kind == shape::text || type.kind == shape::integer;
  return has_kind && !type.is_flags && !type.choices.empty() && std::ranges::all_of(type.choices, fits);
}

bool travels_as(const std::string& own, const std::string& name) {
  return own == name + '_' || (own == name && !own.ends_with('_'));
}

/// Splits "a,b<c,d>" into "a" and "b<c,d>".
std::vector<std::string> split_type_names(std::string_view names) {
  std::vector<std::string> all(1);
  int depth = 0;
  for (const char c : names) {
    depth += (c == '<') - (c == '>');
    if (c == ',' && depth == 0)
      all.emplace_back();
    else if (c != ' ')
      all.back() += c;
  }
  return all;
}

class header_writer final : code_writer {
public:
  header_writer(const interface& engine, const protocol_id& protocol)
      : engine_(engine), protocol_(literal_of(to_string(protocol))), space_(namespace_of(engine, protocol)),
        prefix_(space_.empty() ? "::" : "::" + space_ + "::"),
        class_(names_.take(as_identifier(protocol.name) + "_interface")),
        actor_(names_.take(as_identifier(protocol.name) + "_actor")) {}

  generated_code write() {
    for (const auto& h : engine_.handlers)
      if (const auto added = add_handler(h); !added)
        code_.failures.push_back(literal_of(h.full_name) + ": " + added.error().detail);
    if (signatures_.empty()) return code_;
    body_ += inspects_; // all structs are complete here
    if (!methods_.empty())
      body_ += std::format("\nstruct {} {{\n  static constexpr auto protocol = {};\n\n{}  HANSE_METHODS({})\n}};\n",
                           class_, protocol_, declarations_, joined(methods_));
    if (!code_.notes.empty())
      body_ += std::format("\nusing {} = caf::typed_actor<\n    {}>;\n", actor_, joined(signatures_, ",\n    "));
    auto& text = code_.text;
    text = "// The interface of a protocol. `hanse engine generate` has written it from an engine's description.\n"
           "#pragma once\n\n#include <hanse/engine.hpp>\n\n";
    for (const auto& header : headers_) text += std::format("#include <{}>\n", header);
    text += space_.empty() ? body_ : std::format("\nnamespace {0} {{\n{1}\n}} // namespace {0}\n", space_, body_);
    if (!code_.notes.empty()) text += std::format("\nHANSE_PROTOCOL({}{}, {})\n", prefix_, actor_, protocol_);
    return code_;
  }

private:
  /// The alternatives of a variant travel with their namespaces, so the header takes that of the engine's structs.
  static std::string namespace_of(const interface& engine, const protocol_id& protocol) {
    const auto is_word = [](auto word) { return is_identifier(std::string_view{word}); };
    for (const auto& type : engine.shapes)
      for (const auto& p : type.kind == shape::variant && engine.is_cpp ? type.parts : std::vector<part>{})
        if ((p.type->kind == shape::record || is_cpp_enum(*p.type)) &&
            std::ranges::all_of(std::views::split(p.name, "::"sv), is_word))
          return p.name.contains("::") ? p.name.substr(0, p.name.rfind("::")) : "";
    return name_scope{cpp_keywords}.take(as_identifier(protocol.name));
  }

  std::string standard(const std::string& name, const std::string& inside) {
    headers_.insert(name == "pair" ? "utility" : name);
    return std::format("std::{}<{}>", name, inside);
  }

  expected<std::string> type_of(const part& p, const std::string& hint) override {
    HANSE_TRY(const auto type, type_of(*p.type, is_cpp_enum(*p.type) && !p.name.empty() ? p.name : hint));
    return p.is_nullable ? "hanse::nullable<" + type + '>' : type;
  }

  expected<std::string> type_of(const shape& type, const std::string& hint) {
    if (is_cpp_enum(type)) return enum_of(type, hint);
    switch (type.kind) {
    case shape::boolean:
    case shape::real:
      return type.name;
    case shape::integer:
      return "std::" + type.name + "_t";
    case shape::text:
      return std::string{"std::string"};
    case shape::binary:
      return std::string{"caf::byte_buffer"};
    case shape::identity:
      return std::string{"hanse::identity"};
    case shape::atom:
      if (type.name.contains(':')) return no_cpp_type("C++ would take the colon in its name for that of a namespace");
      return "hanse::atom<" + literal_of(spelt(type.name)) + '>';
    case shape::record:
      return struct_of(type, hint);
    case shape::variant:
      return variant_of(type.parts);
    case shape::wrapper:
      return type_of_field(type.parts[0], hint);
    case shape::list:
    case shape::map:
    case shape::tuple: {
      const auto before = std::exchange(is_in_container_, is_in_container_ || type.kind != shape::tuple);
      HANSE_TRY(const auto inside, types_of(type.parts, hint));
      is_in_container_ = before;
      return standard(type.kind == shape::list ? "vector" : type.kind == shape::map ? "map" : "tuple", inside);
    }
    case shape::any:
      if (!engine_.is_cpp)
        return no_cpp_type("C++ needs a declared type for each parameter, field and result, also `-> None`");
      break;
    case shape::opaque:
      break;
    }
    return no_cpp_type("the description does not tell the C++ type of a " + literal_of(type.name));
  }

  expected<std::string> type_of_field(const part& field, const std::string& hint) {
    HANSE_TRY(const auto type, type_of(*field.type, hint));
    return field.is_nullable || (field.is_optional && field.fallback_json.empty()) ? standard("optional", type) : type;
  }

  expected<std::string> variant_of(const std::vector<part>& alternatives) {
    if (!engine_.is_cpp) return no_cpp_type("a union of Python travels without the name of its type, which C++ needs");
    std::vector<std::string> types;
    for (const auto& p : alternatives) {
      HANSE_TRY(const auto own, type_named(*p.type, p.name));
      if (own.contains('<') || (own != p.name && own != "::" + p.name && own != "std::" + p.name))
        return cannot_name(p.name);
      types.push_back(own);
    }
    return standard("variant", joined(types));
  }

  static std::string expression_of(const std::string& value_json, const std::string& type) {
    const auto value = nlohmann::json::parse(value_json);
    if (value.is_structured()) return type + "{}";
    if (value.is_string()) return "std::string{" + value_json + '}';
    if (value.is_number_unsigned() && value > INT64_MAX) return value_json + 'U';
    return value == INT64_MIN && value.is_number_integer() ? "INT64_MIN" : value_json;
  }

  std::string value_of(const part& field, const std::string& type) const {
    if (!is_cpp_enum(*field.type)) return expression_of(field.fallback_json, type);
    for (const auto& [c, name] : std::views::zip(field.type->choices, enumerators_of(*field.type)))
      if (c.value_json == field.fallback_json) return type + "::" + name;
    return type + "{}";
  }

  /// Python writes the members of an enum in capitals, as C++ does its macros.
  std::vector<std::string> enumerators_of(const shape& type) const {
    name_scope scope{cpp_keywords};
    std::vector<std::string> names;
    for (const auto& c : type.choices) {
      const auto value = nlohmann::json::parse(c.value_json);
      auto name = as_identifier(!c.name.empty() ? c.name : value.is_string() ? value.get<std::string>() : c.value_json);
      if (!engine_.is_cpp)
        for (char& letter : name) letter = std::tolower(letter, std::locale::classic());
      names.push_back(scope.take(name));
    }
    return names;
  }

  std::string enum_of(const shape& type, const std::string& hint) {
    const auto key = fingerprint_of(type);
    if (const auto known = written_.find(key); known != written_.end()) return known->second;
    const auto name = names_.take(as_identifier(type.enum_name.empty() ? hint : type.enum_name));
    const auto enumerators = enumerators_of(type);
    const bool is_text = type.kind == shape::text;
    std::vector<std::string> declared, texts;
    for (const auto& [c, enumerator] : std::views::zip(type.choices, enumerators)) {
      declared.push_back(is_text ? enumerator : enumerator + " = " + expression_of(c.value_json, name));
      texts.push_back(c.value_json);
    }
    body_ += std::format("\nenum class {0}{1} {{ {2} }};\nHANSE_ENUM({0}, {3})\n", name,
                         is_text ? "" : " : std::" + type.name + "_t", joined(declared), joined(enumerators));
    if (is_text) body_ += std::format("HANSE_ENUM_TEXTS({}, {})\n", name, joined(texts));
    return written_[key] = prefix_ + name;
  }

  expected<std::string> struct_of(const shape& type, const std::string& hint) {
    if (type.is_incomplete || type.parts.empty())
      return no_cpp_type("the description shows no fields of " + literal_of(type.name));
    if (const auto open = std::ranges::find(open_, &type, &open_struct::type); open != open_.end()) {
      if (!is_in_container_) return no_cpp_type(literal_of(type.name) + " contains itself outside of a list");
      if (&type != open_.back().type) {
        body_ += std::format("\nstruct {};\n", open->name);
        open_.back().has_incomplete_field = true;
      }
      return prefix_ + open->name;
    }
    const auto key = engine_.is_cpp && type.name != "anonymous" ? type.name : fingerprint_of(type);
    if (const auto known = written_.find(key); known != written_.end()) return known->second;
    const auto name = names_.take(as_identifier(type.name == "anonymous" ? hint : type.name));
    open_.push_back({&type, name});
    const auto was_in_container = std::exchange(is_in_container_, false);
    name_scope members{cpp_keywords};
    members.take(name);
    std::string declarations, inspected;
    std::vector<std::string> required, optional;
    bool needs_inspect = false; // lists cannot rename a field, or require one after a default
    for (const auto& field : type.parts) {
      HANSE_TRY(const auto declared, type_of_field(field, field.name));
      const auto member = members.take(member_name_of(field.name));
      const bool has_fallback = !field.is_nullable && !field.fallback_json.empty();
      const auto value = has_fallback ? value_of(field, declared) : "{}";
      const bool is_incomplete = std::exchange(open_.back().has_incomplete_field, false); // Clang cannot initialise it
      declarations += std::format("  {} {}{};\n", declared, member, is_incomplete ? "" : " = " + value);
      inspected += std::format("f.field({}, x.{}){},\n      ", literal_of(field.name), member,
                               has_fallback ? std::format(".fallback(decltype(x.{})({}))", member, value) : "");
      (has_fallback || !optional.empty() ? optional : required).push_back(member);
      needs_inspect |= !travels_as(member, field.name);
      needs_inspect |= !optional.empty() && !field.is_optional && !field.is_nullable;
    }
    const auto unknown = required.emplace_back(members.take("unknown"));
    auto lists = std::format("  HANSE_FIELDS({})\n", joined(required));
    if (!optional.empty()) lists += std::format("  HANSE_OPTIONAL_FIELDS({})\n", joined(optional));
    if (needs_inspect)
      lists = own_inspect(name, unknown,
                          std::format("f.object(x).fields(\n      {0}f.field(\"{1}\", x.{1}))", inspected, unknown));
    open_.pop_back();
    is_in_container_ = was_in_container;
    return add_struct(key, name, std::format("{}  hanse::unknown_fields {} = {{}};\n{}", declarations, unknown, lists));
  }

  std::string add_struct(const std::string& key, const std::string& name, const std::string& members) {
    body_ += std::format("\nstruct {0} {{\n{1}\n  bool operator==(const {0}&) const = default;\n}};\n", name, members);
    return written_[key] = prefix_ + name;
  }

  /// Lets a struct travel as `how` says. Returns a list of fields, without which the struct would have no type id.
  std::string own_inspect(const std::string& name, const std::string& any_field, const std::string& how) {
    inspects_ += std::format("\nbool inspect(auto& f, {}& x) {{\n  return {};\n}}\n", name, how);
    return std::format("  HANSE_FIELDS({}) // `inspect` below says what travels\n", any_field);
  }

  /// Returns a type that has the name `original`, apart from namespaces.
  expected<std::string> type_named(const shape& type, const std::string& original) {
    static const std::set<std::string> of_libraries{"caf::timespan", "caf::timestamp", "caf::actor", "hanse::digest"};
    if (of_libraries.contains(original)) return original;
    if (original.contains('<')) return template_named(type, original);
    const auto name = as_identifier(original);
    HANSE_TRY(const auto own, type_of(type, name));
    if (type.kind == shape::atom ? name == as_identifier(type.name + "_atom")
                                 : name == as_identifier(own) && !own.contains('<'))
      return own;

    // An alias, or an enum with its own `inspect`, becomes a struct that travels as its only member.
    if (const auto known = written_.find(name + '=' + own); known != written_.end()) return known->second;
    if (names_.take(name) != name) return cannot_name(original);
    const auto members = std::format("  {} value = {{}};\n", own) + own_inspect(name, "value", "f.apply(x.value)");
    return add_struct(name + '=' + own, name, members);
  }

  expected<std::string> template_named(const shape& type, const std::string& original) {
    static const std::set<std::string> containers{"deque", "list",          "map",           "optional", "pair",
                                                  "set",   "unordered_map", "unordered_set", "tuple",    "vector"};
    const auto name = as_identifier(original);
    const auto open = original.find('<') + 1;
    const auto inner = split_type_names(original.substr(open, original.size() - open - 1));
    if (name == "nullable") {
      HANSE_TRY(const auto value, type_named(type, inner[0]));
      return "hanse::nullable<" + value + '>';
    }
    if (name == "vector" && type.kind == shape::binary)
      return standard(name, as_identifier(inner[0]) == "byte" ? "std::byte" : "std::uint8_t");
    if (name == "array" && type.kind == shape::tuple && !type.parts.empty()) {
      HANSE_TRY(const auto item, type_named(*type.parts[0].type, inner[0]));
      return standard(name, std::format("{}, {}", item, type.parts.size()));
    }
    if (name == "variant" && type.kind == shape::wrapper) { // a description sorts the alternatives
      auto alternatives = type.parts[0].type->parts;
      std::ranges::stable_sort(alternatives, {}, [&](const part& p) {
        return std::ranges::find(inner, as_identifier(p.name), as_identifier);
      });
      return variant_of(alternatives);
    }
    if (!containers.contains(name) || type.kind == shape::record || type.parts.size() != inner.size())
      return cannot_name(original);
    std::vector<std::string> types;
    for (const auto& [p, wanted] : std::views::zip(type.parts, inner)) {
      HANSE_TRY(types.emplace_back(), type_named(*p.type, wanted));
    }
    const bool has_keys = name.ends_with("set") || name.ends_with("map");
    // Our structs have no order and no hash.
    if (has_keys && types[0].starts_with("::") && !is_cpp_enum(*type.parts[0].type)) return cannot_name(original);
    return standard(name, joined(types));
  }

  expected<unit> add_handler(const handler& h) {
    open_.clear();
    is_in_container_ = false;
    auto originals = split_type_names(h.full_name);
    originals.resize(h.arguments.size());
    std::vector<std::string> arguments, results;
    for (const auto& [p, original] : std::views::zip(h.arguments, originals)) {
      HANSE_TRY(arguments.emplace_back(),
                engine_.is_cpp ? type_named(*p.type, original) : type_of(p, h.name + "_argument"));
    }
    for (const auto& result : h.results) {
      HANSE_TRY(results.emplace_back(), type_of(result, h.name + "_result"));
    }
    if (h.rest) return no_cpp_type("C++ has no handler with any number of arguments; at the engine, take a list");
    if (arguments.empty()) return no_cpp_type("a handler of CAF needs an argument");
    const auto note = [&](std::string_view why) {
      code_.notes.push_back(
          std::format("{} {}; for that, use the typed actor {}", literal_of(h.full_name), why, actor_));
    };
    const auto method = name_scope{std::format("{} protocol {}", cpp_keywords, class_)}.take(member_name_of(h.name));
    if (!arguments[0].starts_with("hanse::atom<"))
      note("is no method, because it begins with no atom");
    else if (!travels_as(method, h.name))
      note("is no method, because C++ cannot give a method its name");
    else if (std::ranges::contains(methods_, method))
      note("is no method, because another handler has the same name");
    else if (methods_.size() == methods_max)
      note("is no method, because HANSE_METHODS takes no more");
    else
      add_method(method, h, arguments, results);
    add_signature(arguments, results);
    if (h.arguments.back().is_optional) note("has arguments that a caller may leave out, but a method needs them all");
    while (arguments.size() > 1 && h.arguments[arguments.size() - 1].is_optional) {
      arguments.pop_back();
      add_signature(arguments, results);
    }
    return ok();
  }

  void add_method(const std::string& name, const handler& h, std::vector<std::string> arguments,
                  const std::vector<std::string>& results) {
    name_scope parameters{cpp_keywords};
    for (auto&& [declared, p] : std::views::zip(arguments, h.arguments))
      if (!p.name.empty()) declared += ' ' + parameters.take(member_name_of(p.name));
    arguments.erase(arguments.begin());
    auto result = results.empty() ? "void" : joined(results);
    if (results.size() > 1 || result.starts_with("std::tuple<")) result = standard("tuple", result);
    declarations_ += std::format("  {} {}({});\n", result, name, joined(arguments));
    methods_.push_back(name);
  }

  void add_signature(const std::vector<std::string>& arguments, const std::vector<std::string>& results) {
    const auto in_message = [](std::vector<std::string> types) {
      for (auto& type : types)
        if (type.contains('<') && !type.starts_with("hanse::atom<")) type = "hanse::boxed<" + type + '>';
      return types.empty() ? "void" : joined(types);
    };
    signatures_.push_back(std::format("caf::result<{}>({})", in_message(results), in_message(arguments)));
  }

  struct open_struct {
    const shape* type;
    std::string name;
    bool has_incomplete_field = false; ///< the present field has a struct from further out
  };

  const interface& engine_;
  name_scope names_{cpp_keywords};
  const std::string protocol_, space_, prefix_, class_, actor_;
  std::vector<open_struct> open_;              ///< whose fields are being written, outermost first
  bool is_in_container_ = false;               ///< the next type may be incomplete
  std::map<std::string, std::string> written_; ///< the other structs
  std::set<std::string> headers_{"cstdint", "string"};
  std::vector<std::string> methods_, signatures_;
  std::string body_, inspects_, declarations_;
  generated_code code_;
};

} // namespace

generated_code cpp_header(const interface& engine, const protocol_id& protocol) {
  return header_writer{engine, protocol}.write();
}

} // namespace hanse::app::contract
