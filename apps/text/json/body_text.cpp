#include "hanse/text/json/body_text.hpp"

#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/text/json/json_document.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::string_view handler_name_prefix = "h:"; ///< begins the name of a handler; see actors/engine/body.hpp

/// A "$map" takes three levels of JSON for one of the body, and a spelling such as "$bytes" takes one more.
constexpr std::size_t body_text_depth_max = 3 * arguments_depth_max + 1;

error body_too_deep() {
  return {errc::too_deep, "a body has at most " + std::to_string(arguments_depth_max) + " levels of lists and maps"};
}

/// Finds what a JSON parser would change in silence: duplicate keys, and numbers that it cannot hold.
class body_text_checker final : public json::json_sax_t {
public:
  error problem;

  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }

  bool number_float(number_float_t value, const string_t& text) override {
    if (text.find_first_of(".eE") == text.npos)
      return refuse("the whole number " + text.substr(0, 40) + " needs more than 64 bits; send it as text");
    if (value == 0 && text.find_first_of("123456789") < text.find_first_of("eE"))
      return refuse("the number " + text.substr(0, 40) + " is too small for a 64-bit float; send it as text");
    return true;
  }

  bool start_object(std::size_t size) override { return start_array(size); }
  bool end_object() override { return end_array(); }
  bool key(string_t& name) override {
    return keys_.back().insert(name).second || refuse("the key " + to_line(name) + " occurs twice; remove one");
  }

  bool start_array(std::size_t) override {
    keys_.emplace_back();
    if (keys_.size() <= body_text_depth_max) return true;
    problem = body_too_deep();
    return false;
  }
  bool end_array() override {
    keys_.pop_back();
    return true;
  }

  bool parse_error(std::size_t, const std::string&, const json::exception& e) override {
    const std::string_view what = e.what(); // "[json.exception.parse_error.101] what it is"
    return refuse("not valid JSON: " + std::string{what.substr(what.find(' ') + 1, 200)});
  }

private:
  bool refuse(std::string why) {
    problem = {errc::bad_value, std::move(why)};
    return false;
  }

  std::vector<std::set<std::string>> keys_; ///< of each open list or object
};

/// Whether a key makes its object the spelling of another value.
bool is_spelling_key(std::string_view key) {
  return key == "$bytes" || key == "$identity" || key == "$float" || key == "$map";
}

error misspelt(const char* right) {
  return {errc::bad_value,
          std::string{"expected "} + right + R"(; write a map that has such a key as {"$map": [[KEY, VALUE], …]})"};
}

expected<unit> write_spelt(msgpack_writer& out, const json& value);

/// The entries of a map in canonical order.
class sorted_entries {
public:
  expected<unit> add(const json& key, const json& value) {
    msgpack_writer encoded;
    HANSE_CHECK(write_spelt(encoded, key));
    if (entries_.emplace(as_text(encoded.view()), &value).second) return ok();
    return error{errc::bad_value, "the key " + to_line(key) + " occurs twice; remove one"};
  }

  expected<unit> write(msgpack_writer& out) const {
    out.map(entries_.size());
    for (const auto& [key, value] : entries_) {
      out.raw(as_byte_view(key));
      HANSE_CHECK(write_spelt(out, *value));
    }
    return ok();
  }

private:
  std::map<std::string, const json*> entries_; ///< strings compare by unsigned bytes
};

expected<unit> write_spelt_map(msgpack_writer& out, const json& object) {
  const auto& pairs = object.at("$map");
  const auto is_pair = [](const json& item) { return item.is_array() && item.size() == 2; };
  if (object.size() != 1 || !pairs.is_array() || !std::ranges::all_of(pairs, is_pair))
    return misspelt(R"(a list of pairs in "$map")");
  sorted_entries entries;
  for (const auto& pair : pairs) HANSE_CHECK(entries.add(pair[0], pair[1]));
  return entries.write(out);
}

expected<unit> write_spelt_float(msgpack_writer& out, const json& object) {
  const auto number = spelt_float(object);
  if (!number) return misspelt(R"("inf", "-inf" or "nan" in "$float")");
  out.real(*number);
  return ok();
}

/// Writes "$bytes" or "$identity". An object may have both, as body_to_json makes it, if they agree.
expected<unit> write_spelt_bytes(msgpack_writer& out, const json& object) {
  std::optional<bytes> data;
  for (const auto& [key, value] : object.items()) {
    if ((key != "$bytes" && key != "$identity") || !value.is_string())
      return misspelt(R"({"$bytes": "01ff"} or {"$identity": "hk1…"})");
    const auto& text = value.get_ref<const std::string&>();
    if (key == "$bytes") {
      auto read = from_hex(text);
      if (!read) return misspelt(R"(pairs of hexadecimal digits in "$bytes")");
      data = *std::move(read);
      continue;
    }
    const auto id = identity::parse(text);
    if (!id) return error{errc::bad_value, "\"$identity\" is no identity: " + to_string(id.error())};
    if (data && !std::ranges::equal(*data, id->wire()))
      return error{errc::bad_value, R"("$bytes" and "$identity" differ; give one of them)"};
    data.emplace(id->wire().begin(), id->wire().end());
  }
  out.blob(*data);
  return ok();
}

expected<unit> write_spelt_object(msgpack_writer& out, const json& object) {
  if (object.contains("$map")) return write_spelt_map(out, object);
  if (object.contains("$float")) return write_spelt_float(out, object);
  if (object.contains("$bytes") || object.contains("$identity")) return write_spelt_bytes(out, object);
  sorted_entries entries;
  for (const auto& [key, value] : object.items()) HANSE_CHECK(entries.add(key, value));
  return entries.write(out);
}

/// body_text_checker has bounded the recursion.
expected<unit> write_spelt(msgpack_writer& out, const json& value) {
  if (value.is_object()) return write_spelt_object(out, value);
  if (value.is_array()) {
    out.array(value.size());
    for (const auto& item : value) HANSE_CHECK(write_spelt(out, item));
  } else {
    write_json_scalar(out, value);
  }
  return ok();
}

/// An identity travels as 33 bytes, and nothing tells it from other bytes. So these get both spellings.
json spelling_of(byte_view data) {
  json spelt{{"$bytes", to_hex(data)}};
  if (const auto id = identity::decode(data)) spelt["$identity"] = to_string(*id);
  return spelt;
}

json read_spelt(msgpack_reader& in);

json read_spelt_map(msgpack_reader& in) {
  auto pairs = json::array();
  bool is_object = true;
  for (auto left = in.map(codec_tokens_max); left > 0 && in.good(); --left) {
    auto& pair = pairs.emplace_back(json::array());
    pair.push_back(read_spelt(in));
    pair.push_back(read_spelt(in));
    is_object = is_object && pair[0].is_string() && !is_spelling_key(pair[0].get_ref<const std::string&>());
  }
  auto object = json::object();
  if (is_object)
    for (auto& pair : pairs) object[pair[0].get<std::string>()] = std::move(pair[1]);
  else
    object["$map"] = std::move(pairs);
  return object;
}

/// The reader bounds the recursion.
json read_spelt(msgpack_reader& in) {
  switch (in.peek().value_or(token_kind::nil)) {
  case token_kind::nil:
    in.raw(); // also reports the end, and a byte that begins no value
    return nullptr;
  case token_kind::boolean:
    return in.boolean();
  case token_kind::unsigned_integer:
    return in.unsigned_integer();
  case token_kind::negative_integer:
    return in.integer();
  case token_kind::real:
    return float_to_json(in.real());
  case token_kind::text:
    return std::string{in.text(SIZE_MAX)};
  case token_kind::blob:
    return spelling_of(in.blob(SIZE_MAX));
  case token_kind::array: {
    auto list = json::array();
    for (auto left = in.array(codec_tokens_max); left > 0 && in.good(); --left) list.push_back(read_spelt(in));
    return list;
  }
  case token_kind::map:
    return read_spelt_map(in);
  }
  return nullptr;
}

expected<unit> check_arguments(byte_view body) {
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  in.raw();
  return in.finish();
}

} // namespace

void write_json_scalar(msgpack_writer& out, const json& value) {
  if (const auto* text = value.get_ptr<const std::string*>())
    is_utf8(*text) ? out.text(*text) : out.blob(as_byte_view(*text));
  else if (value.is_boolean())
    out.boolean(value.get<bool>());
  else if (value.is_number_unsigned())
    out.unsigned_integer(value.get<std::uint64_t>());
  else if (value.is_number_integer())
    out.integer(value.get<std::int64_t>());
  else if (value.is_number())
    out.real(value.get<double>());
  else
    out.nil();
}

json float_to_json(double number) {
  if (std::isfinite(number)) return number;
  return json{{"$float", std::isnan(number) ? "nan" : number > 0 ? "inf" : "-inf"}};
}

std::optional<double> spelt_float(const json& value) {
  using limits = std::numeric_limits<double>;
  if (!value.contains("$float") || value.size() != 1) return std::nullopt;
  const auto& name = value.at("$float");
  if (name == "inf") return limits::infinity();
  if (name == "-inf") return -limits::infinity();
  if (name == "nan") return limits::quiet_NaN();
  return std::nullopt;
}

expected<bytes> body_from_text(std::string_view text, std::string_view handler) {
  body_text_checker checker;
  if (!json::sax_parse(text, &checker)) return checker.problem;
  const auto list = json::parse(text);
  if (!list.is_array()) return error{errc::bad_type, "found " + describe(list)};
  msgpack_writer out;
  HANSE_CHECK(write_spelt(out, list));
  // Arguments that look like a named body get an empty name, so that the receiver does not unwrap them.
  if (!handler.empty() || arguments_of(out.view()).size() != out.size()) {
    const auto arguments = std::exchange(out, msgpack_writer{});
    out.array(2);
    out.blob(to_bytes(std::string{handler_name_prefix} + std::string{handler}));
    out.raw(arguments.view());
  }
  HANSE_CHECK(check_body(out.view(), out.size()));
  return std::move(out).take();
}

expected<unit> check_values(byte_view body) {
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  std::size_t announced = 1;
  for (std::size_t seen = 0; seen < announced && in.good(); ++seen) {
    const auto kind = in.peek();
    if (kind == token_kind::array)
      announced += in.array(codec_tokens_max);
    else if (kind == token_kind::map)
      announced += 2 * in.map(codec_tokens_max);
    else
      in.raw();
    if (announced > codec_tokens_max) return errc::too_long;
  }
  return in.finish();
}

expected<json> body_to_json(byte_view body) {
  HANSE_CHECK(check_values(body));
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  auto value = read_spelt(in);
  HANSE_CHECK(in.finish());
  return value;
}

byte_view arguments_of(byte_view body) {
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  if (in.array(2) != 2 || in.peek() != token_kind::blob) return body;
  if (!as_text(in.blob(body.size())).starts_with(handler_name_prefix) || in.peek() != token_kind::array) return body;
  const auto arguments = in.raw();
  return in.finish() ? arguments : body;
}

expected<unit> check_body(byte_view body, std::size_t size_max) {
  if (body.size() > size_max) {
    const auto limit =
        size_max % (1 << 20) == 0 ? std::to_string(size_max >> 20) + " MiB" : std::to_string(size_max >> 10) + " KiB";
    return error{errc::too_long, "the body has " + std::to_string(body.size()) + " bytes and may have " + limit +
                                     "; send larger data as content"};
  }
  if (msgpack_reader{body, size_max}.peek() != token_kind::array)
    return error{errc::bad_type, "a body is a list of arguments"};
  const bool may_become_json = size_max < message_size_max;
  const auto read = may_become_json ? check_values(body) : check_arguments(body);
  if (read) return ok();
  if (read.error() == errc::too_deep) return body_too_deep();
  if (read.error() == errc::too_long)
    return error{errc::too_long, "a body has at most " +
                                     std::to_string(may_become_json ? codec_tokens_max : arguments_tokens_max) +
                                     " values; send larger data as content"};
  return error{read.code(), "the body is not canonical msgpack"};
}

void spell_out_body(json& answer, const char* key) {
  if (!answer.contains("msgpack")) return;
  const auto& given = answer["msgpack"];
  const auto body = given.is_binary() ? to_bytes(std::as_bytes(std::span{given.get_binary()}))
                                      : from_hex(given.get_ref<const std::string&>());
  if (!body) return;
  auto value = body_to_json(*body);
  answer[key] = value ? *std::move(value) : spelling_of(*body);
  answer.erase("msgpack");
}

} // namespace hanse::app
