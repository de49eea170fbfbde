#include "hanse/lab/record/event_logs.hpp"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <iomanip>
#include <optional>
#include <set>
#include <sstream>

namespace hanse::app {
namespace {

/// Reads a line in logfmt. The fields that an engine adds come last, and may have the names of the log's own.
std::optional<reported_event> logged_event(const std::string& line) {
  reported_event event;
  std::set<std::string> of_log{"time", "level", "event", "name"};
  std::istringstream in{line};
  for (std::string key, value; std::getline(in >> std::ws, key, '=') && in >> std::quoted(value);) {
    if (of_log.erase(key) == 0)
      event.add_field(key, value);
    else if (key == "name")
      event.name = value;
    else if (key == "event" && value != "engine_event")
      return std::nullopt;
  }
  return of_log.contains("event") ? std::nullopt : std::optional{std::move(event)};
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
      // The node's line may follow one that a program has left unfinished. Programs may also log events themselves.
      const auto found = line.find(" level=info event=engine_event ");
      const auto begin = found == line.npos ? found : line.rfind("time=", found);
      const auto own = line.substr(begin == line.npos ? 0 : begin);
      auto event = logged_event(own);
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
