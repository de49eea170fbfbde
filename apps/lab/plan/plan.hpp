// The schedule of a run: every message and every fault with its time, chosen by a scenario and a seed before the run
// starts. Because it is plain data, it can be shortened (shrink.hpp), saved and replayed.
#pragma once

#include "hanse/lab/scenario/scenario.hpp"

#include <algorithm>

namespace hanse::sim {

/// What happens to node a, or between a and b. `action_forms` says what the numbers x, y and z mean.
enum class action_kind : std::uint8_t {
  send,        ///< the engine of a sends a message to that of b
  loss,        ///< messages from a to b are lost; any_node stands for all nodes
  duplicate,   ///< messages from a to b arrive twice
  replay,      ///< messages from a to b arrive again up to z ms later
  reorder,     ///< messages from a to b are delayed by up to z ms, or with `flag` until the end
  clog,        ///< the path from a to b is blocked
  block,       ///< the path from a to b is blocked, and also back unless `flag`
  pause,       ///< a does nothing
  clock_jump,  ///< a restarts with a wrong clock
  crash,       ///< a crashes after x more commits or z more writes of its programs, and restarts
  disk_error,  ///< the next commit of a fails, and a restarts
  byzantine,   ///< a misbehaves
  enter,       ///< a joins the domain
  leave,       ///< a leaves the domain, and joins again y ms later unless y is 0
  put,         ///< a writes a register
  promote,     ///< a changes the level of b
  expel,       ///< a expels b
  publish,     ///< a publishes in a topic
  faulty,      ///< the engines of a commit the misdeed x; see misdeeds.hpp
  sleep,       ///< the clocks of all nodes jump ahead by x ms
  slow,        ///< the engines of a take x ms for each message
  stuck,       ///< the engines of a handle nothing
  failing,     ///< the engines of a answer each request with an error
  drop,        ///< the messages of a's engines that `aim` names are lost; a may be any_node
  delay,       ///< they are z ms late, or with `flag` wait until z ms after the end
  adversary,   ///< it drops, delays and crashes as it sees fit, or with `flag` only delays; see internal/adversary.hpp
  clock_drift, ///< the clocks of a gain x thousandths, or with `flag` lose them
  restore,     ///< a is backed up, and restarts from that backup at y
};
template <>
inline constexpr std::array<std::string_view, 28> words<action_kind>{
    "send",  "loss",       "duplicate", "replay",     "reorder",   "clog",        "block",
    "pause", "clock_jump", "crash",     "disk_error", "byzantine", "enter",       "leave",
    "put",   "promote",    "expel",     "publish",    "faulty",    "sleep",       "slow",
    "stuck", "failing",    "drop",      "delay",      "adversary", "clock_drift", "restore"};

/// The names of an action's values in schedules. An empty name means that the action has no such value.
struct action_form {
  bool has_target = false; ///< whether `b` names a node
  std::string_view x = {}, y = {}, z = {}, flag = {};
};
inline constexpr std::array<action_form, 28> action_forms{{
    {true, "bytes", "ttl_ms", "reply_permille", "reliable"},  // send
    {true, "permille", "until_ms"},                           // loss
    {true, "permille", "until_ms"},                           // duplicate
    {true, "permille", "until_ms", "late_ms"},                // replay
    {true, "permille", "until_ms", "late_ms", "held"},        // reorder
    {true, "", "until_ms"},                                   // clog
    {true, "", "until_ms", "", "one_way"},                    // block
    {false, "", "until_ms"},                                  // pause
    {false, "by_ms", "", "", "behind"},                       // clock_jump
    {false, "commits", "down_ms", "writes", "last_one_done"}, // crash
    {false, "", "down_ms"},                                   // disk_error
    {false, "behaviour"},                                     // byzantine
    {},                                                       // enter
    {false, "", "away_ms"},                                   // leave
    {false, "register"},                                      // put
    {true, "level"},                                          // promote
    {true},                                                   // expel
    {false, "topic", "bytes", "", "ordered"},                 // publish
    {false, "way", "until_ms", "late_ms", "some_handlers"},   // faulty
    {false, "by_ms"},                                         // sleep
    {false, "each_ms", "until_ms"},                           // slow
    {false, "", "until_ms"},                                  // stuck
    {false, "", "until_ms"},                                  // failing
    {false, "", "until_ms"},                                  // drop
    {false, "", "until_ms", "late_ms", "held"},               // delay
    {false, "", "until_ms", "", "lossless"},                  // adversary
    {false, "permille", "until_ms", "", "slow"},              // clock_drift
    {false, "", "until_ms"},                                  // restore
}};
constexpr const action_form& form_of(action_kind k) noexcept {
  return action_forms[static_cast<std::size_t>(k)];
}

inline constexpr std::uint32_t any_node = UINT32_MAX;
inline constexpr time_ms clock_jump_max_ms = 3600 * 1000;
inline constexpr std::uint64_t drift_max_permille = 500;
inline constexpr time_ms write_within_ms = 500; ///< a crash waits at most this long for the writes of a program

/// The handler by which `drop` and `delay` know the answer to a request.
inline constexpr const char* reply_handler = "reply";

/// The value of a field in a message.
struct field_value {
  std::string hex = {};   ///< its msgpack; empty: none
  std::string words = {}; ///< for people
  friend bool operator==(const field_value&, const field_value&) = default;
};

/// Demands that a field has `value`, or without one, that it is among `numbers`.
struct field_test {
  std::string field;
  range numbers = {};
  field_value value = {};
  friend bool operator==(const field_test&, const field_test&) = default;
};

/// Which messages a misdeed or an attack hits, and how.
struct misdeed_aim {
  /// The receivers, or all if it is empty. For twins, those on the side of the first copy. A node in neither list is on
  /// both sides, and a node in both lists is alone.
  std::vector<std::uint32_t> nodes = {}, with_twin = {};
  std::string round = {}; ///< the field that must be in `rounds`; empty: any message
  range rounds = {};
  std::uint64_t pick = 0;             ///< the seed that chooses the handlers and the changed field
  std::vector<field_test> where = {}; ///< the position of the messages, such as a height and a round
  std::string field = {};             ///< a change sets this field to `value`; empty: `pick` decides
  field_value value = {};
  bool stays = false;                  ///< it goes on after its end, where it no longer counts as a fault
  std::vector<std::string> usual = {}; ///< for an adversary: the handlers that a run without faults keeps using
  friend bool operator==(const misdeed_aim&, const misdeed_aim&) = default;
};

struct action {
  time_ms at = 0; ///< virtual, since the start
  action_kind what = action_kind::send;
  std::uint32_t a = 0, b = 0; ///< nodes, by index
  std::uint64_t x = 0, y = 0, z = 0;
  bool flag = false;
  std::string protocol = {}, handler = {}; ///< a fault of messages hits only these; empty: any
  misdeed_aim aim = {};
  std::string engine = {}; ///< a fault of engines hits only this one; empty: all
  friend bool operator==(const action&, const action&) = default;
};

/// Returns whether this is something that the nodes do. All other kinds are faults.
constexpr bool is_work(action_kind k) noexcept {
  return k == action_kind::send || (k >= action_kind::enter && k <= action_kind::publish);
}

constexpr bool hits_messages(action_kind k) noexcept {
  return k >= action_kind::loss && k <= action_kind::reorder;
}

constexpr bool hits_engines(action_kind k) noexcept {
  return k >= action_kind::slow && k <= action_kind::failing;
}

/// Returns whether processes cannot perform this kind of fault.
constexpr bool needs_simulator(action_kind k) noexcept {
  return k == action_kind::sleep || k == action_kind::adversary || k == action_kind::clock_drift ||
         k == action_kind::restore || hits_engines(k);
}

/// Returns whether a simulation with fidelity_level::engines can perform this kind of fault.
constexpr bool works_without_nodes(action_kind k) noexcept {
  using enum action_kind;
  return k == loss || k == reorder || k == clog || k == block || k == pause || k == clock_jump || k == crash ||
         k == clock_drift;
}

/// The name of the engine that shows whether a node still answers. No fault of engines hits it.
inline constexpr std::string_view spared_engine = "hanse-idle";

/// Returns whether the action hits messages between an engine and its router, where they have names and fields.
constexpr bool intercepts(action_kind k) noexcept {
  return k == action_kind::faulty || k == action_kind::drop || k == action_kind::delay;
}

/// Returns whether `a` of this action may be any_node.
constexpr bool may_hit_any_node(action_kind k) noexcept {
  return hits_messages(k) || k == action_kind::drop || k == action_kind::delay || k == action_kind::adversary;
}

/// Returns whether a file calls the action `drop`, `delay` or `set`.
inline bool is_attack(const action& a) noexcept {
  return a.what == action_kind::faulty ? !a.aim.field.empty() : intercepts(a.what);
}

/// Returns how long a fault with `down_ms` or `until_ms` lasts.
inline time_ms length_of(const action& a) noexcept {
  return a.what == action_kind::crash || a.what == action_kind::disk_error ? a.y : std::max(a.at, a.y) - a.at;
}

/// Returns how long a crash may wait for its commit or its write.
inline time_ms wait_of_crash(const action& a, time_ms crash_within_ms) noexcept {
  return a.z > 0 ? write_within_ms : crash_within_ms;
}

/// Returns whether texts and files name the `z` of this action. Most crashes wait for no write.
inline bool shows_z(const action& a) noexcept {
  return !form_of(a.what).z.empty() && (a.what != action_kind::crash || a.z > 0);
}

/// Returns how long after its end a `delay` still keeps messages waiting.
inline time_ms aftermath_of(const action& a) noexcept {
  return a.what == action_kind::delay && !a.aim.stays ? a.z : 0;
}

/// Returns whether two neighbours in a schedule are paths of the same partition.
inline bool are_one_fault(const action& a, const action& b) noexcept {
  return a.what == action_kind::block && b.what == a.what && a.at == b.at && a.y == b.y;
}

/// Returns the names that `x` is an index of: behaviours or topics. Empty if `x` is a number.
std::vector<std::string> names_of_x(action_kind k, const scenario& s);

/// Describes an action in one line: "1234 crash core3, commits 2, down_ms 800".
std::string describe(const action& a, const scenario& s);

/// Returns the name of node `index`, or of all nodes.
std::string node_name(const scenario& s, std::uint32_t index);
std::vector<std::string> node_names(const scenario& s);

/// Returns whether node `index` is in `group`. Every node is in "*". `group` may also name a single node.
bool in_group(const scenario& s, std::uint32_t index, std::string_view group);

/// Returns the nodes of `group`, ascending.
std::vector<std::uint32_t> nodes_of(const scenario& s, std::string_view group);

/// Returns the nodes that join the scenario's domain, ascending. The first `introducers` of them let others in.
std::vector<std::uint32_t> domain_nodes(const scenario& s);

/// Returns the nodes that node `index` knows at the start, ascending: all others, or `s.contacts` of them. One of these
/// is the next node, which connects all nodes in a ring; the rest are random.
std::vector<std::uint32_t> contacts_of(const scenario& s, std::uint64_t seed, std::uint32_t index);

/// Returns a schedule in groups that begin and end together: the paths of one partition, or any single other action.
std::vector<std::vector<action>> whole_faults(const std::vector<action>& schedule);

/// Returns everything that happens, ascending by time. A scenario and a seed give the same schedule on every platform.
/// Precondition: problems_of(s).empty().
std::vector<action> plan(const scenario& s, std::uint64_t seed);

} // namespace hanse::sim
