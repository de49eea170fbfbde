// Starts child processes that cannot outlive this one, and signals and awaits them.
#pragma once

#include "hanse/control/line_channel.hpp"

#include <condition_variable>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace hanse::app {

/// What to start.
struct process_spec {
  std::vector<std::string> arguments; ///< the first one is the program: a path, or a name in `tool_path()`
  std::filesystem::path log;          ///< standard error is appended to this file; empty: to that of this process
  std::filesystem::path directory;    ///< working directory; empty: the current one
  bool die_with_parent = true;        ///< the kernel kills it when this process ends, for whatever reason
  int network = -1;                   ///< an open network namespace to run in, not owned; -1: the current one
  bool signals_by_input = false;      ///< it reads signals as numbers, one a line, as a guard does
  bool has_input_pipe = false;        ///< the caller writes to it, after `take_input`
};

/// When to stop waiting.
struct wait_limit {
  steady_time deadline = steady_time::max();
  const stop_event* abort = nullptr;
};

struct tool_options {
  int input = -1; ///< an open file to read; -1: `input_text`
  std::string input_text = {};
  std::function<expected<unit>(std::string_view)> output = {}; ///< takes standard output as it comes; empty: collect it
  wait_limit limit = {};
  bool ends_with_caller = false; ///< if this process is killed meanwhile, so is all that the tool has started
};

/// What a tool has printed. Of a very long output only the end is kept.
struct tool_output {
  std::string out, errors;
};

/// Returns whether a signal is one by which the system or a user ends a process, whatever its code does.
bool comes_from_machine(int signal) noexcept;

/// Returns where programs are looked for: in PATH, and where Debian installs those for root.
std::string tool_path();

/// Runs a program with these arguments, which no shell reads, and waits for its end. At its limit, kills it with all
/// that it has started. Errors: `not_found` (not installed), `io_error` with what it said, `timed_out`, `cancelled`.
expected<tool_output> run_tool(const std::vector<std::string>& arguments, const tool_options& options = {});

/// A started process, whose process group ends with it. The destructor kills it (SIGKILL) and waits for it, unless it
/// was released. Not thread-safe.
class child_process {
public:
  child_process(child_process&&) = default;
  child_process& operator=(child_process&&) = delete;
  ~child_process();

  pid_t pid() const noexcept { return pid_; }

  /// Returns the reading end of its standard output, once.
  unique_fd take_output() noexcept { return std::move(output_); }

  /// Returns the socket or pipe to its standard input, once. Signals then go to the process itself.
  unique_fd take_input() noexcept { return std::move(input_); }

  /// Waits until it prints something or ends, and reads nothing. Precondition: its output was not taken.
  void await_output(const wait_limit& limit) const;

  /// Sends a signal to its process group, or does nothing if the process has ended.
  void signal(int number) const noexcept;

  /// Returns whether it has ended, and waits for that until `deadline`.
  bool ended(steady_time deadline = {});

  /// Waits until `deadline` for its end, and then kills its process group, even if it passes signals on.
  void kill_at(steady_time deadline);

  /// Returns "exited with status 1" or "was ended by signal 9 (Killed)". Precondition: `ended` has returned true.
  std::string how_it_ended() const;
  bool succeeded() const noexcept { return status_ && *status_ == 0; }
  bool has_exited_with(int status) const noexcept { return status_ == status; }

  /// Returns whether a signal of the machine has ended it, or the command that it has run as a shell or on a host.
  bool was_killed() const noexcept { return status_ && comes_from_machine(*status_ < 0 ? -*status_ : *status_ - 128); }

  /// Lets the process outlive this object.
  void release() noexcept { pidfd_.reset(); }

private:
  friend class process_starter;
  friend expected<tool_output> run_tool(const std::vector<std::string>&, const tool_options&);
  child_process(pid_t pid, unique_fd pidfd, unique_fd output)
      : pid_(pid), pidfd_(std::move(pidfd)), output_(std::move(output)) {}

  /// Starts a process from this thread, with open files as its standard input and error.
  static expected<child_process> fork_and_exec(const process_spec& spec, int input, int errors);

  pid_t pid_;
  unique_fd pidfd_; ///< is readable after its end; none if moved from or released
  unique_fd output_;
  unique_fd input_;           ///< see `take_input`
  std::optional<int> status_; ///< exit status, or minus the signal
  bool is_tool_ = false;      ///< what it has started may outlive it
};

/// Starts processes from a thread of its own, because the kernel regards the thread that forked as the parent. Must
/// outlive the processes that die with their parent. Thread-safe.
class process_starter {
public:
  process_starter();
  ~process_starter();
  process_starter(const process_starter&) = delete;
  process_starter& operator=(const process_starter&) = delete;

  /// Errors: `not_found` (not installed), `io_error`. A program that cannot be executed ends with status 127.
  expected<child_process> start(process_spec spec);

private:
  static expected<child_process> start_here(const process_spec& spec);
  void work();

  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<std::packaged_task<expected<child_process>()>> tasks_; ///< guarded by mutex_
  bool stopping_ = false;                                            ///< guarded by mutex_
  std::thread thread_;
};

} // namespace hanse::app
