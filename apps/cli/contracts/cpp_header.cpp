// Writes the structs, their type ids and the typed actor of an interface.
//
// A C++ engine picks its handler by the names of the arguments' types, without namespaces. So the header gives each
// argument the name that it has at the described engine.
#include "hanse/cli/contracts/generated_code.hpp"

#include "hanse/crypto/hash.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <format>
#include <map>
#include <nlohmann/json.hpp>
#include <ranges>

namespace hanse::app::contract {
namespace {

constexpr std::string_view cpp_keywords =
    "alignas alignof and and_eq asm auto bitand bitor bool break case catch char char8_t char16_t char32_t class compl "
    "concept const consteval constexpr constinit const_cast continue co_await co_return co_yield decltype default "
    "delete do double dynamic_cast else enum explicit export extern false float for friend goto if inline int long "
    "mutable namespace new noexcept not not_eq nullptr operator or or_eq private protected public register "
    "reinterpret_cast requires return short signed sizeof static static_assert static_cast struct switch template this "
    "thread_local throw true try typedef typeid typename union unsigned using virtual void volatile wchar_t while xor "
    "xor_eq EOF NULL assert errno linux stderr stdin stdout unix inspect caf std hanse";

/// Each header has a block of type ids of its own. Its place follows from the protocol's name.
constexpr unsigned first_block_id = 10'000, block_ids = 256, block_places = 200;

error no_cpp_type(const std::string& why) {
  return {errc::bad_type, why};
}

/// Splits "a,b<c,d>" into "a" and "b<c,d>".
std::vector<std::string> split_type_names(std::string_view names) {
  std::vector<std::string> all(1);
  int depth = 0;
  for (const char c : names) {
    depth += (c == '<') - (c == '>');
    if (c == ',' && depth == 0)
      all.emplace_back();
    else
      all.back() += c;
  }
  return all;
}

class header_writer final : code_writer {
public:
  header_writer(const interface& engine, const protocol_id& protocol)
      : engine_(engine), protocol_(protocol), space_(name_scope{cpp_keywords}.take(namespace_of(engine, protocol))),
        block_(as_identifier(protocol.name) + "_types"), actor_(names_.take(as_identifier(protocol.name) + "_actor")) {}

  generated_code write() {
    generated_code code;
    std::vector<std::string> signatures;
    for (const auto& h : engine_.handlers) {
      open_.clear();
      if (const auto added = add_signatures(h, signatures); !added)
        code.left_out.push_back(literal_of(h.full_name) + ": " + added.error().detail);
    }
    if (signatures.empty()) return code;
    const auto hash = blake2b_256({as_byte_view(protocol_.name)});
    const auto first_id = first_block_id + block_ids * (std::to_integer<unsigned>(hash.bytes[0]) % block_places);
    code.text = std::format(
        R"(// The interface of a protocol. `hanse engine generate` has written it from an engine's description.
#pragma once

#include <hanse/engine.hpp>

{}
namespace {} {{
{}
}} // namespace {}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-const-variable" // CAF defines a constant for each atom, which only callers use
CAF_BEGIN_TYPE_ID_BLOCK({}, {}) // change this number if another block has the same ids
{}CAF_END_TYPE_ID_BLOCK({})
#pragma GCC diagnostic pop

namespace {} {{

using {} = caf::typed_actor<
    {}>;

}} // namespace {}

HANSE_PROTOCOL({}::{}, {})
)",
        includes(), space_, definitions_, space_, block_, first_id, type_ids_, block_, space_, actor_,
        joined(signatures, ",\n    "), space_, space_, actor_, literal_of(to_string(protocol_)));
    return code;
  }

private:
  /// The alternatives of a variant travel with their namespaces, so the header takes that of the engine's structs.
  static std::string namespace_of(const interface& engine, const protocol_id& protocol) {
    for (const auto& type : engine.shapes)
      for (const auto& alternative : type.kind == shape::variant && engine.is_cpp ? type.parts : std::vector<part>{})
        if (const auto space = alternative.name.substr(0, alternative.name.rfind("::"));
            alternative.type->kind == shape::record && space != alternative.name && is_identifier(space))
          return space;
    return as_identifier(protocol.name);
  }

  std::string includes() const {
    std::string lines;
    for (const auto& header : headers_) lines += std::format("#include <{}>\n", header);
    return lines;
  }

  std::string standard(const std::string& name, const std::string& inside) {
    headers_.insert(name);
    return std::format("std::{}<{}>", name, inside);
  }

  expected<std::string> type_of(const part& p, const std::string& hint) override {
    HANSE_TRY(const auto type, type_of(*p.type, hint));
    return p.is_nullable ? "hanse::nullable<" + type + '>' : type;
  }

  expected<std::string> type_of(const shape& type, const std::string& hint) {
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
      return atom_of(type.name);
    case shape::record:
      return struct_of(type, hint);
    case shape::variant:
      return variant_of(type);
    case shape::wrapper:
      return type_of_field(type.parts[0], hint);
    case shape::list:
    case shape::map:
    case shape::tuple: {
      const auto before = std::exchange(complete_from_, type.kind == shape::tuple ? complete_from_ : open_.size());
      const auto inside = types_of(type.parts, hint);
      complete_from_ = before;
      if (!inside) return inside.error();
      return standard(type.kind == shape::list ? "vector" : type.kind == shape::map ? "map" : "tuple", *inside);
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

  expected<std::string> atom_of(const std::string& name) {
    if (!is_identifier(name)) return no_cpp_type("the name " + literal_of(name) + " is no identifier");
    if (atoms_.insert(name).second) type_ids_ += std::format("CAF_ADD_ATOM({}, {}, {}_atom)\n", block_, space_, name);
    return std::format("{}::{}_atom", space_, name);
  }

  expected<std::string> variant_of(const shape& type) {
    if (!engine_.is_cpp) return no_cpp_type("a union of Python travels without the name of its type, which C++ needs");
    std::vector<std::string> types;
    for (const auto& alternative : type.parts) {
      HANSE_TRY(const auto own, type_of(*alternative.type, alternative.name));
      if (own != alternative.name && own != "std::" + alternative.name)
        return no_cpp_type("a variant has the alternative " + literal_of(alternative.name) +
                           ", which this header cannot name so");
      if (alternative.type->kind == shape::record) add_type_id(own);
      types.push_back(own);
    }
    return standard("variant", joined(types, ", "));
  }

  static std::string value_of(const part& field, const std::string& type) {
    const auto value = nlohmann::json::parse(field.fallback_json);
    if (value.is_structured()) return type + "{}";
    if (value.is_string()) return "std::string{" + field.fallback_json + '}';
    if (value.is_number_unsigned() && value > INT64_MAX) return field.fallback_json + 'U';
    return value == INT64_MIN && value.is_number_integer() ? "INT64_MIN" : field.fallback_json;
  }

  expected<std::string> struct_of(const shape& type, const std::string& hint) {
    if (type.is_incomplete || type.parts.empty())
      return no_cpp_type("the description shows no fields of " + literal_of(type.name));
    if (const auto open = std::ranges::find(open_, &type, &open_struct::type); open != open_.end()) {
      if (static_cast<std::size_t>(open - open_.begin()) >= complete_from_)
        return no_cpp_type(literal_of(type.name) + " contains itself outside of a list");
      if (&type != open_.back().type) definitions_ += std::format("\nstruct {};\n", open->name);
      return space_ + "::" + open->name;
    }
    const auto fingerprint = fingerprint_of(type);
    if (const auto known = written_.find(fingerprint); known != written_.end()) return known->second;
    const auto name = names_.take(as_identifier(type.name == "anonymous" ? hint : type.name));
    open_.push_back({&type, name});
    name_scope members{cpp_keywords};
    members.take(name);
    std::string declarations, fields;
    for (const auto& field : type.parts) {
      HANSE_TRY(const auto declared, type_of_field(field, field.name));
      const auto member = members.take(as_identifier(field.name));
      const bool has_fallback = !field.is_nullable && !field.fallback_json.empty();
      const auto value = has_fallback ? value_of(field, declared) : "{}";
      declarations += std::format("  {} {} = {};\n", declared, member, value);
      fields += std::format("f.field({}, x.{}){},\n      ", literal_of(field.name), member,
                            has_fallback ? std::format(".fallback(decltype(x.{})({}))", member, value) : "");
    }
    open_.pop_back();
    definitions_ += std::format(R"(
struct {0} {{
{1}  hanse::unknown_fields {2} = {{}};

  bool operator==(const {0}&) const = default;
}};

template <class Inspector>
bool inspect(Inspector& f, {4}::{0}& x) {{
  return f.object(x).fields(
      {3}f.field("{2}", x.{2}));
}}
)",
                                name, declarations, members.take("unknown"), fields, space_);
    return written_[fingerprint] = space_ + "::" + name;
  }

  void add_type_id(const std::string& type) {
    if (registered_.insert(type).second) type_ids_ += std::format("CAF_ADD_TYPE_ID({}, ({}))\n", block_, type);
  }

  /// Returns a struct with one member `value`, which travels as that value alone.
  std::string wrapped(const std::string& wanted, const std::string& head, const std::string& inner) {
    const auto [known, is_new] = wrappers_.try_emplace({wanted, inner});
    if (!is_new) return known->second;
    const auto name = names_.take(wanted);
    definitions_ += std::format(R"(
{1}struct {0} {{
  {2} value = {{}};
}};

template <class Inspector{3}>
bool inspect(Inspector& f, {0}{4}& x) {{
  return f.apply(x.value);
}}
)",
                                name, head, inner, head.empty() ? "" : ", class... Ts", head.empty() ? "" : "<Ts...>");
    return known->second = space_ + "::" + name;
  }

  /// Returns the type of an argument or a result, which needs a type id. `original` is its name at a C++ engine.
  expected<std::string> type_of_value(const part& p, const std::string& hint, const std::string& original) {
    static const std::set<std::string> of_libraries{"caf::timespan", "caf::timestamp", "caf::actor", "hanse::digest"};
    static const std::set<std::string> containers{"deque", "list", "set", "unordered_map", "unordered_set"};
    if (of_libraries.contains(original)) return original;
    HANSE_TRY(auto type, type_of(p, hint));
    if (p.type->kind == shape::atom) return type;
    const auto wanted = as_identifier(original);
    if (!original.empty() && wanted != as_identifier(type)) {
      const auto inside = type.substr(type.find('<') + 1);
      if (original.contains('<') && containers.contains(wanted) && type.contains('<'))
        type = standard(wanted, inside.substr(0, inside.size() - 1));
      else if (!original.contains('<') && p.type->kind != shape::record) // an enum, or an alias
        type = wrapped(wanted, "", type);
    }
    // A type can have only one id in a program, so a header must not register one that another header could have, too.
    if (const auto open = type.find('<'); open != type.npos && !type.contains(space_ + "::"))
      type = wrapped(as_identifier(type), "template <class... Ts>\n", type.substr(0, open) + "<Ts...>") +
             type.substr(open);
    if (type.contains(space_ + "::")) add_type_id(type);
    return type;
  }

  /// A handler whose last arguments have defaults gets a signature for each number of arguments.
  expected<unit> add_signatures(const handler& h, std::vector<std::string>& signatures) {
    auto originals = engine_.is_cpp ? split_type_names(h.full_name) : std::vector<std::string>{};
    originals.resize(h.arguments.size());
    std::vector<std::string> arguments, results;
    for (const auto& [argument, original] : std::views::zip(h.arguments, originals)) {
      HANSE_TRY(arguments.emplace_back(), type_of_value(argument, h.name + "_argument", original));
    }
    for (const auto& result : h.results) {
      HANSE_TRY(results.emplace_back(), type_of_value(result, h.name + "_result", ""));
    }
    if (arguments.empty()) return no_cpp_type("a handler of CAF needs an argument");
    for (bool is_next = true; is_next; arguments.pop_back()) {
      signatures.push_back(std::format("caf::result<{}>({})", results.empty() ? "void" : joined(results, ", "),
                                       joined(arguments, ", ")));
      is_next = arguments.size() > 1 && h.arguments[arguments.size() - 1].is_optional;
    }
    return ok();
  }

  struct open_struct {
    const shape* type;
    std::string name;
  };

  const interface& engine_;
  const protocol_id& protocol_;
  name_scope names_{cpp_keywords};
  const std::string space_, block_, actor_;
  std::vector<open_struct> open_; ///< whose fields are being written, outermost first
  std::size_t complete_from_ = 0; ///< those before this one have a container between them and the next type
  std::map<std::string, std::string> written_; ///< the other structs, by their fingerprints
  std::map<std::pair<std::string, std::string>, std::string> wrappers_;
  std::set<std::string> atoms_, registered_, headers_{"cstdint", "string"};
  std::string definitions_, type_ids_;
};

} // namespace

generated_code cpp_header(const interface& engine, const protocol_id& protocol) {
  return header_writer{engine, protocol}.write();
}

} // namespace hanse::app::contract
