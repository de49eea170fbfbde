// hanse engine: starts, stops, moves and deletes the engines of a running node, and shows what they have stored.
#include "hanse/cli/engine_command.hpp"

#include "hanse/cli/object_states.hpp"
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/spread_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/engine_file.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::chrono::hours engine_data_timeout{
    1}; ///< for a request that reads, writes or erases all data of an engine

void print_engine_name(command_context& c, const json& answer) {
  c.out << field(answer, "identity") << "  " << field(answer, "name") << '\n';
  if (!answer.value("removed", true))
    c.err << "hanse: the file cannot be removed; remove it yourself, so that the engine is not imported twice\n";
  if (answer.value("exposes_key", false)) // from a node of 0.9 that has written the file itself
    c.err << "hanse: the node's keys have a passphrase, but the key in this file has none. Keep the file as safe as a "
             "key, or import it here and export it with --encrypt\n";
  if (answer.value("may_share_keys", false))
    c.err
        << "hanse: if callers pick this engine with engine_for, its keys now belong to other engines. Before a caller "
           "uses the new list, run `hanse engine spread` with that list as both --from and --to\n";
  if (answer.contains("generation"))
    c.err << "hanse: this copy has taken over as generation " << answer.at("generation")
          << ". It goes on from where it parted from other copies. " << what_may_repeat << '\n';
}

void print_stored_engines(command_context& c, const json& answer) {
  text_table table{{"name", "type", "state", "identity"}};
  for (const auto& e : answer.at("engines"))
    table.add({field(e, "name"), field(e, "type"), field(e, "state"), field(e, "identity")});
  table.print_or(c.out, "no engines");
}

void print_engine_keys(command_context& c, const json& answer) {
  text_table table{{"key", ">bytes"}};
  for (const auto& k : answer.at("keys")) table.add({field(k, "key"), field(k, "bytes")});
  table.print_or(c.out, "no keys");
}

std::string moment_in(const json& item, const char* key) {
  return time_text(item.at(key).get<std::uint64_t>(), "%F %T");
}

std::string tries_in(const json& failed) {
  return "tries: " + field(failed, "tries") + ", the next at " + moment_in(failed, "next_try_ms");
}

void print_failed_messages(command_context& c, const json& answer) {
  text_table table{{"time", "number", "source", "receiver", "reason", "body"}};
  for (const auto& m : answer.at("messages"))
    table.add({time_text(m.at("at_ms").get<std::uint64_t>(), "%F %T"),
               m.contains("retry_number") ? field(m, "retry_number") + " (set aside)" : field(m, "number", "set aside"),
               field(m, "source"), field(m, "receiver"), field(m, "reason"),
               m.contains("key") ? "holds the object \"" + field(m, "key") + "\"; " + tries_in(m)
                                 : field(m, "body", field(m, "bytes") + " bytes")});
  table.print_or(c.out, "no dead letters");
}

void print_object_keys(command_context& c, const json& answer) {
  text_table table{{"key"}};
  for (const auto& key : answer.at("objects")) table.add({printable(key.get<std::string>())});
  table.print_or(c.out, "no objects");
}

void print_workflows(command_context& c, const json& answer) {
  text_table table{{"key", "since", "timeout", "continues with", "waits for"}};
  for (const auto& w : answer.at("conversations"))
    table.add({field(w, "key"), moment_in(w, "since_ms"), moment_in(w, "timeout_at_ms"), field(w, "handler"),
               joined(w.at("waits_for").get<std::vector<std::string>>())});
  table.print_or(c.out, "no workflow waits");
}

void print_object(command_context& c, const json& answer) {
  c.out << "state: " << answer.value("fields", answer.at("state")).dump() << '\n';
  if (const auto failed = answer.find("failed"); failed != answer.end())
    c.out << "is held by the message " << field(*failed, "number") << "; " << tries_in(*failed) << "; "
          << field(*failed, "reason") << '\n';
  for (const auto& t : answer.at("timers"))
    c.out << "timer \"" << field(t, "name") << "\": " << field(t, "handler") << " at " << moment_in(t, "due_ms")
          << '\n';
  for (const auto& m : answer.at("promised"))
    c.out << "owes an answer to " << field(m, "sender") << " since " << moment_in(m, "since_ms") << '\n';
  for (const auto& m : answer.at("postponed"))
    c.out << "has postponed a message of " << field(m, "sender") << " since " << moment_in(m, "since_ms") << '\n';
  print_workflows(c, answer);
  if (answer.contains("ended")) c.out << "waits that were ended: " << answer.at("ended") << '\n';
  if (answer.contains("erased")) c.out << "the object is erased now\n";
}

node_asker asker_of(const fs::path& place) {
  return [place](const json& request) {
    const bool is_quick = request.at("command") == "status";
    return ask_node(place, request, is_quick ? std::chrono::seconds{10} : engine_data_timeout);
  };
}

control_result move_from_here(command_context& c, const std::string& engine, const std::string& to) {
  const auto target =
      to.find('/') == to.npos ? fs::path{split_node_address(c.socket()).first.string() + '@' + to} : fs::path{to};
  return move_engine_between(asker_of(c.socket()), asker_of(target), engine);
}

struct engine_move_options {
  std::string engine, to, file, passphrase_file;
  bool takes_over = false, encrypts = false;
};

void print_moved(command_context& c, const char* doing, const control_result& answer) {
  if (!answer) return c.fail_to_ask(doing, answer.error());
  c.print(*answer, [&] { print_engine_name(c, *answer); });
}

void engine_move(command_context& c, const engine_move_options& o) {
  print_moved(c, "move the engine", move_from_here(c, o.engine, o.to));
}

/// A file is on the machine of the node, so a node that is asked over the network opens it itself.
bool is_asked_remotely(const command_context& c) {
  return !split_node_address(c.socket()).second.empty();
}

constexpr const char* export_passphrase_prompt = "Passphrase of the exported engine: ";

control_result export_from_here(const command_context& c, const engine_move_options& o) {
  const auto node = asker_of(c.socket());
  const auto file = fs::absolute(o.file);
  std::optional<secret_bytes> passphrase;
  if (o.encrypts || !o.passphrase_file.empty()) {
    HANSE_TRY(passphrase, get_passphrase({o.passphrase_file, true, export_passphrase_prompt}));
  }
  if (!is_asked_remotely(c)) return export_engine_to(node, o.engine, file, passphrase);
  json request{{"command", "export_engine"}, {"engine", o.engine}, {"file", file.string()}};
  if (passphrase) request["passphrase"] = to_hex(*passphrase);
  return node(request);
}

void engine_export(command_context& c, const engine_move_options& o) {
  print_moved(c, "export the engine", export_from_here(c, o));
}

control_result import_to_here(const command_context& c, const engine_move_options& o) {
  const auto node = asker_of(c.socket());
  const auto file = fs::absolute(o.file);
  const auto ask_passphrase = [&o] { return get_passphrase({o.passphrase_file, false, export_passphrase_prompt}); };
  if (!is_asked_remotely(c)) return import_engine_from(node, file, o.takes_over, ask_passphrase);
  json request{{"command", "import_engine"}, {"file", file.string()}};
  if (o.takes_over) request["take_over"] = true;
  if (auto answer = node(request); answer.code() != errc::wrong_passphrase) return answer;
  HANSE_TRY(const auto passphrase, ask_passphrase());
  request["passphrase"] = to_hex(passphrase);
  return node(request);
}

void engine_import(command_context& c, const engine_move_options& o) {
  print_moved(c, "import the engine", import_to_here(c, o));
}

void engine_restore(command_context& c, const engine_move_options& o) {
  const auto answer = restore_engine_from(asker_of(c.socket()), o.engine, o.file);
  print_moved(c, "restore the engine", answer);
  if (answer && field(*answer, "state") == "stopped")
    c.err << "hanse: the engine has stopped. The program or the engine that hosts it must start it again\n";
}

/// Such an engine has its key and data at the node, whether its program runs or not.
bool is_kept_for_program(const json& stored) {
  return field(stored, "type").empty() && (stored.at("state") == "running" || stored.at("state") == "stopped");
}

} // namespace

bool move_all_engines(command_context& c, const std::string& to) {
  std::map<std::string, std::string> names; // by identity
  const auto known = c.ask("list the engines", {{"command", "engines"}});
  if (!known) return false;
  for (const auto& e : known->at("engines"))
    if (e.value("local", false) && !field(e, "type").empty()) names[field(e, "identity")] = field(e, "name");
  const auto stored = c.ask("list the engines", {{"command", "stored_engines"}});
  if (!stored) return false;
  for (const auto& e : stored->at("engines"))
    if (e.at("state") == "leaving" || is_kept_for_program(e)) names[field(e, "identity")] = field(e, "name");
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
  const auto* engine_help = "The name or identity of an engine of the node";

  request_command spawn(e, context, "spawn",
                        "Start an engine by the name of its type, now and whenever the node starts",
                        "hanse engine spawn sums --type calculator", "start the engine", {{"command", "spawn_engine"}},
                        print_engine_name);
  spawn.add("NAME", "name", "The engine's name, unique in the node")->required();
  spawn.add("--type", "type", "The type, as registered in the node: echo, calculator, …")->required();
  spawn.add_json("--parameters", "parameters", json::value_t::object, "a JSON object, such as '{\"size\": 3}'",
                 "A JSON object for the engine");
  spawn
      .add<std::vector<std::string>>("--serves", "serves",
                                     "A domain, by identity or name: messages to it may reach this engine; repeatable")
      ->allow_extra_args(false);
  spawn.add_json("--peers", "peers", json::value_t::object, "a JSON object, such as '{\"bob\": \"hk1…\"}'",
                 "A JSON object with the identities of the engine's peers, by name");
  spawn.add_json(
      "--callers", "callers", json::value_t::object, "a JSON object with members_of, level or identities",
      "Access control: who may call the engine, as a JSON object; by default as before, or else known nodes");
  spawn.add_json("--handler-callers", "handler_callers", json::value_t::object, "a JSON object with callers by handler",
                 "The same for single handlers, by their names");
  spawn.add<std::uint64_t>("--store-quota", "store_quota_bytes", "Bytes that the engine may store; by default 1 GiB");
  spawn.add_flag("--new-key", "new_key",
                 "Replace the key that an engine of this name had here, so that it gets a new identity");

  request_command rekey(e, context, "rekey", "Give an engine a new key, and keep its name and data",
                        "hanse engine rekey sums", "give the engine a new key", {{"command", "rekey_engine"}},
                        print_engine_name, std::chrono::hours{1});
  rekey.add("ENGINE", "engine", engine_help)->required();
  rekey.add_flag("--force", "force", "Even if it has missed a resharding that names it");

  request_command stop(e, context, "stop", "Stop an engine but keep its key and data", "hanse engine stop sums",
                       "stop the engine", {{"command", "stop_engine"}}, print_engine_name);
  stop.add("ENGINE", "engine", engine_help)->required();

  request_command resume(e, context, "resume", "Start an engine that was stopped", "hanse engine resume sums",
                         "resume the engine", {{"command", "resume_engine"}}, print_engine_name);
  resume.add("ENGINE", "engine", engine_help)->required();
  resume.add_flag("--force", "force",
                  "Even if its move was interrupted; it takes over from the copy that may have left");
  resume.add_flag("--take-over", "take_over", "Make this copy the engine, and fence a newer one or a twin");
  resume.add_flag("--end-waiting", "end_waiting",
                  "Let a running engine go on without the engines and messages that it waits for");

  request_command remove(e, context, "delete", "Stop an engine and delete its key and data for good",
                         "hanse engine delete sums", "delete the engine", {{"command", "delete_engine"}},
                         print_engine_name, engine_data_timeout);
  remove.add("ENGINE", "engine", engine_help)->required();
  remove.add_flag("--force", "force", "Even if it has undelivered messages, which are then lost");

  const request_command list(e, context, "list", "List the engines that a node keeps, also stopped ones",
                             "hanse engine list", "list the engines", {{"command", "stored_engines"}},
                             print_stored_engines);

  request_command keys(e, context, "keys", "List the keys in an engine's store",
                       "hanse engine keys bank --prefix account/", "list the keys", {{"command", "engine_keys"}},
                       print_engine_keys);
  keys.add("ENGINE", "engine", engine_help)->required();
  keys.add("--prefix", "prefix", "Only keys that begin with this text");

  request_command get(e, context, "get", "Show a value in an engine's store", "hanse engine get bank account/alice",
                      "read the value", {{"command", "engine_get"}},
                      [](command_context& c, const json& answer) { c.out << answer.at("value").dump() << '\n'; });
  get.add("ENGINE", "engine", engine_help)->required();
  get.add("KEY", "key", "The value's key")->required();

  request_command objects(e, context, "objects", "List the keys of an engine's durable objects",
                          "hanse engine objects orders --prefix 2026-", "list the objects",
                          {{"command", "engine_objects"}}, print_object_keys);
  objects.add("ENGINE", "engine", engine_help)->required();
  objects.add("--prefix", "prefix", "Only keys that begin with this text");

  request_command waiting(
      e, context, "waiting", "List the workflows that wait for durable calls: for whom, and since when",
      "hanse engine waiting orders", "list the workflows", {{"command", "engine_waiting"}}, print_workflows);
  waiting.add("ENGINE", "engine", engine_help)->required();

  request_command object(e, context, "object", "Show a durable object, and end its waiting if it is stuck",
                         "hanse engine object orders 2026-17 --end-waiting", "show the object",
                         {{"command", "engine_object"}}, print_object);
  object.add("ENGINE", "engine", engine_help)->required();
  object.add("KEY", "key", "The object's key")->required();
  object.add_flag("--end-waiting", "end_waiting", "Let its workflows go on as after their timeouts");
  object.add_flag("--erase", "erase", "Erase it with its timers and workflows; no handler runs")
      ->excludes("--end-waiting");

  add_object_state_commands(e, context);
  add_spread_command(e, context);

  request_command failed(e, context, "failed", "List an engine's dead letters: failed and undelivered messages",
                         "hanse engine failed bank", "list the messages", {{"command", "engine_set_aside"}},
                         print_failed_messages);
  failed.add("ENGINE", "engine", engine_help)->required();

  const auto* const number_help = "The dead letter's number, as `hanse engine failed` shows it";
  request_command retry(e, context, "retry", "Try a dead letter again; one in doubt may be handled twice",
                        "hanse engine retry bank 1800000000123456", "send the message again",
                        {{"command", "engine_retry"}}, print_engine_name);
  retry.add("ENGINE", "engine", engine_help)->required();
  retry.add<std::uint64_t>("NUMBER", "number", number_help)->required();

  request_command drop(e, context, "drop", "Erase a dead letter", "hanse engine drop bank 1800000000123456",
                       "drop the message", {{"command", "engine_drop"}}, print_engine_name);
  drop.add("ENGINE", "engine", engine_help)->required();
  drop.add<std::uint64_t>("NUMBER", "number", number_help)->required();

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
  in.add_flag("--take-over", i.takes_over, "Make this copy the engine, and fence a newer one or a twin");

  auto [restore, r] =
      add_command(e, context, "restore", "Replace the data of one engine with that in a backup", engine_restore,
                  "The other engines go on. This one forgets what it has done since the backup.\n\n"
                  "Example:\n  hanse engine restore bank --from /mnt/backup/alice-monday");
  restore.add_option("ENGINE", r.engine, engine_help)->required();
  restore.add_option("--from", r.file, "The folder that `hanse node backup` wrote")->required();
}

} // namespace hanse::app
