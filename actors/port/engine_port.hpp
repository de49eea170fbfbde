// The callee's end of one engine's calls, as bytes. It runs the machine of protocols/routing/callee_end.hpp for the
// hosts of all engines: C++ or a program, plain or durable. A durable engine differs only in its reply_channel, which
// lets each answer wait for the commit.
//
// Whoever takes a request out of the table answers it, after releasing the lock. So each request gets one answer, even
// if its handler, its deadline and the end of its engine meet.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/port/call_port.hpp"
#include "hanse/actors/port/reply_channel.hpp"

namespace hanse::internal {

/// Thread-safe.
class engine_port {
public:
  /// `self` answers. The port takes the numbers of its requests from `numbers`, which must outlive it.
  engine_port(std::shared_ptr<call_port> node, const identity& self, std::atomic<std::uint64_t>& numbers)
      : self_(self), node_(std::move(node)), numbers_(numbers), calls_(node_->services->capacity()) {}

  /// Gets a tick_atom when `tick` is due. Set it before the first request.
  caf::actor_control_block* ticked = nullptr;
  const std::shared_ptr<call_figures> figures = std::make_shared<call_figures>();

  // --- what arrives ---

  /// Takes the pieces out of `messages`, and makes each large message whole. If the pieces of a message are gone, the
  /// message keeps the `transfer` in its header. The router cannot see which handler a large message names, so pass the
  /// engine's `rules` unless the host checks the handler's rule itself.
  void receive(std::vector<inbound>& messages, compat::host_type* host,
               const std::shared_ptr<const engine_access>& rules = {});

  /// See sender_numbers::screen. Only the router's thread may call it.
  std::optional<errc> screen(const inbound& in, const outbox_position& position) {
    if (position.number != 0 && has_restarted_.exchange(false)) senders_ = {};
    return senders_.screen(in, position);
  }

  /// The engine has lost its state, and has refused the calls in its mailbox. Their repetitions must reach it.
  void note_restart() noexcept { has_restarted_ = true; }

  // --- open requests ---

  std::uint64_t open(open_request&& r); ///< returns the request's number

  /// Returns a number for `reach`, once, if the host must set a marker behind its last request. Otherwise, returns 0.
  std::uint64_t take_due_marker() noexcept { return due_marker_ == 0 ? 0 : due_marker_.exchange(0); }
  void reach(std::uint64_t marker);

  std::optional<time_ms> time_left_ms(std::uint64_t number);

  /// The engine is about to handle a request with a deadline. With `may_refuse`, the request fails instead if too
  /// little of its time is left. Returns whether the engine shall handle it.
  bool begin(std::uint64_t number, bool may_refuse);

  /// Closes a request, and counts its outcome if it has one yet. The result needs no answer if it `is_given_up`.
  std::optional<open_request> take(std::uint64_t number, std::optional<request_outcome> outcome);

  /// Closes the requests that their engine will never answer, and that `is_meant` chooses by their number.
  std::vector<std::pair<std::uint64_t, open_request>>
  abandon(const std::function<bool(std::uint64_t, const open_request&)>& is_meant);

  /// `is_working`: the engine has not ended.
  void tick(const std::function<bool()>& is_working, compat::host_type* host);

  std::size_t size();

  // --- answers, for requests that are not open ---

  /// Sends results of any size. The answer has `header` if that says anything, or if the results go in pieces.
  void answer(const open_request& r, const call_header& header, bytes results, compat::host_type* host,
              byte_view homes = {});
  void fail(const open_request& r, const fault_body& why, compat::host_type* host);
  static void confirm(const open_request& r, errc result, compat::host_type* host);

  void count(const open_request& r, request_outcome outcome) const;

protected:
  const identity self_;

private:
  void take_piece(const inbound& in, const checked_call& piece, compat::host_type* host);
  expected<unit> join(inbound& in, call_header header, const std::shared_ptr<const engine_access>& rules);
  void turn_away(const inbound& in, const error& why, compat::host_type* host);
  void tick_later();

  const std::shared_ptr<call_port> node_;
  std::atomic<std::uint64_t>& numbers_;
  std::atomic<std::uint64_t> due_marker_ = 0;
  std::atomic<bool> has_restarted_ = false;
  sender_numbers senders_;
  checked_mutex mutex_;
  callee_end<open_request> calls_ HANSE_GUARDED_BY(mutex_);
  bool is_ticking_ HANSE_GUARDED_BY(mutex_) = false;
};

} // namespace hanse::internal
