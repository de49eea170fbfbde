// The last of the precompiled headers. It uses the templates that nearly every unit uses, so that Clang instantiates
// them only once. Nothing calls these functions, and a use that is missing here costs only time.
#pragma once
#ifdef __clang__ // GCC would instantiate all of this again in each unit

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <format>
#include <set>

namespace hanse::precompiled {

template <class T>
void use_value(T value) {
  value = T(value);
  value = std::as_const(value);
  (void)T(std::move(value));
}

template <class T>
expected<T> use_result(T value, std::optional<T> maybe, expected<T> result) {
  use_value(maybe);
  use_value(result);
  maybe = value;
  if (!result) return result.error();
  maybe = *std::move(result);
  return expected<T>{*maybe};
}

template <class T>
void use_list(std::vector<T> list, const std::vector<T>& other) {
  use_value(list);
  list.reserve(other.size());
  for (const auto& item : other) list.push_back(item);
  for (auto& item : list) list.push_back(std::move(item));
}

template <class Key>
bool use_key(std::vector<Key> list, const std::vector<Key>& other, std::set<Key> set, const Key& key) {
  use_value(set);
  set.insert(key);
  list.insert(list.end(), other.begin(), other.end());
  std::ranges::sort(list);
  return list == other || set.contains(key) || set.erase(key) || std::ranges::find(other, key) == other.end();
}

template <class Key, class T>
bool use_map(std::map<Key, T> map, const Key& key) {
  use_value(map);
  map[key] = std::as_const(map).at(key);
  return map.contains(key) || map.erase(key) || map.erase(map.find(key)) == map.end();
}

template <class... T>
void use_types() {
  ((void)use_list<T>, ...);
  ((void)use_result<T>, ...);
}

inline std::string use_basics(const std::string& text) {
  use_types<bytes, std::string, identity, protocol_id, post, record, std::uint64_t, std::uint32_t>();
  (void)use_key<std::string>;
  (void)use_key<identity>;
  (void)use_key<std::uint64_t>;
  (void)use_map<std::string, std::string>;
  (void)use_map<std::string, std::size_t>;
  (void)use_map<identity, std::size_t>;
  return "" + text + "" + text + ' ' + std::format("{}", text);
}

#ifdef NLOHMANN_JSON_VERSION_MAJOR
inline bool use_json(nlohmann::json json, const nlohmann::json& other, const std::string& text) {
  use_types<nlohmann::json>();
  json = {nlohmann::json::parse(text), text, json.dump(), true, 0, 0U, 0UL, 0.0, std::vector{text}, other};
  json.push_back(other[text].get<std::string>());
  for (const auto& [key, item] : other.items()) json[key] = item.value("", "");
  return json == other || json < other || json.contains(text);
}
#endif

} // namespace hanse::precompiled
#endif
