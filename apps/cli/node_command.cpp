// hanse node: creates a node's directory, runs the node, asks it and stops it. start_node (node_runtime.hpp) makes the
// node itself; this file handles its files and signals.
#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/base/node_limits.hpp"
#include "hanse/cli/engine_command.hpp"
#include "hanse/cli/mirror_command.hpp"
#include "hanse/cli/passphrase.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/descriptor_limit.hpp"
#include "hanse/control/engine_move.hpp"
#include "hanse/control/requests/catalogue.hpp"
#include "hanse/control/requests/content.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/node/life/node_runtime.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"
#include "hanse/transport/pool/address.hpp"

#include <cerrno>
#include <mutex>
#include <poll.h>
#include <sys/socket.h>
#include <termios.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::chrono::seconds slow_stop{30}; ///< after this time, `hanse node stop` says why it still waits
constexpr std::chrono::hours backup_timeout{1};

struct init_options {
  std::string directory;
  std::string name;
  std::string listen;
  std::string public_address, relay_address; ///< HOST or HOST:PORT
  std::vector<std::string> relays;           ///< tickets
  bool lan = false;
  new_key_options key;
};

std::string host_name() {
  char name[65] = {};
  if (::gethostname(name, sizeof name - 1) != 0 || name[0] == '\0') return "node";
  return name;
}

/// The directory's name, which tells the nodes of a machine apart. Returns the host's name for "hanse", for hidden
/// directories, and for names that a node cannot have.
std::string name_for(const fs::path& directory) {
  const auto name = (directory.has_filename() ? directory : directory.parent_path()).filename().string();
  const bool fits = !name.empty() && name.size() <= advert_name_size_max && printable(name) == name;
  return fits && name.front() != '.' && name != "hanse" ? name : host_name();
}

/// Returns the address at which others dial "HOST" or "HOST:PORT".
expected<transport_address> read_public_address(const std::string& given) {
  const auto text = given.find("://") == std::string::npos ? "tls://" + given : given;
  auto address = parse_transport_address(text);
  if (!address) address = parse_transport_address(text + ":7480");
  if (address && address->scheme == "tls" && classify(*address) != address_range::unusable) return address;
  if (const auto host = text.substr(text.find("://") + 3); !host.starts_with('[') && std::ranges::count(host, ':') > 1)
    return error{errc::bad_config, given + ": an IPv6 address needs brackets; write [ADDRESS] or [ADDRESS]:PORT"};
  return error{errc::bad_config, given + ": expected the name or the public IP address of this machine, or HOST:PORT"};
}

/// Returns where a node listens that others dial at `address`. A name may lead to both versions of IP.
std::vector<std::string> listeners_for(transport_address address) {
  const bool is_ipv6 = address.host.find(':') != std::string::npos, is_name = !classify_ip(address.host);
  std::vector<std::string> all;
  const auto add = [&](const char* host) {
    address.host = host;
    all.push_back(to_string(address));
  };
  if (!is_ipv6) add("0.0.0.0");
  if (is_ipv6 || (is_name && unique_fd{::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0)})) add("::");
  return all;
}

expected<std::string> first_config(const init_options& o, const std::string& name) {
  const auto* loopback = "tls://127.0.0.1:0"; // for several nodes on a machine; other machines need a real address
  auto config = nlohmann::ordered_json::parse(default_node_config(name, o.listen.empty() ? loopback : o.listen));
  if (!o.relays.empty()) {
    config["relay"]["tickets"] = o.relays;
    if (o.listen.empty()) config["listen"].clear();
  }
  if (o.lan) config["lan"] = "auto";
  if (o.lan && o.listen.empty()) config["listen"].clear();
  if (!o.relay_address.empty()) config["relay"]["forwards"] = true;
  if (const auto& given = o.relay_address.empty() ? o.public_address : o.relay_address; !given.empty()) {
    HANSE_TRY(auto address, read_public_address(given));
    config["advertise"].push_back(to_string(address));
    if (o.listen.empty()) config["listen"] = listeners_for(std::move(address));
  }
  return config.dump(2) + "\n";
}

expected<identity> init_node(const init_options& options, const fs::path& directory) {
  auto config_file = directory / "config.json";
  HANSE_TRY(const auto config, first_config(options, options.name.empty() ? name_for(directory) : options.name));
  HANSE_CHECK(parse_node_config(config, config_file)); // the name and the address come from the command line
  std::error_code ec;
  const auto above = (directory.has_filename() ? directory : directory.parent_path()).parent_path();
  if (!above.empty()) fs::create_directories(above, ec);
  HANSE_CHECK(make_private_directory(directory));
  if (fs::exists(config_file, ec)) return error{errc::already_exists, config_file.string() + ": already exists"};
  HANSE_TRY(const auto id, make_key_file(directory / "node.key", options.key, "Passphrase for the node's key: "));
  HANSE_CHECK(write_new_file(config_file, config, 0600));
  return id;
}

void node_init(command_context& c, const init_options& options) {
  auto directory = options.directory.empty() ? default_node_directory() : fs::path{options.directory};
  auto id = init_node(options, directory);
  if (!id) return c.fail("make a node in " + directory.string(), id.error());
  auto config = (directory / "config.json").string();
  c.print({{"identity", to_string(*id)}, {"directory", directory.string()}, {"config", config}}, [&] {
    c.out << "identity  " << to_string(*id) << "\nconfig    " << config << "\nnext      hanse node run "
          << shell_word(config) << '\n';
  });
}

void announce(command_context& c, const status_request::reply& status) {
  if (c.json) {
    auto line = message_of(status);
    line["ready"] = true;
    c.out << to_line(line) << std::endl; // the cluster runner reads this line
    return;
  }
  c.out << "node       " << printable(status.name) << "\nidentity   " << to_string(status.id) << '\n';
  for (const auto& address : status.addresses) c.out << "address    " << address << '\n';
  c.out << "control    " << status.control_socket.string() << "\nticket     " << status.ticket << '\n';
  c.out << "ready; stop with Ctrl-C" << std::endl;
}

void show_node_status(command_context& c, const status_request::reply& status) {
  print_members(c, message_of(status));
}

void show_reload(command_context& c, const reload_request::reply& changes) {
  if (changes.applied.empty())
    c.out << "nothing has changed in the configuration; the log file was opened anew\n";
  else
    c.out << "in effect now: " << json(changes.applied).dump() << '\n';
  c.out << std::flush;
}

/// Whether a stream takes a few lines within a second. A node must not wait for a reader that has stopped.
bool takes_output(int stream) {
  pollfd output{stream, POLLOUT, 0};
  return ::poll(&output, 1, 1000) != 0;
}

/// Waits for a signal or the end of the node. SIGHUP reloads the configuration, except on a terminal, where it means
/// that the terminal was closed.
void run_until_stopped(command_context& c, control_backend& backend, stop_signals& signals, const stop_event& end) {
  termios ignored{};
  const auto has_terminal = ::tcgetattr(STDIN_FILENO, &ignored) == 0 || errno == EIO; // EIO: it is closed already
  while (signals.wait(end) == SIGHUP && !has_terminal) {
    const auto changes = ask(backend, reload_request{});
    if (!changes && takes_output(STDERR_FILENO))
      c.err << "hanse: cannot reload the configuration: " << to_string(changes.error()) << std::endl;
    if (changes && !c.json && takes_output(STDOUT_FILENO)) show_reload(c, *changes);
  }
}

/// Returns whether the node's stop has delivered all messages and answers.
expected<bool> run_node(command_context& c, const node_config& config) {
  std::optional<secret_bytes> passphrase; // also opens the engines' keys
  HANSE_TRY(auto key,
            load_key(config.key_file,
                     {config.passphrase_file, false, "Passphrase of " + config.key_file.string() + ": "}, &passphrase));
  HANSE_CHECK(make_private_directory(config.data_dir));
  stop_signals signals; // after the question for the passphrase, which Ctrl-C interrupts
  stop_event end;
  std::mutex mutex;
  error failure; // guarded by the mutex
  HANSE_TRY(auto backend, start_node(config, {std::move(key), std::move(passphrase)}, [&](const error& e) {
              std::lock_guard lock{mutex};
              if (failure.code == errc::none) failure = e;
              end.set();
            }));
  const auto status = ask(*backend, status_request{});
  if (status) {
    announce(c, *status);
    run_until_stopped(c, *backend, signals, end);
    signals.unblock();
    if (!c.json && takes_output(STDOUT_FILENO)) c.out << "stopping; Ctrl-C again stops at once" << std::endl;
  }
  backend->stop();
  if (!status) return status.error();
  std::lock_guard lock{mutex};
  if (failure.code != errc::none) return failure;
  return !backend->has_lost_messages();
}

/// Takes the bound on memory from the process's control group, unless the configuration has one, or says 0 for none.
void bound_by_control_group(node_config& config) {
  const auto memory = internal::memory_of_control_group();
  if (memory == 0 || config.limits.memory_bytes != 0) return;
  const auto text = read_text_file(config.file, json_file_size_max);
  const auto written = text ? parse_json(plain_json(*text)) : text.error();
  if (written && written->contains(json::json_pointer{"/limits/memory_bytes"})) return;
  auto& limits = config.limits;
  limits.memory_bytes = std::max(memory, memory_bytes_min);
  limits.is_memory_inferred = true;
  limits.queue_bytes = std::min(limits.queue_bytes, limits.memory_bytes / 32); // a node refuses to start with more
}

struct node_run_options {
  std::string file;
  bool lan = false, has_agent = false;
  std::int64_t clock_ahead_ms = 0;
  int loss_status = exit_lost_messages;
};

void node_run(command_context& c, const node_run_options& o) {
  const auto given = o.file.empty() ? default_node_directory() : fs::path{o.file};
  std::error_code ignored;
  auto config = load_node_config(o.file.empty() || fs::is_directory(given, ignored) ? given / "config.json" : given);
  if (!config) {
    const auto* advice = config.error() == errc::not_found ? "; make a node with `hanse node init DIR`" : "";
    return c.fail("read the configuration", {config.error().code, config.error().detail + advice});
  }
  if (o.lan && config->lan.empty()) config->lan = "auto";
  config->control.clock_ahead_ms += o.clock_ahead_ms;
  config->control.has_agent = o.has_agent;
  raise_descriptor_limit(); // every link needs one
  bound_by_control_group(*config);
  const auto end = run_node(c, *config);
  if (end && *end) return;
  if (end) {
    c.exit_code = o.loss_status;
    if (!c.json && takes_output(STDERR_FILENO))
      c.err << "hanse: the node has stopped, but messages or answers may be lost, because their receivers did not "
               "confirm them; see stopped_with_undelivered_messages in its log\n";
    return;
  }
  c.exit_code = exit_failed;
  if (takes_output(STDERR_FILENO)) c.fail("run the node", end.error());
}

/// Waits until the process of a node that stops has ended. Then another node can use its files and addresses.
void await_end(command_context& c, std::uint32_t pid) {
  if (!c.nodes.empty()) return;
  // A process that is not visible from here counts as ended.
  const auto process = open_process(static_cast<pid_t>(pid));
  for (bool has_said = false; process && !await_readable(process.get(), steady_now() + slow_stop);)
    if (!std::exchange(has_said, true))
      c.err << "hanse: the node is still stopping; it waits while its last messages reach a slow or paused peer. To "
               "give them up, run `kill -KILL "
            << pid << '`' << std::endl;
}

void report_end(command_context& c, const auto& answer) {
  await_end(c, answer.process);
  if (!c.nodes.empty()) return c.print(answer, [&] { c.out << "the node is stopping\n"; });
  c.print({{"stopped", true}}, [&] { c.out << "the node has stopped\n"; });
}

struct drain_options {
  std::string to;
  drain_request request;
};

void node_drain(command_context& c, const drain_options& o) {
  constexpr std::chrono::seconds answer_grace{10};
  if (!o.to.empty() && !move_all_engines(c, o.to)) return;
  std::optional<drain_request::progress> stopping;
  const auto note_stop = [&stopping](const json& line) {
    if (const auto read = read_reply<drain_request::progress>(line)) stopping = *read;
  };
  const auto answer = ask_node(c.socket(), o.request, std::chrono::milliseconds{o.request.timeout_ms} + answer_grace,
                               nullptr, -1, note_stop);
  if (answer) stopping = *answer;
  if (stopping && stopping->unfinished > 0)
    c.err << "hanse: " << stopping->unfinished
          << " messages were not handled in time; their senders get the error in_doubt\n";
  if (answer) return report_end(c, *answer);
  if (stopping) await_end(c, stopping->process);
  c.fail_to_ask("drain the node", answer.error());
}

struct backup_options {
  std::string backup, directory, bans_from;
};

/// Writes the pieces that the node sends, so that the user's rights and view of the file system count.
expected<backup_request::reply> fetch_backup(const fs::path& socket, const fs::path& directory) {
  backup_request::reply answer{directory};
  HANSE_CHECK(write_backup(directory, [&](const piece_taker& take) -> expected<unit> {
    stop_event failure;
    auto written = ok();
    const auto write = [&](const json& line) {
      if (!written) return;
      const auto piece = read_reply<backup_piece>(line);
      written = piece ? take(*piece) : piece.error();
      if (!written) failure.set();
    };
    const auto sent = ask_node(socket, backup_request{.is_sent = true}, backup_timeout, &failure, -1, write);
    if (sent) answer.damaged_blocks = sent->damaged_blocks;
    return written && !sent ? sent.error() : written;
  }));
  return answer;
}

void node_backup(command_context& c, const backup_options& o) {
  const auto directory = fs::absolute(o.backup);
  if (!o.directory.empty()) {
    if (const auto done = back_up_stopped_node(o.directory, directory); !done)
      return c.fail("make a backup", done.error());
    const json result{{"directory", directory.string()}};
    return c.print(result, [&] { print_members(c, result); });
  }
  const bool is_direct = split_node_address(c.socket()).second.empty();
  const auto done =
      is_direct ? fetch_backup(c.socket(), directory) : ask_node(c.socket(), backup_request{directory}, backup_timeout);
  if (!done) return c.fail_to_ask("make a backup", done.error());
  c.print(*done, [&] { print_members(c, {{"directory", done->directory.string()}}); });
  if (done->damaged_blocks != 0)
    c.err << "hanse: the backup lacks " << done->damaged_blocks
          << " blocks that are damaged at the node; see `hanse block verify`\n";
}

void node_restore(command_context& c, const backup_options& o) {
  const auto without_bans = restore_backup(o.backup, o.directory, o.bans_from);
  if (!without_bans) return c.fail("restore the node", without_bans.error());
  c.print({{"directory", o.directory}, {"has_later_bans", !without_bans->has_value()}}, [&] {
    c.out << "restored; start it with `hanse node run " << shell_word((fs::path{o.directory} / "config.json").string())
          << "`\nIts durable engines go back to the time of the backup. " << what_may_repeat << '\n';
    c.out << what_a_backup_lacks(o.backup, *without_bans);
  });
}

void node_check(command_context& c, const backup_options& o) {
  const auto folder = o.directory.empty() ? default_node_directory() : fs::path{o.directory};
  const auto found = check_stored_data(folder);
  c.print({{"records", found.records}, {"problems", found.problems}}, [&] {
    for (const auto& problem : found.problems) c.out << problem << '\n';
    if (found.problems.empty()) c.out << "nothing is damaged; " << found.records << " records were read\n";
  });
  if (!found.problems.empty()) c.exit_code = exit_failed;
}

void show_holders(command_context& c, const holders_request::reply& answer) {
  text_table table{{"holder", "name", "holds", ">amount", ">limit", "at engine"}};
  for (const auto& h : answer.holdings)
    table.add({to_string(h.holder), printable(h.name), printable(h.what), std::to_string(h.amount),
               h.limit ? std::to_string(*h.limit) : "",
               h.engine && h.engine_name.empty() ? to_string(*h.engine) : printable(h.engine_name)});
  if (answer.dropped) {
    c.out << "dropped what running engines kept for this holder\n";
    return table.print_or(c.out, "it holds nothing any more");
  }
  table.print_or(c.out, "nobody holds anything");
  if (answer.left_out != 0) c.out << "and " << answer.left_out << " smaller ones\n";
  for (const auto& [limit, times] : answer.reached)
    c.out << "the limit " << printable(limit) << " was reached " << times << " times since the start\n";
}

struct doctor_options {
  bool is_strict = false;
};

void node_doctor(command_context& c, const doctor_options& o) {
  const auto answer = c.ask("examine the node", doctor_request{}, std::chrono::seconds{15});
  if (!answer) return;
  text_table table{{"", "about", "", "what to do"}};
  for (const auto& f : answer->findings) {
    const auto* sign = !f.ok ? "!!" : f.level == "hint" ? "--" : "ok";
    table.add({sign, printable(f.about), printable(f.says), printable(f.advice)});
    if (o.is_strict && !f.ok) c.exit_code = exit_failed;
  }
  c.print(*answer, [&] { table.print(c.out); });
}

} // namespace

void add_node_commands(CLI::App& program, command_context& context) {
  auto& node =
      add_group(program, "node", "Create, run and stop a node", "hanse node init ~/.config/hanse\n  hanse node run");

  auto [init, i] = add_command(node, context, "init", "Create a directory with a key and a configuration", node_init,
                               "Example:\n  hanse node init ~/.config/hanse --name alice");
  init.add_option("DIR", i.directory, "The directory, created with mode 0700; by default ~/.config/hanse");
  init.add_option("--name", i.name, "The node's name, for people; by default the directory's");
  init.add_option("--listen", i.listen, "The address to listen on; by default tls://127.0.0.1:0");
  auto* as_public = init.add_option("--public", i.public_address,
                                    "HOST[:PORT] at which others reach this machine; listens on all its interfaces");
  init.add_option("--relay-at", i.relay_address, "Like --public, and makes the node a relay for nodes behind NATs")
      ->excludes(as_public);
  init.add_option("--relay", i.relays, "The ticket of a relay, for a node behind a NAT; give up to three")
      ->allow_extra_args(false);
  init.add_flag("--lan", i.lan, "Find the nodes of the local network, and let them find this one");
  i.key.add_to(init);

  auto [run, r] = add_command(node, context, "run", "Run a node until Ctrl-C or SIGTERM", node_run,
                              "With --json it prints one line when it is ready: identity, addresses, ticket, "
                              "control_socket.\n\nExample:\n  hanse node run ~/.config/hanse/config.json");
  run.add_option("CONFIG.json", r.file, "The configuration, or its directory; by default ~/.config/hanse/config.json");
  run.add_flag("--lan", r.lan, "Find the nodes of the local network that are started with --lan, too");
  run.add_flag("--agent", r.has_agent, "For `hanse cluster run`: take part in the work and the checks of its scenario");
  run.add_option("--loss-status", r.loss_status,
                 "The exit status if the stop has lost messages; 0 for a supervisor that would restart the node")
      ->check(CLI::Range(0, 125));
  run.add_option("--clock-ahead", r.clock_ahead_ms,
                 "For tests: set the node's clock ahead by so many milliseconds, or back if they are negative")
      ->check(CLI::Range(-86'400'000, 86'400'000));
  add_command(
      node, context, "schema", "Print the JSON Schema of configurations, for editors",
      [](command_context& c) { c.out << node_config_schema().dump(2) << '\n'; },
      "Example:\n  hanse node schema >config.schema.json");
  add_command(
      node, context, "requests", "Print the requests of the control socket and their results as JSON, for tools",
      [](command_context& c) { c.out << to_line({{"requests", request_catalogue()}}, 2) << '\n'; },
      "Example:\n  hanse node requests >requests.json");

  add_question<status_request>(node, context, "status", "Show identity, addresses, ticket and counts of a running node",
                               "hanse node status --json", "ask the node", show_node_status);
  add_question<reload_request>(node, context, "reload", "Read the configuration again and open the log file anew",
                               "hanse node reload", "reload the configuration", show_reload)
      .first.footer("It says which changes are in effect and which need a restart. SIGHUP does the same.\n\n"
                    "Example:\n  hanse node reload");
  add_command(
      node, context, "stop", "Stop a running node and wait until it has ended",
      [](command_context& c) {
        if (const auto answer = c.ask("stop the node", shutdown_request{})) report_end(c, *answer);
      },
      "Example:\n  hanse node stop --socket ~/.config/hanse/data/control.sock");
  auto [doctor, examined] =
      add_command(node, context, "doctor", "Look for what is wrong with a running node, and say what to do",
                  node_doctor, "Example:\n  hanse node doctor --strict");
  doctor.add_flag("--strict", examined.is_strict, "Exit with status 1 if something is wrong");

  auto [holders, h] = add_question<holders_request>(
      node, context, "holders", "Show who holds how much of the node's tables, queues and disk",
      "hanse node holders --drop mallory", "list or drop what is held", show_holders, std::chrono::minutes{5});
  holders.add_option_function<std::string>(
      "--drop", [&drop = h.drop](const std::string& holder) { drop = holder; },
      "Refuse the messages that engines keep for this holder, make dead letters of those that wait for it, and "
      "forget its idempotency keys");

  auto [drain, d] = add_command(
      node, context, "drain", "Let the engines of a node finish or move to another node, then stop it", node_drain,
      "Other nodes learn at once that the engines end, and send them nothing new.\n"
      "The command fails if the node leaves the only copy of messages, events or files behind.\n\n"
      "Example:\n  hanse node drain --to other/data/control.sock");
  drain.add_option(
      "--to", d.to,
      "The node to move the engines to: its control socket, or its name if it lists this node in \"operators\"");
  drain.add_option("--timeout", d.request.timeout_ms, "Milliseconds that the engines may take to finish")
      ->capture_default_str();

  auto [backup, b] =
      add_command(node, context, "backup", "Copy the keys, configuration, database and stored files of a node",
                  node_backup, "Example:\n  hanse node backup /mnt/backup/alice-monday");
  backup.add_option("DIR", b.backup, "A new directory, 0700. It holds the node's keys")->required();
  backup.add_option("--stopped", b.directory, "Copy the stopped node that has this directory")->type_name("DIR");

  auto [restored, s] =
      add_command(node, context, "restore", "Restore a node from a backup after its data was lost", node_restore,
                  "The restored node replaces the original, which is fenced if it runs again.\n\n"
                  "Example:\n  hanse node restore /mnt/backup/alice-monday ~/.config/hanse");
  restored.add_option("BACKUP", s.backup, "What `hanse node backup` wrote")->required();
  restored.add_option("DIR", s.directory, "A new directory for the node")->required();
  restored
      .add_option("--bans-from", s.bans_from,
                  "The node's old directory or a later backup, whose bans are kept; by default where the node was")
      ->type_name("DIR");

  auto [check, k] = add_command(node, context, "check", "Look for damage in a backup, or in the data of a stopped node",
                                node_check, "Example:\n  hanse node check /mnt/backup/alice-monday");
  check.add_option("DIR", k.directory, "A backup, a node's directory or its data_dir; by default ~/.config/hanse");
  add_mirror_commands(node, context);
}

} // namespace hanse::app
