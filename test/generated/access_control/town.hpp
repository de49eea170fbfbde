// One run of a plan in the simulated world: the host, its friend, their engines and honest work, and the outsider.
#pragma once

#include "generated/access_control/engine.hpp"

#include <hanse/actors/base/node_observer.hpp>
#include <hanse/lab/world/world.hpp>
#include <hanse/node/runtime_backend.hpp>

namespace outsiders {

using lines = std::multiset<std::string>;

/// All that the checkers learn of a run.
struct record {
  lines closed_runs, honest_runs;   ///< of handlers that are closed to the outsider; of the others for honest work
  lines overflowed;                 ///< honest runs whose unreliable message has found no room at its own node
  lines outcomes, failed_work;      ///< of honest calls and commands
  lines events;                     ///< that the operator and an honest program have fetched
  lines dials;                      ///< by honest nodes, of addresses that no node has
  lines view;                       ///< all that the outsider's node has received and lists
  lines served;                     ///< closed engines that have answered the outsider with success
  lines traces;                     ///< rows that closed engines have stored for the outsider
  lines endless;                    ///< work that the run had to stop, or that went on long after the outsider had left
  std::uint64_t late_steps = 0;     ///< messages that actors handled at that time
  std::vector<std::string> actions; ///< of the outsider, in words
  std::map<std::string, std::uint64_t> evidence; ///< how often something happened that the checkers depend on
};

class town : hanse::node_observer {
public:
  explicit town(const plan& to_perform);
  ~town() override;

  record run();

  /// Sends a command to the host, as its control socket or its client socket does.
  hanse::app::control_result command(const nlohmann::json& request, bool is_program);

  hanse::identity id(const std::string& name) { return w.key(name).identity(); }
  std::string name_of(const hanse::identity& who) const;

  const plan& p;
  hanse::identity managed; ///< the engine that the operator has spawned last, if any
  record seen;
  std::map<hanse::identity, std::string> names; ///< of all identities that the test has made or the outsider has met
  std::set<hanse::actor_address> handed_out;    ///< the references that the outsider has received
  hanse::message_id last_request = 1;           ///< of any node

private:
  struct open_call {
    std::string what;
    hanse::answer_future outcome;
  };

  using node_observer::performs;
  void performs(const hanse::router&, const hanse::router_effects& out) override;
  void dropped(const hanse::envelope* message, const hanse::error& why) override;
  void observe(const hanse::test::sighting& s);
  bool note_run(const engine_plan& e, const std::string& handler, mark m);

  void mark_stranger(hanse::node& n);
  void start_host();
  void found_domain();
  void spawn_engines(hanse::node& n, const std::string& node);
  hanse::caller_set callers(rule r);
  nlohmann::json honest_command(const nlohmann::json& request, bool is_program = false);
  void spawn_managed(nlohmann::json request);
  void call(const engine_plan& e, const std::string& handler, bool is_reliable);
  void work();
  void await_calls();
  void restart_host();
  void act(std::size_t first, std::size_t end, bool with_work);
  void look_at_disks();
  void pass(hanse::time_ms duration);

  hanse::seeded_random random_; ///< of the honest work
  hanse::domain_config lab_;
  mark last_mark_ = 0;
  std::map<mark, std::size_t> runs_of_mark_;
  mark long_chain_ = 0;
  bool is_late_ = false;
  std::set<hanse::identity> closed_;
  std::set<std::string> ended_; ///< the engines that were told to quit
  std::vector<open_call> calls_;

public:
  hanse::test::world w; ///< its last actors use the members above

private:
  std::unique_ptr<hanse::app::runtime_backend> host_;
};

/// Performs one action of the outsider, and returns it in words.
std::string perform_action(town& t, std::size_t number);

/// Lets the outsider list the engines that its node knows.
void look_around(town& t);

/// Returns the arguments for a handler. `handle` is used if the handler takes one.
hanse::bytes arguments_for(const std::string& handler, mark m, const hanse::actor_address& handle,
                           const std::string& text);

} // namespace outsiders
