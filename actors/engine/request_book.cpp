// See internal/request_book.hpp.
#include "hanse/actors/engine/internal/request_book.hpp"

#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/handle_scope.hpp"
#include "hanse/actors/engine/internal/sender_numbers.hpp"
#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"

namespace hanse::internal {
namespace {

void send_answer(handle_table& table, durable_engine* durable, post&& p, compat::host_type* host,
                 session* through = nullptr) {
  if (through)
    through->send_answer(p.message, host);
  else if (!durable)
    table.posts().add(std::move(p), host);
  else if (durable == durable_engine::current())
    durable->send(std::move(p));
  else
    durable->send_between_turns(std::move(p));
}

} // namespace

std::uint64_t request_book::open(open_request&& r) {
  static std::atomic<std::uint64_t> last{0};
  const auto now = table_->services().now_ms();
  const std::lock_guard guard{mutex_};
  const auto number = ++last;
  // The commit of its turn gives a durable engine's message its result.
  if (const auto mark = open_.open(number, std::move(r), now); mark != 0 && !durable_) mark_ = mark;
  if (!std::exchange(is_ticking_, true)) tick_later();
  return number;
}

void request_book::reach(std::uint64_t mark) {
  const std::lock_guard guard{mutex_};
  for (const auto& result : open_.reach(mark)) table_->posts().add(result, nullptr);
}

void request_book::forget(std::uint64_t number) {
  const std::lock_guard guard{mutex_};
  open_.take(number);
}

std::optional<time_ms> request_book::time_left_ms(std::uint64_t number) {
  const std::lock_guard guard{mutex_};
  const auto* r = open_.find(number);
  if (r && r->is_given_up) return 0;
  if (!r || r->deadline_ms == 0) return std::nullopt;
  return r->deadline_ms - std::min(r->deadline_ms, table_->services().now_ms());
}

bool request_book::begin(std::uint64_t number, bool may_refuse) {
  std::unique_lock guard{mutex_};
  auto* r = open_.find(number);
  if (!r || (r->is_given_up && !may_refuse)) return true;
  const auto now = table_->services().now_ms();
  if (!r->is_given_up && (!may_refuse || !punctuality_.is_late(r->message.ttl_ms, r->deadline_ms, now))) {
    r->began_ms = now;
    return true;
  }
  const auto late = *open_.take(number);
  guard.unlock();
  if (late.is_given_up) return false;
  if (!late.credits.empty() && late.credits.back()) late.credits.back()->add_cost(1); // see backlog_table::charge
  table_->services().counters.drop(errc::expired);
  fail(late, punctuality::refusal(), nullptr);
  return false;
}

/// A stopping node waits for credits, and the answer of a durable engine leaves only after its commit.
void request_book::keep_until_commit(open_request& r) {
  if (durable_ && durable_.get() == durable_engine::current() && r.message.kind == message_kind::ask && !r.delivery)
    durable_->defer([credits = std::move(r.credits)] {});
}

void request_book::abandon(compat::host_type* host) {
  std::unique_lock guard{mutex_};
  auto unanswered =
      open_.take_if([](const open_request& r) { return r.is_request() && (!r.message.stream || r.has_left_stream); });
  guard.unlock();
  for (auto& r : unanswered) {
    r.message.stream.reset(); // the node sends an unreliable answer in place of a removed engine
    fail(r, fault_of(engine_removed()), host);
  }
}

std::size_t request_book::size() {
  const std::lock_guard guard{mutex_};
  return open_.size();
}

void request_book::answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                            compat::host_type* host) {
  std::unique_lock guard{mutex_};
  auto found = open_.take(number);
  if (!found || found->is_given_up) return guard.unlock();
  auto& r = *found;
  if (r.began_ms != 0) punctuality_.note_handler(table_->services().now_ms() - r.began_ms);
  guard.unlock();
  keep_until_commit(r);
  if (!by) return fail(r, fault_of({errc::engine_down, "the engine has ended"}), host);
  if (r.is_only_copy && content.match_elements<caf::error>() && content.get_as<caf::error>(0))
    refuse_stored_message(*durable_, r.message, to_hanse(content.get_as<caf::error>(0)));
  if (!r.result_to || (r.withholds_error && content.match_elements<caf::error>())) return finish(r, content, host);
  if (!content.empty() && !content.match_elements<caf::unit_t>())
    compat::deliver(r.result_to, by, caf::make_message_id(), content, host);
  report_handled(r, errc::none, host);
}

void request_book::finish(const open_request& r, const caf::message& content, compat::host_type* host) {
  const bool is_ask = r.message.kind == message_kind::ask;
  if (is_ask) reply(r, content.match_elements<caf::unit_t>() ? caf::message{} : content, host);
  if (!r.delivery) return;
  const bool has_failed = !is_ask && content.match_elements<caf::error>();
  if (!has_failed) return report_handled(r, errc::none, host);
  const auto& why = content.get_as<caf::error>(0);
  const auto code = from_caf(why).code;
  const bool is_from_handler = !durable_ && why && why.category() == caf::type_id_v<errc>;
  report_handled(r, is_from_handler ? result_of_handler(code) : code, host);
}

void request_book::fail(const open_request& r, const fault_body& why, compat::host_type* host) {
  const bool is_ask = r.message.kind == message_kind::ask;
  if (is_ask) send_answer(*table_, durable_.get(), fault_post(self_, r.message, why), host, r.in_session.get());
  report_handled(r, is_ask ? errc::none : why.code, host); // the caller of a request gets the error in the answer
}

void request_book::reply(const open_request& r, const caf::message& content, compat::host_type* host) {
  const auto send = [&](post&& p) { send_answer(*table_, durable_.get(), std::move(p), host, r.in_session.get()); };
  handle_scope scope{*table_, self_};
  scope.in_session = r.in_session.get();
  scope.knows_references = r.has_header;
  if (!r.has_header) scope.parent = {access_, r.handler, {}};
  if (content.match_elements<caf::error>()) {
    const auto& why = content.get_as<caf::error>(0);
    if (!why) return reply(r, {}, host);
    if (!r.has_header || fits_fault(why)) return send(fault_post(self_, r.message, from_caf(why)));
    const auto encoded = encode_error(why);
    auto body = encode(call_header{.kind = call_kind::failure, .passed = std::move(scope.passed)});
    append(body, encoded);
    return send(answer_post(self_, r.message, shared_bytes{std::move(body)}));
  }
  auto results = hanse::encode_message(content);
  if (results && r.sign) results = r.sign(*results);
  if (!results) return send(fault_post(self_, r.message, lost_answer(results.error())));
  call_header header;
  if (r.wants_types) header.types = names_of(content.types(), ";");
  if (r.has_header) header.passed = std::move(scope.passed);
  const bool needs_header = r.wants_types || !header.passed.empty();
  auto body = needs_header ? encode(header) : bytes{};
  if (r.in_session || body.size() + results->size() <= body_size_max) {
    if (needs_header) append(body, *results);
    send(answer_post(self_, r.message, shared_bytes{std::move(needs_header ? body : *results)}));
  } else if (!r.has_header) {
    const error why{errc::too_long, "it has " + std::to_string(results->size()) + " bytes, and this caller takes " +
                                        std::to_string(body_size_max)};
    send(fault_post(self_, r.message, lost_answer(why)));
  } else {
    auto proceed = [table = table_, durable = durable_, self = self_, request = r.message,
                    header](const expected<reference>& transfer, compat::host_type* later) mutable {
      if (transfer) header.transfer = *transfer;
      send_answer(*table, durable.get(),
                  transfer ? answer_post(self, request, shared_bytes{encode(header)})
                           : fault_post(self, request, lost_answer(transfer.error())),
                  later);
    };
    auto begin = [table = table_, like = reply_to(self_, r.message, {}).message, arguments = std::move(*results),
                  proceed = std::move(proceed), is_reliable = r.message.stream.has_value()]() mutable {
      send_in_pieces(table->outlet(), like, shared_bytes{std::move(arguments)}, std::move(proceed), nullptr,
                     is_reliable);
    };
    if (auto* turn = durable_engine::current()) return turn->defer(std::move(begin));
    begin();
  }
}

void request_book::report_handled(const open_request& r, errc result, compat::host_type* host) {
  if (r.delivery && durable_)
    durable_->set_result(*r.delivery, result);
  else if (r.delivery)
    table_->posts().add(handled{*r.delivery, result}, host);
}

void request_book::tick_later() {
  table_->services().tick_later(caf::weak_actor_ptr{gateway_}, 1000);
}

void request_book::expire(bool is_working, compat::host_type* host) {
  std::unique_lock guard{mutex_};
  open_.for_each([](open_request& r) {
    if (r.may_stay_unread) r.credits.clear();
    if (r.in_session) r.expires_ms = UINT64_MAX;
  });
  auto [notices, given_up] = open_.tick(self_, is_working, table_->services().now_ms());
  is_ticking_ = open_.size() != 0;
  if (is_ticking_) tick_later();
  guard.unlock();
  for (auto& notice : notices) table_->posts().add(std::move(notice), host);
  for (const auto& r : given_up) fail(r, open_.too_late(), host);
}

} // namespace hanse::internal
