#include "hanse/cli/sim/shard_store.hpp"

#include "hanse/lab/files/used_files.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cerrno>
#include <fnmatch.h>
#include <fstream>
#include <sstream>
#include <sys/mman.h>
#include <sys/stat.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

std::string hash_of_json(const json& value) {
  return to_hex(blake2b_256(as_byte_view(to_line(value))).view());
}

expected<unit> remove_if_there(const fs::path& file) {
  return ::unlink(file.c_str()) == 0 || errno == ENOENT ? ok() : io_failure(file, errno);
}

/// Returns standard output for the caller alone. What engines print goes to standard error from now on.
expected<unique_fd> take_standard_output() {
  unique_fd taken{::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)};
  if (!taken || ::dup2(STDERR_FILENO, STDOUT_FILENO) < 0) return io_failure("standard output", errno);
  return taken;
}

/// Returns whether a file is a JUnit report, or one of the results that an experiment writes to `out`.
bool is_result(const fs::path& file, const fs::path& out) {
  constexpr std::array<std::string_view, 7> stems{"compare",           "compare-runs",   "compare-series",
                                                  "compare-faults",    "compare-record", "compare-along",
                                                  "compare-along-runs"};
  if (file.extension() == ".xml") {
    const auto end = read_text_tail(file, 64);
    return end && end->ends_with("</testsuites>\n");
  }
  std::error_code missing;
  if (file.filename() == "compare-plots.json" || file.filename() == "compare-plots.py")
    return fs::equivalent(file.parent_path(), out, missing);
  if (fs::equivalent(file.parent_path(), out / "compare-plots", missing)) return true;
  return (file.extension() == ".csv" || file.filename() == "compare-record.json") &&
         std::ranges::count(stems, file.stem().native()) > 0 && fs::equivalent(file.parent_path(), out, missing);
}

/// Returns whether the same command would try a run of this shard again.
bool lacks_runs(const json& result) {
  const auto could_not_run = [](const json& j) {
    return field(j, "verdict") == verdict_form_of(verdict_kind::could_not_run).name;
  };
  return could_not_run(result) || (result.contains("runs") && std::ranges::any_of(result["runs"], could_not_run));
}

fs::path runs_file_of(const fs::path& result_file) {
  return result_file.string() + 'l';
}

/// Returns the hashes of the files that a stored run or result has read.
json reads_in(const json& stored) {
  return stored.contains("reads") && stored.at("reads").is_object() ? stored.at("reads") : json::object();
}

/// A file that is not there does not count, because a host may have read it.
bool has_changed(const fs::path& file, const json& hash) {
  std::error_code missing;
  if (!fs::is_regular_file(file, missing)) return false;
  const auto now = hash_file(file);
  return now && hash != to_hex(now->hash.view());
}

bool has_any_changed(const json& reads) {
  return std::ranges::any_of(reads.get_ref<const json::object_t&>(),
                             [](const auto& entry) { return has_changed(entry.first, entry.second); });
}

} // namespace

expected<work_hashes> hash_work(const shared_work& work, const fs::path& out) {
  auto files = files_on_python_path();
  files.insert(work.used.all.begin(), work.used.all.end());
  std::error_code no_current_folder; // then no file lies within it
  const auto here = fs::current_path(no_current_folder);
  std::map<std::string, std::multiset<std::string>> contents;
  std::error_code unreadable; // opening the store reports it
  const auto results = fs::weakly_canonical(here / out, unreadable);
  auto sources = json::object();
  const auto add_source = [&](const fs::path& file, const file_digest& content) {
    sources[(here / file).lexically_relative(results).string()] = to_hex(content.hash.view());
  };
  for (const auto& input : work.inputs) {
    if (!fs::is_regular_file(input, unreadable)) continue; // a pipe cannot be read again
    HANSE_TRY(const auto content, hash_file(input));
    add_source(input, content);
  }
  for (const auto& file : files) {
    if (is_result(file, out)) continue;
    HANSE_TRY(const auto content, hash_file(file));
    add_source(file, content);
    const auto name = file.lexically_relative(here); // the paths of other files may differ between machines
    contents[printable(name.empty() || *name.begin() == ".." ? file.filename().string() : name.string())].insert(
        to_hex(content.hash.view()));
  }
  return work_hashes{{{"settings", hash_of_json({HANSE_VERSION, work.command, work.settings})}, {"files", contents}},
                     sources};
}

expected<shard_store> shard_store::open(const shard_arguments& a, const std::string& command,
                                        const work_hashes& hashes) {
  std::error_code failed, unknown; // if the program's time is unknown, its version stands for it
  fs::create_directories(a.out, failed);
  if (failed) return io_failure(a.out, failed.value());
  shard_store s;
  ::clock_gettime(CLOCK_REALTIME, &s.opened_);
  s.setup_ = hash_of_json({hashes.work, fs::last_write_time("/proc/self/exe", unknown).time_since_epoch().count()});
  s.runs_file_ = fs::path{a.out} / (command + "-progress.jsonl");
  if (a.shard) {
    s.heading_ = {{"command", command}, {"work", hashes.work}, {"sources", hashes.sources},
                  {"setup", s.setup_},  {"shard", *a.shard},   {"shards", a.shards}};
    s.result_file_ =
        fs::path{a.out} / ("shard-" + std::to_string(*a.shard) + "-of-" + std::to_string(a.shards) + ".json");
    s.runs_file_ = runs_file_of(s.result_file_);
    if (auto earlier = read_shard_result(s.result_file_); earlier && field(*earlier, "setup") == s.setup_ &&
                                                          !lacks_runs(*earlier) &&
                                                          !has_any_changed(reads_in(*earlier))) {
      HANSE_CHECK(s.end(*std::move(earlier))); // a comment in the scenario may have changed its sources
      return s;
    }
    HANSE_CHECK(remove_if_there(s.result_file_)); // or a merge would take it for the new one
  }
  if (a.is_relayed) {
    HANSE_TRY(s.runner_, take_standard_output());
  }
  s.read_runs([&](const json& run) { s.reads_.update(reads_in(run)); });
  if (has_any_changed(s.reads_)) {
    HANSE_CHECK(remove_if_there(s.runs_file_));
    s.reads_.clear();
  }
  if (a.is_relayed) return s;
  HANSE_TRY(s.runs_, open_file(s.runs_file_, O_WRONLY | O_CREAT | O_APPEND, 0644));
  if (const auto last = read_text_tail(s.runs_file_, 1); last && !last->empty() && *last != "\n")
    HANSE_CHECK(write_all(s.runs_.get(), as_byte_view("\n"), s.runs_file_)); // the line was cut off
  return s;
}

void shard_store::read_runs(const std::function<void(const json&)>& take) const {
  std::ifstream lines{runs_file_};
  for (std::string text; std::getline(lines, text);) {
    const auto run = parse_json(text);
    try {
      if (run && (runner_ || run->at("setup") == setup_)) take(*run); // a runner sends only the runs of its setup
    } catch (const json::exception&) {                                // it is no run, so none is skipped for it
    }
  }
}

expected<unit> shard_store::relay(const json& line) const {
  return write_all(runner_.get(), as_byte_view(std::string{relayed_shard_prefix} + to_line(line) + '\n'), "the runner");
}

expected<unit> shard_store::watch_reads() {
  read_list_ = unique_fd{::memfd_create("read files", MFD_CLOEXEC)};
  if (!read_list_) return io_failure("the list of the files that runs read", errno);
  const auto path = "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(read_list_.get());
  ::setenv("HANSE_READ_FILES", path.c_str(), 1);
  return ok();
}

/// Adds the files that were read since the last call to `reads_`, and returns their hashes.
json shard_store::hash_new_reads() {
  auto files = std::exchange(expected_reads_, {});
  const auto listed = read_list_ ? read_rest(read_list_.get(), shard_result_size_max, "the list") : std::string{};
  std::istringstream entries{listed ? *listed : ""};
  for (std::string entry; std::getline(entries, entry, '\0');) files.insert(entry);
  auto hashes = json::object();
  std::error_code no_current_folder; // then no file lies within it
  for (const auto& file : files) {
    const auto within = file.lexically_relative(fs::current_path(no_current_folder));
    const auto name = (within.empty() || *within.begin() == ".." ? file : within).string();
    struct stat status{};
    if (reads_.contains(name) || ::stat(file.c_str(), &status) != 0 ||
        std::tie(status.st_ctim.tv_sec, status.st_ctim.tv_nsec) > std::tie(opened_.tv_sec, opened_.tv_nsec))
      continue;
    if (const auto content = hash_file(file)) hashes[name] = to_hex(content->hash.view());
  }
  reads_.update(hashes);
  return hashes;
}

expected<unit> shard_store::add(json run) {
  if (auto hashes = hash_new_reads(); !hashes.empty()) run["reads"] = std::move(hashes);
  if (runner_) return relay({{"run", std::move(run)}});
  run["setup"] = setup_;
  return write_all(runs_.get(), as_byte_view(to_line(run) + '\n'), runs_file_);
}

expected<unit> shard_store::end(json result) {
  const bool goes_on = lacks_runs(result);
  if (!result_file_.empty()) {
    result.update(heading_);
    hash_new_reads();
    reads_.update(reads_in(result));
    result["reads"] = reads_;
    std::error_code unreadable; // writing the result reports it
    const auto here = fs::current_path(unreadable);
    const auto results = fs::weakly_canonical(here / result_file_.parent_path(), unreadable);
    for (const auto& [name, hash] : reads_.items())
      result["sources"].emplace((here / name).lexically_relative(results).string(), hash);
    HANSE_CHECK(runner_ ? relay({{"result", result}}) : replace_file(result_file_, to_line(result) + '\n'));
    result_ = std::move(result);
  }
  return goes_on ? ok() : remove_if_there(runs_file_);
}

bool is_shard_result(const fs::path& file) {
  return ::fnmatch("shard-[0-9]*-of-*[0-9].json", file.filename().c_str(), 0) == 0;
}

// A shard has a file of runs only until it has ended, so that file shows that it is stale.
void suspend_results(const fs::path& out, const std::optional<std::string>& shard) {
  std::error_code missing; // then there are no results
  for (fs::directory_iterator i{out, missing}, end; !missing && i != end; i.increment(missing))
    if (is_shard_result(i->path()) && (!shard || i->path().filename().string().starts_with("shard-" + *shard + '-')))
      (void)open_file(runs_file_of(i->path()), O_WRONLY | O_CREAT,
                      0644); // the shard reports a folder that it cannot write
}

expected<unit> check_fresh(const fs::path& file, const json& result) {
  const auto stale = [&](const std::string& why) {
    return error{errc::bad_value, file.string() + " is stale, because " + why + "; run that shard again"};
  };
  std::error_code missing;
  const auto sources = result.value("sources", json{}); // release 0.6 has stored none
  for (const auto& [name, hash] : sources.items()) {
    const auto source = fs::canonical(file.parent_path() / name, missing);
    if (!missing && has_changed(source, hash)) return stale(printable(source.string()) + " has changed");
  }
  if (fs::exists(runs_file_of(file), missing) && !lacks_runs(result))
    return stale("its shard has been started again, and has not ended");
  return ok();
}

expected<json> read_shard_result(const fs::path& file) {
  HANSE_TRY(const auto opened, open_file(file));
  HANSE_TRY(const auto text, read_rest(opened.get(), shard_result_size_max, file));
  auto result = parse_json(text, shard_depth_max);
  const auto has_number = [&](const char* key) { return result->value(key, json{}).is_number_unsigned(); };
  if (result && result->is_object() && has_number("shard") && has_number("shards") &&
      result->at("shard") < result->at("shards") && result->at("shards") <= shards_max)
    return result;
  return error{errc::bad_value, file.string() + " is damaged; run that shard again"};
}

} // namespace hanse::app
