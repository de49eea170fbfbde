// Runs the program's nodes in the world of the test kit, for `hanse sim run` of a scenario with steps.
#include "hanse/program/runtime/runtime_backend.hpp"

#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/lab/scenario/links.hpp"
#include "hanse/lab/workload/internal/judged_run.hpp"
#include "hanse/lab/world/fault_driver.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/lab/world/world.hpp"
#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"
#include "hanse/program/commands/command.hpp"
#include "hanse/program/control/body_text.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <csignal>

namespace hanse::app {
namespace {

/// Returns the configuration of a simulated node. Errors: `bad_config` also for settings that need a real machine.
expected<node_config> simulated_config(const std::string& text, const std::filesystem::path& directory) {
  HANSE_TRY(auto config, parse_node_config(text, directory / "config.json"));
  const auto* real = config.metrics.port != 0             ? "metrics"
                     : !config.lan.empty()                ? "lan"
                     : !config.listen_at("spool").empty() ? "spool://"
                     : !config.listen_at("dtls").empty()  ? "dtls://"
                                                          : nullptr;
  if (real)
    return error{errc::bad_config,
                 directory.filename().string() + ": \"" + real + "\" needs processes; use `hanse cluster run`"};
  for (const auto* with_sockets : {"dtls", "circuit"}) std::erase(config.schemes, with_sockets);
  config.advertise.clear();
  config.log_file = directory / "node.log";
  for (auto& e : config.engines) { // a process would run in the node's directory
    HANSE_TRY(auto parameters, parse_json(e.parameters));
    if (e.type == "file_receiver") parameters["dir"] = (directory / field(parameters, "dir")).string();
    e.parameters = to_line(parameters);
  }
  return config;
}

/// Returns the protocol and the body of a message, for people.
std::string message_in_words(const envelope& m) {
  constexpr std::size_t text_max = 2000; // longer: a trace takes more memory
  const auto body = body_to_json(arguments_of(split_call(m.body.view()).arguments));
  const auto* kind = m.kind == message_kind::reply ? "reply " : m.kind == message_kind::fault ? "error " : "";
  return kind + (body ? printable(to_line(*body), text_max) : size_text(m.body.size())) + " " + to_string(m.protocol);
}

class simulation final : public simulated_nodes, virtual_time {
public:
  simulation(const scenario_file& plan, std::filesystem::path directory)
      : rules_(plan.scenario), directory_(std::move(directory)), names_(sim::node_names(plan.scenario)),
        world_(plan.seed.value_or(1), sim::path_for_all(rules_, {.latency_min = 0, .latency_max = 1})),
        driver_(world_, names_,
                {.crash = [this](std::uint32_t node) { switch_node(names_[node], false); },
                 .restart = [this](std::uint32_t node) { switch_node(names_[node], true); }}) {
    network.kind = "simulated";
    sim::set_paths(world_.network(), rules_, names_);
    for (std::uint32_t i = 0; i < names_.size(); ++i) hosts_[names_[i]].index = i;
    if (plan.is_judged) judged_.emplace(rules_, plan.seed.value_or(1), sim::run_stage{world_, driver_, names_, true});
    is_judging_ = plan.is_judged;
    driver_.report = [this](sim::trace_kind what, std::uint32_t node, std::uint64_t records) {
      if (journal_ && what == sim::trace_kind::disk_error) journal_->fault_begins("disk_error", names_[node]);
      if (what == sim::trace_kind::commit) note("commit", names_[node], "commit of " + std::to_string(records));
      if (is_judging_) judged_->node(node).suffers(what, records);
    };
  }

  ~simulation() override {
    is_closing_ = true;
    switches_.clear();
    for (const auto& name : names_) switch_off(name, true);
  }

  identity identity_of(const std::string& name) override { return world_.key(name).identity(); }

  expected<unit> prepare(node_configs configs, step_scope&) override {
    for (const auto& [name, config] : configs)
      HANSE_CHECK(replace_file(directory_ / name / "config.json", to_line(config, 2) + "\n", 0600));
    return ok();
  }

  control_result start(const std::string& name, const std::vector<program_launch>&, step_scope& scope) override {
    auto& h = hosts_.at(name);
    {
      std::lock_guard lock{h.changing};
      if (h.backend) return error{errc::already_exists, name + " is running"};
      h.is_wanted = true;
      HANSE_CHECK(boot(name, h));
    }
    h.state = {control_socket_of(directory_, name), 0, h.state.starts + 1, true, false};
    if (is_judging_ && h.state.starts == 1 && ++started_ == names_.size()) judged_->begin();
    while (true) { // a clock jump or a disk error may restart the node meanwhile
      auto status = ask(name, {{"command", "status"}}, scope.left(), -1, scope);
      if (status || !scope.pause()) return status;
    }
  }

  expected<unit> end(const std::string& name, int signal, step_scope&) override {
    switch_off(name, signal == SIGKILL);
    return ok();
  }

  void pause(const std::string& name, bool paused) override {
    hosts_.at(name).state.paused = paused;
    world_.pause(name, paused);
  }

  node_state state_of(const std::string& name) override { return hosts_.at(name).state; }

  control_result ask(const std::string& name, const nlohmann::json& request, milliseconds timeout, int file,
                     step_scope&) override {
    const auto deadline = now() + timeout;
    const error late{errc::timed_out, "the node did not answer within " + std::to_string(timeout.count()) + " ms"};
    if (!wait([&] { return !world_.is_paused(name); }, deadline)) return late;
    const auto backend = hosts_.at(name).backend;
    if (!backend) return error{errc::unreachable, "the node is not running"};
    world_.work_for(name);
    auto answer = backend->answer(to_line(request), file, [&](const auto&) { return now() <= deadline; });
    if (backend->ending) return error{errc::link_closed, "the node ended before it answered"};
    return now() > deadline ? late : answer;
  }

  expected<unit> shape(const std::string& name, const sim_path& path) override {
    for (const auto& [from, h] : hosts_) world_.network().set_path(from, name, path);
    return ok();
  }

  bool controls_network() const override { return true; }

  expected<unit> block(const node_paths& paths, const node_paths& losing) override {
    blocked_ = paths;
    block_again();
    world_.wires().cut(losing, world_.wall_ms());
    return ok();
  }

  random_source& random() override { return world_.random(); }

  void record_to(run_journal* journal, engine_events* events) override {
    journal_ = journal;
    events_ = events;
    if (journal && journal->is_traced) world_.observe([this](const test::sighting& s) { note_message(s); });
  }

  void inject(const sim::action& fault) override {
    switches_.remove_if([](const task& t) { return t.has_ended(); });
    has_injected_ = true;
    while_none_starts([&] { driver_.apply(fault); });
    if (fault.what == sim::action_kind::disk_error) return; // it begins with the next commit
    const std::string kind{to_string(fault.what)};
    if (fault.what == sim::action_kind::clock_jump) return journal_->fault_begins(kind, names_[fault.a]);
    const auto place = [&](std::uint32_t node) { return node < names_.size() ? names_[node] : "all"; };
    const auto path = place(fault.a) + " to " + place(fault.b);
    journal_->fault_begins(kind, path, path);
    world_.after(std::max(fault.y, fault.at) - fault.at, [this, kind, path] {
      if (journal_) journal_->fault_ends(kind, path);
    });
  }

  expected<unit> end_injected() override {
    while_none_starts([&] { driver_.heal(); });
    block_again(); // the driver has lifted the partitions of steps, too
    for (const auto& name : names_) journal_->fault_ends("clock_jump", name);
    wait([this] { return std::ranges::all_of(switches_, &task::has_ended); });
    return restarted_;
  }

  sim::counts injected() const override { return judged_ ? judged_->faults() : driver_.happened(); }

  expected<unit> work(const sim::action& a) override {
    judged_->perform(a);
    return verdict();
  }

  expected<sim::counts> conclude_work(step_scope& scope) override {
    HANSE_CHECK(verdict());
    while_none_starts([&] { judged_->heal(); });
    wait([&] { return judged_->is_over() || scope.abort.is_set(); }, now() + milliseconds{judged_->settling_max_ms()});
    if (scope.abort.is_set()) return errc::cancelled;
    HANSE_CHECK(restarted_);
    if (!judged_->verdict()) judged_->conclude();
    HANSE_CHECK(verdict());
    judged_->dismiss();
    is_judging_ = false;
    return judged_->checked();
  }

  void set_commit_time(const std::string& name, sim::range ms) override {
    world_.set_commit_time(name, ms.min, ms.max);
  }

private:
  struct host {
    std::uint32_t index = 0;
    node_state state; ///< as the steps see it, which know nothing of injected faults
    node_config config;
    task_mutex changing;                      ///< held while the node starts or ends
    std::shared_ptr<runtime_backend> backend; ///< null unless it runs; each request holds a copy
    bool is_wanted = false;                   ///< by the steps; then it starts again after an injected fault
  };

  expected<unit> verdict() const {
    const auto& broken = judged_->verdict();
    return broken ? error{errc::bad_value, std::string{to_string(broken->what)} + ": " + broken->text} : ok();
  }

  void block_again() {
    world_.heal();
    for (const auto& [from, to] : blocked_) world_.network().partition({from}, {to}, true, world_.now_ms());
  }

  void switch_off(const std::string& name, bool crashes) {
    auto& h = hosts_.at(name);
    h.state.running = false;
    std::lock_guard lock{h.changing};
    h.is_wanted = false;
    // Otherwise, a disk error that waits for a commit would hit the next start.
    if (crashes && has_injected_) driver_.reboot(h.index, 0);
    shut_down(name, h, crashes);
  }

  expected<unit> boot(const std::string& name, host& h) {
    HANSE_TRY(const auto text, read_text_file(directory_ / name / "config.json", json_file_size_max));
    HANSE_TRY(h.config, simulated_config(text, directory_ / name));
    wait([] { return false; }, now() + milliseconds{20 + random().below(80)}); // as long as a process takes
    auto backend = std::make_shared<runtime_backend>(
        h.config, node_secrets{world_.key(name), {}}, [](const error&) {}, &world_.actors());
    backend->simulate = [this, name, &h](node_options& o) {
      o.sink = [this, name, write = o.sink](log_level level, std::string_view event, log_fields fields) {
        if (event == "engine_event") note_event(name, fields);
        fields.emplace_back("virtual_ms", std::to_string(world_.now_ms()));
        write(level, event, fields);
      };
      auto& tuning = world_.power_on(name, o);
      tuning.share_adverts = rules_.gossip;
      if (is_judging_) judged_->node(h.index).equip(o, tuning);
      auto& environment = tuning.environment;
      environment.now_us = [&h, clock = environment.now_us] {
        return clock() + 1'000'000 * h.config.control.clock_ahead_s;
      };
      environment.run_actors = [this, name, run_world = environment.run_actors](const condition& done) {
        if (is_world_running_) return run_world(done); // the work calls nodes from there, and no task may interrupt it
        wait(done);
        world_.work_for(name);
      };
    };
    HANSE_CHECK(make_private_directory(h.config.data_dir));
    HANSE_CHECK(backend->start());
    if (is_judging_) judged_->node(h.index).board(*backend->own_node);
    h.backend = std::move(backend);
    return ok();
  }

  void shut_down(const std::string& name, host& h, bool crashes) {
    auto backend = std::move(h.backend);
    if (!backend) return;
    world_.pause(name, false);
    if (is_judging_ && world_.has_power(name)) judged_->node(h.index).suffers(sim::trace_kind::crash, 0);
    if (is_judging_) judged_->node(h.index).destroy();
    if (crashes) world_.power_off(name);
    backend->ending = true;
    wait([&] { return backend.use_count() == 1; }); // for the requests under way
    backend.reset();
    world_.power_off(name);
  }

  /// A node that loses its power while it starts would wait for its actors for ever.
  void while_none_starts(const std::function<void()>& act) {
    std::list<std::lock_guard<task_mutex>> locks;
    for (auto& [name, h] : hosts_) locks.emplace_back(h.changing);
    act();
  }

  /// Ends or starts a node for the driver. That takes a task, because the driver calls while the world runs.
  void switch_node(const std::string& name, bool is_on) {
    if (is_closing_) return;
    switches_.emplace_back([this, name, is_on] {
      auto& h = hosts_.at(name);
      std::lock_guard lock{h.changing};
      if (!is_on) return shut_down(name, h, true);
      if (h.is_wanted && !h.backend && restarted_) restarted_ = boot(name, h);
      if (journal_) journal_->fault_ends("disk_error", name);
    });
  }

  void note(const char* what, const std::string& node, std::string text) {
    if (journal_) journal_->add(trace_moment{journal_->now_us(), what, node, std::move(text)});
  }

  /// The first field names the engine, and the second the event.
  void note_event(const std::string& node, const log_fields& fields) {
    if (!journal_) return;
    reported_event event{journal_->now_us(), node, fields[1].second, {fields.begin(), fields.end()}};
    event.fields.erase("name");
    events_->add(std::move(event));
    if (!journal_->is_traced) return;
    std::string text;
    for (std::size_t i = 1; i < fields.size(); ++i)
      text += (i == 1 ? "" : " " + std::string{fields[i].first} + "=") + fields[i].second;
    note("event", node, std::move(text));
  }

  void note_message(const test::sighting& s) {
    using kind = test::sighting::kind;
    if (!journal_) return;
    constexpr std::array names{"sent", "received", "lost", "refused"};
    const auto& m = s.message;
    const auto fate = s.what == kind::lost ? "lost: " : s.what == kind::refused ? to_string(error{s.why}) + ": " : "";
    journal_->add(trace_moment{journal_->now_us(), names[static_cast<std::size_t>(s.what)], std::string{s.node},
                               s.what == kind::received ? "" : fate + message_in_words(m), std::string{s.peer},
                               to_short_string(m.source) + std::to_string(m.id),
                               m.protocol.name.starts_with("hanse.")});
  }

  steady_time now() const override { return steady_time{milliseconds{world_.now_ms()}}; }

  void run_until(const condition& done, steady_time deadline) override {
    const auto left = std::chrono::ceil<milliseconds>(std::min(deadline, now() + std::chrono::hours{1}) - now());
    is_world_running_ = true;
    world_.run_until([&] { return world_.is_idle() && done(); }, static_cast<time_ms>(left.count()));
    is_world_running_ = false;
  }

  const sim::scenario rules_;
  const std::filesystem::path directory_;
  const std::vector<std::string> names_;
  std::map<std::string, host> hosts_;
  run_journal* journal_ = nullptr;
  engine_events* events_ = nullptr;
  node_paths blocked_;
  expected<unit> restarted_ = ok(); ///< the first error of a start after an injected fault
  bool has_injected_ = false, is_closing_ = false, is_judging_ = false, is_world_running_ = false;
  std::size_t started_ = 0; ///< nodes that have had their first start
  test::world world_;
  test::fault_driver driver_;
  std::optional<sim::judged_run> judged_;
  std::list<task> switches_;
};

} // namespace

expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file& plan,
                                                          const std::filesystem::path& directory) {
  for (const auto& n : plan.nodes) { // plug-ins are loaded before the actor system is made
    HANSE_TRY(const auto config, simulated_config(provisional_config(n.config, directory), directory / n.name));
    HANSE_CHECK(register_types(config));
  }
  return std::unique_ptr<simulated_nodes>{std::make_unique<simulation>(plan, directory)};
}

} // namespace hanse::app
