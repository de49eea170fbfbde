#include "hanse/node/commands/json_body.hpp"

#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace hanse::app {

using nlohmann::json;

namespace {

bool is_hex(std::string_view text) {
  return text.starts_with("0x") && text.size() % 2 == 0 &&
         text.find_first_not_of("0123456789abcdefABCDEF", 2) == text.npos;
}

/// Returns false if the value is nested deeper than arguments_depth_max, which bounds the recursion.
bool write(msgpack_writer& out, const json& value, std::size_t depth) {
  if (const auto number = spelt_float(value)) {
    out.real(*number);
    return true;
  }
  if (value.is_structured() && depth > arguments_depth_max) return false;
  if (value.is_array()) {
    out.array(value.size());
    return std::ranges::all_of(value, [&](const json& item) { return write(out, item, depth + 1); });
  }
  if (value.is_object()) { // engines read maps as arrays of pairs (actors/engine/body.hpp)
    out.array(value.size());
    for (const auto& [key, item] : value.items()) {
      out.array(2);
      write_json_scalar(out, key);
      if (!write(out, item, depth + 2)) return false;
    }
  } else if (const auto* text = value.get_ptr<const std::string*>(); text && is_hex(*text)) {
    out.blob(*from_hex(std::string_view{*text}.substr(2)));
  } else {
    write_json_scalar(out, value);
  }
  return true;
}

/// The reader bounds the recursion.
json read(msgpack_reader& in) {
  auto kind = in.peek();
  if (!kind) {
    in.fail(errc::truncated);
    return nullptr;
  }
  switch (*kind) {
  case token_kind::nil:
    in.nil();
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
  case token_kind::blob: {
    auto data = in.blob(SIZE_MAX);
    if (data.size() == identity::size_bytes)
      if (auto id = identity::decode(data)) return to_string(*id);
    return "0x" + to_hex(data);
  }
  case token_kind::array: {
    auto result = json::array();
    for (auto left = in.array(codec_tokens_max); left > 0 && in.good(); --left) result.push_back(read(in));
    return result;
  }
  case token_kind::map: {
    auto result = json::object();
    for (auto left = in.map(codec_tokens_max); left > 0 && in.good(); --left) {
      auto key = std::string{in.text(codec_size_max)};
      result[key] = read(in);
    }
    return result;
  }
  }
  return nullptr;
}

expected<bytes> encode_json_body(const json& list) {
  if (!list.is_array())
    return error{errc::bad_value, "a body is a JSON array of the handler's arguments, such as [\"add\", 3, 4]"};
  msgpack_writer out;
  if (!write(out, list, 1)) return errc::too_deep;
  return std::move(out).take();
}

expected<json> decode_json_body(byte_view body) {
  HANSE_CHECK(check_values(body));
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  auto value = read(in);
  HANSE_CHECK(in.finish());
  return value;
}

} // namespace

expected<bytes> body_of(given_body given, std::size_t size_max) {
  if (given.msgpack.has_value() == given.body.has_value())
    return error{errc::bad_value, R"(expected either "msgpack", in hexadecimal, or "body", a list)"};
  HANSE_TRY(auto body, given.body ? encode_json_body(*given.body) : *std::move(given.msgpack));
  HANSE_CHECK(check_body(body, size_max));
  return body;
}

expected<given_body> body_as(byte_view body, bool as_msgpack) {
  given_body made;
  if (as_msgpack) {
    made.msgpack = to_bytes(body);
  } else {
    HANSE_TRY(made.body.emplace(), decode_json_body(body));
  }
  return made;
}

expected<unit> add_results(send_request::reply& sent, byte_view results, bool as_msgpack, bool adds_exact_reply) {
  auto given = body_as(results, as_msgpack);
  if (!given && !adds_exact_reply) return given.error();
  if (adds_exact_reply) sent.exact_reply = to_bytes(results);
  if (given) {
    sent.plain = std::move(given->body);
    sent.msgpack = std::move(given->msgpack);
  } else {
    sent.plain.emplace(nullptr);
  }
  return ok();
}

} // namespace hanse::app
