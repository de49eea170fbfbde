// A request to an interpreter is one byte with a new socket. So any number of processes can share its socket.
#include "hanse/lab/platforms/interpreters.hpp"

#include "hanse/control/message_channel.hpp"
#include "hanse/lab/platforms/standard_machine.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <cstdlib>
#include <fcntl.h>
#include <spawn.h>
#include <sys/personality.h>
#include <sys/socket.h>
#include <unistd.h>

namespace hanse::app {
namespace {

using command_words = std::vector<std::string>;

constexpr int interpreter_socket = 3; ///< its descriptor in the interpreter
constexpr std::size_t verdict_size_max = 16 << 20;
constexpr const char* judges_interpreter = "python3";

struct running_interpreters {
  std::mutex mutex;
  std::map<command_words, unique_fd> sockets;
  std::atomic<bool> are_shared = false;
};

running_interpreters& all_interpreters() {
  static running_interpreters all;
  return all;
}

expected<std::pair<unique_fd, unique_fd>> connected_sockets() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return io_failure("a socket for Python", errno);
  return std::pair{unique_fd{ends[0]}, unique_fd{ends[1]}};
}

command_words interpreter_command(const command_words& interpreter, std::uint64_t hash_seed,
                                  const command_words& what) {
  // With PYTHONOPTIMIZE, Python would drop each `assert` of a judge or an engine.
  command_words words{"env", "-u", "PYTHONOPTIMIZE",
                      "PYTHONHASHSEED=" + std::to_string(1 + hash_seed % python_hash_seeds)};
  words.insert(words.end(), standard_machine.begin(), standard_machine.end());
  words.insert(words.end(), interpreter.begin(), interpreter.end());
  // The folder comes last in the path, so that it hides no package of the user's environment.
  words.insert(words.end(), {"-P", "-c",
                             "import sys; sys.path += filter(None, [sys.argv.pop(1)]); "
                             "import hanse.sim.interpreter as i; i.serve()",
                             own_package_folder()});
  words.insert(words.end(), what.begin(), what.end());
  return words;
}

command_words program_interpreter(const python_command& command, std::uint64_t hash_seed) {
  return interpreter_command(command.interpreter, hash_seed, {"program", command.program.front()});
}

command_words judge_interpreter(const std::string& judge) {
  return interpreter_command({judges_interpreter}, 0, {"judge", judge});
}

/// The interpreter keeps the terminal of this process, for a debugger.
expected<unique_fd> spawn_interpreter(command_words words) {
  HANSE_TRY(auto ends, connected_sockets());
  const unique_fd theirs{::fcntl(ends.second.get(), F_DUPFD_CLOEXEC, interpreter_socket + 1)};
  std::vector<char*> arguments;
  for (auto& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, theirs.get(), interpreter_socket);
  const auto before = static_cast<unsigned long>(::personality(0xffffffff));
  ::personality(before | ADDR_NO_RANDOMIZE); // the hashes of None and of built-in types are their addresses
  pid_t pid = 0;
  const auto failure = ::posix_spawnp(&pid, arguments[0], &actions, nullptr, arguments.data(), environ);
  ::personality(before);
  ::posix_spawn_file_actions_destroy(&actions);
  if (failure != 0) return io_failure(words[0], failure);
  return std::move(ends.first);
}

expected<int> socket_of_interpreter(const command_words& words) {
  auto& all = all_interpreters();
  const std::lock_guard lock{all.mutex};
  auto& socket = all.sockets[words];
  if (!socket) {
    HANSE_TRY(socket, spawn_interpreter(words));
  }
  return socket.get();
}

/// If the interpreter has ended, the new connection is closed already.
expected<unique_fd> connect_through(int interpreter) {
  HANSE_TRY(auto ends, connected_sockets());
  (void)send_all(interpreter, as_byte_view(std::string_view{"\n"}), nullptr, steady_time::max(), ends.second.get());
  return std::move(ends.first);
}

void share_judges(const std::vector<scenario_step>& steps) {
  for (const auto& step : steps) {
    if (step.kind == "check_python") (void)socket_of_interpreter(judge_interpreter(step.names.front()));
    share_judges(step.steps);
  }
}

} // namespace

void share_interpreters(const scenario_file& plan) {
  all_interpreters().are_shared = true;
  for (const auto& node : plan.nodes)
    for (auto config = *node.config; const auto& program : take_programs(config))
      for (std::uint64_t hash_seed = 0; hash_seed < python_hash_seeds; ++hash_seed)
        if (const auto command = python_command_of(program.command))
          (void)socket_of_interpreter(program_interpreter(*command, hash_seed));
  if (!std::getenv("HANSE_JUDGES")) share_judges(plan.steps);
}

bool python_may_stop() {
  return !all_interpreters().are_shared;
}

expected<unique_fd> fork_python_program(const python_command& command, std::uint64_t hash_seed) {
  HANSE_TRY(const auto interpreter, socket_of_interpreter(program_interpreter(command, hash_seed)));
  return connect_through(interpreter);
}

expected<nlohmann::json> ask_python_judge(const std::string& judge, nlohmann::json record, const stop_event& abort) {
  const auto* given = std::getenv("HANSE_JUDGES");
  HANSE_TRY(const auto interpreter,
            given ? expected<int>{std::atoi(given)} : socket_of_interpreter(judge_interpreter(judge)));
  HANSE_TRY(auto socket, connect_through(interpreter));
  line_channel lines{std::move(socket), verdict_size_max, &abort};
  record.update({{"judge", judge}, {"may_stop", python_may_stop()}});
  (void)lines.write_line(to_line(record), steady_time::max()); // reading tells why it has failed
  const auto verdict = lines.read_line(steady_time::max());
  if (verdict) return parse_json(*verdict);
  if (verdict.error() == errc::cancelled) return verdict.error();
  return error{errc::io_error,
               "the judge " + judge + " has ended without a verdict; " + python_needs_package(judges_interpreter)};
}

std::string python_needs_package(const std::string& interpreter) {
  return "check that `" + interpreter + " -c \"import hanse.sim\"` works, with Python 3.11 or later";
}

std::string own_package_folder() {
  std::error_code is_missing;
  const auto above = std::filesystem::read_symlink("/proc/self/exe", is_missing).parent_path().parent_path();
  for (const auto& folder : {above / "lib/python3/dist-packages", above.parent_path()})
    if (std::filesystem::exists(folder / "hanse/sim/interpreter.py", is_missing)) return folder.string();
  return {};
}

} // namespace hanse::app
