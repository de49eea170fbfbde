#include "hanse/control/requests/request.hpp"

namespace hanse::app {

expected<unit> read_request_into(const nlohmann::json& message, const field_list& fields) {
  std::string problems;
  forms::read_fields(message, fields, {problems, true});
  if (problems.empty()) return ok();
  return error{errc::bad_value, std::move(problems)};
}

nlohmann::json request_message(const char* command, const field_list& given, const field_list& defaults) {
  auto message = forms::write_fields(given);
  for (const auto& rule : defaults.rules)
    if (const auto found = message.find(rule.key);
        found != message.end() && !rule.is_required && *found == rule.form->write(rule.value))
      message.erase(found);
  message["command"] = command;
  return message;
}

} // namespace hanse::app
