// The interface of dissemination protocols, which bring the payloads of a topic to its nodes, and the registry that
// makes them by name. A protocol may lose payloads: the topic's log repairs losses and orders events.
// apps/examples/flood_dissemination.cpp is a small protocol.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/peer_message.hpp"
#include "hanse/protocols/wire/protocol_registry.hpp"

#include <functional>
#include <map>
#include <memory>
#include <variant>

namespace hanse {

inline constexpr std::size_t dissemination_message_max = 700 * 1024; ///< bytes, of the payloads in one message

inline constexpr std::size_t payloads_in_message_max = 4096;

/// What to do with a payload that came from a peer.
enum class payload_verdict : std::uint8_t {
  fresh,     ///< new and valid: forward it
  duplicate, ///< contains nothing new; it was *not* verified, so don't forward it
  unwanted,  ///< its publisher may not publish (any more): don't forward it; the sender may not have known
  invalid,   ///< no honest node sends this
};

/// Checks payloads before they are forwarded, and takes new ones.
class payload_sink {
public:
  virtual ~payload_sink() = default;
  virtual payload_verdict offer(const identity& from, const shared_bytes& payload, time_ms now) = 0;
};

/// A peer did something that no honest peer does, or announced payloads and did not send them (`not_found`). This is
/// for its reputation; the protocol has already reacted.
struct peer_faulted {
  identity peer;
  error why;
};

using dissemination_effect = std::variant<peer_message, peer_faulted>;
using dissemination_effects = std::vector<dissemination_effect>;

struct dissemination_stats {
  std::uint64_t broadcast = 0;     ///< payloads that this node published
  std::uint64_t payloads_sent = 0; ///< copies
  std::uint64_t payloads_received = 0;
  std::uint64_t fresh = 0;         ///< received payloads that were new
  std::uint64_t announcements = 0; ///< sent, counted by payload
  std::uint64_t grafts = 0;
  std::uint64_t invalid = 0, scored_out = 0;
  std::uint32_t last_hop = 0; ///< the most hops of a fresh payload
};

/// A dissemination protocol at one node, for one topic. Not thread-safe. Sans-IO: effects are appended to `out`, and
/// `now` never goes backwards. Bodies are canonical msgpack arrays that begin with kind and version. Messages of other
/// nodes arrive through `receive`. They are peer input: check their sizes, return errors, and never throw.
class dissemination {
public:
  virtual ~dissemination() = default;

  /// All other nodes of the topic, ascending. Some may not be reachable.
  virtual void members_changed(const std::vector<identity>& members, time_ms now, dissemination_effects& out) = 0;

  /// A hint before `members_changed`: all nodes of the topic follow the overlay of their domain, which says that these
  /// are reachable (ascending). A protocol can then take its neighbours from rings.hpp, and needs no pings. None: some
  /// nodes do not follow it, or there is no overlay.
  virtual void set_reachable(std::optional<std::vector<identity>>) {}

  /// Hints that a link to the node came up or broke. A protocol must also work without them.
  virtual void peer_up(const identity&, time_ms, dissemination_effects&) {}
  virtual void peer_down(const identity&, time_ms, dissemination_effects&) {}

  /// Sends a payload of this node to all others.
  virtual void broadcast(const shared_bytes& payload, time_ms now, dissemination_effects& out) = 0;

  /// Handles a message from the member `from`. When this returns, new payloads have been offered to the sink.
  virtual expected<unit> receive(const identity& from, byte_view body, time_ms now, dissemination_effects& out) = 0;

  /// Sends what has been collected since the last call, with all payloads for one peer in one message. Call it after
  /// each burst of inputs.
  virtual void flush(time_ms now, dissemination_effects& out) = 0;

  virtual void tick(time_ms, dissemination_effects&) {}
  virtual std::optional<time_ms> next_timer() const { return {}; }

  /// The nodes that this node exchanges messages with at present, ascending.
  virtual std::vector<identity> neighbours() const = 0;

  /// The neighbours that get payloads at once. In a spanning tree, these are its links at this node. For display.
  virtual std::vector<identity> eager() const { return neighbours(); }

  virtual dissemination_stats stats() const = 0;
};

/// What a protocol is created with. All of it outlives the protocol.
struct dissemination_context {
  identity self;
  payload_sink& sink;
  random_source& random;
};

/// Names and values from the domain's configuration.
using dissemination_params = std::map<std::string, std::string>;

using dissemination_factory =
    std::function<expected<std::unique_ptr<dissemination>>(const dissemination_context&, const dissemination_params&)>;

/// Protocols by name ("full-mesh/1"). Copyable. Add your own before you pass the registry to `topics`.
class dissemination_registry : public protocol_registry<dissemination_factory> {
public:
  /// With "full-mesh/1" and "plumtree/1".
  static dissemination_registry builtin();

  /// Errors: those of `find`; `bad_config` (a parameter that the protocol does not know, or out of its range).
  expected<std::unique_ptr<dissemination>> make(const std::string& name, const dissemination_context& context,
                                                const dissemination_params& params = {}) const;

  /// Whether `make` would succeed. Errors: the same.
  expected<unit> check(const std::string& name, const dissemination_params& params) const;
};

/// Reads unsigned parameters within limits, and finds unknown ones.
class param_reader {
public:
  explicit param_reader(const dissemination_params& params) : left_(params) {}

  /// Sets `value` if the parameter exists.
  template <class T>
  void number(const std::string& name, std::uint64_t min, std::uint64_t max, T& value) {
    value = static_cast<T>(read(name, min, max, value));
  }

  /// Error: `bad_config` for the first problem.
  expected<unit> finish();

private:
  std::uint64_t read(const std::string& name, std::uint64_t min, std::uint64_t max, std::uint64_t otherwise);

  dissemination_params left_;
  std::optional<error> error_;
};

} // namespace hanse
