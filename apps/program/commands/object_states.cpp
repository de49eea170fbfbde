// See object_states.hpp.
#include "hanse/program/commands/object_states.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/control/control_client.hpp"
#include "hanse/common/json/json_document.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/turn/object_message.hpp"

#include <map>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t state_bytes_per_request = 256 * 1024; ///< so that it fits a message to another node
constexpr std::size_t state_overhead_bytes = 256;           ///< so that a program checks a request's states in time
constexpr std::size_t state_digest_size = 16;               ///< hexadecimal digits
constexpr std::chrono::seconds state_request_timeout{10};

struct state_line {
  std::string key;
  bytes state;
  std::string version; ///< empty: it replaces any state
};

struct set_states_options {
  std::string engine, file;
};

/// A node of 0.6 gives no versions.
void print_states(command_context& c, const json& answer) {
  const auto& states = answer.at("states");
  for (std::size_t i = 0; i < states.size(); ++i) {
    auto line = states[i];
    if (answer.contains("versions")) line["version"] = answer["versions"].at(i);
    c.out << line.dump() << '\n';
  }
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

/// An export in which no line is edited can only be meant to take the objects back to it.
std::vector<json> requests_for(const std::string& engine, const std::vector<state_line>& states) {
  json pattern{{"command", "engine_set_states"}, {"engine", engine}, {"states", json::array()}};
  const auto is_as_exported = [](const state_line& s) { return s.version.ends_with(digest_of_state(s.key, s.state)); };
  if (!states.empty() && std::ranges::all_of(states, is_as_exported)) pattern["rolls_back"] = true;
  std::vector<json> requests{pattern};
  std::size_t size = 0;
  for (const auto& [key, state, version] : states) {
    if (size >= state_bytes_per_request) {
      requests.push_back(pattern);
      size = 0;
    }
    auto& item = requests.back()["states"].emplace_back(json{{"key", key}, {"msgpack", to_hex(state)}});
    if (!version.empty()) item["version"] = version;
    size += key.size() + state.size() + state_overhead_bytes;
  }
  return requests;
}

/// A node of 0.6 cannot check states.
expected<unit> check_at_node(command_context& c, json request) {
  request["check_only"] = true;
  const auto answer = ask_node(c.socket(), request, state_request_timeout);
  if (answer || answer.error().detail.find("check_only: unknown key") != std::string::npos) return ok();
  return answer.error();
}

/// Reads the whole file and lets the node check all its parts first, so that a wrong line changes nothing.
void set_states(command_context& c, const set_states_options& o) {
  const auto states = read_states(o.file);
  if (!states) return c.fail("read " + o.file, states.error());
  const auto requests = requests_for(o.engine, *states);
  // An empty request waits for a node that is still starting.
  if (requests.size() > 1 && !c.ask("set the states", requests_for(o.engine, {}).front())) return;
  for (std::size_t i = 1; i < requests.size(); ++i)
    if (const auto checked = check_at_node(c, requests[i]); !checked)
      return c.fail_to_ask("set the states", checked.error());
  std::size_t sent = 0;
  for (const auto& request : requests) {
    const auto doing = sent == 0 ? "set the states" : "set more than the first " + std::to_string(sent) + " states";
    if (!c.ask(doing, request)) return;
    sent += request["states"].size();
  }
  c.print(json{{"written", states->size()}}, [&] { c.out << "states written: " << states->size() << '\n'; });
}

} // namespace

std::string digest_of_place(const identity& engine, const std::string& key) {
  return to_hex(blake2b_256({engine.wire(), as_byte_view(key)}).view()).substr(0, state_digest_size);
}

/// It reads the state as JSON, because a line may come back with its members in another order.
std::string digest_of_state(const std::string& key, byte_view state) {
  const auto value = body_to_json(state);
  const auto text = key + '\0' + (value ? value->dump() : std::string{as_text(state)});
  return to_hex(blake2b_256(as_byte_view(text)).view()).substr(0, state_digest_size);
}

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
