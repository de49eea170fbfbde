// Each node has a mutex for its process. Requests to the node do not lock it, so that a hanging node can be killed.
#include "hanse/program/cluster/cluster.hpp"

#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/cluster/socket_relay.hpp"
#include "hanse/program/config/node_config.hpp"
#include "hanse/program/control/control_client.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using namespace std::chrono_literals;

constexpr auto poll_interval = 20ms;      // between two attempts
constexpr auto request_max = 15s;         // for a request without a timeout of its own
constexpr auto answer_grace = 1s;         // for a node to say how a request ended whose time is up
constexpr auto exit_grace = 1s;           // for a process to end after it has closed its output
constexpr auto stop_grace = 5s;           // between SIGTERM and SIGKILL
constexpr std::size_t tail_bytes = 65536; // read from the end of a log
constexpr std::size_t ready_line_max = 1 << 16;
constexpr std::size_t starts_at_once = 32; // more: nodes compete for processors, and each is ready later
constexpr std::size_t logins_at_once = 8;  // sshd refuses logins when ten are under way

/// Returns the identity of the key in `file`, which is made first if it does not exist.
expected<std::string> provide_key(const fs::path& file, random_source& random) {
  std::error_code ignored; // the errors of the key file say more
  if (!fs::exists(file, ignored)) {
    fs::create_directories(file.parent_path(), ignored);
    HANSE_CHECK(write_key_file(file, key_pair::generate(random), std::nullopt, random));
  }
  HANSE_TRY(const auto key, load_key_file(file));
  return to_string(key.identity());
}

} // namespace

void step_scope::involve(const std::string& node) {
  std::lock_guard lock{mutex_};
  involved_.insert(node);
}

std::set<std::string> step_scope::involved() const {
  std::lock_guard lock{mutex_};
  return involved_;
}

milliseconds step_scope::left() const {
  return std::max(1ms, std::chrono::ceil<milliseconds>(deadline - steady_now()));
}

expected<unit> step_scope::pause() const {
  if (steady_now() >= deadline) return error{errc::timed_out, "the time of the step is up"};
  if (abort.wait_until(std::min(deadline, steady_now() + poll_interval))) return errc::cancelled;
  return ok();
}

expected<unit> run_in_parallel(std::size_t count, std::size_t at_once,
                               const std::function<expected<unit>(std::size_t)>& work) {
  std::atomic<std::size_t> next = 0;
  std::mutex mutex;
  expected<unit> first = ok();
  run_tasks(std::min(count, at_once), [&](std::size_t) {
    for (auto i = next++; i < count; i = next++) {
      auto done = without_exceptions([&] { return work(i); });
      if (done) continue;
      next = count;
      std::lock_guard lock{mutex};
      if (first) first = std::move(done);
    }
  });
  return first;
}

endpoint endpoint::parse(const std::string& text) {
  const auto slash = text.find('/');
  return {text.substr(0, slash), slash == text.npos ? "" : text.substr(slash + 1)};
}

struct cluster::node {
  std::string name;
  const json* config = nullptr;
  fs::path directory;
  fs::path socket;
  mutable std::mutex mutex;
  std::optional<child_process> process; ///< guarded by mutex, like everything below
  bool wanted = false;                  ///< it should be running
  std::uint32_t starts = 0;
  bool paused = false;
  json ready;

  fs::path config_file() const { return directory / "config.json"; }
  fs::path log() const { return directory / "node.log"; }
  bool runs() { return process ? !process->ended() : wanted; } ///< a simulated node has no process

  node_summary summary() {
    std::lock_guard lock{mutex};
    const auto identity = ready.is_object() ? ready["identity"].get<std::string>() : "";
    return {name, identity, directory, socket, process ? process->pid() : 0, starts, runs(), paused};
  }
};

cluster::cluster(const scenario_file& plan, cluster_options options) : plan_(plan), options_(std::move(options)) {
  for (const auto& n : plan_.nodes) {
    auto entry = std::make_unique<node>();
    entry->name = n.name;
    entry->config = &n.config;
    entry->directory = options_.directory / n.name;
    entry->socket = control_socket_of(options_.directory, n.name);
    nodes_.push_back(std::move(entry));
  }
}

cluster::~cluster() {
  stop_all();
}

cluster::node& cluster::find(const std::string& name) const {
  // The scenario has been checked, so the name exists.
  return **std::find_if(nodes_.begin(), nodes_.end(), [&](const auto& n) { return n->name == name; });
}

expected<unit> cluster::make_network(step_scope& scope) {
  if (options_.simulation) network_facts_.kind = "simulated";
  if (!options_.hosts.empty()) {
    if (plan_.network == network_kind::namespaces)
      return error{errc::bad_config, "hosts have their own network; with \"network\": \"auto\" the scenario runs there "
                                     "without the steps that shape and cut links"};
    network_facts_.kind = "hosts";
    network_facts_.note = std::to_string(options_.hosts.size()) + " hosts, whose links are not shaped or cut";
    std::vector<std::string> names;
    for (const auto& n : nodes_) names.push_back(n->name);
    HANSE_TRY(hosts_, remote_hosts::connect(options_.hosts, names, options_.directory, starter_, scope.limit()));
    return ok();
  }
  if (plan_.network == network_kind::loopback || options_.simulation) return ok();
  auto made = cluster_network::make(plan_, options_.keep);
  if (!made && plan_.network == network_kind::automatic) {
    network_facts_.note = "loopback, as no network namespaces can be made: " + made.error().detail;
    return ok();
  }
  if (!made)
    return error{made.error().code,
                 "the scenario's network namespaces cannot be made: " + made.error().detail +
                     "; with \"network\": \"auto\" it runs on loopback instead, without the steps that "
                     "shape and cut links"};
  network_ = *std::move(made);
  network_facts_.kind = "namespaces";
  network_facts_.links = network_->links();
  if (!network_->unshaped_because().empty())
    network_facts_.note = "links are not shaped: " + network_->unshaped_because();
  return ok();
}

expected<unit> cluster::prepare(step_scope& scope) {
  HANSE_CHECK(make_network(scope));
  for (std::uint32_t i = 0; i < nodes_.size() && network() && network_facts_.note.empty(); ++i)
    for (const auto& link : plan_.scenario.links)
      if (sim::in_group(plan_.scenario, i, link.to)) HANSE_CHECK(network()->shape(nodes_[i]->name, link.path));
  for (auto& n : nodes_) HANSE_CHECK(make_keys(*n));
  for (auto& n : nodes_) HANSE_CHECK(write_config(*n, scope));
  return hosts_ ? hosts_->copy_cluster(options_.program, starter_, scope.limit()) : ok();
}

/// Makes the node's directory and key. Also makes the keys of the engines that a configuration names, because their
/// identities are needed before they start.
expected<unit> cluster::make_keys(node& n) {
  HANSE_CHECK(make_private_directory(n.directory));
  HANSE_TRY(const auto config, parse_node_config(provisional_config(*n.config, directory()), n.config_file()));
  if (options_.simulation) {
    identities_.put(n.name, to_string(options_.simulation->identity_of(n.name)));
  } else if (plan_.named_at_start.contains(n.name) || !fs::exists(config.key_file)) {
    HANSE_TRY(const auto identity, provide_key(config.key_file, random_));
    identities_.put(n.name, identity);
  }
  for (const auto& engine : config.engines) {
    const auto place = endpoint{n.name, engine.name}.text();
    if (!plan_.named_at_start.contains(place)) continue;
    HANSE_CHECK(make_private_directory(config.data_dir));
    const auto usual_file = config.data_path() / "engines" / (engine.name + ".key");
    HANSE_TRY(const auto identity, provide_key(engine.key_file.empty() ? usual_file : engine.key_file, random()));
    identities_.put(place, identity);
  }
  return ok();
}

expected<unit> cluster::write_config(node& n, step_scope& scope) {
  HANSE_TRY(auto config, fill(*n.config, scope));
  const auto address = network_ ? network_->address_of(n.name) : hosts_ ? hosts_->address_of(n.name) : "";
  if (!address.empty() && config["listen"] == json::array({loopback_listen}))
    config["listen"] = json::array({"tls://" + address + ":0"});
  config["control_socket"] = n.socket.string();
  if (hosts_) n.socket = n.directory.string() + ".sock"; // which leads to that one
  return write_new_file(n.config_file(), to_line(config, 2) + "\n");
}

expected<unit> cluster::launch(node& n) {
  process_spec spec;
  if (hosts_)
    spec = hosts_->command_for(n.name);
  else
    spec.arguments = {options_.program.string(), "node", "run", "--json", n.config_file().string()};
  spec.log = n.log();
  spec.directory = n.directory; // files that an engine writes without a path stay there
  spec.die_with_parent = !options_.keep;
  if (network_) spec.network = network_->network_of(n.name);
  if (options_.simulation) HANSE_CHECK(options_.simulation->start(n.name));
  std::lock_guard lock{n.mutex};
  if (!options_.simulation) {
    HANSE_TRY(auto process, starter_.start(std::move(spec)));
    n.process.emplace(std::move(process));
  }
  n.wanted = true;
  n.paused = false;
  ++n.starts;
  return ok();
}

control_result cluster::read_ready_line(node& n, step_scope& scope) {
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
  if (line.error() != errc::link_closed) return error{line.error().code, n.name + " is not ready"};
  std::lock_guard lock{n.mutex};
  const auto ended = n.process->ended(steady_now() + exit_grace);
  n.wanted = false;
  return error{errc::unreachable,
               n.name + " " + (ended ? n.process->how_it_ended() : "closed its output") + " before it was ready"};
}

expected<unit> cluster::await_ready(node& n, step_scope& scope) {
  HANSE_TRY(auto ready, options_.simulation ? ask(n.name, {{"command", "status"}}, scope) : read_ready_line(n, scope));
  identities_.put(n.name, ready["identity"]);
  std::lock_guard lock{n.mutex};
  n.ready = std::move(ready);
  return ok();
}

expected<unit> cluster::start_all(step_scope& scope) {
  return run_in_parallel(nodes_.size(), hosts_ ? logins_at_once : starts_at_once, [&](std::size_t i) {
    step_scope alone{scope.deadline, scope.abort}; // only the logs of nodes that fail are shown
    auto started = start(nodes_[i]->name, alone);
    if (!started) scope.involve(nodes_[i]->name);
    return started;
  });
}

expected<unit> cluster::start(const std::string& name, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  HANSE_CHECK(launch(n));
  return await_ready(n, scope);
}

expected<unit> cluster::end(const std::string& name, int signal, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  if (options_.simulation) {
    if (!std::exchange(n.wanted, false)) return error{errc::not_found, name + " is not running"};
    faults.add(signal == SIGKILL ? "crash" : "stop");
    options_.simulation->end(name, signal == SIGKILL);
    return ok();
  }
  bool may_fail = signal != SIGTERM;
  {
    std::lock_guard lock{n.mutex};
    if (!n.process || (signal != 0 && n.process->ended())) return error{errc::not_found, name + " is not running"};
    may_fail = !std::exchange(n.wanted, false) || may_fail; // it may be ending by itself already
    n.process->signal(SIGCONT);                             // a paused process must resume to end
    if (signal != 0) {
      n.process->signal(signal);
      faults.add(signal == SIGKILL ? "crash" : "stop");
    }
  }
  while (true) {
    {
      std::lock_guard lock{n.mutex};
      if (n.process->ended(steady_now() + poll_interval)) break;
    }
    if (scope.abort.is_set()) return errc::cancelled;
    if (steady_now() >= scope.deadline)
      return error{errc::timed_out, name + " did not end" +
                                        (signal == SIGKILL   ? " after SIGKILL"
                                         : signal == SIGTERM ? " after SIGTERM"
                                                             : "")};
  }
  std::lock_guard lock{n.mutex};
  if (may_fail || n.process->succeeded()) return ok();
  return error{errc::internal, name + " " + n.process->how_it_ended() + " when it was stopped"};
}

expected<unit> cluster::pause(const std::string& name, bool paused, step_scope& scope) {
  auto& n = find(name);
  scope.involve(name);
  std::lock_guard lock{n.mutex};
  if (!n.runs()) return error{errc::not_found, name + " is not running"};
  n.process ? n.process->signal(paused ? SIGSTOP : SIGCONT) : options_.simulation->pause(name, paused);
  if (paused && !n.paused) faults.add("pause");
  n.paused = paused;
  return ok();
}

control_result cluster::ask(const std::string& name, const json& request, step_scope& scope, int file) {
  scope.involve(name);
  auto limit = scope.left();
  if (request.contains("timeout_ms"))
    limit += answer_grace;
  else if (file < 0)
    limit = std::min<milliseconds>(limit, request_max);
  auto answer = options_.simulation   ? options_.simulation->ask(name, request, limit, file)
                : hosts_ && file >= 0 ? hosts_->ask(name, request, file, scope.limit())
                                      : ask_node(find(name).socket, request, limit, &scope.abort, file);
  if (answer || answer.error() == errc::cancelled) return answer;
  return error{answer.error().code, name + ": " + answer.error().detail};
}

expected<unit> cluster::check_alive(milliseconds grace) {
  auto deadline = steady_now() + (options_.simulation ? 0ms : grace);
  do {
    for (auto& n : nodes_) {
      std::lock_guard lock{n->mutex};
      if (!n->wanted || !n->process || !n->process->ended()) continue;
      n->wanted = false;
      return error{errc::unreachable, n->name + " " + n->process->how_it_ended() + " by itself"};
    }
    if (grace > 0ms) std::this_thread::sleep_for(poll_interval);
  } while (steady_now() < deadline);
  return ok();
}

expected<std::string> cluster::ticket_of(const std::string& name) {
  auto& n = find(name);
  std::lock_guard lock{n.mutex};
  if (!n.ready.is_object()) return error{errc::not_found, name + " has not been ready yet"};
  return n.ready["ticket"].get<std::string>();
}

expected<std::string> cluster::send_file(const fs::path& file, const std::string& name, step_scope& scope) const {
  if (!hosts_) return fs::absolute(file).string();
  HANSE_TRY(const auto there, hosts_->send(file, name, scope.limit()));
  return there.string();
}

expected<fs::path> cluster::fetch_file(const fs::path& file, const std::string& name, step_scope& scope) const {
  return hosts_ ? hosts_->fetch(file, name, scope.limit()) : file;
}

std::string cluster::log_tail(const std::string& name, std::size_t lines) const {
  auto text = read_text_tail(find(name).log(), tail_bytes);
  if (!text) return {};
  auto from = text->ends_with('\n') ? text->size() - 1 : text->size();
  for (std::size_t i = 0; i < lines && from != std::string::npos && from > 0; ++i) from = text->rfind('\n', from - 1);
  return from == std::string::npos || from == 0 ? *text : text->substr(from + 1);
}

std::vector<node_summary> cluster::nodes() const {
  std::vector<node_summary> result;
  for (const auto& n : nodes_) result.push_back(n->summary());
  return result;
}

node_summary cluster::summary_of(const std::string& name) const {
  return find(name).summary();
}

expected<std::string> cluster::identity_of(const endpoint& e, step_scope& scope) {
  if (auto known = identities_.get(e.text())) return known;
  if (e.engine.empty()) return error{errc::not_found, e.node + " has not been ready yet"};
  HANSE_TRY(const auto answer, ask(e.node, {{"command", "engines"}}, scope));
  for (const auto& engine : answer.at("engines"))
    if (engine.value("local", false) && engine.value("name", "") == e.engine) {
      identities_.put(e.text(), engine.at("identity"));
      return engine.at("identity").get<std::string>();
    }
  return error{errc::not_found, e.node + " has no engine \"" + e.engine + "\""};
}

void cluster::moved(const std::string& engine, const std::string& from, const std::string& to) {
  if (const auto identity = identities_.get(from + "/" + engine)) identities_.put(to + "/" + engine, *identity);
}

expected<std::string> cluster::value_of(const std::string& variable, step_scope& scope) {
  if (variable == "$") return variable;
  if (variable == "dir") return directory().string();
  const auto name = variable.substr(variable.find(':') + 1);
  if (variable.starts_with("domain:")) {
    HANSE_TRY(const auto domain, domains.get(name));
    return domain.identity;
  }
  return identity_of(endpoint::parse(name), scope); // the reader of the scenario has checked the name
}

expected<json> cluster::fill(json value, step_scope& scope) {
  error problem;
  fill_variables(value, [&](const std::string& variable, const std::string&) -> std::optional<json> {
    if (variable == "number") return ++next_number_;
    const auto found = value_of(variable, scope);
    if (found) return *found;
    problem = found.error();
    return {};
  });
  if (problem.code != errc::none) return problem;
  return value;
}

expected<std::string> cluster::fill_text(const std::string& text, step_scope& scope) {
  HANSE_TRY(const auto filled, fill(text, scope));
  return filled.is_string() ? filled.get<std::string>() : filled.dump();
}

void cluster::stop_all() {
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    n->wanted = false;
    if (!n->process || n->process->ended()) continue;
    n->process->signal(SIGTERM);
    n->process->signal(SIGCONT); // a paused process must resume to end
  }
  auto deadline = steady_now() + stop_grace;
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    if (n->process && !n->process->ended(deadline)) n->process->signal(SIGKILL);
  }
  deadline = steady_now() + exit_grace; // an ssh that hangs passes no signal on
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    if (n->process) n->process->kill_at(deadline);
  }
  network_.reset();
  hosts_.reset();
}

void cluster::keep_running() {
  for (auto& n : nodes_) {
    std::lock_guard lock{n->mutex};
    n->wanted = false;
    if (n->process) n->process->release();
  }
  if (network_) network_facts_.removal = network_->keep();
}

} // namespace hanse::app
