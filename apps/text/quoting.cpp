#include "hanse/text/quoting.hpp"

#include <algorithm>

namespace hanse::app {

std::string shell_word(std::string_view text) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view{"+,-./:@_"}.find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string{text};
  std::string word = "'";
  for (const char c : text) // within quotes, fish still reads a backslash, and csh an exclamation mark
    word += c == '\'' || c == '\\' || c == '!' ? std::string{'\'', '\\', c, '\''} : std::string{c};
  return word + "'";
}

std::string csv_field(std::string_view text) {
  std::string field = "\"";
  for (const char c : text) field.append(c == '"' ? 2 : 1, c);
  return field + '"';
}

std::string file_name_part(std::string_view name) {
  std::string part;
  for (const char c : name) part += c == '/' ? "%2F" : c == '\0' ? "%00" : c == '%' ? "%25" : std::string{c};
  return part;
}

} // namespace hanse::app
