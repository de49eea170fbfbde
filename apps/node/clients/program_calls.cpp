// See program_calls.hpp.
#include "hanse/node/clients/program_calls.hpp"

#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/commands/json_body.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

using nlohmann::json;

/// Locks the calls for one input, and then gives the router what that has caused.
class program_calls::step {
public:
  explicit step(program_calls& calls) : calls_(calls), guard_(calls.mutex_) {}
  step(const step&) = delete;
  step& operator=(const step&) = delete;

  ~step() {
    guard_.unlock();
    held_host host{calls_.system_, nullptr};
    for (auto& p : posts) calls_.posts_->add(std::move(p), &host);
    for (const auto& result : results) calls_.posts_->add(result, &host);
  }

  /// The caller of a request gets an error in the answer, and not in the result.
  void finish(program_call call, errc result) {
    if (call.delivery) results.push_back({*call.delivery, call.is_request() ? errc::none : result});
    std::ranges::move(call.credits, std::back_inserter(credits_));
  }

  std::vector<post> posts;
  std::vector<handled> results;

private:
  program_calls& calls_;
  std::unique_lock<std::mutex> guard_;
  std::vector<credit_ptr> credits_; ///< return only after the answers, because a stopping node waits for them
};

program_calls::program_calls(const node_core& core, const key_pair& key, bool as_msgpack)
    : system_(core.system), services_(core.services), posts_(core.posts), key_(key), id_(key.identity()),
      as_msgpack_(as_msgpack), open_(services_->capacity()) {}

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

void program_calls::add_call(step& s, inbound in) {
  if (const auto result = numbers_.screen(in, in.position)) return s.results.push_back({*in.delivery, *result});
  if (in.message.kind != message_kind::ask && !in.delivery) {
    if (!has_ended_) waiting_.push_back({std::move(in)});
    return;
  }
  program_call call{{in.message, {std::move(in.credit)}, in.delivery, in.peer, in.message.body.size(), in.deadline_ms},
                    in.needs_outcome};
  if (!request_to_sign(call.message)) call.message.body = {};
  if (has_ended_) return fail(s, std::move(call), fault_of({errc::engine_down, "the engine's program has ended"}));
  call.is_charged = !call.delivery; // streams limit the reliable messages
  if (call.is_charged && !open_shares_.take(call.node, 1, services_->capacity().nodes->is_established(call.node))) {
    if (const auto& credit = call.credits.front()) credit->add_cost(1); // see backlog_table::charge
    return fail(s, std::move(call),
                fault_of({errc::queue_full, "the engine has too many calls of this node to answer"}));
  }
  const auto checkpoint = open_.open(++last_id_, std::move(call), services_->now_ms());
  if (checkpoint != 0) checkpoints_.emplace_back(last_id_, checkpoint);
  waiting_.push_back({std::move(in), last_id_, checkpoint != 0});
}

json program_calls::next_line() {
  step s{*this};
  auto calls = json::array();
  for (std::size_t size = 0; !waiting_.empty() && size <= client_line_bytes; waiting_.pop_front()) {
    auto& [in, id, is_marked] = waiting_.front();
    const auto& m = in.message;
    auto* call = id != 0 ? open_.find(id) : nullptr;
    json item{{"from", to_string(m.source)}, {"protocol", to_string(m.protocol)}};
    if (const auto readable = add_checked_body(item, arguments_for_program(m), as_msgpack_); !readable) {
      if (auto refused = close(id)) fail(s, *std::move(refused), fault_of(readable.error()));
      continue;
    }
    add_deadline(item, in, *services_);
    add_trace(item, m);
    if (id != 0) item["id"] = id;
    if (is_marked) item["mark"] = true;
    if (call) call->is_written = true;
    if (id == 0) ++one_way_calls_;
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

expected<unit> program_calls::take(const json& line) {
  step s{*this};
  if (line.contains("begun")) take_begun(line["begun"].get<std::uint64_t>());
  if (line.contains("answers"))
    for (const auto& item : line["answers"]) HANSE_CHECK(take_answer(s, item));
  if (line.contains("started")) take_started(s, line["started"].get<std::uint64_t>());
  return ok();
}

void program_calls::take_begun(std::uint64_t count) {
  reports_begun_ = true;
  while (unbegun_.size() > one_way_calls_ - std::min(count, one_way_calls_)) unbegun_.pop_front();
}

void program_calls::take_started(step& s, std::uint64_t id) {
  for (; !checkpoints_.empty() && checkpoints_.front().first <= id; checkpoints_.pop_front())
    std::ranges::move(open_.reach(checkpoints_.front().second), std::back_inserter(s.results));
}

expected<unit> program_calls::take_answer(step& s, const json& item) {
  HANSE_CHECK(check_keys(item, {"id", "body", "msgpack", "error"}));
  const auto id = item.at("id").get<std::uint64_t>();
  const auto why = item.find("error");
  auto fault = why == item.end() ? std::nullopt : std::optional{fault_of_program(*why)};
  auto call = close(id);
  take_started(s, id); // for a program that does not report checkpoints (a call's "mark")
  if (!call) return ok();
  if (fault && fault->code == errc::expired && fault->outcome != request_outcome::failed && call->credits.front())
    call->credits.front()->add_cost(1); // it came late; see backlog_table::charge
  if (fault && !call->is_request()) fault->code = internal::result_of_handler(fault->code);
  auto body = fault ? bytes{} : body_in(item);
  if (body && !fault) body = answer_of_program(key_, call->message, *std::move(body));
  if (!body) fault = call->needs_outcome ? internal::lost_answer(body.error()) : fault_of(body.error());
  if (!body || (fault && why->value("is_handled", false))) { // the handler has returned what cannot be sent
    if (body && call->needs_outcome) fault = fault_of({errc::in_doubt, fault->detail});
    fault->outcome = request_outcome::in_doubt;
  }
  if (fault) {
    fail(s, *std::move(call), *fault);
    return ok();
  }
  if (call->is_request()) s.posts.push_back(internal::answer_post(id_, call->message, shared_bytes{*std::move(body)}));
  s.finish(*std::move(call), errc::none);
  return ok();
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
