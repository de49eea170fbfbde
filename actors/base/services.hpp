// What the actors of one node share: its clock, counters, traces, and log. Thread-safe. Metrics go to CAF's registry,
// which exports them to Prometheus.
#pragma once

#include "hanse/actors/base/ban_list.hpp"
#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/base/clock_watch.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/log.hpp"
#include "hanse/actors/base/messages.hpp"
#include "hanse/actors/base/node_clock.hpp"
#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/sha256.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"
#include "hanse/protocols/wire/capacity.hpp"
#include "hanse/protocols/wire/path.hpp"

#include <caf/disposable.hpp>
#include <caf/telemetry/counter.hpp>
#include <caf/telemetry/gauge.hpp>

#include <atomic>
#include <deque>
#include <map>

namespace hanse {

class node_observer;
class secure_session;
struct link_config;
enum class link_role : std::uint8_t;

namespace internal {
class expiry_clock;
class node_metrics;
class own_threads;
class supervisor;
struct trace_context;
struct trace_place;
} // namespace internal

/// Makes the session of a new link. Called from any thread.
using session_maker = std::function<std::unique_ptr<secure_session>(link_role, const link_config&)>;

inline constexpr std::size_t trace_events_max = 16384; ///< remembered per node; about 5 MiB
inline constexpr std::uint32_t log_window_ms = 10'000;
inline constexpr std::uint64_t log_lines_max = 50; ///< per event and window, because other nodes can cause most events

/// The choices of a node that follow from its machine. A simulation draws them from its seed.
struct machine_traits {
  bool has_sha256 = has_sha256_instructions();
  bool reads_blake3 = has_blake3();
  bool steps_lone_messages = true; ///< link and router pass them on one thread (internal/lone_steps.hpp)
};

/// What the test kit (hanse/test/world.hpp) replaces to run nodes with a seed and in virtual time. By default, the real
/// ones are used.
struct node_environment {
  std::function<std::uint64_t()> now_us = {}; ///< never goes back; called from any thread
  std::shared_ptr<random_source> random = {}; ///< of this node alone
  /// Called before a function of `node` waits. Must let actors work until `done` returns true.
  std::function<void(const std::function<bool()>& done)> run_actors = {};
  std::vector<node_observer*> observers = {}; ///< must outlive the node
  /// Exports the node's counters as part of one sum for all such nodes. CAF needs linear time to find a metric, so
  /// thousands of nodes with metrics of their own would take minutes to start.
  bool shares_metrics = false;
  bool is_monitored = true; ///< false: the node exports no metrics, and keeps no trace of its engines' events
  /// Runs in the store's thread before each commit. It can sleep to slow the commit, or return an error to fail it.
  std::function<expected<unit>()> before_commit = {};
  machine_traits machine = {};
  /// Null: the usual limits. The node opens books of its own for a copy, unless `nodes` is set.
  std::shared_ptr<const internal::capacity> capacity = {};
  std::shared_ptr<internal::own_threads> threads = {}; ///< for the node's actors; null: they share CAF's workers
  std::function<std::int64_t()> boot_time_ms = {};     ///< for a node with its own `now_us`; see node_services
  /// Runs an action after a delay, outside of any actor. If set, it replaces the actor behind `tick_later` and
  /// `run_soon`. The node can then have no durable engines, because it cannot cancel ticks or notice jumps of its
  /// clock.
  std::function<void(time_ms delay_ms, std::function<void()> action)> run_later = {};
  bool skips_audits = false; ///< a simulated node otherwise checks its tables after each input
};

/// Counts what the node does. One increment is two relaxed atomic additions.
class node_counters {
public:
  explicit node_counters(std::shared_ptr<internal::node_metrics> metrics);

  void drop(errc reason, std::uint64_t count = 1);
  std::map<std::string, std::uint64_t> drops() const; ///< by reason, non-zero ones

  /// One counter: ours for the control socket, CAF's for Prometheus.
  struct dual {
    std::atomic<std::uint64_t> value{0};
    caf::telemetry::int_counter* exported = nullptr;
    void inc(std::uint64_t n = 1) {
      value.fetch_add(n, std::memory_order_relaxed);
      exported->inc(static_cast<int64_t>(n));
    }
  };
  dual sent, received, delivered, batches_sent, batches_received, bytes_sent, bytes_received;
  dual relayed, bundles_sent, bundles_received; ///< messages for others; bundles of this node
  caf::telemetry::int_gauge* links = nullptr;

  /// The node's lines in CAF's registry. They are withdrawn when the node stops.
  internal::node_metrics& metrics() const noexcept { return *metrics_; }

private:
  mutable internal::checked_mutex drops_mutex_;
  std::map<errc, dual> drops_ HANSE_GUARDED_BY(drops_mutex_);
  std::shared_ptr<internal::node_metrics> metrics_;
};

/// Shared by the actors of one node through `services_ptr`.
class node_services {
public:
  node_services(caf::actor_system& system, const identity& self, log_level level, log_sink sink,
                node_environment environment = {});

  /// Microseconds since the Unix epoch. Never goes back; see node_clock.
  std::uint64_t now_us() const;
  time_ms now_ms() const { return now_us() / 1000; }

  /// Returns when the machine has booted, by its present clock. So the result moves when that clock is set, but not
  /// when the machine sleeps.
  std::int64_t boot_time_ms() const;

  /// Returns for how long the machine has been up, including its sleep.
  time_ms uptime_ms() const;

  /// Returns by how much the clock may be ahead, because it has jumped or peers contradict it; see expiry_clock.
  time_ms clock_lead_ms() const;

  /// Returns the time that has certainly come. Use it instead of `now_ms` to delete what has expired.
  time_ms expiry_ms() const;

  random_source& random() const noexcept { return *environment_.random; }
  const machine_traits& machine() const noexcept { return environment_.machine; }
  account account_of(const identity& node) const { return {node, capacity().nodes->is_established(node)}; }
  const internal::capacity& capacity() const noexcept { return *environment_.capacity; }
  const std::shared_ptr<internal::own_threads>& threads() const noexcept { return environment_.threads; }
  const std::vector<node_observer*>& observers() const noexcept { return environment_.observers; }

  /// Returns false outside of the test kit, where actors run by themselves; see node_environment.
  bool run_actors(const std::function<bool()>& done) const {
    if (environment_.run_actors) environment_.run_actors(done);
    return static_cast<bool>(environment_.run_actors);
  }

  bool is_simulated() const noexcept { return static_cast<bool>(environment_.run_actors); }

  bool is_monitored() const noexcept { return environment_.is_monitored; }

  bool wants_audits() const noexcept { return is_simulated() && !environment_.skips_audits; }

  expected<unit> before_commit() const { return environment_.before_commit ? environment_.before_commit() : ok(); }

  /// Sends a tick_atom to an actor without a mailbox after `delay_ms`, from a worker. Never blocks.
  ///
  /// Such an actor must not use CAF's clock. It would run in the clock's thread, and CAF 0.18 blocks a caller while the
  /// clock's queue is full. So the clock would wait for itself, or for a lock that such a caller holds.
  caf::disposable tick_later(caf::weak_actor_ptr receiver, time_ms delay_ms) const;

  /// Runs `work` on a worker, after the work of earlier calls. Takes no lock, so a destructor may call it.
  void run_soon(std::function<void()> work) const;

  /// Sends such an actor a tick_atom whenever the node's clock has jumped, for as long as the result exists.
  std::shared_ptr<void> tick_at_jumps(caf::weak_actor_ptr receiver);

  /// Returns the path to a peer. The router sets the gauge of each link, and null when the link is gone.
  internal::path_state path_to(const identity& peer) const;
  std::shared_ptr<const internal::path_gauge> gauge_of(const identity& peer) const;
  void set_gauge(const identity& peer, std::shared_ptr<const internal::path_gauge> gauge);

  /// All parts of the node learn of a restore from here.
  internal::incarnation incarnation() const;
  void set_incarnation(const internal::incarnation& own);

  /// Something that does not work until an operator acts. `why` says what to do.
  struct trouble {
    std::string event, subject;
    error why;
  };

  /// Logs a trouble if it is new, and keeps it for `hanse node doctor`. `errc::none` ends it.
  void note_trouble(std::string_view event, const std::string& subject, const error& why);
  std::vector<trouble> troubles() const;

  /// Access control has refused a node. Both ends keep that for `hanse node doctor`.
  struct refusal {
    identity by, of;      ///< two nodes, of which one is this node
    identity destination; ///< an engine or a domain; none if `by` has refused to relay
    std::string why = {}; ///< empty if the other node has not told it
    std::uint64_t count = 1, last_us = 0;
  };
  void note_refusal(refusal seen);
  std::vector<refusal> refusals() const; ///< the latest ones, with the newest last

  /// The last time that the node has given up the causal order of a message, for one reason.
  struct given_up_order {
    identity other;
    time_ms at_ms = 0;
  };

  /// Counts that, and keeps it for `hanse node doctor`.
  void note_order_given_up(internal::order_loss why, const identity& other);
  std::map<internal::order_loss, given_up_order> given_up_orders() const;

  /// Logs that a struct has skipped a field of a later version, unless that is known, and keeps it for the doctor.
  void note_dropped_field(const std::string& type, const std::string& field);
  std::vector<std::pair<std::string, std::string>> dropped_fields() const;

  /// Logs that the node's stop has lost messages or answers, and makes node::stop say so.
  void note_loss_at_stop(const log_fields& fields);
  bool has_lost_at_stop() const noexcept { return has_lost_at_stop_; }

  /// Writes a log line. If an event comes too often, only its first lines in each window are written, and the next
  /// window begins with the number of missing lines. Debugging levels have no limit.
  void log(log_level level, std::string_view event, const log_fields& fields = {}) const;
  /// The same without a limit, for the events of engines.
  void log_always(log_level level, std::string_view event, const log_fields& fields) const {
    if (logs(level) && sink_) write(level, event, fields);
  }
  bool logs(log_level level) const noexcept { return level <= level_; }

  /// Counts a refusal, and logs it for debugging. `who`: the node, engine or topic that caused it, or none.
  void refuse(std::string_view event, const identity& who, const error& why);

  /// Remembers a step of a traced message; a no-op for messages without a trace id.
  void trace(const envelope& e, std::string_view event, std::string detail = {}, std::uint64_t parent_span = 0);
  void trace(const envelope& e, std::string_view event, const identity& node) {
    if (e.trace) trace(e, event, to_short_string(node)); // making the text is slow, and few messages are traced
  }
  std::vector<trace_event> trace_of(const trace_id& id) const;

  /// Returns the remembered steps from the one with this number on, and sets `number` to that of the next step.
  std::vector<trace_event> steps_since(std::uint64_t& number) const;

  /// The first remembered step of each of the `count` newest traces, newest first.
  std::vector<trace_event> newest_traces(std::size_t count) const;

  /// Returns the context for the handler of a traced message; see protocols/routing/internal/trace_context.hpp.
  internal::trace_context follow(const internal::trace_place& place);

  /// Whether the node has left messages out of a trace, because that has had too many.
  bool has_cut_off(const trace_id& id) const;

  node_counters counters;
  internal::ban_list bans;
  /// The nodes that this one has expelled from a domain; see domains/internal/expelled_nodes.hpp.
  const std::shared_ptr<internal::ban_list> expelled = std::make_shared<internal::ban_list>();
  std::atomic<bool> are_domains_loading{true}; ///< the node has not read their members from its disk yet
  std::atomic<bool> is_unheard{false};         ///< see router::is_unheard
  std::atomic<bool> has_direct_handles{false}; ///< `remote` has returned an actor of this node itself
  const identity self;
  std::function<void(const error&)> on_fatal;       ///< set before the actors start
  std::size_t unsent_answer_bytes_max = SIZE_MAX;   ///< likewise
  std::atomic<std::size_t> unsent_answer_bytes = 0; ///< of answers in pieces, and of what waits at the local sockets
  const std::shared_ptr<internal::supervisor> supervisor;
  internal::clock_watch jumps;
  std::shared_ptr<internal::expiry_clock> expiry;
  std::function<void(bytes)> store_expiry_clock; ///< set before the actors start

private:
  struct log_window {
    time_ms since = 0;
    std::uint64_t lines = 0;
  };

  void write(log_level level, std::string_view event, const log_fields& fields) const;
  const std::deque<trace_event>& traced_steps() const HANSE_REQUIRES(trace_mutex_);

  node_environment environment_;
  mutable node_clock clock_;
  caf::strong_actor_ptr ticker_; ///< only runs the actions of `tick_later` and `run_soon`; null with `run_later`
  log_level level_;
  log_sink sink_;
  std::atomic<bool> has_lost_at_stop_{false};
  mutable internal::checked_mutex log_mutex_;
  mutable std::map<std::string, log_window, std::less<>> log_windows_ HANSE_GUARDED_BY(log_mutex_); ///< by event
  mutable internal::checked_mutex trace_mutex_;
  /// Null until the first step, because an empty deque is large.
  std::unique_ptr<std::deque<trace_event>> traces_ HANSE_GUARDED_BY(trace_mutex_);
  std::uint64_t steps_traced_ HANSE_GUARDED_BY(trace_mutex_) = 0;
  /// The number of messages of each followed trace.
  std::map<trace_id, std::shared_ptr<std::atomic<std::uint32_t>>> followed_ HANSE_GUARDED_BY(trace_mutex_);
  mutable internal::checked_mutex gauge_mutex_;
  std::map<identity, std::shared_ptr<const internal::path_gauge>> gauges_ HANSE_GUARDED_BY(gauge_mutex_);
  mutable internal::checked_mutex state_mutex_;
  internal::incarnation incarnation_ HANSE_GUARDED_BY(state_mutex_);
  std::vector<trouble> troubles_ HANSE_GUARDED_BY(state_mutex_);
  std::vector<refusal> refusals_ HANSE_GUARDED_BY(state_mutex_);
  /// The latest ones, with their types.
  std::vector<std::pair<std::string, std::string>> dropped_fields_ HANSE_GUARDED_BY(state_mutex_);
  std::map<internal::order_loss, given_up_order> given_up_orders_ HANSE_GUARDED_BY(state_mutex_);
  /// By order_loss; null until it has happened.
  std::array<caf::telemetry::int_counter*, 4> order_counters_ HANSE_GUARDED_BY(state_mutex_){};
};

using services_ptr = std::shared_ptr<node_services>;

} // namespace hanse
