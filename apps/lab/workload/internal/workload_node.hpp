// A hanse::node in a run of a scenario, over all its incarnations. This class is the node's program and its operator:
// it makes no decision of the node, but gives it work and tells the judges what it does.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/workload/internal/run_state.hpp"

namespace hanse::sim {

class liar;

class workload_node final : public workload_host, public worker, private node_observer {
public:
  workload_node(run_state& run, std::uint32_t index);
  ~workload_node() override;

  const identity& node_id() const { return key_.identity(); }
  const identity& engine_id() const { return engine_key_.identity(); }
  std::uint32_t index() const override { return index_; }
  const std::string& host() const { return host_; } ///< its name in the world
  bool alive() const { return router_ != nullptr && node_ != nullptr; }
  bool honest() const { return !liar_; }

  // --- starting and stopping ---
  void start(); ///< makes a node of its own

  /// A guest does not call `start`. Its owner calls these before and after it starts a node in the world.
  void equip(node_options& o, node_tuning& tuning);
  void board(node& started);

  void meet();                                     ///< gives it the tickets of its contacts
  void suffers(trace_kind fault, std::uint64_t x); ///< see world_stage::report
  void power_off();
  void destroy(); ///< a guest only leaves the node alone from now on
  void turn(byzantine_behaviour b);

  // --- work ---
  /// Runs `action` after `delay`, when no actor has work left. Calls of the node then return before time passes. A
  /// paused node does so when it resumes, and a node that has stopped in the meantime does not.
  void later(time_ms delay, std::function<void()> action);
  void probe_domain();
  void call_idle_engine_of(std::uint32_t node);
  void call_domain(std::uint64_t faults); ///< `faults`: how many of engines the schedule has

  // --- for the judges; the strings say what has not settled yet, or are empty ---
  std::string unsettled() const;
  std::string domain_unsettled() const;
  void check_bounds();
  std::vector<std::uint32_t> neighbours() const; ///< the honest nodes that it has a link to
  std::size_t held_messages() const { return alive() ? router_->streams().pending : 0; }
  const advert_store& adverts() const { return router_->known().adverts(); } ///< precondition: alive()
  domain_view_at sight() const;                                              ///< precondition: alive()
  void add_drops(counts& all) const;

private:
  friend class simulated_liar;

  const key_pair& engine_key() const override { return engine_key_; }
  node* running() const override { return node_; }
  random_source& random() override { return random_; }
  std::uint32_t node_count() const override { return static_cast<std::uint32_t>(run_.nodes.size()); }
  const identity& node_id_of(std::uint32_t node) const override { return run_.nodes[node]->node_id(); }
  const identity& engine_id_of(std::uint32_t node) const override { return run_.nodes[node]->engine_id(); }
  std::uint32_t owner(const identity& id) const override { return run_.owner(id); }
  bool has_healed() const override { return run_.healed; }
  message_info message(std::uint64_t number) const override { return run_.messages[number]; }
  std::uint64_t number_reply(std::uint64_t, const message_info& m) override { return run_.number(m); }
  bool testify(const testimony& t) override;

  node_options options();
  void expect_to_last(const caf::strong_actor_ptr& actor, std::string_view what);
  void drop(std::uint64_t message, errc why);
  bool probe_again(testimony refused);
  void check_mailbox(const message_info& delivered);
  const key_pair& idle_key() const { return run_.world.key("idle engine of " + host_); }

  void performs(const router& machine, const router_effects& out) override;
  void received(const identity& peer, const std::vector<inbound>& messages) override;
  void dropped(const envelope* message, const error& why) override;
  void learned(const identity& subject, std::uint64_t version) override;

  // workload_domain.cpp
  void performs(const domain_node& machine, const domain_effects& out) override;
  void performs(const topics& machine, const topics_effects& out) override;
  void tells_subscriber(const topic_gap& gap) override;
  void topics_follow(const identity& domain, bool is_member) override;
  void start_domain();
  expected<unit> operate();
  void operate_again();
  expected<unit> enter() override { return operate(); }
  expected<unit> leave() override { return operate(); }
  expected<unit> promote(const promote_work& work) override;
  expected<unit> expel(const expel_work& work) override;
  expected<unit> publish(const publish_work& work) override;
  expected<std::uint64_t> read(std::uint64_t key) override;
  expected<unit> write(std::uint64_t key, std::uint64_t number, std::function<void()> on_durable) override;
  expected<unit> counted(expected<unit> done, std::string_view counter, std::string_view what,
                         std::uint64_t number = 0);
  bool is_wanted_in() const { return run_.domain->members.wants_in(index_); }
  void event_delivered(const topic_delivery& event);

  run_state& run_;
  const std::uint32_t index_;
  const std::string host_;
  seeded_random random_;
  const key_pair key_, engine_key_;
  const std::int64_t skew_us_;
  const std::shared_ptr<block_table> content_ = std::make_shared<memory_block_table>();
  std::unique_ptr<liar> liar_;
  std::uint64_t incarnations_ = 0;
  time_ms paused_until_ = 0;
  std::uint64_t domain_calls_ = 0, domain_failures_ = 0;

  // These belong to one incarnation.
  std::unique_ptr<node> own_node_; ///< null in a guest
  node* node_ = nullptr;
  std::uint64_t messages_open_ = 0; ///< reliable ones of its engine that have no outcome yet
  node_parts parts_;
  std::shared_ptr<bool> lasts_;    ///< expires when the power goes off
  const router* router_ = nullptr; ///< null while the power is off
  const domain_node* domains_ = nullptr;
  const topics* topics_ = nullptr;
  bool takes_part_ = false; ///< the topics know that this node is a member
  std::string link_end_;    ///< why its last link has closed, if the run has a log
  time_ms delivered_ms_ = 0;
  std::map<std::uint32_t, std::uint64_t> delivered_bytes_; ///< of unreliable messages in that millisecond, by sender
};

std::unique_ptr<liar> make_simulated_liar(workload_node& node);

} // namespace hanse::sim
