// See object_states.hpp.
#include "hanse/cli/object_states.hpp"

#include "hanse/control/control_client.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <map>

#include <sys/stat.h>
#include <unistd.h>

namespace hanse::app {
namespace {

constexpr std::size_t state_bytes_per_request = 256 * 1024; ///< so that it fits a message to another node
constexpr std::size_t state_overhead_bytes = 32;
constexpr std::chrono::seconds state_page_timeout{15};
constexpr std::chrono::hours state_import_timeout{1};

struct states_options {
  std::string engine, prefix, backup;
  bool with_digests = false;
};

struct set_states_options {
  std::string engine, file;
  bool is_forced = false;
};

/// Reads the state with `body_from_text`, which refuses a number that would change. `parse_json` only checks the
/// syntax, so that an error names the right column.
expected<given_state> state_in_line(const std::string& line) {
  HANSE_CHECK(parse_json(line, request_depth_max));
  HANSE_TRY(const auto body, body_from_text('[' + line + ']'));
  std::optional<std::string> key;
  bytes state;
  std::string digest;
  if (body.size() > body_size_max)
    return error{errc::too_long, "a key with its state has at most " + std::to_string(body_size_max) + " bytes"};
  msgpack_reader in{body, SIZE_MAX};
  in.allow_arguments();
  in.array_exactly(1);
  for (auto members = in.map(3); members > 0; --members) {
    const auto name = in.text(codec_size_max);
    if (name == "key")
      key = in.text(codec_size_max);
    else if (name == "state")
      state = to_bytes(in.raw());
    else if (name == "digest")
      digest = in.text(codec_size_max);
  }
  const auto digest_bytes = from_hex(digest);
  if (!in.finish() || !key || state.empty() || !digest_bytes)
    return error{errc::bad_value, R"(write {"key": "…", "state": …}, as `hanse engine states` does)"};
  if (key->size() > object_key_size_max || key->find('\0') != key->npos)
    return error{errc::bad_value, "a key has at most " + std::to_string(object_key_size_max) + " bytes, and no zero"};
  HANSE_CHECK(check_values(state));
  return given_state{*std::move(key), std::move(state), digest.empty() ? std::nullopt : std::optional{*digest_bytes}};
}

expected<std::vector<given_state>> read_states(const std::string& file) {
  expected<std::vector<given_state>> states = std::vector<given_state>{};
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

/// Returns at least one part.
std::vector<std::vector<given_state>> parts_of(const std::vector<given_state>& states) {
  std::vector<std::vector<given_state>> parts(1);
  std::size_t size = 0;
  for (const auto& state : states) {
    if (size >= state_bytes_per_request) {
      parts.emplace_back();
      size = 0;
    }
    parts.back().push_back(state);
    size +=
        state.key.size() + state.msgpack.size() + (state.digest ? 2 * state.digest->size() : 0) + state_overhead_bytes;
  }
  return parts;
}

void print_states(command_context& c, const engine_states_request::reply& answer) {
  c.print(answer, [&] {
    for (const auto& line : answer.states) c.out << to_line(message_of(line)) << '\n';
  });
}

void list_states_of_backup(command_context& c, const states_options& o) {
  engine_states_request::reply answer;
  const auto add = [&](std::string_view key, byte_view stored) -> expected<unit> {
    if (!key.starts_with(o.prefix)) return ok();
    HANSE_TRY(auto state, body_to_json(stored));
    answer.states.push_back({std::string{key}, std::move(state)});
    return ok();
  };
  const auto read = read_states_in_backup(o.backup, o.engine, add);
  read ? print_states(c, answer) : c.fail("read the states", read.error());
}

/// Lines on a terminal get digests. So the node does not take a look at the states for the source of a repaired file.
void list_states(command_context& c, const states_options& o) {
  if (!o.backup.empty()) return list_states_of_backup(c, o);
  const engine_states_request request{{o.engine, o.prefix}, o.with_digests || ::isatty(STDOUT_FILENO) == 1};
  if (const auto answer = c.ask("list the states", request, state_page_timeout)) print_states(c, *answer);
}

/// Returns how long a file has certainly not been written to, or 0 for a pipe. File systems round the time down.
time_ms age_of_input(const std::string& file) {
  struct stat about{};
  const auto failed = file == "-" ? ::fstat(STDIN_FILENO, &about) : ::stat(file.c_str(), &about);
  if (failed != 0 || !S_ISREG(about.st_mode)) return 0;
  const auto [seconds, nanoseconds] = about.st_mtim;
  const auto written_ms =
      static_cast<time_ms>(1000 * seconds + (nanoseconds == 0 ? 2000 : nanoseconds / 1'000'000 + 20));
  const auto now = wall_clock_ms();
  return now - std::min(now, written_ms);
}

void warn_after_import(command_context& c, const engine_set_states_request::reply& result, bool has_digests) {
  if (result.misfit) c.err << "hanse: it was written, but " << printable(*result.misfit) << '\n';
  if (!has_digests)
    c.err << "hanse: the lines have no digests, so they may have overwritten newer states. To repair states, export "
             "them with `hanse engine states --digests`\n";
  if (result.replaced)
    c.err << "hanse: the node has saved the replaced states in " << printable(result.replaced->native()) << '\n';
}

/// The node writes nothing before it has the last part, so that a wrong line changes nothing.
void set_states(command_context& c, const set_states_options& o) {
  const auto states = read_states(o.file);
  if (!states) return c.fail("read " + o.file, states.error());
  auto parts = parts_of(*states);
  engine_set_states_request request{o.engine};
  if (!c.ask("set the states", request)) return; // it waits for a node that is still starting
  request.force = o.is_forced;
  engine_set_states_request::reply result;
  for (auto& part : parts) {
    request.more = &part != &parts.back();
    request.age_ms = age_of_input(o.file);
    request.states = std::move(part);
    const auto answer = c.ask("set the states", request, state_import_timeout);
    if (!answer) return;
    result = *answer;
    request.import_number = result.import_number.value_or(0);
  }
  const auto has_digest = [](const given_state& line) { return line.digest.has_value(); };
  warn_after_import(c, result, states->empty() || std::ranges::any_of(*states, has_digest));
  c.print(result, [&] { c.out << "states written: " << result.written.value_or(0) << '\n'; });
}

} // namespace

void add_object_state_commands(CLI::App& engine, command_context& context) {
  const auto* engine_help = "The name or identity of an engine of the node";
  auto [states, wanted] =
      add_command(engine, context, "states", "Print the states of an engine's objects as JSON lines", list_states,
                  "Example:\n  hanse engine states orders --digests > orders.jsonl");
  states.add_option("ENGINE", wanted.engine, engine_help)->required();
  states.add_option("--prefix", wanted.prefix, "Only keys that begin with this text");
  auto* digests = states.add_flag(
      "--digests", wanted.with_digests,
      "Add a digest to each line, with which set-states notices every change; the default on a terminal");
  states.add_option("--from", wanted.backup, "Read this backup instead of asking a node")->excludes(digests);

  auto [set, o] = add_command(engine, context, "set-states", "Replace the states of objects, or make new objects",
                              set_states, "Example:\n  hanse engine set-states orders orders.jsonl");
  set.add_option("ENGINE", o.engine, engine_help)->required();
  set.add_option("FILE", o.file,
                 "Lines as `hanse engine states --digests` prints them; - reads them from standard input")
      ->required();
  set.add_flag("--force", o.is_forced,
               "Even if objects have changed since their export, or a state of the right type would give way to one of "
               "another type");
}

} // namespace hanse::app
