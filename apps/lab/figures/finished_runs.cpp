#include "hanse/lab/figures/finished_runs.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/json/json_document.hpp"

#include <cerrno>
#include <cmath>
#include <fstream>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

/// JSON writes a value that is not a number as null.
double stored_figure(const json& value) {
  return value.is_null() ? NAN : value.get<double>();
}

measured_run stored_run(const json& line) {
  measured_run run{line.at("seed").get<std::uint64_t>(), line.at("problem").get<std::string>()};
  for (const auto& [name, value] : line.at("figures").items()) run.figures[name] = stored_figure(value);
  for (const auto& [name, values] : line.at("series").items()) {
    auto& series = run.series[name];
    for (const auto& value : values) series.push_back(stored_figure(value));
  }
  for (const auto& f : line.at("faults"))
    run.faults.push_back({f.at("kind").get<std::string>(), f.at("place").get<std::string>(),
                          f.at("from_us").get<std::int64_t>(), f.at("to_us").get<std::int64_t>(),
                          f.at("detail").get<std::string>()});
  return run;
}

} // namespace

expected<finished_runs> finished_runs::open(const std::filesystem::path& file) {
  HANSE_TRY(auto opened, open_file(file, O_WRONLY | O_CREAT | O_APPEND, 0644));
  finished_runs runs{file, std::move(opened)};
  std::ifstream lines{file};
  for (std::string text; std::getline(lines, text);) {
    if (lines.eof()) HANSE_CHECK(write_all(runs.file_.get(), as_byte_view("\n"), file)); // the line was cut off
    const auto line = parse_json(text);
    if (!line) continue;
    try {
      auto run = stored_run(*line);
      const std::pair key{line->at("setup").get<std::string>(), run.seed};
      runs.earlier_[key] = std::move(run);
    } catch (const json::exception&) { // it is no run, so none is skipped for it
    }
  }
  return runs;
}

std::optional<measured_run> finished_runs::find(const std::string& setup, std::uint64_t seed) const {
  const auto found = earlier_.find({setup, seed});
  return found == earlier_.end() ? std::nullopt : std::optional{found->second};
}

expected<unit> finished_runs::add(const std::string& setup, const std::string& variant, const measured_run& run) {
  json line{{"setup", setup},         {"variant", variant},   {"seed", run.seed},       {"problem", run.problem},
            {"figures", run.figures}, {"series", run.series}, {"faults", json::array()}};
  for (const auto& f : run.faults)
    line["faults"].push_back(
        {{"kind", f.kind}, {"place", f.place}, {"from_us", f.from_us}, {"to_us", *f.to_us}, {"detail", f.detail}});
  return write_all(file_.get(), as_byte_view(to_line(line) + '\n'), path_);
}

expected<unit> finished_runs::remove() const {
  return ::unlink(path_.c_str()) == 0 || errno == ENOENT ? ok() : io_failure(path_, errno);
}

} // namespace hanse::app
