// See engine_port.hpp.
#include "hanse/actors/port/engine_port.hpp"

#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <ranges>

namespace hanse::internal {

// --- what arrives ---

/// What remains of a large message is its header, which is small enough to join a burst.
static void split_bursts_with_large(std::vector<inbound>& messages) {
  const auto may_have_large = [](const inbound& in) {
    bool is_found = false;
    if (in.count > 1)
      for_each_in_burst(in.message, in.count,
                        [&](message_id, byte_view body) { is_found |= split_call(body).arguments.empty(); });
    return is_found;
  };
  if (std::ranges::none_of(messages, may_have_large)) return;
  for (auto& in : std::exchange(messages, {})) messages.append_range(singles_of(std::move(in)) | std::views::as_rvalue);
}

void engine_port::receive(std::vector<inbound>& messages, compat::host_type* host,
                          const std::shared_ptr<const engine_access>& rules) {
  split_bursts_with_large(messages);
  const auto now_us = node_->services->now_us();
  const auto is_for_host = [&](inbound& in) {
    in.arrived_us = now_us;
    const auto& m = in.message;
    // Reading a header takes time, so a usual call is told by its arguments and its protocol.
    const bool may_be_large =
        in.count == 1 && (m.protocol.name.starts_with("hanse.") || split_call(m.body.view()).arguments.empty());
    const auto call = may_be_large ? read_call(m.body.view()) : errc::not_found;
    if (call && call->header.kind == call_kind::piece) {
      take_piece(in, *call, host);
      return false;
    }
    const bool is_large = call && call->header.kind == call_kind::call && call->header.transfer;
    const auto admitted = is_large ? join(in, call->header, rules) : ok();
    if (!admitted) turn_away(in, admitted.error(), host);
    return admitted.has_value();
  };
  auto kept = messages.begin();
  for (auto& in : messages)
    if (is_for_host(in))
      if (auto& place = *kept++; &place != &in) place = std::move(in);
  messages.erase(kept, messages.end());
}

void engine_port::take_piece(const inbound& in, const checked_call& piece, compat::host_type* host) {
  node_->plan_sweep();
  const auto kept =
      node_->pieces.put(piece.header.transfer, piece.arguments, in.peer, self_, node_->services->now_ms());
  if (!kept) return turn_away(in, kept.error(), host);
  if (in.message.kind == message_kind::ask)
    node_->posts->add(answer_post(self_, in.message, shared_bytes{encode_array()}), host);
  if (in.delivery) node_->posts->add(handled{*in.delivery}, host);
}

expected<unit> engine_port::join(inbound& in, call_header header, const std::shared_ptr<const engine_access>& rules) {
  const auto transfer = std::exchange(header.transfer, {});
  auto whole = node_->pieces.take(transfer, encode(header));
  if (!whole) return ok();
  in.message.body = shared_bytes{std::move(whole->body)};
  in.room = std::move(whole->room);
  if (!rules) return ok();
  const gate of_engine{.host = node_->services->self, .access = rules, .is_in_program = true};
  const auto decided = of_engine.decide(visit_of(in.message, in.peer, read_call(in.message.body.view())));
  return decided ? ok() : decided.why;
}

/// Refuses a message that its engine has not seen, as the router does. So the refusal waits for no commit.
void engine_port::turn_away(const inbound& in, const error& why, compat::host_type* host) {
  node_->services->refuse("call_refused", in.message.source, why);
  if (why == errc::permission_denied)
    node_->services->note_refusal({node_->services->self, in.peer, self_, why.detail});
  const bool is_request = in.message.kind == message_kind::ask;
  if (is_request) node_->posts->add(refusal_of(self_, in.message, why), host);
  if (in.delivery) node_->posts->add(handled{*in.delivery, why.code}, host);
  if (!is_request && !in.delivery) node_->warn("message_refused", in.message.source, to_string(why));
}

// --- open requests ---

std::uint64_t engine_port::open(open_request&& r) {
  const auto now = node_->services->now_ms();
  const mutex_lock guard{mutex_};
  const auto number = ++numbers_;
  if (const auto marker = calls_.open(number, std::move(r), now)) due_marker_ = marker;
  if (!std::exchange(is_ticking_, true)) tick_later();
  return number;
}

/// Only the router's streams have such a window, so the results go straight to the router.
void engine_port::reach(std::uint64_t marker) {
  const mutex_lock guard{mutex_};
  for (const auto& result : calls_.reach(marker)) node_->posts->add(result, nullptr);
}

std::optional<time_ms> engine_port::time_left_ms(std::uint64_t number) {
  const mutex_lock guard{mutex_};
  return calls_.time_left_ms(number, node_->services->now_ms());
}

bool engine_port::begin(std::uint64_t number, bool may_refuse) {
  mutex_lock guard{mutex_};
  const auto late = calls_.begin(number, may_refuse, node_->services->now_ms());
  guard.unlock();
  if (!late || late->is_given_up) return !late;
  late->charge_for_lateness();
  node_->services->counters.drop(errc::expired);
  count(*late, request_outcome::unhandled);
  fail(*late, calls_.refusal_of_late(), nullptr);
  return false;
}

std::optional<open_request> engine_port::take(std::uint64_t number, std::optional<request_outcome> outcome) {
  mutex_lock guard{mutex_};
  auto r = calls_.take(number);
  if (!r || r->is_given_up || !outcome) return r;
  if (r->began_ms != 0 && outcome != request_outcome::unhandled) calls_.note_handled(*r, node_->services->now_ms());
  guard.unlock();
  count(*r, *outcome);
  return r;
}

std::vector<std::pair<std::uint64_t, open_request>>
engine_port::abandon(const std::function<bool(std::uint64_t, const open_request&)>& is_meant) {
  mutex_lock guard{mutex_};
  auto unanswered = calls_.take_if(is_meant);
  guard.unlock();
  for (const auto& [number, r] : unanswered)
    if (!r.is_given_up) count(r, request_outcome::in_doubt);
  return unanswered;
}

void engine_port::tick(const std::function<bool()>& is_working, compat::host_type* host) {
  const bool works = size() != 0 && is_working();
  mutex_lock guard{mutex_};
  calls_.for_each([](open_request& r) {
    if (r.may_stay_unread) r.credits.clear();
    if (!r.replies->limit.requests_expire) r.expires_ms = UINT64_MAX;
  });
  auto [notices, given_up] = calls_.tick(self_, works, node_->services->now_ms());
  is_ticking_ = calls_.size() != 0;
  if (is_ticking_) tick_later();
  guard.unlock();
  // A notice only says that the engine still works. It has no effect that a commit must cover.
  for (auto& notice : notices) node_->posts->add(std::move(notice), host);
  for (const auto& r : given_up) {
    count(r, request_outcome::in_doubt);
    fail(r, calls_.too_late(), host);
  }
}

void engine_port::tick_later() {
  node_->services->tick_later(caf::weak_actor_ptr{ticked}, 1000);
}

std::size_t engine_port::size() {
  const mutex_lock guard{mutex_};
  return calls_.size();
}

// --- answers ---

void engine_port::answer(const open_request& r, const call_header& header, bytes results, compat::host_type* host,
                         byte_view homes) {
  const bool needs_header = header.types || header.sender || !header.passed.empty();
  auto body = needs_header ? encode(header) : bytes{};
  if (body.size() + results.size() <= r.replies->limit.answer_bytes_max) {
    if (needs_header) append(body, results);
    r.replies->answer(answer_post(self_, r.message, shared_bytes{std::move(needs_header ? body : results)}), homes,
                      host);
  } else if (node_->is_draining && !r.message.stream) { // such requests keep coming, so the stop might never end
    node_->services->note_loss_at_stop({{"peer", to_short_string(r.node)}, {"reason", "its answer came too late"}});
    r.replies->answer(fault_post(self_, r.message, lost_answer({errc::cancelled, "the node stops"})), homes, host);
  } else {
    r.replies->note_large_answer(r.message);
    run_when_committed([outlet = node_->outlet(), replies = r.replies, self = self_, request = r.message,
                        header = r.has_header ? std::optional{header} : std::nullopt,
                        results = std::move(results)]() mutable {
      answer_in_pieces(outlet, self, request, std::move(header), std::move(results),
                       [replies](post p, compat::host_type* later) { replies->answer(std::move(p), {}, later); });
    });
  }
}

void engine_port::fail(const open_request& r, const fault_body& why, compat::host_type* host) {
  if (r.is_request()) r.replies->answer(fault_post(self_, r.message, why), {}, host);
  confirm(r, r.is_request() ? errc::none : why.code, host); // the caller of a request gets the error in the answer
}

void engine_port::confirm(const open_request& r, errc result, compat::host_type* host) {
  if (r.delivery) r.replies->confirm(*r.delivery, result, host);
}

/// What a turn has answered counts only when the turn has committed. The call has failed if the turn is undone.
void engine_port::count(const open_request& r, request_outcome outcome) const {
  if (!r.figures) return;
  const auto count_as = [all = figures, of = r.figures, services = node_->services, since_us = r.arrived_us](
                            request_outcome end) { of->count_outcome(end, services->now_us() - since_us); };
  if (!current_turn() || outcome != request_outcome::answered) return count_as(outcome);
  const auto end = std::make_shared<request_outcome>(request_outcome::failed);
  run_when_committed(
      [end, at_end = make_credit([=](std::uint32_t) { count_as(*end); })] { *end = request_outcome::answered; });
}

} // namespace hanse::internal
