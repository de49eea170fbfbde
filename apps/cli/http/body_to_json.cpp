#include "hanse/cli/http/body_to_json.hpp"

#include "hanse/crypto/identity.hpp"
#include "hanse/text/json/body_text.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>
#include <openssl/evp.h>

namespace hanse::app::ingress {
namespace {

const shape untyped;

msgpack_reader reader_of_values(byte_view values) {
  msgpack_reader in{values, values.size()};
  in.allow_arguments();
  return in;
}

/// Writes text at once, because building a document first would cost more than the call.
class result_writer {
public:
  explicit result_writer(bool is_cpp) : is_cpp_(is_cpp) {}

  std::string out;

  void write_results(const handler& h, msgpack_reader& in) {
    const auto count = in.array(arguments_tokens_max);
    if (h.results_vary)
      write_items(count, in, [](std::size_t) { return &untyped; });
    else if (count == 0)
      out += "null";
    else if (count == 1 && h.results.size() <= 1)
      write(h.results.empty() ? untyped : *h.results[0].type, in);
    else
      write_items(count, in, [&](std::size_t i) { return h.results.size() > 1 ? type_at(h.results, i) : &untyped; });
  }

private:
  static const shape* type_at(const std::vector<part>& parts, std::size_t i) {
    return i < parts.size() ? parts[i].type : &untyped;
  }

  /// Returns the size of the next list, without reading it.
  static std::size_t size_of_list(const msgpack_reader& in) {
    return reader_of_values(in.rest()).array(arguments_tokens_max);
  }

  /// The reader bounds the recursion.
  void write(const shape& type, msgpack_reader& in) {
    const auto next = in.peek().value_or(token_kind::nil);
    if (type.kind == shape::variant && !is_cpp_) return write_union(type, in);
    switch (next) {
    case token_kind::nil:
      in.raw(); // also reports a byte that begins no value
      out += "null";
      return;
    case token_kind::boolean:
      out += in.boolean() ? "true" : "false";
      return;
    case token_kind::unsigned_integer: {
      const auto number = in.unsigned_integer();
      return write_integer(number, type.kind == shape::integer && number > std::uint64_t{exact_integer_max});
    }
    case token_kind::negative_integer: {
      const auto number = in.integer();
      return write_integer(number, type.kind == shape::integer && number < -exact_integer_max);
    }
    case token_kind::real:
      return write_real(in.real());
    case token_kind::text:
      return write_text(in.text(SIZE_MAX));
    case token_kind::blob:
      return write_blob(type, in);
    case token_kind::array:
      return write_array(type, in);
    case token_kind::map:
      return write_map(type, in);
    }
  }

  void write_union(const shape& type, msgpack_reader& in) {
    const auto& alternative = alternative_for(type, in);
    const auto at = out.size();
    write(alternative, in);
    if (alternative.kind == shape::integer && out[at] == '"' && spells_integers(type))
      out.insert(at, "{\"$integer\":") += '}';
  }

  void write_integer(auto number, bool as_text) {
    out += as_text ? '"' + std::to_string(number) + '"' : std::to_string(number);
  }

  void write_real(double number) {
    if (!std::isfinite(number)) {
      out += float_to_json(number).dump();
      return;
    }
    std::array<char, 32> digits;
    const std::string_view text{digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr};
    out += text;
    if (text.find_first_of(".e") == text.npos) out += ".0";
  }

  void write_text(std::string_view text) {
    const auto needs_escape = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == '"' || c == '\\'; };
    if (std::ranges::any_of(text, needs_escape))
      out += nlohmann::json(text).dump();
    else
      ((out += '"') += text) += '"';
  }

  void write_spelt(byte_view value, msgpack_reader& in) {
    if (const auto spelt = body_to_json(value))
      out += spelt->dump();
    else
      in.fail(spelt.error());
  }

  void write_blob(const shape& type, msgpack_reader& in) {
    const auto value = in.raw();
    const auto data = reader_of_values(value).blob(SIZE_MAX);
    if (type.kind == shape::identity || type.kind == shape::opaque || (type.kind == shape::text && !is_cpp_))
      if (const auto id = identity::decode(data)) return write_text(to_string(*id));
    if (type.kind != shape::binary) return write_spelt(value, in);
    out += '"';
    const auto at = out.size();
    out.resize(at + (data.size() + 2) / 3 * 4 + 1); // the library ends the text with a zero
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(&out[at]), as_uint8(data), static_cast<int>(data.size()));
    out.back() = '"';
  }

  void write_items(std::size_t count, msgpack_reader& in, const auto& type_of) {
    out += '[';
    for (std::size_t i = 0; i < count && in.good(); ++i) {
      if (i != 0) out += ',';
      write(*type_of(i), in);
    }
    out += ']';
  }

  void write_array(const shape& type, msgpack_reader& in) {
    const auto count = in.array(arguments_tokens_max);
    if (type.kind == shape::record) return write_record(type, count, in);
    if (type.kind == shape::map) return write_entries(type, count, true, in);
    if (type.kind == shape::wrapper && count == 1) return write(*type.parts[0].type, in);
    if (type.kind == shape::variant && count == 2 && in.peek() == token_kind::text) {
      out += '{';
      write_member(type, in);
      out += '}';
      return;
    }
    write_items(count, in, [&](std::size_t i) {
      return type.kind == shape::list    ? type.parts[0].type
             : type.kind == shape::tuple ? type_at(type.parts, i)
                                         : &untyped;
    });
  }

  /// Reads a name and the value of the part that has this name.
  void write_member(const shape& type, msgpack_reader& in) {
    const auto name = in.text(SIZE_MAX);
    const auto known = std::ranges::find(type.parts, name, &part::name);
    write_text(name);
    out += ':';
    write(known == type.parts.end() ? untyped : *known->type, in);
  }

  void write_record(const shape& type, std::size_t count, msgpack_reader& in) {
    out += '{';
    for (std::size_t i = 0; i < std::min(count, type.parts.size()); ++i) {
      const auto& field = type.parts[i];
      if (i != 0) out += ',';
      write_text(field.name);
      out += ':';
      if (!field.fallback.empty() && in.nil())
        write_fallback(field);
      else
        write(*field.type, in);
    }
    if (count > type.parts.size()) { // a newer version of the type has added these
      out += type.parts.empty() ? "\"$unknown\":" : ",\"$unknown\":";
      write_items(count - type.parts.size(), in, [](std::size_t) { return &untyped; });
    }
    out += '}';
  }

  /// Unknown fields stand apart, so that a request can return them although it must not have a misspelt name.
  void write_named_record(const shape& type, std::size_t count, msgpack_reader& in) {
    std::string unknown;
    std::vector<bool> is_written(type.parts.size());
    const auto begin_member = [this] { out += out.back() == '{' ? "" : ","; };
    out += '{';
    for (std::size_t i = 0; i < count && in.good(); ++i) {
      const auto known = std::ranges::find(type.parts, reader_of_values(in.rest()).text(SIZE_MAX), &part::name);
      if (known == type.parts.end()) {
        out.swap(unknown);
        out += out.empty() ? '{' : ',';
        write_member(untyped, in);
        out.swap(unknown);
        continue;
      }
      is_written[static_cast<std::size_t>(known - type.parts.begin())] = true;
      begin_member();
      write_member(type, in);
    }
    for (std::size_t i = 0; i < type.parts.size(); ++i) { // C++ leaves out a field that is empty or has its fallback
      if (is_written[i] || !is_cpp_) continue;
      begin_member();
      write_text(type.parts[i].name);
      out += type.parts[i].fallback.empty() ? ":null" : ":";
      if (!type.parts[i].fallback.empty()) write_fallback(type.parts[i]);
    }
    if (!unknown.empty()) {
      begin_member();
      out += "\"$unknown\":" + unknown + '}';
    }
    out += '}';
  }

  /// A fallback has no absent field. In a forged description, such a field could lead back to the same fallback.
  void write_fallback(const part& field) {
    auto in = reader_of_values(field.fallback);
    const bool is_nested = std::exchange(is_in_fallback_, true);
    if (is_nested)
      out += "null";
    else
      write(*field.type, in);
    is_in_fallback_ = is_nested;
  }

  void write_map(const shape& type, msgpack_reader& in) {
    const bool has_typed_keys = type.kind == shape::map && type.parts[0].type->kind != shape::any;
    if (!has_typed_keys && !has_plain_keys(in)) return write_spelt(in.raw(), in);
    const auto count = in.map(arguments_tokens_max);
    if (type.kind == shape::map) return write_entries(type, count, false, in);
    if (type.kind == shape::record) return write_named_record(type, count, in);
    out += '{';
    for (std::size_t i = 0; i < count && in.good(); ++i) {
      if (i != 0) out += ',';
      write_member(untyped, in);
    }
    out += '}';
  }

  /// Whether each key of the next map is a text that spells no other value.
  static bool has_plain_keys(const msgpack_reader& at) {
    auto in = reader_of_values(at.rest());
    for (auto left = in.map(arguments_tokens_max); left > 0; --left) {
      if (in.peek() != token_kind::text || in.text(SIZE_MAX).starts_with('$')) return false;
      if (left > 1) in.raw();
    }
    return true;
  }

  void write_entries(const shape& type, std::size_t count, bool is_in_pairs, msgpack_reader& in) {
    const bool is_object = type.has_text_keys();
    out += is_object ? '{' : '[';
    for (std::size_t i = 0; i < count && in.good(); ++i) {
      if (i != 0) out += ',';
      if (is_in_pairs) in.array_exactly(2);
      if (!is_object) out += '[';
      const auto key_at = out.size();
      write(*type.parts[0].type, in);
      if (is_object && out[key_at] != '"') {
        const auto key = out.substr(key_at);
        out.resize(key_at);
        write_text(key);
      }
      out += is_object ? ':' : ',';
      write(*type.parts[1].type, in);
      if (!is_object) out += ']';
    }
    out += is_object ? '}' : ']';
  }

  /// A union of Python travels without a tag, so the form of the value tells the alternative.
  static const shape& alternative_for(const shape& type, const msgpack_reader& in) {
    const shape* best = &untyped;
    for (const auto& alternative : type.parts)
      if (has_form_of(*alternative.type, in) && (best == &untyped || best->kind == shape::binary ||
                                                 (best->kind == shape::map && alternative.type->kind == shape::record)))
        best = alternative.type;
    return *best;
  }

  static bool has_form_of(const shape& type, const msgpack_reader& at) {
    const auto next = at.peek();
    switch (type.kind) {
    case shape::integer:
      return next == token_kind::unsigned_integer || next == token_kind::negative_integer;
    case shape::binary:
      return next == token_kind::blob;
    case shape::identity:
      return next == token_kind::blob && identity::decode(reader_of_values(at.rest()).blob(SIZE_MAX));
    case shape::list:
      return next == token_kind::array;
    case shape::map:
      return next == token_kind::map;
    case shape::tuple:
    case shape::record:
      if (type.kind == shape::record && !type.is_by_position) return next == token_kind::map && has_fields_of(type, at);
      return next == token_kind::array && size_of_list(at) == type.parts.size();
    default:
      return false;
    }
  }

  static bool has_fields_of(const shape& type, const msgpack_reader& at) {
    auto in = reader_of_values(at.rest());
    std::size_t known = 0;
    for (auto left = in.map(arguments_tokens_max); left > 0 && in.peek() == token_kind::text; --left) {
      known += std::ranges::find(type.parts, in.text(SIZE_MAX), &part::name) != type.parts.end();
      in.raw();
    }
    return known == type.parts.size();
  }

  const bool is_cpp_;
  bool is_in_fallback_ = false;
};

} // namespace

bool spells_integers(const shape& variant) {
  const auto has = [&variant](shape::kind_type kind) {
    return std::ranges::contains(variant.parts, kind, [](const part& p) { return p.type->kind; });
  };
  return has(shape::integer) && (has(shape::text) || has(shape::binary) || has(shape::any));
}

expected<std::string> json_of_results(const interface& engine, const handler& h, byte_view body) {
  auto in = reader_of_values(body);
  result_writer writer{engine.is_cpp};
  writer.write_results(h, in);
  HANSE_CHECK(in.finish());
  return std::move(writer.out);
}

expected<std::string> json_of_values(byte_view body) {
  handler any{};
  any.results_vary = true;
  return json_of_results(interface{}, any, body);
}

} // namespace hanse::app::ingress
