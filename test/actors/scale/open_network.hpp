// Simulated nodes that know only the contacts that they are given, each with some engines. bench/lookup.cpp uses it,
// too.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/lab/replicas/stand_in_signatures.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/test/world.hpp"

using doubler_actor = caf::typed_actor<caf::result<std::int32_t>(std::int32_t)>;
HANSE_PROTOCOL(doubler_actor, "doubler/1.0")

namespace hanse::test {

struct doubler {
  explicit doubler(doubler_actor::pointer) {}
  static doubler_actor::behavior_type make_behavior() {
    return {[](std::int32_t x) { return 2 * x; }};
  }
};

class open_network {
public:
  open_network(std::uint64_t seed, std::size_t engines, std::uint64_t flooded_nodes, const sim_path& path = usual_path,
               bool has_one_operator = false)
      : w(seed, path), engines_(engines), flooded_nodes_(flooded_nodes), has_one_operator_(has_one_operator) {}
  open_network(const open_network&) = delete;
  open_network& operator=(const open_network&) = delete;

  ~open_network() {
    for (const auto& name : names) w.power_off(name); // all at once, so that none reacts to the end of another
  }

  /// Starts a node with its engines, and adds its contacts.
  node& start(const std::string& name, const std::vector<std::string>& contacts, node_options options = {}) {
    options.key = w.key(name);
    options.log = log_level::quiet;
    options.limits.flooded_nodes = flooded_nodes_;
    for (const auto& contact : contacts) options.peers.push_back(nodes_.at(contact)->ticket());
    auto& tuning = w.power_on(name, options);
    tuning.environment.shares_metrics = true;
    tuning.adjust_directory = [this](directory_options& o) {
      o.read_advert = std::bind_front(&open_network::read, this);
      if (has_one_operator_) o.established_trust = trust_default;
    };
    auto& started = *(nodes_[name] = node::start(w.actors(), std::move(options)).value());
    names.push_back(name);
    for (std::size_t i = 0; i < engines_; ++i) host(name, engine_name(name, i));
    return started;
  }

  /// Starts a node whose contacts are random running nodes, and returns its name.
  std::string join(std::size_t contacts) {
    std::set<std::string> chosen;
    while (chosen.size() < std::min(contacts, names.size())) chosen.insert(any_node());
    auto name = "n" + std::to_string(joined_++);
    start(name, {chosen.begin(), chosen.end()});
    return name;
  }

  /// Lets nodes join one after the other, and waits until they have published their engines.
  void grow(std::size_t count, std::size_t contacts, time_ms pause_ms = 200) {
    for (std::size_t i = 0; i < count; ++i) {
      join(contacts);
      w.run_for(pause_ms);
    }
    w.run_for(30'000);
  }

  /// Ends a node without a word. Dials to it get no answer.
  void vanish(const std::string& name) {
    w.power_off(name);
    w.network().set_nat(name, true);
    nodes_.erase(name);
    std::erase(names, name);
  }

  void host(const std::string& name, const std::string& engine, engine_options options = {}) {
    options.key = w.key(engine);
    options.name = engine;
    w.expect(at(name).spawn_engine<doubler_actor, doubler>(std::move(options)).has_value(), "an engine starts");
  }

  node& at(const std::string& name) {
    w.work_for(name);
    return *nodes_.at(name);
  }

  static std::string engine_name(const std::string& node, std::size_t number) {
    return node + '/' + std::to_string(number);
  }
  std::string any_node() { return names[w.random().below(names.size())]; }
  std::string any_engine() {
    const auto name = any_node();
    return engine_name(name, w.random().below(engines_));
  }

  doubler_actor handle(const std::string& from, const std::string& engine, const remote_options& options = {}) {
    return at(from).remote<doubler_actor>(w.key(engine).identity(), options);
  }
  reply<std::int32_t> call(const std::string& from, const std::string& engine) {
    return w.call<std::int32_t>(handle(from, engine), std::int32_t{21});
  }
  caf::expected<std::int32_t> ask(const std::string& from, const std::string& engine,
                                  const remote_options& options = {}) {
    return w.ask<std::int32_t>(handle(from, engine, options), std::int32_t{21});
  }

  /// Of nodes and engines.
  std::size_t adverts_at(const std::string& name) { return at(name).peers()->size() + at(name).engines()->size(); }

  /// The adverts that were verified once for all nodes. They are not part of any node's memory.
  void forget_verified() { verified_ = {}; }

private:
  expected<any_signed_advert> read(const bytes& wire) {
    const std::string key{as_text(wire)};
    if (const auto known = verified_.find(key); known != verified_.end()) return known->second;
    HANSE_TRY(auto advert, decode_any_advert(wire));
    return verified_.emplace(key, std::move(advert)).first->second;
  }

  sim::stand_in_signatures signatures_;
  std::unordered_map<std::string, any_signed_advert> verified_;

public:
  world w;
  std::vector<std::string> names; ///< of the running nodes

private:
  std::size_t engines_, joined_ = 0;
  std::uint64_t flooded_nodes_;
  bool has_one_operator_; ///< then all nodes are established
  std::map<std::string, std::unique_ptr<node>> nodes_;
};

} // namespace hanse::test
