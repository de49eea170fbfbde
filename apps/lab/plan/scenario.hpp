// A scenario: nodes, network, workload, faults, and what must hold. docs/reference/scenarios.md describes it.
// scenario_keys.hpp lists its keys in files. plan.hpp turns it and a seed into a schedule.
#pragma once

#include "hanse/lab/network/sim_network.hpp"
#include "hanse/lab/plan/computing_costs.hpp"

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace hanse::sim {

inline constexpr std::uint32_t nodes_max = 10'000;           ///< of one simulation
inline constexpr std::uint32_t bare_nodes_max = 1'000'000;   ///< the same with fidelity_level::engines
inline constexpr time_ms duration_max_ms = 24 * 3600 * 1000; ///< virtual
inline constexpr time_ms sleep_max_ms = 400 * 24 * 3'600'000ULL;
inline constexpr std::size_t rules_max = 256;            ///< entries of each list of groups, workloads and faults
inline constexpr std::size_t link_rules_max = 65'536;    ///< one for each pair of groups
inline constexpr std::size_t actions_max = 10'000'000;   ///< of one schedule
inline constexpr std::size_t bare_pairs_max = 1'000'000; ///< of nodes in a fault of messages, with bare nodes
inline constexpr std::uint64_t registers_max = 8;        ///< how many registers workloads write

/// The names of an enumeration's values, in its order, as files and messages spell them.
template <class E>
inline constexpr std::array<std::string_view, 0> words{};

template <class E>
  requires(!words<E>.empty())
constexpr std::string_view to_string(E value) noexcept {
  return words<E>[static_cast<std::size_t>(value)];
}

/// A closed range of whole numbers.
struct range {
  std::uint64_t min = 0;
  std::uint64_t max = 0;
  friend bool operator==(const range&, const range&) = default;
};

/// Virtual milliseconds since the start of the run. If `to_ms` is 0, the period ends with the faults.
struct period {
  time_ms from_ms = 0;
  time_ms to_ms = 0;
};

/// A region of a cloud, as an index of its name. links.cpp has the latencies between regions.
enum class cloud_region : std::uint8_t {};
template <>
inline constexpr std::array<std::string_view, 11> words<cloud_region>{"none",      "dallas", "toronto",  "washington",
                                                                      "frankfurt", "london", "madrid",   "osaka",
                                                                      "sydney",    "tokyo",  "sao_paulo"};

/// Nodes with one engine each. They are named after their group: "core1", "core2", …, or "core" if there is only one.
struct node_group {
  std::string name;
  std::uint32_t count = 1;
  cloud_region region{};
  std::string site = {}; ///< of the scenario's `sites`; without it and a region, its nodes take all sites in turn
};

/// Measured latencies between sites.
struct site_matrix {
  std::string round_trip_ms = {}, one_way_ms = {}; ///< the CSV file, under the key that says what it measures
  std::vector<std::string> names = {};
  std::vector<std::uint32_t> one_way_us = {}; ///< by the sender's site, and then by the receiver's
};

/// Conditions of the paths from the nodes of one group to those of another. "*" is every group. Later rules win.
struct link_rule {
  std::string from = "*";
  std::string to = "*";
  sim_path path;
  bool keeps = false;               ///< it changes only the properties in `given`, and otherwise replaces all
  std::set<std::string> given = {}; ///< the keys that the rule has in its file
};

/// What a rule of the workload makes nodes do.
enum class work_kind : std::uint8_t {
  send,    ///< engines of one group send messages to those of another
  put,     ///< a member writes a register of the domain
  promote, ///< an introducer changes the level of a member
  expel,   ///< an introducer permanently expels a member that is not an introducer
  leave,   ///< a member leaves, and returns after `away_ms`
  publish, ///< a member publishes in `topic`
};
template <>
inline constexpr std::array<std::string_view, 6> words<work_kind>{"send",  "put",   "promote",
                                                                  "expel", "leave", "publish"};

/// Work of the nodes of one group. scenario_keys.hpp shows which fields each kind of work uses.
struct workload_rule {
  work_kind what = work_kind::send;
  std::string from = "*";
  std::string to = "*";
  std::uint32_t per_minute = 60;  ///< operations of each node, at random times
  std::uint32_t destinations = 0; ///< number of receivers that each sender chooses; 0: all
  range body_bytes{8, 64};        ///< at least 8, because a message contains its number
  std::uint32_t ttl_ms = 60'000;
  std::uint32_t reliable_permille = 1000; ///< share of reliable messages
  std::uint32_t reply_permille = 0;       ///< share of deliveries after which the receiver sends a message itself
  std::string topic = {};                 ///< to publish in
  range away_ms{5'000, 15'000};           ///< how long a member that leaves stays away; 0: for good
  period when = {};
};

/// The domain that the nodes of one group join.
struct domain_rule {
  std::string members = "*";                     ///< the group that joins
  std::uint32_t introducers = 2;                 ///< the first nodes of the group are introducers
  bool psk = true;                               ///< newcomers must know a pre-shared key
  range enter_ms{0, 3'000};                      ///< when a node joins for the first time
  std::string dissemination = "full-mesh/1";     ///< the protocol of its topics
  std::map<std::string, std::string> parameters; ///< parameters of that protocol
  std::string name = "domain";                   ///< for steps and engines
};

/// A topic of the domain. Publishers need not subscribe.
struct topic_rule {
  std::string name;
  std::string subscribers = "*"; ///< only members of the domain subscribe
  std::uint32_t history = 0;     ///< number of earlier events that subscribers request
};
inline constexpr std::size_t topics_max = 16; ///< of one scenario

/// Other faults have no enumerator; `fault_called` in fault_type.hpp returns their kinds.
enum class fault_kind : std::uint8_t {
  loss,       ///< messages between two nodes are lost
  duplicate,  ///< messages arrive twice
  replay,     ///< messages arrive again, up to two minutes later
  reorder,    ///< messages are delayed by up to `length_ms`
  clog,       ///< one direction between two nodes is blocked for `length_ms`
  partition,  ///< a random part of the nodes is cut off for `length_ms`
  pause,      ///< a node does nothing for `length_ms`
  clock_jump, ///< a node restarts with a clock that is wrong by up to `length_ms`, until the faults end
  crash,      ///< a node stops during a commit, and restarts after `length_ms` with what was committed
  disk_error, ///< a commit fails: the node stops, and restarts after `length_ms`
  byzantine,  ///< `count` nodes misbehave from the start, but never the domain's first introducer
  faulty,     ///< the engines of `count` nodes are Byzantine; see misdeed_kind
  sleep,      ///< the machine of all nodes sleeps for `length_ms`
  slow,       ///< the engines of a node take `each_ms` for each message, for `length_ms`
  stuck,      ///< they handle nothing
  failing,    ///< they answer each request with an error
};
template <>
inline constexpr std::array<std::string_view, 16> words<fault_kind>{
    "loss",  "duplicate",  "replay",    "reorder", "clog",  "partition", "pause", "clock_jump",
    "crash", "disk_error", "byzantine", "faulty",  "sleep", "slow",      "stuck", "failing"};

constexpr bool hits_engines(fault_kind kind) noexcept {
  return kind >= fault_kind::slow && kind <= fault_kind::failing;
}

std::string_view name_of_fault(fault_kind kind) noexcept;
constexpr std::string_view to_string(fault_kind kind) noexcept {
  return std::is_constant_evaluated() ? words<fault_kind>[static_cast<std::size_t>(kind)] : name_of_fault(kind);
}

enum class partition_mode : std::uint8_t {
  symmetric,  ///< a random part of the nodes is cut off
  asymmetric, ///< the same in one direction
  flapping,   ///< the same, on and off
  one,        ///< one node is cut off
  majority,   ///< the largest possible minority is cut off
  bridge,     ///< two halves reach each other only through one node
  ring,       ///< each node reaches a majority, and no two nodes the same one
};
template <>
inline constexpr std::array<std::string_view, 7> words<partition_mode>{"symmetric", "asymmetric", "flapping", "one",
                                                                       "majority",  "bridge",     "ring"};

/// "last:leader" names the node whose engine has reported the event "leader" most recently.
inline constexpr std::string_view last_reporter_prefix = "last:";

enum class byzantine_behaviour : std::uint8_t {
  equivocate, ///< signs two versions of an advert or a message
  withhold,   ///< accepts everything, but neither acknowledges nor forwards it
  replay,     ///< repeats what it received or sent before
  forge,      ///< sends messages and adverts in the name of others, with invalid signatures
  flood,      ///< sends as much as its links take
  starve,     ///< refers to messages, nodes and versions that do not exist, to block the other nodes
  mislead,    ///< as a member, refers to events that do not exist, to silence their publishers
};
template <>
inline constexpr std::array<std::string_view, 7> words<byzantine_behaviour>{"equivocate", "withhold", "replay", "forge",
                                                                            "flood",      "starve",   "mislead"};

/// What a faulty replica does.
enum class misdeed_kind : std::uint8_t {
  twins,  ///< it runs twice, and the other nodes are split by the copy that they hear
  omit,   ///< it leaves messages out
  delay,  ///< it sends them later
  repeat, ///< it sends them again later
  change, ///< it changes one of their fields, or also sends them changed
  forget, ///< it restarts from an earlier state
};
template <>
inline constexpr std::array<std::string_view, 6> words<misdeed_kind>{"twins",  "omit",   "delay",
                                                                     "repeat", "change", "forget"};

/// How the lengths of the sessions of nodes are distributed under churn.
enum class session_distribution : std::uint8_t { exponential, weibull, pareto };
template <>
inline constexpr std::array<std::string_view, 3> words<session_distribution>{"exponential", "weibull", "pareto"};

/// One kind of fault. It occurs `per_minute` times at random, and at the exact times in `at_ms`.
struct fault_rule {
  fault_kind what = fault_kind::loss;
  std::string from = "*";          ///< affected nodes, or senders
  std::string to = "*";            ///< receivers, for loss, duplicate, replay, reorder and clog
  std::uint32_t permille = 0;      ///< share of messages: loss; duplicate, replay, reorder (at most 500)
  std::uint32_t per_minute = 0;    ///< occurrences over all nodes, for the other kinds
  std::vector<time_ms> at_ms = {}; ///< exact times of occurrences
  range length_ms{100, 3000};      ///< duration of an occurrence
  partition_mode mode = partition_mode::symmetric;
  byzantine_behaviour behaviour = byzantine_behaviour::withhold;
  std::uint32_t count = 1; ///< number of byzantine or faulty nodes
  period when = {};
  std::string on = {};  ///< an engine's event, which sets the fault off at its node with the chance `permille`
  range after_ms{0, 0}; ///< time from that event to the fault
  std::string protocol = {}, handler = {}; ///< a fault of messages hits only these; empty: any
  std::vector<misdeed_kind> ways = {};     ///< of faulty nodes; empty: all
  std::string round = {};                  ///< the field of messages that has the protocol's round
  std::uint32_t rounds = 12;               ///< misdeeds by rounds begin below this one
  std::string engine = {};                 ///< a fault of engines hits only the engine with this name; empty: all
  time_ms each_ms = 100;                   ///< how long a slow engine takes for a message
  bool stays = false;                      ///< faulty nodes go on misbehaving after the faults have ended
  time_ms late_ms = 0;                     ///< the longest delay of a message after an asynchrony
  time_ms session_ms = 60'000;             ///< how long a node runs between two crashes of churn, on average
  session_distribution distribution = session_distribution::exponential;
  std::uint32_t shape_permille = 0; ///< the shape of a Weibull or Pareto distribution

  /// Returns whether the events of engines decide where the fault happens, so that no schedule can have it.
  bool follows_events() const { return !on.empty() || from.starts_with(last_reporter_prefix); }
};

/// What must hold. See invariants.hpp, domain_invariants.hpp and event_invariants.hpp.
enum class invariant : std::uint8_t {
  causal_order,
  at_most_once,
  no_acknowledged_loss,
  one_outcome,
  authentic,
  adverts_monotonic,
  bounded,
  converges,
  members_agree,
  values_kept,
  no_false_proof,
  event_order,
  event_once,
  no_event_lost,
  few_copies,
  idle_answers,
};
template <>
inline constexpr std::array<std::string_view, 16> words<invariant>{
    "causal_order", "at_most_once",  "no_acknowledged_loss", "one_outcome", "authentic",      "adverts_monotonic",
    "bounded",      "converges",     "members_agree",        "values_kept", "no_false_proof", "event_order",
    "event_once",   "no_event_lost", "few_copies",           "idle_answers"};

/// Whether nodes use Ed25519 signatures or fast stand-ins. The protocols cannot tell the difference.
enum class signing_share : std::uint8_t {
  cheap, ///< always stand-ins
  some,  ///< Ed25519 for every eighth seed
  real,
};
template <>
inline constexpr std::array<std::string_view, 3> words<signing_share>{"cheap", "some", "real"};

/// The sizes of the nodes' tables, windows and queues.
enum class limit_sizes : std::uint8_t {
  usual,
  tiny, ///< a handful of entries, drawn from the seed for each node
};
template <>
inline constexpr std::array<std::string_view, 2> words<limit_sizes>{"usual", "tiny"};

/// How much of each node the simulator runs.
enum class fidelity_level : std::uint8_t {
  nodes,   ///< all of it
  engines, ///< only its engines and their handles
};
template <>
inline constexpr std::array<std::string_view, 2> words<fidelity_level>{"nodes", "engines"};

struct scenario {
  std::string name;
  std::vector<node_group> groups;
  std::vector<link_rule> links;
  std::vector<workload_rule> workload;
  std::vector<fault_rule> faults;
  std::optional<domain_rule> domain;
  std::vector<topic_rule> topics; ///< only with a domain
  std::vector<invariant> expect;  ///< empty: everything
  time_ms duration_ms = 20'000;   ///< of the phase with workload and faults
  time_ms converge_ms = 120'000;  ///< time after the faults within which everything must settle
  std::uint32_t contacts = 0;     ///< number of other nodes that each node knows at the start; 0: all
  bool strangers = false;         ///< a node admits only the peers that it has added, and not all nodes
  bool gossip = true;             ///< nodes pass on adverts of others; if not, they know their contacts only
  signing_share signatures = signing_share::some;
  std::optional<computing_costs> computing = {}; ///< none: computing takes no time
  time_ms crash_within_ms = 5000; ///< a crash waits at most this long for one of the next commits of its node
  std::uint32_t workers = 0;      ///< of each node; a slow or stuck engine occupies one; 0: as many as it needs
  limit_sizes limits = limit_sizes::usual;
  std::optional<site_matrix> sites = {};
  fidelity_level fidelity = fidelity_level::nodes;

  std::uint32_t node_count() const noexcept;
};

/// Returns what is wrong, with its place in the scenario: "faults[2].permille: expected 0..500". Empty if it is valid.
std::vector<std::string> problems_of(const scenario& s);

/// Returns a small scenario with a random choice of faults. `hanse sim soak` and the test matrix run it.
scenario random_scenario(std::uint64_t seed);

} // namespace hanse::sim
