// Carries messages between bare nodes: nodes that have engines, handles and a disk, but no router and no links.
//
// A bare node encodes, admits and decodes its messages as a whole one does. Only the way between the two ends is
// different. A stand-in takes the router's place, and gives each post to this class, which hands it to the receiver's
// gateway after the time that the simulated network draws.
//
// A router needs timers and acknowledgements because it cannot know what has become of a message. This class knows, so
// a message that arrives costs neither. It plans a timeout only for a message that it has lost.
//
// Invariants:
// - The unreliable messages from one node to another keep their order, and so do the reliable ones.
// - A message arrives at most once. A reliable one is tried until it has expired, or its sender has crashed.
// - A node is called only from the network's agenda, because it may hold a lock of its own while it posts.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/lab/world/world.hpp"

#include <list>

namespace hanse {
struct engine_gone;
} // namespace hanse

namespace hanse::test {

class direct_network {
public:
  /// The world must not run any more when this object has gone, except to end its actors.
  explicit direct_network(world& w);
  ~direct_network();
  direct_network(const direct_network&) = delete;
  direct_network& operator=(const direct_network&) = delete;

  /// Makes a node or an engine known. Messages to it wait from now on until the node runs.
  void add_address(const identity& address, const std::string& node);

  /// Returns the stand-in for the router of a node that starts; see node_tuning::stand_in_router.
  caf::strong_actor_ptr attach(const std::string& node, node_core& core);

  bool shows_messages = false;              ///< to world::show
  std::function<void(const post&)> on_send; ///< sees each message that leaves its node, if it is set

private:
  class stand_in;
  struct station;

  /// The sender of a message, which may wait for its outcome.
  struct caller {
    station* at = nullptr;
    std::uint32_t incarnation = 0;
    bool is_reliable = false, wants_answer = false;
    time_ms expires_ms = 0;
    std::uint64_t token = 0;
    receiver reply_to = {};
  };

  /// A node or an engine.
  struct address {
    station* at = nullptr;
    caf::strong_actor_ptr gateway = {}; ///< null unless it runs
    std::vector<protocol_id> protocols = {};
    std::shared_ptr<void> hosting = {};    ///< expires when the engine is removed
    std::set<std::uint32_t> watchers = {}; ///< the stations with handles of it, by number
  };

  /// A node over all its incarnations.
  struct station {
    std::string name;
    std::uint32_t number = 0, incarnation = 0;
    identity id = {};
    node_core* core = nullptr; ///< null while the node is down
    stand_in* router = nullptr;
    std::map<identity, engine_entry> hosted = {}; ///< with only their gateways and keys
    std::map<message_id, caller> open = {};       ///< the calls that its gateways have
    /// Who has watched what here before the node's last end, and has not been told yet.
    std::vector<std::pair<std::uint32_t, identity>> untold = {};
  };

  /// A message, the outcome of one, or the report that an engine has ended.
  struct flight {
    caller of;
    envelope message = {};
    std::size_t count = 1;
    address* to = nullptr; ///< null for outcomes and reports
    bool has_deadline = false;
    std::shared_ptr<const engine_gone> end = {};
    std::uint64_t due_us = 0;
    std::uint32_t from_incarnation = 0;
    std::uint32_t to_incarnation = 0; ///< 0: the receiver was down when it left
  };

  /// The messages of one kind, reliable or not, from one node to another. It exists while it has any.
  struct path {
    station *from = nullptr, *to = nullptr;
    std::list<flight> flights = {};
    time_ms pause_ms = 0; ///< before the next attempt of the first; 0: it has had none
  };

  station& station_of(const std::string& node);
  void later(time_ms delay_ms, std::function<void()> action);

  // --- from a node ---
  void take_queue(station& from);
  void take_posts(station& from, std::vector<post> posts);
  void send(station& from, post&& p);
  void send_outcome(station& from, message_id call, envelope outcome);
  void add_engine(station& at, engine_entry e);
  void remove_engine(const identity& engine, const caf::error& reason);
  void watch(station& watcher, const identity& target);
  void go_down(station& at);
  void tell_watchers(station& at);

  // --- on the way ---
  void launch(station& from, station& to, flight&& f);
  void land(std::uint64_t key);
  std::optional<time_ms> try_first(path& p);
  void show(sighting::kind what, const station& at, const station& peer, const flight& f) const;

  // --- to a node ---
  void arrive(station& from, station& to, flight& f);
  void deliver(station& from, station& to, flight& f);
  void answer_later(caller who, time_ms at_ms, const error& why);
  static void tell(const caller& who, answer a);

  world& world_;
  std::deque<station> stations_;
  std::unordered_map<std::string, std::uint32_t> numbers_; ///< of the stations, by name
  std::unordered_map<identity, address> addresses_;        ///< none is ever erased
  std::unordered_map<std::uint64_t, path> paths_;
  std::vector<inbound> arriving_; ///< empty between two deliveries, each of which saves an allocation
  message_id last_id_ = 0;
};

} // namespace hanse::test
