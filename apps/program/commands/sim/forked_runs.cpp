#include "hanse/program/commands/sim/forked_runs.hpp"

#include "hanse/program/base/text_file.hpp"
#include "hanse/program/commands/cluster_command.hpp"
#include "hanse/program/control/json_document.hpp"

#include <csignal>
#include <cstring>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/wait.h>

namespace hanse::app {
namespace {

std::size_t usable_processors() {
  cpu_set_t set;
  return ::sched_getaffinity(0, sizeof set, &set) == 0 ? static_cast<std::size_t>(CPU_COUNT(&set)) : 1;
}

} // namespace

forked_runs::forked_runs(std::size_t jobs, const stop_event& abort, std::function<void()> idle)
    : jobs_(jobs == 0 ? usable_processors() : jobs), abort_(abort), idle_(std::move(idle)) {}

forked_runs::~forked_runs() {
  kill_all();
}

void forked_runs::kill_all() {
  while (!runs_.empty()) finish(runs_.begin(), true);
}

expected<unit> forked_runs::start(std::uint64_t seed, const std::function<nlohmann::json()>& work) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure("a pipe", errno);
  unique_fd reading{ends[0]};
  const unique_fd writing{ends[1]};
  HANSE_TRY(const auto directory, make_run_directory());
  const auto pid = ::fork();
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::setenv("TMPDIR", directory.c_str(), 1);
    ::_exit(write_all(writing.get(), as_byte_view(to_line(work())), "a pipe") ? 0 : 1);
  }
  if (pid < 0) {
    const auto why = io_failure("a new process", errno);
    ::rmdir(directory.c_str());
    return why;
  }
  runs_.push_back({seed, pid, std::move(reading), directory, steady_now() + patience});
  return ok();
}

std::optional<forked_runs::result> forked_runs::next() {
  while (!runs_.empty() && !abort_.is_set()) {
    std::vector<pollfd> entries;
    for (const auto& r : runs_) entries.push_back({r.output.get(), POLLIN, 0});
    entries.push_back({abort_.fd(), POLLIN, 0});
    ::poll(entries.data(), entries.size(), 1000);
    idle_();
    auto entry = entries.begin();
    for (auto r = runs_.begin(); r != runs_.end(); ++r, ++entry) {
      if (entry->revents == 0 && steady_now() >= r->deadline) return finish(r, true);
      if (entry->revents == 0) continue;
      char buffer[65536];
      const auto size = ::read(r->output.get(), buffer, sizeof buffer);
      if (size <= 0) return finish(r, false);
      r->text.append(buffer, static_cast<std::size_t>(size));
    }
  }
  return std::nullopt;
}

forked_runs::result forked_runs::finish(std::list<run>::iterator ended, bool kills) {
  if (kills) ::kill(ended->pid, SIGKILL);
  int status = 0;
  while (::waitpid(ended->pid, &status, 0) < 0 && errno == EINTR) {
  }
  std::error_code ignored; // it is a temporary directory
  std::filesystem::remove_all(ended->directory, ignored);
  result out{ended->seed};
  if (kills)
    out.answer = error{errc::timed_out, "the run did not end within " + std::to_string(patience.count()) + " s"};
  else if (WIFSIGNALED(status))
    out.answer = error{errc::engine_down, std::string{"the process died: "} + ::strsignal(WTERMSIG(status))};
  else if (WEXITSTATUS(status) != 0 || ended->text.empty())
    out.answer = error{errc::engine_down, "the process exited with status " + std::to_string(WEXITSTATUS(status))};
  else
    out.answer = parse_json(ended->text);
  runs_.erase(ended);
  return out;
}

} // namespace hanse::app
