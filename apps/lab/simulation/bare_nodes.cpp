// See bare_nodes.hpp.
#include "hanse/lab/simulation/bare_nodes.hpp"

#include "hanse/actors/base/internal/limit_books.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/lab/simulation/set_up_progress.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/engines/interfaces.hpp"

namespace hanse::app {
namespace {

/// Answers the two commands that steps may give a bare node.
class bare_backend final : public node_backend {
public:
  bare_backend(std::unique_ptr<node> started, std::size_t engines) : node_(std::move(started)), starts_left_(engines) {
    commands.insert(
        serve<status_request>([this](const status_request&) { return status_request::reply{.id = node_->id()}; }));
    commands.insert(serve<send_request>(&bare_backend::call, *this));
  }

  node_life& life() noexcept override { return life_; }
  node& own_node() noexcept override { return *node_; }

private:
  expected<send_request::reply> call(send_request r) {
    // One call for each engine belongs to the set-up. Starting very many engines at one instant must not look like a
    // hang.
    if (starts_left_ > 0) {
      --starts_left_;
      note_progress();
    }
    const auto& core = *node_->core();
    const bool as_msgpack = r.arguments.msgpack.has_value();
    HANSE_TRY(const auto source, r.from.empty() ? node_->id() : core.catalog->find(core, r.from));
    HANSE_TRY(const auto destination, identity::parse(r.destination));
    HANSE_TRY(auto body, body_of(std::move(r.arguments)));
    auto p = note_to(source, destination, r.protocol, shared_bytes{std::move(body)});
    p.message.kind = message_kind::ask;
    p.reliable = r.reliable;
    HANSE_TRY(const auto a, wait_for(*node_, life_, std::move(p), milliseconds{r.timeout_ms}));
    send_request::reply sent{.destination = destination};
    HANSE_CHECK(add_results(sent, a.body.view(), as_msgpack, r.exact_reply));
    return sent;
  }

  node_life life_{[](const error&) {}};
  const std::unique_ptr<node> node_;
  std::size_t starts_left_;
};

/// Most nodes never have a warning, and then need no directory and no file.
void append_to_log(const std::filesystem::path& directory, log_level level, std::string_view event,
                   const log_fields& fields) {
  if (!make_private_directory(directory)) return;
  log_file file;
  if (const auto sink = file.open_among_many(directory / "node.log")) (*sink)(level, event, fields);
}

} // namespace

bare_nodes::bare_nodes(test::world& world, const std::filesystem::path& directory)
    : network(world), world_(world), directory_(directory), types_(engines::builtin()) {
  internal::capacity with_books;
  internal::open_books(with_books);
  limits_->nodes = with_books.nodes; // so a node opens no books, which would be a third of its memory
  limits_->nodes->set_default(true); // the nodes of a run have one operator
}

const key_pair& bare_nodes::key_of(const std::string& node, const engine_config& engine) {
  return world_.key(node + '/' + engine.name);
}

expected<unit> bare_nodes::prepare(node_configs configs) {
  HANSE_CHECK(add_plugin_engines(types_));
  nlohmann::json last_engines;
  auto parsed = std::make_shared<const std::vector<engine_config>>();
  for (auto& [name, config] : configs) {
    note_progress();
    if (config["engines"] != last_engines) {
      last_engines = config["engines"];
      if (last_engines.is_null()) config.erase("engines");
      HANSE_TRY(auto whole, parse_node_config(to_line(config), directory_ / name / "config.json"));
      parsed = std::make_shared<const std::vector<engine_config>>(std::move(whole.engines));
    }
    engines_.emplace_hint(engines_.end(), name, parsed);
    network.add_address(world_.key(name).identity(), name);
    for (const auto& e : *parsed) network.add_address(key_of(name, e).identity(), name);
  }
  return ok();
}

expected<std::shared_ptr<node_backend>> bare_nodes::start(const std::string& name, simulated_engines& engines,
                                                          const std::function<void(node_options&)>& simulate) {
  const auto original = name.substr(0, name.find('\'')); // of a twin
  auto tuning = std::make_shared<node_tuning>();
  tuning->stand_in_router = [&](node_core& core) { return network.attach(name, core); };
  tuning->environment.is_monitored = false;
  tuning->environment.run_later = [&world = world_](time_ms delay_ms, std::function<void()> action) {
    if (delay_ms == 0) return world.when_idle(std::move(action)); // a sweep then finds the engines done with a sender
    world.network().at_us(world.now_us() + 1000 * delay_ms, std::move(action));
  };
  tuning->environment.capacity = limits_;
  node_options options{.name = name};
  options.key = world_.key(original);
  options.log = log_level::warning;
  options.sink = [&directory = directory_, name](log_level level, std::string_view event, const log_fields& fields) {
    append_to_log(directory / name, level, event, fields);
  };
  options.tuning = std::move(tuning);
  simulate(options);
  HANSE_TRY(auto started, node::start(world_.actors(), std::move(options)));
  const auto& configured = *engines_.at(original);
  for (const auto& e : configured)
    started->core()->catalog->declare(e.name, key_of(original, e).identity(), types_.interface_of_type(e.type), e.peers,
                                      engines.peers_of(e.name));
  for (const auto& e : configured) {
    engine_options own{.name = e.name, .key = key_of(original, e), .peers = e.peers};
    own.callers = e.access.callers;
    own.handler_callers = e.access.handler_callers;
    own.shared_peers = engines.peers_of(e.name);
    engines.starting = e.name;
    const auto spawned = types_.spawn(*started, e.type, std::move(own), e.parameters);
    engines.starting.clear();
    if (!spawned) return error{spawned.code(), "engine " + e.name + ": " + spawned.error().detail};
  }
  return std::shared_ptr<node_backend>{std::make_shared<bare_backend>(std::move(started), configured.size())};
}

} // namespace hanse::app
