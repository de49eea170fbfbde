// How steps of a scenario are read and performed. Each kind of step is one function. It reads and checks the step's
// keys, and returns what to do when it is the step's turn. To add a kind, add it to the table at the end of its file.
#pragma once

#include "hanse/lab/cluster/cluster.hpp"

namespace hanse::app {

/// What a step works with.
struct step_work {
  cluster& nodes;
  step_scope& scope;
};

/// Performs a step that has a `run`, and counts what it checked. Throws nothing. If a node's answer has an unexpected
/// form, the step fails. The place of a failure begins with the step.
step_result perform(const scenario_step& step, step_work& work);

/// The names that steps may use, to check them while they are read.
struct scenario_names {
  const sim::scenario* scenario = nullptr; ///< has the groups of nodes
  std::vector<std::string> nodes;
  std::vector<std::string> engines;                                ///< on any node
  std::set<std::string> used_engines;                              ///< those that a step has referred to
  std::set<std::string> late_nodes;                                ///< those that a step starts for the first time
  std::vector<std::string> backgrounds, domains, topics, contents; ///< made by an earlier step
  std::optional<milliseconds> schedule_timeout;                    ///< if the work and the faults run beside the steps
  milliseconds clock_ahead{0};                                     ///< the most that a fault may put a clock ahead
  network_kind network = network_kind::loopback;
  bool shapes_links = false, has_spikes = false, runs_commands = false;
  bool has_latencies = false; ///< by `links`, regions or sites
  bool is_simulated = false;
  std::optional<std::string> given_file;     ///< the variable "file", if the command line sets it
  std::set<std::string> notes;               ///< what the steps say without effect
  std::vector<std::string> called_protocols; ///< by an earlier step
  /// The calls of these protocols are kept for a check. Earlier steps share the set, to see what later ones add.
  std::shared_ptr<std::set<std::string>> checked_protocols = std::make_shared<std::set<std::string>>();
};

/// Among the `checked_protocols`, it says that a judge reads the calls of all protocols.
inline constexpr const char* judged_in_python = "*";

/// Returns the factor by which default time limits grow in a cluster of this size.
constexpr std::uint64_t patience_for(std::size_t nodes) {
  return 1 + nodes / 25;
}

/// Steps work with this many nodes at once. More: an introducer has more handshakes under way, of which it allows 64.
inline constexpr std::size_t nodes_at_once = 16;

/// An engine or node of the cluster or, where a step names a domain, any member of the domain.
struct step_receiver {
  endpoint to;
  std::string domain;
  bool is_fixed = true; ///< false: `choose` finds the node for each call

  std::string text() const { return domain.empty() ? to.text() : "domain " + domain; }
  expected<step_receiver> choose(const endpoint& caller, step_work& w) const;
  expected<std::string> identity(step_work& w) const;
};

/// Reads the keys of one step. Names of nodes, engines and so on must be known.
struct step_reader {
  object_reader& in;
  scenario_names& names;
  scenario_step& step;

  /// Returns the name at `key`, which must be one of `known`.
  std::string named(const std::string& key, const char* what, const std::vector<std::string>& known);
  std::string node(const std::string& key = "node") { return named(key, "node", names.nodes); }
  std::string domain() { return named("domain", "domain", names.domains); }
  std::string topic() { return named("topic", "topic", names.topics); }

  /// Reads "nodes", and "node" for a single one. A group stands for its nodes. With `may_follow_events`, a name may be
  /// "last:EVENT", for cluster::choose.
  std::vector<std::string> nodes(bool may_follow_events = false);
  std::vector<std::string> required_nodes(bool may_follow_events = false);

  endpoint place(const std::string& key);               ///< NODE or NODE/ENGINE
  endpoint place_to_choose(const std::string& key);     ///< the same; NODE may be a group or "last:EVENT"
  endpoint engine(const std::string& key);              ///< NODE/ENGINE
  std::vector<endpoint> places(const std::string& key); ///< a group stands for its nodes; allows "last:EVENT"
  step_receiver receiver();                             ///< "to" or "domain"

  /// Reads "length_ms" of a fault that ends by itself, and gives the step this time. 0: the key is missing.
  milliseconds length();

  /// Reads "within_ms" of a check of progress, and adds the time by which a corrected clock delays durable timers.
  milliseconds within(const char* meaning);

  std::uint32_t count() { return in.count("count", 1, 10'000'000, 1); }

  /// Adds a problem at `key` unless `name` is empty or one of `known`. `what` is the kind of name, such as "node".
  void check(const std::string& key, const char* what, const std::vector<std::string>& known, const std::string& name);

  /// Adds a problem at `key` unless `code` is empty or the name of an error.
  void check_code(const std::string& key, const std::string& code);

private:
  void use_engine(const std::string& key, const std::string& name);

  /// Returns the nodes that a name stands for, after it has checked the name.
  std::vector<std::string> expand(const std::string& key, const std::string& name, bool may_follow_events);
};

scenario_step read_step(object_reader& in, scenario_names& names);

/// Adds the steps that follow from the domain, the work, the faults and the schedule of a scenario, and among them
/// those that `read_own_steps` returns.
void add_rule_steps(object_reader& in, scenario_file& f, scenario_names& names,
                    const std::function<std::vector<scenario_step>()>& read_own_steps);

/// Puts a step that links all nodes before the others, if engines have peers and no step links their nodes.
void link_peers(object_reader& in, scenario_file& f, const scenario_names& names);

/// If the first steps set up a domain, lets the programs start after them, as they would at a real site.
void start_programs_after_set_up(scenario_file& f);

/// Returns the step that links each node to its `contacts`.
scenario_step link_contacts(const scenario_file& f);

/// Returns the step that offers the domain and the topics of a simulation to the other steps. `members` enter in it.
scenario_step offer_domain(const sim::scenario& s, std::vector<std::uint32_t> members);
void offer_topic(const sim::scenario& s, const sim::topic_rule& topic, const identity& id, step_work& w);

/// Returns the step that performs the work and the faults of `f`.
scenario_step schedule_step(const scenario_file& f);

// The work of processes shares these with the steps.

/// Lets a node join a domain again. It tries until the node has finished leaving.
expected<unit> rejoin_domain(const std::string& domain, const std::string& node, step_work& w);

/// These return when the node has written the change.
expected<unit> leave_domain(const cluster_domain& domain, const std::string& node, step_work& w);
expected<unit> expel_member(const cluster_domain& domain, const std::string& node, const std::string& member,
                            step_work& w);
expected<unit> promote_member(const cluster_domain& domain, const std::string& node, const std::string& member,
                              std::uint32_t level, step_work& w);

/// Publishes an event that `topic_check` expects at all subscribers.
expected<unit> publish_checked(const std::string& topic, const std::string& node, std::size_t bytes, step_work& w);

/// Waits for a fixed time. Errors: `cancelled`, `timed_out`.
expected<unit> wait_for(milliseconds duration, step_work& w);

/// Applies cluster::choose to each name.
expected<std::vector<std::string>> choose_nodes(std::vector<std::string> names, step_work& w);

/// Reads the nodes of a step, and returns what calls `act` for each of them.
step_action at_nodes(step_reader& r, std::function<expected<unit>(const std::string& node, step_work&)> act);

/// Returns whether the engines of a node are Byzantine in this run, so that checks must leave it out.
inline bool is_faulty(const std::string& node, step_work& w) {
  return w.nodes.faulty_nodes.contains(node);
}

/// Reads a step `check_progress` that has an "event".
step_action check_event_progress(step_reader& r);

struct step_kind {
  step_action (*read)(step_reader&) = nullptr;
  const char* description = ""; ///< for editors, through the schema
  const char* checks = nullptr; ///< the name under which a report counts what the step has checked, if it does
};
using step_kinds = std::map<std::string, step_kind>;

/// Returns the kinds of all files. Each file NAME_steps.cpp defines `step_kinds NAME_steps()`.
const step_kinds& all_step_kinds();

/// Returns `value` on one line, short enough for a message.
std::string compact(const nlohmann::json& value);

/// Sends a message from a node or one of its engines, waits for the reply, and returns it. The body and the reply are
/// spelt as in text/json/body_text.hpp.
control_result call(step_work& w, const endpoint& from, const std::string& to, const std::string& protocol,
                    const nlohmann::json& body, bool reliable = false, bool any_security = false, bool hedged = false);

/// Calls `look` until it returns an empty text. Other texts say what is missing. The last one becomes the error.
expected<unit> wait_until(step_work& w, const std::function<expected<std::string>()>& look);

} // namespace hanse::app
