// What all commands share: output as text or JSON, exit codes, and error messages.
#pragma once

#include "hanse/control/requests/request.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/crypto/error.hpp"
#include "hanse/text/json/json_field.hpp"

#include <chrono>
#include <filesystem>
#include <functional>
#include <iosfwd>
#include <optional>
#include <vector>

namespace CLI {
class App;
}

namespace hanse::app {

inline constexpr int exit_ok = 0;
inline constexpr int exit_failed = 1; ///< the command was understood and did not succeed
inline constexpr int exit_usage = 2;  ///< the command line is wrong

/// The options of the whole program, its output and its exit code.
struct command_context {
  std::ostream& out;                ///< standard output, for text: control characters become escapes
  std::ostream& err;                ///< the same for standard error
  std::ostream& raw;                ///< standard output, for data and colours: nothing is changed
  const CLI::App& program;          ///< the parser, which knows the command that runs
  bool json = false;                ///< --json
  std::vector<std::string> sockets; ///< --socket
  std::vector<std::string> nodes;   ///< --node
  int exit_code = exit_ok;
  std::string trace = {}, outcome = {}; ///< of a call that has failed

  /// Prints `result` as one JSON document, or calls `human`.
  void print(const nlohmann::json& result, const std::function<void()>& human);
  void print(const has_fields auto& reply, const std::function<void()>& human) { print(message_of(reply), human); }

  /// "hanse: cannot DOING: what happened" and what to do about it, on standard error; with --json also
  /// {"error": {code, detail, advice}} on standard output. Sets the exit code.
  void fail(std::string_view doing, const error& e);

  /// Like fail(), for an error of ask_node(). Says what to do if no node answers at the socket.
  void fail_to_ask(std::string_view doing, const error& e);

  /// Reports a command line that parses but makes no sense. Sets the exit code.
  void usage_error(std::string_view what);

  /// The nodes that the user named: each --node as "SOCKET@NODE" (see control_session), else each --socket.
  std::vector<std::string> places() const;

  /// The one node to talk to: from --node, --socket, HANSE_SOCKET or the default directory.
  std::filesystem::path socket() const;

  /// Sends `request` to the node and returns the answer. Reports an error as fail_to_ask() does and returns nothing.
  /// Waits longer if the request has a longer "timeout_ms".
  std::optional<nlohmann::json> ask(std::string_view doing, const nlohmann::json& request,
                                    std::chrono::milliseconds timeout = std::chrono::seconds{10});

  template <request_type Request>
  std::optional<typename Request::reply> ask(std::string_view doing, const Request& request,
                                             std::chrono::milliseconds timeout = std::chrono::seconds{10}) {
    const auto answer = ask(doing, request_message(request), timeout);
    if (!answer) return std::nullopt;
    auto reply = read_reply<typename Request::reply>(*answer);
    if (reply) return *std::move(reply);
    fail(doing, reply.error());
    return std::nullopt;
  }
};

/// Each of these functions adds commands to the program, or to a group of commands.
using command_adder = void(CLI::App& parent, command_context& context);
command_adder add_id_commands, add_node_commands, add_question_commands, add_engine_commands, add_domain_node_commands,
    add_domain_commands, add_topic_commands, add_content_commands, add_block_commands, add_top_command,
    add_dashboard_command, add_cluster_commands, add_sim_commands, add_compare_command, add_reproduce_command,
    add_search_command, add_new_commands, add_manual_commands, add_verify_command;

/// Returns the subcommands in the order of --help.
std::vector<const CLI::App*> subcommands_of(const CLI::App& app);

/// Returns null if there is no subcommand of that name.
const CLI::App* subcommand_of(const CLI::App& app, std::string_view name);

/// Prints the words that can replace the last one, each on a line with a tab and its description. Prints nothing if any
/// value is possible, such as a file name.
void complete(const CLI::App& program, const std::vector<std::string>& words, std::ostream& out);

/// The whole program: parses, runs, returns the exit code.
int run_program(int argc, const char* const* argv, std::ostream& out, std::ostream& err);

} // namespace hanse::app
