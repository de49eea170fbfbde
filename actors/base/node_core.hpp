// What the actors and services of one node share. For code that extends a node; programs start at node.hpp.
#pragma once

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/mem_network.hpp"
#include "hanse/actors/base/node_limits.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/actors/sockets/stream_socket.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/link/link_debt.hpp"
#include "hanse/transport/link/outbox.hpp"
#include "hanse/transport/session/tls_session.hpp"

#include <caf/event_based_actor.hpp>

#include <atomic>
#include <deque>
#include <future>
#include <set>
#include <unordered_map>

namespace hanse {

class database;
class record_store;

namespace internal {
class change_signal;
class durable_engines;
class engine_catalog;
class handle_table;
class proxy_context;
class router_extension;
class session_table;
} // namespace internal

inline constexpr std::size_t proxy_pending_max = 65'536; ///< unanswered requests of one handle

/// The outcome of a post that a program has sent itself.
struct answer_future : std::future<answer> {
  answer_future(std::future<answer> f) : std::future<answer>(std::move(f)) {} // NOLINT: implicit, for node::send
};

/// Settings that few programs need, and what tests replace.
struct node_tuning {
  /// The ways that may be used; also mem.
  std::set<std::string, std::less<>> schemes = {"tls", "unix", "spool", "circuit", "punch"};
  bool share_adverts = true; ///< pass adverts of others on
  pool_config pool = default_node_limits();
  link_config link = {};
  node_environment environment = {};
  std::shared_ptr<record_store> store = {}; ///< used instead of the one in `data_dir`; must outlive the node
  /// Gets the database in `data_dir`, and returns the store that the node uses: that database, or one with a mirror.
  std::function<expected<std::shared_ptr<record_store>>(std::shared_ptr<record_store>, const services_ptr&)>
      add_mirror = {};
  /// Finds the mistakes that `on_start` or the program would meet, before the node migrates its data.
  std::function<expected<unit>(const node_core&)> check_settings = {};
  session_maker sessions = {}; ///< of links; empty: TLS with the node's key
  /// Changes how the router treats other nodes and their adverts.
  std::function<void(directory_options&)> adjust_directory = {};
  bool replaces_middleman = false;         ///< as if the actor system had loaded hanse::remoting; for simulated nodes
  std::vector<std::string> own_peers = {}; ///< with hanse::remoting, in place of the setting `hanse.own-peers`
  /// Whether the node knows another one that it has not added. The nodes of an experiment know each other in this way.
  std::function<bool(const identity& node)> also_knows = {};
  /// If it is set, the node has engines and their handles, and no other part. The result takes the router's place.
  std::function<caf::strong_actor_ptr(node_core&)> stand_in_router = {};
};

class post_queue;

/// Thread-safe.
struct node_core : std::enable_shared_from_this<node_core> {
  explicit node_core(caf::actor_system& s) : system(s) {}
  caf::actor_system& system;
  services_ptr services;
  bool replaces_middleman = false; ///< see hanse::remoting
  std::uint64_t memory_bytes = 0;  ///< the node's bound; 0: none
  bool has_default_rule = false;   ///< false: anybody may call an engine that has no `callers`
  std::optional<caller_set> default_callers = caller_set::anybody(); ///< as node_options
  std::shared_ptr<peer_book> peers;                                  ///< null with a stand-in for the router
  std::weak_ptr<internal::part_owner> parts;
  std::optional<key_pair> key;
  store_actor store;
  store_actor clock_store; ///< null without a mirror; see store/internal/local_clock.hpp
  router_actor router;
  std::shared_ptr<post_queue> posts;                     ///< from engines to the router
  std::shared_ptr<internal::handle_table> handles;       ///< of remote actors, and of local ones that other nodes know
  std::shared_ptr<internal::proxy_context> proxies;      ///< owns `handles` and `sessions`
  std::shared_ptr<internal::session_table> sessions;     ///< null without hanse::remoting
  std::shared_ptr<internal::router_extension> extension; ///< null if the router has none
  std::shared_ptr<internal::engine_catalog> catalog;
  std::shared_ptr<internal::durable_engines> durable;
  transport_actor transport;
  signed_node_advert advert;
  composite_table groups;          ///< as node_options
  std::string data_dir;            ///< as node_options
  bool has_mirror = false;         ///< see store/table_copy.hpp
  std::uint64_t first_version = 0; ///< of the first advert since the data began or was restored; 0: unknown
  bool allow_private = false;      ///< as node_options
  std::shared_ptr<internal::change_signal> changes; ///< of domains, topics and blocks, for calls that wait for a state

  /// Returns the error for a thing that needs a part which this node lacks. Only a stand-in for the router sets it.
  std::function<error(const std::string& what)> refuse_without_parts;

  /// Fails if the node has only engines and their handles. `what` is the thing that needs more.
  expected<unit> check_whole(const std::string& what) const;

  /// The local engine's handle, null if it is not here.
  caf::strong_actor_ptr local(const identity& engine) const;
  void set_local(const identity& engine, const caf::strong_actor_ptr& handle);
  void forget_local(const identity& engine, const caf::strong_actor_ptr& handle) const; ///< only if it is this handle
  std::vector<caf::strong_actor_ptr> locals() const;

  bool is_durable(const identity& engine) const; ///< whether it is a durable engine of this node

  /// Derives a key from the node's own. The same purpose and name give the same key in every run.
  key_pair derive_key(std::string_view purpose, std::string_view name) const;

  /// Makes a key for this node or one of its engines that nothing stores. The program's next run has another one.
  key_pair make_passing_key(random_source& random) const;
  bool is_passing(const identity& id) const; ///< whether it has such a key; an engine that has ended has none

  /// What a node may do in a domain of this node: 0 for its owner, 254 the least, 255 if it is no member.
  std::uint8_t level_of(const identity& domain, const identity& node) const;

  /// The members of a domain, for engines that ask who calls. A domain that has an heir has no name.
  struct member_list {
    std::string name;
    std::map<identity, std::pair<std::uint8_t, std::string>> members; ///< with level and name
  };
  void set_members(const identity& domain, member_list members) const;
  void rename_member(const identity& domain, const identity& node, std::string_view name) const;
  std::uint64_t member_changes() const noexcept { return member_changes_; }

  /// Returns what `node` is in each domain that this node is in, or was in since its start.
  struct place_in_domain {
    identity domain;
    std::string domain_name;
    std::optional<member_info> member;
  };
  std::vector<place_in_domain> places_of(const identity& node) const;

  /// The nodes that say that an engine publishes from them. An event counts as coming from the best of them.
  std::vector<identity> hosts_of(const identity& publisher) const;
  void set_hosts(const identity& publisher, std::vector<identity> nodes) const;

  /// Returns the node of a sender whose message has come without one: an event, or a timer. See caller_info.
  identity node_of(const identity& sender) const;

  /// Ends `actor` with the node: an engine that the node has spawned, or a handle to a remote engine together with the
  /// requests that wait for its answers.
  void own(const caf::strong_actor_ptr& actor) const;
  void end_owned();

  void add_user(std::shared_ptr<void> user); ///< see node::keep_until_stop
  void release_users();

private:
  mutable internal::checked_mutex mutex_;
  mutable std::unordered_map<identity, caf::weak_actor_ptr> locals_ HANSE_GUARDED_BY(mutex_);
  mutable std::set<identity> passing_ HANSE_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<void>> users_ HANSE_GUARDED_BY(mutex_);
  mutable std::map<identity, member_list> member_lists_ HANSE_GUARDED_BY(mutex_); ///< by domain
  mutable std::atomic<std::uint64_t> member_changes_ = 0;
  /// The nodes of the engines that topics list as publishers.
  mutable std::map<identity, std::vector<identity>> hosts_ HANSE_GUARDED_BY(mutex_);
  mutable std::vector<caf::weak_actor_ptr> owned_ HANSE_GUARDED_BY(mutex_);
};

namespace internal {
/// Stops an actor that handles `stop_atom`, and waits until it has ended.
void end(const node_core& core, const caf::strong_actor_ptr& actor);
} // namespace internal

/// Owns an actor that extends a node. The destructor stops it and waits until it has ended. The node must still run
/// then.
template <class Actor>
class actor_owner {
public:
  actor_owner(std::shared_ptr<node_core> core, Actor actor) : core_(std::move(core)), actor_(std::move(actor)) {}
  ~actor_owner() { internal::end(*core_, caf::actor_cast<caf::strong_actor_ptr>(actor_)); }
  actor_owner(const actor_owner&) = delete;
  actor_owner& operator=(const actor_owner&) = delete;

  const Actor& handle() const noexcept { return actor_; }

protected:
  std::shared_ptr<node_core> core_;
  Actor actor_;
};

} // namespace hanse
