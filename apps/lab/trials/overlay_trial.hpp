// Runs thousands of Plumtree machines in virtual time, on links without loss, to repeat the experiments of papers.
#pragma once

#include "hanse/protocols/dissemination/plumtree.hpp"

#include <map>
#include <queue>

namespace hanse::sim {

struct overlay_shape {
  double clustering = 0; ///< share of a node's pairs of neighbours that are neighbours; the mean over all nodes
  double path = 0;       ///< mean length of the shortest paths between connected nodes
  double neighbours = 0; ///< mean number of neighbours of a node
};

/// How far a message spread, or the mean over several.
struct message_spread {
  double reliability = 0; ///< share of the living nodes that got it
  double redundancy = 0;  ///< copies per receiver, beyond the one that it needs
  double last_hop = 0;    ///< highest number of hops to a node
};

struct trial_links {
  time_ms latency_min_ms = 1, latency_max_ms = 1; ///< latency of a pair of nodes, chosen at random
  time_ms message_every_ms = 50;                  ///< small enough for a thousand messages within part of a cycle
};

class overlay_trial {
public:
  /// Starts the nodes one after the other. Each asks any member to let it in.
  overlay_trial(std::uint32_t nodes, std::uint64_t seed, const trial_links& links = {});
  ~overlay_trial();

  /// Lets the overlay run for `cycles` periods of its shuffles.
  void run_cycles(std::uint32_t cycles);

  /// Stops a random share of the nodes at once. Their neighbours see the links break, as when a process dies.
  void fail(double share);

  overlay_shape shape();

  /// Computes how far a message from a random living node spreads if every node forwards it to all its neighbours. Then
  /// runs the overlay until the next message, so that it can repair itself.
  message_spread flood();

  /// Sends a message with Plumtree from one of the first `sources` nodes. Precondition: one of them lives.
  message_spread broadcast(std::uint32_t sources);

  /// How long the latest message of `broadcast` took to each node, ascending.
  const std::vector<time_ms>& delays() const noexcept { return delays_; }

private:
  struct node;
  struct delivery {
    std::uint32_t from = 0, to = 0;
    bytes body;
  };

  struct reach {
    std::uint64_t receivers = 0;
    std::uint64_t links = 0; ///< of the source and the receivers
    std::uint64_t hops = 0;  ///< sum over the receivers
    std::uint32_t last_hop = 0;
  };

  void run_until(time_ms end);
  time_ms latency(std::uint32_t a, std::uint32_t b) const;
  void deliver(const delivery& d);
  std::uint32_t any_living(std::uint64_t below = UINT64_MAX);
  message_spread spread_of(std::uint64_t receivers, std::uint64_t copies, std::uint32_t last_hop) const;
  template <class F>
  void act(std::uint32_t self, F f);
  std::vector<std::uint32_t> neighbours_of(std::uint32_t self) const;
  reach reach_of(std::uint32_t source) const;

  seeded_random random_;
  std::vector<std::unique_ptr<node>> nodes_;
  trial_links links_;
  std::map<time_ms, std::vector<delivery>> under_way_; ///< by the time of their arrival
  std::priority_queue<std::pair<time_ms, std::uint32_t>, std::vector<std::pair<time_ms, std::uint32_t>>, std::greater<>>
      timers_;
  time_ms now_ = 1;
  std::uint32_t message_ = 0; ///< number of the latest message
  std::uint64_t copies_ = 0;
  std::uint32_t last_hop_ = 0;
  std::vector<time_ms> delays_;
  time_ms sent_ms_ = 0;
  dissemination_effects effects_;
};

} // namespace hanse::sim
