// Runs simulations in copies of this process, on all processors. So an engine that crashes or hangs ends only its run.
#pragma once

#include "hanse/program/control/line_channel.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

/// The caller must have no threads but that of an interrupt_watch. The destructor kills the runs under way.
class forked_runs {
public:
  struct result {
    std::uint64_t seed = 0;
    /// Errors: `engine_down` (the process died), `timed_out`.
    expected<nlohmann::json> answer = errc::internal;
  };

  /// `jobs` 0 means one for each processor. `idle` is called about once a second while `next` waits.
  forked_runs(std::size_t jobs, const stop_event& abort, std::function<void()> idle);
  ~forked_runs();
  forked_runs(const forked_runs&) = delete;
  forked_runs& operator=(const forked_runs&) = delete;

  std::chrono::seconds patience{std::chrono::hours{24}}; ///< real time for one run

  std::size_t jobs() const noexcept { return jobs_; }
  bool has_room() const noexcept { return runs_.size() < jobs_; }

  /// Calls `work` in a new process, whose temporary files are removed afterwards. Errors: `io_error`.
  expected<unit> start(std::uint64_t seed, const std::function<nlohmann::json()>& work);

  /// Waits until a run ends. Returns nothing if none is under way, and after `abort`.
  std::optional<result> next();

  void kill_all();

private:
  struct run {
    std::uint64_t seed = 0;
    pid_t pid = 0;
    unique_fd output;
    std::filesystem::path directory;
    steady_time deadline;
    std::string text = {};
  };

  result finish(std::list<run>::iterator ended, bool kills);

  const std::size_t jobs_;
  const stop_event& abort_;
  const std::function<void()> idle_;
  std::list<run> runs_;
};

} // namespace hanse::app
