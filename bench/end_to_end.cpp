// Compares Hanse with CAF's middleman, Zenoh and NATS, all over TLS, in pairs of processes on loopback. Only
// Hanse signs. The stacks `thin` and `bare` show how fast a signing stack could be.
// Prints medians of interleaved rounds.
// Usage: end_to_end [--rounds N] [--json FILE] [--only WORKLOAD,…] [--stacks STACK,…] [--quick] [--beside PROGRAM]
// --quick only shows that everything runs. PROGRAM is the end_to_end of another build, or NAME=PATH to name its column.
#include "bench/stacks.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <map>
#include <sstream>
#include <thread>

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
  int status = 0;    ///< after join
  double sleeps = 0; ///< after join: how often its threads have waited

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
    char buffer[16384];
    if (!fgets(buffer, sizeof buffer, out)) return {};
    std::string text{buffer};
    if (!text.empty() && text.back() == '\n') text.pop_back();
    return text;
  }

  /// Waits for the end of the process, and returns the CPU seconds that it used.
  double join() {
    rusage used{};
    fclose(out);
    wait4(pid, &status, 0, &used);
    sleeps = static_cast<double>(used.ru_nvcsw);
    auto seconds = [](const timeval& t) {
      return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
    };
    return seconds(used.ru_utime) + seconds(used.ru_stime);
  }
};

std::atomic<bool> failed = false;

/// Runs one workload on one stack, with a server process and a client process.
figures run_pair(const std::string& program, const std::string& stack, const std::string& workload) {
  child server{program, "server", stack, workload};
  auto address = server.line();
  if (address.empty()) {
    std::fprintf(stderr, "the server of %s did not start\n", stack.c_str());
    (void)server.join();
    failed = true;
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
  if (client.status != 0) {
    std::fprintf(stderr, "the client of %s failed\n", stack.c_str());
    failed = true;
  }
  if (const auto messages = result.extract("messages")) result["cpu_us_per_message"] = cpu * 1e6 / messages.mapped();
  if (const auto trips = result.extract("round_trips"))
    result["sleeps"] = (client.sleeps + server.sleeps) / trips.mapped();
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

struct stack {
  std::string name;
  void (*run)(const bench::process&);
  std::string workloads; ///< those that it can run, separated by commas
  std::string program = "/proc/self/exe";
};

const std::string common_workloads = "small,large,calls,round_trip,beside_bulk,beside_others";
const std::string hanse_workloads =
    "small,many,large,calls,many_calls,reliable,round_trip,beside_bulk,beside_others,local";
const std::string middleman_workloads = common_workloads + ",many,many_calls,doubles";
const std::string all_workloads = hanse_workloads + ",doubles,quorum";

bool lists(const std::string& list, const std::string& word) {
  return (',' + list + ',').find(',' + word + ',') != std::string::npos;
}

std::vector<stack> built_stacks() {
  return {
      {"hanse", [](const bench::process& self) { bench::run_hanse(self, bench::settings::chosen); }, hanse_workloads},
      {"classes", bench::run_classes, "calls,quorum,round_trip"},
      {"plain", [](const bench::process& self) { bench::run_hanse(self, bench::settings::plain); }, hanse_workloads},
      {"stealing", [](const bench::process& self) { bench::run_hanse(self, bench::settings::stealing); },
       hanse_workloads},
      {"remoting", [](const bench::process& self) { bench::run_hanse(self, bench::settings::remoting); },
       common_workloads + ",many,many_calls"},
      {"ported", [](const bench::process& self) { bench::run_ported(self, "stealing"); }, middleman_workloads},
      {"ported_sharing", [](const bench::process& self) { bench::run_ported(self, "sharing"); }, middleman_workloads},
#ifdef BENCH_HAS_CAF_IO
      {"caf", [](const bench::process& self) { bench::run_caf(self, "stealing"); }, middleman_workloads + ",local"},
      {"caf_sharing", [](const bench::process& self) { bench::run_caf(self, "sharing"); },
       middleman_workloads + ",local"},
#endif
#ifdef BENCH_HAS_ZENOH
      {"zenoh", bench::run_zenoh, common_workloads},
#endif
#ifdef BENCH_HAS_NATS
      {"nats", bench::run_nats, common_workloads},
#endif
      {"thin", bench::run_thin, "small,many,large,calls,many_calls,reliable,round_trip,local"},
      {"bare", bench::run_bare, "round_trip,beside_others"},
  };
}

/// `argument` is a program, or NAME=PROGRAM.
stack other_build(const std::string& argument) {
  const auto end = argument.find_first_of("=/");
  if (end == argument.npos || argument[end] == '/') return {"other", nullptr, hanse_workloads, argument};
  return {argument.substr(0, end), nullptr, hanse_workloads, argument.substr(end + 1)};
}

/// Runs one process of a pair. `argument` is the workload, and for a client also the server's address.
[[noreturn]] void run_role(bool is_server, const std::string& name, const std::string& argument) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  if (is_server) pthread_sigmask(SIG_BLOCK, &set, nullptr); // before any thread starts, for sigwait
  const auto space = argument.find(' ');
  const auto stacks = built_stacks();
  const auto found = std::ranges::find(stacks, name, &stack::name);
  if (found == stacks.end()) bench::fail("this build has no stack " + name);
  found->run({is_server, argument.substr(0, space), is_server ? "" : argument.substr(space + 1)});
  std::_Exit(0); // the measurement is over, so nothing needs to shut down
}

/// Describes the processor. Hashing is several times faster with SHA instructions.
std::string processor() {
  std::ifstream info{"/proc/cpuinfo"};
  std::string name = "unknown processor";
  bool has_sha = false;
  for (std::string line; std::getline(info, line);) {
    if (line.starts_with("model name")) name = line.substr(line.find(':') + 2);
    has_sha = has_sha || line.find(" sha_ni") != line.npos || line.find(" sha2") != line.npos;
  }
  if (const char* named = std::getenv("HANSE_INSTRUCTIONS")) has_sha = std::string_view{named}.contains("sha");
  return name + ", " + std::to_string(std::thread::hardware_concurrency()) + " cores, " +
         (has_sha ? "with" : "without") + " SHA instructions";
}

using results = std::map<std::string, std::map<std::string, std::vector<double>>>; // "workload figure", stack, values

/// Prints the medians, and returns them as JSON.
nlohmann::json print_table(const std::vector<stack>& columns, results all) {
  nlohmann::json report;
  std::printf("%s\n%-30s", processor().c_str(), "median");
  for (auto& c : columns) std::printf(" %14s", c.name.c_str());
  std::printf("   hanse relative to the others\n");
  for (auto& [name, values] : all) {
    const auto ours = median(values["hanse"]);
    std::string ratios;
    std::printf("%-30s", name.c_str());
    for (auto& c : columns) {
      if (values[c.name].empty()) {
        std::printf(" %14s", "-");
        continue;
      }
      const auto value = median(values[c.name]);
      std::printf(" %14.2f", value);
      report[name][c.name] = value;
      if (c.name == "hanse" || ours == 0) continue;
      char ratio[64];
      std::snprintf(ratio, sizeof ratio, "   %s %.2f", c.name.c_str(), ours / value);
      ratios += ratio;
    }
    std::printf("%s\n", ratios.c_str());
  }
  return report;
}

} // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (argc == 4 && lists("server,client", arguments[0])) run_role(arguments[0] == "server", arguments[1], arguments[2]);
  auto columns = built_stacks();
  if (std::system("command -v nats-server >/dev/null") != 0)
    std::erase_if(columns, [](const stack& column) { return column.name == "nats"; });
  for (const std::string peer : {"zenoh", "nats", "caf"})
    if (std::ranges::count(columns, peer, &stack::name) == 0)
      std::fprintf(stderr, "without %s, which is not installed; see scripts/bench --help\n", peer.c_str());
  std::string json_file, chosen = all_workloads;
  int rounds = 5;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const auto& option = arguments[i];
    if (option == "--quick")
      setenv(bench::quick_variable, "1", 1);
    else if (i + 1 == arguments.size() || !lists("--json,--rounds,--only,--stacks,--beside", option))
      bench::fail("cannot use " + option + "; see scripts/bench --help");
    else if (option == "--json")
      json_file = arguments[++i];
    else if (option == "--rounds")
      rounds = std::max(1, std::atoi(arguments[++i].c_str()));
    else if (option == "--only")
      chosen = arguments[++i];
    else if (option == "--stacks")
      std::erase_if(columns,
                    [kept = "hanse," + arguments[++i]](const stack& c) { return c.run && !lists(kept, c.name); });
    else
      columns.push_back(other_build(arguments[++i]));
  }
  std::vector<std::string> workloads;
  std::istringstream names{chosen};
  for (std::string name; std::getline(names, name, ',');) {
    if (!lists(all_workloads, name)) bench::fail("there is no workload " + name + ", only " + all_workloads);
    workloads.push_back(name);
  }
  const auto scratch = bench::scratch_directory();
  setenv("TMPDIR", scratch.c_str(), 1); // for the processes that this one starts
  results all;
  for (int round = 0; round < rounds; ++round)
    for (auto& workload : workloads)
      for (auto& c : columns) {
        if (!lists(c.workloads, workload)) continue;
        std::fprintf(stderr, "round %d of %d: %s on %s\n", round + 1, rounds, workload.c_str(), c.name.c_str());
        for (auto& [figure, value] : run(c.program, c.run ? c.name : "hanse", workload))
          all[workload + ' ' + figure][c.name].push_back(value);
      }
  std::filesystem::remove_all(scratch);
  const auto report = print_table(columns, all);
  if (!json_file.empty()) std::ofstream{json_file} << report.dump(2) << '\n';
  return failed ? 1 : 0;
}
