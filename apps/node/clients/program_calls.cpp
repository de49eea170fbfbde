// See program_calls.hpp.
#include "hanse/node/clients/program_calls.hpp"

#include "hanse/node/clients/client_lines.hpp"

namespace hanse::app {

using internal::open_request;

void program_calls::attach(handler_names handlers, std::function<void()> wake) {
  const internal::mutex_lock guard{mutex_};
  program_ = {};
  program_.handlers = std::move(handlers);
  program_.wake = std::move(wake);
  program_.origins.emplace(host_);
}

// --- to the program ---

void program_calls::add(std::vector<inbound> messages) {
  program_port::batch batch{*port_};
  const internal::mutex_lock guard{mutex_};
  const bool was_empty = waiting_.empty();
  for (auto& burst : messages) {
    if (burst.count == 1)
      add_call(std::move(burst), batch);
    else
      for (auto& in : singles_of(std::move(burst))) add_call(std::move(in), batch);
  }
  if (was_empty && !waiting_.empty()) program_.wake();
}

void program_calls::add_call(inbound in, compat::host_type* host) {
  auto& calls = port_->calls;
  const auto read = internal::read_call(in.message.body.view());
  const auto header = read ? read->header : call_header{};
  if (const auto result = calls.screen(in, header.position))
    return calls.confirm(port_->request_of(in, {}), *result, host);
  const bool has_header = read && read->has_header;
  if (has_header) in.message.body = in.message.body.slice(read->arguments);
  const auto refusal = header.transfer ? internal::pieces_gone()
                       : has_ended_    ? error{errc::engine_down, "the engine's program has ended"}
                                       : error{};
  const auto handler = handler_of(in.message, program_.handlers);
  if (in.message.kind != message_kind::ask && !in.delivery) {
    if (!handler.empty()) calls.figures->of(handler).count_call();
    if (header.transfer) port_->warn_of_refusal(in.message.source, refusal);
    if (refusal == errc::none) waiting_.push_back({std::move(in)});
    return;
  }
  auto r = port_->request_of(in, handler);
  r.credits = {std::move(in.credit)};
  r.has_header = has_header;
  if (request_to_sign(in.message)) r.message.body = in.message.body;
  const auto refuse = [&](const error& why) {
    calls.count(r, request_outcome::unhandled);
    calls.fail(r, fault_of(why), host);
  };
  if (refusal != errc::none) return refuse(refusal);
  // Streams limit the reliable messages.
  if (!r.delivery && !open_shares_.take(r.node, 1, port_->services().account_of(r.node).established)) {
    r.charge_for_lateness();
    return refuse({errc::queue_full, "the engine has too many calls of this node to answer"});
  }
  const auto id = calls.open(std::move(r));
  const auto checkpoint = calls.take_due_marker();
  if (checkpoint != 0) checkpoints_.emplace_back(id, checkpoint);
  waiting_.push_back({std::move(in), id, checkpoint != 0});
}

bool program_calls::has_large_call() {
  const internal::mutex_lock guard{mutex_};
  return !waiting_.empty() && waiting_.front().in.room;
}

std::vector<call_for_program> program_calls::next_line() {
  const internal::mutex_lock guard{mutex_};
  std::vector<call_for_program> calls;
  if (program_.is_held) return calls;
  for (std::size_t size = 0; !waiting_.empty() && size <= client_line_bytes; waiting_.pop_front()) {
    auto& [in, id, is_marked] = waiting_.front();
    if (in.room && !calls.empty()) break; // see `has_large_call`
    const auto& m = in.message;
    auto arguments = body_for_program(arguments_for_program(m), as_msgpack_);
    if (!arguments) {
      if (const auto r = close(id, request_outcome::unhandled))
        port_->calls.fail(*r, fault_of(arguments.error()), nullptr);
      continue;
    }
    if (auto* watcher = internal::engine_watcher::current) watcher->gives(port_->key.identity(), m);
    if (std::exchange(last_caller_, m.source) != m.source || last_caller_text_.empty())
      last_caller_text_ = to_string(m.source);
    call_for_program item{.from = last_caller_text_,
                          .protocol = to_string(m.protocol),
                          .arguments = *std::move(arguments),
                          .deadline = deadline_of(in, port_->services()),
                          .traceparent = traceparent_of(m)};
    item.origin = program_.origins->news_of(m.source, in.peer);
    if (id != 0) item.id = last_written_ = id;
    if (is_marked) item.mark = true;
    if (m.source == host_.id()) item.by_operator = true;
    if (id == 0) ++program_.one_way_calls;
    if (id == 0 && in.room) in.credit = make_credit([credit = in.credit, kept = in.room](std::uint32_t) {});
    if (id == 0 && program_.reports_begun) program_.unbegun.push_back(std::move(in.credit));
    size += m.body.size() + internal::message_overhead_bytes;
    calls.push_back(std::move(item));
  }
  if (!waiting_.empty()) program_.wake();
  return calls;
}

// --- from the program ---

void program_calls::take(line_of_program& line) {
  program_port::batch batch{*port_};
  const internal::mutex_lock guard{mutex_};
  if (line.begun) take_begun(*line.begun);
  for (auto& item : line.answers) take_answer(item, batch);
  if (line.started) take_started(*line.started);
}

void program_calls::take_begun(std::uint64_t count) {
  program_.reports_begun = true;
  const auto unbegun = program_.one_way_calls - std::min(count, program_.one_way_calls);
  while (program_.unbegun.size() > unbegun) program_.unbegun.pop_front();
}

void program_calls::take_started(std::uint64_t id) {
  for (; !checkpoints_.empty() && checkpoints_.front().first <= id; checkpoints_.pop_front())
    port_->calls.reach(checkpoints_.front().second);
}

void program_calls::take_answer(answer_of_program& item, compat::host_type* host) {
  auto fault = item.error ? std::optional{fault_of_program(*item.error)} : std::nullopt;
  const auto r = close(item.id, fault ? outcome_of(*fault) : request_outcome::answered);
  take_started(item.id); // for a program that does not report checkpoints (a call's "mark")
  if (!r) return;
  if (fault && fault->code == errc::expired && fault->outcome != request_outcome::failed) r->charge_for_lateness();
  if (fault && !r->is_request()) fault->code = internal::result_of_handler(fault->code);
  auto body = fault ? bytes{} : answer_body(port_->key, r->message, std::move(item.results));
  if (!body) fault = r->needs_outcome ? internal::lost_answer(body.error()) : fault_of(body.error());
  if (!body || (fault && item.error->is_handled.value_or(false))) { // the handler has returned what cannot be sent
    if (body && r->needs_outcome) fault = fault_of({errc::in_doubt, fault->detail});
    fault->outcome = request_outcome::in_doubt;
  }
  if (fault) return port_->calls.fail(*r, *fault, host);
  if (r->is_request()) port_->calls.answer(*r, {}, *std::move(body), host);
  port_->calls.confirm(*r, errc::none, host);
}

// --- the end of a call ---

/// Returns none if the call has expired, or was never made.
std::optional<open_request> program_calls::close(std::uint64_t id, request_outcome outcome) {
  auto r = port_->calls.take(id, outcome);
  if (r) give_back_share(*r);
  return r && !r->is_given_up ? std::move(r) : std::nullopt;
}

void program_calls::give_back_share(const open_request& r) {
  if (!r.delivery && !r.has_left_stream) open_shares_.give_back(r.node);
}

std::size_t program_calls::hold() {
  const internal::mutex_lock guard{mutex_};
  program_.is_held = true;
  const auto unwritten =
      static_cast<std::size_t>(std::ranges::count_if(waiting_, [](const auto& c) { return c.id != 0; }));
  const auto open = port_->calls.size();
  return open - std::min(open, unwritten) + program_.unbegun.size();
}

void program_calls::abandon_up_to(std::uint64_t last) {
  const error down{errc::engine_down, "the engine's program has disconnected"};
  const error doubt{errc::in_doubt, down.detail + "; it may have handled the request"};
  for (auto& [id, r] : port_->calls.abandon([last](std::uint64_t number, const auto&) { return number <= last; })) {
    give_back_share(r);
    if (r.is_given_up) continue;
    const bool is_written = id <= last_written_;
    auto fault = fault_of(is_written && r.needs_outcome ? doubt : down);
    if (is_written) fault.outcome = request_outcome::in_doubt;
    // If the engine is removed already, its node sends an unreliable answer in its place.
    if (r.has_left_stream && has_ended_) r.message.stream.reset();
    port_->calls.fail(r, fault, nullptr);
  }
  program_.unbegun.clear();
}

void program_calls::resume() {
  const internal::mutex_lock guard{mutex_};
  program_.is_held = false;
  program_.wake();
}

void program_calls::detach() {
  const internal::mutex_lock guard{mutex_};
  program_.is_held = true;
  abandon_up_to(last_written_);
}

void program_calls::end() {
  const internal::mutex_lock guard{mutex_};
  has_ended_ = true;
  abandon_up_to(UINT64_MAX);
  waiting_.clear();
  program_.wake();
}

} // namespace hanse::app
