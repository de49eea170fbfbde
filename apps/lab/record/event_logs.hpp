// Reads the events of engines from the logs of processes. Logs on other machines come back while their nodes run.
#pragma once

#include "hanse/lab/record/reported_event.hpp"

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace hanse::app {

struct logged_failure {
  std::string engine, reason;
};

/// Returns the first engine that has failed, according to the log of its node.
std::optional<logged_failure> first_failure_in(const std::filesystem::path& log);

/// Times count from the creation of this object. Not thread-safe.
class event_logs {
public:
  void watch(const std::string& node, std::filesystem::path log) { logs_.push_back({node, std::move(log)}); }

  /// Returns the events that have been written since the last call, ascending by time.
  std::vector<reported_event> read_on();

private:
  struct watched_log {
    std::string node;
    std::filesystem::path file;
    std::uintmax_t bytes_read = 0;
  };

  const std::chrono::system_clock::time_point started_ = std::chrono::system_clock::now();
  std::vector<watched_log> logs_;
};

} // namespace hanse::app
