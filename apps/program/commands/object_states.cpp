// See object_states.hpp.
#include "hanse/program/commands/object_states.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/json/json_document.hpp"
#include "hanse/protocols/turn/object_message.hpp"

#include <map>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t state_bytes_per_request = 256 * 1024; ///< so that it fits a message to another node
constexpr std::size_t state_overhead_bytes = 256;           ///< so that a program checks a request's states in time

struct state_line {
  std::string key;
  bytes state;
  std::string version; ///< empty: it replaces any state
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
  HANSE_CHECK(parse_json(line, request_depth_max));
  HANSE_TRY(const auto body, body_from_text('[' + line + ']'));
  std::optional<std::string> key;
  bytes state;
  std::string version;
  if (body.size() > body_size_max)
    return error{errc::too_long, "a key with its state has at most " + std::to_string(body_size_max) + " bytes"};
  msgpack_reader in{body, SIZE_MAX};
  in.allow_arguments();
  in.array_exactly(1);
  for (auto members = in.map(3); members > 0; --members) {
    const auto name = in.text(codec_size_max);
    if (name == "key")
      key = in.text(codec_size_max);
    else if (name == "version")
      version = in.text(codec_size_max);
    else if (name == "state")
      state = to_bytes(in.raw());
  }
  if (!in.finish() || !key || state.empty())
    return error{errc::bad_value, R"(write {"key": "…", "state": …}, as `hanse engine states` does)"};
  if (key->size() > object_key_size_max || key->find('\0') != key->npos)
    return error{errc::bad_value, "a key has at most " + std::to_string(object_key_size_max) + " bytes, and no zero"};
  HANSE_CHECK(check_values(state));
  return state_line{*std::move(key), std::move(state), std::move(version)};
}

expected<std::vector<state_line>> read_states(const std::string& file) {
  expected<std::vector<state_line>> states = std::vector<state_line>{};
  std::map<std::string, std::size_t> line_of_key;
  const auto take = [&](const std::string& line, std::size_t number) {
    const auto place = "line " + std::to_string(number);
    auto state = state_in_line(line);
    if (!state)
      states = error{state.code(),
                     place + ": " + (state.error().detail.empty() ? "the state is too large" : state.error().detail)};
    else if (const auto [first, is_new] = line_of_key.try_emplace(state->key, number); !is_new)
      states = error{errc::bad_value, place + " has the same key as line " + std::to_string(first->second)};
    else
      states->push_back(*std::move(state));
    return states.has_value();
  };
  const auto goes_on = [] { return true; };
  HANSE_CHECK(read_input_lines(control_line_max, take, goes_on, file));
  return states;
}

/// Returns false after it has reported an error.
bool send_states(command_context& c, const std::string& engine, const std::vector<state_line>& states,
                 bool only_checks) {
  std::size_t sent = 0;
  do {
    json request{{"command", "engine_set_states"}, {"engine", engine}};
    if (only_checks) request["check_only"] = true;
    auto& part = request["states"] = json::array();
    for (std::size_t size = 0; sent + part.size() < states.size() && size < state_bytes_per_request;) {
      const auto& [key, state, version] = states[sent + part.size()];
      part.push_back({{"key", key}, {"msgpack", to_hex(state)}});
      if (!version.empty()) part.back()["version"] = version;
      size += key.size() + state.size() + state_overhead_bytes;
    }
    const auto doing = sent == 0 || only_checks ? std::string{"set the states"}
                                                : "set more than the first " + std::to_string(sent) + " states";
    if (!c.ask(doing, request)) return false;
    sent += part.size();
  } while (sent < states.size());
  return true;
}

/// Reads the whole file first, so that a malformed line changes nothing. If the file has versions, the node also checks
/// all states before it writes any. A node of 0.6 offers neither versions nor that check.
void set_states(command_context& c, const set_states_options& o) {
  const auto states = read_states(o.file);
  if (!states) return c.fail("read " + o.file, states.error());
  const bool has_versions = std::ranges::any_of(*states, [](const state_line& s) { return !s.version.empty(); });
  if ((has_versions && !send_states(c, o.engine, *states, true)) || !send_states(c, o.engine, *states, false)) return;
  c.print(json{{"written", states->size()}}, [&] { c.out << "states written: " << states->size() << '\n'; });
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
