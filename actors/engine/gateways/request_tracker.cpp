// See request_tracker.hpp.
#include "hanse/actors/engine/gateways/request_tracker.hpp"

#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

std::atomic<std::uint64_t> last_request_number{0};

/// Returns the actor that answers a delegated request of an own peer, which is the sender of the response there.
/// Returns none if the callee answers itself.
std::optional<actor_address> name_responder(const open_request& r, const caf::strong_actor_ptr& by,
                                            message_scope& scope) {
  const auto* through = r.replies->through;
  if (!through || !through->wants_homes() || !r.has_header || !by || r.callee == 0) return std::nullopt;
  const auto* proxy = remote_actor::of(by);
  if (!proxy && by->id() == r.callee) return std::nullopt;
  const actor_address unnamed{{}, unnamed_sender};
  if (proxy && proxy->hides_responders()) return unnamed; // the peer would take a stranger's answer for that actor's
  const auto address = scope.address_of(by, nullptr);
  return address ? *address : unnamed;
}

} // namespace

request_tracker::request_tracker(std::shared_ptr<proxy_context> context, const identity& self,
                                 caf::actor_control_block* gateway, std::shared_ptr<const engine_access> access)
    : engine_port(context, self, last_request_number), context_(std::move(context)), access_(std::move(access)) {
  ticked = gateway;
}

void request_tracker::close(compat::host_type* host) {
  const auto has_no_stream = [](std::uint64_t, const open_request& r) {
    return r.is_request() && !r.is_given_up && (!r.message.stream || r.has_left_stream);
  };
  for (auto& [number, r] : abandon(has_no_stream)) {
    r.message.stream.reset(); // the node sends an unreliable answer in place of a removed engine
    fail(r, fault_of(engine_removed()), host);
  }
}

void request_tracker::answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                               compat::host_type* host) {
  const bool is_error = content.match_elements<caf::error>() && content.get_as<caf::error>(0);
  auto found = take(number, !by        ? request_outcome::unhandled
                            : is_error ? request_outcome::failed
                                       : request_outcome::answered);
  if (!found || found->is_given_up) return;
  auto& r = *found;
  const caf::message nothing;
  r.replies->note_handled(r, by ? content : nothing);
  if (!by) return fail(r, fault_of({errc::engine_down, "the engine has ended"}), host);
  if (!r.result_to || (r.withholds_error && content.match_elements<caf::error>())) return finish(r, content, host, by);
  if (!content.empty() && !content.match_elements<caf::unit_t>())
    compat::deliver(r.result_to, by, caf::make_message_id(), content, host);
  confirm(r, errc::none, host);
}

void request_tracker::finish(const open_request& r, const caf::message& content, compat::host_type* host,
                             const caf::strong_actor_ptr& by) {
  const bool is_ask = r.message.kind == message_kind::ask;
  if (is_ask) reply(r, content.match_elements<caf::unit_t>() ? caf::message{} : content, by, host);
  if (!r.delivery) return;
  const bool has_failed = !is_ask && content.match_elements<caf::error>();
  confirm(r, has_failed ? r.replies->result_of(content.get_as<caf::error>(0)) : errc::none, host);
}

void request_tracker::reply(const open_request& r, const caf::message& content, const caf::strong_actor_ptr& by,
                            compat::host_type* host) {
  message_scope scope{*context_, self_, r.replies->through};
  const auto send = [&](post&& p) { r.replies->answer(std::move(p), scope.homes, host); };
  scope.knows_references = r.has_header;
  if (!r.has_header) scope.parent = {access_, r.handler, access_ && access_->has_callers() ? identity{} : r.node};
  call_header header{.sender = name_responder(r, by, scope)};
  if (content.match_elements<caf::error>()) {
    const auto& why = content.get_as<caf::error>(0);
    if (!why) return reply(r, {}, by, host);
    const bool is_fault = !r.has_header || fits_fault(why);
    auto p = is_fault ? fault_post(self_, r.message, from_caf(why))
                      : answer_post(self_, r.message, shared_bytes{encode_error(why, scope.is_peer_own())});
    if (is_fault && !header.sender) return send(std::move(p));
    header.kind = call_kind::failure;
    header.passed = std::move(scope.passed);
    auto body = encode(header);
    append(body, p.message.body.view());
    p.message.body = shared_bytes{std::move(body)};
    return send(std::move(p));
  }
  auto results = hanse::encode_message(content);
  if (results && r.sign) results = r.sign(*results);
  if (!results) return send(fault_post(self_, r.message, lost_answer(results.error())));
  if (r.wants_types) header.types = names_of(content.types(), ";");
  if (r.has_header) header.passed = std::move(scope.passed);
  answer(r, header, *std::move(results), host, scope.homes);
}

} // namespace hanse::internal
