// The rules of a call at its callee's end: which calls are open, when one is too late to begin, and for how long its
// caller waits. The hosts of all engines keep their calls here, so that their callers cannot tell the hosts apart.
// actors/port/engine_port.hpp runs this machine.
//
// A stream has a window, which begins at its oldest message without a result. So a request that stays open, such as a
// long poll, would block its caller's later messages. The machine therefore asks its host to set a *mark* behind such a
// request. When the engine has reached the mark, it has begun the request, and the stream gets the result early.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <map>

namespace hanse {

inline constexpr std::size_t kept_requests_max = 1024; ///< per caller, kept for longer than their ttl

namespace internal {

struct open_call {
  envelope message = {}; ///< without its body
  std::vector<credit_ptr> credits = {};
  std::optional<stream_ref> delivery = {}; ///< until its stream has the result
  identity node = {};                      ///< of its sender
  std::size_t size = 0;                    ///< of its body
  time_ms deadline_ms = 0;                 ///< as in `inbound`
  time_ms expires_ms = 0;                  ///< unless its caller hears that the engine is working
  time_us arrived_us = 0;                  ///< as in `inbound`
  time_ms began_ms = 0;                    ///< of its handler; 0: unknown
  bool has_left_stream = false, is_given_up = false;

  bool is_request() const noexcept { return message.kind == message_kind::ask; }

  /// Slows a peer whose calls are refused for overload; see backlog_table::charge.
  void charge_for_lateness() const {
    if (!credits.empty() && credits.back()) credits.back()->add_cost(1);
  }
};

/// Returns the call for a message with arguments of this size. The size of a large one counts against its room instead.
inline open_call open_call_of(const inbound& in, std::size_t size) {
  open_call call{in.message, {}, in.delivery, in.peer, in.room ? 0 : size, in.deadline_ms, 0, in.arrived_us};
  call.message.body = {};
  return call;
}

/// An answer is reliable if its request is.
inline post answer_post(const identity& engine, const envelope& request, shared_bytes results) {
  auto p = reply_to(engine, request, std::move(results));
  p.reliable = request.stream.has_value();
  return p;
}

inline post fault_post(const identity& engine, const envelope& request, const fault_body& fault) {
  auto p = failure_of(engine, request, fault);
  p.reliable = request.stream.has_value();
  return p;
}

inline fault_body lost_answer(const error& why) {
  return fault_of({errc::in_doubt, "the request was handled, but its answer cannot be sent: " + to_string(why)});
}

/// `Call` adds what a host needs. Not thread-safe.
template <std::derived_from<open_call> Call>
class callee_end {
public:
  struct overdue {
    std::vector<post> notices;
    std::vector<Call> given_up; ///< fail these with `too_late`, and still `take` them when the engine answers
  };

  explicit callee_end(const capacity& limits) : nodes_(limits.nodes), long_polls_(limits.backlog_bytes.size()) {}

  static fault_body too_late() { return fault_of({errc::in_doubt, "the engine did not answer in time"}); }
  static fault_body refusal_of_late() {
    return fault_of({errc::expired, "the engine is behind, and would not have answered in time"});
  }

  /// Each call needs a higher number than the last. If the host must set a mark behind this call, returns the number
  /// to give to `reach`. Otherwise, returns 0.
  std::uint64_t open(std::uint64_t number, Call call, time_ms now) {
    call.expires_ms = now + call.message.ttl_ms;
    if (call.delivery) unmarked_bytes_ += cost_of(call);
    open_.emplace_hint(open_.end(), number, std::move(call));
    if (unmarked_bytes_ < bytes_between_marks) return 0;
    unmarked_bytes_ = 0;
    const auto earlier = std::exchange(checked_, number);
    skip_settled();
    const auto oldest = open_.lower_bound(in_stream_from_);
    return oldest != open_.end() && oldest->first <= earlier ? earlier : 0;
  }

  /// The engine has begun all calls up to this number. Returns the results for their streams. A node's requests leave
  /// their streams only within its share, because nothing else limits them afterwards.
  std::vector<handled> reach(std::uint64_t number) {
    std::vector<handled> results;
    for (auto i = open_.lower_bound(in_stream_from_); i != open_.end() && i->first <= number; ++i) {
      auto& call = i->second;
      if (!waits_in_stream(call) || !long_polls_.take(call.node, cost_of(call), nodes_->is_established(call.node)))
        continue;
      results.push_back({*std::exchange(call.delivery, std::nullopt)});
      call.has_left_stream = true;
    }
    return results;
  }

  /// The engine is about to handle a call with a deadline. Takes and returns the call instead if the engine
  /// `may_refuse` it, and it is late. Under overload, the oldest call always has almost no time left. If only expired
  /// calls were refused, every answer would come just too late. So a call needs time for its handler and its way back,
  /// but at most half of its timeout.
  std::optional<Call> begin(std::uint64_t number, bool may_refuse, time_ms now) {
    auto* call = find(number);
    if (!call) return std::nullopt;
    const time_ms timeout_ms = call->message.ttl_ms;
    const auto needed_ms = std::min(timeout_ms / 2, static_cast<time_ms>(2 * usual_handler_ms_) + timeout_ms / 10);
    if (may_refuse && (call->is_given_up || now + needed_ms >= call->deadline_ms)) return take(number);
    call->began_ms = now;
    return std::nullopt;
  }

  /// Learns how long handlers take from a call that has begun.
  void note_handled(const Call& call, time_ms now) {
    usual_handler_ms_ += (static_cast<double>(now - call.began_ms) - usual_handler_ms_) / 4;
  }

  /// Returns none if the caller has not said how long it waits.
  std::optional<time_ms> time_left_ms(std::uint64_t number, time_ms now) {
    const auto* call = find(number);
    if (call && call->is_given_up) return 0;
    if (!call || call->deadline_ms == 0) return std::nullopt;
    return call->deadline_ms - std::min(call->deadline_ms, now);
  }

  std::optional<Call> take(std::uint64_t number) {
    auto found = open_.extract(number);
    if (!found) found = given_up_.extract(number);
    if (!found) return std::nullopt;
    if (const auto& call = found.mapped(); call.has_left_stream) long_polls_.give_back(call.node, cost_of(call));
    return std::move(found.mapped());
  }

  /// Takes the calls that `is_meant` chooses, because no answer will come. Those that are given up need none.
  std::vector<std::pair<std::uint64_t, Call>> take_if(const auto& is_meant) {
    std::vector<std::pair<std::uint64_t, Call>> taken;
    for (auto* calls : {&open_, &given_up_})
      for (auto i = calls->begin(); i != calls->end();) {
        const auto& [number, call] = *i++;
        if (const auto chosen = number; is_meant(number, call)) taken.emplace_back(chosen, *take(chosen));
      }
    return taken;
  }

  /// Lets callers wait for as long as the engine works. After half of a request's time, its caller hears that, and the
  /// time begins again. Other calls are given up when their time is over. They keep their credits, because they still
  /// take the engine's memory.
  overdue tick(const identity& engine, bool is_working, time_ms now) {
    overdue due;
    std::map<identity, std::size_t> kept;
    for (auto i = open_.begin(); i != open_.end();) {
      const auto here = i++;
      auto& call = here->second;
      if (call.expires_ms > now + call.message.ttl_ms / 2) continue;
      if (is_working && call.is_request() && ++kept[call.message.source] <= kept_requests_max) {
        due.notices.push_back(working_notice(engine, call.message));
        call.expires_ms = now + call.message.ttl_ms;
      } else if (call.expires_ms <= now) {
        call.is_given_up = true;
        due.given_up.push_back(call);
        if (call.credits.empty())
          take(here->first);
        else
          given_up_.insert(open_.extract(here));
      }
    }
    return due;
  }

  void for_each(const auto& visit) {
    for (auto& [number, call] : open_) visit(call);
  }

  std::size_t size() const noexcept { return open_.size(); } ///< without those that are given up

private:
  /// A quarter of a stream's window, both in bytes and in messages.
  static constexpr std::size_t bytes_between_marks = 1 << 20, cost_min = bytes_between_marks / (stream_window_max / 4);

  static std::size_t cost_of(const open_call& call) { return std::max(call.size, cost_min); }
  static bool waits_in_stream(const open_call& call) { return call.delivery && call.is_request(); }

  Call* find(std::uint64_t number) {
    for (auto* calls : {&open_, &given_up_})
      if (const auto found = calls->find(number); found != calls->end()) return &found->second;
    return nullptr;
  }

  void skip_settled() {
    for (auto i = open_.lower_bound(in_stream_from_); i != open_.end() && !waits_in_stream(i->second); ++i)
      in_stream_from_ = i->first + 1;
  }

  decltype(capacity::nodes) nodes_;
  std::map<std::uint64_t, Call> open_;
  std::map<std::uint64_t, Call> given_up_; ///< the engine still has them
  quota<> long_polls_;                     ///< the requests that have left their streams
  double usual_handler_ms_ = 0;
  std::size_t unmarked_bytes_ = 0;
  std::uint64_t checked_ = 0;        ///< the call at which `open` has last looked whether a mark is due
  std::uint64_t in_stream_from_ = 0; ///< no earlier request waits in its stream
};

} // namespace internal
} // namespace hanse
