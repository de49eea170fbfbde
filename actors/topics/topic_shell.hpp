// The actor around a node's topics (protocols/topics/topics.hpp). It publishes messages that are sent to a topic here,
// passes events to subscribers, exchanges messages with other nodes within the topic's domain, and stores adverts.
// topic_logs.hpp has the topics that are kept.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/subscription_limits.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"

#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include <deque>
#include <functional>
#include <map>
#include <set>

namespace hanse {

inline constexpr std::string_view topic_advert_table = "topic-advert";
inline constexpr std::string_view topic_ruling_table = "topic-ruling";     ///< by domain and topic
inline constexpr std::string_view topic_kept_table = "topic-kept";         ///< until the keeping can be signed
inline constexpr std::string_view topic_keeping_table = "topic-keeping";   ///< by domain, topic and member
inline constexpr std::string_view topic_replica_table = "topic-replica";   ///< likewise
inline constexpr std::string_view topic_archive_table = "topic-archive";   ///< of release 0.5, until it is imported
inline constexpr std::string_view topic_unlogged_table = "topic-unlogged"; ///< by topic and chain
inline constexpr std::string_view topic_parcel_table = "topic-parcel";     ///< of unlogged events, by topic and number
inline constexpr std::string_view topic_chain_table = "topic-chain";       ///< the last own events, by topic and epoch
inline constexpr std::string_view topic_unread_table = "topic-unread";     ///< by topic and number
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
inline constexpr std::uint64_t topic_content_lease_ms = 7ull * 24 * 3600 * 1000; ///< of bodies kept as content
inline constexpr std::size_t topic_contents_ahead = 4;  ///< bodies that are fetched at once, in one topic
inline constexpr std::size_t topic_arrivals_max = 4096; ///< events per topic that wait for a body; then it is given up
inline constexpr std::size_t topic_fetch_events_max = 65'536; ///< kept for a subscription without a listener
inline constexpr std::size_t topic_fetch_bytes_max = 16 << 20;
inline constexpr std::size_t topic_answer_bytes_max = 512 * 1024; ///< in one answer to a fetch
inline constexpr subscriber_token topic_log_token = 1;            ///< by which a log takes part in its topic
inline constexpr std::uint32_t topic_hand_over_ms = 2000;     ///< how long a stop waits for others to have its events
inline constexpr std::uint32_t topic_hand_over_again_ms = 20; ///< between two questions to them
inline constexpr std::uint32_t topic_receipt_ms = 10'000; ///< how long a reliable event waits until another node has it
inline constexpr std::uint32_t topic_receipt_again_ms = 50; ///< between two questions for such a receipt

inline constexpr std::uint32_t topic_idle_ms = 60'000; ///< then a publisher gives up its topic if few places are free
inline constexpr std::uint32_t topic_idle_survey_ms = 5000; ///< between two searches for what is no longer needed

inline constexpr std::uint32_t topic_unlogged_pause_ms = 1000; ///< between two writes of the numbers of unlogged events
inline constexpr std::uint32_t topic_unlogged_doubt_ms = 60'000; ///< longer than it takes to notice a split
inline constexpr std::size_t topic_unlogged_chains_max = 64;     ///< in one topic; then an old one is forgotten
inline constexpr std::uint32_t topic_repair_wait_ms = 30'000; ///< how long the multicast may take to bring a last event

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
  std::vector<record> kept, keepings, replicas, unlogged, parcels, chains;
  std::vector<record> archives;
  std::vector<record> unread;
  bool outlives_node = false; ///< it is on a disk, and the node is not temporary
};

record life_record(std::uint64_t first_epoch, std::uint64_t began_us); ///< for topic_life_table

class topic_shell {
public:
  using pointer = topic_actor::pointer;
  static inline const char* name = "hanse.topics";

  /// `blocks` may be null. Events that are too large are refused then.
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
    done_function done;         ///< empty if nobody waits
    bool is_content = false;    ///< the body is a capability; see event_content.hpp
    bool needs_receipt = false; ///< it is done only when another node has the event
    outbox_position position = {};
    shared_bytes content = {};             ///< if `is_content`
    std::shared_ptr<bool> has_failed = {}; ///< an earlier event of its batch was refused
  };

  /// The events of a chain that a subscriber has skipped for their dates. Each number stands for all events up to it.
  struct skipped_events {
    std::uint64_t last = 0;
    std::uint64_t replayed = 0; ///< the multicast had these when the subscription resumed
    std::uint64_t told = 0;     ///< the subscriber has got a gap for these
  };

  /// How far a subscription is in one topic.
  struct stream {
    topic_cursor cursor;
    bool has_start = false;       ///< the cursor also covers what was before the subscription
    bool is_logged = false;       ///< it reads the topic's log
    bool is_resumed = false;      ///< the multicast may not reach back to the cursor
    bool may_have_gap = false;    ///< so far it has not
    std::set<chain_key> met = {}; ///< chains of which the multicast has brought an event since then
    std::map<chain_key, skipped_events> too_old = {};
    std::set<chain_key> doubted = {}; ///< those of `too_old` whose last event may be newer than its date says
    std::deque<internal::entry_ptr> withheld = {}; ///< the rest of one batch, whose first entry waits for `arrivals`
    std::optional<topic_cursor> arrivals = {};     ///< the replicas' last answer about what they had before `since_ms`
  };

  struct subscription;

  /// Remembers the events of topics without a log that a subscriber may lack when it resumes: the numbers of those that
  /// have left a queue, and across a clean stop the events that have waited.
  class unread {
  public:
    /// One event with its body, or several without.
    struct item {
      chain_range range;
      time_ms published_ms = 0; ///< of the last one
      time_ms saved_ms = 0;
      bool has_body = false;
      shared_bytes body = {};
    };

    explicit unread(topic_shell& shell) : shell_(shell) {}
    void restore(const std::vector<record>& rows);
    static void note_taken(subscription& s, const topic_delivery& event);
    void note_end(const subscription& s);
    void save(); ///< when the node stops

    /// Returns what a subscriber with this cursor has not had, oldest first.
    std::vector<item> after(topic_cursor cursor) const;
    void hand_to(std::uint64_t token, subscription& s, stream& from);

    void expire();
    time_ms next_timer() const noexcept { return expiry_ms_; }
    void forget(const identity& topic);

  private:
    topic_shell& shell_;
    std::map<identity, std::map<std::uint64_t, item>> items_; ///< by topic, and then in their order
    std::map<identity, std::map<chain_key, item>> ended_;     ///< of the subscriptions that have ended, by topic
    time_ms expiry_ms_ = UINT64_MAX;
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
    time_ms clock_steps_ms = 0;         ///< by how much this node's clock was set ahead since
    std::size_t unanswered = 0;         ///< batches that the listener has yet to answer
    std::size_t told_bytes = 0;         ///< sent to the listener since the last such batch
    bool is_starved = false;            ///< its logs were not read for lack of memory
    std::map<std::pair<identity, chain_key>, chain_range> dropped; ///< from `events`, by topic and chain
    std::map<std::pair<identity, chain_key>, unread::item> taken;  ///< all that has left `events` or gone past it
    bool is_placed = false;                                        ///< see `place_subscription`
  };

  class logs;           ///< in topic_logs.hpp
  class archive_import; ///< in archive_import.hpp
  class automatic_logs; ///< in automatic_logs.hpp
  class ended_chains;   ///< in ended_chains.hpp

  /// Publishes events for this node and its engines. Events keep their order while they wait for a key or for storage.
  class publishing {
  public:
    explicit publishing(topic_shell& shell) : shell_(shell) {}
    void take_message(inbound& in);
    void publish(const identity& topic, publication p);
    std::size_t waiting() const noexcept { return std::max(held_count_, held_.size()) + early_.size() + storing_; }

    /// Publishes what has waited until this node knows whether its topic is kept, or for a place.
    void release_early();

    /// Gives this topic a place if none is free, by leaving a topic in which this node has only published. Returns
    /// false if the caller should try again, because such a topic has yet to hand over its events.
    bool make_room_for(const identity& topic);

    /// Leaves idle topics while few places are free.
    void keep_spare_places();
    void publish_all(topic_publication p, done_function done);

    /// Finishes the publications that another node now has, and asks for the others. Call it after each flush.
    void collect_receipts();
    std::optional<time_ms> next_timer() const;

  private:
    using publisher_key = std::pair<identity, identity>; ///< topic, publisher
    struct local_publisher {
      std::shared_ptr<event_signer> signer;
      time_ms used_ms = 0;
    };
    struct awaited_receipt {
      done_function done;
      time_ms since_ms = 0;
      bool is_durable = false;               ///< it comes from a durable engine's outbox
      std::optional<std::uint64_t> seq = {}; ///< at or after the event's own; none: it is not flushed yet
    };
    struct receipts {
      std::deque<awaited_receipt> awaited;
      time_ms ask_ms = 0; ///< when to ask other nodes again
      bool has_warned = false;
    };
    void finish_received(const publisher_key& key, receipts& r);
    void finish_when_stored(const identity& topic, std::vector<done_function> waiting);
    void finish(const publication& p, const expected<unit>& outcome);
    bool is_early(const identity& domain, const identity& topic) const;
    void await_domains(const identity& topic, publication p);
    bool publish_in_log(const publisher_key& key, const identity& domain, publication& p);
    void find_key(const publisher_key& key, publication first);
    void await_secret(const publisher_key& key, const identity& domain, publication first);
    void put_body(const publisher_key& key, const identity& domain, publication p);
    void publish_held(const publisher_key& key, const expected<unit>& ready);
    expected<unit> add_publisher(const publisher_key& key, std::shared_ptr<event_signer> signer);
    std::shared_ptr<event_signer> signer_with(const key_pair& pair) const;

    // topic_slots.cpp
    bool has_room_for(const identity& topic) const;
    void await_room(const publisher_key& key, publication first);
    void publish_placed();
    bool leave_idlest(time_ms idle_ms, const std::function<bool()>& is_enough);
    bool is_settled(const identity& topic, time_ms used_ms) const;
    void leave(const identity& topic);

    topic_shell& shell_;
    std::map<publisher_key, local_publisher> publishers_;
    std::map<publisher_key, time_ms> placeless_; ///< until when their events are held
    time_ms survey_ms_ = 0;                      ///< the earliest time for `keep_spare_places`
    std::map<publisher_key, std::vector<publication>> held_;
    std::size_t held_count_ = 0;
    std::size_t storing_ = 0; ///< publications in `finish_when_stored`
    std::map<publisher_key, receipts> receipts_;
    std::vector<std::pair<identity, publication>> early_; ///< with their topics; see `is_early`
    bool knows_domains_ = false;
    time_ms early_ms_ = 0; ///< when they are tried again
  };

  /// Remembers how far this node has published outside of a log while a keeper may have been unknown to it. Before it
  /// leaves the topic, it also stores the events. Those that no node has when it hears of a keeper become a gap.
  /// Only durable engines wait for this.
  class unlogged {
  public:
    explicit unlogged(topic_shell& shell) : shell_(shell) {}
    void restore(const std::vector<record>& rows, const std::vector<record>& parcels);
    void note(const identity& topic, const identity& publisher) { unsaved_[{topic, publisher}] = shell_.now(); }

    /// Writes the numbers of recent events if a member is out of touch. Call it after the machine's flush.
    void save();
    /// Writes the events in doubt themselves, because the multicast or a durable engine is about to drop them.
    void save_events(const identity& topic);
    void save_all_events();

    /// Saves when that is due, and forgets the topics of which all members have shown that they have no keeper.
    void flush();
    time_ms next_timer() const noexcept;

    bool contains(const identity& topic) const { return saved_.contains(topic); }
    std::vector<internal::entry_ptr> gaps_of(const identity& topic) const; ///< one for each chain, from its beginning
    std::vector<multicast_deliver> events_of(const identity& topic) const; ///< in the order of their publication
    void forget(const identity& topic);

  private:
    struct last_event {
      std::uint64_t seq = 0;
      time_ms published_ms = 0;
      time_ms noted_ms = 0;     ///< what members have said before this time proves nothing
      std::uint64_t stored = 0; ///< the last event whose parcel this start has written
    };
    struct stored_parcels {
      std::map<std::uint64_t, shared_bytes> by_number;
      std::size_t size_bytes = 0;
    };

    std::vector<multicast_deliver> unstored_events(const identity& topic);
    void note_top(const identity& topic, const identity& publisher, time_ms published_ms);
    void save_progress(const identity& topic, const identity& publisher, time_ms published_ms);
    void save_chain(const identity& topic, const chain_key& chain, last_event last);
    bool is_known_unkept(const identity& topic) const;

    topic_shell& shell_;
    std::map<std::pair<identity, identity>, time_ms> unsaved_;  ///< by topic and publisher, the date of the last event
    std::map<identity, std::map<chain_key, last_event>> saved_; ///< by topic
    std::map<identity, stored_parcels> parcels_;                ///< by topic
    time_ms save_ms_ = 0, tops_ms_ = 0, survey_ms_ = 0;
    bool is_survey_due_ = false;
  };

  /// Fetches the bodies of large events, and holds later events back meanwhile.
  class contents {
  public:
    explicit contents(topic_shell& shell) : shell_(shell) {}
    bool wait_for_content(topic_deliver& d);
    std::size_t waiting(const identity& topic) const; ///< how many events

  private:
    /// An event that waits for its body, or for that of an earlier event.
    struct arrival {
      std::uint64_t number = 0;
      topic_deliver event;
      bool is_content = false, is_asked = false, lost = false;
    };
    struct arrival_queue {
      std::deque<arrival> arrivals;
      std::size_t bytes = 0;
    };

    void fetch_contents(const identity& topic);
    void content_came(const identity& topic, std::uint64_t number, std::vector<bytes>& body, const error& why);
    void lose_content(const identity& topic, const error& why);
    void deliver_arrived(const identity& topic);

    topic_shell& shell_;
    std::map<identity, arrival_queue> arriving_; ///< by topic
    std::uint64_t last_arrival_ = 0;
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
  void follow_clock();
  void forget(const topic_advert& advert);
  void ask_for_secret(const identity& domain, const std::function<void(const expected<unit>&)>& then = {});
  void stop();
  void hand_over(time_ms until);
  void known(const signed_topic_advert& advert);
  void domains_changed();
  void look_at_domains();
  void take_domain(const identity& domain, const domain_report& carrier, const std::vector<domain_member>& members);
  void leave_domains(const std::set<identity>& left);
  identity carrier_of(const identity& domain) const;

  // topic_files.cpp
  expected<internal::kept_topic*> log_of_replica(const identity& topic);
  expected<unit> take_statements(const identity& author, const std::vector<bytes>& bodies);
  expected<std::vector<bytes>> events_after(const identity& topic, const std::string& cursor);
  expected<unit> take_holdings(const identity& author, const std::string& holdings);
  caf::result<std::vector<bytes>> take_events(const identity& topic, const identity& author,
                                              const std::vector<bytes>& items);
  void answer_when_committed(caf::typed_response_promise<std::vector<bytes>> promise, const bytes& answer);
  caf::result<void> learn(const std::vector<bytes>& adverts);
  void renew(const std::vector<bytes>& adverts);
  caf::result<void> remove(const identity& topic, bool force);
  void take_ruling(topic_ruled ruled);
  void take_keeping(const signed_topic_keeping& keeping);
  void erase_keeping(const topic_keeping& keeping);
  std::vector<topic_report> reports(const std::vector<identity>& topics) const;
  expected<unit> available(const identity& topic) const;

  // topic_subscribers.cpp
  expected<std::uint64_t> subscribe(subscribe_request wish);
  void unsubscribe(std::uint64_t token);
  void place_subscription(std::uint64_t token, const topics_effects& replay);
  topic_cursor start_of_history(std::uint64_t token, const subscription& s, const topics_effects& replay) const;
  void deliver(topic_deliver& d);
  void note_hosts(const topic_event& event);
  void deliver_now(topic_deliver& d);
  stream& stream_of(subscription& s, const identity& topic);
  bool hand(std::uint64_t token, subscription& s, topic_delivery event, bool is_new = false);
  void note_replayed(const topic_deliver& d);
  void tell_misdated(std::uint64_t token, subscription& s, stream& from, const std::optional<topic_cursor>& arrivals);
  void lose_logged(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_kept);
  void take_correction(std::uint64_t token, subscription& s, const topic_event& correction);
  void read_logs();
  void hand(std::uint64_t token, subscription& s, const identity& topic, const internal::log_entry& entry,
            std::uint64_t last_old = UINT64_MAX);
  void hand_withheld(std::uint64_t token, subscription& s, stream& from, const internal::topic_log& log,
                     bool has_answer);
  static std::uint64_t last_old_event(const subscription& s, const stream& from, const chain_key& chain);
  void send_events();
  void continue_listener(std::uint64_t token);
  caf::result<topic_fetch> fetch(std::uint64_t token, std::uint32_t count, std::uint32_t wait_ms);
  void answer_fetch(std::uint64_t token, subscription& s);
  topic_fetch take_fetched(std::uint64_t token, subscription& s, std::uint32_t count);
  void let_idle_go();
  void lose_events(const topic_gap& gap);
  void tell_gap(std::uint64_t token, subscription& s, const topic_gap& gap, bool is_kept = false,
                bool is_missed = true);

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

  std::set<identity> in_; ///< domains that the machine knows
  std::map<identity, domain_settings> settings_;
  bool look_scheduled_ = false;

  publishing publishing_{*this};
  unlogged unlogged_{*this};
  contents contents_{*this};
  unread unread_{*this};
  std::unique_ptr<logs> logs_;
  std::unique_ptr<archive_import> archives_;
  std::unique_ptr<automatic_logs> automatic_logs_;
  std::unique_ptr<ended_chains> ended_chains_;
  std::uint64_t epochs_ = 0;                                    ///< used since `memory_.life`
  std::int64_t boot_time_ms_ = core_->services->boot_time_ms(); ///< as of the last flush

  std::map<std::uint64_t, subscription> subscriptions_;
  std::uint64_t last_token_ = topic_log_token; ///< never reused
  std::map<std::uint64_t, std::vector<topic_delivery>> to_listeners_;
  std::set<std::uint64_t> fetchable_;                    ///< subscriptions with new events and a waiting caller
  std::set<std::uint64_t> readable_;                     ///< subscriptions whose logs may have more for them
  std::size_t queued_bytes_ = 0;                         ///< of the events of all subscriptions
  std::map<const std::byte*, std::size_t> body_holders_; ///< how many of them share each large body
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
