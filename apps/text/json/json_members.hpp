// Makes JSON of structs without naming each member twice.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <nlohmann/json.hpp>

/// Returns a JSON object with these members of `value`, under their own names.
#define HANSE_MEMBERS(value, ...)                                                                                      \
  [](const auto& nlohmann_json_t) {                                                                                    \
    nlohmann::json nlohmann_json_j;                                                                                    \
    NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_TO, __VA_ARGS__))                                           \
    return nlohmann_json_j;                                                                                            \
  }(value)

namespace hanse {

/// Types that are their text in JSON.
template <class T>
concept shown_as_text = std::same_as<T, identity> || std::same_as<T, protocol_id> || std::same_as<T, trace_id>;

void to_json(nlohmann::json& j, const shown_as_text auto& value) {
  j = to_string(value);
}

inline void to_json(nlohmann::json& j, const weighted_address& a) {
  j = a.address;
}

/// The error's text, or null if there is none.
inline void to_json(nlohmann::json& j, const error& e) {
  if (e.code != errc::none) j = to_string(e);
}

} // namespace hanse
