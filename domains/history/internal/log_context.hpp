// What the parts of a kept_topic share: what their host provides, and what they ask of it.
#pragma once

#include "hanse/domains/history/internal/log_message.hpp"
#include "hanse/protocols/dissemination/dissemination.hpp"
#include "hanse/protocols/topics/topic_keeping.hpp"
#include "hanse/protocols/wire/capacity.hpp"

namespace hanse::internal {

/// What does not change while a log is open.
struct log_host {
  identity topic, domain;
  log_disk disk;
  bool has_disk = false; ///< otherwise `disk` ends with the node
  const capacity& limits;
  event_verifier& verifier;
  random_source& random;
  std::function<std::uint64_t()> next_number; ///< for epochs and logs; it rises across restarts
  std::function<bool(const identity& publisher)> may_publish;
  std::function<bool(const identity& node)> may_vouch;         ///< see topics::may_vouch
  std::function<bool(const identity& publisher)> has_departed; ///< see topics::has_departed
  std::function<keeper_agreement(time_ms since_ms)> agreement; ///< see topics::agreement_on_keepers
  std::function<time_ms()> clock_lead_ms = {};                 ///< by how much the clock may be ahead
};

/// The most bytes of events that all tails of a node hold together, apart from those that they owe to replicas.
inline std::uint64_t tail_bytes_max(const capacity& limits, bool has_disk) {
  return limits.kept_event_bytes.size() * (has_disk ? 8 : 4);
}

/// What a replica has signed. Readers go by it while that replica is absent.
struct replica_facts {
  topic_retention retention;
  std::vector<chain_range> holes = {};              ///< see replica_record
  std::optional<std::vector<identity>> linked = {}; ///< likewise
  friend bool operator==(const replica_facts&, const replica_facts&) = default;
};

/// Who else has logs of the topic, and what this node is.
struct log_peers {
  std::map<identity, bool> replicas = {}; ///< the other ones; true: it has a disk, so readers wait for it
  std::vector<identity> near = {};
  std::optional<topic_retention> retention = {}; ///< set if this node keeps the topic
  bool has_joined = false;                       ///< see topic_company, also for `near`, `holders` and `further`
  bool is_unused = false;                        ///< the log is open only to serve others, and to drop old events
  std::map<identity, replica_facts> facts = {};  ///< of the replicas; this node's are under the empty identity
  time_ms erased_ms = 0;                         ///< see topics::erased_ms
  time_ms keeping_ms = 0;                        ///< when this node has last signed that it keeps the topic
  std::vector<identity> holders = {}, further = {};

  /// Returns the retention of another replica whose receipts count. One without a disk counts only if none has a disk.
  std::optional<topic_retention> retention_of(const identity& node) const;

  /// Whether a replica is out of reach and keeps the topic only for its own subscribers.
  bool is_absent_automatic(const identity& node) const;
};

/// How a subscriber waits for absent replicas. See subscribe_options.
struct replica_wait {
  time_ms timeout_ms = 0; ///< 0: none
  bool insists = false;
  bool is_durable = false; ///< only a durable subscriber insists on automatic replicas, too
};

using publication_done = std::function<void(const expected<unit>&)>;

struct log_effects {
  std::optional<log_writes> commit; ///< call `committed` when it is durable
  std::vector<peer_message> messages;
  std::vector<topic_log::appended> stored; ///< in order
  std::vector<std::pair<publication_done, expected<unit>>> outcomes;
  std::vector<peer_faulted> faults;
  std::vector<fork_proof> forks;
  std::vector<std::pair<std::string_view, error>> warnings;
  std::uint64_t forced_drops = 0; ///< see topic_log::take_forced_drops
  std::uint64_t fetched_events = 0;
  std::optional<log_label> ended_log; ///< the commit ends it; erase it then
  bool wakes = false;                 ///< subscribers may be able to read on
};

struct log_context {
  log_host host;
  log_peers peers = {};
  log_effects out = {};
  std::uint64_t last_ticket = 0;
  bool is_repairing = false;  ///< the log may fill a hole soon, so its holes prove nothing
  bool has_caught_up = false; ///< see kept_topic::has_caught_up
  time_ms fetched_ms = 0;     ///< when this log has last got a large page, so was far behind
  std::uint64_t tail_bytes = tail_bytes_max(host.limits, host.has_disk); ///< this log's share of that

  void send(const identity& to, const log_message& message) { out.messages.push_back({to, encode(message)}); }

  std::vector<identity> some_of(std::vector<identity> nodes, std::size_t count); ///< at random, replicas first

  /// Returns a few nodes to ask. Neighbours come first, and among them replicas, so that a large domain needs no
  /// further links.
  std::vector<identity> partners(std::size_t count);

  /// Returns any other replica, a neighbour if possible, or none.
  identity any_replica();
};

} // namespace hanse::internal
