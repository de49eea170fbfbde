#include "hanse/control/requests/fields.hpp"

#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/json/object_reader.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t problems_size_max = 8192; ///< bytes; a message may have any number of mistakes
constexpr std::size_t shown_key_max = 200;

std::string path_of(const field_reading& reading) {
  if (!reading.parent) return {};
  const auto outer = path_of(*reading.parent);
  if (reading.key.empty()) return outer + "[" + std::to_string(reading.index) + "]";
  return outer + (outer.empty() ? "" : ".") + printable(std::string{reading.key}, shown_key_max);
}

void report_unknown_keys(const json& from, const field_list& fields, const field_reading& reading) {
  std::vector<std::string> known;
  for (const auto& rule : fields.rules) known.emplace_back(rule.key);
  std::ranges::sort(known);
  for (const auto& [key, value] : from.get_ref<const json::object_t&>()) {
    const bool is_for_connection = !reading.parent && (key == "command" || key == "channel");
    if (is_for_connection || std::ranges::binary_search(known, key)) continue;
    if (reading.problems.size() > problems_size_max) return reading.problem("unknown key");
    auto advice = suggestion(key, known);
    if (advice.empty()) advice = known.empty() ? "; none is known here" : "; known here: " + alternatives(known);
    reading.at(key).problem("unknown key" + advice);
  }
}

void read_single(const json& from, bool& to, const field_reading& reading) {
  if (reading.expect(from.is_boolean(), "true or false", from)) to = from.get<bool>();
}

void read_single(const json& from, std::int64_t& to, const field_reading& reading) {
  const bool is_too_large = from.is_number_unsigned() && from.get<std::uint64_t>() > INT64_MAX;
  if (reading.expect(from.is_number_integer() && !is_too_large, "a whole number", from)) to = from.get<std::int64_t>();
}

void read_single(const json& from, double& to, const field_reading& reading) {
  if (reading.expect(from.is_number(), "a number", from)) to = from.get<double>();
}

void read_single(const json& from, std::string& to, const field_reading& reading) {
  if (!reading.expect(from.is_string(), "a string", from)) return;
  to = from.get_ref<const std::string&>();
  if (!reading.is_request || !reading.expect(is_utf8(to), "text in UTF-8", from)) return;
  const auto& choices = reading.rule->choices;
  if (!choices.empty() && std::ranges::find(choices, to) == choices.end())
    reading.problem("expected " + alternatives(choices) + ", found \"" + to + "\"" + suggestion(to, choices));
}

void read_single(const json& from, std::filesystem::path& to, const field_reading& reading) {
  if (!reading.expect(from.is_string() || from.is_binary(), "a string", from)) return;
  const auto text =
      from.is_binary() ? std::string{from.get_binary().begin(), from.get_binary().end()} : from.get<std::string>();
  to = text;
  if (text.find('\0') != text.npos) reading.problem("a path cannot contain a zero byte");
  if (reading.is_request && !text.empty() && !to.is_absolute()) // the node runs in another directory
    reading.problem("expected an absolute path, found \"" + text + "\"");
}

void read_single(const json& from, bytes& to, const field_reading& reading) {
  if (from.is_binary()) {
    const auto data = std::as_bytes(std::span{from.get_binary()});
    return to.assign(data.begin(), data.end());
  }
  auto parsed = from.is_string() ? from_hex(from.get_ref<const std::string&>()) : errc::bad_value;
  if (reading.expect(parsed.has_value(), "bytes, which JSON has as pairs of hexadecimal digits", from))
    to = *std::move(parsed);
}

template <class T>
void read_parsed(const json& from, T& to, const field_reading& reading, expected<T> (*parse)(std::string_view),
                 const char* what) {
  auto parsed = from.is_string() ? parse(from.get_ref<const std::string&>()) : errc::bad_value;
  const bool stands_for_none = !parsed && !reading.is_request && (from == "" || from == to_string(T{}));
  if (!stands_for_none && reading.expect(parsed.has_value(), what, from)) to = *std::move(parsed);
}

void read_single(const json& from, identity& to, const field_reading& reading) {
  read_parsed(from, to, reading, identity::parse, "an identity");
}

void read_single(const json& from, protocol_id& to, const field_reading& reading) {
  read_parsed(from, to, reading, parse_protocol_id, "NAME/VERSION like \"echo/1.0\" with a name of at most 64 bytes");
}

void read_single(const json& from, trace_id& to, const field_reading& reading) {
  read_parsed(from, to, reading, parse_trace_id, "a trace id");
}

void read_single(const json& from, json& to, const field_reading& reading) {
  if (reading.expect(!reading.is_request || has_only_utf8(from), "text in UTF-8", from)) to = from;
}

json write_single(const auto& value) {
  return value;
}

json write_single(const std::filesystem::path& value) {
  return value.native();
}

json write_single(const bytes& value) {
  return binary_of(value);
}

json write_single(const identity& value) {
  return to_string(value);
}

json write_single(const protocol_id& value) {
  return to_string(value);
}

json write_single(const trace_id& value) {
  return to_string(value);
}

template <class T>
constexpr const char* type_name = std::is_same_v<T, bool>                    ? "flag"
                                  : std::is_same_v<T, std::int64_t>          ? "integer"
                                  : std::is_same_v<T, double>                ? "number"
                                  : std::is_same_v<T, std::filesystem::path> ? "path"
                                  : std::is_same_v<T, bytes>                 ? "bytes"
                                  : std::is_same_v<T, identity>              ? "identity"
                                  : std::is_same_v<T, json>                  ? "any"
                                                                             : "text";

} // namespace

void field_reading::problem(const std::string& what) const {
  if (problems.size() > problems_size_max) {
    if (const std::string_view last = "\nthere are more problems"; !problems.ends_with(last)) problems += last;
    return;
  }
  const auto path = path_of(*this);
  problems += (problems.empty() ? "" : "\n") + (path.empty() ? "" : path + ": ") + what;
}

bool field_reading::expect(bool fits, const char* expected, const json& found) const {
  if (!fits) problem("expected " + std::string{expected} + ", found " + describe(found));
  return fits;
}

expected<unit> read_reply_into(const json& message, void* to, const value_form& form) {
  std::string problems;
  form.read(message, to, {problems, false});
  if (problems.empty()) return ok();
  return error{errc::schema_mismatch,
               "this program cannot read the node's answer; use the same release for both: " + problems};
}

json binary_of(byte_view data) {
  const auto* first = reinterpret_cast<const std::uint8_t*>(data.data());
  return json::binary(std::vector<std::uint8_t>(first, first + data.size()));
}

namespace forms {

void read_fields(const json& from, const field_list& fields, const field_reading& reading) {
  if (!reading.expect(from.is_object(), "an object", from)) return;
  std::size_t known = reading.parent ? 0 : from.count("command") + from.count("channel");
  for (const auto& rule : fields.rules) {
    const bool is_required = rule.is_required && reading.is_request;
    const auto found = from.find(rule.key);
    if (found == from.end()) {
      if (is_required) reading.problem("the key \"" + std::string{rule.key} + "\" is missing");
      continue;
    }
    ++known;
    if (found->is_null() && !reading.is_request) continue;
    auto inner = reading.at(rule.key);
    inner.rule = &rule;
    if (is_required && rule.form == &form_of<std::string>() && found->is_string() &&
        found->get_ref<const std::string&>().empty())
      inner.problem("expected a string, found an empty one");
    rule.form->read(*found, rule.value, inner);
  }
  if (reading.is_request && known != from.size()) report_unknown_keys(from, fields, reading);
}

json write_fields(const field_list& fields) {
  auto object = json::object();
  for (const auto& rule : fields.rules) {
    auto value = rule.form->write(rule.value);
    if (!value.is_discarded())
      object.emplace(rule.key, std::move(value));
    else if (rule.is_null_if_absent)
      object.emplace(rule.key, nullptr);
  }
  return object;
}

json describe_fields(const field_list& fields) {
  auto list = json::array();
  for (const auto& rule : fields.rules) {
    auto& one = list.emplace_back(rule.form->describe());
    one.update({{"key", rule.key}, {"about", rule.about}, {"required", rule.is_required}});
    if (const auto value = rule.form->write(rule.value); !value.is_discarded()) one["default"] = value;
    if (rule.max != UINT64_MAX || rule.min != 0) one.update({{"min", rule.min}, {"max", rule.max}});
    if (!rule.choices.empty()) one["choices"] = rule.choices;
  }
  return {{"type", "object"}, {"fields", std::move(list)}};
}

json describe_container(const char* type, json items) {
  return {{"type", type}, {"items", std::move(items)}};
}

/// A time or a size may also be a text with a unit, if its key names one.
std::uint64_t read_unsigned(const json& from, std::uint64_t max, const field_reading& reading) {
  const auto min = reading.is_request ? reading.rule->min : 0;
  if (reading.is_request) max = std::min(max, reading.rule->max);
  const auto unit = from.is_string() ? unit_of_key(reading.key) : number_unit::none;
  auto number = from.is_string() ? parse_quantity(from.get_ref<const std::string&>(), unit) : whole_number_of(from);
  if (!number && from.is_number_integer() && from.get<std::int64_t>() >= 0) number = from.get<std::uint64_t>();
  if (number && *number >= min && *number <= max) return *number;
  reading.problem("expected a whole number from " + std::to_string(min) + " to " + std::to_string(max) + ", found " +
                  describe(from) + std::string{number ? "" : unit_example(unit)});
  return 0;
}

template <class T>
void form<T>::read(const json& from, void* to, const field_reading& reading) {
  read_single(from, *static_cast<T*>(to), reading);
}

template <class T>
json form<T>::write(void* from) {
  return write_single(*static_cast<const T*>(from));
}

template <class T>
json form<T>::describe() {
  return {{"type", type_name<T>}};
}

template struct form<bool>;
template struct form<std::int64_t>;
template struct form<double>;
template struct form<std::string>;
template struct form<std::filesystem::path>;
template struct form<bytes>;
template struct form<identity>;
template struct form<protocol_id>;
template struct form<trace_id>;
template struct form<json>;

} // namespace forms
} // namespace hanse::app
