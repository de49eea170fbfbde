// How a message may travel, as the requests `send` and `why` say it.
#pragma once

#include "hanse/control/requests/fields.hpp"
#include "hanse/protocols/routing/key_rank.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::app {

/// Routing preferences in the form that a message has them.
struct message_route {
  hanse::routing_preferences routing = {};
  transport_preferences transport = {};
};

/// A request takes these in by calling `preferences.fields(f)`.
struct routing_preferences {
  std::string within = {}, key = {};
  bool local = false;
  std::uint8_t trust_min = 0;
  std::uint32_t rtt_max_ms = 0;
  bool ordered = false, unordered = false, unreliable = false, any_security = false;

  void fields(field_list& f) {
    f("within", within, "a domain that the message must stay in");
    f("key", key, "messages to a domain with the same key go to the same member");
    f("local", local, "only engines of this node");
    f("trust_min", trust_min, "the least [trust level](routing.md#trust) of a receiver");
    f("rtt_max_ms", rtt_max_ms, "0 for no limit").range(0, 3'600'000);
    f("ordered", ordered);
    f("unordered", unordered);
    f("unreliable", unreliable, "if `unordered` is set too, the node prefers to send a datagram");
    f("any_security", any_security, "also allows transports without forward secrecy");
  }
};

/// Converts preferences for the node. `find_domain` takes the name in `within`, and returns an expected<identity>.
/// Errors: `bad_value` if two preferences contradict each other, and those of `find_domain`.
template <class FindDomain>
expected<message_route> route_of(const routing_preferences& given, FindDomain find_domain) {
  if (given.ordered && given.unordered)
    return error{errc::bad_value, "unordered: a message is ordered or unordered, not both"};
  if (given.local && !given.within.empty())
    return error{errc::bad_value, "local: a message is for this node or for a domain, not both"};
  message_route route;
  if (given.local) route.routing.scope = scope_kind::local;
  if (!given.within.empty()) {
    route.routing.scope = scope_kind::domain;
    HANSE_TRY(route.routing.domain, find_domain(given.within));
  }
  route.routing.trust_min = given.trust_min;
  route.routing.rtt_max_ms = given.rtt_max_ms;
  if (!given.key.empty()) route.routing.key = routing_key(given.key);
  route.transport.ordered = given.ordered;
  route.transport.datagrams = given.unordered && given.unreliable;
  if (given.any_security) route.transport.security = security_kind::any;
  return route;
}

} // namespace hanse::app
