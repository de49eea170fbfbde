// hanse engine: starts, stops, moves and deletes the engines of a running node, and shows what they have stored.
#include "hanse/cli/engine_command.hpp"

#include "hanse/cli/object_states.hpp"
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/spread_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/engine_file.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::chrono::hours engine_data_timeout{
    1}; ///< for a request that reads, writes or erases all data of an engine

void print_engine_name(command_context& c, const named_engine& e) {
  c.out << to_string(e.id) << "  " << printable(e.name) << '\n';
}

void print_started(command_context& c, const started_engine& e) {
  print_engine_name(c, e);
  if (e.generation)
    c.err << "hanse: this copy has taken over as generation " << *e.generation
          << ". It goes on from where it parted from other copies. " << what_may_repeat << '\n';
}

void print_imported(command_context& c, const arrived_engine& e) {
  print_started(c, e);
  if (!e.removed.value_or(true))
    c.err << "hanse: the file cannot be removed; remove it yourself, so that the engine is not imported twice\n";
}

void print_rekeyed(command_context& c, const rekey_engine_request::reply& e) {
  print_engine_name(c, e);
  if (e.may_share_keys.value_or(false))
    c.err
        << "hanse: if callers pick this engine with engine_for, its keys now belong to other engines. Before a caller "
           "uses the new list, run `hanse engine spread` with that list as both --from and --to\n";
}

void print_stored_engines(command_context& c, const stored_engines_request::reply& answer) {
  text_table table{{"name", "type", "state", "identity", "admits"}};
  for (const auto& e : answer.engines)
    table.add({printable(e.name), printable(e.type), e.state, to_string(e.id), printable(e.admits.value_or(""))});
  table.print_or(c.out, "no engines");
}

void print_admission(command_context& c, const engine_admits_request::reply& answer) {
  if (answer.admitted)
    c.out << (*answer.admitted ? "admitted: " : "refused: ") << printable(answer.reason.value_or("")) << '\n';
  c.out << "rule: " << printable(answer.rule) << '\n';
}

/// Returns the bound of the bucket that has this percentile.
std::string percentile_text(const std::vector<std::uint64_t>& latencies, const std::vector<std::uint64_t>& bounds_us,
                            std::uint64_t percent) {
  const auto all = std::ranges::fold_left(latencies, std::uint64_t{0}, std::plus{});
  if (all == 0 || latencies.size() != bounds_us.size() + 1) return "-";
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < bounds_us.size(); ++i)
    if ((sum += latencies[i]) * 100 >= all * percent) return "< " + duration_text(bounds_us[i]);
  return "> " + duration_text(bounds_us.back());
}

void print_engine_figures(command_context& c, const engine_figures_request::reply& answer) {
  const auto text = [](std::optional<std::uint64_t> count) { return count ? std::to_string(*count) : "-"; };
  text_table queues{{"engine", ">mailbox", ">outbox", ">workflows"}};
  text_table calls{{"engine", "handler", ">calls", ">answered", ">failed", ">unhandled", ">in doubt", ">p50", ">p99"}};
  for (const auto& e : answer.engines) {
    const auto name = e.name.empty() ? to_short_string(e.id) : printable(e.name);
    queues.add({name, text(e.mailbox), text(e.outbox), text(e.workflows)});
    for (const auto& h : e.handlers)
      calls.add({name, printable(h.name), text(h.calls), text(h.answered), text(h.failed), text(h.unhandled),
                 text(h.in_doubt), percentile_text(h.latencies, answer.latency_bounds_us, 50),
                 percentile_text(h.latencies, answer.latency_bounds_us, 99)});
  }
  queues.print_or(c.out, "no engines");
  if (!calls.empty()) calls.print(c.out << '\n');
}

void print_engine_keys(command_context& c, const engine_keys_request::reply& answer) {
  text_table table{{"key", ">bytes"}};
  for (const auto& k : answer.keys) table.add({printable(k.key), std::to_string(k.size_bytes)});
  table.print_or(c.out, "no keys");
}

void print_stored_value(command_context& c, const engine_get_request::reply& answer) {
  c.out << to_line(answer.value) << '\n';
}

std::string moment_text(std::uint64_t ms) {
  return time_text(ms, "%F %T");
}

std::string tries_in(const failed_message& m) {
  return "tries: " + std::to_string(m.tries.value_or(0)) + ", the next at " + moment_text(m.next_try_ms.value_or(0));
}

std::string shown_number(const failed_message& m) {
  if (m.retry_number) return std::to_string(*m.retry_number) + " (rejected)";
  return m.number ? std::to_string(*m.number) : "rejected";
}

std::string body_in(const failed_message& m) {
  if (m.key) return "holds the object \"" + printable(*m.key) + "\"; " + tries_in(m);
  if (!m.size_bytes) return "";
  return m.body ? printable(to_line(*m.body)) : std::to_string(*m.size_bytes) + " bytes";
}

void print_failed_messages(command_context& c, const engine_set_aside_request::reply& answer) {
  text_table table{{"time", "number", "source", "receiver", "reason", "body"}};
  for (const auto& m : answer.messages)
    table.add({moment_text(m.at_ms), shown_number(m), m.source ? to_string(*m.source) : "",
               m.receiver ? to_string(*m.receiver) : "", printable(m.reason), body_in(m)});
  table.print_or(c.out, "no dead letters");
}

void print_object_keys(command_context& c, const engine_objects_request::reply& answer) {
  text_table table{{"key"}};
  for (const auto& key : answer.objects) table.add({printable(key)});
  table.print_or(c.out, "no objects");
}

void print_workflows(command_context& c, const engine_waiting_request::reply& answer) {
  text_table table{{"key", "since", "timeout", "continues with", "waits for"}};
  for (const auto& w : answer.conversations) {
    std::vector<std::string> awaited;
    for (const auto& engine : w.waits_for) awaited.push_back(to_string(engine));
    table.add({printable(w.key), moment_text(w.since_ms), moment_text(w.timeout_at_ms), printable(w.handler),
               joined(awaited)});
  }
  table.print_or(c.out, "no workflow waits");
}

void print_object(command_context& c, const engine_object_request::reply& object) {
  c.out << "state: " << to_line(object.named_state.value_or(object.state)) << '\n';
  if (const auto& failed = object.failed)
    c.out << "is held by the message " << shown_number(*failed) << "; " << tries_in(*failed) << "; "
          << printable(failed->reason) << '\n';
  for (const auto& t : object.timers)
    c.out << "timer \"" << printable(t.name) << "\": " << printable(t.handler) << " at " << moment_text(t.due_ms)
          << '\n';
  for (const auto& m : object.promised)
    c.out << "owes an answer to " << to_string(m.sender) << " since " << moment_text(m.since_ms) << '\n';
  for (const auto& m : object.postponed)
    c.out << "has postponed a message of " << to_string(m.sender) << " since " << moment_text(m.since_ms) << '\n';
  print_workflows(c, {object.conversations});
  if (object.ended) c.out << "waits that were ended: " << *object.ended << '\n';
  if (object.erased) c.out << "the object is erased now\n";
}

node_asker asker_of(const fs::path& place) {
  return [place](const json& request) {
    const bool is_quick = request.at("command") == status_request::info.command;
    return ask_node(place, request, is_quick ? std::chrono::seconds{10} : engine_data_timeout);
  };
}

expected<named_engine> move_from_here(command_context& c, const std::string& engine, const std::string& to) {
  const auto target =
      to.find('/') == to.npos ? fs::path{split_node_address(c.socket()).first.string() + '@' + to} : fs::path{to};
  return move_engine_between(asker_of(c.socket()), asker_of(target), engine);
}

struct engine_move_options {
  std::string engine, to, file, passphrase_file;
  bool takes_over = false, encrypts = false;
};

template <class Reply>
void print_moved(command_context& c, const char* doing, const expected<Reply>& answer, const auto& show) {
  if (!answer) return c.fail_to_ask(doing, answer.error());
  c.print(*answer, [&] { show(c, *answer); });
}

void engine_move(command_context& c, const engine_move_options& o) {
  print_moved(c, "move the engine", move_from_here(c, o.engine, o.to), print_engine_name);
}

/// A file is on the machine of the node, so a node that is asked over the network opens it itself.
bool is_asked_remotely(const command_context& c) {
  return !split_node_address(c.socket()).second.empty();
}

constexpr const char* export_passphrase_prompt = "Passphrase of the exported engine: ";

expected<left_engine> export_from_here(const command_context& c, const engine_move_options& o) {
  const auto node = asker_of(c.socket());
  const auto file = fs::absolute(o.file);
  std::optional<secret_bytes> passphrase;
  if (o.encrypts || !o.passphrase_file.empty()) {
    HANSE_TRY(passphrase, get_passphrase({o.passphrase_file, true, export_passphrase_prompt}));
  }
  if (!is_asked_remotely(c)) return export_engine_to(node, o.engine, file, passphrase);
  export_engine_request request{.engine = o.engine, .file = file};
  if (passphrase) request.passphrase = to_bytes(*passphrase);
  return ask(node, request);
}

void engine_export(command_context& c, const engine_move_options& o) {
  print_moved(c, "export the engine", export_from_here(c, o), print_engine_name);
}

expected<arrived_engine> import_to_here(const command_context& c, const engine_move_options& o) {
  const auto node = asker_of(c.socket());
  const auto file = fs::absolute(o.file);
  const auto ask_passphrase = [&o] { return get_passphrase({o.passphrase_file, false, export_passphrase_prompt}); };
  if (!is_asked_remotely(c)) return import_engine_from(node, file, o.takes_over, ask_passphrase);
  import_engine_request request{.file = file, .take_over = o.takes_over};
  if (auto answer = ask(node, request); answer.code() != errc::wrong_passphrase) return answer;
  HANSE_TRY(const auto passphrase, ask_passphrase());
  request.passphrase = to_bytes(passphrase);
  return ask(node, request);
}

void engine_import(command_context& c, const engine_move_options& o) {
  print_moved(c, "import the engine", import_to_here(c, o), print_imported);
}

void engine_restore(command_context& c, const engine_move_options& o) {
  const auto answer = restore_engine_from(asker_of(c.socket()), o.engine, o.file);
  print_moved(c, "restore the engine", answer, print_started);
  if (answer && answer->state == "stopped")
    c.err << "hanse: the engine has stopped. The program or the engine that hosts it must start it again\n";
}

/// Such an engine has its key and data at the node, whether its program runs or not.
bool is_kept_for_program(const kept_engine& e) {
  return e.type.empty() && e.kept != false && (e.state == "running" || e.state == "stopped");
}

constexpr const char* engine_help = "The name or identity of an engine of the node";

/// Adds a command whose first argument is an engine. `example` follows the command's name in the example of --help.
template <request_type Request>
std::pair<CLI::App&, Request&> about_engine(CLI::App& engine, command_context& context, const char* name,
                                            const char* about, const char* example, const char* doing,
                                            void (*show)(command_context&, const typename Request::reply&),
                                            std::chrono::milliseconds timeout = std::chrono::seconds{15}) {
  const auto line = "hanse engine " + std::string{name} + ' ' + example;
  auto added = add_question<Request>(engine, context, name, about, line, doing, show, timeout);
  added.first.add_option("ENGINE", added.second.engine, engine_help)->required();
  return added;
}

void add_spawn_command(CLI::App& e, command_context& context) {
  auto [spawn, r] = add_question<spawn_engine_request>(
      e, context, "spawn", "Start an engine by the name of its type, now and whenever the node starts",
      "hanse engine spawn sums --type calculator", "start the engine", print_started);
  spawn.add_option("NAME", r.name, "The engine's name, unique in the node")->required();
  spawn.add_option("--type", r.type, "The type, as registered in the node: echo, calculator, …")->required();
  add_object_option(spawn, "--parameters", r.parameters, "a JSON object, such as '{\"size\": 3}'",
                    "A JSON object for the engine");
  spawn
      .add_option("--serves", r.serves,
                  "A domain, by identity or name: messages to it may reach this engine; repeatable")
      ->allow_extra_args(false);
  add_object_option(spawn, "--peers", r.peers, "a JSON object, such as '{\"bob\": \"hk1…\"}'",
                    "A JSON object with the identities of the engine's peers, by name");
  add_object_option(
      spawn, "--callers", r.callers, "a JSON object with members_of, members, level, identities or added_peers",
      "Access control: who may call the engine, as a JSON object; by default as before, or else added peers");
  add_object_option(spawn, "--handler-callers", r.handler_callers, "a JSON object with callers by handler",
                    "The same for single handlers, by their names");
  spawn.add_option("--store-quota", r.store_quota_bytes, "Bytes that the engine may store; by default 1 GiB");
  spawn.add_flag("--new-key", r.new_key,
                 "Replace the key that an engine of this name had here, so that it gets a new identity");
}

void add_commands_for_engine_life(CLI::App& e, command_context& context) {
  auto [rekeying, rekey] =
      about_engine<rekey_engine_request>(e, context, "rekey", "Give an engine a new key, and keep its name and data",
                                         "sums", "give the engine a new key", print_rekeyed, engine_data_timeout);
  rekeying.add_flag("--force", rekey.force, "Even if it has missed a resharding that names it");

  about_engine<stop_engine_request>(e, context, "stop", "Stop an engine but keep its key and data", "sums",
                                    "stop the engine", print_engine_name);

  auto [resuming, resume] = about_engine<resume_engine_request>(
      e, context, "resume", "Start an engine that was stopped", "sums", "resume the engine", print_started);
  resuming.add_flag("--force", resume.force,
                    "Even if its move was interrupted; it takes over from the copy that may have left");
  resuming.add_flag("--take-over", resume.take_over, "Make this copy the engine, and fence every other copy");
  resuming.add_flag("--end-waiting", resume.end_waiting,
                    "Let a running engine go on without the engines and messages that it waits for");

  auto [deleting, deletion] =
      about_engine<delete_engine_request>(e, context, "delete", "Stop an engine and delete its key and data for good",
                                          "sums", "delete the engine", print_engine_name, engine_data_timeout);
  deleting.add_flag("--force", deletion.force,
                    "Even if it has undelivered messages or dead letters, which are then lost");

  add_question<stored_engines_request>(e, context, "list", "List a node's engines that have names, also stopped ones",
                                       "hanse engine list", "list the engines", print_stored_engines);

  auto [admits, asked] = about_engine<engine_admits_request>(
      e, context, "admits", "Show an engine's access rule, and why it admits or refuses a party", "payroll bob",
      "check the rule", print_admission);
  admits.add_option("PARTY", asked.party, "The name or identity of a node or an engine");

  auto [showing, figures] = add_question<engine_figures_request>(
      e, context, "figures", "Show the calls, outcomes and latencies of engines by handler, and what waits for them",
      "hanse engine figures bank", "read the figures", print_engine_figures);
  showing.add_option("ENGINE", figures.engine, "Only this engine");
}

void add_commands_for_engine_data(CLI::App& e, command_context& context) {
  const auto* prefix_help = "Only keys that begin with this text";
  auto [keys, k] = about_engine<engine_keys_request>(e, context, "keys", "List the keys in an engine's store",
                                                     "bank --prefix account/", "list the keys", print_engine_keys);
  keys.add_option("--prefix", k.prefix, prefix_help);

  auto [get, g] = about_engine<engine_get_request>(e, context, "get", "Show a value in an engine's store",
                                                   "bank account/alice", "read the value", print_stored_value);
  get.add_option("KEY", g.key, "The value's key")->required();

  auto [objects, page] =
      about_engine<engine_objects_request>(e, context, "objects", "List the keys of an engine's durable objects",
                                           "orders --prefix 2026-", "list the objects", print_object_keys);
  objects.add_option("--prefix", page.prefix, prefix_help);

  about_engine<engine_waiting_request>(e, context, "waiting",
                                       "List the workflows that wait for durable calls: for whom, and since when",
                                       "orders", "list the workflows", print_workflows);

  auto [object, o] = about_engine<engine_object_request>(
      e, context, "object", "Show a durable object, and end its waiting if it is stuck", "orders 2026-17 --end-waiting",
      "show the object", print_object);
  object.add_option("KEY", o.key, "The object's key")->required();
  object.add_flag("--end-waiting", o.end_waiting, "Let its workflows go on as after their timeouts");
  object.add_flag("--erase", o.erase, "Erase it with its timers and workflows; no handler runs")
      ->excludes("--end-waiting");
}

void add_dead_letter_commands(CLI::App& e, command_context& context) {
  about_engine<engine_set_aside_request>(e, context, "failed",
                                         "List an engine's dead letters: failed and undelivered messages", "bank",
                                         "list the messages", print_failed_messages);

  const auto* const number_help = "The dead letter's number, as `hanse engine failed` shows it";
  auto [retry, r] = about_engine<engine_retry_request>(
      e, context, "retry", "Try a dead letter or skipped events again; a message in doubt may be handled twice",
      "bank 1800000000123456", "send the message again", print_engine_name,
      std::chrono::hours{1}); // each event of a record has a turn
  retry.add_option("NUMBER", r.number, number_help)->required();

  auto [drop, d] = about_engine<engine_drop_request>(e, context, "drop", "Erase a dead letter", "bank 1800000000123456",
                                                     "drop the message", print_engine_name);
  drop.add_option("NUMBER", d.number, number_help)->required();
}

} // namespace

bool move_all_engines(command_context& c, const std::string& to) {
  std::map<std::string, std::string> names; // by identity
  const auto known = c.ask("list the engines", engines_request{});
  if (!known) return false;
  for (const auto& e : known->engines)
    if (e.local && e.type && !e.type->empty()) names[to_string(e.id)] = printable(e.name);
  const auto stored = c.ask("list the engines", stored_engines_request{});
  if (!stored) return false;
  for (const auto& e : stored->engines)
    if (e.state == "leaving" || is_kept_for_program(e)) names[to_string(e.id)] = printable(e.name);
  for (const auto& [id, name] : names)
    if (const auto moved = move_from_here(c, id, to); !moved) {
      c.fail("move the engine " + name, moved.error());
      return false;
    }
  return true;
}

void add_engine_commands(CLI::App& program, command_context& context) {
  auto& e = add_group(program, "engine", "Start, stop, move and look into the engines of a running node",
                      "hanse engine spawn sums --type calculator");
  add_spawn_command(e, context);
  add_commands_for_engine_life(e, context);
  add_commands_for_engine_data(e, context);
  add_object_state_commands(e, context);
  add_spread_command(e, context);
  add_dead_letter_commands(e, context);

  auto [move, m] = add_command(e, context, "move", "Move an engine with its data to another running node", engine_move,
                               "If the move is interrupted, run the same command again.\n\n"
                               "Example:\n  hanse engine move sums --to other/data/control.sock");
  move.add_option("ENGINE", m.engine, engine_help)->required();
  move.add_option("--to", m.to,
                  "The other node: its control socket, or its name if it lists this node in \"operators\"")
      ->required();

  auto [out, x] = add_command(e, context, "export",
                              "Stop an engine and write it to a file, to start it at another node", engine_export,
                              "Example:\n  hanse engine export calculator --out calculator.engine\n"
                              "  hanse engine import calculator.engine --socket other/data/control.sock");
  out.add_option("ENGINE", x.engine, engine_help)->required();
  out.add_option("--out", x.file, "The file to write, 0600: it holds the engine's key and data")->required();
  out.add_flag("--encrypt", x.encrypts,
               "Ask for a passphrase for the key in the file; by default it gets the node's, if that has one");
  out.add_option("--passphrase-file", x.passphrase_file, "Encrypt it with the first line of this file");

  auto [in, i] = add_command(e, context, "import", "Start an exported engine here and remove the file", engine_import,
                             "Example:\n  hanse engine import calculator.engine");
  in.add_option("FILE", i.file, "What `hanse engine export` wrote")->required();
  in.add_option("--passphrase-file", i.passphrase_file, passphrase_file_help);
  in.add_flag("--take-over", i.takes_over, "Make this copy the engine, and fence every other copy");

  auto [restore, r] =
      add_command(e, context, "restore", "Replace the data of one engine with that in a backup", engine_restore,
                  "The other engines go on. This one forgets what it has done since the backup.\n\n"
                  "Example:\n  hanse engine restore bank --from /mnt/backup/alice-monday");
  restore.add_option("ENGINE", r.engine, engine_help)->required();
  restore.add_option("--from", r.file, "The directory that `hanse node backup` wrote")->required();
}

} // namespace hanse::app
