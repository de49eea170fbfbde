// The actor around a node's domains (domains/domain_node.hpp). It sends durable writes to the store, messages and
// members to the router, and changes to listeners. Programs use domains.hpp.
#pragma once

#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/domains.hpp"

#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

namespace hanse {

inline constexpr std::uint32_t domain_ttl_ms = 15'000;  ///< of messages between members
inline constexpr std::uint32_t domain_find_ms = 10'000; ///< after this time, a find has failed
inline constexpr std::size_t domain_listeners_max = 1024;
inline constexpr std::size_t domain_waiting_max = 16'384; ///< writes, and watches, that wait in one domain

/// So many writes of values share a commit at most. Larger: fewer commits, but the first write waits longer for the
/// signatures of the others.
inline constexpr std::size_t gathered_writes_max = 512;

// How often, and how many times, the archive of a checkpoint is requested. Blocks start a moment after joining.
inline constexpr std::uint32_t archive_again_ms = 500;
inline constexpr std::uint32_t archive_tries_max = 20;

class domain_shell {
public:
  using pointer = domain_actor::pointer;
  static inline const char* name = "hanse.domains";

  domain_shell(pointer self, std::shared_ptr<node_core> core, std::shared_ptr<domain_node> restored);

  domain_actor::behavior_type make_behavior();

private:
  domain_node& node() { return *machine_; }
  time_ms now() const { return core_->services->now_ms(); }

  void receive(const inbound& in, domain_effects& out);
  void handle(const inbound& in, domain_channel which, domain_effects& out);
  void link_up(const identity& peer);
  void look_up_advert(const identity& peer, std::function<void()> then);
  void set_roster(const identity& domain, std::vector<bytes> roster);
  void set_view(domain_members view);
  void share_members(const domain_members& view);
  void share_name(const domain_change& c);
  void tell_topics();
  template <class Act>
  caf::result<void> act(Act&& act);
  template <class Act>
  caf::result<void> act_when_ready(Act act);
  template <class Result, class Read>
  caf::result<Result> read_when_ready(const identity& domain, Read read);
  template <class Result, class Attempt>
  caf::result<Result> when_ready(Attempt attempt);
  template <class Attempt, class Then>
  void try_until(time_ms deadline, Attempt attempt, Then then);
  caf::result<std::vector<bytes>> find(const identity& domain);
  caf::result<std::vector<bytes>> take_news(const identity& domain, const identity& author,
                                            const std::vector<bytes>& items);
  void perform(domain_effects effects);
  void write(domain_write w);
  void after_commit(std::function<void()> then);
  void tell(const std::function<void(const domain_listener_actor&)>& say);
  void log(const domain_event& e);
  void found(const identity& domain);
  void schedule();
  void keep_keys(const identity& domain, bool is_inside);
  bool reread_keys(const identity& domain);
  void update_key_file(const identity& domain, const std::string& file);

  // domain_values.cpp
  struct waiting_write {
    value_change change;
    caf::typed_response_promise<void> promise;
  };
  struct waiting_watch {
    change_query query;
    caf::typed_response_promise<change_page> promise;
    caf::disposable timer;
  };
  struct domain_values {
    value_index index;
    std::map<std::uint64_t, waiting_write> writes = {}; ///< in the order of their requests
    std::map<std::uint64_t, waiting_watch> watches = {};
    bool has_changed = false; ///< since the watches were last answered
    identity heir = {};       ///< to which its readers were passed on
  };
  domain_values& values_of(const identity& domain);
  expected<const membership_protocol*> readable(const identity& domain);
  expected<std::string> get_value(const identity& domain, const std::string& key);
  expected<key_page> list_keys(const key_query& query);
  caf::result<void> write_value(const identity& domain, value_change change, std::uint32_t wait_ms);
  expected<unit> gather_change(const identity& domain, const value_change& change, domain_effects& out);
  expected<unit> change_value(const identity& domain, const value_change& change);
  void gather_write(const identity& domain, waiting_write w);
  void perform_gathered();
  void answer_after_commit(std::vector<caf::typed_response_promise<void>> writers);
  caf::result<change_page> watch_values(change_query query);
  expected<change_page> changes(const change_query& query);
  void pass_readers_on(domain_values& values, const identity& heir);
  void note_value(const domain_change& change);
  bool must_wait(const identity& domain);
  void serve_values();

  // turn_writes.cpp
  struct turn_writer {
    std::uint64_t last_number = 0; ///< of its last write that was performed here
    time_ms seen_ms = 0;
    std::optional<time_ms> outside_since_ms = {}; ///< since then, its writes find this node outside of the domain
  };
  void take_turn_write(const inbound& in);
  expected<std::vector<record>> apply_turn_write(const inbound& in);
  expected<std::uint64_t> last_turn_write(const identity& domain, const identity& engine);
  void load_turn_writers();
  void forget_idle_turn_writers();

  // domain_archives.cpp
  struct archive_fetch {
    std::uint64_t number = 0;
    domain_archive wanted;
    std::uint32_t tries = 0;
  };
  expected<unit> checkpoint(const identity& domain, const std::vector<bytes>& signed_request, std::uint32_t replicas);
  block_actor blocks() const { return caf::actor_cast<block_actor>(blocks_.lock()); }
  void spread_archive(const identity& domain, const eris_capability& content, std::uint32_t replicas);
  void follow_spread(std::uint64_t token);
  void want_archive(const domain_archive& wanted);
  void fetch_archive(const identity& domain);
  void archive_came(const identity& domain, std::uint64_t number, std::optional<shared_bytes> data, const error& why);

  pointer self_;
  std::shared_ptr<node_core> core_;
  std::shared_ptr<domain_node> machine_;
  bool started_ = false;
  tick_timer timer_;
  std::vector<caf::weak_actor_ptr> listeners_;
  caf::weak_actor_ptr blocks_;         ///< a block_actor; null: this node has none
  caf::weak_actor_ptr topics_;         ///< a topic_actor, which hears of changes in overlays; null: this node has none
  std::set<identity> unreadable_keys_; ///< domains whose key file could not be read; that has been logged
  std::set<identity> outdated_keys_;   ///< domains whose key file could not be written; that has been logged, too
  std::map<identity, archive_fetch> archives_;
  std::uint64_t last_archive_ = 0;
  std::map<identity, domain_values> values_;
  std::uint64_t last_waiting_ = 0;
  bool serves_values_ = false;
  /// Writes that the machine has made while an earlier commit was under way. The next `perform` begins with them.
  domain_effects gathered_effects_;
  std::vector<caf::typed_response_promise<void>> gathered_writers_;
  std::size_t unstored_changes_ = 0;          ///< commits under way that have values of this node
  std::map<bytes, turn_writer> turn_writers_; ///< by domain and engine
  bool has_asked_for_turn_writers_ = false, knows_turn_writers_ = false;
  time_ms turn_writers_swept_ms_ = 0;
  std::map<identity, std::vector<caf::typed_response_promise<std::vector<bytes>>>> finds_;
};

} // namespace hanse
