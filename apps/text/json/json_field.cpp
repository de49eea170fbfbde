#include "hanse/text/json/json_field.hpp"

#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_table.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

std::string field(const nlohmann::json& object, const char* key, const std::string& otherwise) {
  const auto i = object.find(key);
  if (i == object.end() || i->is_null() || *i == "") return otherwise;
  return printable(i->is_string() ? i->get<std::string>() : to_line(*i));
}

} // namespace hanse::app
