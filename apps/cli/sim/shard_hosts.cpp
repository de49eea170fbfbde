// To remote_hosts, each shard is a node with a name such as "shard3".
#include "hanse/cli/sim/shard_hosts.hpp"

#include "hanse/control/stop_signals.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/lab/platforms/interpreters.hpp"
#include "hanse/lab/platforms/remote_hosts.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <fstream>
#include <future>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::chrono::minutes shard_login_max{1};
constexpr std::chrono::seconds login_max_per_host{1}; // in addition, because the hosts take turns
constexpr std::chrono::seconds shard_stop_max{2}; // for a shard to remove its temporary files, and to say why it ends

/// Goes to the folder $1, moves each pair of files up to "--", and runs the rest.
constexpr const char* shard_script =
    R"(cd "$1" && shift || exit; while [ "$1" != -- ]; do mv "$1" "$2" || exit; shift 2; done; shift; exec "$@")";

/// One shard on its host.
struct hosted_shard {
  const std::string name;
  const fs::path directory; ///< on this machine, for what it is sent and what it prints
  const remote_hosts& hosts;
  shard_store& store;
  const stop_event& abort;

  /// Returns where the host has its copy of this machine's root directory.
  std::string copied_root() const { return hosts.folder_at(name, "/").string(); }

  /// Sends the runs that have finished, and returns their folder on the host.
  expected<fs::path> send_runs() const {
    const auto file = directory / store.runs_file().filename();
    std::ofstream out{file};
    store.read_runs([&](const json& run) { out << to_line(run) << '\n'; });
    out.close();
    if (!out) return io_failure(file, errno);
    HANSE_TRY(const auto there, hosts.send(file, name, {.abort = &abort}));
    return there.parent_path();
  }

  /// Sends each input again that names a copied file by its absolute path. Returns the files that `shard_script` moves.
  expected<std::vector<std::string>> send_inputs(const std::vector<std::string>& inputs) const {
    std::vector<std::string> moves;
    for (const auto& input : inputs) {
      HANSE_TRY(const auto text, read_text_file(input, scenario_size_max));
      const auto changed = hosts.translated(text, name).get<std::string>();
      if (changed == text || copied_root() == "/") continue;
      HANSE_CHECK(replace_file(directory / "input", changed));
      HANSE_TRY(const auto there, hosts.send(directory / "input", name, {.abort = &abort}));
      moves.insert(moves.end(), {there, input});
    }
    return moves;
  }

  /// Returns a line of the shard with this machine's paths, so that the file of a failure works here.
  std::string with_own_paths(std::string line) const {
    const auto root = copied_root();
    for (std::size_t at = 0; root != "/" && (at = line.find(root, at)) != line.npos;)
      line.replace(at, root.size(), "/");
    return line;
  }

  expected<unit> take_results(unique_fd output) const {
    line_channel lines{std::move(output), shard_result_size_max, &abort};
    while (true) {
      HANSE_TRY(const auto text, lines.read_line(steady_time::max()));
      if (!text.starts_with(relayed_shard_prefix)) continue; // login scripts may print, too
      HANSE_TRY(auto line, parse_json(with_own_paths(text.substr(relayed_shard_prefix.size())), shard_depth_max));
      if (line.contains("result")) return store.end(std::move(line["result"]));
      HANSE_CHECK(store.add(std::move(line["run"])));
    }
  }

  /// `own` are the options of this shard, and `words` those of all.
  expected<unit> run(const shared_work& work, std::vector<std::string> own, const std::vector<std::string>& words,
                     process_starter& starter) const {
    HANSE_TRY(const auto out, send_runs());
    HANSE_TRY(const auto moves, send_inputs(work.inputs));
    own.insert(own.begin(), {"sim", work.command, "--relayed", "--out", out});
    std::error_code ignored; // remote_hosts has found it
    std::vector<std::string> program{"sh", "-c", shard_script, "sh", hosts.folder_at(name, fs::current_path(ignored))};
    for (const auto& part : {moves, {"--"}, hosts.own_program(), own, words})
      program.insert(program.end(), part.begin(), part.end());
    auto spec = hosts.command_for(name, program);
    spec.log = directory / "log";
    HANSE_TRY(auto process, hosts.start(std::move(spec), starter, &abort));
    const auto taken = take_results(process.take_output());
    if (taken) return taken;
    process.signal(SIGTERM);
    process.ended(steady_now() + shard_stop_max);
    if (taken.code() != errc::link_closed) return taken;
    const auto said = read_text_tail(directory / "log", 1024);
    const auto reason = with_own_paths(said ? std::string{trim_spaces(*said)} : "");
    return error{errc::engine_down, reason.empty() ? "it was killed, or its connection has ended" : reason};
  }
};

used_files with_inputs(const shared_work& work) {
  auto used = work.used;
  for (const auto& input : work.inputs) {
    std::error_code ignored; // the file has been read
    const auto file = fs::absolute(input, ignored).lexically_normal();
    used.all.insert(file);
    used.named.insert(file);
  }
  return used;
}

/// The simulator finds the Python package that was installed with the program, in a prefix or in a wheel. This lets
/// remote_hosts find it, too, and copy it.
void offer_own_package() {
  const auto folder = own_package_folder();
  if (folder.empty()) return;
  const auto* path = std::getenv("PYTHONPATH");
  ::setenv("PYTHONPATH", ((path && *path ? std::string{path} + ':' : "") + folder).c_str(), 1);
}

/// `waiting` has the numbers of the shards that have not ended.
expected<unit> run_waiting(command_context& c, const shard_arguments& a, const shared_work& work,
                           const std::vector<std::string>& words, const std::map<std::size_t, shard_store*>& waiting,
                           const fs::path& directory) {
  std::error_code failed;
  const auto program = fs::read_symlink("/proc/self/exe", failed);
  std::vector<std::string> names;
  for (const auto& [number, store] : waiting)
    if (!failed) fs::create_directory(directory / names.emplace_back("shard" + std::to_string(number)), failed);
  if (failed) return io_failure(directory, failed.value());
  HANSE_TRY(const auto machines, read_hosts(a.hosts));
  offer_own_package();
  interrupt_watch interrupts;
  process_starter starter;
  // The sessions of a lost host end by themselves with ssh, but not with srun.
  const host_options options{machines, a.copies, std::chrono::seconds{a.host_timeout_s},
                             machines.front().by_srun ? &interrupts.abort : nullptr};
  const auto deadline = steady_now() + shard_login_max + std::ssize(machines) * login_max_per_host;
  HANSE_TRY(const auto hosts, remote_hosts::connect(options, names, with_inputs(work), directory, starter,
                                                    {deadline, &interrupts.abort}));
  HANSE_CHECK(hosts->copy_cluster(program, {.abort = &interrupts.abort}));
  std::map<std::size_t, std::future<expected<unit>>> running;
  for (const auto& [number, store] : waiting) {
    const auto& name = names[running.size()];
    const hosted_shard shard{name, directory / name, *hosts, *store, interrupts.abort};
    const std::vector<std::string> own{"--shards", std::to_string(a.shards), "--shard", std::to_string(number)};
    running[number] = std::async(std::launch::async, [&, shard, own] { return shard.run(work, own, words, starter); });
  }
  std::size_t index = 0;
  for (auto& [number, shard] : running) {
    const auto& host = machines[index++ % machines.size()].name;
    if (const auto ended = shard.get(); !ended && ended.code() != errc::cancelled)
      c.err << "Shard " << number << " has stopped on " << host << ": " << ended.error().detail << '\n';
  }
  if (const auto alive = hosts->check(); !alive) c.err << "Note: " << alive.error().detail << '\n';
  return ok();
}

} // namespace

expected<unit> run_on_hosts(command_context& c, const shard_arguments& a, const shared_work& work,
                            const std::vector<std::string>& words, std::vector<shard_store>& stores) {
  std::map<std::size_t, shard_store*> waiting;
  for (std::size_t i = 0; i < stores.size(); ++i)
    if (stores[i].result().is_null()) waiting[i] = &stores[i];
  if (waiting.empty()) return ok();
  HANSE_TRY(const auto directory, make_run_directory(false));
  const auto ran = run_waiting(c, a, work, words, waiting, directory);
  std::error_code ignored; // it is a temporary directory
  fs::remove_all(directory, ignored);
  return ran;
}

} // namespace hanse::app
