#include "hanse/program/commands/sim/shard_store.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/base/text_table.hpp"
#include "hanse/common/json/json_document.hpp"
#include "hanse/lab/files/used_files.hpp"

#include <cerrno>
#include <fnmatch.h>
#include <fstream>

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
  constexpr std::array<std::string_view, 5> stems{"compare", "compare-runs", "compare-series", "compare-faults",
                                                  "compare-record"};
  if (file.extension() == ".xml") {
    const auto end = read_text_tail(file, 64);
    return end && end->ends_with("</testsuites>\n");
  }
  std::error_code missing;
  return (file.extension() == ".csv" || file.extension() == ".svg" || file.filename() == "compare-record.json") &&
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
  s.setup_ = hash_of_json({hashes.work, fs::last_write_time("/proc/self/exe", unknown).time_since_epoch().count()});
  s.runs_file_ = fs::path{a.out} / (command + "-progress.jsonl");
  if (a.shard) {
    s.heading_ = {{"command", command}, {"work", hashes.work}, {"sources", hashes.sources},
                  {"setup", s.setup_},  {"shard", *a.shard},   {"shards", a.shards}};
    s.result_file_ =
        fs::path{a.out} / ("shard-" + std::to_string(*a.shard) + "-of-" + std::to_string(a.shards) + ".json");
    s.runs_file_ = runs_file_of(s.result_file_);
    if (auto earlier = read_shard_result(s.result_file_);
        earlier && field(*earlier, "setup") == s.setup_ && !lacks_runs(*earlier)) {
      HANSE_CHECK(s.end(*std::move(earlier))); // a comment in the scenario may have changed its sources
      return s;
    }
    HANSE_CHECK(remove_if_there(s.result_file_)); // or a merge would take it for the new one
  }
  if (a.is_relayed) {
    HANSE_TRY(s.runner_, take_standard_output());
    return s;
  }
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
  return write_all(runner_.get(), as_byte_view(std::string{relayed_shard_mark} + to_line(line) + '\n'), "the runner");
}

expected<unit> shard_store::add(json run) {
  if (runner_) return relay({{"run", std::move(run)}});
  run["setup"] = setup_;
  return write_all(runs_.get(), as_byte_view(to_line(run) + '\n'), runs_file_);
}

expected<unit> shard_store::end(json result) {
  const bool goes_on = lacks_runs(result);
  if (!result_file_.empty()) {
    result.update(heading_);
    HANSE_CHECK(runner_ ? relay({{"result", result}}) : replace_file(result_file_, to_line(result) + '\n'));
    result_ = std::move(result);
  }
  return goes_on ? ok() : remove_if_there(runs_file_);
}

bool is_shard_result(const fs::path& file) {
  return ::fnmatch("shard-[0-9]*-of-*[0-9].json", file.filename().c_str(), 0) == 0;
}

// A shard has a file of runs only until it has ended, so that file is the mark.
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
    if (missing || !fs::is_regular_file(source, missing)) continue;
    if (const auto now = hash_file(source); now && hash != to_hex(now->hash.view()))
      return stale(printable(source.string()) + " has changed");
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
