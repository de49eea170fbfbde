// Sends messages through other nodes to a node that cannot be dialled (hanse.relay/1.0). The payload is a bundle
// (spool.hpp): signed by the sending node, sealed to the receiving one. Relays see the receiver, the size and the next
// hop. They see neither the content nor, except for the first relay, the sender. Relaying is off by default and has
// quotas. The sender names the relays; the receiver's advert (relay://<node identity>) lists those that it accepts.
// Delivery is unreliable. Layout: docs/reference/transports.md "Relayed messages".
#pragma once

#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/quota.hpp"
#include "hanse/transport/carriers/spool.hpp"

namespace hanse {

inline constexpr std::string_view relay_protocol_name = "hanse.relay";
inline constexpr std::size_t relay_hops_max = 4;             ///< relays between sender and receiver
inline constexpr std::size_t relay_payload_max = 900 * 1024; ///< bytes; leaves room for the wrapping in a body
inline constexpr time_ms relay_life_max_ms = ttl_max_ms;     ///< the same as for any message
inline constexpr time_ms relay_quota_ms = 60'000;            ///< the window in which bytes and adverts are counted
inline constexpr std::size_t relay_adverts_max = 4096;       ///< per neighbour and window; takes 0.3 s to verify

struct relay_config {
  bool forwards = false;                          ///< whether this node relays messages of others
  std::size_t bytes_per_minute = 4 * 1024 * 1024; ///< from one neighbour
  std::size_t bytes_per_minute_in_all = 64 * 1024 * 1024;
};

/// A relayed message has arrived: a payload that `content.sender` signed. From here on it is an ordinary message of
/// that node, and the router checks it like any other (host, time, replay).
struct relay_deliver {
  bundle content;
};
struct relay_refused { ///< the host should count it
  identity from;
  error why;
};
using relay_effect = std::variant<peer_message, relay_deliver, relay_refused>;

/// The relay machine of one node: sends, forwards, receives. Not thread-safe. `random` must outlive it.
class relay {
public:
  relay(key_pair self, relay_config config, random_source& random, internal::limit seen = relay_seen_max,
        const internal::standings_ptr& nodes = {})
      : self_(std::move(self)), forwards_(config.forwards), random_(random),
        bytes_({config.bytes_per_minute, config.bytes_per_minute_in_all, relay_quota_ms}, nodes),
        adverts_({relay_adverts_max, 4 * relay_adverts_max, relay_quota_ms}, nodes), shares_(std::move(seen)) {}

  /// Sends a signed payload to `recipient` through `relays`, nearest first, 1..relay_hops_max, all different.
  /// Errors: `hop_limit`, `bad_value` (relays), and those of make_bundle.
  expected<peer_message> send(const identity& recipient, const std::vector<identity>& relays, byte_view payload,
                              time_ms now, time_ms life_ms, const std::vector<bytes>& adverts = {});

  /// Takes a body from the neighbour `from`, which the host has authenticated. Refuses it with: `permission_denied`
  /// (not a relay), `expired`, `clock_skew` (lives too long), `hop_limit`, `replayed` (seen before, which also ends
  /// loops), `queue_full` (too many bytes or adverts per minute), `table_full` (also if the neighbour's share is used
  /// up), `bad_value` (the next hop is the neighbour or this node), the errors of open_bundle, and those of decoding.
  void receive(const identity& from, byte_view body, time_ms now, std::vector<relay_effect>& out);

  /// Forgets expired messages.
  void tick(time_ms now);

  std::size_t seen() const noexcept { return seen_.size(); }

private:
  struct message; // the body of a relay message
  struct seen_box {
    time_ms until = 0;
    identity from; ///< the neighbour that is charged for it
  };
  static bytes encode(const message& m);
  static expected<message> decode(byte_view body);
  expected<unit> judge(const identity& from, const message& m, const digest& box, std::size_t size, time_ms now);
  expected<unit> remember(const identity& from, const digest& box, time_ms until);
  expected<unit> judge_forwarding(const identity& from, const message& m, std::size_t size, time_ms now);

  key_pair self_;
  bool forwards_;
  random_source& random_;
  rate_limiter bytes_;   // bytes that neighbours let this node forward
  rate_limiter adverts_; // adverts in messages for this node
  std::map<digest, seen_box> seen_;
  std::set<std::pair<time_ms, digest>> by_expiry_;
  quota<> shares_; // of seen_
};

/// "relay://hk1…": the relay that an advert names. Errors: `bad_value`, and those of identity::parse.
expected<identity> parse_relay_address(std::string_view text);

} // namespace hanse
