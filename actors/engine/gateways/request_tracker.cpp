// See request_tracker.hpp.
#include "hanse/actors/engine/gateways/request_tracker.hpp"

#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/message_scope.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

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

std::uint64_t request_tracker::open(open_request&& r) {
  static std::atomic<std::uint64_t> last{0};
  const auto now = context_->services->now_ms();
  const std::lock_guard guard{mutex_};
  const auto number = ++last;
  if (const auto marker = open_.open(number, std::move(r), now)) due_marker_ = marker;
  if (!std::exchange(is_ticking_, true)) tick_later();
  return number;
}

/// Only the router's streams have such a window, so the results go straight to the router.
void request_tracker::reach(std::uint64_t marker) {
  const std::lock_guard guard{mutex_};
  for (const auto& result : open_.reach(marker)) context_->posts->add(result, nullptr);
}

void request_tracker::forget(std::uint64_t number) {
  const std::lock_guard guard{mutex_};
  open_.take(number);
}

std::optional<time_ms> request_tracker::time_left_ms(std::uint64_t number) {
  const std::lock_guard guard{mutex_};
  const auto* r = open_.find(number);
  if (r && r->is_given_up) return 0;
  if (!r || r->deadline_ms == 0) return std::nullopt;
  return r->deadline_ms - std::min(r->deadline_ms, context_->services->now_ms());
}

bool request_tracker::begin(std::uint64_t number, bool may_refuse) {
  std::unique_lock guard{mutex_};
  auto* r = open_.find(number);
  if (!r || (r->is_given_up && !may_refuse)) return true;
  const auto now = context_->services->now_ms();
  if (!r->is_given_up && (!may_refuse || !shedder_.is_late(r->message.ttl_ms, r->deadline_ms, now))) {
    r->began_ms = now;
    return true;
  }
  const auto late = *open_.take(number);
  guard.unlock();
  if (late.is_given_up) return false;
  if (!late.credits.empty() && late.credits.back()) late.credits.back()->add_cost(1); // see backlog_table::charge
  context_->services->counters.drop(errc::expired);
  fail(late, load_shedder::refusal(), nullptr);
  return false;
}

void request_tracker::abandon(compat::host_type* host) {
  std::unique_lock guard{mutex_};
  auto unanswered =
      open_.take_if([](const open_request& r) { return r.is_request() && (!r.message.stream || r.has_left_stream); });
  guard.unlock();
  for (auto& r : unanswered) {
    r.message.stream.reset(); // the node sends an unreliable answer in place of a removed engine
    fail(r, fault_of(engine_removed()), host);
  }
}

std::size_t request_tracker::size() {
  const std::lock_guard guard{mutex_};
  return open_.size();
}

void request_tracker::answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                               compat::host_type* host) {
  std::unique_lock guard{mutex_};
  auto found = open_.take(number);
  if (!found || found->is_given_up) return guard.unlock();
  auto& r = *found;
  if (r.began_ms != 0) shedder_.note_handler(context_->services->now_ms() - r.began_ms);
  guard.unlock();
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

void request_tracker::fail(const open_request& r, const fault_body& why, compat::host_type* host) {
  const bool is_ask = r.message.kind == message_kind::ask;
  if (is_ask) r.replies->answer(fault_post(self_, r.message, why), {}, host);
  confirm(r, is_ask ? errc::none : why.code, host); // the caller of a request gets the error in the answer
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
  const bool needs_header = r.wants_types || header.sender || !header.passed.empty();
  auto body = needs_header ? encode(header) : bytes{};
  if (body.size() + results->size() <= r.replies->limit.answer_bytes_max) {
    if (needs_header) append(body, *results);
    send(answer_post(self_, r.message, shared_bytes{std::move(needs_header ? body : *results)}));
  } else if (context_->is_draining && !r.message.stream) { // such requests keep coming, so the stop might never end
    context_->services->note_loss_at_stop({{"peer", to_short_string(r.node)}, {"reason", "its answer came too late"}});
    send(fault_post(self_, r.message, lost_answer({errc::cancelled, "the node stops"})));
  } else {
    reply_in_pieces(r, header, std::move(*results));
  }
}

/// The pieces go ahead, and the answer itself only names their transfer.
void request_tracker::reply_in_pieces(const open_request& r, const call_header& header, bytes results) {
  run_when_committed([context = context_, replies = r.replies, self = self_, request = r.message,
                      header = r.has_header ? std::optional{header} : std::nullopt,
                      results = std::move(results)]() mutable {
    answer_in_pieces(context->outlet(), self, request, std::move(header), std::move(results),
                     [replies](post p, compat::host_type* later) { replies->answer(std::move(p), {}, later); });
  });
}

void request_tracker::confirm(const open_request& r, errc result, compat::host_type* host) {
  if (r.delivery) r.replies->confirm(*r.delivery, result, host);
}

void request_tracker::tick_later() {
  context_->services->tick_later(caf::weak_actor_ptr{gateway_}, 1000);
}

bool request_tracker::needs_tick() {
  const std::lock_guard guard{mutex_};
  is_ticking_ = open_.size() != 0;
  return is_ticking_;
}

void request_tracker::expire(bool is_working, compat::host_type* host) {
  std::unique_lock guard{mutex_};
  open_.for_each([](open_request& r) {
    if (r.may_stay_unread) r.credits.clear();
    if (!r.replies->limit.requests_expire) r.expires_ms = UINT64_MAX;
  });
  auto [notices, given_up] = open_.tick(self_, is_working, context_->services->now_ms());
  is_ticking_ = open_.size() != 0;
  if (is_ticking_) tick_later();
  guard.unlock();
  // A notice only says that the engine still works. It has no effect that a commit must cover.
  for (auto& notice : notices) context_->posts->add(std::move(notice), host);
  for (const auto& r : given_up) fail(r, open_.too_late(), host);
}

} // namespace hanse::internal
