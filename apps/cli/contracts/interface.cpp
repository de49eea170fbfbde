#include "hanse/cli/contracts/interface.hpp"

#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"

#include <algorithm>
#include <format>
#include <map>
#include <nlohmann/json.hpp>

namespace hanse::app::contract {
namespace {

using nlohmann::json;

constexpr std::size_t description_levels_max = 256;

/// Returns "job" for "work::job,int32_t", as the rules for handlers do.
std::string first_type_in(std::string name) {
  name = name.substr(0, name.find_first_of(",<"));
  return name.substr(name.rfind(':') + 1);
}

/// Throws for a description that has another form.
class description_reader {
public:
  explicit description_reader(interface& to) : to_(to) {}

  handler handler_of(const json& from) {
    find_enums(from);
    handler made{.name = {},
                 .full_name = from.at("name"),
                 .key = from.value("key", ""),
                 .text = from.value("text", ""),
                 .arguments = parts_of(from.at("arguments")),
                 .results = parts_of(from.at("results"))};
    const bool has_atom = !made.arguments.empty() && made.arguments[0].type->kind == shape::atom;
    made.results_vary = from.value("results_vary", false);
    made.has_rule = from.value("has_rule", false);
    made.shows_choices = from.contains("enums");
    made.result_names = from.value("result_names", made.result_names);
    made.is_rest_nullable = from.value("nullable_rest", false);
    for (const std::size_t i : from.value("nullable_arguments", json::array())) made.arguments.at(i).is_nullable = true;
    for (const std::size_t i : from.value("nullable_results", json::array())) made.results.at(i).is_nullable = true;
    made.name = has_atom ? made.arguments[0].type->name : first_type_in(made.full_name);
    if (from.contains("rest")) made.rest = shape_of(from.at("rest"));
    const auto defaults = std::min(from.value("defaults", std::size_t{0}), made.arguments.size());
    for (auto& argument : std::span{made.arguments}.last(defaults)) argument.is_optional = true;
    name_parameters(made, from.value("parameters", json{}));
    return made;
  }

  handler state_of(const json& from) {
    find_enums(from);
    handler made{};
    made.full_name = from.at("name");
    made.arguments = {{"", shape_of(from.at("type")), false, from.value("nullable", false)}};
    made.shows_choices = from.contains("enums");
    return made;
  }

private:
  static std::invalid_argument unknown_type(const json& type) {
    return std::invalid_argument{
        std::format("the type {:.200} is unknown; use the release that wrote it", type.dump())};
  }

  void find_enums(const json& entry) {
    if (!entry.contains("enums")) return;
    for (const auto& [pointer, described] : entry.at("enums").items())
      enums_[&entry.at(json::json_pointer{pointer})] = &described;
  }

  static void read_enum(shape& to, const json& described) {
    to.enum_name = described.value("enum", "");
    to.is_flags = described.value("flags", false);
    const auto names = described.value("names", std::vector<std::string>{});
    for (const json& value : described.at("values"))
      to.choices.push_back({names.empty() ? "" : names.at(to.choices.size()), value.dump()});
  }

  static void name_parameters(handler& h, const json& names) {
    h.has_names = names.is_array() && names.size() == h.parameters(false).size();
    std::size_t position = 0;
    for (auto& argument : h.arguments)
      if (h.has_names && argument.type->kind != shape::atom) argument.name = names.at(position++);
  }

  std::vector<part> parts_of(const json& types) {
    std::vector<part> parts;
    for (const auto& type : types.get_ref<const json::array_t&>()) parts.push_back({"", shape_of(type)});
    return parts;
  }

  const shape* shape_of(const json& type) {
    if (type.contains("struct") && !type.contains("fields")) // a struct inside of itself
      for (auto outer = around_.rbegin(); outer != around_.rend(); ++outer)
        if (type.at("struct") == (*outer)->name) return *outer;
    auto& made = to_.shapes.emplace_back();
    if (type.is_string()) {
      read_single(made, type);
      if (const auto found = enums_.find(&type); found != enums_.end()) read_enum(made, *found->second);
    } else if (type.contains("atom")) {
      made = {shape::atom, type.at("atom")};
    } else if (type.contains("list")) {
      made = {shape::list, "", {{"", shape_of(type.at("list")), false, type.value("nullable", false)}}};
    } else if (type.contains("map")) {
      made = {shape::map,
              "",
              {{"", shape_of(type.at("map").at(0))},
               {"", shape_of(type.at("map").at(1)), false, type.value("nullable", false)}}};
    } else if (type.contains("tuple")) {
      made = {shape::tuple, "", parts_of(type.at("tuple"))};
      for (const std::size_t i : type.value("nullable_items", json::array())) made.parts.at(i).is_nullable = true;
    } else if (type.contains("variant")) {
      made.kind = shape::variant;
      for (const auto& [name, inner] : type.at("variant").items()) made.parts.push_back({name, shape_of(inner)});
    } else if (type.contains("fields")) {
      read_record(made, type);
    } else {
      throw unknown_type(type);
    }
    return &made;
  }

  void read_single(shape& to, const std::string& name) const {
    to.name = name;
    if (name == "bool") to.kind = shape::boolean;
    if (name == "float" || name == "double") to.kind = shape::real;
    if (name == "text") to.kind = shape::text;
    if (name == "bytes") to.kind = shape::binary;
    if (name == "identity") to.kind = shape::identity;
    if (name == "handle" || (name == "any" && to_.is_cpp)) to.kind = shape::opaque;
    for (const int bits : {8, 16, 32, 64}) {
      const auto signed_name = "int" + std::to_string(bits);
      const auto all = UINT64_MAX >> (64 - bits);
      if (name == 'u' + signed_name) to = {shape::integer, name, {}, 0, all};
      if (name == signed_name) to = {shape::integer, name, {}, -static_cast<std::int64_t>(all / 2) - 1, all / 2};
    }
    if (name == "int64" && !to_.is_cpp) to.max = UINT64_MAX; // Python's `int` takes all that a message can hold
    static constexpr std::array without_kind{"any", "nothing", "long double", "utf-16", "utf-32"};
    if (to.kind == shape::any && !std::ranges::contains(without_kind, name)) throw unknown_type(name);
  }

  void read_record(shape& to, const json& type) {
    to = {shape::record, type.at("struct")};
    to.is_by_position = to_.is_cpp || type.value("by_position", false);
    to.is_incomplete = type.value("incomplete", false);
    to.upgrades = type.value("upgrades", false);
    around_.push_back(&to);
    for (const auto& field : type.at("fields")) {
      part made{field.at("name"), shape_of(field.at("type")), field.value("optional", false)};
      if (const auto given = field.value("fallback", json{}); given.is_structured() ? given.empty() : !given.is_null())
        made.fallback_json = given.dump();
      else if (given == json{{"$bytes", ""}})
        made.fallback_json = "[]";
      made.literals = field.value("literals", made.literals);
      made.lacks_default = field.value("lacks_default", false);
      made.is_nullable = to_.is_cpp ? made.is_optional && made.fallback_json.empty() : field.value("nullable", false);
      if (field.contains("fallback") && to_.is_cpp)
        if (const auto list = body_from_text('[' + field.at("fallback").dump() + ']'))
          made.fallback.assign(list->begin() + 1, list->end());
      to.parts.push_back(std::move(made));
    }
    around_.pop_back();
    if (is_wrapper(to)) to.kind = shape::wrapper;
  }

  bool is_wrapper(const shape& s) const {
    if (!to_.is_cpp || s.parts.size() != 1 || s.parts[0].name != "value" || s.parts[0].type == &s) return false;
    const bool is_of_caf = s.name == "anonymous" || s.name.find('<') != s.name.npos;
    return is_of_caf && (s.parts[0].is_optional || s.parts[0].type->kind == shape::variant);
  }

  interface& to_;
  std::vector<const shape*> around_;
  std::map<const json*, const json*> enums_; ///< the entry in `enums` of each type that has one
};

} // namespace

bool shape::has_text_keys() const {
  const auto key = parts[0].type->kind;
  return key == text || key == integer || key == identity || key == binary || key == any;
}

std::vector<part> handler::parameters(bool has_key) const {
  std::vector<part> given;
  for (const auto& argument : arguments)
    if (argument.type->kind != shape::atom && !std::exchange(has_key, false)) given.push_back(argument);
  return given;
}

bool handler::takes_key() const {
  return arguments.size() >= 2 && arguments[0].type->kind == shape::atom && arguments[1].type->kind == shape::text;
}

bool handler::takes_bare(std::span<const part> given) const {
  return !has_names && !rest && given.size() == 1 && given[0].type->kind == shape::record;
}

expected<unit> read_interface(interface& to, std::string_view description, bool is_cpp) try {
  HANSE_TRY(const auto parsed, parse_json(description, description_levels_max));
  to.is_cpp = is_cpp;
  description_reader reader{to};
  for (const auto& described : parsed.at("handlers")) to.handlers.push_back(reader.handler_of(described));
  const auto continuations = parsed.value("continuations", json::array());
  for (const auto& described : continuations) to.continuations.push_back(reader.handler_of(described));
  const auto states = parsed.value("states", json::array());
  for (const auto& described : states) to.states.push_back(reader.state_of(described));
  return ok();
} catch (const std::exception& e) {
  return error{errc::bad_value, e.what()};
}

} // namespace hanse::app::contract
