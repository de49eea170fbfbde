// The messages that a gateway has delivered and that are not handled yet. They hold the credit of their engine. Their
// answers are encoded here, in the thread of the actor that gives them.
#pragma once

#include "hanse/actors/engine/internal/handle_table.hpp"
#include "hanse/protocols/routing/open_calls.hpp"
#include "hanse/protocols/routing/punctuality.hpp"

namespace hanse::internal {

struct open_request : open_call {
  bool has_header = false;              ///< so its answer may have one, too
  bool wants_types = false;             ///< the caller does not know the types of the results
  bool may_stay_unread = false;         ///< a one-way message to a blocking actor: it gives up its credit early
  caf::strong_actor_ptr result_to = {}; ///< the sender of a one-way message that is delivered as a request
  bool withholds_error = false;         ///< from `result_to`; it goes to the caller, as if there were no `result_to`
  std::function<expected<bytes>(byte_view)> sign = {}; ///< if set, makes the body of the answer from the results
  std::string_view handler = {}; ///< its name in the engine's rules, which the actors in the answer inherit
  time_ms began_ms = 0;          ///< of its handler; 0: unknown
  bool is_only_copy = false;     ///< a one-way message that a durable engine has stored
  std::shared_ptr<session> in_session =
      {}; ///< through which it has come; its caller then waits for as long as that lasts
};

/// Thread-safe.
class request_book {
public:
  /// `self` answers. `gateway` gets a tick_atom when `expire` is due. The answers of a `durable` engine wait for its
  /// commit.
  request_book(std::shared_ptr<handle_table> table, const identity& self, caf::actor_control_block* gateway,
               std::shared_ptr<durable_engine> durable, std::shared_ptr<const engine_access> access)
      : table_(std::move(table)), self_(self), gateway_(gateway), durable_(std::move(durable)),
        access_(std::move(access)), open_(table_->services().capacity()) {}

  /// Returns the number for `answered`, which is unique in this process.
  std::uint64_t open(open_request&& r);

  /// Returns a number for `reach`, once, if the gateway must set a mark behind its last request. Otherwise, returns 0.
  std::uint64_t take_mark() noexcept { return mark_ == 0 ? 0 : mark_.exchange(0); }
  void reach(std::uint64_t mark);

  /// `by`: the actor that gave the answer. It is null if CAF has answered, because the actor had ended before.
  void answered(std::uint64_t number, const caf::message& content, const caf::strong_actor_ptr& by,
                compat::host_type* host);

  /// Ends a request that was not opened.
  void finish(const open_request& r, const caf::message& content, compat::host_type* host);
  void fail(const open_request& r, const fault_body& why, compat::host_type* host);
  void report_handled(const open_request& r, errc result, compat::host_type* host);

  void forget(std::uint64_t number);

  std::optional<time_ms> time_left_ms(std::uint64_t number);

  /// The engine is about to handle a request with a deadline. With `may_refuse`, the request fails instead if too
  /// little of its time is left. Returns whether the engine shall handle it.
  bool begin(std::uint64_t number, bool may_refuse);

  /// `is_working`: the engine has not ended.
  void expire(bool is_working, compat::host_type* host);

  /// Tells the callers of all open requests that no answer will come. Streams do that for those that they still have.
  void abandon(compat::host_type* host);

  std::size_t size();

private:
  void reply(const open_request& r, const caf::message& content, compat::host_type* host);
  void tick_later();
  void keep_until_commit(open_request& r);

  const std::shared_ptr<handle_table> table_;
  const identity self_;
  caf::actor_control_block* const gateway_; ///< owns this object
  const std::shared_ptr<durable_engine> durable_;
  const std::shared_ptr<const engine_access> access_;
  std::atomic<std::uint64_t> mark_ = 0;
  std::mutex mutex_; ///< guards the members below
  open_calls<open_request> open_;
  punctuality punctuality_; ///< from `begin` to the answer
  bool is_ticking_ = false;
};

} // namespace hanse::internal
