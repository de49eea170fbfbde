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

/// Returns the keys and values of a line in logfmt. Of two equal keys the first counts, because the fields that an
/// engine adds come last.
std::map<std::string, std::string> logged_fields(const std::string& line) {
  std::map<std::string, std::string> fields;
  std::istringstream in{line};
  for (std::string key, value; std::getline(in >> std::ws, key, '=') && in >> std::quoted(value);)
    fields.emplace(key, value);
  return fields;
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

std::vector<reported_event> event_logs::read_on() {
  std::vector<reported_event> events;
  for (auto& log : logs_) {
    std::error_code missing; // until the node starts
    if (std::filesystem::file_size(log.file, missing) == log.bytes_read || missing) continue;
    std::ifstream in{log.file, std::ios::binary};
    in.seekg(static_cast<std::streamoff>(log.bytes_read));
    for (std::string line; std::getline(in, line) && !in.eof(); log.bytes_read += line.size() + 1) {
      if (line.find("event=engine_event ") == line.npos) continue;
      auto fields = logged_fields(line);
      if (fields["event"] != "engine_event") continue;
      auto name = fields["name"];
      for (const auto* key : {"time", "level", "event", "name"}) fields.erase(key);
      const auto at_us = (logged_time(line) - started_) / std::chrono::microseconds{1};
      events.push_back({at_us, log.node, std::move(name), std::move(fields)});
    }
  }
  std::ranges::stable_sort(events, {}, &reported_event::at_us);
  return events;
}

} // namespace hanse::app
