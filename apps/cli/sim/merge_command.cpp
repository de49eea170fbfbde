#include "hanse/cli/sim/merge_command.hpp"

#include "hanse/cli/request_command.hpp"
#include "hanse/cli/sim/compare_summary.hpp"
#include "hanse/cli/sim/search_summary.hpp"
#include "hanse/cli/sim/shard_store.hpp"
#include "hanse/cli/sim/summary_report.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::size_t shard_reason_width = 80;

struct merge_options {
  std::vector<std::string> directories;
  std::string out, junit;
};

/// Looks below the directories, too, because a CI gives the files of each job a folder.
expected<std::set<fs::path>> find_shard_results(const std::vector<std::string>& directories) {
  std::set<fs::path> files;
  for (const auto& directory : directories) {
    std::error_code failed;
    for (fs::recursive_directory_iterator i{directory, failed}, end; !failed && i != end; i.increment(failed))
      if (is_shard_result(i->path())) files.insert(i->path());
    if (failed) return io_failure(directory, failed.value());
  }
  if (!files.empty()) return files;
  return error{errc::not_found, "all shards are missing in " + joined(directories) +
                                    "; name the --out of a search or an experiment with --shards, once one has ended"};
}

/// Names the difference between the work of two shards. Returns an empty text if there is none.
std::string difference_of(const json& one, const json& other) {
  const auto files_of = [](const json& result) {
    const json::json_pointer path{"/work/files"};
    return result.contains(path) && result.at(path).is_object() ? result.at(path) : json::object();
  };
  const auto ours = files_of(one), theirs = files_of(other);
  for (const auto* files : {&ours, &theirs})
    for (const auto& [name, hashes] : files->get_ref<const json::object_t&>())
      if (ours.value(name, json{}) != theirs.value(name, json{})) return "the file " + printable(name);
  const bool is_same =
      one.value("work", json{}) == other.value("work", json{}) && one.at("shards") == other.at("shards");
  return is_same ? "" : "the scenario, the options or the version of Hanse";
}

/// Orders the results of a shard that ran twice. Any verdict replaces `could_not_run`.
int weight_of(const json& result) {
  const auto kind = verdict_in(result);
  return kind == verdict_kind::could_not_run ? -1 : static_cast<int>(kind);
}

expected<shard_results> read_shard_results(const std::vector<std::string>& directories) {
  HANSE_TRY(const auto files, find_shard_results(directories));
  shard_results results;
  std::map<std::string, std::pair<json, fs::path>> reads; // the hash of each file, and the first result that has it
  auto are_fresh = ok(); // a difference between the shards says more, so it is reported first
  for (const auto& file : files) {
    HANSE_TRY(auto result, read_shard_result(file));
    const auto differs = [&](const fs::path& other, const std::string& difference) {
      return error{errc::bad_value, file.string() + " and " + other.string() + " differ in " + difference +
                                        "; run the older shard again, or remove its file"};
    };
    const auto& other = results.empty() ? result : results.begin()->second;
    if (const auto difference = difference_of(result, other); !difference.empty())
      return differs(*files.begin(), difference);
    const auto hashes = result.value("reads", json{}); // release 0.6 has stored none
    for (const auto& [name, hash] : hashes.items())
      if (const auto& first = reads.try_emplace(name, hash, file).first->second; first.first != hash)
        return differs(first.second, "the file " + printable(name));
    if (are_fresh) are_fresh = check_fresh(file, result);
    const auto number = result["shard"].get<std::uint32_t>();
    const auto [known, is_new] = results.try_emplace(number, result);
    if (!is_new && weight_of(result) > weight_of(known->second)) known->second = std::move(result);
  }
  HANSE_CHECK(are_fresh);
  return results;
}

/// Adds a list of all shards to the summary, and returns it as a table.
std::string list_shards(const shard_results& results, json& summary) {
  text_table table{{">shard", ">runs", "verdict", ""}};
  for (std::uint32_t i = 0; i < results.begin()->second.at("shards"); ++i) {
    const auto found = results.find(i);
    if (found == results.end()) {
      table.add({std::to_string(i), "", "MISSING"});
      continue;
    }
    const auto& own = found->second.at("summary");
    const auto runs = own.value("runs", own.value("seeds", json{}));
    summary["shards"].push_back(
        {{"shard", i}, {"runs", runs}, {"verdict", own.at("verdict")}, {"reason", own.at("reason")}});
    table.add({std::to_string(i), runs.dump(), verdict_form_of(verdict_in(own)).word,
               printable(own.value("reason", ""), shard_reason_width)});
  }
  return joined(table.lines(), "\n") + "\n\n";
}

void merge_directories(command_context& c, const merge_options& o) {
  const auto results = read_shard_results(o.directories);
  if (!results) return report_obstacle(c, o.directories.front(), "merge the shards", results.error(), o.junit);
  report_merged(c, *results, o.out.empty() ? o.directories.front() : o.out, o.junit);
}

} // namespace

void report_merged(command_context& c, const shard_results& results, const std::string& out,
                   const std::string& junit) try {
  const auto& first = results.begin()->second;
  std::vector<std::uint32_t> missing;
  std::string lacks;
  for (std::uint32_t i = 0; i < first.at("shards"); ++i)
    if (!results.contains(i))
      lacks += (lacks.empty() ? "missing shards: " : ",") + std::to_string(missing.emplace_back(i));
  std::error_code failed;
  fs::create_directories(out, failed);
  if (failed) return c.fail("write the results", io_failure(out, failed.value()));
  const bool is_search = first.at("command") == "search";
  auto summary = is_search ? merge_searches(results, out) : merge_comparisons(results, out, lacks);
  if (summary.code() == errc::permission_denied)
    return c.fail("write the results",
                  {summary.code(), summary.error().detail + "; name another directory with --out"});
  if (!summary) return c.fail("write the results", summary.error());
  // A failure stands whatever the other shards find, but they may have the evidence that is lacking.
  const bool is_open = !missing.empty() && verdict_in(*summary) < verdict_kind::could_not_run;
  if (is_open) set_verdict(*summary, verdict_kind::interrupted, lacks + "; run them, and merge again");
  (*summary)["missing_shards"] = missing;
  auto text = list_shards(results, *summary);
  text += is_search ? search_text(*summary) : summary->value("table", "") + verdict_line(*summary);
  if (!is_open && !missing.empty()) text += "Note: " + lacks + '\n';
  summary->erase("table");
  report_verdict(c, *summary, text, junit);
} catch (const json::exception& e) {
  c.fail("merge the shards", {errc::bad_value, std::string{"a shard's file is damaged ("} + e.what() +
                                                   "); remove it, and run that shard again"});
}

void add_merge_command(CLI::App& sim, command_context& context) {
  auto [merge, o] = add_command(sim, context, "merge", "Merge the shards of a search or an experiment into one result",
                                merge_directories,
                                "Exit status 1 if a shard has failed or is missing.\n\n"
                                "Example:\n  hanse sim merge results --junit results.xml");
  merge.add_option("DIR", o.directories, "The --out of the shards; directories within it count, too")->required();
  merge.add_option("--out", o.out, "The directory for tables, plots and failures; by default the first DIR");
  merge.add_option("--junit", o.junit, "Write the verdict to this file, as JUnit")->type_name("FILE.xml");
}

} // namespace hanse::app
