// One request to the members of a group, until a quorum has answered. It runs in the actor that asks.
//
// Each request is reliable, so a lost one is sent again and is still handled at most once. A request that a node has
// refused as unhandled is repeated after a pause. A member whose outcome is in doubt gets no second request.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/protocols/signed/evidence.hpp"
#include "hanse/protocols/signed/quorum_tally.hpp"

namespace hanse::internal {

struct quorum_request {
  identity source;
  signer_group group;
  protocol_id protocol;
  shared_bytes arguments; ///< without a call header
  std::uint32_t timeout_ms = ttl_default_ms;
  bool is_of_program = false; ///< the actor is not the engine, so a simulation does not see its steps
};

/// Both callbacks run in the actor, and so must `count`.
class quorum_run : public std::enable_shared_from_this<quorum_run> {
public:
  /// Gets each member's results. It calls `count` for that member, now or later.
  using reader = std::function<void(quorum_run& run, const identity& member, byte_view results)>;
  using ending = std::function<void(quorum_tally::verdict)>;

  /// Begins in the event-based `actor`, when the present turn has committed. The run ends with that actor.
  static std::shared_ptr<quorum_run> start(const node_core& core, const caf::strong_actor_ptr& actor,
                                           quorum_request request, reader read, ending end);

  void count(const identity& member, const expected<digest>& answer);

  quorum_run(const node_core& core, caf::scheduled_actor& actor, quorum_request request, reader read, ending end);

private:
  void begin();
  post request_to(std::size_t place) const;
  void take(const answer& a);
  void finish(quorum_tally::verdict verdict);

  const std::shared_ptr<node_services> services_;
  const decltype(node_core::router) router_;
  caf::scheduled_actor& actor_;
  const quorum_request request_;
  reader read_;
  ending end_; ///< empty once it was called
  quorum_tally tally_;
  std::vector<std::uint32_t> pauses_ms_; ///< before each member's next try
  time_ms deadline_ms_ = 0;
  caf::strong_actor_ptr sink_;
  caf::disposable deadline_timer_; ///< it keeps the run alive
};

/// Asks for signed answers, and passes the certificate of the first quorum that agrees to `end`.
void certify_in(const node_core& core, const caf::strong_actor_ptr& actor, quorum_request request,
                std::function<void(expected<evidence>)> end);

} // namespace hanse::internal
