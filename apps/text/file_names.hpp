// What the name of a file says about its content.
#pragma once

#include <algorithm>
#include <cctype>
#include <string_view>

namespace hanse::app {

/// Returns whether a name ends in ".json", in any letter case.
inline bool is_json_name(std::string_view name) {
  constexpr std::string_view ending = ".json";
  const auto is_same = [](unsigned char given, char wanted) { return std::tolower(given) == wanted; };
  return name.size() >= ending.size() && std::ranges::equal(name.substr(name.size() - ending.size()), ending, is_same);
}

} // namespace hanse::app
