// Runs simulations in copies of this process, on all processors. So an engine that crashes or hangs ends only its run.
#pragma once

#include "hanse/control/line_channel.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

/// The caller must have no threads but that of an interrupt_watch.
class forked_runs {
public:
  using milliseconds = std::chrono::milliseconds;
  using work = std::function<nlohmann::json()>;

  /// What the work has returned. Errors: `engine_down` (the process died), `timed_out`, and `cancelled` if the machine
  /// has ended the process twice, which says nothing about the work.
  using result = expected<nlohmann::json>;

  /// `jobs` 0 means one for each usable core. `idle` is called a few times a second while `run_all` waits.
  forked_runs(std::size_t jobs, const stop_event& abort, std::function<void()> idle);
  ~forked_runs() { kill_all(); }
  forked_runs(const forked_runs&) = delete;
  forked_runs& operator=(const forked_runs&) = delete;

  /// A run is killed when it has used so much processor time, or has been blocked for so long. The time in which it
  /// waits for a processor counts for neither, so a loaded machine makes no run hang. A run keeps the `blocking_max`
  /// of its start, because the next run may have another scenario.
  milliseconds computing_max = std::chrono::hours{24}, blocking_max = std::chrono::hours{24};

  /// Whether a run keeps its temporary files, and calls the exit handlers, which write profiles and coverage.
  bool leaves_files = false;

  /// Sends a signal to the runs under way.
  void signal_all(int signal) const;

  /// Ends the calling run as a hang if its virtual time stands still for so much processor time.
  static void limit_standstill(std::chrono::seconds limit);

  /// Returns the processor time of the run that has ended last.
  milliseconds last_processor_time() const noexcept { return last_processor_time_; }

  std::size_t jobs() const noexcept { return jobs_; }

  /// Does the work that `next` returns, each in a new process, whose temporary files are removed afterwards. Passes the
  /// results to `take` in the same order. Ends when that returns false, when nothing runs and `next` returns no work,
  /// and after `abort`. Errors: `io_error`.
  expected<unit> run_all(const std::function<work()>& next, const std::function<bool(result)>& take);

private:
  struct run {
    std::uint64_t number = 0;
    pid_t pid = 0;
    unique_fd output;
    std::filesystem::path directory;
    steady_time looked_at;
    work job;
    bool is_repeated = false;
    milliseconds blocking_max, blocked_for{0};
    std::string text = {};
  };

  expected<unit> start(std::uint64_t number, const work& job, bool is_repeated);
  std::optional<std::pair<std::uint64_t, result>> await_one();
  expected<unit> check_times(run& r) const;
  void kill_all();
  std::pair<std::uint64_t, result> finish(std::list<run>::iterator ended, const expected<unit>& in_time);

  const std::size_t jobs_;
  const stop_event& abort_;
  const std::function<void()> idle_;
  std::list<run> runs_;
  milliseconds last_processor_time_{0};
};

} // namespace hanse::app
