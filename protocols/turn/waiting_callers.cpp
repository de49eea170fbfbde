// See internal/waiting_callers.hpp. A row is [node, envelope].
#include "hanse/protocols/turn/internal/waiting_callers.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr time_ms working_notice_pause_min_ms = 1000; ///< whatever time to live a caller has chosen

std::string waiting_row(const identity& caller, message_id request) {
  return row_key(row_kind::waiting_caller, sortable(request), as_text(caller.wire()));
}

time_ms next_notice_ms(const envelope& request, time_ms now) {
  return now + std::max<time_ms>(request.ttl_ms / 3, working_notice_pause_min_ms);
}

} // namespace

expected<unit> waiting_callers::load() {
  HANSE_TRY(const auto stored, rows_.scan(row_key(row_kind::waiting_caller)));
  for (const auto& [row, value] : stored) {
    waiting caller;
    shared_bytes wire;
    msgpack_reader in{value};
    read_array(in, caller.node, field(wire, envelope_size_max));
    HANSE_CHECK(in.finish());
    HANSE_TRY(caller.request, decode_envelope(wire));
    insert(std::move(caller));
  }
  return ok();
}

bool waiting_callers::insert(waiting caller) {
  auto row = waiting_row(caller.request.source, caller.request.id);
  if (waiting_.contains(row)) return false;
  waiting_shares_.restore(caller.node);
  due_ms_ = std::min(due_ms_, caller.due_ms);
  waiting_.emplace(std::move(row), std::move(caller));
  return true;
}

waiting_callers::table::iterator waiting_callers::erase(table::iterator caller) {
  rows_.next[caller->first] = {};
  waiting_shares_.give_back(caller->second.node);
  return waiting_.erase(caller);
}

void waiting_callers::add(const inbound& request, time_ms now) {
  assert_that(request.message.kind == message_kind::ask, "only the sender of a request waits for an answer");
  assert_that(waiting_shares_.used() == waiting_.size(), "each waiting caller is charged once");
  waiting caller{request.message, request.peer ? request.peer : request.message.source,
                 next_notice_ms(request.message, now)};
  if (!waiting_shares_.has_room(caller.node)) return;
  caller.request.body = {};
  caller.request.stream.reset();
  caller.request.sent_ms = now;
  auto value = encode_array(caller.node, hanse::encode(caller.request));
  if (insert(std::move(caller))) rows_.next[waiting_row(request.message.source, request.message.id)] = std::move(value);
}

void waiting_callers::answered(const envelope& answer) {
  if (waiting_.empty()) return;
  if (const auto caller = waiting_.find(waiting_row(answer.destination, answer.in_reply_to)); caller != waiting_.end())
    erase(caller);
}

std::vector<post> waiting_callers::tick(time_ms now) {
  std::vector<post> notices;
  if (now < next_timer()) return notices;
  for (auto caller = waiting_.begin(); caller != waiting_.end();) {
    auto& [request, node, due_ms] = caller->second;
    if (now >= request.sent_ms + waiting_caller_timeout_ms) {
      caller = erase(caller);
      continue;
    }
    if (due_ms <= now) {
      notices.push_back(working_notice(request.destination, request));
      due_ms = next_notice_ms(request, now);
    }
    ++caller;
  }
  due_ms_ = now + working_notice_pause_min_ms;
  return notices;
}

} // namespace hanse::internal
