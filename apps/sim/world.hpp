// The state that all nodes of a run share: virtual time, the network, message faults, the checkers and the trace.
// Internal to the simulator.
#pragma once

#include "hanse/sim/agenda.hpp"
#include "hanse/sim/checks/invariants.hpp"
#include "hanse/sim/domain_setup.hpp"
#include "hanse/sim/signing.hpp"
#include "hanse/sim/simulation.hpp"

#include "hanse/transport/router/directory.hpp"

#include <map>
#include <memory>
#include <unordered_map>

namespace hanse::sim {

class sim_node;

/// Faults of single messages: loss, duplicates, replays and reordering. They affect signed payloads above the link,
/// because the streams below it are reliable.
class message_chaos {
public:
  explicit message_chaos(std::uint64_t seed) : random_(seed) {}

  /// Precondition: `rule` is a loss, duplicate, replay or reorder.
  void add(const action& rule) { rules_.push_back(rule); }
  void clear() { rules_.clear(); }

  /// Sets `out` to the delay of each copy of a payload: {0} if nothing happens to it, empty if it is lost.
  void delays(std::uint32_t from, std::uint32_t to, time_ms now, std::vector<time_ms>& out);

  std::map<action_kind, std::uint64_t> hits; ///< payloads that each kind of fault has affected

private:
  seeded_random random_;
  std::vector<action> rules_;
};

/// A message of the workload.
struct message_info {
  std::uint32_t from = 0, to = 0;
  std::uint32_t reply_permille = 0;
  std::uint32_t ttl_ms = 0;
  bool reliable = false;
  bool probe = false; ///< sent after the faults have ended, so it has to arrive
  time_ms sent_ms = 0;
};

/// The path between nodes for which no other rule holds.
sim_path usual_path(const scenario& s);

/// Returns the seed of one of the random streams of a run.
inline std::uint64_t run_stream(std::uint64_t seed, std::uint64_t purpose) {
  return (seed << 20) ^ (purpose + 0x5349'4d00'0000'0000); // "SIM" keeps them apart from those of plan.cpp
}

struct world {
  world(const scenario& s, std::uint64_t seed, trace_log* log);
  ~world();

  void record(trace_kind what, std::uint32_t node, std::uint64_t x = 0, std::uint64_t y = 0, std::string text = {}) {
    trace_record r{now, what, node, x, y, {}};
    hash.add(r);
    if (!log) return;
    r.text = std::move(text);
    log->add(std::move(r));
  }
  void drop(std::uint32_t node, std::uint64_t message, errc why) {
    ++dropped[why];
    record(trace_kind::drop, node, message, static_cast<std::uint64_t>(why));
  }

  /// Adds a message and returns its number.
  std::uint64_t number(const message_info& m);

  /// Returns the node with this node or engine identity, or any_node if there is none.
  std::uint32_t owner(const identity& id) const;

  /// Verifies and decodes each advert once for all nodes.
  expected<any_signed_advert> read_advert(const bytes& wire);

  const scenario& what;
  const std::uint64_t seed;
  time_ms now = 0; ///< virtual, since the start
  bool healed = false;
  agenda events;
  sim_network net;
  signing_policy signing;
  message_chaos chaos;
  checker judge;
  std::unique_ptr<domain_setup> domain; ///< null if the scenario has no domain
  trace_hash hash;
  trace_log* log;
  std::unordered_map<std::string_view, std::uint64_t> counters; ///< all counters of a run, including those that are 0
  std::map<errc, std::uint64_t> dropped;
  std::map<fault_kind, std::uint64_t> faults; ///< crashes and faults of the network, when they take effect
  std::vector<std::unique_ptr<sim_node>> nodes;
  std::unordered_map<identity, std::uint32_t> owners;
  std::vector<link_id> links;            ///< by endpoint: the id that its node gave to it
  std::vector<message_info> messages{1}; ///< by number; the first is 1
  std::uint64_t probes_open = 0;
  std::vector<time_ms> published_ms;                 ///< by event number
  std::vector<time_ms> message_delays, event_delays; ///< one for each delivery

private:
  std::unordered_map<std::string_view, any_signed_advert> adverts_; ///< by their encoded bytes
};

} // namespace hanse::sim
