// The messages that a gateway has delivered and that are not handled yet. They hold the credit of their engine. Their
// answers are encoded here, in the thread of the actor that gives them, and leave through their reply_channel.
//
// Whoever takes a request out of the table answers it, after releasing the lock. So each request gets one answer, even
// if its actor, its deadline and the end of its engine meet.
#pragma once

#include "hanse/actors/engine/gateways/reply_channel.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/protocols/routing/load_shedder.hpp"

namespace hanse::internal {

/// Thread-safe.
class request_tracker {
public:
  /// `self` answers. `gateway` gets a tick_atom when `expire` is due.
  request_tracker(std::shared_ptr<proxy_context> context, const identity& self, caf::actor_control_block* gateway,
                  std::shared_ptr<const engine_access> access)
      : context_(std::move(context)), self_(self), gateway_(gateway), access_(std::move(access)),
        open_(context_->services->capacity()) {}

  /// Returns the number for `answered`, which is unique in this process.
  std::uint64_t open(open_request&& r);

  /// Returns a number for `reach`, once, if the gateway must set a marker behind its last request. Otherwise, returns
  /// 0.
  std::uint64_t take_due_marker() noexcept { return due_marker_ == 0 ? 0 : due_marker_.exchange(0); }
  void reach(std::uint64_t marker);

  /// `by`: the actor that gave the answer. It is null if CAF has answered, because the actor had ended before.
  void answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                compat::host_type* host);

  /// Ends a request that is not open. `by` has given the answer; null stands for the gateway.
  void finish(const open_request& r, const caf::message& content, compat::host_type* host,
              const caf::strong_actor_ptr& by = nullptr);
  void fail(const open_request& r, const fault_body& why, compat::host_type* host);
  static void confirm(const open_request& r, errc result, compat::host_type* host);

  void forget(std::uint64_t number);

  std::optional<time_ms> time_left_ms(std::uint64_t number);

  /// The engine is about to handle a request with a deadline. With `may_refuse`, the request fails instead if too
  /// little of its time is left. Returns whether the engine shall handle it.
  bool begin(std::uint64_t number, bool may_refuse);

  /// Returns false, and plans no more ticks, if no request is open. Otherwise, call `expire`.
  bool needs_tick();

  /// `is_working`: the engine has not ended.
  void expire(bool is_working, compat::host_type* host);

  /// Tells the callers of all open requests that no answer will come. Streams do that for those that they still have.
  void abandon(compat::host_type* host);

  std::size_t size();

private:
  void reply(const open_request& r, const caf::message& content, const caf::strong_actor_ptr& by,
             compat::host_type* host);
  void reply_in_pieces(const open_request& r, const call_header& header, bytes results);
  void tick_later();

  const std::shared_ptr<proxy_context> context_;
  const identity self_;
  caf::actor_control_block* const gateway_; ///< owns this object
  const std::shared_ptr<const engine_access> access_;
  std::atomic<std::uint64_t> due_marker_ = 0;
  std::mutex mutex_; ///< guards the members below
  open_calls<open_request> open_;
  load_shedder shedder_; ///< from `begin` to the answer
  bool is_ticking_ = false;
};

} // namespace hanse::internal
