#include "hanse/cli/sim/forked_runs.hpp"

#include "hanse/actors/base/machine.hpp"
#include "hanse/cli/cluster_command.hpp"
#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/lab/platforms/child_process.hpp"
#include "hanse/lab/platforms/crash_site.hpp"
#include "hanse/lab/world/machine_clock.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"

#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fcntl.h>
#include <fstream>
#include <map>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>

namespace hanse::app {
namespace {

constexpr std::chrono::milliseconds look_at_runs_every{250}; // longer: a hang is seen later

std::chrono::milliseconds processor_time_of(pid_t pid) {
  clockid_t id{};
  timespec used{};
  if (::clock_getcpuclockid(pid, &id) != 0 || ::clock_gettime(id, &used) != 0) return {};
  return std::chrono::milliseconds{1000 * used.tv_sec + used.tv_nsec / 1'000'000};
}

/// Returns false for a process that runs, is stopped, or waits for a processor or a disk. Without /proc, it is true.
bool is_blocked_process(pid_t pid) {
  std::string status;
  std::getline(std::ifstream{"/proc/" + std::to_string(pid) + "/stat"}, status);
  const auto name_end = status.rfind(')');
  return name_end == status.npos || status.compare(name_end, 3, ") S") == 0;
}

constexpr int looks_at_standstill = 4; // within its limit; with fewer, a hang is seen later

/// Leaves it to the signal's default action to end the process.
void look_at_virtual_time(int signal) {
  static std::uint64_t seen = 0;
  static int looks = 0;
  const auto advances = test::time_advances.load();
  looks = std::exchange(seen, advances) == advances ? looks + 1 : 0;
  if (looks < looks_at_standstill) return;
  (void)std::signal(signal, SIG_DFL);
  (void)std::raise(signal);
}

} // namespace

void forked_runs::limit_standstill(std::chrono::seconds limit) {
  const auto pause_ms = milliseconds{limit}.count() / looks_at_standstill;
  const timeval pause{pause_ms / 1000, pause_ms % 1000 * 1000};
  const itimerval timer{pause, pause};
  (void)std::signal(SIGVTALRM, look_at_virtual_time);
  ::setitimer(ITIMER_VIRTUAL, &timer, nullptr);
}

forked_runs::forked_runs(std::size_t jobs, const stop_event& abort, std::function<void()> idle)
    : jobs_(jobs == 0 ? usable_cores() : jobs), abort_(abort), idle_(std::move(idle)) {}

expected<unit> forked_runs::run_all(const std::function<work()>& next, const std::function<bool(result)>& take) {
  std::map<std::uint64_t, result> early; // these wait for the results of earlier runs
  std::uint64_t started = 0, taken = 0;
  auto done = ok();
  for (bool goes_on = true; goes_on;) {
    while (done && runs_.size() < jobs_ && !abort_.is_set()) {
      const auto job = next();
      if (!job) break;
      done = start(started++, job, false);
    }
    auto ended = done ? await_one() : std::nullopt;
    if (!ended) break;
    early.insert(*std::move(ended));
    for (; goes_on && early.contains(taken); ++taken) goes_on = take(std::move(early.extract(taken).mapped()));
  }
  kill_all();
  return done;
}

void forked_runs::signal_all(int signal) const {
  for (const auto& r : runs_) ::kill(r.pid, signal);
}

void forked_runs::kill_all() {
  while (!runs_.empty()) finish(runs_.begin(), errc::cancelled);
}

expected<unit> forked_runs::start(std::uint64_t number, const work& job, bool is_repeated) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure("a pipe", errno);
  unique_fd reading{ends[0]};
  const unique_fd writing{ends[1]};
  HANSE_TRY(const auto directory, make_run_directory());
  const auto pid = ::fork();
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    internal::assertion_log = ::fdopen(writing.get(), "w"); // it takes the place of the result
    report_crash_site_to(writing.get());
    if (!leaves_files) ::setenv("TMPDIR", directory.c_str(), 1);
    const int status = write_all(writing.get(), as_byte_view(to_line(job())), "a pipe") ? 0 : 1;
    if (leaves_files) std::exit(status);
    ::_exit(status);
  }
  if (pid < 0) {
    const auto why = io_failure("a new process", errno);
    ::rmdir(directory.c_str());
    return why;
  }
  runs_.push_back({number, pid, std::move(reading), directory, steady_now(), job, is_repeated, blocking_max});
  return ok();
}

/// Waits until a run ends. Returns nothing if none is under way, and after `abort`.
std::optional<std::pair<std::uint64_t, forked_runs::result>> forked_runs::await_one() {
  while (!runs_.empty() && !abort_.is_set()) {
    std::vector<pollfd> entries;
    for (const auto& r : runs_) entries.push_back({r.output.get(), POLLIN, 0});
    entries.push_back({abort_.fd(), POLLIN, 0});
    ::poll(entries.data(), entries.size(), static_cast<int>(look_at_runs_every.count()));
    idle_();
    auto entry = entries.begin();
    for (auto r = runs_.begin(); r != runs_.end(); ++r, ++entry) {
      if (entry->revents == 0) {
        if (const auto in_time = check_times(*r); !in_time) return finish(r, in_time);
        continue;
      }
      char buffer[65536];
      const auto size = ::read(r->output.get(), buffer, sizeof buffer);
      if (size > 0) {
        r->text.append(buffer, static_cast<std::size_t>(size));
        continue;
      }
      const auto again = r->is_repeated ? work{} : std::move(r->job);
      auto ended = finish(r, ok());
      if (ended.second || ended.second.code() != errc::cancelled || !again || !start(ended.first, again, true))
        return ended;
      break; // `entries` no longer fits the runs
    }
  }
  return std::nullopt;
}

expected<unit> forked_runs::check_times(run& r) const {
  if (steady_now() < r.looked_at + look_at_runs_every) return ok();
  r.looked_at = steady_now();
  if (is_blocked_process(r.pid)) r.blocked_for += look_at_runs_every;
  const auto hang = [](const std::string& what, milliseconds limit) {
    return error{errc::timed_out, "the run did not end: " + what + std::to_string(limit.count() / 1000) + " s"};
  };
  if (r.blocked_for >= r.blocking_max) return hang("it was blocked for ", r.blocking_max);
  if (processor_time_of(r.pid) >= computing_max) return hang("it computed for ", computing_max);
  return ok();
}

/// Kills the run unless it is `in_time`.
std::pair<std::uint64_t, forked_runs::result> forked_runs::finish(std::list<run>::iterator ended,
                                                                  const expected<unit>& in_time) {
  if (!in_time) ::kill(ended->pid, SIGKILL);
  int status = 0;
  rusage used{};
  while (::wait4(ended->pid, &status, 0, &used) < 0 && errno == EINTR) {
  }
  last_processor_time_ = milliseconds{1000 * (used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                                      (used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1000};
  std::error_code ignored; // it is a temporary directory
  std::filesystem::remove_all(ended->directory, ignored);
  const auto separator = std::min(ended->text.find(crash_site_separator), ended->text.size());
  const auto site = ended->text.substr(std::min(separator + 1, ended->text.size()));
  ended->text.resize(separator);
  std::pair<std::uint64_t, result> out{ended->number, errc::internal};
  if (!in_time)
    out.second = in_time.error();
  else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT && ended->text.ends_with('\n'))
    out.second = error{errc::internal, ended->text.substr(0, ended->text.size() - 1) + site};
  else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGVTALRM)
    out.second = error{errc::timed_out, "the run did not end: it computed while virtual time stood still; "
                                        "HANSE_STEP_SECONDS sets this limit"};
  else if (WIFSIGNALED(status) && comes_from_machine(WTERMSIG(status)))
    out.second = error{errc::cancelled, std::string{"the machine has ended the run: "} + ::strsignal(WTERMSIG(status)) +
                                            "; check its limits of memory and time, and repeat the command"};
  else if (WIFSIGNALED(status))
    out.second = error{errc::engine_down, std::string{"the process died: "} + ::strsignal(WTERMSIG(status)) + site};
  else if (WEXITSTATUS(status) != 0 || ended->text.empty())
    out.second =
        error{errc::engine_down, "the process exited with status " + std::to_string(WEXITSTATUS(status)) + site};
  else
    out.second = parse_json(ended->text);
  runs_.erase(ended);
  return out;
}

} // namespace hanse::app
