// A random world for reliable unicast without actors. Its network loses, duplicates, delays and partitions, its disks
// commit late, and nodes crash between any two steps. The same seed gives the same run.
#pragma once

#include "kit/network_fixture.hpp"
#include "protocols/unicast/reliable_unicast_oracle.hpp"

#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include <deque>
#include <functional>
#include <memory>
#include <random>

namespace hanse::test {

struct world_options {
  std::uint64_t seed = 1;
  int nodes = 3;
  int engines = 5;
  std::uint32_t loss_permille = 0;
  std::uint32_t duplicate_permille = 0;
  time_ms delay_max_ms = 40;
  std::uint32_t late_permille = 0; ///< messages that take up to 4 s longer
  int commit_max_ms = 8;
  int handling_max_ms = 30;
  int handler_error_permille = 50;
  int crashes = 0;
  int partitions = 0;
  int skew_max_ms = 0; ///< the maximum by which a node's clock is wrong
  std::uint32_t ttl_min_ms = 2000, ttl_max_ms = 20'000;
  int sends_per_engine = 20;
  int replies_permille = 500; ///< deliveries that make the engine send a message
  int answers_permille = 0;   ///< messages that answer a request, which a crash of their destination ends
  time_ms faults_ms = 10'000; ///< the duration of sends and faults
  bool converges = true;      ///< false: limits are so small that messages may expire without faults
  reliable_config config;
};

class world : network_fixture {
public:
  explicit world(const world_options& options);

  /// Runs the phase with faults, ends them, and waits until everything settles. Returns the first violation; empty if
  /// there was none.
  std::string run();

  std::uint64_t deliveries = 0, confirmations = 0, failures = 0, in_doubts = 0, crashes = 0, retransmissions = 0;

private:
  struct node {
    std::unique_ptr<seeded_random> random;
    std::unique_ptr<reliable_unicast> machine; ///< null while it is down
    std::map<bytes, bytes> disk;
    std::deque<unicast_persist> commits; ///< written, not yet durable
    int life = 0;
    std::int64_t skew_ms = 0;
    bool flush_planned = false;
  };

  std::uint64_t below(std::uint64_t n) { return n == 0 ? 0 : rng_() % n; }
  bool chance(int permille) { return static_cast<int>(below(1000)) < permille; }
  time_ms local(int n) const { return static_cast<time_ms>(static_cast<std::int64_t>(now) + nodes_[n].skew_ms); }
  int node_of(int engine) const { return engine % options_.nodes; }
  int engine_of(const identity& id) const { return engine_numbers_.at(id); }

  void in_life(int n, time_ms when, std::function<void()> action); ///< unless the node crashes before
  void on_event(const sim_event& e) override;
  time_ms next_timer() const override;
  void tick() override;
  void set_paths();

  void start(int n);
  void crash(int n);
  void partition();
  void perform(int n, unicast_effects effects);
  void commit(int n);
  void apply(node& n, const unicast_persist& p);
  void after_input(int n, unicast_effects effects);
  std::uint64_t send(int engine, int to, std::uint32_t ttl);
  void deliver(int n, const envelope& m);
  void carry(int from, int to, std::function<void(int)> arrive);
  void finished(const identity& source, message_id id, const error& why);
  void check_bounds(int n);
  void settle_down();

  world_options options_;
  std::mt19937_64 rng_;
  std::vector<node> nodes_;
  std::vector<identity> engines_;
  std::map<identity, int> engine_numbers_;
  std::deque<std::function<void(int)>> on_arrival_; ///< by the number that a datagram holds
  std::uint64_t messages_ = 0;
  std::map<message_id, std::uint64_t> numbers_;          ///< message number by id
  std::map<std::uint64_t, std::pair<int, int>> senders_; ///< node and its life, by message number
  std::map<std::uint64_t, int> asked_in_;                ///< the life of an answer's destination, by message number
  message_id last_id_ = 0;
  bool healed_ = false;
  unicast_oracle oracle_;
};

} // namespace hanse::test
