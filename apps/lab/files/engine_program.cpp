#include "hanse/lab/files/engine_program.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

bool is_engine_program(const nlohmann::json& engine) {
  return engine.is_object() && engine.contains("command");
}

engine_program read_engine_program(object_reader& in) {
  engine_program program{in.name("name"), {}, in.has("maelstrom") ? in.choice("maelstrom", maelstrom_workloads()) : ""};
  const auto listed = in.required_list("command");
  for (const auto& word : listed) program.command.push_back(word.is_string() ? word.get<std::string>() : word.dump());
  if (program.command.empty()) in.problem("command", "expected a list of a program and its arguments");
  if (const auto* parameters = in.find("parameters")) {
    program.parameters = to_line(*parameters);
    if (!parameters->is_object()) in.problem("parameters", "expected an object");
  }
  // An engine with a `command` cannot have `callers`, because its program sets the rule when it registers the engine.
  if (in.find("callers")) in.problem("callers", "a program says itself who may call its engine; leave this key out");
  in.finish();
  return program;
}

} // namespace

std::optional<python_command> python_command_of(const std::vector<std::string>& command) {
  if (command.empty() || !std::filesystem::path{command[0]}.filename().string().starts_with("python"))
    return std::nullopt;
  std::size_t first = 1; // word of the program
  while (first < command.size() && command[first].starts_with('-') && command[first] != "-m") {
    if (command[first] == "-" || command[first] == "-c") return std::nullopt;
    first += command[first] == "-X" || command[first] == "-W" ? 2U : 1U;
  }
  if (first >= command.size() || command.back() == "-m") return std::nullopt;
  const auto program = command.begin() + static_cast<std::ptrdiff_t>(first);
  return python_command{{command.begin(), program}, {program, command.end()}};
}

void check_programs(object_reader& in, bool is_simulated) {
  const auto* engines = in.find("engines");
  for (std::size_t i = 0; engines && engines->is_array() && i < engines->size(); ++i) {
    if (!is_engine_program((*engines)[i])) continue;
    object_reader engine{in.problems(), (*engines)[i], in.path_of("engines") + "[" + std::to_string(i) + "]"};
    const auto program = read_engine_program(engine);
    if (is_simulated && (!program.maelstrom.empty() || !python_command_of(program.command)))
      engine.problem("command", "the simulator cannot run programs other than [\"python3\", \"FILE.py\", …] with the "
                                "package hanse; `hanse cluster run` can");
  }
}

std::vector<engine_program> take_programs(nlohmann::json& config) {
  std::vector<engine_program> programs;
  if (!config.contains("engines") || !config["engines"].is_array()) return programs;
  const auto nowhere = json_document::parse("{}", "");
  problem_list reported_before{*nowhere};
  auto others = nlohmann::json::array();
  for (const auto& engine : config["engines"]) {
    object_reader in{reported_before, engine, ""};
    if (is_engine_program(engine))
      programs.push_back(read_engine_program(in));
    else
      others.push_back(engine);
  }
  config["engines"] = std::move(others);
  return programs;
}

} // namespace hanse::app
