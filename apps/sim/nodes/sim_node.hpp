// A simulated node with one engine: the production state machines of a node, with a disk and a clock that can fail. The
// code around the router does what link_shell, domain_shell and topic_shell do in actors/. Internal to the simulator.
#pragma once

#include "hanse/sim/nodes/sim_disk.hpp"
#include "hanse/sim/world.hpp"

#include "hanse/domains/domain_node.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/link/outbox.hpp"
#include "hanse/transport/router/router.hpp"

#include <deque>
#include <optional>
#include <set>

namespace hanse::sim {

inline constexpr std::string_view topics_table = "topics";

/// Returns whether the router restores the records of a table. Other tables belong to the domain and its topics.
inline bool is_of_router(std::string_view table) {
  return std::ranges::find(router_tables, table) != std::end(router_tables);
}

inline constexpr time_ms wall_base_ms = 1'700'000'000'000; ///< the wall clock at the start of a run; arbitrary

class sim_node final : private router_observer {
public:
  sim_node(world& w, std::uint32_t index);
  ~sim_node() override;

  const identity& node_id() const { return key_.identity(); }
  const identity& engine_id() const { return engine_key_.identity(); }
  std::uint32_t index() const { return index_; }
  bool alive() const { return life_ != nullptr; }
  bool honest() const { return !behaviour_; }
  bool stranger() const { return behaviour_ == byzantine_behaviour::starve; } ///< it has another operator

  /// Sets the nodes that this one knows from the start. If `keep`, it keeps links to them.
  void set_contacts(std::vector<std::uint32_t> contacts, bool keep);

  // --- faults and events ---
  void start();
  void meet(); ///< learns the tickets of its contacts, and dials them if it keeps links
  void crash();
  void crash_after(std::uint64_t commits, bool last_one_done, time_ms down_ms);
  void fail_disk(time_ms down_ms);
  void pause(time_ms until);
  void jump_clock(std::int64_t offset_ms);
  void turn(byzantine_behaviour b);
  void heal();

  /// Lets the engine send message `number` with a body of this size, unless the node is down.
  void post(std::uint64_t number, std::size_t bytes);
  void on_event(sim_event& e);

  // --- the domain of the run ---
  void act(const action& a); ///< precondition: `a` belongs to the domain (`enter` or later)
  void probe_domain();
  std::string domain_unsettled() const; ///< why it is not a working member yet; empty if it is one
  domain_view_at sight() const;         ///< precondition: alive()
  std::size_t events_held() const;      ///< number of received events that wait for others

  // --- for the checkers ---
  /// Returns what has not settled yet, or an empty string.
  std::string unsettled() const;
  void check_bounds() const;
  /// Returns the honest nodes that this one has a link to.
  std::vector<std::uint32_t> neighbours() const;
  const advert_store& adverts() const { return life_->router.known().adverts(); }

private:
  /// Receives what the router delivers on this node.
  struct port {
    const void* who = nullptr;
    const void* get() const { return who; }
  };
  /// Identifies a link for the router.
  struct link_port {
    link_id id = 0;
    const void* get() const { return reinterpret_cast<const void*>(id); }
  };
  struct write_request {
    std::vector<record> records;
    std::function<void()> then;
  };
  struct connection {
    endpoint_id endpoint = 0;
    time_ms timer_at = 0; ///< virtual; 0: not armed
    link machine;
    identity peer;
    bool up = false;
    outbox queue = {};
  };
  /// The domain and the topics in one life of the node.
  struct services {
    explicit services(sim_node& n);
    domain_node domain;
    std::optional<class topics> topics;                          ///< exists when the epoch of this life is durable
    bool takes_part = false;                                     ///< the topics know that this node is a member
    bool looks = false;                                          ///< a call of look_at_domain is planned
    std::uint64_t epoch = 0;                                     ///< for the next publisher on this node
    std::vector<std::pair<std::uint64_t, std::uint64_t>> writes; ///< token and number of writes that are not durable
  };
  /// Everything that a crash destroys.
  struct life_state {
    explicit life_state(sim_node& n);
    class router router;
    std::uint64_t nonce;
    std::vector<std::unique_ptr<connection>> connections; ///< by link id; null if it has ended
    std::set<link_id> dirty;                              ///< connections with messages to send
    std::vector<write_request> waiting, committing;
    bool commit_under_way = false;
    time_ms router_timer = 0, services_timer = 0;
    std::uint64_t last_lie = 0;       ///< id of the latest message that a byzantine node invented
    std::vector<event_dep> invented;  ///< what the event of a misleading node depends on
    std::unique_ptr<services> shared; ///< null if the run has no domain
  };

  // sim_node.cpp: life, disk, time
  time_ms local() const;
  /// Runs `action` after `delay`, and then `finish` if `finishes`. A paused node does so when it resumes, and a node
  /// that has stopped in the meantime does not.
  template <class F>
  void later(time_ms delay, F action, bool finishes = true) {
    world_.events.at(world_.now + delay, [this, finishes, life = lives_, action = std::move(action)]() mutable {
      if (!life_ || life != lives_) return;
      if (paused_until_ > world_.now) return later(paused_until_ - world_.now, std::move(action), finishes);
      action();
      if (finishes && life_ && life == lives_) finish();
    });
  }
  void arm(time_ms& armed, std::optional<time_ms> due, void (sim_node::*tick)());
  void restart(time_ms down_ms);
  void advertise();
  void keep_links();
  void save(std::vector<record> records, std::function<void()> then = {});
  void save(std::string_view table, std::vector<key_value_write> writes, std::function<void()> then = {});
  void begin_commit();
  void end_commit();
  void apply(std::vector<write_request>& group); ///< moves its records to the disk
  void finish();

  // sim_node_router.cpp: the effects of the router, and the engine
  class router& router_now(); ///< the router, with its clock set
  void perform(router_effects out);
  void tick_router();
  void dropped(const envelope* message, const error& why) override;
  void traced(const envelope&, std::string_view, const std::string&) override {}
  void learned(const identity& subject, std::uint64_t version) override;
  void send(std::uint64_t number, std::size_t bytes);
  void to_engine(const inbound& in);
  void engine_done(std::uint64_t number, const std::optional<stream_ref>& delivery);
  void ended(const answer& a);

  // sim_node_links.cpp: links, as in link_shell
  connection* connection_of(link_id id) const; ///< null if it has ended
  void open_link(link_id id, link_role role, endpoint_id endpoint, const std::optional<identity>& expected);
  void settle(link_id id, link_effects fx);
  void end_link(link_id id, const error& why);
  void close(const pool_effects::closing& what);
  void dial(const pool_effects::dial_request& request);
  link_id link_to(const identity& peer) const { return life_->router.link_to(peer).as<link_port>().id; } ///< 0: none
  void arm(link_id id, connection& c);
  void to_link(link_id id, std::vector<outbound> messages);
  void flush_links();
  void send_payload(connection& c, const bytes& payload, link_effects& fx);
  void put_on_link(const identity& peer, const bytes& payload);
  void send_adverts(link_id id, const std::vector<bytes>& frames);

  // sim_node_domain.cpp: the domain, as in domain_shell, and the node's operator
  void start_domain();
  void operate();
  void operate_again();
  void domain_link(const identity& peer, bool up);
  void to_services(const inbound& in);
  void post_to_node(const identity& to, const protocol_id& protocol, bytes body, std::optional<identity> scope);
  void enter_domain();
  void leave_domain(time_ms away_ms);
  void put(std::uint64_t key);
  void count_operation(const expected<unit>& done, std::uint64_t& counter, action_kind what, std::uint64_t number);
  void perform(domain_effects effects);
  void write(domain_write w);
  void tick_services();
  void flush_services();

  // sim_node_topics.cpp: topics, as in topic_shell
  void start_topics();
  void look_at_domain();
  void plan_update();
  void take_domain(const domain_report& report);
  void leave_topics();
  void publish(std::size_t topic, std::size_t bytes, bool ordered);
  void perform(topics_effects effects);
  void event_delivered(const topic_deliver& d);

  // byzantine.cpp
  void relapse();
  void misbehave();
  void remember(const shared_bytes& payload);
  void equivocate();
  void replay_old();
  void forge();
  void flood();
  void starve();
  void mislead();
  std::uint32_t victim();
  envelope lie(const identity& source, std::uint32_t to);

  world& world_;
  std::uint32_t index_;
  seeded_random random_;
  key_pair key_, engine_key_;
  std::vector<std::uint32_t> contacts_;
  bool keep_contacts_ = false;
  std::int64_t skew_ms_ = 0, jump_ms_ = 0;
  time_ms paused_until_ = 0;
  sim_disk disk_;
  std::unique_ptr<life_state> life_; ///< null while the node is down
  std::uint64_t lives_ = 0;
  std::uint64_t down_ = 0;                ///< number of stops; a restart after an earlier one is void
  std::optional<std::uint64_t> crash_in_; ///< number of commits before a crash
  bool crash_applies_ = false;
  std::optional<time_ms> disk_error_down_;
  time_ms crash_down_ms_ = 0;
  std::optional<byzantine_behaviour> behaviour_;
  std::deque<shared_bytes> remembered_;
  bool enters_ = false;       ///< the operator wants the node to be a member
  sim_disk::contents backup_; ///< old copy of a byzantine node's disk
};

} // namespace hanse::sim
