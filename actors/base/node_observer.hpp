// Shows what the actors of a node do, to the simulator's judges and traces. See node_environment::observers.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

/// The actors call these functions in their own threads. An observer must not call the node from there.
class node_observer {
public:
  virtual ~node_observer() = default;

  /// An actor is about to perform the effects of its machine. The machine is valid until that actor ends.
  virtual void performs(const router&, const router_effects&) {}
  virtual void performs(const domain_node&, const domain_effects&) {}
  virtual void performs(const topics&, const topics_effects&) {}
  virtual void tells_subscriber(const topic_gap&) {}

  /// Lets the simulator make engines faulty by changing, adding and removing messages. The first overload gets posts on
  /// their way to the router. The second gets messages on their way from the router to one receiver.
  virtual void intercept(const router&, std::vector<post>&) {}
  virtual void intercept(const router&, std::vector<inbound>&) {}

  /// Verified messages have reached the router.
  virtual void received(const identity& /*peer*/, const std::vector<inbound>&) {}

  /// These report the same as those of router_observer.
  virtual void dropped(const envelope*, const error&) {}
  virtual void learned(const identity& /*subject*/, std::uint64_t /*version*/) {}

  /// An engine has reported an event of its own.
  virtual void engine_event(const identity& /*engine*/, std::string_view /*engine_name*/, std::string_view /*event*/,
                            const log_fields&) {}

  /// An engine has begun to `discover` the engines on connected nodes.
  virtual void discovers() {}

  /// The topics have been told whether this node is a member of a domain.
  virtual void topics_follow(const identity& /*domain*/, bool /*is_member*/) {}
};

} // namespace hanse
