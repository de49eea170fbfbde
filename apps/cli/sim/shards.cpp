#include "hanse/cli/sim/shards.hpp"

#include "hanse/cli/sim/merge_command.hpp"
#include "hanse/cli/sim/shard_hosts.hpp"
#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/text/quoting.hpp"

#include <CLI/CLI.hpp>
#include <charconv>

namespace hanse::app {
namespace {

/// The variables in which a Slurm job array and an indexed job of Kubernetes tell a task its number.
constexpr std::array shard_variables{"SLURM_ARRAY_TASK_ID", "JOB_COMPLETION_INDEX"};

/// Returns the user's command line for a shard on a host, without what only the runner needs.
std::vector<std::string> words_for_hosts(const CLI::App& command) {
  const std::set<std::string> own{"hosts", "copy", "host-timeout", "shards", "out", "junit"};
  std::vector<std::string> options, positionals{"--"};
  for (const auto* option : command.get_options()) {
    const auto name = option->get_lnames().empty() ? "" : option->get_lnames().front();
    if (own.contains(name)) continue;
    for (const auto& value : option->results())
      if (name.empty())
        positionals.push_back(value);
      else
        options.push_back("--" + name + '=' + value);
  }
  options.insert(options.end(), positionals.begin(), positionals.end());
  return options;
}

void distribute_shards(command_context& c, const CLI::App& command, shard_arguments a, const shared_work& work,
                       const work_hashes& hash) {
  const auto fail = [&](std::string_view doing, const error& why) {
    report_obstacle(c, a.scenario, doing, why, a.junit);
  };
  std::vector<shard_store> stores;
  for (a.shard = 0; *a.shard < a.shards; ++*a.shard) {
    auto store = shard_store::open(a, work.command, hash);
    if (!store) return fail("write the results", store.error());
    stores.push_back(*std::move(store));
  }
  if (const auto ran = run_on_hosts(c, a, work, words_for_hosts(command), stores); !ran)
    return fail("run the shards on the hosts", ran.error());
  shard_results results;
  for (std::uint32_t i = 0; i < a.shards; ++i)
    if (!stores[i].result().is_null()) results[i] = stores[i].result();
  if (results.empty())
    return fail("merge the shards",
                {errc::cancelled, "none has ended; the same command goes on after the finished runs"});
  report_merged(c, results, a.out, a.junit);
}

} // namespace

void add_shard_options(CLI::App& command, shard_arguments& a) {
  command.add_option("--shards", a.shards, "Divide the work into so many shards, and do one; with --hosts, all")
      ->check(CLI::Range(1U, shards_max));
  command.add_option("--shard", a.shard, "Which one, from 0; by default the task's number in Slurm or Kubernetes")
      ->needs("--shards")
      ->excludes("--hosts");
  command.add_flag("--relayed", a.is_relayed, "Pass the shard's results to a runner, which has started it by --hosts")
      ->needs("--shard");
}

void begin_shards(const CLI::App& command) {
  const auto given = [&](const char* name) -> std::optional<std::string> {
    const auto* option = command.get_option_no_throw(name);
    return option && !option->results().empty() ? std::optional{option->results().back()} : std::nullopt;
  };
  if (!command.get_option_no_throw("--shards")) return;
  auto shard = given("--shard");
  const bool is_on_hosts = given("--hosts") && (given("--shards") || command.get_name() == "search");
  if (!shard && !given("--shards") && !is_on_hosts) return;
  for (const auto* name : shard_variables)
    if (const auto* value = std::getenv(name); value && !shard && !is_on_hosts) shard = value;
  if (shard || is_on_hosts) suspend_results(given("--out").value_or("."), shard);
}

bool choose_shard(command_context& c, shard_arguments& a) {
  if (a.shards == 0 || !a.hosts.empty()) return true;
  std::string source = "--shard", given = a.shard ? std::to_string(*a.shard) : "";
  for (const auto* name : shard_variables)
    if (const auto* value = std::getenv(name); value && given.empty()) std::tie(source, given) = std::pair{name, value};
  std::uint32_t number = 0;
  const auto [end, problem] = std::from_chars(given.data(), given.data() + given.size(), number);
  if (problem == std::errc{} && *end == '\0' && number < a.shards) {
    a.shard = number;
    return true;
  }
  const auto range = "from 0 to " + std::to_string(a.shards - 1);
  c.usage_error(given.empty() ? "--shards needs --shard with a number " + range +
                                    ", or --hosts, a Slurm job array or an indexed job of Kubernetes"
                              : source + " is " + given + ", but the shards are numbered " + range);
  return false;
}

void run_shards(command_context& c, const CLI::App& command, const shard_arguments& a, const shared_work& work,
                const shard_work& perform) {
  const auto hash = hash_work(work, a.out);
  if (!hash) return c.fail("read the files of the scenario", hash.error());
  if (!a.shard) return distribute_shards(c, command, a, work, *hash);
  auto store = shard_store::open(a, work.command, *hash);
  if (!store) return c.fail("write the results", store.error());
  const auto name = "Shard " + std::to_string(*a.shard) + " of " + std::to_string(a.shards);
  const bool is_new = store->result().is_null();
  if (is_new) {
    auto result = perform(*store);
    if (!result) return;
    if (const auto ended = store->end(*std::move(result)); !ended) return c.fail("write the results", ended.error());
  }
  const auto& summary = store->result().at("summary");
  report_verdict(c, summary, store->result().at("text").get<std::string>(), a.junit);
  c.err << name << (is_new ? " has ended" : " had ended before") << ". When all have: hanse sim merge "
        << shell_word(a.out) << '\n';
}

} // namespace hanse::app
