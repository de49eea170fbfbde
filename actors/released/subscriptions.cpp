#include "hanse/actors/released/subscriptions.hpp"

namespace hanse {

expected<topic_subscription> node_topics::listen(const identity& topic, const topic_listener_actor& listener,
                                                 std::uint32_t history) {
  return open({topic, {}, {}, history, caf::actor_cast<caf::strong_actor_ptr>(listener)});
}

expected<topic_subscription> node_topics::listen_tag(const identity& domain, std::string tag,
                                                     const topic_listener_actor& listener, std::uint32_t history) {
  return open({{}, domain, std::move(tag), history, caf::actor_cast<caf::strong_actor_ptr>(listener)});
}

} // namespace hanse
