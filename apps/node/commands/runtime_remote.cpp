#include "hanse/node/commands/runtime_remote.hpp"

#include "hanse/actors/engine/body.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/own_messages.hpp"

namespace hanse::app {

using nlohmann::json;
using std::chrono::milliseconds;

namespace {

const protocol_id remote_protocol{"hanse.control", 1, 0};
constexpr std::size_t passed_progress_max = 1024; ///< bytes; longer lines carry data, such as a backup

control_result answer_operator(const std::filesystem::path& socket, const envelope& m,
                               const progress_watch& on_progress) {
  HANSE_TRY(const auto text, decode_body<std::string>(m.body.view()));
  const auto request = parse_json(std::get<0>(text), request_depth_max);
  if (!request || !request->is_object()) return error{errc::bad_value, "expected a request as at the control socket"};
  return ask_node(socket, *request, milliseconds{m.ttl_ms}, nullptr, -1, on_progress);
}

/// The last progress line before an error says how far the request has come, so it travels with that error.
bytes reply_to_operator(const std::filesystem::path& socket, const envelope& m) {
  json last;
  const auto result = answer_operator(socket, m, [&last](const json& progress) { last = progress; });
  auto line = encode_reply(result);
  if (const auto text = to_line(last); !result && last.is_object() && text.size() <= passed_progress_max)
    line.insert(line.size() - 1, R"(,"progress":)" + text);
  auto body = encode_body(line);
  if (body && body->size() > body_size_max)
    body = encode_body(encode_reply(error{errc::too_long, "the answer is too long for a message"}));
  return std::move(*body);
}

} // namespace

expected<unit> serve_operators(node& n, const control_config& config) {
  const auto admit = [operators = config.operators](const identity& caller) -> expected<unit> {
    if (std::ranges::contains(operators, caller)) return ok();
    return error{errc::permission_denied,
                 "the other node does not name this one among the \"operators\" in its configuration; add " +
                     to_string(caller)};
  };
  return operate::serve_in_background(n, remote_protocol.name, admit,
                                      std::bind_front(reply_to_operator, config.socket));
}

control_result ask_remote(const node_parts& n, const node_life& life, control_request& r) {
  HANSE_TRY(const auto remote, read_request<remote_request>(*r.in.whole()));
  if (!remote.request.is_object()) return error{errc::bad_value, "request: expected an object"};
  const milliseconds timeout{remote.timeout_ms};
  HANSE_TRY(const auto node, resolve_node(n, remote.node));
  HANSE_TRY(auto body, encode_body(to_line(remote.request)));
  auto p = note_to(n.node->id(), node, remote_protocol, shared_bytes{std::move(body)});
  p.message.kind = message_kind::ask;
  HANSE_TRY(const auto a, wait_for(*n.node, life, std::move(p), timeout));
  HANSE_TRY(const auto line, decode_body<std::string>(a.body.view()));
  auto result = decode_reply(std::get<0>(line)).value_or(error{errc::schema_mismatch, "the node's answer is garbled"});
  if (result) return result;
  if (const auto reply = parse_json(std::get<0>(line)); reply && reply->contains("progress"))
    if (const auto& progress = reply->at("progress"); progress.is_object()) r.progress(progress);
  return result;
}

} // namespace hanse::app
