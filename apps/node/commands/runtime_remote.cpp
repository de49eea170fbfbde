#include "hanse/node/commands/runtime_remote.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine/body.hpp"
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

/// Passes the operators' commands to the control socket. Each runs in a thread of its own, because it may take long.
class operator_service {
public:
  static inline const char* name = "hanse.operators";

  operator_service(service_actor::pointer self, std::shared_ptr<node_core> core, control_config config)
      : self_(self), core_(std::move(core)), config_(std::move(config)) {}

  service_actor::behavior_type make_behavior() {
    return {
        [this](std::vector<inbound>& messages) {
          for (const auto& in : messages)
            if (in.message.kind == message_kind::ask) take(in.message);
        },
        [](link_up_atom, const identity&) {},
        [](link_down_atom, const identity&) {},
        [this](stop_atom) { self_->quit(); },
    };
  }

private:
  void take(const envelope& m) {
    const auto& id = core_->services->self;
    if (std::ranges::find(config_.operators, m.source) == config_.operators.end())
      return compat::send(self_, core_->router,
                          std::vector<post>{refusal_of(
                              id, m,
                              {errc::permission_denied, "the other node does not name this one among the \"operators\" "
                                                        "in its configuration; add " +
                                                            to_string(m.source)})});
    internal::run_in_background(self_->home_system(), [core = core_, socket = config_.socket, m] {
      auto body = encode_body(reply_line(socket, m));
      if (body && body->size() > body_size_max)
        body = encode_body(encode_reply(error{errc::too_long, "the answer is too long for a message"}));
      compat::anon_send(core->router,
                        std::vector<post>{reply_to(core->services->self, m, shared_bytes{std::move(*body)})});
    });
  }

  /// The last progress line before an error says how far the request has come, so it travels with that error.
  static std::string reply_line(const std::filesystem::path& socket, const envelope& m) {
    json last;
    const auto result = answer(socket, m, [&last](const json& progress) { last = progress; });
    auto line = encode_reply(result);
    if (const auto text = to_line(last); !result && last.is_object() && text.size() <= passed_progress_max)
      line.insert(line.size() - 1, R"(,"progress":)" + text);
    return line;
  }

  static control_result answer(const std::filesystem::path& socket, const envelope& m,
                               const progress_watch& on_progress) {
    HANSE_TRY(const auto text, decode_body<std::string>(m.body.view()));
    const auto request = parse_json(std::get<0>(text), request_depth_max);
    if (!request || !request->is_object()) return error{errc::bad_value, "expected a request as at the control socket"};
    return ask_node(socket, *request, milliseconds{m.ttl_ms}, nullptr, -1, on_progress);
  }

  service_actor::pointer self_;
  std::shared_ptr<node_core> core_;
  control_config config_;
};

} // namespace

expected<unit> serve_operators(node& n, const control_config& config) {
  return n.register_service(remote_protocol.name,
                            n.system().spawn<service_actor::stateful_impl<operator_service>>(n.core(), config));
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
  auto result = decode_reply(std::get<0>(line)).value_or(error{errc::schema_mismatch, "the node's answer is no reply"});
  if (result) return result;
  if (const auto reply = parse_json(std::get<0>(line)); reply && reply->contains("progress"))
    if (const auto& progress = reply->at("progress"); progress.is_object()) r.progress(progress);
  return result;
}

} // namespace hanse::app
