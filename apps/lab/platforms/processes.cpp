#include "hanse/lab/platforms/processes.hpp"

#include "hanse/control/control_backend.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/lab/platforms/agent_files.hpp"
#include "hanse/lab/platforms/judged_log.hpp"
#include "hanse/lab/platforms/process_guard.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <csignal>
#include <iterator>
#include <set>

// How a run with processes differs from a simulation:
//
// - Invariants are checked after the work and after the last step, from each node's file `NODE.testimony`.
// - A fault may hit a node while it shuts down. A simulation treats such a node as down.
// - All members enter a domain before the work begins, and a liar has entered before it lies. The work comes from
//   outside, and may fail under faults. `domain_check` and `topic_check` judge it.
// - Faults of messages begin and end up to 100 ms late. Faults of disks act just before the real commit.
// - A twin crashes with its node, and a program has no twin.
// - A link's rate limits only what arrives.
// - A node gets another port at each start, and the runner tells its peers.
// - Engine events are read from the logs. On several hosts and after a `clock_jump`, the nodes' own clocks decide which
//   of them is the last.
// - A step `run` may set a disk back, so `adverts_monotonic` and `no_false_proof` then count only if `expect` names
//   them.

namespace hanse::app {

namespace fs = std::filesystem;
using nlohmann::json;

namespace {

constexpr std::chrono::seconds exit_grace{1};       // for a process to end after it has closed its output
constexpr std::chrono::seconds stop_grace{5};       // for a process that should have ended already
constexpr std::chrono::seconds node_stop_max{60};   // well above a node's wait for a paused or dead peer
constexpr std::chrono::seconds fault_answer_max{2}; // longer: a node that is being paused delays a fault
constexpr std::size_t ready_line_max = 1 << 16;

/// Runs the arguments after $2 in the directory $1, or in $2 on a host that lacks $1. All output goes to the log.
constexpr const char* engine_script = R"(cd "$1" 2>/dev/null || cd "$2"; shift 2; exec "$@" >&2)";

constexpr link_capabilities powers_of_nodes{.shapes = true, .cuts = true, .spikes = true};

} // namespace

local_processes::local_processes(const scenario_file& plan, fs::path program, fs::path directory, bool keep,
                                 bool allows_incomplete)
    : plan_(plan), program_(std::move(program)), directory_(std::move(directory)), keep_(keep),
      allows_incomplete_(allows_incomplete) {
  for (const auto& n : plan.nodes) nodes_.try_emplace(n.name);
  has_agents = true;
}

void local_processes::record_to(run_journal* journal) {
  journal_ = journal;
  if (!journal) return;
  for (const auto& [name, n] : nodes_) journal->watch(name, directory_ / name / "node.log");
}

/// Returns why the network cannot shape links, or an empty text.
expected<std::string> local_processes::make_network() {
  if (plan_.network == network_kind::loopback) return std::string{};
  auto made = cluster_network::make(plan_, keep_);
  if (!made && plan_.network == network_kind::automatic)
    return "no network namespaces can be made: " + made.error().detail;
  if (!made)
    return error{made.error().code, "the scenario's network namespaces cannot be made: " + made.error().detail +
                                        R"(; with "network": "auto" the nodes shape and cut their links themselves)"};
  namespaces_ = *std::move(made);
  network.kind = "namespaces";
  network.links = namespaces_->links();
  return namespaces_->unshaped_because();
}

/// Returns what prevents it, or an empty text.
expected<std::string> local_processes::let_nodes_shape_links() {
  HANSE_TRY(const auto first, read_orders(directory_ / plan_.nodes.front().name));
  if (auto obstacle = obstacle_to_shaping(plan_, first.identities); !obstacle.empty()) return obstacle;
  for (const auto& n : plan_.nodes) {
    HANSE_TRY(auto orders, read_orders(directory_ / n.name));
    orders.shapes_links = true;
    HANSE_CHECK(write_orders(directory_ / n.name, orders));
  }
  links_ = std::make_unique<link_plan>(plan_.scenario, first.identities);
  network.links = "in-node";
  return std::string{};
}

expected<unit> local_processes::choose_links(const std::string& lack) {
  const bool network_shapes = namespaces_ && lack.empty();
  left_out = left_out_by_processes(plan_, {network_shapes, namespaces_ != nullptr});
  const auto left_by_nodes = left_out_by_processes(plan_, powers_of_nodes);
  const bool needs_nodes = plan_.network == network_kind::automatic && left_by_nodes != left_out;
  HANSE_TRY(const auto obstacle, needs_nodes ? let_nodes_shape_links() : std::string{});
  if (!obstacle.empty() && !network_shapes) network.note = "links are not shaped: " + lack + "; " + obstacle;
  if (links_) left_out = left_by_nodes;
  if (!left_out.empty() && !allows_incomplete_)
    return error{errc::bad_config, "these processes cannot apply " + joined(left_out, " or ") +
                                       (obstacle.empty() ? "" : ", because " + obstacle) +
                                       "; use the simulator, or pass --allow-incomplete to run the rest"};
  return network_shapes && plan_.shapes_links && !links_ ? namespaces_->shape_links(plan_.scenario) : ok();
}

expected<unit> local_processes::prepare(node_configs configs, step_scope&) {
  HANSE_TRY(const auto lack, make_network());
  HANSE_CHECK(choose_links(lack));
  for (auto& [name, config] : configs)
    HANSE_CHECK(write_config(name, std::move(config), namespaces_ ? namespaces_->address_of(name) : ""));
  return ok();
}

expected<unit> local_processes::write_config(const std::string& name, json config, const std::string& address) const {
  if (!address.empty() && config["listen"] == json::array({loopback_listen}))
    config["listen"] = json::array({"tls://" + address + ":0"});
  remove_hiding_log_settings(config);
  config["control_socket"] = control_socket_of(directory_, name).string();
  return write_new_file(directory_ / name / "config.json", to_line(translated(std::move(config), name), 2) + "\n");
}

fs::path local_processes::socket_of(const std::string& name) const {
  return control_socket_of(directory_, name);
}

process_spec local_processes::node_command(const std::string& name, const std::string& option) const {
  process_spec spec{
      {program_.string(), "node", "run", "--json", "--agent", (directory_ / name / "config.json").string()}, {}, {}};
  if (!option.empty()) spec.arguments.push_back(option);
  return spec;
}

process_spec local_processes::program_command(const std::string&, const std::vector<std::string>& words) const {
  if (keep_) return {words, {}, {}}; // a guard would end the program with the runner
  process_spec spec{{program_.string(), "cluster", "guard", shell_command_of(words)}, {}, {}};
  spec.signals_by_input = true;
  spec.die_with_parent = false; // it must live to see its input end
  return spec;
}

expected<child_process> local_processes::launch(const std::string& name, process_spec spec) {
  spec.log = directory_ / name / "node.log";
  if (keep_) spec.die_with_parent = false;
  if (namespaces_) spec.network = namespaces_->network_of(name);
  return start_process(std::move(spec));
}

/// Returns `how` a process has ended that no step has ended. Remembers it if the machine has killed the process.
error local_processes::note_end(const child_process& process, error how) {
  if (!process.was_killed()) return how;
  how.detail += ", so the machine has killed it; check its limits of memory and time, and repeat the command";
  const std::lock_guard lock{killed_mutex_};
  if (!killed_) killed_ = how;
  return how;
}

control_result local_processes::start(const std::string& name, const std::vector<program_launch>& programs,
                                      step_scope& scope) {
  auto& n = nodes_.at(name);
  {
    std::lock_guard lock{n.mutex};
    auto spec = node_command(name, n.clock_ahead_ms == 0 ? "" : "--clock-ahead=" + std::to_string(n.clock_ahead_ms));
    spec.directory = directory_ / name; // files that an engine writes without a path stay there
    HANSE_TRY(auto process, launch(name, std::move(spec)));
    n.process.emplace(std::move(process));
    n.programs.clear(); // of a node that ended by itself
    n.wanted = true;
    n.is_ready = false;
    n.paused = false;
    n.disk = disk_state::good;
    ++n.starts;
  }
  HANSE_TRY(auto ready, read_ready_line(name, scope));
  {
    std::lock_guard lock{cut_mutex_};
    identities_[name] = ready.at("identity");
  }
  tell_cut(name);
  {
    std::lock_guard lock{n.mutex};
    n.is_ready = true;
  }
  if (links_) HANSE_CHECK(tell_links(links_->identify(name, ready.at("identity"))));
  HANSE_CHECK(tell_commit_time(name));
  HANSE_CHECK(start_programs(name, programs, scope));
  return ready;
}

expected<unit> local_processes::start_programs(const std::string& name, const std::vector<program_launch>& programs,
                                               step_scope& scope) {
  for (const auto& program : programs) HANSE_CHECK(start_program(name, program, scope));
  return ok();
}

control_result local_processes::read_ready_line(const std::string& name, step_scope& scope) {
  auto& n = nodes_.at(name);
  unique_fd output;
  {
    std::lock_guard lock{n.mutex};
    output = n.process->take_output();
  }
  auto deadline = std::min(scope.deadline, steady_now() + plan_.ready_timeout);
  line_channel channel{std::move(output), ready_line_max, &scope.abort};
  auto line = channel.read_line(deadline);
  for (; line; line = channel.read_line(deadline)) { // login scripts and plug-ins may print other lines
    const auto ready = parse_json(*line);
    if (ready && ready->is_object() && ready->value("identity", json{}).is_string() &&
        ready->value("ticket", json{}).is_string())
      return *ready;
  }
  if (line.error() != errc::link_closed) return error{line.error().code, name + " is not ready"};
  std::lock_guard lock{n.mutex};
  const auto ended = n.process->ended(steady_now() + exit_grace);
  const error how{errc::unreachable,
                  name + " " + (ended ? n.process->how_it_ended() : "closed its output") + " before it was ready"};
  return std::exchange(n.wanted, false) ? note_end(*n.process, how) : how;
}

/// Starts a program beside its node, and waits until the node has its engine.
expected<unit> local_processes::start_program(const std::string& name, const program_launch& program,
                                              step_scope& scope) {
  const auto subject = "the program of " + name + "/" + program.engine;
  std::error_code unknown; // then the program runs in the node's directory
  const auto here = fs::current_path(unknown);
  std::vector<std::string> words{"env"};
  const auto add = [&words](const std::vector<std::string>& more) {
    words.insert(words.end(), more.begin(), more.end());
  };
  add(program.environment);
  add({"sh", "-c", engine_script, "sh", unknown ? directory_ / name : folder_at(name, here), directory_ / name});
  if (!program.maelstrom.empty()) {
    add(own_program());
    add({"cluster", "maelstrom", program.maelstrom, "--"});
  }
  add(program.command);
  HANSE_TRY(auto process, launch(name, program_command(name, words)));

  step_scope starting{std::min(scope.deadline, steady_now() + plan_.ready_timeout), scope.abort};
  const auto is_its_engine = [&](const listed_engine& engine) { return engine.local && engine.name == program.engine; };
  while (true) {
    if (process.ended())
      return note_end(process, {errc::engine_down, subject + " " + process.how_it_ended() + " before it was ready"});
    const auto timeout = std::min(scope.left(), plan_.ready_timeout);
    HANSE_TRY(const auto known,
              reply_of<engines_request>(ask(name, request_message(engines_request{}), timeout, -1, scope)));
    if (std::ranges::any_of(known.engines, is_its_engine)) break;
    if (const auto waited = starting.pause(); !waited)
      return error{waited.code(), subject + " hosts no engine called \"" + program.engine + "\""};
  }
  auto& n = nodes_.at(name);
  std::lock_guard lock{n.mutex};
  n.programs.emplace(program.engine, std::move(process));
  return ok();
}

expected<unit> local_processes::end(const std::string& name, int signal, step_scope& scope) {
  auto& n = nodes_.at(name);
  bool may_fail = signal != SIGTERM;
  {
    std::lock_guard lock{n.mutex};
    if (!n.process) return error{errc::not_found, name + " is not running"};
    if (signal != 0 && n.disk == disk_state::good && n.process->ended() && std::exchange(n.wanted, false))
      return note_end(*n.process, {errc::unreachable, name + " " + n.process->how_it_ended() + " by itself"});
    may_fail = !std::exchange(n.wanted, false) || may_fail; // it may be ending by itself already
    n.process->signal(SIGCONT);                             // a paused process must resume to end
    if (signal == SIGKILL) journal_->may_have_lost_events(name);
    if (signal != 0) {
      n.process->signal(signal);
      n.programs.clear();
    }
  }
  while (true) {
    {
      std::lock_guard lock{n.mutex};
      if (n.process->ended(steady_now() + step_poll_interval)) break;
    }
    if (scope.abort.is_set()) return errc::cancelled;
    if (steady_now() >= scope.deadline)
      return error{errc::timed_out, name + " did not end" +
                                        (signal == SIGKILL   ? " after SIGKILL"
                                         : signal == SIGTERM ? " after SIGTERM"
                                                             : "")};
  }
  std::lock_guard lock{n.mutex};
  // A scenario may stop a node whose peers it has cut off. Its checks say whether a loss matters.
  if (may_fail || n.process->succeeded() || n.process->has_exited_with(exit_lost_messages)) return ok();
  return error{errc::internal, name + " " + n.process->how_it_ended() + " when it was stopped"};
}

void local_processes::pause(const std::string& name, bool paused) {
  auto& n = nodes_.at(name);
  {
    std::lock_guard lock{n.mutex};
    n.paused = paused;
    n.process->signal(paused ? SIGSTOP : SIGCONT);
    for (const auto& [engine, program] : n.programs) program.signal(paused ? SIGSTOP : SIGCONT);
  }
  tell_cut(name);
  (void)tell_commit_time(name); // a node that refuses this does so at each start, too
  const auto told = links_ ? tell_links(name) : ok();
  std::lock_guard lock{n.mutex};
  if (!told) n.untold = told.error();
}

control_result local_processes::ask(const std::string& name, json request, milliseconds timeout, int file,
                                    step_scope& scope) {
  return ask_node(socket_of(name), request, timeout, &scope.abort, file);
}

node_state local_processes::state_of(const std::string& name) {
  auto& n = nodes_.at(name);
  std::lock_guard lock{n.mutex};
  return {n.process ? n.process->pid() : 0, n.starts, n.process && !n.process->ended(), n.paused};
}

expected<unit> local_processes::shape(const std::string& name, const sim_path& path) {
  return links_ ? tell_links(links_->shape(name, path)) : namespaces_->shape(name, path);
}

expected<unit> local_processes::undo_shapes() {
  const bool are_shaped = !links_ && namespaces_ && plan_.shapes_links && namespaces_->unshaped_because().empty();
  for (const auto& [name, n] : nodes_) {
    if (n.commit_ms) HANSE_CHECK(set_commit_time(name, 0));
    if (are_shaped) HANSE_CHECK(shape(name, {0, 0}));
  }
  if (links_) return tell_links(links_->undo_shapes());
  return are_shaped ? namespaces_->shape_links(plan_.scenario) : ok();
}

/// Tells all nodes at once, so that a partition begins everywhere at nearly the same time.
expected<unit> local_processes::tell_links(const link_plan::node_set& names) {
  const std::vector<std::string> all{names.begin(), names.end()};
  std::vector<expected<unit>> results(all.size(), ok());
  run_tasks(all.size(), [&](std::size_t i) { results[i] = tell_links(all[i]); });
  for (const auto& result : results) HANSE_CHECK(result);
  return ok();
}

/// A node that is down or paused is told when it runs again.
expected<unit> local_processes::tell_links(const std::string& name) {
  auto& n = nodes_.at(name);
  const auto deadline = steady_now() + plan_.ready_timeout;
  for (auto told = ok();; std::this_thread::sleep_for(step_poll_interval)) {
    {
      std::lock_guard lock{n.mutex};
      if (!n.wanted || !n.is_ready || n.paused || n.process->ended()) return ok();
    }
    if (steady_now() >= deadline && !told) return told;
    const auto answer = ask_node(socket_of(name), links_->request_for(name), fault_answer_max);
    if (answer) return ok();
    told = error{answer.code(), name + " has not shaped its links: " + answer.error().detail};
  }
}

/// TCP would deliver everything afterwards, so the senders drop their unreliable messages. They begin before the
/// network blocks a path, and stop after it has opened the path.
expected<unit> local_processes::block(const std::vector<sim::blockage>& partitions) {
  node_paths paths, losing;
  for (const auto& [from, sender] : nodes_)
    for (const auto& [to, receiver] : nodes_)
      for (const auto& partition : partitions) {
        if (!partition.paths->contains(from, to)) continue;
        paths.emplace(from, to);
        if (partition.loses_messages) losing.emplace(from, to);
      }
  auto both = losing; // only this function changes `losing_`, and one caller at a time
  both.insert(losing_.begin(), losing_.end());
  cut(std::move(both));
  if (namespaces_) HANSE_CHECK(namespaces_->block(paths));
  if (links_) HANSE_CHECK(tell_links(links_->block(paths)));
  cut(losing);
  return ok();
}

void local_processes::cut(node_paths losing) {
  node_paths changed;
  {
    std::lock_guard lock{cut_mutex_};
    std::ranges::set_symmetric_difference(losing_, losing, std::inserter(changed, changed.end()));
    losing_ = std::move(losing);
    if (!changed.empty()) ++cuts_;
  }
  std::set<std::string> senders;
  for (const auto& [from, to] : changed) senders.insert(from);
  for (const auto& name : senders) tell_cut(name);
}

/// Tells a node which others it cannot reach. A node that is down or paused is told when it runs again.
void local_processes::tell_cut(const std::string& name) {
  if (const auto now = state_of(name); !now.running || now.paused) return;
  inject_request request{.kind = "partition"};
  {
    std::lock_guard lock{cut_mutex_};
    if (cuts_ == 0) return;
    request.version = cuts_;
    for (const auto& [from, to] : losing_)
      if (from == name) request.targets.push_back(identities_[to]);
  }
  const auto told = ask_node(socket_of(name), request, fault_answer_max);
  if (!told && told.code() == errc::permission_denied) only_delays_ = true;
}

expected<unit> local_processes::set_commit_time(const std::string& name, time_ms ms) {
  {
    auto& n = nodes_.at(name);
    std::lock_guard lock{n.mutex};
    n.commit_ms = ms;
  }
  return tell_commit_time(name);
}

/// A node that is down or paused is told when it runs again.
expected<unit> local_processes::tell_commit_time(const std::string& name) {
  auto& n = nodes_.at(name);
  std::unique_lock lock{n.mutex};
  if (!n.commit_ms || !n.wanted || n.paused) return ok();
  const auto incarnation = n.starts;
  const inject_request request{.kind = "disk", .commit_ms = n.commit_ms};
  lock.unlock();
  const auto told = ask_node(socket_of(name), request, fault_answer_max);
  lock.lock();
  const bool was_interrupted = !n.wanted || n.paused || n.starts != incarnation || n.disk != disk_state::good;
  if (told || was_interrupted) return ok();
  return error{told.code(), name + " has not slowed its commits: " + told.error().detail};
}

void local_processes::set_clock(const std::string& name, std::int64_t ahead_ms) {
  auto& n = nodes_.at(name);
  std::lock_guard lock{n.mutex};
  n.clock_ahead_ms = ahead_ms;
}

/// Asks again and again, because the node may be starting or paused. Of several faults that wait, only one takes
/// effect.
expected<bool> local_processes::fail_commit(const std::string& name, steady_time until, step_scope& scope) {
  auto& n = nodes_.at(name);
  const auto incarnation = state_of(name).starts;
  bool has_failed = false, is_mine = false, is_withdrawn = false;
  while (true) {
    {
      std::lock_guard lock{n.mutex};
      if (!n.wanted || n.starts != incarnation) return is_mine; // something else has ended the node
      const bool has_ended = n.disk != disk_state::good && n.process->ended();
      if ((has_failed || has_ended) && std::exchange(n.disk, disk_state::failed) != disk_state::failed) is_mine = true;
      if (n.disk != disk_state::failed) n.disk = is_withdrawn ? disk_state::good : disk_state::failing;
      if (n.disk != disk_state::failing && !is_mine) return false;
      if (has_ended) return std::exchange(n.wanted, false);
    }
    if (!is_mine) {
      const inject_request request{.kind = "disk", .fails = steady_now() < until};
      const auto answer = ask_node(socket_of(name), request, fault_answer_max, &scope.abort);
      if (!answer && answer.code() == errc::permission_denied) return answer.error();
      has_failed = answer && answer->has_failed == true;
      is_withdrawn = answer && request.fails == false;
    }
    HANSE_CHECK(scope.pause());
  }
}

judged<unit> local_processes::check_alive(milliseconds grace, step_scope& scope) {
  const auto deadline = steady_now() + grace;
  auto alive = find_ended_process(scope);
  while (alive && steady_now() < deadline) {
    std::this_thread::sleep_for(step_poll_interval);
    alive = find_ended_process(scope);
  }
  const std::lock_guard lock{killed_mutex_};
  if (killed_) return could_not_run(*killed_);
  return alive;
}

expected<unit> local_processes::find_ended_process(step_scope& scope) {
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    if (n.untold) return *n.untold;
    if (!n.wanted || n.disk != disk_state::good) continue;
    if (n.process->ended()) {
      n.wanted = false;
      return note_end(*n.process, {errc::unreachable, name + " " + n.process->how_it_ended() + " by itself"});
    }
    for (auto& [engine, program] : n.programs) {
      if (!program.ended() || (plan_.engines_may_fail && !program.was_killed())) continue;
      scope.involve(name);
      return note_end(program, {errc::engine_down,
                                "the program of " + name + "/" + engine + " " + program.how_it_ended() + " by itself"});
    }
  }
  return ok();
}

void local_processes::stop_all() {
  std::set<std::string> running; // the others have had their time in a step
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    if (std::exchange(n.wanted, false)) running.insert(name);
    for (const auto& [engine, program] : n.programs) program.signal(SIGKILL);
  }
  auto deadline = steady_now() + stop_grace;
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    for (auto& [engine, program] : n.programs) program.kill_at(deadline);
    n.programs.clear();
    if (!n.process || n.process->ended()) continue;
    n.process->signal(SIGTERM);
    n.process->signal(SIGCONT); // a paused process must resume to end
  }
  const auto told = steady_now();
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    deadline = told + (running.contains(name) ? node_stop_max : stop_grace);
    if (n.process && !n.process->ended(deadline)) n.process->signal(SIGKILL);
  }
  deadline = steady_now() + exit_grace; // an ssh that hangs passes no signal on
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    if (n.process) n.process->kill_at(deadline);
  }
  namespaces_.reset();
  if (only_delays_.exchange(false))
    network.note += std::string{network.note.empty() ? "" : "; "} +
                    "a partition only delays the messages of a node with \"testing\": false";
}

void local_processes::keep_running() {
  for (auto& [name, n] : nodes_) {
    std::lock_guard lock{n.mutex};
    n.wanted = false;
    if (n.process) n.process->release();
    for (auto& [engine, program] : n.programs) program.release();
  }
  if (namespaces_) network.removal = namespaces_->keep();
}

remote_processes::remote_processes(const scenario_file& plan, fs::path program, fs::path directory, host_options hosts,
                                   bool allows_incomplete)
    : local_processes(plan, std::move(program), std::move(directory), false, allows_incomplete),
      options_(std::move(hosts)) {}

expected<unit> remote_processes::prepare(node_configs configs, step_scope& scope) {
  if (plan_.network == network_kind::namespaces)
    return error{
        errc::bad_config,
        R"(hosts have their own network; with "network": "auto" the nodes shape and cut their links themselves)"};
  network.kind = "hosts";
  HANSE_CHECK(choose_links("hosts have their own network"));
  HANSE_TRY(auto used, find_used_files(plan_, options_.copies));
  HANSE_TRY(hosts_, remote_hosts::connect(options_, sim::node_names(plan_.scenario), std::move(used), directory_,
                                          starter_, scope.limit()));
  for (auto& [name, config] : configs) HANSE_CHECK(write_config(name, std::move(config), hosts_->address_of(name)));
  HANSE_CHECK(hosts_->copy_cluster(program_, scope.limit()));
  return hosts_->forward_sockets(starter_, scope.limit());
}

control_result remote_processes::ask(const std::string& name, json request, milliseconds timeout, int file,
                                     step_scope& scope) {
  if (file >= 0) return hosts_->ask(name, request, file, scope.limit());
  if (request.contains("parameters")) request["parameters"] = translated(request["parameters"], name);
  return local_processes::ask(name, std::move(request), timeout, file, scope);
}

/// The sessions of nodes also end if their host is lost, so the hosts are asked before a node is blamed.
judged<unit> remote_processes::check_alive(milliseconds grace, step_scope& scope) {
  auto alive = local_processes::check_alive(grace, scope);
  if (alive && grace.count() == 0) return alive;
  if (const auto reached = check_hosts(); !reached) return could_not_run(reached.error());
  return alive;
}

void remote_processes::stop_all() {
  local_processes::stop_all();
  hosts_.reset();
}

} // namespace hanse::app
