// Signatures are timed in this process. Messages and commits are timed between two nodes in processes of their own, as
// differences between kinds of calls, so the time that the runner needs to ask a node cancels out.
#include "hanse/cli/sim/measure_command.hpp"

#include "hanse/cli/cluster_command.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/crypto/keys.hpp"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <cmath>

namespace hanse::app {
namespace {

constexpr std::size_t measured_body_kibibytes = 32;

/// Returns the median time of `work` in microseconds. It gets the number of the repetition.
double median_us_of(const std::function<void(std::size_t)>& work) {
  std::vector<double> times(301);
  for (std::size_t i = 0; i < times.size(); ++i) {
    const auto begin = std::chrono::steady_clock::now();
    work(i);
    times[i] = std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begin).count();
  }
  std::ranges::sort(times);
  return times[times.size() / 2];
}

/// Returns a scenario with a load for each kind of call.
nlohmann::json measured_calls(std::uint32_t seconds) {
  auto scenario = nlohmann::json::parse(R"({
    "nodes": [{"name": "here"}, {"name": "there"}],
    "defaults": {"engines": [{"name": "echo", "type": "echo"}]},
    "steps": [{"do": "add"}]})");
  const auto add = [&](const char* name, const char* to, std::size_t size, bool is_reliable) {
    scenario["steps"].push_back({{"do", "load"},
                                 {"name", name},
                                 {"from", nlohmann::json::array({"here"})},
                                 {"to", to},
                                 {"protocol", "echo/1.0"},
                                 {"body", nlohmann::json::array({std::string(size, 'x')})},
                                 {"reliable", is_reliable},
                                 {"per_second", 100},
                                 {"seconds", seconds}});
  };
  add("local", "here/echo", 1, false);
  add("remote", "there/echo", 1, false);
  add("reliable", "there/echo", 1, true);
  add("large local", "here/echo", 1024 * measured_body_kibibytes, false);
  add("large remote", "there/echo", 1024 * measured_body_kibibytes, false);
  return scenario;
}

void measure_computing(command_context& c, std::uint32_t seconds) {
  seeded_random random{1};
  const auto key = key_pair::generate(random);
  signature_bytes signature{};
  const auto sign_us = median_us_of([&](auto i) { signature = key.sign_bytes(as_byte_view(std::to_string(i))); });
  // The process remembers good signatures. A signature of another message takes as long to check as a new one.
  const auto verify_us =
      median_us_of([&](auto) { (void)verify_raw(key.identity(), as_byte_view("another message"), signature); });

  const auto plan = parse_scenario(to_line(measured_calls(seconds)), "measure", scenario_runner::processes);
  if (!plan) return c.fail("plan the calls", plan.error());
  cluster_arguments arguments;
  arguments.quiet = true;
  interrupt_watch interrupts;
  const auto report = run_nodes(c, arguments, *plan, scenario_runner::processes, interrupts.abort);
  if (!report) return;
  std::map<std::string, double> took_us;
  auto problem = report->interrupted ? "it was interrupted" : report->problem;
  for (const auto& step : report->steps) {
    if (problem.empty()) problem = step.problem;
    if (step.outcome.figures.contains("p50_us")) took_us[step.name] = step.outcome.figures["p50_us"].get<double>();
  }
  if (!report->ok) return c.fail("time the calls", {errc::cancelled, problem});

  const auto whole = [](double us) { return std::lround(std::max(us, 0.0)); };
  const auto one_way_us = (took_us["remote"] - took_us["local"]) / 2;
  const auto large_one_way_us = (took_us["large remote"] - took_us["large local"]) / 2;
  const nlohmann::json costs{{"sign_us", whole(sign_us)},
                             {"verify_us", whole(verify_us)},
                             {"message_us", whole(one_way_us - sign_us - verify_us)},
                             {"kibibyte_us", whole((large_one_way_us - one_way_us) / measured_body_kibibytes)},
                             {"commit_us", std::max(1L, whole(took_us["reliable"] - took_us["remote"]))}};
  const nlohmann::json table{{"computing", costs}};
  c.print(table, [&] { c.out << to_line(table, 2) << '\n'; });
}

} // namespace

void add_measure_command(CLI::App& sim, command_context& context) {
  auto* s = sim.add_subcommand("measure", "Measure what computing costs on this machine, for a scenario");
  auto seconds = std::make_shared<std::uint32_t>(2);
  s->add_option("--seconds", *seconds, "How long to time each of five kinds of calls")
      ->check(CLI::Range(1U, 20U))
      ->capture_default_str();
  s->footer("It prints the key \"computing\" of a scenario. Run it on an idle machine.\n\n"
            "Example:\n  hanse sim measure >costs.json\n  hanse sim compare raft.json costs.json");
  s->callback([&context, seconds] { measure_computing(context, *seconds); });
}

} // namespace hanse::app
