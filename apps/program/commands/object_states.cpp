// See object_states.hpp.
#include "hanse/program/commands/object_states.hpp"

#include "hanse/common/json/json_document.hpp"
#include "hanse/protocols/turn/object_message.hpp"

#include <fstream>
#include <iostream>
#include <map>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t state_bytes_per_request = 256 * 1024; ///< so that it fits a message to another node

struct state_line {
  std::string key;
  bytes state;
};

struct set_states_options {
  std::string engine, file;
};

void print_states(command_context& c, const json& answer) {
  for (const auto& line : answer.at("states")) c.out << line.dump() << '\n';
}

/// Reads the state with `body_from_text`, which refuses a number that would change. `parse_json` only checks the
/// syntax, so that an error names the right column.
expected<state_line> state_in_line(const std::string& line) {
  HANSE_CHECK(parse_json(line));
  HANSE_TRY(const auto body, body_from_text('[' + line + ']'));
  std::optional<std::string> key;
  bytes state;
  if (body.size() > body_size_max)
    return error{errc::too_long, "a key with its state has at most " + std::to_string(body_size_max) + " bytes"};
  msgpack_reader in{body, SIZE_MAX};
  in.allow_arguments();
  in.array_exactly(1);
  for (auto members = in.map(2); members > 0; --members) {
    const auto name = in.text(codec_size_max);
    if (name == "key")
      key = in.text(codec_size_max);
    else if (name == "state")
      state = to_bytes(in.raw());
  }
  if (!in.finish() || !key || state.empty())
    return error{errc::bad_value, R"(write {"key": "…", "state": …}, as `hanse engine states` does)"};
  if (key->size() > object_key_size_max || key->find('\0') != key->npos)
    return error{errc::bad_value, "a key has at most " + std::to_string(object_key_size_max) + " bytes, and no zero"};
  HANSE_CHECK(check_values(state));
  return state_line{*std::move(key), std::move(state)};
}

expected<std::vector<state_line>> read_states(std::istream& lines) {
  std::vector<state_line> states;
  std::map<std::string, std::size_t> line_of_key;
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    const auto place = "line " + std::to_string(++number);
    if (number == 1 && line.starts_with("\xef\xbb\xbf")) line.erase(0, 3); // a byte order mark
    if (line.find_first_not_of(" \t\r") == line.npos) continue;
    auto state = state_in_line(line);
    if (!state)
      return error{state.code(),
                   place + ": " + (state.error().detail.empty() ? "the state is too large" : state.error().detail)};
    if (const auto [first, is_new] = line_of_key.try_emplace(state->key, number); !is_new)
      return error{errc::bad_value, place + " has the same key as line " + std::to_string(first->second)};
    states.push_back(*std::move(state));
  }
  if (!lines.eof()) return error{errc::io_error, "the file cannot be read"};
  return states;
}

/// It reads all lines first, so that a mistake in one of them changes nothing.
void set_states(command_context& c, const set_states_options& o) {
  std::ifstream file;
  if (o.file != "-") file.open(o.file);
  const auto states = read_states(o.file == "-" ? std::cin : file);
  if (!states) return c.fail("read " + o.file, states.error());
  std::size_t written = 0;
  do {
    auto part = json::array();
    for (std::size_t size = 0; written + part.size() < states->size() && size < state_bytes_per_request;) {
      const auto& [key, state] = (*states)[written + part.size()];
      part.push_back({{"key", key}, {"msgpack", to_hex(state)}});
      size += key.size() + state.size() + 32;
    }
    const auto doing =
        written == 0 ? std::string{"set the states"} : "set more than the first " + std::to_string(written) + " states";
    if (!c.ask(doing, {{"command", "engine_set_states"}, {"engine", o.engine}, {"states", part}})) return;
    written += part.size();
  } while (written < states->size());
  c.print(json{{"written", written}}, [&] { c.out << "states written: " << written << '\n'; });
}

} // namespace

void add_object_state_commands(CLI::App& engine, command_context& context) {
  const auto* engine_help = "The name or identity of an engine of the node";
  request_command states(engine, context, "states", "Print the states of an engine's objects as JSON lines",
                         "hanse engine states orders --prefix 2026- > orders.jsonl", "list the states",
                         {{"command", "engine_states"}}, print_states);
  states.add("ENGINE", "engine", engine_help)->required();
  states.add("--prefix", "prefix", "Only keys that begin with this text");

  auto [set, o] = add_command(engine, context, "set-states", "Replace the states of objects, or make new objects",
                              set_states, "Example:\n  hanse engine set-states orders orders.jsonl");
  set.add_option("ENGINE", o.engine, engine_help)->required();
  set.add_option("FILE", o.file, "Lines as `hanse engine states` prints them; - reads them from stdin")->required();
}

} // namespace hanse::app
