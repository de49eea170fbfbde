// The simulated nodes of a run, and what users and an operator can do at them. It all goes into the story.
#pragma once

#include "generated/topics/story.hpp"

#include <hanse/actors/node_parts.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/test/world.hpp>

namespace generated_topics {

/// A subscriber outside of a durable engine. It stores its cursor with its items, and can continue at any node.
struct reader {
  reading got;
  std::string node;
  bool is_polling = false;  ///< it fetches from the node, like a program in Python; the others are actors
  bool has_answers = false; ///< it publishes when an event wants an answer
  time_ms handling_ms = 0;  ///< for each event
  std::optional<hanse::topic_cursor> cursor = {};
  time_ms emptied_ms = 0;          ///< what a polling reader fetches was decided after this time
  bool has_start = false;          ///< a polling reader's cursor says where it began
  std::uint64_t session = 0;       ///< counts its subscriptions; the actor of an earlier one is ignored
  std::function<void()> stop = {}; ///< ends the present subscription
  bool is_subscribed = false;
  hanse::topic_subscription token = 0; ///< of a polling reader
};

/// One node over all its restarts.
struct site {
  std::string name;
  hanse::identity id = {};
  std::optional<hanse::domain_handle> domain = {}; ///< while it runs
  bool is_member = false;
  bool is_expelled = false;
  bool has_backup = false;
  std::uint64_t disks = 1; ///< that it has had
  std::optional<hanse::topic_retention> keeps = {};
  hanse::topic_retention least = {};                   ///< the smallest age and size that it has had
  std::optional<hanse::topic_retention> promised = {}; ///< at least so much in the eyes of all nodes
  bool must_keep_again = false;                        ///< its disk has forgotten `keeps`
  time_ms known_ms = never;                            ///< since when all nodes know that it keeps
  std::optional<std::uint32_t> clerk = {};             ///< the history for which its durable engine asks, if it has one
  numbers known = {};                                  ///< events that were confirmed or heard here
  numbers turns = {};                                  ///< events of its durable engine that are not checked yet
};

struct backup {
  std::uint64_t disk = 0; ///< which one of its node
  std::optional<hanse::topic_retention> keeps;
  hanse::test::node_backup data;
};

class fleet {
public:
  /// Starts the nodes in one domain. The first one is its founder.
  fleet(hanse::test::world& world, std::size_t nodes, std::size_t topics);
  fleet(const fleet&) = delete;
  fleet& operator=(const fleet&) = delete;
  ~fleet();

  // --- users, who need a node that `is_ready` ---

  bool is_ready(const site& at) const { return w.is_up(at.name) && !w.is_paused(at.name); }
  void publish(site& at, std::vector<event> burst); ///< in this order, without waiting
  void hire_clerk(site& at, std::uint32_t history);
  void order_turn(site& at, const event& wanted, bool is_undone);
  void slow_down_clerk(site& at, time_ms handling_ms);
  void add_reader(reader wanted);
  void move_reader(reader& r, site& to);
  void poll(reader& r, std::uint32_t count);

  // --- the operator ---

  void keep(site& at, const hanse::topic_retention& retention);
  void end_keeping(site& at);                            ///< unless its node knows no other keeper
  void carry_file(site& from, site& to, bool is_answer); ///< between keepers
  void kill(site& at);
  void stop(site& at);
  backup back_up(site& at);
  void restore(site& at, const backup& copy);
  void lose_disk(site& at);
  void expel(site& at); ///< the node and its disk are gone for good

  site& add_site(); ///< a further node joins
  void promote(site& at);
  hanse::key_pair owner();
  void change_dissemination(); ///< the owner signs a new advert
  void change_owner();         ///< a successor inherits the domain

  /// Ends the faults of a node, and lets its readers continue.
  void repair(site& at);

  /// Ends all faults, and waits until each node knows the keepers.
  void calm_down();

  bool has_other_keeper(const site& than) const;
  std::vector<site*> members();
  numbers stored_at(const site& at); ///< the events in its logs

  // --- the end ---

  /// Waits until all promises hold. Fails the test if they do not within ten minutes.
  void await_promises();
  void note_state(const site& at);

  /// Lets the retention of this node pass, during which the nodes sleep or are off. Fails the test if ten minutes later
  /// a node still has an event that exceeds its retention.
  void await_expiry(const site& measure, bool are_off);

  // --- for the actors ---

  std::uint64_t begin(site& at, event e); ///< returns its number
  void hear(site& at, std::uint64_t number);
  std::set<std::string> unheard_keepers(const site& at);

  hanse::test::world& w;
  story past;
  std::vector<site> sites;
  std::deque<reader> readers;
  std::vector<item> clerk_items; ///< of all turns of all durable engines, committed or not
  std::vector<hanse::identity> topics;

private:
  site& site_of(const std::string& name);
  hanse::identity clerk_id(const site& at) { return clerk_key(at).identity(); }
  const hanse::key_pair& clerk_key(const site& at) { return w.key(label("clerk of " + at.name, at.disks)); }
  void spawn_clerk(site& at);
  void enter_domain(site& at);
  void await_keepers(const site& at);
  void change_domain(const std::string& what, const std::function<bool(hanse::node_domains&)>& change);
  void subscribe(reader& r);
  void state_keeping(site& at);
  bool knows_keepers(const site& at);
  void read_commits(site& at);
  numbers unsafe_without(const site& at, const hanse::test::disk_tables& left, bool has_given_receipts);
  void give_up_data(site& at, const hanse::test::disk_tables& left);
  void note_expiries();
  bool all_know_retention_of(const site& keeper);
  void replace_disk(site& at, const hanse::test::disk_tables& tables);
  reading reading_of_clerk(const site& at);
  std::optional<breach> first_breach();
  void await(const std::function<std::optional<breach>()>& find_breach); ///< until it finds none

  std::string ticket_;
  bool has_successor_ = false;
  hanse::identity expelling_; ///< still counts as a keeper, because the founder has yet to succeed
  bool has_amnesia_ = false;  ///< a node has lost data since the last `calm_down`, and may not know the keepers
  bool has_exceeded_quota_ = false;
  std::size_t trace_read_ = 0;
  std::vector<caf::actor> publishers_;
};

} // namespace generated_topics
