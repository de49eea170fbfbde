// Runs a scenario on many hanse::node objects in virtual time and on one thread. Start here, and link hanse::sim.
//
//   auto s = random_scenario(7);
//   auto result = run(s, 7);                  // the same scenario and seed: the same trace_hash
//   if (result.violation) …
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/lab/checks/trace.hpp"
#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/plan.hpp"

#include <map>
#include <optional>
#include <set>

namespace hanse::sim {

/// The first violation of an invariant.
struct violation {
  invariant what{};
  std::uint64_t step = 0; ///< number of messages that actors handled before it
  time_ms at_ms = 0;      ///< virtual, since the start
  std::string text;
};

struct run_result {
  std::optional<sim::violation> violation;
  digest trace_hash;        ///< of every event of the run
  std::uint64_t steps = 0;  ///< number of messages that actors handled
  time_ms virtual_ms = 0;   ///< duration of the run in virtual time
  time_ms converged_ms = 0; ///< from the end of the faults until everything had settled
  bool real_signatures = false;
  bool interrupted = false;                      ///< `stop` ended the run early
  std::map<std::string, std::uint64_t> counters; ///< "sent", "delivered", "confirmed", "crashes", "drop.expired", …
  counts
      faults; ///< that really happened, of each kind in the scenario; of a fault of messages, the messages that it hit
  counts checked;                           ///< operations that the invariants judged
  counts round_fields = {};                 ///< see faulty_replicas::round_fields
  counts attack_hits = {};                  ///< see faulty_replicas::attack_counts
  counts undone_turns = {};                 ///< of durable engines on correct nodes, by their reasons
  std::vector<action> adversary_deeds = {}; ///< these repeat the run in place of the actions `adversary`
  std::vector<action> restated = {};        ///< see faulty_replicas::restated
  std::set<std::string> hit_aims = {};      ///< see world_stage::hit_aims
  std::uint64_t held_messages = 0;          ///< reliable ones that waited at their receivers' nodes in the end
};

struct run_options {
  trace_log* log = nullptr;        ///< receives every event; slows the run down and takes memory
  std::function<bool()> stop = {}; ///< called regularly; the run ends early when it returns true
};

/// Runs `schedule`, which is `plan(s, seed)` by default. Never throws, and always ends.
run_result run(const scenario& s, std::uint64_t seed, const run_options& options = {});
run_result run(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule,
               const run_options& options = {});

} // namespace hanse::sim
