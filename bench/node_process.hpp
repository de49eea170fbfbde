// Runs nodes in processes of their own, forked before this process has a thread. The parent exchanges lines with them
// through their standard input and output.
#pragma once

#include "bench/rates.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/system_config.hpp"

#include <csignal>
#include <filesystem>
#include <iostream>

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace bench {

template <class T>
T must(expected<T> result, const char* what) {
  if (result) return *std::move(result);
  std::fprintf(stderr, "%s: %s\n", what, to_string(result.error()).c_str());
  _exit(1);
}

/// A node with its parts and its actor system.
struct bench_node {
  /// Without a directory, it keeps everything in memory.
  explicit bench_node(std::uint64_t seed, const std::filesystem::path& directory = {}) {
    node_options o;
    o.key = key_of(seed);
    o.data_dir = directory;
    o.listen = {"tls://127.0.0.1:0"};
    o.log = log_level::error;
    o.default_callers = caller_set::anybody(); // a server prints its ticket, and gets none
    o.parts = std::make_shared<part_options>();
    own = must(node::start(system, std::move(o)), "start");
    parts = must(own->parts(), "parts");
  }

  void enter(const signed_domain_advert& advert, std::size_t members) {
    must(parts.domains->enter({advert, {}, "", ""}), "enter");
    must(parts.blocks->await_members(advert.value.domain, members), "members");
  }

  hanse::system_config<> cfg;
  caf::actor_system system{cfg};
  std::unique_ptr<node> own;
  node_parts parts;
};

/// Returns the advert of a domain whose introducer is the node with this ticket.
inline signed_domain_advert domain_of(const std::string& ticket) {
  const auto owner = key_of(1000);
  domain_config c;
  c.auth = auth_mechanism::none;
  c.domain = owner.identity();
  c.version = 1;
  c.name = "bench";
  c.introducers = {make_introducer(must(parse_ticket(ticket), "ticket"))};
  return sign(c, owner);
}

class node_process {
public:
  /// `run` does the work of the process, and returns its exit status. The process ends with its parent.
  template <class F>
  explicit node_process(F run) {
    int to[2], from[2];
    if (pipe(to) != 0 || pipe(from) != 0) std::abort();
    pid = fork();
    if (pid == 0) {
      prctl(PR_SET_PDEATHSIG, SIGKILL);
      dup2(to[0], STDIN_FILENO);
      dup2(from[1], STDOUT_FILENO);
      for (const int end : {to[0], to[1], from[0], from[1]}) close(end);
      _exit(run());
    }
    close(to[0]);
    close(from[1]);
    in_ = fdopen(to[1], "w");
    out_ = fdopen(from[0], "r");
  }
  node_process(node_process&& other) noexcept
      : pid(std::exchange(other.pid, 0)), in_(std::exchange(other.in_, nullptr)),
        out_(std::exchange(other.out_, nullptr)) {}
  ~node_process() {
    if (pid == 0) return;
    kill(pid, SIGKILL);
    std::fclose(in_);
    std::fclose(out_);
    waitpid(pid, nullptr, 0);
  }

  void tell(const std::string& line) {
    std::fprintf(in_, "%s\n", line.c_str());
    std::fflush(in_);
  }

  /// Returns the next line that the process prints, or nothing once it has ended.
  std::optional<std::string> next_line() {
    char text[4096];
    if (!std::fgets(text, sizeof text, out_)) return {};
    text[std::strcspn(text, "\n")] = 0;
    return text;
  }

  /// Returns the next line that begins with `start`. Prints the lines before it if `prints`.
  std::string line(std::string_view start = {}, bool prints = false) {
    while (auto said = next_line()) {
      if (said->starts_with(start)) return *said;
      if (prints) std::puts(said->c_str());
    }
    std::fprintf(stderr, "a node ended\n");
    std::exit(1);
  }

  pid_t pid;

private:
  std::FILE* in_;
  std::FILE* out_;
};

/// Sends a line from a node's process to the parent. Thread-safe.
inline void say(const std::string& line) {
  const auto text = line + "\n";
  if (::write(STDOUT_FILENO, text.data(), text.size()) < 0) _exit(1);
}

} // namespace bench
