// See program_calls.hpp.
#include "hanse/node/clients/program_calls.hpp"

#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/large_messages.hpp"

namespace hanse::app {

/// Locks the calls for one input, and then gives the router what that has caused.
class program_calls::step {
public:
  explicit step(program_calls& calls) : calls_(calls), guard_(calls.mutex_) {}
  step(const step&) = delete;
  step& operator=(const step&) = delete;

  ~step() {
    guard_.unlock();
    held_host host{calls_.system_, nullptr};
    for (const auto& in : pieces) take_piece(*calls_.proxies_, calls_.id_, in);
    for (auto& p : posts) calls_.posts_->add(std::move(p), &host);
    for (auto& [call, body] : large_answers)
      internal::answer_in_pieces(
          calls_.proxies_->outlet(), calls_.id_, call.message,
          call.has_header ? std::optional{call_header{}} : std::nullopt, std::move(body),
          [queue = calls_.posts_](post p, compat::host_type* later) { queue->add(std::move(p), later); });
    for (const auto& result : results) calls_.posts_->add(result, &host);
  }

  /// The caller of a request gets an error in the answer, and not in the result.
  void finish(program_call call, errc result) {
    if (call.delivery) results.push_back({*call.delivery, call.is_request() ? errc::none : result});
    std::ranges::move(call.credits, std::back_inserter(credits_));
  }

  std::vector<inbound> pieces;
  std::vector<post> posts;
  std::vector<std::pair<program_call, bytes>> large_answers;
  std::vector<handled> results;

private:
  program_calls& calls_;
  std::unique_lock<std::mutex> guard_;
  std::vector<credit_ptr> credits_; ///< return only after the answers, because a stopping node waits for them
};

program_calls::program_calls(const node_core& core, const key_pair& key, bool as_msgpack,
                             std::shared_ptr<const engine_access> access)
    : system_(core.system), proxies_(core.proxies), services_(core.services), posts_(core.posts), key_(key),
      id_(key.identity()), as_msgpack_(as_msgpack), access_(std::move(access)), open_(services_->capacity()),
      origins_(core) {}

// --- to the program ---

bool program_calls::add(std::vector<inbound> messages) {
  step s{*this};
  const bool was_empty = waiting_.empty();
  for (auto& burst : messages) {
    if (burst.count == 1)
      add_call(s, std::move(burst));
    else
      for (auto& in : singles_of(std::move(burst))) add_call(s, std::move(in));
  }
  return was_empty && !waiting_.empty();
}

expected<std::shared_ptr<void>> program_calls::join(inbound& in, const call_header& header) const {
  HANSE_TRY(auto room, join_pieces(*proxies_, in.message, header));
  HANSE_CHECK(check_joined(*proxies_, access_, in));
  return room;
}

void program_calls::add_call(step& s, inbound in) {
  auto read = internal::read_call(in.message.body.view());
  const auto header = read ? std::move(read->header) : call_header{};
  if (header.kind == call_kind::piece && as_msgpack_) return s.pieces.push_back(std::move(in));
  auto room = header.kind == call_kind::piece
                  ? error{errc::unsupported_version, "a program takes large messages only in MessagePack"}
              : header.transfer ? join(in, header)
                                : expected<std::shared_ptr<void>>{nullptr};
  if (const auto result = numbers_.screen(in, header.position)) return s.results.push_back({*in.delivery, *result});
  const bool has_header = read && read->has_header;
  if (has_header) in.message.body = in.message.body.slice(split_call(in.message.body.view()).arguments);
  if (in.message.kind != message_kind::ask && !in.delivery) {
    if (!room)
      proxies_->warn("message_refused", in.message.source, to_string(room.error()));
    else if (!has_ended_)
      waiting_.push_back({.in = std::move(in), .room = *std::move(room)});
    return;
  }
  program_call call{{in.message, {std::move(in.credit)}, in.delivery, in.peer, in.message.body.size(), in.deadline_ms},
                    in.needs_outcome};
  call.has_header = has_header;
  if (!request_to_sign(call.message)) call.message.body = {};
  if (!room) return fail(s, std::move(call), fault_of(room.error()));
  if (has_ended_) return fail(s, std::move(call), fault_of({errc::engine_down, "the engine's program has ended"}));
  call.is_charged = !call.delivery; // streams limit the reliable messages
  if (call.is_charged && !open_shares_.take(call.node, 1, services_->capacity().nodes->is_established(call.node))) {
    if (const auto& credit = call.credits.front()) credit->add_cost(1); // see backlog_table::charge
    return fail(s, std::move(call),
                fault_of({errc::queue_full, "the engine has too many calls of this node to answer"}));
  }
  const auto checkpoint = open_.open(++last_id_, std::move(call), services_->now_ms());
  if (checkpoint != 0) checkpoints_.emplace_back(last_id_, checkpoint);
  waiting_.push_back({std::move(in), last_id_, checkpoint != 0, *std::move(room)});
}

std::vector<call_for_program> program_calls::next_line() {
  step s{*this};
  std::vector<call_for_program> calls;
  for (std::size_t size = 0; !waiting_.empty() && size <= client_line_bytes; waiting_.pop_front()) {
    auto& [in, id, is_marked, room] = waiting_.front();
    const auto& m = in.message;
    auto* call = id != 0 ? open_.find(id) : nullptr;
    auto arguments = body_for_program(arguments_for_program(m), as_msgpack_);
    if (!arguments) {
      if (auto refused = close(id)) fail(s, *std::move(refused), fault_of(arguments.error()));
      continue;
    }
    if (std::exchange(last_caller_, m.source) != m.source || last_caller_text_.empty())
      last_caller_text_ = to_string(m.source);
    call_for_program item{.from = last_caller_text_,
                          .protocol = to_string(m.protocol),
                          .arguments = *std::move(arguments),
                          .deadline = deadline_of(in, *services_),
                          .traceparent = traceparent_of(m)};
    item.origin = origins_.news_of(m.source, in.peer);
    if (id != 0) item.id = id;
    if (is_marked) item.mark = true;
    if (call) call->is_written = true;
    if (id == 0) ++one_way_calls_;
    if (id == 0 && room) in.credit = make_credit([credit = in.credit, kept = room](std::uint32_t) {});
    if (id == 0 && reports_begun_) unbegun_.push_back(std::move(in.credit));
    size += m.body.size() + internal::message_overhead_bytes;
    calls.push_back(std::move(item));
  }
  return calls;
}

bool program_calls::has_waiting() {
  const std::lock_guard guard{mutex_};
  return !waiting_.empty();
}

// --- from the program ---

void program_calls::take(line_of_program& line) {
  step s{*this};
  if (line.begun) take_begun(*line.begun);
  for (auto& item : line.answers) take_answer(s, item);
  if (line.started) take_started(s, *line.started);
}

void program_calls::take_begun(std::uint64_t count) {
  reports_begun_ = true;
  while (unbegun_.size() > one_way_calls_ - std::min(count, one_way_calls_)) unbegun_.pop_front();
}

void program_calls::take_started(step& s, std::uint64_t id) {
  for (; !checkpoints_.empty() && checkpoints_.front().first <= id; checkpoints_.pop_front())
    std::ranges::move(open_.reach(checkpoints_.front().second), std::back_inserter(s.results));
}

void program_calls::take_answer(step& s, answer_of_program& item) {
  auto fault = item.error ? std::optional{fault_of_program(*item.error)} : std::nullopt;
  auto call = close(item.id);
  take_started(s, item.id); // for a program that does not report checkpoints (a call's "mark")
  if (!call) return;
  if (fault && fault->code == errc::expired && fault->outcome != request_outcome::failed && call->credits.front())
    call->credits.front()->add_cost(1); // it came late; see backlog_table::charge
  if (fault && !call->is_request()) fault->code = internal::result_of_handler(fault->code);
  auto body = fault ? bytes{} : answer_body(key_, call->message, std::move(item.results));
  if (!body) fault = call->needs_outcome ? internal::lost_answer(body.error()) : fault_of(body.error());
  if (!body || (fault && item.error->is_handled.value_or(false))) { // the handler has returned what cannot be sent
    if (body && call->needs_outcome) fault = fault_of({errc::in_doubt, fault->detail});
    fault->outcome = request_outcome::in_doubt;
  }
  if (fault) return fail(s, *std::move(call), *fault);
  if (call->is_request() && body->size() > body_size_max)
    s.large_answers.emplace_back(*call, *std::move(body));
  else if (call->is_request())
    s.posts.push_back(internal::answer_post(id_, call->message, shared_bytes{*std::move(body)}));
  s.finish(*std::move(call), errc::none);
}

// --- the end of a call ---

/// Returns none if the call has expired, or was never made.
std::optional<program_calls::program_call> program_calls::close(std::uint64_t id) {
  auto call = open_.take(id);
  if (call && call->is_charged) open_shares_.give_back(call->node);
  return call && !call->is_given_up ? std::move(call) : std::nullopt;
}

void program_calls::fail(step& s, program_call call, const fault_body& fault) const {
  if (call.is_request()) s.posts.push_back(internal::fault_post(id_, call.message, fault));
  // If the engine is removed already, its node sends an unreliable answer in its place.
  if (call.has_left_stream && has_ended_) s.posts.back().reliable = false;
  s.finish(std::move(call), fault.code);
}

void program_calls::tick() {
  step s{*this};
  const auto now = services_->now_ms();
  if (now < next_tick_ms_) return;
  next_tick_ms_ = now + static_cast<time_ms>(std::chrono::milliseconds{client_poll_interval}.count()) / 2;
  auto [notices, expired] = open_.tick(id_, true, now);
  s.posts = std::move(notices);
  for (auto& call : expired) fail(s, std::move(call), open_.too_late());
}

void program_calls::end() {
  step s{*this};
  has_ended_ = true;
  const error down{errc::engine_down, "the engine's program has disconnected"};
  const error doubt{errc::in_doubt, down.detail + "; it may have handled the request"};
  for (auto& call : open_.take_if([](const program_call&) { return true; })) {
    auto fault = fault_of(call.is_written && call.needs_outcome ? doubt : down);
    if (call.is_written) fault.outcome = request_outcome::in_doubt;
    fail(s, std::move(call), fault);
  }
  open_ = internal::open_calls<program_call>{services_->capacity()};
  waiting_.clear();
  unbegun_.clear();
}

} // namespace hanse::app
