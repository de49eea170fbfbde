#include "hanse/lab/record/event_logs.hpp"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iomanip>
#include <sstream>

namespace hanse::app {
namespace {

/// A line in logfmt. The fields that an engine adds come after the log's own, and may have the same names.
class log_line {
public:
  explicit log_line(const std::string& text) {
    std::istringstream in{text};
    for (std::string key, value; std::getline(in >> std::ws, key, '=') && in >> std::quoted(value);)
      fields.emplace_back(key, value);
  }

  /// Removes the first field of this name, and returns its value.
  std::string take(std::string_view name) {
    const auto found = std::ranges::find(fields, name, &std::pair<std::string, std::string>::first);
    if (found == fields.end()) return {};
    auto value = std::move(found->second);
    fields.erase(found);
    return value;
  }

  std::vector<std::pair<std::string, std::string>> fields;
};

std::optional<reported_event> logged_event(log_line line) {
  if (line.take("event") != "engine_event") return std::nullopt;
  for (const auto* own : {"time", "level"}) line.take(own);
  reported_event event;
  event.name = line.take("name");
  for (const auto& [key, value] : line.fields) event.add_field(key, value);
  return event;
}

/// Returns the time of a line, or the present time if it has none.
std::chrono::system_clock::time_point logged_time(const std::string& line) {
  std::tm utc{};
  double seconds = 0;
  std::istringstream in{line};
  if (!(in >> std::get_time(&utc, "time=%Y-%m-%dT%H:%M:") >> seconds)) return std::chrono::system_clock::now();
  return std::chrono::system_clock::from_time_t(::timegm(&utc)) +
         std::chrono::microseconds{std::llround(seconds * 1e6)};
}

} // namespace

std::optional<logged_failure> first_failure_in(const std::filesystem::path& log) {
  constexpr std::string_view mark = " level=error event=engine_failed ";
  std::ifstream lines{log};
  for (std::string text; std::getline(lines, text);) {
    const auto at = text.find(mark);
    if (at == text.npos || text.find(" event=engine_event ") < at) continue; // an engine event may quote anything
    log_line line{text.substr(at)};
    return logged_failure{line.take("engine"), line.take("reason")};
  }
  return std::nullopt;
}

std::vector<reported_event> event_logs::read_on() {
  std::vector<reported_event> events;
  for (auto& log : logs_) {
    std::error_code missing; // until the node starts
    if (std::filesystem::file_size(log.file, missing) == log.bytes_read || missing) continue;
    std::ifstream in{log.file, std::ios::binary};
    in.seekg(static_cast<std::streamoff>(log.bytes_read));
    for (std::string line; std::getline(in, line) && !in.eof(); log.bytes_read += line.size() + 1) {
      if (line.find("event=engine_event ") == line.npos) continue;
      // The node's line may follow one that a program has left unfinished. Programs may also log events themselves.
      const auto found = line.find(" level=info event=engine_event ");
      const auto begin = found == line.npos ? found : line.rfind("time=", found);
      const auto own = line.substr(begin == line.npos ? 0 : begin);
      auto event = logged_event(log_line{own});
      if (!event) continue;
      event->at_us = (logged_time(own) - started_) / std::chrono::microseconds{1};
      event->node = log.node;
      events.push_back(*std::move(event));
    }
  }
  std::ranges::stable_sort(events, {}, &reported_event::at_us);
  return events;
}

} // namespace hanse::app
