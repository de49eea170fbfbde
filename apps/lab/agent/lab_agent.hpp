// The part of the laboratory that runs in the process of a node. It sends the messages of the schedule, lets the node
// misbehave where the schedule says so, and testifies to what the node does. lab/cluster/agents.hpp is its other end.
#pragma once

#include "hanse/control/requests/lab.hpp"
#include "hanse/lab/agent/disk_rewind.hpp"
#include "hanse/lab/agent/link_shaper.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/platforms/agent_files.hpp"
#include "hanse/lab/workload/internal/workload_host.hpp"
#include "hanse/text/unique_fd.hpp"

#include <condition_variable>
#include <thread>

namespace hanse::app {

/// Performs one kind of misbehaviour for an agent.
class misbehaviour : public node_observer {
public:
  /// The agent calls these two with its mutex. If the action was due before a restart, `past_ms` says how long ago.
  virtual void begin(const sim::action& a, std::optional<time_ms> past_ms) = 0;
  virtual void heal() = 0;

  /// It calls these without: before the node's engines start, after they have, and before the node stops.
  virtual void starting(node&) {}
  virtual expected<unit> started(node&) { return ok(); }
  virtual void stopping() {}
};

/// Thread-safe. It must outlive the actors of its node.
class lab_agent final : public sim::workload_host, private node_observer {
public:
  /// Reads the orders beside the configuration, and adds the agent to the options of the node. Errors: `bad_config`,
  /// and those of its files.
  static expected<std::unique_ptr<lab_agent>> make(const node_config& config, node_options& options);
  lab_agent(const node_config& config, agent_config given, unique_fd testimony);

  expected<unit> start(node& n);
  void stop(); ///< must be called before the node stops

  expected<agent_request::reply> answer(const agent_request& r);

  // --- for its parts ---

  /// These run an action in the agent's thread. One that waits for the node must not have the mutex, which actors need.
  void after(time_ms delay, std::function<void()> action);
  void after_unlocked(time_ms delay, std::function<void()> action);

  static time_ms now_ms(); ///< is the same in all processes of a machine, and never jumps
  time_ms elapsed_ms() const { return now_ms() - began_ms_.value_or(now_ms()); }
  const std::set<std::uint32_t>& linked() const { return linked_; }
  void want_restart() { wants_restart_ = true; }
  void require(const expected<unit>& done); ///< ends the node after an error, which fails the run

  std::uint32_t index() const override { return orders.node; }
  const key_pair& engine_key() const override { return engine_keys_[index()]; }
  node* running() const override { return node_; }
  random_source& random() override { return random_; }
  std::uint32_t node_count() const override { return static_cast<std::uint32_t>(node_ids_.size()); }
  const identity& node_id_of(std::uint32_t node) const override { return node_ids_[node]; }
  const identity& engine_id_of(std::uint32_t node) const override;
  std::uint32_t owner(const identity& id) const override;
  bool has_healed() const override { return has_healed_; }
  sim::message_info message(std::uint64_t number) const override;
  std::uint64_t number_reply(std::uint64_t cause, const sim::message_info&) override { return cause + reply_step; }
  bool testify(const sim::testimony& t) override;

  const node_config& config;
  const agent_config orders;
  const disk_rewind disk;
  std::recursive_mutex mutex; ///< guards the agent and its parts

private:
  expected<unit> equip(node_options& options);
  bool lies(std::uint32_t node) const;
  void plan_actions(bool is_first_start);
  void heal();
  void probe();
  void flush_frames();
  void work();

  void performs(const router& machine, const router_effects& out) override;
  void performs(const domain_node&, const domain_effects& out) override;
  void performs(const topics& machine, const topics_effects& out) override;
  void learned(const identity& subject, std::uint64_t version) override { report_advert(subject, version); }

  const unique_fd testimony_;
  system_random random_;
  std::vector<identity> node_ids_;
  std::vector<key_pair> engine_keys_; ///< empty unless the nodes have the engine of the work
  std::map<identity, std::uint32_t> owners_;
  enum class part : std::uint8_t { liar, replica };
  std::map<part, std::unique_ptr<misbehaviour>> parts_;
  std::unique_ptr<link_shaper> shaper_; ///< null unless the orders ask for it
  std::function<void(const error&)> end_node_;
  std::atomic<node*> node_ = nullptr;
  std::atomic<bool> has_healed_ = false;
  std::atomic<std::uint32_t> probed_ = sim::any_node; ///< the receiver of the last message

  std::optional<time_ms> began_ms_;
  std::set<std::uint32_t> linked_;
  std::set<std::uint64_t> open_; ///< the messages of this incarnation that are still to be sent, or have no outcome yet
  bool wants_restart_ = false, is_stopped_ = false;
  sim::agenda agenda_;
  std::condition_variable_any agenda_changed_;
  std::thread thread_;
};

} // namespace hanse::app
