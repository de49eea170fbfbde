// Turns the parameters of an engine into msgpack, which body_loader.cpp reads into a struct.
#include "hanse/actors/engine/engine_registry.hpp"

#include <cmath>
#include <nlohmann/json.hpp>

namespace hanse {
namespace {

bool write_parameter(msgpack_writer& out, const nlohmann::json& value, std::size_t depth) {
  if (depth > codec_depth_max) return false;
  const auto write_inner = [&out, depth](const nlohmann::json& inner) {
    return write_parameter(out, inner, depth + 1);
  };
  if (value.is_array()) {
    out.array(value.size());
    return std::all_of(value.begin(), value.end(), write_inner);
  }
  if (value.is_object()) {
    std::map<bytes, const nlohmann::json*> by_encoded_key;
    for (auto i = value.begin(); i != value.end(); ++i) by_encoded_key[*encode_body(i.key())] = &i.value();
    out.map(value.size());
    return std::ranges::all_of(by_encoded_key, [&](const auto& entry) {
      out.raw(byte_view{entry.first}.subspan(1));
      return write_inner(*entry.second);
    });
  }
  if (value.is_number_float()) {
    out.real(value.get<double>());
  } else {
    const auto scalar = nlohmann::json::to_msgpack(value);
    out.raw(std::as_bytes(std::span{scalar}));
  }
  return true;
}

void make_whole(nlohmann::json& value) {
  if (value.is_structured())
    for (auto& inner : value) make_whole(inner);
  if (!value.is_number_float()) return;
  if (const auto number = value.get<double>(); number == std::floor(number) && std::abs(number) <= 0x1p53)
    value = static_cast<std::int64_t>(number);
}

} // namespace

std::string internal::with_whole_numbers(std::string_view text) {
  auto value = nlohmann::json::parse(text, nullptr, false);
  make_whole(value);
  return value.dump();
}

expected<bytes> internal::body_of_json(std::string_view text) {
  const auto value = nlohmann::json::parse(text, nullptr, false);
  if (!value.is_object()) return error{errc::bad_config, "the parameters are no JSON object"};
  msgpack_writer out;
  out.array(1);
  if (!write_parameter(out, value, 1)) return error{errc::bad_config, "the parameters are nested too deeply"};
  return std::move(out).take();
}

} // namespace hanse
