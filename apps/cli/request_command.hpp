// How commands are added to the parser.
#pragma once

#include "hanse/cli/command.hpp"
#include "hanse/text/json/body_text.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

namespace hanse::app {

/// Adds a command that only has subcommands. `example` is a command line.
inline CLI::App& add_group(CLI::App& parent, const char* name, const char* about, const std::string& example) {
  auto* app = parent.add_subcommand(name, about)->footer("Example:\n  " + example);
  app->require_subcommand(1);
  return *app;
}

/// Adds a command that calls `run` with its options, and returns both. `footer` ends with an example.
template <class Options>
std::pair<CLI::App&, Options&> add_command(CLI::App& parent, command_context& c, const char* name, const char* about,
                                           void (*run)(command_context&, const Options&), const char* footer) {
  auto options = std::make_shared<Options>();
  auto* app = parent.add_subcommand(name, about)->footer(footer)->callback([&c, run, options] { run(c, *options); });
  return {*app, *options};
}

/// The same for a command without options.
inline void add_command(CLI::App& parent, command_context& c, const char* name, const char* about,
                        void (*run)(command_context&), const char* footer) {
  parent.add_subcommand(name, about)->footer(footer)->callback([&c, run] { run(c); });
}

/// Adds a command that sends one Request and prints the reply. Returns the command and the request, whose members the
/// caller makes its options. `example` is a command line, and `doing` completes "hanse: cannot …".
template <request_type Request>
std::pair<CLI::App&, Request&> add_question(CLI::App& parent, command_context& c, const char* name, const char* about,
                                            const std::string& example, const char* doing,
                                            void (*show)(command_context&, const typename Request::reply&),
                                            std::chrono::milliseconds timeout = std::chrono::seconds{15}) {
  auto request = std::make_shared<Request>();
  auto* app = parent.add_subcommand(name, about)->footer("Example:\n  " + example);
  app->callback([&c, doing, show, timeout, request] {
    if (const auto reply = c.ask(doing, *request, timeout)) c.print(*reply, [&] { show(c, *reply); });
  });
  return {*app, *request};
}

/// Adds an option that takes a JSON object. `what` describes the object in an error message.
void add_object_option(CLI::App& command, const std::string& option, std::optional<nlohmann::json>& to,
                       const std::string& what, const std::string& about);

/// Prints each member of the answer on a line of its own.
void print_members(command_context& c, const nlohmann::json& answer);

} // namespace hanse::app
