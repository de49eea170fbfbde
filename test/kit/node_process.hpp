// The program `hanse` in processes, for tests in C++. The test defines HANSE_PROGRAM.
#pragma once

#include "kit/eventually.hpp"
#include "kit/temporary_directory.hpp"

#include "hanse/control/control_client.hpp"
#include "hanse/protocols/routing/advert.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <csignal>
#include <fcntl.h>
#include <fstream>
#include <sstream>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace hanse::test {

/// Starts a program whose output replaces `log`. It ends with this process.
inline pid_t start_program(std::vector<std::string> arguments, const std::filesystem::path& log) {
  std::vector<char*> argv;
  argv.reserve(arguments.size() + 1);
  for (auto& a : arguments) argv.push_back(a.data());
  argv.push_back(nullptr);
  std::filesystem::remove(log);
  const auto pid = fork();
  if (pid != 0) return pid;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  const auto fd = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
  dup2(fd, STDOUT_FILENO);
  dup2(fd, STDERR_FILENO);
  execv(argv[0], argv.data());
  _exit(127);
}

inline std::string text_of(const std::filesystem::path& file) {
  std::stringstream text;
  text << std::ifstream{file}.rdbuf();
  return text.str();
}

/// A node in a folder of its own. It listens on loopback, and dials private addresses.
class node_process {
public:
  node_process() = default;
  node_process(const node_process&) = delete;
  node_process& operator=(const node_process&) = delete;
  ~node_process() { end(SIGKILL); } // a clean stop would wait for the node's links

  /// Makes the node's key and configuration. `settings` are further members of that.
  void configure(const nlohmann::json& settings) const {
    command({"id", "new", "--no-passphrase", "--out", folder() / "node.key"});
    nlohmann::json config{{"key_file", "node.key"}, {"listen", {"tls://127.0.0.1:0"}}, {"allow_private", true}};
    config.update(settings);
    std::ofstream{folder() / "config.json"} << config.dump();
  }

  /// Returns at once, so that a test can also kill a node that is starting.
  void start() { pid_ = start_program({HANSE_PROGRAM, "--json", "node", "run", folder() / "config.json"}, log()); }

  bool is_ready() const { return text_of(log()).find(ticket_prefix) != std::string::npos; }

  /// Sends a signal that ends the node, and returns its status.
  int end(int signal) {
    int status = 0;
    if (pid_ > 0 && kill(pid_, signal) == 0) waitpid(std::exchange(pid_, 0), &status, 0);
    return status;
  }

  /// Runs a command of the program at this node, and returns what it has printed.
  std::string command(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), {HANSE_PROGRAM, "--socket", socket()});
    waitpid(start_program(std::move(arguments), folder() / "output"), nullptr, 0);
    return text_of(folder() / "output");
  }

  /// Returns the result of a control command, which has to succeed.
  nlohmann::json ask(const std::string& name, nlohmann::json request = nlohmann::json::object(), int file = -1) const {
    request["command"] = name;
    const auto answer = app::ask_node(socket(), request, std::chrono::seconds{20}, nullptr, file);
    REQUIRE_MESSAGE(answer, name << ": " << to_string(answer.error()));
    return *answer;
  }

  pid_t pid() const noexcept { return pid_; }
  const std::filesystem::path& folder() const noexcept { return folder_.path; }
  std::filesystem::path socket() const { return folder() / "data/control.sock"; }
  std::filesystem::path log() const { return folder() / "log"; } ///< of the latest start

private:
  temporary_directory folder_;
  pid_t pid_ = 0;
};

} // namespace hanse::test
