// Puts the subcommands together and parses the command line with CLI11.
#include "hanse/cli/program.hpp"

#include "hanse/actors/base/machine.hpp"
#include "hanse/cli/arguments.hpp"
#include "hanse/cli/command.hpp"
#include "hanse/cli/contracts/interface_command.hpp"
#include "hanse/cli/http/http_command.hpp"
#include "hanse/cli/sim/shards.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/lab/platforms/host_deployment.hpp"
#include "hanse/lab/platforms/standard_machine.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/terminal_text.hpp"
#include "hanse/text/text_file.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <nlohmann/json.hpp>
#include <poll.h>
#include <unistd.h>

namespace hanse::app {
namespace {

constexpr const char* help_footer = "Exit status: 0 done, 1 failed, 2 wrong command line.\n"
                                    "Environment: HANSE_SOCKET, HANSE_PASSPHRASE, NO_COLOR.\n\n"
                                    "Example: a node, and a look at it from another terminal\n"
                                    "  hanse node init ~/.config/hanse\n"
                                    "  hanse node run\n"
                                    "  hanse node status";

/// Prints footers as they are. Since version 2.5, CLI11 would wrap the commands in their examples.
struct verbatim_footers : CLI::Formatter {
  std::string make_footer(const CLI::App*) const override { return {}; }
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    return Formatter::make_help(app, std::move(name), mode) + Formatter::make_footer(app);
  }
};

/// Returns "there is no command `…`" for an unknown command, of which CLI11 only says that a command is missing.
std::string unknown_command(const CLI::App& program, int argc, const char* const* argv) {
  const CLI::App* app = &program;
  for (int i = 1; i < argc; ++i) {
    std::string_view word = argv[i];
    if (word == "--socket" || word == "--node") ++i; // these options take a value
    if (word.starts_with('-')) continue;
    auto all = subcommands_of(*app);
    if (all.empty()) return {};
    const auto* next = subcommand_of(*app, word);
    if (!next) {
      std::vector<std::string> names;
      for (const auto* sub : all) names.push_back(sub->get_name());
      return "there is no command `" + std::string{word} + "`" + suggestion(word, names);
    }
    app = next;
  }
  return {};
}

/// Gives each command the heading under which --help lists it.
void group_by_subject(CLI::App& program) {
  const std::pair<const char*, std::vector<std::string>> subjects[] = {
      {"Everyday commands", {"node", "add", "engines", "send", "http", "new", "engine", "domain", "sim", "top"}},
      {"Peers and keys", {"id", "verify", "peers", "forget", "trust"}},
      {"Topics and content", {"topic", "pub", "sub", "put", "get", "remove", "block"}},
      {"Watching a network", {"ping", "dashboard", "counters", "why", "trace", "spool"}},
      {"Tests with processes", {"cluster", "inject"}},
      {"Help", {"man", "completion"}}};
  for (const auto& [subject, names] : subjects)
    for (auto* command : program.get_subcommands([](CLI::App*) { return true; }))
      if (std::ranges::count(names, command->get_name()) != 0) command->group(subject);
}

/// Occupies standard streams that the caller has closed. Otherwise a socket or a database would get their numbers.
void occupy_closed_streams() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(fd, F_GETFD) < 0) (void)::open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

/// Parses the command line, which runs the command.
void run_command(CLI::App& program, command_context& c, int argc, const char* const* argv) {
  auto words = join_pasted_words({argv + 1, argv + argc});
  std::ranges::reverse(words); // as CLI11 takes them
  try {
    program.parse(words);
  } catch (const CLI::ParseError& e) {
    // CLI11 tells requests for help from mistakes by the exit code 0.
    if (e.get_exit_code() != 0)
      for (const auto* group : program.get_subcommands())
        for (const auto* command : group->get_subcommands()) begin_shards(*command);
    const auto unknown = e.get_exit_code() == 0 ? "" : unknown_command(program, argc, argv);
    if (!unknown.empty()) return c.usage_error(unknown);
    c.exit_code = program.exit(e, c.out, c.err) == 0 ? exit_ok : exit_usage;
  } catch (const nlohmann::json::type_error& e) {
    constexpr int not_utf8 = 316; // nlohmann's number for it
    if (e.id != not_utf8) throw;
    c.usage_error("a name is not UTF-8; only paths may have other bytes");
  } catch (const std::filesystem::filesystem_error& e) {
    c.fail("use a path", io_failure(e.path1(), e.code().value()));
  }
}

/// Fails the command if some of its output is lost. Says nothing if a reader such as `head` has closed the pipe.
void check_output(command_context& c) {
  if (c.raw.flush()) return;
  c.exit_code = exit_failed;
  pollfd output{STDOUT_FILENO, 0, 0};
  if (::poll(&output, 1, 0) != 1 || (output.revents & POLLERR) == 0)
    c.err << "hanse: cannot write to standard output, so the output is incomplete\n"
             "       Is the disk full (df -h)? The command itself may have taken effect.\n";
}

/// Returns whether the command line runs users' engines in the simulator of this process.
bool simulates(const std::vector<std::string_view>& words) {
  const auto is_simulation = [](std::string_view group, std::string_view command) {
    return group == "sim" && (command == "run" || command == "search" || command == "compare");
  };
  const auto asks_for_processes = [](std::string_view word) {
    return word == "--processes" || word.starts_with("--hosts");
  };
  return std::ranges::adjacent_find(words, is_simulation) != words.end() &&
         std::ranges::none_of(words, asks_for_processes);
}

} // namespace

int run_program(int argc, const char* const* argv, std::ostream& out, std::ostream& err) {
  std::signal(SIGPIPE, SIG_IGN); // so that a write to a closed pipe fails instead of ending the program
  occupy_closed_streams();
  CLI::App program{"Networks of cryptographically addressed actors", "hanse"};
  terminal_stream text{out}, complaints{err};
  command_context context{text, complaints, out, program, false, {}, {}, exit_ok};
  program.require_subcommand(1);
  program.fallthrough();
  program.add_flag("--json", context.json, "Print JSON");
  program.add_option("--socket", context.sockets, "The control socket of the node to talk to")
      ->type_name("PATH")
      ->allow_extra_args(false);
  program.add_option("--node", context.nodes, "Ask another node through that one: its identity, or its name there")
      ->type_name("NODE")
      ->allow_extra_args(false);
  program.set_version_flag("--version", "hanse " HANSE_VERSION);
  program.formatter(std::make_shared<verbatim_footers>());
  program.footer(help_footer);
  program.failure_message([](const CLI::App*, const CLI::Error& e) {
    return "hanse: " + without_invitations(e.what()) + "\n       Run with --help for an example.\n";
  });
  for (auto* add : {add_node_commands, add_question_commands, add_engine_commands, add_id_commands, add_verify_command,
                    add_domain_commands, add_topic_commands, add_top_command, add_dashboard_command,
                    add_content_commands, add_http_command, add_block_commands, add_cluster_commands, add_sim_commands,
                    add_new_commands, add_manual_commands})
    add(program, context);
  add_interface_commands(*program.get_subcommand("engine"), context);
  if (std::getenv("HANSE_COMPLETE")) { // set by the scripts of `hanse completion`
    complete(program, {argv + 1, argv + argc}, out);
    return exit_ok;
  }
  group_by_subject(program);
  read_numbers_as_written(program);
  run_command(program, context, argc, argv);
  check_output(context);
  return context.exit_code;
}

int start_program(int argc, char** argv) {
  if (simulates({argv, argv + argc})) move_to_standard_machine(argv);
  restore_host_libraries();
  (void)std::signal(SIGCHLD, SIG_DFL); // if the parent has ignored it, children would leave no status
  keep_freed_memory();                 // also for commands that start no node
  return run_program(argc, argv, std::cout, std::cerr);
}

} // namespace hanse::app
