// The actor around a node's topics (protocols/topics/topics.hpp). It publishes messages that are sent to a topic here,
// passes events to subscribers, exchanges messages with other nodes within the topic's domain, and stores adverts.
// It also performs the effects of their logs (domains/history/internal/node_logs.hpp).
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/subscription_limits.hpp"
#include "hanse/actors/topics/unlogged_events.hpp"
#include "hanse/domains/history/internal/node_logs.hpp"

#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include <deque>
#include <functional>
#include <map>
#include <set>

namespace hanse {

inline constexpr std::string_view topic_advert_table = "topic-advert";
inline constexpr std::string_view topic_ruling_table = "topic-ruling";   ///< by domain and topic
inline constexpr std::string_view topic_kept_table = "topic-kept";       ///< until the keeping can be signed
inline constexpr std::string_view topic_keeping_table = "topic-keeping"; ///< by domain, topic and member
inline constexpr std::string_view topic_replica_table = "topic-replica"; ///< likewise
inline constexpr std::string_view topic_archive_table = "topic-archive"; ///< of release 0.5, until it is imported
inline constexpr std::string_view topic_life_table = "topic-life"; ///< the last start: its first epoch and its time

inline constexpr std::uint32_t topic_ttl_ms = 15'000;      ///< of messages between nodes
inline constexpr std::uint32_t topic_domains_ms = 20;      ///< how long changes of domains are collected
inline constexpr std::uint32_t topic_count_ms = 250;       ///< how often dropped events are counted
inline constexpr std::uint32_t topic_survey_ms = 20;       ///< for each topic, between two looks at all of them
inline constexpr std::uint32_t topic_trees_ms = 1000;      ///< how often the trees are checked, while there is traffic
inline constexpr std::uint64_t topic_epochs_max = 1 << 20; ///< that may follow the stored first epoch
inline constexpr std::size_t topic_publishers_here_max = 4096; ///< publishers at this node, over all topics
inline constexpr std::size_t topic_held_max = 8192;            ///< publications that wait for their engine's key
inline constexpr std::size_t topic_held_large_max = 16; ///< publications that may wait before one with a large body
inline constexpr std::uint64_t topic_content_lease_ms = 7ull * 24 * 3600 * 1000; ///< of large unreliable events
inline constexpr std::size_t topic_contents_max = 16;         ///< bodies of unreliable events that are fetched at once
inline constexpr std::size_t topic_fetch_events_max = 65'536; ///< kept for a subscription without a listener
inline constexpr std::size_t topic_fetch_bytes_max = 16 << 20;
inline constexpr std::size_t topic_answer_bytes_max = 512 * 1024; ///< in one answer to a fetch
inline constexpr std::uint32_t topic_hand_over_ms = 2000;         ///< how long a stop waits for the next confirmation
inline constexpr std::uint32_t topic_hand_over_again_ms = 20;     ///< between two questions to them
inline constexpr std::uint32_t topic_early_again_ms = 50; ///< between two tries of the events that wait for a start

inline constexpr std::uint32_t topic_idle_ms = 60'000; ///< then a publisher gives up its topic if few places are free
inline constexpr std::uint32_t topic_idle_survey_ms = 5000; ///< between two searches for what is no longer needed

/// The machine, and what it needs.
struct topic_machine {
  topic_machine(const identity& self, random_source& random, dissemination_registry registry,
                const topics_config& config)
      : random(random), node(self, verifier, random, std::move(registry), config) {}
  random_source& random; ///< the node's
  key_event_verifier verifier;
  topics node;
};

/// What was stored before this start; see the tables.
struct topic_memory {
  std::uint64_t life = 1, began_us = 0;
  std::vector<bytes> adverts;
  std::vector<record> rulings;
  std::vector<record> kept, keepings, replicas, archives, unlogged;
  bool outlives_node = false; ///< it is on a disk, and the node is not temporary
};

record life_record(std::uint64_t first_epoch, std::uint64_t began_us); ///< for topic_life_table

class topic_shell {
public:
  using pointer = topic_actor::pointer;
  static inline const char* name = "hanse.topics";

  /// `blocks` may be null. Unreliable events that are too large are refused then.
  topic_shell(pointer self, std::shared_ptr<node_core> core, domain_actor domains, block_actor blocks,
              std::shared_ptr<topic_machine> machine, topic_memory memory);

  ~topic_shell();

  topic_actor::behavior_type make_behavior();

private:
  using done_function = std::function<void(const expected<unit>&)>;
  struct publication {
    identity source;
    shared_bytes body;
    event_mode mode = event_mode::causal;
    done_function done;      ///< empty if nobody waits
    bool is_content = false; ///< the body is a capability; see event_content.hpp
    outbox_position position = {};
    std::shared_ptr<bool> has_failed = {}; ///< an earlier event of its batch was refused
  };

  /// How far a subscription is in one topic.
  struct stream {
    topic_cursor cursor;
    bool has_start = false;
    bool is_resumed = false; ///< the subscriber has brought its cursor
    std::size_t fold_at = 0; ///< the subscriber gets a smaller cursor when this one has so many chains
  };

  /// A subscription. Its events wait here until they are fetched, or until a slow listener has room.
  struct subscription {
    subscribe_request request;
    topic_listener_actor listener;
    std::deque<topic_delivery> events;
    std::size_t bytes = 0;
    std::uint64_t missed = 0;
    std::optional<caf::typed_response_promise<topic_fetch>> waiting;
    std::uint32_t wanted = 0;
    std::uint64_t round = 0;
    time_ms fetched_ms = 0;
    time_ms held_ms = 0; ///< when its holder was last seen alive
    time_ms began_ms = 0;
    std::map<identity, stream> streams; ///< by topic
    std::size_t unanswered = 0;         ///< batches that the listener has yet to answer
    std::size_t told_bytes = 0;         ///< sent to the listener since the last such batch
    bool is_starved = false;            ///< its logs were not read for lack of memory
  };

  class archive_import; ///< in archive_import.hpp

  /// Publishes events for this node and its engines. Events keep their order while they wait for a key or for storage.
  class publishing {
  public:
    explicit publishing(topic_shell& shell) : shell_(shell) {}
    void take_message(inbound& in);
    void publish(const identity& topic, publication p);
    std::size_t waiting() const noexcept { return std::max(held_count_, held_.size()) + early_.size(); }

    /// Publishes what has waited until this node knows the topic's domain.
    void release_early();

    /// Gives this topic a place if none is free, by leaving a topic in which this node has only published.
    void make_room_for(const identity& topic);

    /// Leaves idle topics while few places are free.
    void keep_spare_places();
    void publish_all(topic_publication p, done_function done);
    time_ms next_timer() const { return early_.empty() ? UINT64_MAX : early_ms_; }

  private:
    using publisher_key = std::pair<identity, identity>; ///< topic, publisher
    struct local_publisher {
      std::shared_ptr<event_signer> signer;
      time_ms used_ms = 0;
    };

    void finish(const publication& p, const expected<unit>& outcome);
    bool is_early(const identity& topic, const publication& p) const;
    void await_domains(const identity& topic, publication p);
    void publish_in_log(const publisher_key& key, const identity& domain, publication p);
    void publish_unreliable(const publisher_key& key, const identity& domain, publication p);
    void find_key(const publisher_key& key, publication first);
    void await_secret(const publisher_key& key, const identity& domain, publication first);
    void put_body(const publisher_key& key, const identity& domain, publication p);
    void publish_held(const publisher_key& key, const expected<unit>& ready);
    expected<unit> add_publisher(const publisher_key& key, std::shared_ptr<event_signer> signer);
    std::shared_ptr<event_signer> signer_with(const key_pair& pair) const;
    void leave_idlest(time_ms idle_ms, const std::function<bool()>& is_enough); ///< in topic_slots.cpp

    topic_shell& shell_;
    std::map<publisher_key, local_publisher> publishers_;
    time_ms survey_ms_ = 0; ///< the earliest time for `keep_spare_places`
    std::map<publisher_key, std::vector<publication>> held_;
    std::size_t held_count_ = 0;
    std::vector<std::pair<identity, publication>> early_; ///< with their topics; see `is_early`
    bool knows_domains_ = false;
    time_ms early_ms_ = 0; ///< when they are tried again
  };

  /// What the shell remembers about a topic for its reports and counters.
  struct topic_notes {
    multicast_stats counted;
    std::set<identity> forked;
    std::map<identity, std::uint64_t> hosted; ///< for each listed publisher, the latest epoch whose node is known
    std::uint64_t lost = 0;
  };
  struct domain_settings {
    identity carrier; ///< the domain whose members have these topics: the same one, or its heir
    std::size_t members = 0;
    std::string dissemination;
    error refusal;                      ///< set if the machine has refused these settings
    std::vector<eris_key> secrets = {}; ///< domain_node::secrets, as of the last large event
  };

  topics& machine() { return machine_->node; }
  internal::node_logs& logs() { ///< for an input; `flush` performs its effects
    finish_burst();
    return logs_;
  }
  time_ms now() const { return core_->services->now_ms(); }
  void refuse(std::string_view event, const identity& who, const error& why) {
    core_->services->refuse(event, who, why);
  }

  // topic_shell.cpp
  void start();
  void receive(inbound& in, topics_effects& out);
  void perform(topics_effects effects);
  template <class F>
  void run(F input) { ///< lets the machine fill in its effects, and performs them
    topics_effects out;
    input(out);
    perform(std::move(out));
  }
  void finish_burst();
  void flush();
  void tick();
  void schedule();
  void count_drops();
  void look_at_trees_later();
  void tell_trees();
  caf::result<void> once_stored(const expected<unit>& done);
  void write(std::string_view table, bytes key, bytes value);
  void write(std::vector<record> records);
  std::uint64_t next_epoch();
  void forget(const topic_advert& advert);
  void ask_for_secret(const identity& domain, const std::function<void(const expected<unit>&)>& then = {});
  void stop();
  std::uint64_t transfer_custody(const identity& domain, const std::vector<peer_info>& custodians);
  void hand_over(time_ms until, std::uint64_t unconfirmed);
  void known(const signed_topic_advert& advert);
  void domains_changed();
  void look_at_domains();
  void take_domain(const identity& domain, const domain_report& carrier, const std::vector<domain_member>& members);
  void leave_domains(const std::set<identity>& left);
  identity carrier_of(const identity& domain) const;

  // topic_logs.cpp
  internal::logs_host host_of_logs();
  std::optional<internal::reader_start> start_of(const identity& topic, subscriber_token token);
  expected<unit> survey(internal::topic_surveys& surveys) const;
  void import_old_events(const identity& topic, internal::kept_topic& log);
  void restore_logs(const std::vector<record>& requests);
  caf::result<void> keep(const identity& topic, bool wanted, std::optional<topic_retention> retention, bool force);
  void perform(internal::logs_effects effects);
  void commit(internal::log_commit c);
  void describe_log(const identity& topic, topic_report& report) const;

  // topic_files.cpp
  expected<unit> take_statements(const identity& author, const std::vector<bytes>& bodies);
  expected<std::vector<bytes>> events_after(const identity& topic, const std::string& cursor);
  expected<unit> take_holdings(const identity& author, const std::string& holdings);
  caf::result<std::vector<bytes>> take_events(const identity& topic, const identity& author,
                                              const std::vector<bytes>& items);
  void answer_when_committed(caf::typed_response_promise<std::vector<bytes>> promise, const bytes& answer);
  caf::result<void> learn(const std::vector<bytes>& adverts);
  void renew(const std::vector<bytes>& adverts);
  caf::result<void> remove(const identity& topic, bool force);
  expected<unit> erase(const std::vector<bytes>& removals);
  void take_ruling(topic_ruled ruled);
  void take_keeping(const signed_topic_keeping& keeping);
  void erase_keeping(const topic_keeping& keeping);
  std::vector<topic_report> reports(const std::vector<identity>& topics) const;
  expected<unit> available(const identity& topic) const;

  // topic_subscribers.cpp
  expected<std::uint64_t> subscribe(subscribe_request wish);
  void unsubscribe(std::uint64_t token);
  void deliver(topic_deliver d);
  void fetch_body(topic_deliver d);
  void note_hosts(const topic_event& event);
  void hand_unread(std::uint64_t token, subscription& s, stream& from);
  void read_logs();
  void tell_cursor(std::uint64_t token, subscription& s, stream& from, const internal::kept_topic& log);
  void hand(std::uint64_t token, subscription& s, stream& from, const internal::log_entry& entry);
  void hand(std::uint64_t token, subscription& s, topic_delivery event);
  void send_events();
  void continue_listener(std::uint64_t token);
  caf::result<topic_fetch> fetch(std::uint64_t token, std::uint32_t count, std::uint32_t wait_ms);
  void answer_fetch(std::uint64_t token, subscription& s);
  topic_fetch take_fetched(std::uint64_t token, subscription& s, std::uint32_t count);
  void let_idle_go();
  void tell_gap(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_missed);

  // topic_queues.cpp
  std::size_t queued_bytes_max() const;
  bool paces_listeners() const;
  void enqueue(std::uint64_t token, subscription& s, topic_delivery item);
  topic_delivery dequeue(subscription& s, const std::deque<topic_delivery>::iterator& item);
  bool drop_oldest(subscription& s);
  void shorten_queues();
  std::size_t room_to_read(subscription& s);

  pointer self_;
  std::shared_ptr<node_core> core_;
  domain_actor domains_;
  block_actor blocks_; ///< may be null
  std::shared_ptr<topic_machine> machine_;
  topic_memory memory_;
  /// By domain. The stop of a node without a lasting disk waits for them.
  std::map<identity, std::vector<identity>> custodians_;

  std::set<identity> in_; ///< domains that the machine knows
  std::map<identity, domain_settings> settings_;
  bool look_scheduled_ = false;

  publishing publishing_{*this};
  internal::unlogged_events unlogged_;
  internal::node_logs logs_;
  std::unique_ptr<archive_import> archives_;
  std::uint64_t epochs_ = 0; ///< used since `memory_.life`

  std::map<std::uint64_t, subscription> subscriptions_;
  std::uint64_t last_token_ = internal::topic_log_token; ///< never reused
  std::map<std::uint64_t, std::vector<topic_delivery>> to_listeners_;
  std::set<std::uint64_t> fetchable_;                    ///< subscriptions with new events and a waiting caller
  std::set<std::uint64_t> readable_;                     ///< subscriptions whose logs may have more for them
  std::size_t queued_bytes_ = 0;                         ///< of the events of all subscriptions
  std::map<const std::byte*, std::size_t> body_holders_; ///< how many of them share each large body
  std::size_t fetched_bodies_ = 0;                       ///< at present; see `fetch_body`
  time_ms idle_check_ms_ = UINT64_MAX;                   ///< when the next subscription may be idle

  bool trees_scheduled_ = false;
  std::map<identity, topic_tree> told_trees_; ///< topic -> the tree that the blocks know
  std::map<identity, topic_notes> notes_;
  time_ms look_at_ = 0; ///< the earliest time for the next look at the domains
  time_ms counted_ms_ = 0;
  time_ms survey_ms_ = 0; ///< the least pause between two looks at all topics
  bool flush_sent_ = false;
  tick_timer timer_;
};

} // namespace hanse
