// Compares Hanse with NATS over TLS and with CAF's own remoting, in pairs of processes on loopback. Hanse signs all
// messages and uses TLS 1.3. NATS does not sign. CAF neither signs nor encrypts. `bare` only signs (bare.cpp).
// Prints medians.
// Usage: end_to_end [--rounds N] [--json FILE] [--beside PROGRAM], an end_to_end of another build to compare with.
#include "bench/stacks.hpp"

#include "hanse/apps/runtime/memory_reuse.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <map>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

namespace {

using figures = std::map<std::string, double>; // the output of a client

/// Starts this program again as `role` of `stack` with its standard output on a pipe.
struct child {
  pid_t pid = -1;
  FILE* out = nullptr;

  child(const std::string& program, const std::string& role, const std::string& stack, const std::string& argument) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) std::abort();
    pid = fork();
    if (pid == 0) {
      dup2(ends[1], STDOUT_FILENO);
      execl(program.c_str(), "end_to_end", role.c_str(), stack.c_str(), argument.c_str(), nullptr);
      _exit(127);
    }
    close(ends[1]);
    out = fdopen(ends[0], "r");
  }

  std::string line() {
    char buffer[8192];
    if (!fgets(buffer, sizeof buffer, out)) return {};
    std::string text{buffer};
    if (!text.empty() && text.back() == '\n') text.pop_back();
    return text;
  }

  /// Waits for the end of the process, and returns the CPU seconds that it used.
  double join() {
    rusage used{};
    int status = 0;
    fclose(out);
    wait4(pid, &status, 0, &used);
    auto seconds = [](const timeval& t) {
      return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
    };
    return seconds(used.ru_utime) + seconds(used.ru_stime);
  }
};

/// Runs one workload on one stack, with a server process and a client process.
figures run_pair(const std::string& program, const std::string& stack, const std::string& workload) {
  child server{program, "server", stack, workload};
  auto address = server.line();
  if (address.empty()) {
    std::fprintf(stderr, "the server of %s did not start\n", stack.c_str());
    (void)server.join();
    return {};
  }
  child client{program, "client", stack, workload + ' ' + address};
  figures result;
  while (true) {
    auto line = client.line();
    if (line.empty()) break;
    auto space = line.find(' ');
    result[line.substr(0, space)] = std::stod(line.substr(space + 1));
  }
  auto cpu = client.join();
  kill(server.pid, SIGTERM);
  cpu += server.join();
  if (result.contains("messages")) result["cpu_us_per_message"] = cpu * 1e6 / result["messages"];
  return result;
}

/// Runs a workload. `beside_others` are round trips while another pair of processes sends large messages. These share
/// only the processors with them, so the difference from `beside_bulk` is the cost of sharing a node and its link.
figures run(const std::string& program, const std::string& stack, const std::string& workload) {
  if (workload != "beside_others") return run_pair(program, stack, workload);
  std::jthread others{[&](std::stop_token over) {
    while (!over.stop_requested()) (void)run_pair(program, "hanse", "large");
  }};
  return run_pair(program, stack, "round_trip");
}

double median(std::vector<double> values) {
  if (values.empty()) return 0;
  std::sort(values.begin(), values.end());
  return values[values.size() / 2];
}

} // namespace

int main(int argc, char** argv) {
  hanse::app::keep_freed_memory(); // as the program `hanse` does; for all stacks
  if (argc > 3 && (argv[1] == std::string{"server"} || argv[1] == std::string{"client"}))
    return bench::run_role(argv[1], argv[2], argv[3]);
  std::string json_file, other;
  int rounds = 5;
  for (int i = 1; i + 1 < argc; ++i) {
    if (argv[i] == std::string{"--json"}) json_file = argv[i + 1];
    if (argv[i] == std::string{"--rounds"}) rounds = std::max(1, std::atoi(argv[i + 1]));
    if (argv[i] == std::string{"--beside"}) other = argv[i + 1];
  }
  struct column {
    std::string name, program, stack;
  };
  const std::string self = "/proc/self/exe";
  std::vector<column> columns{{"hanse", self, "hanse"}};
  if (bench::has_caf_io())
    columns.push_back({"caf", self, "caf"});
  else
    std::fprintf(stderr, "without CAF's remoting: its middleman is not installed; see scripts/bench --help\n");
  if (!other.empty()) columns.push_back({"other", other, "hanse"});
  columns.push_back({"bare", self, "bare"});
  if (bench::has_nats())
    columns.push_back({"nats", self, "nats"});
  else
    std::fprintf(stderr, "without NATS: install nats-server and libnats-dev, and configure again\n");
  const std::vector<std::string> workloads{"small", "large", "round_trip", "beside_bulk", "beside_others", "local"};
  std::map<std::string, std::map<std::string, std::vector<double>>> all; // "workload figure" -> column -> values
  for (int round = 0; round < rounds; ++round)
    for (auto& workload : workloads)
      for (auto& c : columns) {
        if (workload == "local" && c.stack == "nats") continue; // NATS has no local calls
        if (c.stack == "bare" && workload != "round_trip" && workload != "beside_others") continue;
        std::fprintf(stderr, "round %d of %d: %s on %s\n", round + 1, rounds, workload.c_str(), c.name.c_str());
        for (auto& [figure, value] : run(c.program, c.stack, workload))
          all[workload + ' ' + figure][c.name].push_back(value);
      }
  nlohmann::json report;
  std::printf("%-30s", "median");
  for (auto& c : columns) std::printf(" %12s", c.name.c_str());
  std::printf("   hanse relative to the others\n");
  for (auto& [name, values] : all) {
    const auto ours = median(values["hanse"]);
    std::string ratios;
    std::printf("%-30s", name.c_str());
    for (auto& c : columns) {
      const auto value = median(values[c.name]);
      std::printf(" %12.2f", value);
      report[name][c.name] = value;
      if (c.name == "hanse" || value <= 0) continue;
      char ratio[64];
      std::snprintf(ratio, sizeof ratio, "   %s %.2f", c.name.c_str(), ours / value);
      ratios += ratio;
    }
    std::printf("%s\n", ratios.c_str());
  }
  if (!json_file.empty()) std::ofstream{json_file} << report.dump(2) << '\n';
}
