// See ../stack.hpp.
#include "hanse/actors/stack.hpp"

#include "hanse/actors/engine/engine_registry.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"

#include <format>
#include <fstream>
#include <nlohmann/json.hpp>

namespace hanse {
namespace {

constexpr std::uintmax_t stack_file_size_max = 1 << 20;

/// Throws std::exception for a mistake.
void change_engine(stack_engine& engine, const nlohmann::json& given) {
  if (!given.is_object()) throw std::invalid_argument{"an engine is an object, such as {\"type\": \"raft\"}"};
  if (given.contains("command") || given.value("type", engine.type) != engine.type) engine = {engine.name};
  for (const auto& [key, value] : given.items()) {
    if (key == "type")
      value.get_to(engine.type);
    else if (key == "command")
      value.get_to(engine.command);
    else if (key == "protocol")
      value.get_to(engine.protocol);
    else if (key == "parameters" && value.is_object())
      engine.parameters = value.dump();
    else if (key != "name" || value != engine.name)
      throw std::invalid_argument{
          std::format(R"(the engine "{}" cannot have this "{}"; an engine of a stack has "name", )"
                      R"("type" or "command" with "protocol", and an object "parameters")",
                      engine.name, key)};
  }
  if (engine.type.empty() == engine.command.empty() || engine.command.empty() != engine.protocol.empty())
    throw std::invalid_argument{
        std::format(R"(the engine "{}" needs either a "type", or a "command" and a "protocol")", engine.name)};
}

} // namespace

expected<stack> stack::load(const std::filesystem::path& file) try {
  if (std::filesystem::file_size(file) > stack_file_size_max) throw std::invalid_argument{"it is larger than 1 MiB"};
  const auto root = nlohmann::json::parse(std::ifstream{file});
  if (root.size() != 1 + root.count("description") || !root.contains("engines") || !root["engines"].is_array())
    throw std::invalid_argument{R"(expected {"engines": [{"name": …, "type": …}, …]})"};
  stack read;
  for (const auto& given : root["engines"]) {
    const std::string name = given.at("name");
    if (std::ranges::contains(read.engines, name, &stack_engine::name))
      throw std::invalid_argument{"two engines are called \"" + name + '"'};
    change_engine(read.engines.emplace_back(name), given);
  }
  return read;
} catch (const std::filesystem::filesystem_error& e) {
  return error{errc::io_error, std::format("cannot read the stack {}: {}", file.string(), e.code().message())};
} catch (const std::exception& e) {
  return error{errc::bad_config, std::format("the stack {}: {}", file.string(), e.what())};
}

expected<stack> stack::with(std::string_view changes) const try {
  auto changed = *this;
  for (const auto all = nlohmann::json::parse(changes); const auto& [name, given] : all.items()) {
    const auto engine = std::ranges::find(changed.engines, name, &stack_engine::name);
    if (engine == changed.engines.end()) throw std::invalid_argument{"it has no engine \"" + name + '"'};
    change_engine(*engine, given);
  }
  return changed;
} catch (const std::exception& e) {
  return error{errc::bad_config, std::format("the stack cannot be changed: {}", e.what())};
}

expected<std::map<std::string, identity>> peers_in(const stack_members& members, const std::string& engine) {
  std::map<std::string, identity> peers;
  for (const auto& [node, engines] : members) {
    if (!engines.contains(engine))
      return error{errc::bad_config,
                   std::format(R"(the member "{}" lacks the identity of its engine "{}")", node, engine)};
    peers.emplace(node, engines.at(engine));
  }
  return peers;
}

expected<unit> engine_registry::spawn(node& n, const stack& engines, const stack_members& members,
                                      const std::function<key_pair(const std::string&)>& key_of) const {
  std::vector<engine_options> options;
  for (const auto& e : engines.engines) {
    if (e.type.empty())
      return error{errc::bad_config,
                   std::format(R"(the engine "{}" is a program, which only a scenario starts)", e.name)};
    HANSE_TRY(auto peers, peers_in(members, e.name));
    const auto& own =
        options.emplace_back(engine_options{.name = e.name, .key = key_of(e.name), .peers = std::move(peers)});
    n.core()->catalog->declare(e.name, own.key->identity(), interface_of_type(e.type), own.peers);
  }
  for (std::size_t i = 0; const auto& e : engines.engines)
    if (const auto started = spawn(n, e.type, std::move(options[i++]), e.parameters); !started)
      return error{started.code(), std::format("engine {}: {}", e.name, started.error().detail)};
  return ok();
}

} // namespace hanse
