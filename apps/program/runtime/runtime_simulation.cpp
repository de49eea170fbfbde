// Runs the program's nodes in the world of the test kit, for `hanse sim run` of a scenario with steps.
#include "hanse/program/runtime/runtime_backend.hpp"

#include "hanse/program/base/text_file.hpp"
#include "hanse/program/cluster/simulated_nodes.hpp"
#include "hanse/program/commands/command.hpp"
#include "hanse/test/world.hpp"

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
  std::erase(config.schemes, "dtls");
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
      : directory_(std::move(directory)), world_(plan.seed.value_or(1), {.latency_min = 0, .latency_max = 1}) {
    for (const auto& n : plan.nodes) hosts_.try_emplace(n.name);
  }

  ~simulation() override {
    for (const auto& [name, h] : hosts_) end(name, true);
  }

  identity identity_of(const std::string& name) override { return world_.key(name).identity(); }

  expected<unit> start(const std::string& name) override {
    auto& h = hosts_.at(name);
    std::lock_guard lock{h.changing};
    if (h.backend) return error{errc::already_exists, name + " is running"};
    HANSE_TRY(const auto text, read_text_file(directory_ / name / "config.json", json_file_size_max));
    HANSE_TRY(h.config, simulated_config(text, directory_ / name));
    wait([] { return false; }, now() + milliseconds{20 + random().below(80)}); // as long as a process takes
    auto backend = std::make_shared<runtime_backend>(
        h.config, node_secrets{world_.key(name), {}}, [](const error&) {}, &world_.actors());
    backend->simulate = [this, name, &h](node_options& o) {
      o.sink = [this, write = o.sink](log_level level, std::string_view event, log_fields fields) {
        fields.emplace_back("virtual_ms", std::to_string(world_.now_ms()));
        write(level, event, fields);
      };
      auto& environment = world_.power_on(name, o).environment;
      environment.now_us = [&h, clock = environment.now_us] {
        return clock() + 1'000'000 * h.config.control.clock_ahead_s;
      };
      environment.run_actors = [this, name](const condition& done) {
        wait(done);
        world_.work_for(name);
      };
    };
    HANSE_CHECK(make_private_directory(h.config.data_dir));
    HANSE_CHECK(backend->start());
    h.backend = std::move(backend);
    return ok();
  }

  void end(const std::string& name, bool crashes) override {
    auto& h = hosts_.at(name);
    std::lock_guard lock{h.changing};
    auto backend = std::move(h.backend);
    if (!backend) return;
    pause(name, false);
    if (crashes) world_.power_off(name);
    backend->ending = true;
    wait([&] { return backend.use_count() == 1; }); // for the requests under way
    backend.reset();
    world_.power_off(name);
  }

  void pause(const std::string& name, bool paused) override { world_.pause(name, paused); }

  control_result ask(const std::string& name, const nlohmann::json& request, milliseconds timeout, int file) override {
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

  expected<unit> partition(const std::vector<std::vector<std::string>>& groups,
                           const std::vector<std::string>& mute) override {
    world_.heal();
    for (const auto& group : mute.empty() ? groups : std::vector(1, mute)) {
      std::set<std::string> inside{group.begin(), group.end()}, outside;
      for (const auto& [name, h] : hosts_)
        if (!inside.contains(name)) outside.insert(name);
      world_.network().partition(inside, outside, true, world_.now_ms());
    }
    return ok();
  }

  random_source& random() override { return world_.random(); }

private:
  struct host {
    node_config config;
    task_mutex changing;                      ///< held while the node starts or ends
    std::shared_ptr<runtime_backend> backend; ///< null unless it runs; each request holds a copy
  };

  steady_time now() const override { return steady_time{milliseconds{world_.now_ms()}}; }

  void run_until(const condition& done, steady_time deadline) override {
    const auto left = std::chrono::ceil<milliseconds>(std::min(deadline, now() + std::chrono::hours{1}) - now());
    world_.run_until([&] { return world_.is_idle() && done(); }, static_cast<time_ms>(left.count()));
  }

  const std::filesystem::path directory_;
  std::map<std::string, host> hosts_;
  test::world world_;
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
