// The simulated platform: lets steps use a sim::simulated_run, and gives it the program's nodes if the scenario needs
// them. It is here because it starts a runtime_backend for each.
#include "hanse/node/runtime_backend.hpp"

#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/keys/internal/file_sync.hpp"
#include "hanse/lab/agent/lab_probe.hpp"
#include "hanse/lab/agent/process_replica.hpp"
#include "hanse/lab/cluster/agents.hpp"
#include "hanse/lab/faults/asynchrony_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/lab/platforms/crash_site.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/lab/record/run_record.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/replicas/stand_in_signatures.hpp"
#include "hanse/lab/simulation/bare_nodes.hpp"
#include "hanse/lab/simulation/engine_reports.hpp"
#include "hanse/lab/simulation/plugin_controls.hpp"
#include "hanse/lab/simulation/run_tracer.hpp"
#include "hanse/lab/simulation/set_up_progress.hpp"
#include "hanse/lab/simulation/shared_adverts.hpp"
#include "hanse/lab/simulation/simulated_mirror.hpp"
#include "hanse/lab/simulation/simulated_program.hpp"
#include "hanse/lab/simulation/traffic_counter.hpp"
#include "hanse/lab/workload/internal/simulated_run.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <csignal>

namespace hanse::app {
namespace {

constexpr sim::range node_start_ms{20, 99}; // as long as a process takes

/// Returns the configuration of a simulated node. Errors: `bad_config` also for settings that need a real machine.
expected<node_config> simulated_config(const std::string& text, const std::filesystem::path& directory) {
  HANSE_TRY(auto config, parse_node_config(text, directory / "config.json"));
  if (const auto* real = setting_for_machines(config))
    return error{errc::bad_config,
                 directory.filename().string() + ": \"" + real + "\" needs processes; use `hanse cluster run`"};
  std::erase(config.schemes, "dtls"); // it needs sockets
  config.advertise.clear();
  config.log_file = directory / "node.log";
  for (auto& e : config.engines) { // a process would run in the node's directory
    HANSE_TRY(auto parameters, parse_json(e.parameters));
    if (e.type == "file_receiver") parameters["dir"] = (directory / field(parameters, "dir")).string();
    e.parameters = to_line(parameters);
  }
  return config;
}

class simulation final : public simulated_nodes, virtual_time {
public:
  simulation(const scenario_file& plan, std::filesystem::path directory)
      : plan_(plan), directory_(std::move(directory)), names_(sim::node_names(plan.scenario)),
        run_(plan.scenario, plan.seed.value_or(1), plan.actions,
             {switches(), plan.is_judged, plan.steps_begin_with_faults}) {
    network.kind = "simulated";
    keeps_addresses = shares_memory = true;
    for (std::uint32_t i = 0; i < plan.nodes.size(); ++i) hosts_[names_[i]].index = i;
    if (plan.has_bare_nodes)
      bare_.emplace(world_, directory_);
    else if (runs_programs(plan))
      real_values_.emplace();
    world_.wires().has_relays =
        std::ranges::any_of(plan.nodes, [](const auto& n) { return n.config->contains("relay"); });
    if (!plan.schedule && !sim::faulty_nodes(plan.actions).empty())
      for (const auto& rule : plan.scenario.faults) // a wrong name counts even if this seed aims at no round
        if (rule.count > 0 && !rule.round.empty()) world_.faulty().add_round_field(rule.round);
    if (plan.links_on_use) world_.wires().make_links_free();
    internal::skips_syncs = true;
    current_crash_witness = &witness_;
    reports_.run = &run_.state();
    controls_.attach(world_, reports_);
    if (!hosts_.empty()) stage_.start_ms = node_start_ms;
    run_.on_caused_fault = [this](const sim::action& fault) { journal_->add(fault); };
    stage_.on_fault = [this](const sim::action& fault, bool begins) {
      if (journal_) note_fault(*journal_, plan_.scenario, fault, begins);
    };
    world_.faulty().report = [this](const std::string& node, const std::string& peer, const std::string& text) {
      if (journal_) journal_->add(trace_moment{journal_->now_us(), "misdeed", node, text, peer});
    };
    stage_.on_node_fault = [this](std::string_view what, std::uint32_t node, bool begins) {
      const auto& name = names_[node];
      const std::string kind{what};
      if (journal_ && begins) journal_->fault_begins(kind, name);
      if (journal_ && !begins) journal_->fault_ends(kind, name);
    };
    stage_.has_program = [this](std::uint32_t node) {
      return !hosts_.empty() && !hosts_.at(names_[node]).programs.empty();
    };
    stage_.on_lost_disk = [this](std::uint32_t node) {
      if (const auto& mirror = hosts_.at(names_[node]).mirror) mirror->lose_local_disk();
    };
    stage_.on_unconfirmed_commit = [this](std::uint32_t node) {
      if (journal_) journal_->may_have_lost_events(names_[node]);
    };
    stage_.report = [this, judges = stage_.report](sim::trace_kind what, std::uint32_t node, std::uint64_t records) {
      if (what == sim::trace_kind::commit && journal_ && journal_->is_traced)
        note("commit", names_[node], "commit of " + std::to_string(records));
      judges(what, node, records);
    };
  }

  ~simulation() override {
    reports_.is_closing = true;
    controls_.detach();
    stage_.stop();
    switches_.clear();
    for (auto& [name, h] : hosts_) {
      if (!is_twin(name)) stage_.runner.forget(h.index);
      shut_down(name, h, true);
    }
    current_crash_witness = nullptr;
    internal::skips_syncs = false;
  }

  std::optional<identity> identity_of(const std::string& name) override {
    note_progress();
    return world_.key(name).identity();
  }

  expected<unit> prepare(node_configs configs, step_scope&) override {
    if (bare_) return bare_->prepare(std::move(configs));
    for (const auto& [name, config] : configs) {
      HANSE_CHECK(replace_file(directory_ / name / "config.json", to_line(config, 2) + "\n", 0600));
      note_progress();
    }
    if (hosts_.empty()) run_.start_own_nodes();
    return ok();
  }

  control_result start(const std::string& name, const std::vector<program_launch>& programs,
                       step_scope& scope) override {
    auto& h = hosts_.at(name);
    h.launches = programs;
    abort_ = &scope.abort;
    const auto start_ms = node_start_ms.min + random().below(node_start_ms.max - node_start_ms.min + 1);
    // The first starts all count from the beginning, so that they take the same time for any number of nodes.
    wait([] { return false; }, (h.starts == 0 ? steady_time{} : now()) + milliseconds{start_ms});
    if (!wait([&] { return !stage_.runner.is_down(h.index) && have_switched(); }, scope.deadline))
      return error{errc::timed_out, name + " is down for a fault"};
    {
      std::lock_guard lock{h.changing};
      if (h.backend) return error{errc::already_exists, name + " is running"};
      HANSE_CHECK(boot(name, h));
    }
    if (const auto twin = test::twin_name(name); world_.faulty().has_twin(name) && !hosts_.contains(twin)) {
      if (!bare_) HANSE_CHECK(copy_for_twin(directory_ / name, directory_ / twin));
      hosts_[twin].index = h.index;
      hosts_[twin].launches = programs;
      hosts_[twin].engines = h.engines;
      HANSE_CHECK(boot(twin, hosts_[twin]));
    }
    // As on a whole node, the engines have been constructed when the start ends, so that is no part of the work.
    if (bare_) wait([this] { return world_.is_idle(); });
    HANSE_CHECK(await_programs(name, scope));
    while (true) { // a fault may restart the node meanwhile
      auto status = ask(name, request_message(status_request{}), scope.left(), -1, scope);
      if (status || !scope.pause()) return status;
    }
  }

  expected<unit> start_programs(const std::string& name, const std::vector<program_launch>& programs,
                                step_scope& scope) override {
    for (const auto& copy : {name, test::twin_name(name)}) {
      const auto h = hosts_.find(copy);
      if (h == hosts_.end()) continue;
      h->second.launches = programs;
      if (h->second.backend) launch_programs(copy, h->second);
    }
    return await_programs(name, scope);
  }

  expected<unit> direct(std::uint32_t node, const fault_order& order, step_scope& scope) override {
    order(stage_.runner);
    if (node == sim::any_node) return ok();
    const auto& name = names_[node];
    const auto& h = hosts_.at(name);
    wait([&] { return world_.is_paused(name) || (h.switches == 0 && (world_.has_power(name) || !h.backend)); });
    HANSE_CHECK(restarted_);
    return world_.is_paused(name) ? ok() : await_programs(name, scope);
  }

  node_state state_of(const std::string& name) override {
    const auto& h = hosts_.at(name);
    return {0, h.starts, h.backend && world_.has_power(name), world_.is_paused(name)};
  }

  std::filesystem::path socket_of(const std::string& name) const override {
    return control_socket_of(directory_, name);
  }

  judged<unit> check_alive(milliseconds, step_scope&) override {
    if (!has_told_verdict_) HANSE_CHECK(verdict());
    return programs_work();
  }

  std::optional<check_verdict> engine_verdict() const override { return reports_.verdict; }

  control_result ask(const std::string& name, nlohmann::json request, milliseconds timeout, int file,
                     step_scope&) override {
    const auto deadline = now() + timeout;
    const auto late = [timeout] {
      return error{errc::timed_out, "the node did not answer within " + std::to_string(timeout.count()) + " ms"};
    };
    if (const internal::cause_scope others_run{0}; !wait([&] { return !world_.is_paused(name); }, deadline))
      return late();
    const auto backend = hosts_.at(name).backend;
    if (!backend) return error{errc::unreachable, "the node is not running"};
    world_.work_for(name);
    auto answer =
        backend->answer(json_document::of(std::move(request)), file, [&](const auto&) { return now() <= deadline; });
    if (backend->life().is_ending() || !world_.has_power(name))
      return error{errc::link_closed, "the node ended before it answered"};
    if (now() > deadline) return late();
    return answer;
  }

  expected<unit> shape(const std::string& name, const sim_path& path) override {
    world_.network().set_paths_to(name, path);
    shaped_.insert(name);
    return ok();
  }

  expected<unit> undo_shapes() override {
    for (const auto& name : slowed_) world_.set_commit_time(name, 1, 8);
    for (const auto& name : shaped_) world_.network().set_paths_to(name, std::nullopt);
    return ok();
  }

  bool controls_network() const override { return true; }

  void set_nat(const std::string& name, bool is_behind) override { world_.network().set_nat(name, is_behind); }

  void forget_mappings(const std::string& name) override { world_.network().forget_mappings(name); }

  random_source& random() override { return world_.random(); }

  void record_to(run_journal* journal) override {
    if (!journal) { // the cluster goes, and with it what `after_restart` uses
      after_restart = nullptr;
      wait([this] { return calls_after_restart_ == 0; });
    }
    journal_ = journal;
    run_.state().log = journal ? journal->log() : nullptr;
    reports_.journal = journal;
    traffic_.journal = plan_.figures.empty() ? nullptr : journal;
    tracer_.reset();
    if (!journal) return;
    if (auto* recorder = world_.recorder()) journal->picture = &recorder->picture;
    if (bare_) bare_->network.shows_messages = journal->is_traced || journal->picture;
    if (bare_ && journal->is_measured()) bare_->network.on_send = [this](const post& p) { traffic_.count(p); };
    if (!journal->is_traced) return;
    std::map<identity, std::string> nodes;
    for (const auto& [name, h] : hosts_) nodes.emplace(*identity_of(name), name);
    tracer_.emplace(*journal, run_.state(), std::move(nodes));
    world_.observe([this](const test::sighting& s) {
      if (tracer_) tracer_->see(s);
    });
  }

  void prepare_picture() override {
    auto& recorder = world_.begin_picture();
    for (std::uint32_t i = 0; i < names_.size(); ++i)
      recorder.add_node(hosts_.empty() ? run_.node(i).node_id() : *identity_of(names_[i]), run_.state().hosts[i],
                        names_[i]);
  }

  std::shared_ptr<const sim::run_picture> complete_picture() override {
    auto& known = world_.recorder()->names.known;
    for (const auto& [id, node] : run_.state().owners) known.add(id, '@' + names_[node]);
    if (const auto& domain = run_.state().domain) {
      known.add(domain->domain(), '#' + printable(domain->rule.name));
      for (const auto& topic : domain->topics) known.add(topic.value.topic, '#' + printable(topic.value.name));
    }
    return std::make_shared<const sim::run_picture>(world_.end_picture());
  }

  void note_set_up() override { note_progress(); }

  void share_peers(const std::vector<std::pair<std::string, std::string>>& engines,
                   std::map<std::string, identity> peers) override {
    const auto shared = std::make_shared<const internal::peer_list>(std::move(peers));
    for (const auto& [node, engine] : engines) {
      hosts_.at(node).engines.peers[engine] = shared;
      note_progress();
    }
  }

  std::optional<traffic_sample> sent() override {
    std::uint64_t bytes = 0;
    if (!bare_)
      for (const auto& [name, h] : hosts_) bytes += h.backend ? bytes_sent_by(*h.backend) : 0;
    return traffic_.sample(bytes, world_.wires().counts());
  }

  expected<judged_domain> open_domain(const std::vector<std::uint32_t>& members, step_scope& scope) override {
    auto& d = *run_.state().domain;
    d.seal(run_.state());
    const auto agree = [&]() -> expected<unit> {
      while (const auto left = unsettled(run_.state()))
        if (const auto waited = scope.pause(); !waited) return error{waited.code(), left->text};
      return ok();
    };
    for (const auto member : members) { // introducers that enter at the same time would each found an instance
      sim::enter_work{member}.run(run_.state().work);
      if (d.introduces(member)) HANSE_CHECK(agree());
    }
    HANSE_CHECK(agree());
    judged_domain made{run_.state().work, d.owner, d.advert, d.keys, d.wrong_keys, {}};
    for (const auto& topic : d.topics) made.topics.push_back(topic.value.topic);
    return made;
  }

  step_result perform_schedule(step_scope& scope) override {
    run_.begin();
    const auto is_cut_short = [&] { return run_.verdict() || !restarted_ || scope.abort.is_set(); };
    const auto is_in_time = wait([&] { return !run_.has_faults_left() || is_cut_short(); }, scope.deadline);
    if (is_in_time && !is_cut_short() && !plan_.is_judged) run_.heal();
    wait([this] { return have_switched(); });
    if (scope.abort.is_set()) return errc::cancelled;
    HANSE_CHECK(verdict());
    HANSE_CHECK(programs_work());
    if (!is_in_time) return errc::timed_out;
    HANSE_CHECK(restarted_);
    return step_outcome{plan_.actions.size(), ""};
  }

  expected<sim::counts> conclude_work(step_scope& scope) override {
    if (plan_.steps_begin_with_faults) run_.settle();
    wait([&] { return run_.is_over() || scope.abort.is_set(); }, now() + milliseconds{run_.settling_max_ms()});
    if (scope.abort.is_set()) return errc::cancelled;
    HANSE_CHECK(restarted_);
    if (!run_.verdict()) run_.conclude();
    HANSE_CHECK(verdict());
    auto checked = run_.checked();
    if (hosts_.empty()) return checked;
    run_.dismiss();
    // Processes count the same work under these names.
    if (const auto calls = run_.state().planned_deliveries; calls > 0) checked["calls"] = calls;
    if (plan_.scenario.domain) checked["assertions"] = 1;
    return checked;
  }

  std::optional<sim::run_result> result() override {
    for (const auto& scheme : memory_ ? memory_->stand_ins() : std::set<std::string>{})
      network.note += (network.note.empty() ? "" : "; ") + ("the simulator stood in for " + scheme) +
                      "://, whose code needs a machine and did not run";
    if (journal_ && controls_.checks() > 0) journal_->count_checked("expectations", controls_.checks());
    auto ran = run_.result();
    ran.round_fields = world_.faulty().round_fields();
    ran.attack_hits = world_.faulty().attack_counts();
    ran.hit_aims = stage_.hit_aims();
    ran.undone_turns = reports_.undone_turns;
    ran.adversary_deeds = stage_.adversary_deeds();
    ran.restated = world_.faulty().restated();
    for (auto& [name, h] : hosts_)
      for (auto& program : h.programs) program.kill(); // its notes would come too late for the report
    return ran;
  }

  expected<unit> set_commit_time(const std::string& name, time_ms ms) override {
    world_.set_commit_time(name, ms, ms);
    slowed_.insert(name);
    return ok();
  }

private:
  struct host {
    std::uint32_t index = 0;
    std::uint32_t starts = 0;
    std::unique_ptr<node_config> config;      ///< null for a bare node
    std::string config_text;                  ///< from which `config` was parsed
    std::shared_ptr<block_table> content;     ///< null for a bare node
    std::shared_ptr<simulated_mirror> mirror; ///< null without that setting
    simulated_engines engines;
    task_mutex changing;                   ///< held while the node starts or ends
    std::shared_ptr<node_backend> backend; ///< null unless it runs; each request holds a copy
    std::uint32_t switches = 0;            ///< tasks that end or start it
    std::vector<program_launch> launches;
    std::list<simulated_program> programs; ///< they end before the backend
  };

  test::node_switches switches() {
    if (plan_.nodes.empty()) return {};
    const auto by = [this](void (simulation::*change)(const std::string&, host&)) {
      return [this, change](std::uint32_t node) { switch_node(names_[node], change); };
    };
    return {by(&simulation::crash_node), by(&simulation::restart_node), by(&simulation::stop_node)};
  }

  expected<unit> verdict() {
    if (!run_.verdict()) return ok();
    has_told_verdict_ = true;
    return verdict_of(run_.state().judge);
  }

  expected<unit> programs_work() const {
    if (reports_.verdict) return *reports_.verdict;
    return ok();
  }

  bool is_twin(const std::string& name) { return world_.faulty().is_twin(name); }
  bool is_judged(const std::string& name) { return !run_.is_dismissed() && !is_twin(name); }
  bool is_experiment() const { return (journal_ && journal_->is_measured()) || !plan_.figures.empty(); }
  bool have_switched() const { return std::ranges::all_of(switches_, &task::has_ended); }

  static std::uint64_t bytes_sent_by(node_backend& backend) {
    return backend.own_node().services().counters.bytes_sent.value;
  }

  /// The processor decides the form of batches, and so what a node draws. All nodes of an experiment have the same one,
  /// so that `sim run` repeats a run of `sim compare`. A search for bugs draws it.
  void choose_processor(machine_traits& machine) const {
    if (!is_experiment() && has_rules(plan_)) return;
    machine.has_sha256 = true; // as most servers have; without it, a lone message takes 73 bytes more
    machine.reads_blake3 = has_blake3();
  }

  std::string running_engine() const {
    const auto h = hosts_.find(std::string{world_.running_node()});
    const auto engine = world_.running_engine();
    return engine.empty() && h != hosts_.end() ? h->second.engines.starting : engine;
  }

  void add_mirror(const std::string& name, host& h, node_tuning& tuning) {
    if (!h.mirror) h.mirror = std::make_shared<simulated_mirror>(world_.disk_of(name));
    tuning.add_mirror = [&h](const auto&, const services_ptr& services) -> expected<std::shared_ptr<record_store>> {
      HANSE_CHECK(h.mirror->start(h.config->data_path(), services->now_ms()));
      return std::shared_ptr<record_store>{h.mirror};
    };
  }

  expected<unit> boot_bare(const std::string& name, host& h) {
    const auto simulate = [&](node_options& o) {
      reports_.follow_log(name, h.index, o);
      auto& observers = world_.power_on(name, o).environment.observers;
      // The world's observer keeps a second copy of each engine event. A node with any observer logs each undone turn.
      static node_observer idle;
      if (!needs_events_ && !world_.recorder()) observers = {&idle};
    };
    HANSE_TRY(h.backend, bare_->start(name, h.engines, simulate));
    run_.state().record(sim::trace_kind::start, h.index, ++h.starts);
    if (!is_twin(name)) controls_.node_started(name);
    return ok();
  }

  expected<unit> boot(const std::string& name, host& h) {
    note_progress();
    if (bare_) return boot_bare(name, h);
    HANSE_TRY(auto text, read_text_file(directory_ / name / "config.json", json_file_size_max));
    if (h.starts == 0 || text != h.config_text) {
      HANSE_TRY(auto parsed, simulated_config(text, directory_ / name));
      h.config = std::make_unique<node_config>(std::move(parsed));
      h.config_text = std::move(text);
    }
    auto backend = std::make_shared<runtime_backend>(
        *h.config, node_secrets{world_.key(names_[h.index]), {}}, [](const error&) {}, &world_.actors(), &h.engines);
    const auto simulate = [this, name, &h](node_options& o) {
      reports_.follow_log(name, h.index, o);
      if (!plan_.stores_content) { // opening the databases of content would be a third of the start
        auto parts = std::make_shared<part_options>(*o.parts);
        if (!h.content || (h.mirror && h.mirror->has_lost_local_disk()))
          h.content = std::make_shared<memory_block_table>();
        parts->blocks.table = h.content;
        o.parts = std::move(parts);
      }
      if (plan_.scenario.strangers) world_.allow_strangers();
      auto& tuning = world_.power_on(name, o);
      if (o.memory) memory_ = o.memory.get();
      if (!h.config->mirror.empty()) add_mirror(name, h, tuning);
      choose_processor(tuning.environment.machine);
      if (journal_ && journal_->is_measured()) traffic_.equip(tuning, plan_.links_on_use);
      tuning.share_adverts = plan_.scenario.gossip;
      if (is_judged(name)) run_.node(h.index).equip(o, tuning);
      if (plan_.links_on_use && !is_twin(name)) adverts_.equip(name, o, tuning);
      if (plan_.links_on_use && !has_domain_) tuning.share_adverts = false; // no node needs to hear of all others
      auto& environment = tuning.environment;
      environment.shares_metrics = true;
      environment.skips_audits = is_experiment(); // it does not look for bugs in Hanse
      environment.now_us = [&h, clock = environment.now_us] {
        return clock() + static_cast<std::uint64_t>(1000 * h.config->control.clock_ahead_ms);
      };
      environment.run_actors = [this, name, run_world = environment.run_actors](const condition& done) {
        if (is_world_running_) return run_world(done); // the work calls nodes from there, and no task may interrupt it
        const internal::cause_scope others_run{0};
        wait(done);
        world_.work_for(name);
      };
    };
    HANSE_CHECK(make_private_directory(h.config->data_dir));
    HANSE_CHECK(backend->start(make_lab_probe(*backend, probe_place::simulation), simulate));
    if (is_judged(name)) run_.node(h.index).board(backend->own_node());
    ++h.starts;
    h.backend = backend;
    if (!is_twin(name)) controls_.node_started(name);
    launch_programs(name, h);
    return ok();
  }

  void launch_programs(const std::string& name, host& h) {
    for (const auto& launch : h.launches) h.programs.emplace_back(place_of_programs(name, h), launch);
  }

  program_place place_of_programs(const std::string& name, const host& h) {
    const auto reads_fields = [](const sim::action& a) {
      return a.is<sim::interception>() || a.is<sim::adversary_fault>();
    };
    const auto on_failure = [this, name, index = h.index](const check_verdict& why) {
      if (!stage_.has_failed_disk(index))
        reports_.fail(why, {.nodes = {name}}); // otherwise, its node has stopped the engine
    };
    return {.world = world_,
            .backend = *h.backend,
            .node = name,
            .directory = directory_ / name,
            .wall_ms = [&clock = h.backend->own_node().services()] { return clock.now_ms(); },
            .hash_seed = plan_.seed.value_or(1) + h.index,
            .needs_field_names = std::ranges::any_of(plan_.actions, reads_fields),
            .abort = abort_,
            .may_fail = plan_.engines_may_fail,
            .on_failure = on_failure,
            .note =
                [this](const std::string& text) {
                  if (journal_) journal_->note_unjudged(text);
                },
            .draw =
                [this, name](std::string text) {
                  if (auto* recorder = world_.recorder())
                    recorder->picture.add({sim::moment_kind::misdeed, name, text});
                  note("misdeed", name, std::move(text));
                },
            .writes_left = [this, name, index = h.index] { return is_twin(name) ? 0 : stage_.writes_left(index); },
            .count_writes = std::bind_front(&test::world_stage::count_writes, &stage_, h.index)};
  }

  /// Waits until the programs of a node host their engines, or a fault has ended them.
  expected<unit> await_programs(const std::string& name, const step_scope& scope) {
    const auto& programs = hosts_.at(name).programs;
    const auto late = [&] { return std::ranges::find(programs, false, &simulated_program::is_ready); };
    wait([&] { return reports_.verdict || scope.abort.is_set() || late() == programs.end(); },
         std::min(scope.deadline, now() + plan_.ready_timeout));
    HANSE_CHECK(programs_work());
    if (late() == programs.end()) return ok();
    if (scope.abort.is_set()) return errc::cancelled;
    const auto& engine = late()->engine;
    return error{errc::timed_out,
                 "the program of " + name + '/' + engine + " hosts no engine called \"" + engine + '"'};
  }

  void shut_down(const std::string& name, host& h, bool crashes) {
    auto backend = std::move(h.backend);
    if (!backend) return;
    controls_.node_ended(name);
    note_progress();
    traffic_.add_bytes(bytes_sent_by(*backend));
    const auto lose_power = [&] {
      if (is_twin(name)) world_.power_off(name);
      if (world_.has_power(name)) run_.suffer(sim::trace_kind::crash, h.index, 0);
    };
    if (!bare_ && !is_twin(name)) run_.node(h.index).destroy();
    if (crashes) lose_power();
    backend->life().begin_ending();
    std::exchange(h.programs, {}).clear();          // other tasks read the list while this one waits
    wait([&] { return backend.use_count() == 1; }); // for the requests under way
    backend.reset();
    lose_power();
  }

  /// Ends or starts a node for the stage. That takes a task, because the stage calls while the world runs.
  void switch_node(const std::string& name, void (simulation::*change)(const std::string&, host&)) {
    if (reports_.is_closing) return;
    auto& h = hosts_.at(name);
    ++h.switches;
    switches_.emplace_back([this, name, &h, change] {
      switches_.remove_if([](const task& t) { return t.has_ended(); }); // here, so that no task waits for itself
      (this->*change)(name, h);
      --h.switches;
    });
  }

  void crash_node(const std::string& name, host& h) {
    const std::lock_guard lock{h.changing};
    shut_down(name, h, true);
  }

  void stop_node(const std::string& name, host& h) {
    const std::lock_guard lock{h.changing};
    shut_down(name, h, false);
    stage_.has_shut_down(h.index);
  }

  void restart_node(const std::string& name, host& h) {
    std::unique_lock lock{h.changing};
    if (h.starts == 0 || h.backend || !restarted_) return; // a node that joins late waits for its step
    auto started = boot(name, h);
    lock.unlock(); // the next fault may end the node while it is called
    if (started && after_restart) started = finish_restart(name);
    if (restarted_) restarted_ = std::move(started);
  }

  expected<unit> finish_restart(const std::string& name) {
    step_scope scope{now() + plan_.ready_timeout, *abort_};
    HANSE_CHECK(await_programs(name, scope));
    const auto call = after_restart; // the run may have ended meanwhile, or end during the call
    if (!call) return ok();
    ++calls_after_restart_;
    auto done = call(name, scope);
    --calls_after_restart_;
    return done;
  }

  void note(const char* what, const std::string& node, std::string text) {
    if (journal_) journal_->add(trace_moment{journal_->now_us(), what, node, std::move(text)});
  }

  /// Only latencies with fractions let the microseconds mean anything.
  steady_time now() const override {
    if (world_.network().has_fractions()) return steady_time{std::chrono::microseconds{world_.now_us()}};
    return steady_time{milliseconds{world_.now_ms()}};
  }

  void run_until(const condition& done, steady_time deadline) override {
    const auto left = std::chrono::ceil<milliseconds>(std::min(deadline, now() + std::chrono::hours{1}) - now());
    is_world_running_ = true;
    world_.run_until([&] { return world_.is_idle() && done(); }, static_cast<time_ms>(left.count()));
    is_world_running_ = false;
  }

  const scenario_file& plan_;
  const std::filesystem::path directory_;
  const std::vector<std::string> names_;
  const mem_network* memory_ = nullptr; ///< of the world, once a node has started
  std::map<std::string, host> hosts_;
  std::set<std::string> shaped_, slowed_; ///< the nodes whose links or disks a step has changed
  run_journal* journal_ = nullptr;
  expected<unit> restarted_ = ok();                       ///< the first error of a start after a fault
  const stop_event* abort_ = nullptr;                     ///< of the run
  std::optional<sim::real_value_signatures> real_values_; ///< because programs verify them
  bool is_world_running_ = false, has_told_verdict_ = false;
  const bool needs_events_ = std::ranges::any_of(plan_.scenario.faults, &sim::fault_rule::follows_events) ||
                             std::ranges::any_of(plan_.actions, &sim::action::is<sim::adversary_fault>);
  const bool has_domain_ = plan_.scenario.domain || has_step(plan_.steps, "domain_create");
  shared_adverts adverts_;
  traffic_counter traffic_;
  const crash_witness witness_{[this] { return world_.running_node(); }, [this] { return world_.now_ms(); },
                               [this] { return running_engine(); }};
  plugin_controls controls_{names_, plan_.seed.value_or(1)};
  engine_reports reports_{plan_};
  sim::simulated_run run_;
  test::world& world_ = run_.state().world;
  test::world_stage& stage_ = run_.state().stage;
  std::optional<bare_nodes> bare_; ///< with "fidelity": "engines"
  std::list<task> switches_;
  std::size_t calls_after_restart_ = 0; ///< under way
  std::optional<run_tracer> tracer_;
};

} // namespace

void prepare_simulations() {
  (void)register_types({}); // only a plug-in can fail
}

expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file& plan,
                                                          const std::filesystem::path& directory) {
  // Plug-ins are loaded before the actor system is made. The nodes of a group have the same ones.
  for (std::size_t first = 0;
       const auto& group : plan.nodes.empty() ? std::vector<sim::node_group>{} : plan.scenario.groups) {
    const auto& n = plan.nodes[std::exchange(first, first + group.count)];
    HANSE_TRY(const auto config, simulated_config(provisional_config(*n.config, directory), directory / n.name));
    HANSE_CHECK(register_types(config));
    note_progress();
  }
  prepare_simulations();
  return std::unique_ptr<simulated_nodes>{std::make_unique<simulation>(plan, directory)};
}

} // namespace hanse::app
