// The circuits of other nodes at their relay. The relay queues what an end sends, and passes it on at the rate of that
// node's share. The end then gets its acks later and slows down, so a busy relay never has to cut a circuit.
//
// Use: after each input, call `flush`, and again at `next_timer`. Send the messages in their order.
#pragma once

#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/quota.hpp"
#include "hanse/transport/carriers/circuit_message.hpp"

#include <deque>

namespace hanse::internal {

inline constexpr std::size_t relayed_circuits_max = 1024, relayed_circuits_per_node_max = 256;
inline constexpr std::size_t relayed_circuits_per_pair_max = 4; ///< beyond that, a new one ends an earlier one
/// Bytes of all windows beyond their minimum. The relay may have to hold them.
inline constexpr std::size_t relayed_grants_max = std::size_t{128} * 1024 * 1024;

/// How many bytes a relay passes on each second. Both rates must be above 0.
struct circuit_rates {
  std::uint64_t per_node = 0; ///< from one sender
  std::uint64_t in_all = 0;   ///< the senders that have data share this equally
};

/// One direction of a circuit.
struct circuit_direction {
  identity from, to;
  std::uint64_t number = 0;

  circuit_direction reversed() const { return {to, from, number}; }
  friend auto operator<=>(const circuit_direction&, const circuit_direction&) = default;
};

/// Not thread-safe.
class circuit_relay {
public:
  using messages = std::vector<peer_message>;

  /// The circuits and their windows follow `memory_bytes`, the bound on the node's memory, unless that is 0.
  explicit circuit_relay(const circuit_rates& rates, std::size_t memory_bytes = 0);

  /// Takes a new circuit, whose data waits until `start`. An established opener may use the reserves of places and of
  /// windows. Errors: `already_exists`, `table_full`, `rate_limited`.
  expected<unit> open(const circuit_direction& id, bool is_established, time_ms now, messages& out);

  /// The caller passes the `open` on now. Returns false if the circuit has ended meanwhile.
  bool start(const circuit_direction& id);

  /// Takes data, an ack or a close, and ignores those of a circuit that has ended. Error: `bad_value`, if the sender
  /// breaks the rules. That ends the circuit.
  expected<unit> take(const identity& from, const circuit_message& m, messages& out);

  /// Ends a circuit at once, and tells both ends why.
  void end(const circuit_direction& id, const error& why, messages& out);

  /// Closes the circuits of a node. What it has sent still arrives.
  void link_lost(const identity& node, messages& out);

  void flush(time_ms now, messages& out);
  std::optional<time_ms> next_timer() const;

private:
  struct direction_state {
    bool is_of_opener = false;
    bool is_established = false; ///< its opener is
    bool is_started = false;
    bytes queue;                 ///< at most the granted window, beyond `head`
    std::size_t head = 0;        ///< bytes of `queue` that were passed on
    std::uint64_t sent = 0;      ///< bytes that were passed on since the circuit began
    circuit_ack told;            ///< the last ack that this direction's sender got
    std::optional<error> closes; ///< follows the queue

    std::size_t waiting() const noexcept { return queue.size() - head; }
  };
  struct sender {
    std::uint64_t paid_at_us = 0;        ///< when its rate will have covered all that was passed on
    std::deque<circuit_direction> ready; ///< its started directions with data, which take turns
    std::size_t directions = 0;
  };

  bool take_data(const circuit_direction& id, direction_state& l, const circuit_message& m);
  bool take_ack(const circuit_direction& id, const circuit_message& m, messages& out);
  void close(const circuit_direction& id, const error& why, messages& out);
  void remove(const circuit_direction& id);
  void set_ready(const circuit_direction& id);
  void set_idle(const circuit_direction& id);
  void send_piece(sender& s, time_ms now, messages& out);

  circuit_rates rates_;
  std::map<circuit_direction, direction_state> directions_;
  std::map<identity, sender> senders_;
  std::deque<identity> turns_; ///< the senders that have ready directions
  std::uint64_t paid_at_us_ = 0;
  quota<> places_{relayed_circuits_max, relayed_circuits_per_node_max}; ///< by opener
  quota<> grants_{relayed_grants_max};                                  ///< by sender
  rate_limiter opens_{{relayed_circuits_per_node_max, 4 * relayed_circuits_max, 10'000}};
};

} // namespace hanse::internal
