#include "hanse/text/json/object_reader.hpp"

#include "hanse/protocols/wire/protocol_id.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

std::vector<std::string> sorted_without_repeats(std::vector<std::string> words) {
  std::ranges::sort(words);
  words.erase(std::unique(words.begin(), words.end()), words.end());
  return words;
}

constexpr std::size_t usual_lookups = 24;        ///< in one object; with more, the reader's lists grow
constexpr std::size_t shown_key_width_max = 200; ///< a longer key is cut in paths, which every value below it repeats
constexpr std::size_t unknown_keys_max = 101;    ///< of one object; a problem_list shows no more
constexpr const char* variable_pattern = R"(^\$\{.+\}$)";
constexpr const char* quantity_pattern = R"(^(\$\{.+\}|([0-9.]+ ?[A-Za-z]+ ?)+)$)";

} // namespace

std::optional<std::uint64_t> whole_number_of(const json& value) {
  if (value.is_number_unsigned()) return value.get<std::uint64_t>();
  const auto number = value.is_number_float() ? value.get<double>() : -1;
  if (number < 0 || number > 0x1p53 || number != std::floor(number)) return std::nullopt; // a larger one was rounded
  return static_cast<std::uint64_t>(number);
}

object_reader::object_reader(problem_list& problems, const json& value, std::string path)
    : problems_(problems), object_(&value), path_(std::move(path)) {
  if (!value.is_object()) {
    problems_.add(path_, "expected an object, found " + describe(value));
    object_ = nullptr;
  }
  known_.reserve(usual_lookups);
  read_.reserve(usual_lookups);
}

json object_reader::schema_of(const std::function<void(object_reader&)>& use, const std::string& path,
                              const std::string& kind) {
  static const auto nothing = json_document::parse("{}", "");
  problem_list ignored{*nothing};
  const auto example = kind.empty() ? json::object() : json{{"do", kind}};
  auto keys = json::object();
  std::vector<std::string> required;
  for (const auto has_all : {false, true}) { // Some keys are read only if others are there, or only if not.
    object_reader in{ignored, example, path};
    in.schema_ = &keys;
    in.has_all_ = has_all;
    use(in);
    if (!has_all) required = in.required_;
    std::erase_if(required, [&](const auto& key) { return std::ranges::count(in.required_, key) == 0; });
  }
  for (const auto& key : required) keys[key].erase("default");
  const auto any = keys.empty();
  if (!kind.empty()) keys["do"] = json::object(); // the condition below checks it
  if (!path.ends_with("[]") || !kind.empty() || !keys.contains("do")) {
    json schema{{"type", "object"}, {"properties", keys}, {"required", required}, {"additionalProperties", any}};
    if (path.empty()) schema["allowComments"] = schema["allowTrailingCommas"] = true; // for editors such as VS Code
    return schema;
  }
  const auto& choices = keys["do"];
  json schema{{"type", "object"}, {"properties", {{"do", choices}}}, {"required", required}};
  for (const auto& choice : choices["anyOf"][0]["enum"]) {
    json condition{{"properties", {{"do", {{"const", choice}}}}}};
    if (choice != choices.value("default", json{})) condition["required"] = json::array({"do"});
    schema["allOf"].push_back({{"if", condition}, {"then", schema_of(use, path, choice)}});
  }
  return schema;
}

void object_reader::note_schema(const std::string& key, const json& form) {
  if (!schema_) return;
  auto& known = (*schema_)[key];
  const auto first_default = known.contains("default") ? known["default"] : json{}; // later ones depend on other keys
  known.update(form);
  if (!first_default.is_null()) known["default"] = first_default;
  if (const auto type = known.value("type", json{}); type.is_string() && type != "string")
    known.update({{"type", json::array({type, "string"})}, {"pattern", variable_pattern}});
}

bool object_reader::has(const std::string& key) const {
  return has_all_ || (object_ && object_->contains(key));
}

std::string object_reader::path_of(const std::string& key) const {
  const auto shown = key.size() > shown_key_width_max ? printable(key, shown_key_width_max) : key;
  return path_.empty() || key.empty() ? path_ + shown : path_ + "." + shown;
}

void object_reader::problem(const std::string& key, std::string what) {
  problems_.add(path_of(key), std::move(what));
}

const json* object_reader::find(const std::string& key) {
  known_.push_back(key);
  if (schema_) note_schema(key, json::object());
  if (!object_) return nullptr;
  const auto& members = object_->get_ref<const json::object_t&>();
  const auto member = members.find(key);
  if (member == members.end()) return nullptr;
  const auto& value = member->second;
  read_.push_back(&value);
  if (has_only_utf8(value)) return &value;
  problem(key, "expected text in UTF-8, found " + describe(value));
  return nullptr;
}

const json* object_reader::require(const std::string& key, std::string_view expected) {
  auto* value = find(key);
  if (schema_) required_.push_back(key);
  if (!value && object_ && !object_->contains(key))
    problems_.add(path_, "the key \"" + key + "\" is missing; expected " + std::string{expected});
  return value;
}

const json* object_reader::take(const std::string& key, const char* type, std::string_view expected,
                                const std::function<bool(const json&)>& fits) {
  return check(find(key), key, type, expected, fits);
}

const json* object_reader::check(const json* value, const std::string& key, const char* type, std::string_view expected,
                                 const std::function<bool(const json&)>& fits) {
  if (schema_) note_schema(key, {{"type", type}});
  if (!value || fits(*value)) return value;
  problem(key, "expected " + std::string{expected} + ", found " + describe(*value));
  return nullptr;
}

std::string object_reader::text(const std::string& key, std::string fallback) {
  const auto* value = take(key, "string", "a string", &json::is_string);
  if (schema_ && !fallback.empty()) note_schema(key, {{"default", fallback}});
  return value ? value->get<std::string>() : fallback;
}

std::string object_reader::required_text(const std::string& key) {
  const auto* value = check(require(key, "a string"), key, "string", "a string", &json::is_string);
  if (!value) return {};
  const auto& found = value->get_ref<const std::string&>();
  if (found.empty()) problem(key, "expected a string, found an empty one");
  return found;
}

std::string object_reader::file_name(const std::string& key, bool required) {
  const bool has_other_bytes =
      object_ && object_->contains(key) && object_->at(key).is_string() && !has_only_utf8(object_->at(key));
  if (has_other_bytes) {
    known_.push_back(key);
    read_.push_back(&object_->at(key));
  }
  auto name = has_other_bytes ? object_->at(key).get<std::string>() : required ? required_text(key) : text(key);
  if (name.find('\0') != name.npos) problem(key, "a path cannot contain a zero byte");
  return name;
}

std::string object_reader::choice(const std::string& key, const std::vector<std::string>& choices) {
  if (schema_)
    note_schema(key, {{"anyOf", {{{"enum", choices}}, {{"pattern", variable_pattern}}}}, {"default", choices.front()}});
  auto value = text(key, has_all_ ? choices.back() : choices.front());
  if (std::find(choices.begin(), choices.end(), value) != choices.end()) return value;
  problem(key, "expected " + alternatives(choices) + ", found \"" + value + "\"" + suggestion(value, choices));
  return choices.front();
}

std::string object_reader::required_choice(const std::string& key, const std::vector<std::string>& choices) {
  require(key, alternatives(choices));
  return choice(key, choices);
}

std::string object_reader::name(const std::string& key) {
  constexpr std::size_t size_max = 64; // bytes, as in adverts
  const auto value = required_text(key);
  const auto plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  const auto fits = [&](char c) { return plain(c) || c == '.' || c == '_' || c == '-'; };
  if (!value.empty() && (value.size() > size_max || !plain(value[0]) || !std::ranges::all_of(value, fits)))
    problem(key, "expected 1 to 64 of a-z, 0-9, \".\", \"_\" and \"-\", beginning with a letter or digit; found \"" +
                     value + "\"");
  return value;
}

std::string object_reader::protocol(const std::string& key, const std::string& fallback) {
  const auto value = fallback.empty() ? required_text(key) : text(key, fallback);
  if (!value.empty() && !parse_protocol_id(value))
    problem(key, "expected NAME/VERSION like \"echo/1.0\" with a name of at most 64 bytes, found \"" + value + "\"");
  return value;
}

std::uint64_t object_reader::number(const std::string& key, std::uint64_t min, std::uint64_t max,
                                    std::uint64_t fallback, std::optional<number_unit> unit) {
  if (!unit) unit = unit_of_key(key);
  const auto* value = find(key);
  if (schema_) {
    json form{{"type", "integer"}, {"minimum", min}, {"maximum", max}};
    if (fallback >= min) form["default"] = fallback; // a smaller one stands for none
    if (unit != number_unit::none)
      form.update({{"type", json::array({"integer", "string"})}, {"pattern", quantity_pattern}});
    note_schema(key, form);
  }
  if (!value) return fallback;
  const auto number =
      value->is_string() ? parse_quantity(value->get_ref<const std::string&>(), *unit) : whole_number_of(*value);
  if (number && *number >= min && *number <= max) return *number;
  problem(key, "expected a whole number from " + std::to_string(min) + " to " + std::to_string(max) + ", found " +
                   describe(*value) + std::string{value->is_string() && !number ? unit_example(*unit) : ""});
  return fallback;
}

std::uint32_t object_reader::count(const std::string& key, std::uint32_t min, std::uint32_t max,
                                   std::uint32_t fallback) {
  return static_cast<std::uint32_t>(number(key, min, max, fallback));
}

double object_reader::decimal(const std::string& key, double max) {
  if (schema_) note_schema(key, {{"minimum", 0}, {"maximum", max}});
  const auto* value =
      take(key, "number", "a number from 0 to " + std::to_string(static_cast<std::uint64_t>(max)),
           [&](const json& v) { return v.is_number() && v.get<double>() >= 0 && v.get<double>() <= max; });
  return value ? value->get<double>() : 0;
}

bool object_reader::flag(const std::string& key, bool fallback) {
  if (schema_) note_schema(key, {{"default", fallback}});
  const auto* value = take(key, "boolean", "true or false", &json::is_boolean);
  return value ? value->get<bool>() : fallback;
}

std::vector<std::string> object_reader::texts(const std::string& key) {
  std::vector<std::string> result;
  if (schema_) note_schema(key, {{"items", {{"type", "string"}}}});
  const auto* value = take(key, "array", "a list of texts", &json::is_array);
  for (std::size_t i = 0; value && i < value->size(); ++i) {
    const auto& item = (*value)[i];
    if (item.is_string())
      result.push_back(item.get<std::string>());
    else
      problem(key + "[" + std::to_string(i) + "]", "expected a string, found " + describe(item));
  }
  return result;
}

void object_reader::texts_by_key(const std::string& key, std::map<std::string, std::string>& values) {
  object(key, [&](object_reader& o) {
    values.clear();
    for (const auto& name : o.keys()) {
      const auto* found = o.find(name);
      if (!found) continue;
      const auto whole = whole_number_of(*found);
      const auto value = whole ? json(*whole) : *found;
      values[name] = value.is_string() ? value.get<std::string>() : value.dump();
      if (!value.is_string() && !value.is_number_integer() && !value.is_boolean())
        o.problem(name, "expected a string, a whole number, true or false, found " + describe(value));
    }
  });
}

const json& object_reader::required_list(const std::string& key) {
  static const auto empty = json::array();
  const auto* value = check(require(key, "a list: the handler's arguments"), key, "array", "a list", &json::is_array);
  return value ? *value : empty;
}

std::string object_reader::object_text(const std::string& key) {
  const auto* value = take(key, "object", "an object", &json::is_object);
  return value ? to_line(*value) : "{}";
}

void object_reader::object(const std::string& key, const std::function<void(object_reader&)>& use) {
  auto* value = find(key);
  if (schema_) note_schema(key, schema_of(use, path_of(key)));
  if (!value) return;
  object_reader inner{problems_, *value, path_of(key)};
  if (!inner.object_) return;
  use(inner);
  inner.finish();
}

void object_reader::each(const std::string& key, const std::function<void(object_reader&)>& use) {
  json form;
  if (schema_ && path_ == key + "[]") // a list within itself
    form = {{"$ref", "#/properties/" + key}};
  else if (schema_)
    form = {{"type", "array"}, {"items", schema_of(use, path_of(key) + "[]")}};
  note_schema(key, form);
  const auto* value = take(key, "array", "a list of objects", &json::is_array);
  for (std::size_t i = 0; value && i < value->size(); ++i) {
    object_reader inner{problems_, (*value)[i], path_of(key) + "[" + std::to_string(i) + "]"};
    if (!inner.object_) continue;
    use(inner);
    inner.finish();
  }
}

std::vector<std::string> object_reader::keys() const {
  std::vector<std::string> result;
  if (object_)
    for (const auto& [key, value] : object_->items()) result.push_back(key);
  return result;
}

void object_reader::finish() {
  if (!object_) return;
  std::ranges::sort(read_);
  std::size_t unknown = 0;
  for (const auto& [key, value] : object_->get_ref<const json::object_t&>()) {
    if (std::ranges::binary_search(read_, &value)) continue;
    if (++unknown > unknown_keys_max) return;
    if (unknown == 1) known_ = sorted_without_repeats(std::move(known_));
    const auto close = suggestion(key, known_);
    problem(key, "unknown key" + (close.empty() ? "; known here: " + alternatives(known_) : close));
  }
}

} // namespace hanse::app
