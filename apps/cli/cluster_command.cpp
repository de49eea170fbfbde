// hanse cluster run and export, and the commands that the runner starts beside its nodes.
#include "hanse/cli/cluster_command.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/descriptor_limit.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/lab/files/cluster_export.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/lab/platforms/heartbeats.hpp"
#include "hanse/lab/platforms/host_deployment.hpp"
#include "hanse/lab/platforms/maelstrom.hpp"
#include "hanse/lab/platforms/process_guard.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/lab/runner/cluster_run.hpp"
#include "hanse/lab/runner/scenario_schema.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <sys/resource.h>
#include <unistd.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

/// Copies each node's log to DIR/NAME.log, whatever the result of the run.
void collect_logs(command_context& c, const fs::path& directory, const run_report& report) {
  std::error_code ec;
  fs::create_directories(directory, ec);
  for (const auto& n : report.nodes) {
    if (!ec && fs::exists(n.directory / "node.log", ec))
      fs::copy_file(n.directory / "node.log", directory / (n.name + ".log"), fs::copy_options::overwrite_existing, ec);
    if (ec) return c.fail("collect the logs", {errc::io_error, directory.string() + ": " + ec.message()});
  }
}

struct export_options {
  std::string scenario;
  std::string compose, kubernetes; ///< where to write; one of them
  std::string image = "hanse";
};

void cluster_export_command(command_context& c, const export_options& o) {
  const auto plan = load_scenario(o.scenario, scenario_runner::processes);
  if (!plan) return c.fail("read the scenario", plan.error());
  const auto file = o.compose + o.kubernetes;
  auto written = ok();
  if (const auto text = export_cluster(*plan, o.compose.empty(), o.image, file + ".key"))
    written = replace_file(file, *text, 0600);
  else
    written = text.error();
  if (!written) return c.fail("export the cluster", written.error());
  const auto next = (o.compose.empty() ? "kubectl apply -f " : "docker compose -f ") + shell_word(file) +
                    (o.compose.empty() ? "" : " up");
  c.print({{"file", file}, {"nodes", plan->nodes.size()}},
          [&] { c.out << file << " has " << plan->nodes.size() << " nodes and their keys\nnext  " << next << '\n'; });
}

struct relay_options {
  std::string directory, node, request, file;
};

void cluster_relay_command(const relay_options& o) {
  if (o.request.empty()) return socket_relay::serve(o.directory, unique_fd{STDIN_FILENO}, unique_fd{STDOUT_FILENO});
  const auto request = parse_json(o.request, request_depth_max);
  const auto answer = request ? ask_node(control_socket_of(o.directory, o.node), *request, std::chrono::hours{24},
                                         nullptr, o.file == "output" ? STDOUT_FILENO : STDIN_FILENO)
                              : request;
  const auto line = "\n" + std::string{relayed_answer_mark} + encode_reply(answer) + "\n";
  (void)write_all(STDERR_FILENO, as_byte_view(line), "standard error"); // the runner notices a missing answer
}

struct guard_options {
  std::string command, host;
};

/// Ends as the guarded command has ended. On a host, a signal becomes a status as in a shell, because ssh takes a
/// signal for a failure of its own.
void cluster_guard_command(command_context& c, const guard_options& o) {
  const auto status = guard_command(o.command, o.host);
  if (!status) return c.fail("guard the command", status.error());
  c.exit_code = *status >= 0 ? *status : 128 - *status;
  if (*status >= 0 || !o.host.empty()) return;
  const rlimit no_core{};
  ::setrlimit(RLIMIT_CORE, &no_core);
  std::signal(-*status, SIG_DFL);
  std::raise(-*status);
}

struct host_command_options {
  std::string socket;
  std::uint32_t silence_s = 0;
};

void cluster_host_command(command_context& c, const host_command_options& o) {
  if (const auto served = answer_heartbeats(o.socket, std::chrono::seconds{o.silence_s}); !served)
    c.fail("serve the runner", served.error());
}

} // namespace

void add_process_options(CLI::App& command, cluster_arguments& a) {
  command.add_flag("--allow-incomplete", a.allows_incomplete,
                   "Run although processes cannot apply some faults or links here; the results then say so");
  add_host_options(command, a);
}

void add_fidelity_option(CLI::App& command, cluster_arguments& a) {
  command.add_option("--fidelity", a.fidelity, "Simulate whole nodes, or only their engines, which is much quicker")
      ->check(CLI::IsMember({"nodes", "engines"}));
}

void add_host_options(CLI::App& command, cluster_arguments& a) {
  command.add_option("--copy", a.copies, "One more file or directory that the scenario uses; hosts get a copy")
      ->type_name("PATH")
      ->allow_extra_args(false);
  command.add_option("--host-timeout", a.host_timeout_s, "Seconds of silence after which a host counts as lost")
      ->check(CLI::Range(1U, 3600U))
      ->capture_default_str()
      ->needs("--hosts");
}

expected<fs::path> make_run_directory(bool is_short_lived) {
  constexpr const char* memory = "/dev/shm";
  constexpr std::uintmax_t free_bytes_min = 1 << 30; // less: scenarios with content would fail for lack of space
  std::error_code ec;
  const auto is_in_memory = is_short_lived && !std::getenv("TMPDIR") && ::access(memory, W_OK) == 0 &&
                            fs::space(memory, ec).available >= free_bytes_min && !ec;
  auto base = is_in_memory ? memory : fs::temp_directory_path(ec);
  auto text = (fs::absolute(ec ? fs::path{"/tmp"} : base) / "hanse-cluster-XXXXXX").string();
  if (!::mkdtemp(text.data())) return io_failure(text, errno);
  return fs::path{text};
}

void exit_by(command_context& c, verdict_kind kind) {
  c.exit_code = std::max(c.exit_code, verdict_form_of(kind).exit_code);
}

bool shows_progress() {
  return ::isatty(STDERR_FILENO) == 1;
}

expected<scenario_variables> variables_of(const cluster_arguments& o) {
  scenario_variables variables;
  if (!o.file.empty()) variables["file"] = fs::absolute(o.file).string();
  for (const auto& text : o.set) {
    auto equals = text.find('=');
    if (equals == std::string::npos || equals == 0)
      return error{errc::bad_value, "--set takes NAME=VALUE, not \"" + text + "\""};
    variables[text.substr(0, equals)] = text.substr(equals + 1);
  }
  return variables;
}

expected<nlohmann::json> document_with_variables(const cluster_arguments& a) {
  HANSE_TRY(const auto text, read_text_file(a.scenario, scenario_size_max));
  HANSE_TRY(const auto original, json_document::parse(text, a.scenario, scenario_size_max));
  HANSE_TRY(const auto variables, variables_of(a));
  auto document = original.root();
  for (const auto& [name, value] : variables) set_variable(document["set"], name, value);
  if (!a.fidelity.empty()) document["fidelity"] = a.fidelity;
  return document;
}

std::optional<scenario_file> read_scenario(command_context& c, const cluster_arguments& o, scenario_runner runner) {
  const auto variables = variables_of(o);
  auto plan =
      variables ? load_scenario(o.scenario, runner, *variables, o.seed, o.nodes, o.fidelity) : variables.error();
  if (plan) return *std::move(plan);
  const auto is_usage = !variables || plan.error().detail.starts_with("--nodes");
  is_usage ? c.usage_error(plan.error().detail) : c.fail("read the scenario", plan.error());
  return std::nullopt;
}

std::optional<run_report> run_nodes(command_context& c, const cluster_arguments& o, const scenario_file& plan,
                                    scenario_runner runner, stop_event& abort, milliseconds measure_every) {
  const auto fail = [&](std::string_view doing, const error& why) {
    c.fail(doing, why);
    return std::nullopt;
  };
  const auto hosts = o.hosts.empty() ? std::vector<remote_host>{} : read_hosts(o.hosts);
  if (!hosts) return fail("read the hosts", hosts.error());
  std::error_code ec;
  auto program = fs::read_symlink("/proc/self/exe", ec);
  if (ec) return fail("find this program's file", {errc::io_error, ec.message()});
  if (const auto starter = program.parent_path() / program_starter; fs::exists(starter, ec)) program = starter;
  auto directory = plan.nodes.empty() ? fs::path{} : make_run_directory(false); // light nodes have no files
  if (!directory) return fail("make a directory for the nodes", directory.error());

  raise_descriptor_limit(); // each node and each call under way takes some
  auto simulation =
      runner == scenario_runner::simulator ? simulate_nodes(plan, *directory) : std::unique_ptr<simulated_nodes>{};
  if (!simulation) fs::remove(*directory, ec);
  if (!simulation) return fail("simulate the nodes", simulation.error());
  timeline shown{c.raw, style_of_stdout(), c.json || o.quiet || plan.is_plain};
  const bool is_drawn = *simulation && o.trace.ends_with(".html");
  const bool is_traced =
      !o.trace.empty() && !is_drawn && !(o.keeps_log && plan.nodes.empty()); // a log has all of light nodes
  const host_options machines{*hosts, o.copies, std::chrono::seconds{o.host_timeout_s}, &abort};
  const cluster_options options{program,       *directory, o.keep,      machines,          simulation->get(),
                                measure_every, is_traced,  o.keeps_log, !o.record.empty(), o.allows_incomplete};
  if (is_drawn) (*simulation)->prepare_picture();
  auto report = cluster_run{plan, options, shown, abort}.run();
  if (is_drawn) report.history.picture = (*simulation)->complete_picture();
  simulation->reset();
  if (!o.logs.empty()) collect_logs(c, o.logs, report);
  if (!report.kept && (report.ok || report.interrupted || plan.is_plain)) fs::remove_all(*directory, ec);
  return report;
}

bool write_picture(command_context& c, const std::string& file, const scenario_file& plan, const run_report& report) {
  const auto title = report.scenario + ", seed " + std::to_string(plan.seed.value_or(1));
  const auto written = replace_file(file, report.history.picture->page(title));
  if (!written) c.fail("write the trace", written.error());
  return written.has_value();
}

void write_reports(command_context& c, const cluster_arguments& o, const run_report& report) {
  const auto write = [&](const std::string& file, const std::string& text) {
    if (file.empty()) return;
    if (auto written = replace_file(file, text); !written) c.fail("write the report", written.error());
  };
  write(o.report, o.report.empty() ? "" : to_line(to_json(report), 2) + "\n");
  write(o.junit, o.junit.empty() ? "" : to_junit(report, wall_clock_ms()));
}

std::optional<run_report> run_cluster(command_context& c, const cluster_arguments& o, const scenario_file& plan,
                                      scenario_runner runner) {
  interrupt_watch interrupts;
  auto report = run_nodes(c, o, plan, runner, interrupts.abort);
  if (!report) return report;
  c.print(to_json(*report), [&] { print_summary(c.out, *report); });
  exit_by(c, verdict_of(*report).kind);
  write_reports(c, o, *report);
  return report;
}

void add_cluster_commands(CLI::App& program, command_context& context) {
  auto* cluster = program.add_subcommand("cluster", "Run several nodes for a test");
  cluster->require_subcommand(1);
  cluster->footer("Example:\n  hanse cluster run demo.json");

  auto* r = cluster->add_subcommand("run", "Run a scenario: start its nodes, perform its steps, stop the nodes");
  auto o = std::make_shared<cluster_arguments>();
  r->add_option("SCENARIO.json", o->scenario, "The scenario; docs/reference/scenarios.md describes it")->required();
  r->add_option("--report", o->report, "Write a JSON report to this file")->type_name("FILE.json");
  r->add_option("--junit", o->junit, "Write a JUnit report to this file, with a case for each step")
      ->type_name("FILE.xml");
  r->add_option("--logs", o->logs, "Collect the nodes' logs in this directory, as NAME.log")->type_name("DIR");
  auto* keep = r->add_flag("--keep", o->keep, "Leave the nodes running and print how to reach them");
  r->add_option("--hosts", o->hosts,
                "Run the nodes on the machines in this file, over ssh; \"slurm\": those of this job, by srun")
      ->type_name("FILE")
      ->excludes(keep);
  add_process_options(*r, *o);
  r->add_option("--file", o->file, "Set the scenario's variable \"file\", like --set file=PATH");
  r->add_option("--set", o->set, "NAME=VALUE: set a variable of the scenario")->allow_extra_args(false);
  r->footer("Exit status 1 if a step fails. Ctrl-C stops every node.\n\n"
            "Example:\n  hanse cluster run demo.json --file README.md --report report.json");
  r->callback([&context, o] {
    if (const auto plan = read_scenario(context, *o, scenario_runner::processes))
      run_cluster(context, *o, *plan, scenario_runner::processes);
  });

  auto* e = cluster->add_subcommand("export", "Write a scenario's nodes as a manifest for containers");
  auto to = std::make_shared<export_options>();
  e->add_option("SCENARIO.json", to->scenario, "Its nodes are written, and none of its steps")->required();
  auto* form = e->add_option_group("form");
  form->add_option("--compose", to->compose, "Write a file for docker or podman compose")->type_name("FILE");
  form->add_option("--kubernetes", to->kubernetes, "Write a file for kubectl")->type_name("FILE");
  form->require_option(1);
  e->add_option("--image", to->image, "The image that has hanse; apps/deploy/Containerfile makes it")
      ->capture_default_str();
  e->footer("The file has the private keys of the nodes.\n\n"
            "Example:\n  hanse cluster export demo.json --compose compose.yaml");
  e->callback([&context, to] { cluster_export_command(context, *to); });

  auto* y = cluster->add_subcommand("relay", "Pass the runner's requests to the nodes on this machine");
  auto relay = std::make_shared<relay_options>();
  y->add_option("DIR", relay->directory, "The cluster's directory")->required();
  y->add_option("NODE", relay->node, "The node for a single request");
  y->add_option("REQUEST", relay->request, "The request, as JSON");
  y->add_option("FILE", relay->file, "The standard stream that goes with it")
      ->check(CLI::IsMember({"input", "output"}));
  y->footer("`hanse cluster run --hosts` starts it on the hosts.\n\nExample:\n  hanse cluster relay "
            "/tmp/hanse-cluster-a1b2c3");
  y->callback([relay] { cluster_relay_command(*relay); });

  auto [guard, g] =
      add_command(*cluster, context, "guard", "Run a command, and end all that it starts", cluster_guard_command,
                  "`hanse cluster run` starts it for programs, and for nodes on hosts. It passes on the signals whose\n"
                  "numbers it reads, and kills the command when its input ends.\n\n"
                  "Example:\n  hanse cluster guard 'sh start.sh'");
  guard.add_option("COMMAND", g.command, "A text for the shell")->required();
  guard.add_option("--host", g.host, "The socket of `hanse cluster host`, with which the command ends, too");

  auto [host, h] = add_command(*cluster, context, "host", "End the nodes on this machine when their runner is gone",
                               cluster_host_command,
                               "`hanse cluster run --hosts` starts it on the hosts.\n\n"
                               "Example:\n  hanse cluster host /tmp/hanse-cluster-a1b2c3/_host1.life 20");
  host.add_option("SOCKET", h.socket, "Where the guards connect")->required();
  host.add_option("SILENCE", h.silence_s, "Seconds without input after which the runner counts as gone")->required();

  auto* m = cluster->add_subcommand("maelstrom", "Run a program that speaks Maelstrom's protocol as an engine");
  auto adapted = std::make_shared<std::pair<std::string, std::vector<std::string>>>();
  m->add_option("WORKLOAD", adapted->first, "What the program implements")
      ->required()
      ->check(CLI::IsMember(maelstrom_workloads()));
  m->add_option("COMMAND", adapted->second, "The program and its arguments")->required();
  m->footer("`hanse cluster run` starts it for an engine with the key \"maelstrom\".\n\n"
            "Example:\n  hanse cluster maelstrom lin-kv -- ./raft.py");
  m->callback(
      [&context, adapted] { context.fail("serve the program", serve_maelstrom(adapted->first, adapted->second)); });

  auto* s = cluster->add_subcommand("schema", "Print the JSON Schema of scenarios, for editors");
  s->footer("Example:\n  hanse cluster schema >scenario.schema.json");
  s->callback([&context] { context.out << scenario_schema().dump(2) << '\n'; });
}

} // namespace hanse::app
