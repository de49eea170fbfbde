// See bare_nodes.hpp.
#include "hanse/lab/simulation/bare_nodes.hpp"

#include "hanse/actors/base/internal/limit_books.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/node/commands/json_body.hpp"
#include "hanse/node/commands/own_messages.hpp"
#include "hanse/node/engines/interfaces.hpp"

namespace hanse::app {
namespace {

/// Answers the two commands that steps may give a bare node.
class bare_backend final : public node_backend {
public:
  explicit bare_backend(std::unique_ptr<node> started) : node_(std::move(started)) {
    commands.insert(
        serve<status_request>([this](const status_request&) { return status_request::reply{.id = node_->id()}; }));
    commands["send"].answer = [this](control_request& r) { return call(r); };
  }

  node_life& life() noexcept override { return life_; }
  node& own_node() noexcept override { return *node_; }

private:
  control_result call(control_request& r) {
    const auto to = r.in.required_text("destination"), from = r.in.text("from"), protocol = r.in.protocol("protocol");
    const auto& given = read_body_keys(r.in);
    const milliseconds timeout{r.in.number("timeout_ms", 0, ttl_max_ms, 10'000)};
    const auto wants_exact_reply = r.in.flag("exact_reply"), is_reliable = r.in.flag("reliable");
    for (const auto* key : {"expect_reply", "follow_trace", "any_security", "hedged"}) (void)r.in.flag(key);
    HANSE_CHECK(r.check());
    const auto& core = *node_->core();
    HANSE_TRY(const auto source, from.empty() ? node_->id() : core.catalog->find(core, from));
    HANSE_TRY(const auto destination, identity::parse(to));
    HANSE_TRY(const auto spoken, parse_protocol_id(protocol));
    HANSE_TRY(auto body, body_in(given));
    auto p = note_to(source, destination, spoken, shared_bytes{std::move(body)});
    p.message.kind = message_kind::ask;
    p.reliable = is_reliable;
    HANSE_TRY(const auto a, wait_for(*node_, life_, std::move(p), timeout));
    nlohmann::json result{{"reply", nullptr}, {"exact_reply", to_hex(a.body.view())}};
    const auto added = add_body(result, "reply", a.body.view(), given.contains("msgpack"));
    if (!added && !wants_exact_reply) return added.error();
    return result;
  }

  node_life life_{[](const error&) {}};
  const std::unique_ptr<node> node_;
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
  standings_ = with_books.nodes;
  standings_->set_default(true); // the nodes of a run have one operator
}

const key_pair& bare_nodes::key_of(const std::string& node, const engine_config& engine) {
  return world_.key(node + '/' + engine.name);
}

expected<unit> bare_nodes::prepare(node_configs configs) {
  HANSE_CHECK(add_plugin_engines(types_));
  nlohmann::json last_engines;
  auto parsed = std::make_shared<const std::vector<engine_config>>();
  for (auto& [name, config] : configs) {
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
  auto tuning = std::make_shared<node_tuning>();
  tuning->stand_in_router = [&](node_core& core) { return network.attach(name, core); };
  tuning->environment.shares_metrics = true;
  tuning->environment.run_later = [&world = world_](time_ms delay_ms, std::function<void()> action) {
    world.network().at_us(world.now_us() + 1000 * delay_ms, std::move(action));
  };
  tuning->environment.capacity.nodes = standings_; // so the node opens no books, which would be a third of its memory
  node_options options{.name = name};
  options.key = world_.key(name);
  options.log = log_level::warning;
  options.sink = [&directory = directory_, name](log_level level, std::string_view event, const log_fields& fields) {
    append_to_log(directory / name, level, event, fields);
  };
  options.tuning = std::move(tuning);
  simulate(options);
  HANSE_TRY(auto started, node::start(world_.actors(), std::move(options)));
  const auto& configured = *engines_.at(name);
  for (const auto& e : configured) started->core()->catalog->reserve_name(e.name, key_of(name, e).identity());
  for (const auto& e : configured) {
    engine_options own{.name = e.name, .key = key_of(name, e), .peers = e.peers};
    own.callers = e.access.callers;
    own.handler_callers = e.access.handler_callers;
    if (const auto shared = engines.peers.find(e.name); shared != engines.peers.end())
      own.shared_peers = shared->second;
    engines.starting = e.name;
    const auto spawned = types_.spawn(*started, e.type, std::move(own), e.parameters);
    engines.starting.clear();
    if (!spawned) return error{spawned.code(), "engine " + e.name + ": " + spawned.error().detail};
  }
  return std::shared_ptr<node_backend>{std::make_shared<bare_backend>(std::move(started))};
}

} // namespace hanse::app
