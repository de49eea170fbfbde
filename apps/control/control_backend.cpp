#include "hanse/control/control_backend.hpp"

#include "hanse/crypto/text.hpp"

namespace hanse::app {

using nlohmann::json;

expected<unit> control_request::check() {
  in.finish();
  if (in.problems().empty()) return ok();
  return error{errc::bad_value, in.problems().to_error().detail};
}

expected<memory_share::hold> control_request::await_turn() const {
  if (const auto client = connection.lock(); client && memory->is_bounded() && !client->await_reading())
    return error{errc::queue_full, "the program has stopped reading, and the node has no memory to keep more for it"};
  return memory->await_turn();
}

control_result control_backend::answer(std::string_view line, int file, std::function<bool(nlohmann::json)> progress,
                                       bool is_program, request_input input,
                                       std::weak_ptr<client_connection> connection) {
  return answer(json_document::parse(line, "", control_line_max), file, std::move(progress), is_program,
                std::move(input), std::move(connection));
}

control_result control_backend::answer(const expected<json_document>& document, int file,
                                       std::function<bool(nlohmann::json)> progress, bool is_program,
                                       request_input input, std::weak_ptr<client_connection> connection) {
  if (!document) return error{errc::bad_value, document.error().detail};
  problem_list problems{*document};
  object_reader in{problems, document->root(), ""};
  const auto name = in.required_text("command");
  if (in.has("channel")) in.number("channel", 1, INT64_MAX, 0); // the connection has dealt with it
  if (!problems.empty()) return error{errc::bad_value, problems.to_error().detail};
  const auto found = commands.find(name);
  if (found == commands.end()) {
    std::vector<std::string> names;
    std::string listed;
    for (const auto& [known, command] : commands) {
      if (is_program && !command.for_programs) continue;
      listed += (names.empty() ? "; known here: " : ", ") + known;
      names.push_back(known);
    }
    const auto close = suggestion(name, names);
    return error{errc::bad_value, "unknown command \"" + name + "\"" + (close.empty() ? listed : close)};
  }
  if (is_program && !found->second.for_programs)
    return error{errc::permission_denied, "\"" + name + "\" is for the node's owner, at its control socket"};
  control_request request{in, file};
  if (progress) request.progress = std::move(progress);
  request.input = std::move(input);
  request.is_program = is_program;
  request.connection = std::move(connection);
  request.memory = memory.get();
  try {
    return found->second.answer(request);
  } catch (const std::exception& e) {
    return error{errc::internal, e.what()}; // a bug of the backend must not end the node
  }
}

json to_json(const error& e) {
  if (e.code == errc::none) return nullptr;
  return {{"code", to_string(e.code)}, {"detail", without_invitations(e.detail)}};
}

errc errc_of(std::string_view name) noexcept {
  for (int number = 1; number < 256; ++number) {
    auto code = static_cast<std::uint8_t>(number);
    if (is_known_errc(code) && to_string(static_cast<errc>(code)) == name) return static_cast<errc>(code);
  }
  return errc::internal;
}

json reply_message(control_result result, std::uint64_t channel) {
  auto message = json::object();
  message["done"] = true;
  message["ok"] = result.has_value();
  message[result ? "result" : "error"] = result ? *std::move(result) : to_json(result.error());
  if (channel != 0) message["channel"] = channel;
  return message;
}

json progress_message(json fields, std::uint64_t channel) {
  fields["done"] = false;
  if (channel != 0) fields["channel"] = channel;
  return fields;
}

std::string encode_reply(const control_result& result, std::uint64_t channel) {
  return to_line(reply_message(result, channel));
}

std::optional<control_result> decode_reply(const std::string& line) {
  auto parsed = parse_json(line, 2 * request_depth_max); // an answer wraps what a request has brought
  auto reply = parsed ? std::move(*parsed) : json{};
  return take_result(reply);
}

std::optional<control_result> take_result(json& reply) {
  if (!reply.is_object()) return control_result{error{errc::bad_value, "the node's answer is no JSON object"}};
  if (reply.value("done", json{}) != true) return std::nullopt;
  if (reply.value("ok", json{}) == true)
    return control_result{reply.contains("result") ? std::move(reply["result"]) : json::object()};
  const auto text = [why = reply.value("error", json{})](const char* key) {
    const auto value = why.is_object() ? why.value(key, json{}) : json{};
    return value.is_string() ? value.get<std::string>() : std::string{};
  };
  return control_result{error{errc_of(text("code")), text("detail")}};
}

} // namespace hanse::app
