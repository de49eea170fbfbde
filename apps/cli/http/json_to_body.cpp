#include "hanse/cli/http/json_to_body.hpp"

#include "hanse/crypto/identity.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>
#include <openssl/evp.h>
#include <ranges>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

/// Values that one request may visit. Each level of a recursive union can double the visits.
constexpr std::size_t visits_max = 8 << 20;

std::optional<bytes> from_base64(std::string_view text) {
  const auto padding = text.size() - std::min(text.size(), text.find('='));
  if (text.size() % 4 != 0 || padding > 2 || (padding != 0 && text.back() != '=')) return std::nullopt;
  if (text.empty()) return bytes{};
  bytes data(text.size() / 4 * 3);
  const auto size =
      EVP_DecodeBlock(as_uint8(std::span{data}), as_uint8(as_byte_view(text)), static_cast<int>(text.size()));
  if (size != static_cast<int>(data.size())) return std::nullopt;
  data.resize(data.size() - padding);
  return data;
}

template <class Integer>
std::optional<json> whole_number_in(const std::string& text) {
  Integer number = 0;
  const auto [end, why] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (why != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return std::optional<json>{std::in_place, number};
}

/// Each function returns false after it has noted the problem. Its callers add their part of the path.
class argument_writer {
public:
  explicit argument_writer(bool is_cpp) : is_cpp_(is_cpp) {}

  msgpack_writer out;

  error problem() const {
    const auto place = path_.empty() ? "the body" : path_.substr(path_.starts_with('.') ? 1 : 0);
    return {errc::schema_mismatch, place + ": " + problem_};
  }

  bool write_call(const handler& h, const std::optional<std::string>& key, const json& given) {
    const auto parameters = h.parameters(key.has_value());
    std::vector<const json*> values;
    const bool is_bare = h.takes_bare(parameters) && !given.is_array();
    if (is_bare) {
      values.push_back(&given);
    } else if (given.is_object() && (h.has_names || given.empty())) {
      if (!find_fields(parameters, given, values) || !drop_missing(parameters, values)) return false;
    } else if (!given.is_array()) {
      return expect(h.has_names ? "an object with the parameters of " + h.text : "a list for " + h.text, given);
    } else {
      for (const auto& item : given) values.push_back(&item);
      const bool has_enough = values.size() >= parameters.size() || parameters[values.size()].is_optional;
      if (!has_enough || (values.size() > parameters.size() && !h.rest))
        return refuse("the list has " + std::to_string(values.size()) + " values, but the handler is " + h.text);
    }

    const auto write_value = [&](std::size_t i) {
      if (write(i < parameters.size() ? *parameters[i].type : *h.rest, *values[i])) return true;
      return !is_bare && (given.is_object() ? in_field(parameters[i].name) : in_item(i));
    };
    out.array(h.arguments.size() - parameters.size() + values.size());
    std::size_t next = 0;
    bool is_key_next = key.has_value();
    for (const auto& argument : h.arguments) {
      if (argument.type->kind == shape::atom)
        out.text(argument.type->name);
      else if (std::exchange(is_key_next, false))
        out.text(*key);
      else if (next < values.size() && !write_value(next++))
        return false;
    }
    while (next < values.size())
      if (!write_value(next++)) return false;
    return true;
  }

private:
  using packed_entries = std::vector<std::pair<bytes, bytes>>;

  bool refuse(std::string problem) {
    problem_ = std::move(problem);
    path_.clear();
    return false;
  }
  bool expect(const std::string& what, const json& found) {
    return refuse("expected " + what + ", found " + describe(found));
  }
  bool in_field(const std::string& name) {
    path_.insert(0, '.' + name.substr(0, 100));
    return false;
  }
  bool in_item(std::size_t position) {
    path_.insert(0, '[' + std::to_string(position) + ']');
    return false;
  }

  /// Gives each field its value, or null if it is optional and missing.
  bool find_fields(const std::vector<part>& fields, const json& given, std::vector<const json*>& values,
                   bool has_unknown = false) {
    std::size_t found = has_unknown;
    for (const auto& field : fields) {
      const auto value = given.find(field.name);
      values.push_back(value == given.end() ? nullptr : &*value);
      found += value != given.end();
    }
    if (found != given.size()) {
      std::vector<std::string> names;
      for (const auto& field : fields) names.push_back(field.name);
      for (const auto& [name, value] : given.items())
        if (!std::ranges::contains(names, name) && !(has_unknown && name == "$unknown"))
          return refuse("there is no such field" + suggestion(name.substr(0, 100), names)) || in_field(name);
    }
    for (std::size_t i = 0; i < fields.size(); ++i)
      if (!values[i] && !fields[i].is_optional)
        return fields[i].name.empty() ? refuse("expected a list of " + std::to_string(fields.size()) + " values")
                                      : refuse("this field is missing") || in_field(fields[i].name);
    return true;
  }

  /// Values that go by position can be left out only at the end, because only the engine knows their defaults.
  bool drop_missing(const std::vector<part>& fields, std::vector<const json*>& values) {
    while (!values.empty() && !values.back()) values.pop_back();
    for (std::size_t i = 0; i < values.size(); ++i)
      if (!values[i])
        return refuse("this field is needed if the later " + fields[values.size() - 1].name + " is given") ||
               in_field(fields[i].name);
    return true;
  }

  bool write(const shape& type, const json& value) {
    if (++visits_ > visits_max || depth_ >= arguments_depth_max) return refuse("the value is too complex");
    ++depth_;
    const bool is_written = write_kind(type, value);
    --depth_;
    return is_written;
  }

  bool write_kind(const shape& type, const json& value) {
    // A program's description does not say where None may stand, so the program decides.
    if (value.is_null() && (!is_cpp_ || type.kind == shape::opaque)) return write_scalar(value);
    switch (type.kind) {
    case shape::any:
      return write_untyped(value);
    case shape::opaque:
      return refuse("a handle or a message of CAF cannot be sent over HTTP");
    case shape::boolean:
      return value.is_boolean() ? write_scalar(value) : expect("true or false", value);
    case shape::integer:
      return write_integer(type, value);
    case shape::real:
      return write_real(value);
    case shape::text:
      return value.is_string() ? write_scalar(value) : expect("text", value);
    case shape::binary:
      return write_binary(value);
    case shape::identity:
      return write_identity(value);
    case shape::atom:
      return value == type.name ? write_scalar(value) : expect('"' + type.name + '"', value);
    case shape::list:
    case shape::tuple:
      return write_items(type, value);
    case shape::map:
      return write_map(type, value);
    case shape::variant:
      return is_cpp_ ? write_variant(type, value) : write_union(type, value);
    case shape::record:
      return write_record(type, value);
    case shape::wrapper:
      out.array(1);
      return write_field(type.parts[0], &value);
    }
    return false;
  }

  bool write_scalar(const json& value) {
    write_json_scalar(out, value);
    return true;
  }

  static bool is_spelt_integer(const json& value) { return value.contains("$integer") && value.size() == 1; }

  bool write_integer(const shape& type, const json& value) {
    if (is_spelt_integer(value)) return write_integer(type, value.front());
    std::optional<json> number;
    if (const auto* text = value.get_ptr<const std::string*>())
      number = text->starts_with('-') ? whole_number_in<std::int64_t>(*text) : whole_number_in<std::uint64_t>(*text);
    else if (value.is_number_integer())
      number.emplace(value);
    else if (const auto* real = value.get_ptr<const double*>();
             real && std::abs(*real) <= static_cast<double>(exact_integer_max) && std::trunc(*real) == *real)
      number.emplace(static_cast<std::int64_t>(*real));
    if (number) {
      const bool is_negative = !number->is_number_unsigned() && number->get<std::int64_t>() < 0;
      if (is_negative ? number->get<std::int64_t>() >= type.min : number->get<std::uint64_t>() <= type.max)
        return write_scalar(*number);
    }
    return expect("a whole number from " + std::to_string(type.min) + " to " + std::to_string(type.max), value);
  }

  bool write_real(const json& value) {
    const auto number = value.is_number() ? value.get<double>() : spelt_float(value);
    if (!number) return expect("a number", value);
    out.real(*number);
    return true;
  }

  bool write_binary(const json& value) {
    if (value.contains("$bytes") || value.contains("$identity")) return write_spelt_value(value);
    const auto data = value.is_string() ? from_base64(value.get_ref<const std::string&>()) : std::nullopt;
    if (!data) return expect("bytes in base64", value);
    out.blob(*data);
    return true;
  }

  bool write_identity(const json& value) {
    const auto& text = value.contains("$identity") ? value["$identity"] : value;
    const auto id = identity::parse(text.is_string() ? text.get<std::string>() : "");
    if (!id) return expect("an identity like \"hk1…\"", value);
    out.blob(id->wire());
    return true;
  }

  bool write_items(const shape& type, const json& value) {
    const bool is_list = type.kind == shape::list;
    if (!value.is_array() || (!is_list && value.size() != type.parts.size()))
      return expect(is_list ? "a list" : "a list of " + std::to_string(type.parts.size()) + " values", value);
    out.array(value.size());
    for (std::size_t i = 0; i < value.size(); ++i)
      if (!write(*type.parts[is_list ? 0 : i].type, value[i])) return in_item(i);
    return true;
  }

  /// Writes into `to` what `write_it` writes.
  bool write_apart(bytes& to, const auto& write_it) {
    auto outer = std::exchange(out, msgpack_writer{});
    const bool is_written = write_it();
    to = std::exchange(out, std::move(outer)).take();
    return is_written;
  }

  bool write_entries(packed_entries& entries, bool as_pairs) {
    std::ranges::sort(entries, {}, [](const auto& entry) { return as_text(entry.first); });
    if (std::ranges::adjacent_find(entries, {}, &packed_entries::value_type::first) != entries.end())
      return refuse("a key occurs twice");
    as_pairs ? out.array(entries.size()) : out.map(entries.size());
    for (const auto& [key, value] : entries) {
      if (as_pairs) out.array(2);
      out.raw(key);
      out.raw(value);
    }
    return true;
  }

  bool write_map(const shape& type, const json& value) {
    if (type.parts[0].type->kind == shape::any && value.contains("$map")) return write_untyped(value);
    packed_entries entries;
    const auto add = [&](const json& key, const json& item) {
      auto& entry = entries.emplace_back();
      return write_apart(entry.first, [&] { return write(*type.parts[0].type, key); }) &&
             write_apart(entry.second, [&] { return write(*type.parts[1].type, item); });
    };
    if (type.has_text_keys()) {
      if (!value.is_object()) return expect("an object", value);
      for (const auto& [key, item] : value.items())
        if (!add(key, item)) return in_field(key);
    } else {
      const auto& pairs = value.size() == 1 && value.contains("$map") ? value["$map"] : value;
      if (!pairs.is_array()) return expect("a list of pairs", value);
      for (std::size_t i = 0; i < pairs.size(); ++i) {
        const auto& pair = pairs[i];
        if (!(pair.is_array() && pair.size() == 2 ? add(pair[0], pair[1]) : expect("a key and a value", pair)))
          return in_item(i);
      }
    }
    return write_entries(entries, is_cpp_);
  }

  /// Writes named values as a map. Msgpack orders texts by their length first.
  template <class Value>
  bool write_named(std::vector<std::pair<const std::string*, Value>> entries, const auto& write_value) {
    std::ranges::sort(entries, {},
                      [](const auto& e) { return std::pair{e.first->size(), std::string_view{*e.first}}; });
    out.map(entries.size());
    for (const auto& [name, value] : entries) {
      out.text(*name);
      if (!write_value(value)) return in_field(*name);
    }
    return true;
  }

  bool write_field(const part& field, const json* value) {
    if (value && !value->is_null()) return write(*field.type, *value);
    if (value && !field.is_optional && field.type->kind != shape::any && field.type->kind != shape::opaque)
      return refuse("this field cannot be null");
    out.nil();
    return true;
  }

  bool write_record(const shape& type, const json& value) {
    if (!value.is_object()) return expect("an object", value);
    std::vector<const json*> values;
    const auto unknown = value.find("$unknown"); // as an answer has had them: with names, or in a list
    const bool has_unknown = unknown != value.end();
    if (has_unknown && !unknown->is_structured())
      return expect("what an answer had there", *unknown) || in_field("$unknown");
    if (!find_fields(type.parts, value, values, has_unknown)) return false;
    if (has_unknown ? unknown->is_object() : !type.is_by_position) {
      using named_value = std::pair<const part*, const json*>;
      std::vector<std::pair<const std::string*, named_value>> present;
      for (const auto& [field, given] : std::views::zip(type.parts, values))
        if (given && !(is_cpp_ && field.is_optional && given->is_null()))
          present.push_back({&field.name, {&field, given}});
      if (has_unknown)
        for (const auto& [name, given] : unknown->get_ref<const json::object_t&>()) {
          if (value.contains(name)) return refuse("this field is also among the unknown ones") || in_field(name);
          present.push_back({&name, {nullptr, &given}});
        }
      return write_named(std::move(present), [this](named_value v) {
        return v.first ? write_field(*v.first, v.second) : write_untyped(*v.second);
      });
    }
    if (!is_cpp_ && !has_unknown && !drop_missing(type.parts, values)) return false;
    out.array(values.size() + (has_unknown ? unknown->size() : 0));
    for (const auto& [field, given] : std::views::zip(type.parts, values))
      if (!write_field(field, given)) return in_field(field.name);
    return !has_unknown || std::ranges::all_of(*unknown, [this](const json& item) { return write_untyped(item); });
  }

  bool write_variant(const shape& type, const json& value) {
    std::vector<std::string> names;
    for (const auto& alternative : type.parts) {
      names.push_back(alternative.name);
      if (value.size() != 1 || !value.contains(alternative.name)) continue;
      out.array(2);
      out.text(alternative.name);
      return write(*alternative.type, value.front()) || in_field(alternative.name);
    }
    return expect("an object with one field, " + alternatives(names), value);
  }

  /// A union of Python travels without a tag. A string is text if the union has text, although it may look like bytes.
  bool write_union(const shape& type, const json& value) {
    const auto has = [&](shape::kind_type kind) {
      return std::ranges::any_of(type.parts, [kind](const part& p) { return p.type->kind == kind; });
    };
    if (value.is_string() ? has(shape::text) : value.is_number_integer() ? has(shape::integer) : false)
      return write_scalar(value);
    if (value.is_number_float() && has(shape::real)) return write_scalar(value);
    std::string problems;
    for (const auto& alternative : type.parts) {
      if (is_spelt_integer(value) && has(shape::integer) && alternative.type->kind != shape::integer) continue;
      bytes written;
      if (write_apart(written, [&] { return write(*alternative.type, value); })) {
        out.raw(written);
        return true;
      }
      problems += (problems.empty() ? "" : "; ") + alternative.name + path_ + ": " + problem_.substr(0, 200);
    }
    return refuse("it fits no alternative (" + problems + ')');
  }

  /// The parser has bounded the recursion.
  bool write_untyped(const json& value) {
    if (value.is_array()) {
      out.array(value.size());
      for (std::size_t i = 0; i < value.size(); ++i)
        if (!write_untyped(value[i])) return in_item(i);
      return true;
    }
    if (!value.is_object()) return write_scalar(value);
    std::vector<std::pair<const std::string*, const json*>> entries;
    for (const auto& [name, item] : value.get_ref<const json::object_t&>()) {
      if (name.starts_with('$')) return write_spelt_value(value);
      entries.emplace_back(&name, &item);
    }
    return write_named(std::move(entries), [this](const json* item) { return write_untyped(*item); });
  }

  bool write_spelt_value(const json& value) {
    const auto list = body_from_text('[' + to_line(value) + ']');
    if (!list) return refuse(list.error().detail);
    out.raw(byte_view{*list}.subspan(1));
    return true;
  }

  const bool is_cpp_;
  std::string problem_, path_;
  std::size_t visits_ = 0, depth_ = 0;
};

} // namespace

expected<bytes> body_for(const interface& engine, const handler& h, const std::optional<std::string>& key,
                         const nlohmann::json& given) {
  argument_writer writer{engine.is_cpp};
  if (engine.is_cpp) { // the name keeps another handler from taking the same values
    writer.out.array(2);
    writer.out.blob(as_byte_view("h:" + h.full_name));
  }
  if (!writer.write_call(h, key, given)) return writer.problem();
  return std::move(writer.out).take();
}

} // namespace hanse::app::ingress
