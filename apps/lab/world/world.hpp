// Tests your engines in a simulated network: several nodes with real CAF actors, in virtual time, with latency,
// partitions, crashes and restarts. The same seed gives the same run. docs/guide/testing.md explains it.
//
//   void seats_are_sold_once(hanse::test::world& w) {
//     w.start("office", [&](hanse::node& n) { … n.spawn_engine<office>({.key = w.key("office")}) … });
//     w.start("alice");
//     auto sold = w.ask(w["alice"].remote<office>(w.key("office").identity()).sell(7));
//     w.expect(sold.has_value(), "a free seat is sold");
//   }
//   int main() { return hanse::test::search(seats_are_sold_once); } // prints the first failure
#pragma once

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/checks/replica_checks.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/network/sim_network.hpp"
#include "hanse/lab/plan/action.hpp"
#include "hanse/lab/plan/computing_costs.hpp"
#include "hanse/lab/world/seeded_system.hpp"

#include <set>
#include <stdexcept>

namespace hanse::sim {
class run_picture;
} // namespace hanse::sim

namespace hanse::test {

/// Packets get lost: one delivery in a hundred waits until TCP repeats it.
inline constexpr sim_path usual_path{.latency_min = 1, .latency_max = 40, .spike_permille = 10, .spike_ms = 200};

/// Random faults over a period.
struct faults {
  std::uint32_t partitions = 0; ///< a node is cut off from all others
  std::uint32_t crashes = 0;    ///< a node stops at once, and restarts with what was durable
  time_ms length_min = 100;     ///< length of each fault
  time_ms length_max = 10'000;
};

/// Thrown by `world::expect`.
struct failure : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// The reply to a call, which arrives later. Empty until then.
template <class T = void>
using later_reply = std::shared_ptr<std::optional<hanse::reply<T>>>;

/// The same for a request to a typed actor.
template <class T>
using reply = std::shared_ptr<std::optional<caf::expected<T>>>;

/// A message on its way between nodes, for `world::observe`. Its source and id identify it.
struct sighting {
  enum class kind : std::uint8_t { sent, received, lost, refused };
  kind what{};
  std::string_view node; ///< where it happened; a lost message left this node
  std::string_view peer; ///< the node at the other end of the link; empty if the message was refused
  const envelope& message;
  errc why = errc::none; ///< if it was refused
};

using sim::engine_report;

/// Whether R stands for the several results of a handler. A tuple that has a type id is one result.
template <class R>
inline constexpr bool is_several_results_v = false;
template <class... Rs>
inline constexpr bool is_several_results_v<std::tuple<Rs...>> = !caf::has_type_id_v<std::tuple<Rs...>>;

class disk;
struct node_backup;
class faulty_replicas;
class picture_recorder;
class wiring;
class planned_faults;
class seed_runs;
using kept_faults = std::optional<std::set<std::size_t>>; ///< by number; nullopt: all

class world {
public:
  using set_up = std::function<void(node&)>;

  explicit world(std::uint64_t seed, const sim_path& path = usual_path);
  ~world();
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  // --- nodes ---

  /// Starts a node. All nodes know each other, except those with `lan`: these hear the nodes with the same setting, and
  /// reach them unless a partition lies between. `engines` spawns the node's engines,
  /// now and after each restart. The name, key and network in `options` are filled in.
  node& start(const std::string& name, set_up engines = {}, node_options options = {});

  /// Stops a node at once: its actors handle nothing more, and what was not durable is lost.
  void crash(const std::string& name);
  void restart(const std::string& name); ///< after a crash

  /// Pauses or resumes a node. Its actors handle nothing meanwhile, but its clock goes on.
  void pause(const std::string& name, bool paused);
  bool is_paused(const std::string& name) const;

  std::vector<std::string> node_names() const; ///< of all that `start` has started, ascending
  bool is_up(const std::string& name) const;
  node& operator[](const std::string& name); ///< valid until the node crashes

  /// Returns the same key for the same name, for engines that keep their identity over restarts.
  const key_pair& key(const std::string& name);

  /// Creates a domain with these members, or a topic in a domain.
  identity domain(const std::string& name, const std::vector<std::string>& members);
  identity topic(const identity& domain, const std::string& name, const std::string& member);

  // --- nodes that the caller starts and destroys itself ---

  /// Begins a life of a node, and gives `options` its clock, randomness, network and disk. Returns their tuning.
  node_tuning& power_on(const std::string& name, node_options& options);
  void power_off(const std::string& name); ///< its actors handle nothing more, and its links break
  bool has_power(const std::string& name) const;
  void work_for(const std::string& name); ///< the actors that the caller spawns next belong to this node

  // --- requests ---

  /// Sends a call of a handle: `w.call(office.buy("alice", 7))`. The result is empty until the reply has come. Time
  /// passes only while the world runs.
  template <class T>
  later_reply<T> call(hanse::call<T> unsent) {
    auto answer = std::make_shared<std::optional<hanse::reply<T>>>();
    actors().spawn([answer, unsent](caf::event_based_actor* self) {
      auto{unsent}.then(self, [answer](hanse::reply<T> x) { answer->emplace(std::move(x)); });
    });
    return answer;
  }

  /// Sends a call like `call`, and runs until the reply arrives. The test fails if this takes more than ten minutes.
  template <class T>
  hanse::reply<T> ask(hanse::call<T> unsent) {
    return awaited(call(std::move(unsent)));
  }

  /// Sends a typed actor a request with a result of type R. For a handler that returns `caf::result<A, B>`, R is
  /// `std::tuple<A, B>`.
  template <class R, class Handle, class... Ts>
  reply<R> call(const Handle& to, Ts... xs) {
    auto answer = std::make_shared<std::optional<caf::expected<R>>>();
    actors().spawn([answer, to, xs...](caf::event_based_actor* self) {
      auto failed = [answer](const caf::error& why) { answer->emplace(why); };
      if constexpr (std::is_void_v<R>)
        compat::request(self, to, caf::infinite, xs...).then([answer] { answer->emplace(); }, failed);
      else if constexpr (is_several_results_v<R>)
        compat::request(self, to, caf::infinite, xs...).then(collect_results(answer), failed);
      else
        compat::request(self, to, caf::infinite, xs...).then([answer](R& x) { answer->emplace(std::move(x)); }, failed);
    });
    return answer;
  }

  template <class R, class Handle, class... Ts>
  caf::expected<R> ask(const Handle& to, Ts... xs) {
    return awaited(call<R>(to, std::move(xs)...));
  }

  // --- time ---

  time_ms now_ms() const noexcept { return system_.now_us() / 1000; } ///< since the world began
  std::uint64_t now_us() const noexcept { return system_.now_us(); }
  time_ms wall_ms() const noexcept; ///< since 1970, on a node whose clock is right
  /// Whether no actor has work until time passes.
  bool is_idle() const noexcept { return system_.jobs() == 0 && when_idle_.empty(); }
  std::uint64_t steps() const noexcept { return steps_; } ///< how many messages its actors have handled
  void run_for(time_ms duration);
  bool run_until(const std::function<bool()>& done, time_ms timeout_ms = 60'000);
  void after(time_ms delay, std::function<void()> action); ///< while the world runs

  /// Lets computing take time on the nodes that start from now on, each of which has one processor. Engines add
  /// their own work with hanse::charge.
  void set_costs(const sim::computing_costs& costs) { costs_ = costs; }

  /// Lets the nodes that start from now on know only their peers and the members of their private domains, as real
  /// nodes do. A node that starts adds the others, and they add it, so call node::forget to make it a stranger.
  void allow_strangers() { has_strangers_ = true; }

  /// Gives the nodes that start from now on limits of a handful of entries, drawn from the seed. Each has room for a
  /// network of `nodes`. If `only` has names, the other nodes keep the usual limits.
  void use_tiny_limits(std::size_t nodes, std::set<std::string> only = {});

  /// Returns how often the nodes with tiny limits have reached each of them so far.
  std::map<std::string, std::uint64_t> reached_limits() const;

  // --- faults ---

  /// Runs for this time with faults. At the end, the network is healed and all nodes are up. faults.hpp has more kinds.
  void run_with(const faults& f, time_ms duration);
  void cut_off(const std::string& name); ///< until `heal`
  void heal();

  /// Gives a fault the next number, for the report of a failure. The text begins with its kind. Returns false if the
  /// search tries the run without this fault.
  bool number_fault(const std::string& text);

  /// Lets each commit of a node take a time in this range, instead of 1 to 8 ms. A crash meanwhile loses the commit.
  void set_commit_time(const std::string& name, time_ms least, time_ms most);

  /// Lets an engine take this long for each message, while other actors of its node go on. It holds for the engine's
  /// present actor. With `stuck`, the engine handles nothing until it gets another time.
  void set_handling_time(const std::string& name, const identity& engine, time_ms each_ms);
  static constexpr time_ms stuck = UINT64_MAX;

  /// Lets the slow and stuck engines that a node has stopped handle their last messages at once, so that they end.
  void release_stopped_engines(const std::string& name);

  /// Answers each request that comes to an engine through its node with `engine_error`, before the engine sees it. It
  /// holds until the node stops, and has no effect on a durable engine.
  void set_failing(const std::string& name, const identity& engine, bool fails);
  std::uint64_t failed_requests() const noexcept { return failed_requests_; }

  /// Gives each node so many workers. A slow or stuck engine occupies one while it has a message, and the node's other
  /// actors wait while none is free. 0, the default, is as many as a node needs.
  void set_workers(std::uint32_t count) { workers_ = count; }

  /// Returns the engines of a node that has power, with their names.
  std::map<identity, std::string> engines_of(const std::string& name) const;

  /// Makes the clock of a node wrong by this much, from its next start on.
  void set_clock(const std::string& name, std::int64_t ahead_ms);

  /// Sets the clock of a running node ahead by this much, as NTP does with a clock that was behind.
  void step_clock(const std::string& name, time_ms by_ms);

  /// From now on, an action that the network has for the present takes no time. Otherwise it takes a microsecond, which
  /// makes the timers that are set afterwards a millisecond late.
  void act_without_delay() { acts_without_delay_ = true; }

  /// Runs an action as soon as no actor has work left, before time passes.
  void when_idle(std::function<void()> action) { when_idle_.push_back(std::move(action)); }

  /// Gives each node that starts from now on a monotonic clock with an origin of its own, and another after a restart.
  void use_own_clocks() { has_own_clocks_ = true; }

  /// Lets the clocks and timers of a node gain so many thousandths from now on. It needs `use_own_clocks`.
  void set_drift(const std::string& name, std::int64_t permille);

  /// Returns the monotonic clock of a node's present life.
  const machine_clock& clock_of(const std::string& name) const;

  /// Lets the machine of all nodes sleep for this time. Their clocks jump ahead by it. `now_ms` and the timers of CAF
  /// stand still, as a machine's steady clock does.
  void sleep(time_ms duration) { slept_ms_ += duration; }

  /// These are for faults of streams, of single messages (wiring.hpp) and of commits (disk.hpp). world_stage.hpp
  /// offers them to the faults of a schedule.
  sim_network& network() noexcept { return net_; }
  wiring& wires() noexcept { return *wires_; }
  disk& disk_of(const std::string& name);

  /// Copies what a node has committed. The result is defined in disk.hpp.
  node_backup back_up(const std::string& name);

  /// Crashes a machine, and gives it the node of the backup, which `restart` then starts. By default it is the node's
  /// own machine. With another name, the old machine stays as it is, and can come back.
  void restore(const node_backup& backup, const std::string& machine = {});

  /// Stops a durable engine of the node `name`, and gives it its data from the backup. The caller spawns it again.
  expected<unit> restore_engine(const node_backup& backup, const identity& engine, const std::string& name);

  /// Makes engines Byzantine (replicas/faulty_replicas.hpp).
  faulty_replicas& faulty() noexcept { return *faulty_; }

  /// Starts a copy of a node that `start` has started, with its key and what its engines have stored, if `faulty` has a
  /// twin for it.
  void start_twin(const std::string& name);

  // --- results ---

  /// Fails the test unless `holds`. The story and the picture of the failure begin at the `blamed` ones of `events`,
  /// or else at the last step of each engine.
  void expect(bool holds, const std::string& what, const std::vector<engine_report>& blamed = {});

  /// Checks an invariant whenever an actor has handled a message. It must not call the world or its nodes.
  void always(std::string what, std::function<bool()> holds);

  /// Fails a search unless `holds` in at least one of its seeds. Outside of a search, it is the same as `expect`.
  void sometimes(bool holds, const std::string& what);

  /// Returns what engines have reported so far, in order.
  const std::vector<engine_report>& events() const noexcept { return events_; }

  /// Calls `follower` at each event, in place of the one before. It runs within an actor, so it must act by `after`.
  void on_event(std::function<void(const engine_report&)> follower) { follower_ = std::move(follower); }

  /// Shows the messages of nodes that start from now on to `observer`. It must not call the world.
  void observe(std::function<void(const sighting&)> observer);

  /// Records the causes of all that the nodes do which start from now on. `search` draws the picture of a failure so.
  picture_recorder& begin_picture();
  picture_recorder* recorder() noexcept { return recorder_.get(); } ///< null unless it records
  sim::run_picture end_picture();

  /// Shows a message to the observer and the recorder. It is for a network that replaces the nodes' links.
  void show(const sighting& seen);

  /// These return the names of the node and the engine whose code runs now, for the report of a crash. Empty: none.
  std::string_view running_node() const noexcept;
  std::string running_engine() const;

  /// Adds a line to the trace, which is the same for the same seed.
  void note(const std::string& line);
  const std::vector<std::string>& trace() const noexcept { return trace_; }
  const std::vector<std::string>& faults_so_far() const noexcept { return faults_; }

  random_source& random() noexcept { return random_; }
  caf::actor_system& actors() noexcept { return system_.actors(); }

private:
  friend class seed_runs;
  friend class planned_faults;
  struct host;
  class tap;

  /// The time from a start of a node until it stops.
  struct life {
    host* of = nullptr; ///< null for the test itself
    time_ms born_ms = 0;
    caf::actor_id store = 0;
    time_ms commit_ms = 0;     ///< when the store's next commit is complete
    std::uint64_t commits = 0; ///< of its disk, when that commit began
    bool is_dead = false, is_paused = false;
    time_ms wakes_ms = 0;             ///< when its actors that wait for the processor run again
    std::size_t clock = 0;            ///< see seeded_system
    std::uint64_t wall_origin_us = 0; ///< what its wall clock adds to the world's time, apart from drift and sleep
  };

  struct slow_engine {
    time_ms each_ms = 0;
    time_ms done_ms = 0; ///< with its next message; 0: it has not begun; `stuck`: never
  };

  template <class... Rs>
  static auto collect_results(const reply<std::tuple<Rs...>>& answer) {
    return [answer](Rs&... xs) { answer->emplace(std::tuple<Rs...>{std::move(xs)...}); };
  }

  template <class T>
  T awaited(const std::shared_ptr<std::optional<T>>& answer) {
    expect(run_until([&] { return answer->has_value(); }, 600'000), "a request is answered");
    return std::move(**answer);
  }

  void boot(const std::string& name, host& h);
  void announce(const std::string& name, std::uint32_t number, time_ms pause_ms);
  bool run(time_ms until, const std::function<bool()>& done);
  void step();
  void check_invariants();
  void spawn_for(std::uint32_t life);
  std::uint32_t life_of(caf::actor_id actor) const;
  bool is_dead(caf::actor_id actor) const;
  bool waits_for_disk(std::uint32_t number);
  bool waits_for_processor(std::uint32_t number, caf::actor_id actor);
  bool is_still_handling(std::uint32_t number, std::size_t job);
  bool lacks_worker(std::uint32_t number, caf::actor_id actor) const;
  bool lets_others_go_first(std::uint32_t number, caf::actor_id actor) const;
  engine_entry entry_of(const std::string& name, const identity& engine) const;
  void end_crashed_actors();

  const std::uint64_t seed_;
  seeded_random random_;
  sim_network net_;
  std::vector<std::string> trace_, faults_;
  std::shared_ptr<mem_network> memory_;
  std::unique_ptr<wiring> wires_;
  std::function<void(const sighting&)> observer_;
  std::unique_ptr<picture_recorder> recorder_;
  std::size_t numbered_events_ = 0; ///< all but those of twins
  std::vector<engine_report> events_;
  std::function<void(const engine_report&)> follower_;
  std::vector<std::pair<std::string, std::function<bool()>>> invariants_;
  std::optional<std::string> broken_;     ///< the first invariant that did not hold
  std::map<identity, std::string> names_; ///< of nodes
  sim::agenda agenda_, commits_;
  std::vector<std::function<void()>> when_idle_;
  std::vector<life> lives_{1};
  seeded_system system_; ///< its last actors use the members above
  std::map<std::string, host> hosts_;
  std::unique_ptr<faulty_replicas> faulty_;
  std::map<std::string, key_pair> keys_;
  std::vector<std::uint32_t> lives_of_actors_; ///< by their ids; later actors belong to `spawning_life_`
  std::uint32_t spawning_life_ = 0;            ///< 0: the test
  std::set<caf::actor_id> dead_engines_;
  std::map<caf::actor_id, slow_engine> slow_engines_;
  std::uint64_t failed_requests_ = 0;
  std::uint32_t workers_ = 0;
  std::uint32_t depth_ = 0;
  std::uint64_t steps_ = 0;
  caf::actor_id running_ = 0; ///< 0 between steps
  time_ms slept_ms_ = 0;
  bool has_own_clocks_ = false, acts_without_delay_ = false;
  kept_faults kept_faults_;
  planned_faults* planned_ = nullptr; ///< null outside of a search
  seed_runs* search_ = nullptr;
  std::optional<sim::computing_costs> costs_;
  bool has_strangers_ = false;
  std::size_t tiny_network_ = 0; ///< 0: the limits are the usual ones
  std::set<std::string> tiny_nodes_;
  std::vector<hanse::internal::capacity> tiny_limits_; ///< of each life, with their books
};

// --- many seeds ---

struct search_options {
  std::uint64_t first = 1;
  std::uint64_t seeds = 100;
  sim_path path = usual_path;
};

struct finding {
  std::uint64_t seed = 0;
  std::string what;                  ///< did not hold
  std::set<std::size_t> faults;      ///< faults that the failure needs
  std::vector<std::string> in_words; ///< descriptions of these faults
  std::vector<std::string> trace;
  bool is_scripted = false;    ///< single faults have replaced an adversary
  std::uint64_t variation = 0; ///< counts the runs in which the search has varied the faults of a seed; 0: this is none
};

/// Runs a test with one seed after the other until it fails. If the test calls `run_with_random_faults`, a run with
/// varied faults follows every second seed. Then leaves out the faults that the failure does not need.
std::optional<finding> find_failure(const std::function<void(world&)>& test, const search_options& options = {});

/// For `main`: prints what `find_failure` finds, its story and how to replay it, and writes its picture to
/// sim-failure-SEED.html. Returns 1 after a failure. The environment
/// variable HANSE_SEED ("17", or "17:2,5" for only the faults 2 and 5) replays one run and prints its trace.
/// If the program has registered no types, it registers those of CAF and Hanse. If a HANSE_PROTOCOL then needs others,
/// it says so and returns 1.
int search(const std::function<void(world&)>& test, const search_options& options = {});

/// Registers the program's own blocks of type ids first, as system_config does: `search<caf::id_block::mine>(test)`.
template <class TypeIdBlock, class... More>
int search(const std::function<void(world&)>& test, const search_options& options = {}) {
  caf::init_global_meta_objects<TypeIdBlock>();
  (caf::init_global_meta_objects<More>(), ...);
  return search(test, options);
}

} // namespace hanse::test
