// Scenario files: nodes, a domain, topics, work, faults and steps, for the simulator and for real processes alike.
// docs/reference/scenarios.md describes them.
#pragma once

#include "hanse/lab/files/declared_figure.hpp"
#include "hanse/lab/files/plot_style.hpp"
#include "hanse/lab/plan/plan.hpp"
#include "hanse/lab/record/verdict.hpp"
#include "hanse/text/json/object_reader.hpp"

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <set>

namespace hanse::app {

using std::chrono::milliseconds;

inline constexpr std::size_t scenario_size_max = 64 << 20; ///< bytes; a file may contain a whole schedule
inline constexpr std::uint32_t processes_max = 256;        ///< nodes on one machine

/// Where a node listens unless the scenario says otherwise.
inline constexpr const char* loopback_listen = "tls://127.0.0.1:0";

struct scenario_node {
  std::string name;
  /// Complete, and relative to the node's own directory. The bare nodes of a group share theirs.
  std::shared_ptr<const nlohmann::json> config;
};

/// What a step did.
struct step_outcome {
  std::uint64_t count = 1;          ///< calls, files, drops, …
  std::string detail;               ///< a short description
  bool skipped = false;             ///< nothing was done; `detail` says why
  nlohmann::json figures = nullptr; ///< for programs
};

struct node_config;
struct step_work;
using step_result = judged<step_outcome>;
using step_action = std::function<step_result(step_work&)>;

struct scenario_step {
  std::string name; ///< for people and for `join`
  std::string kind; ///< as in the file
  std::size_t line = 0;
  milliseconds timeout{30'000};
  step_action run = {};                  ///< empty for `background` and `join`, which cluster_run performs
  std::vector<scenario_step> steps = {}; ///< of `background` and `parallel`
  bool repeat = false;                   ///< of `background`: repeats its steps until joined
  std::vector<std::string> names = {}; ///< of `join`: background steps, or empty for all; of `check_python`: its judge
  std::string path = {};               ///< in the file, such as "steps[2]"
};

/// Returns whether a step is of this kind, also inside a group.
inline bool has_step(const std::vector<scenario_step>& steps, std::string_view kind) {
  return std::ranges::any_of(steps, [&](const auto& step) { return step.kind == kind || has_step(step.steps, kind); });
}

/// Returns whether a step of this kind only sets things up.
bool is_set_up_step(const std::string& kind);

/// The network of the nodes: loopback, network namespaces, or namespaces only if they can be created.
enum class network_kind { loopback, namespaces, automatic };

/// What it means for a run if a durable engine on a correct node undoes a turn.
enum class undone_turn_rule : std::uint8_t {
  noted,    ///< the verdict has a note
  fail,     ///< the run fails if an exception was the reason
  expected, ///< nothing
};

/// Returns whether the reason for an undone turn is an exception of an engine in C++.
inline bool is_exception(std::string_view reason) {
  return reason.starts_with("engine_error: a handler threw") ||
         reason.starts_with("engine_error: the engine's constructor threw");
}

struct scenario_file {
  sim::scenario scenario;
  std::optional<std::uint64_t> seed = {};                ///< of the schedule and of all random choices
  std::optional<std::vector<sim::action>> schedule = {}; ///< replaces the one that follows from the seed

  std::vector<std::string> notes = {}; ///< what has no effect in this runner

  std::vector<std::string> sometimes = {}; ///< events that a search has to see in at least one seed
  undone_turn_rule undone_turns = undone_turn_rule::noted;
  bool engines_may_fail = false; ///< otherwise, a run fails if an engine on a correct node ends with an error
  bool attacks_may_miss = false; ///< otherwise, a run is inconclusive if an attack of `schedule` hits no message

  std::vector<sim::action> actions = {}; ///< what this run performs: `schedule`, or that of the seed
  network_kind network = network_kind::loopback;
  bool steps_begin_with_faults = false;
  bool programs_wait = false;    ///< a step starts them when the domains and topics are set up
  bool is_judged = false;        ///< a simulation performs work and judges it; processes have agents and steps for that
  bool is_plain = false;         ///< a simulation without steps, engines or plug-ins; its output is about the work
  bool shapes_links = false;     ///< a step or the start shapes them
  bool has_spikes = false;       ///< of latency, on some of those links
  bool stores_content = false;   ///< a step does
  bool runs_commands = false;    ///< a step does
  milliseconds timeout{300'000}; ///< for the whole run
  milliseconds ready_timeout{30'000};        ///< for a node to be ready
  std::vector<scenario_node> nodes = {};     ///< empty in a plain simulation without a `config`
  std::set<std::string> named_at_start = {}; ///< NODE or NODE/ENGINE, whose identity a configuration needs
  std::vector<scenario_step> steps = {};     ///< the file's own, and those that follow from the rules of `scenario`
  std::set<std::string> used_engines = {};   ///< the names of those that steps refer to
  std::set<std::string> late_nodes = {};     ///< they begin in a step `start_nodes`, and not with the others
  std::vector<declared_figure> figures = {};
  plot_style plot = {};
  bool has_bare_nodes = false;          ///< it is simulated with "fidelity": "engines"
  std::filesystem::path site_file = {}; ///< where the file of `sites` was found
  bool links_on_use = false; ///< simulated nodes share their adverts, and get a link for free when they first need it
};

/// Returns the problem of a run in which an engine has ended with an error.
std::string failed_engine_in_words(const std::string& node, const std::string& engine, const std::string& reason);

/// Returns whether the scenario has work, faults or a domain. Its nodes are then linked before its steps.
bool has_rules(const scenario_file& f);

/// Returns whether an engine is a program, and not part of its node.
bool runs_programs(const scenario_file& f);

/// Returns whether the run has faults, at planned times or after events.
bool has_faults(const scenario_file& f);

/// Who will run the scenario. Keys that this runner does not support are errors.
enum class scenario_runner { simulator, processes };

/// Values of the scenario's variables from the command line. They replace those in "set".
using scenario_variables = std::map<std::string, std::string>;

/// Gives a variable in the object "set" a value from the command line. A text stays a text, even if it looks like a
/// number.
void set_variable(nlohmann::json& variables, const std::string& name, const std::string& text);

/// `seed` and `fidelity` replace those of the file, and `nodes` the number of its nodes unless it is 0. Errors:
/// `bad_config` with everything that is wrong, one a line with file, line and key path; `bad_value` (fewer `nodes` than
/// groups), `not_found`, `too_long`, `io_error`.
expected<scenario_file> load_scenario(const std::filesystem::path& file, scenario_runner runner,
                                      const scenario_variables& variables = {}, std::optional<std::uint64_t> seed = {},
                                      std::uint32_t nodes = 0, const std::string& fidelity = {});
expected<scenario_file> parse_scenario(std::string_view text, const std::filesystem::path& file, scenario_runner runner,
                                       const scenario_variables& variables = {}, std::optional<std::uint64_t> seed = {},
                                       std::uint32_t nodes = 0, const std::string& fidelity = {});

/// Looks for every key of a scenario, so that object_reader::schema_of learns them.
void read_every_key(object_reader& in);

/// Returns a document that the simulator reads as an equal run.
nlohmann::ordered_json to_json(const scenario_file& file);

/// Returns the scenario with `nodes` nodes. Groups keep their proportions, with at least one node each.
/// Precondition: nodes >= s.groups.size().
sim::scenario with_nodes(sim::scenario s, std::uint32_t nodes);

/// Returns a node's configuration as text that can be parsed before the identities in it are known. `directory` is the
/// cluster's.
std::string provisional_config(nlohmann::json config, const std::filesystem::path& directory);

/// Returns the name of a setting that cannot be simulated, or null.
const char* setting_for_machines(const node_config& config);

/// Reads an object with any keys, which is empty if `key` is missing.
nlohmann::json read_object(object_reader& in, const std::string& key);

/// Reads the latency, loss and rate of a link.
sim_path read_path(object_reader& in);

/// Reads a whole number, or two of them as [least, most].
void read_range(object_reader& in, const char* key, sim::range& value);

/// Returns a text that is the same after variables are filled in.
std::string without_variables(std::string text);

/// Returns the value of variable `name` in the text at `path`, or nothing to leave it as it is.
using variable_lookup = std::function<std::optional<nlohmann::json>(const std::string& name, const std::string& path)>;

/// Replaces the variables in all texts of `value`. A text that is only "${name}" becomes the variable's value itself.
void fill_variables(nlohmann::json& value, const variable_lookup& look_up, const std::string& path = "");

/// Returns the value of a formula of `variables`, such as "3*f+1". Error: `bad_value`.
expected<nlohmann::json> computed_variable(const std::string& formula, const nlohmann::json& variables);

} // namespace hanse::app
