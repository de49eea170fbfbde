// The relay's side of circuit://. It runs a circuit_relay in the actor of that transport. Not installed.
#pragma once

#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/transport/carriers/circuit_relay.hpp"

namespace hanse::internal {

/// How long an `open` waits for a link to the next node. Longer: the next relay is tried later.
inline constexpr std::uint32_t circuit_dial_ms = 3000;

/// Whether the answer to an `open` ends the circuit. A late answer does not, because a slow circuit may still work.
inline bool is_refusal_of_open(const error& why) {
  return why != errc::none && why != errc::timed_out;
}

class circuit_forwarder {
public:
  circuit_forwarder(const node_options& options, const node_tuning& tuning);

  /// Takes a message that an end has sent to this node as its relay. Errors: `permission_denied`, `bad_value`, and
  /// those of circuit_relay.
  expected<unit> take(transport_host& host, const inbound& in, const circuit_message& m);
  void link_lost(transport_host& host, const identity& node);

private:
  bool serves(const node_services& services, const identity& node) const;
  expected<unit> open(transport_host& host, const circuit_direction& id);
  void dial(transport_host& host, const circuit_direction& id, const std::vector<weighted_address>& addresses);
  void pass_on_open(transport_host& host, const circuit_direction& id, std::uint32_t ttl_ms);
  void end(transport_host& host, const circuit_direction& id, const error& why);
  void flush(transport_host& host);

  const bool forwards_, serves_strangers_;
  const std::function<bool(const identity&)> also_knows_; ///< see node_tuning
  circuit_relay relay_;
  circuit_relay::messages out_;
  rate_limiter dials_{{32, 512, 60'000}}; ///< of nodes without a link, by the opener of the circuit
  tick_timer timer_;
};

} // namespace hanse::internal
