// The guard adopts orphans, so a process that leaves the command's process group is still among its descendants.
#include "hanse/lab/platforms/process_guard.hpp"

#include "hanse/control/line_channel.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <poll.h>
#include <sstream>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

namespace hanse::app {
namespace {

struct listed_process {
  pid_t pid = 0, parent = 0, group = 0;
};

/// Returns nothing if /proc is missing, or has the numbers of another namespace.
std::vector<listed_process> list_processes() {
  std::vector<listed_process> all;
  std::error_code failed;
  if (std::filesystem::read_symlink("/proc/self", failed) != std::to_string(::getpid())) return all;
  for (std::filesystem::directory_iterator entry{"/proc", failed}, end; !failed && entry != end;
       entry.increment(failed)) {
    listed_process process{std::atoi(entry->path().filename().c_str())};
    std::string status; // "PID (NAME) STATE PARENT GROUP …"
    if (process.pid == 0 || !std::getline(std::ifstream{entry->path() / "stat"}, status, '\0')) continue;
    char state = 0;
    if (std::istringstream{status.substr(status.rfind(')') + 1)} >> state >> process.parent >> process.group)
      all.push_back(process);
  }
  return all;
}

/// Sends a signal to the descendants of this process, except those in `spared_group`.
void signal_descendants(int number, pid_t spared_group = -1) {
  auto others = list_processes();
  std::vector<pid_t> found{::getpid()};
  for (std::size_t i = 0; i < found.size(); ++i)
    for (auto& process : others) {
      if (process.parent != found[i]) continue;
      process.parent = 0;
      found.push_back(process.pid);
      if (process.group != spared_group) ::kill(process.pid, number);
    }
}

/// Starts the command as the leader of a new session. Returns when its process group exists.
expected<pid_t> start_leader(const std::string& command) {
  HANSE_TRY(const auto no_input, open_file("/dev/null"));
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure("a pipe", errno);
  const unique_fd has_begun{ends[0]};
  unique_fd begins{ends[1]};
  const auto guard = ::getpid(), pid = ::fork();
  if (pid < 0) return io_failure("a new process", errno);
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != guard) ::_exit(127);
    ::setsid();
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    for (int s : {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGQUIT}) ::signal(s, SIG_DFL);
    if (::dup2(no_input.get(), STDIN_FILENO) >= 0) ::execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
    ::_exit(127);
  }
  begins.reset();
  char nothing = 0;
  (void)!::read(has_begun.get(), &nothing, 1);
  return pid;
}

/// Reaps the orphans that have ended. Leaves the leader, so that no other process gets the number of its group.
bool has_leader_ended(pid_t leader) {
  while (true) {
    siginfo_t ended{};
    if (::waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid == leader) return true;
    if (ended.si_pid == 0) return false;
    ::waitpid(ended.si_pid, nullptr, 0);
  }
}

/// Passes signals on until the leader has ended or has to end.
void pass_signals(pid_t leader, int own_signals, int lifeline) {
  pollfd waiting[] = {{STDIN_FILENO, POLLIN, 0}, {own_signals, POLLIN, 0}, {lifeline, POLLIN, 0}};
  for (std::string line; !has_leader_ended(leader);) {
    if (::poll(waiting, 3, -1) < 0) continue;
    if (waiting[2].revents != 0) return;
    if (signalfd_siginfo taken{};
        waiting[1].revents != 0 && (::read(own_signals, &taken, sizeof taken) <= 0 || taken.ssi_signo != SIGCHLD))
      return;
    if (waiting[0].revents == 0) continue;
    char next = 0;
    if (::read(STDIN_FILENO, &next, 1) != 1) return;
    line += next;
    if (next != '\n') continue;
    const int number = std::atoi(std::exchange(line, {}).c_str());
    if (number == SIGKILL) return;
    ::kill(-leader, number);
    signal_descendants(number, leader);
  }
}

/// Returns the status of the leader when no descendant is left.
int kill_descendants(pid_t leader) {
  ::kill(-leader, SIGKILL);
  int status = 0;
  ::waitpid(leader, &status, 0);
  for (pid_t reaped = 0; (reaped = ::waitpid(-1, nullptr, WNOHANG)) >= 0;) {
    if (reaped > 0) continue;
    signal_descendants(SIGKILL); // again and again, because one of them may just have started another
    ::waitpid(-1, nullptr, 0);
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

} // namespace

expected<int> guard_command(const std::string& command, const std::filesystem::path& lifeline) {
  HANSE_TRY(const auto host, lifeline.empty() ? unique_fd{} : connect_local(lifeline));
  sigset_t watched;
  sigemptyset(&watched);
  for (int s : {SIGCHLD, SIGINT, SIGTERM, SIGHUP}) sigaddset(&watched, s);
  ::signal(SIGCHLD, SIG_DFL); // if it is ignored, children leave no status
  ::sigprocmask(SIG_BLOCK, &watched, nullptr);
  const unique_fd own_signals{::signalfd(-1, &watched, SFD_CLOEXEC)};
  if (!own_signals || ::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) return io_failure("the guard of a process", errno);
  HANSE_TRY(const auto leader, start_leader(command));
  pass_signals(leader, own_signals.get(), host.get());
  const auto status = kill_descendants(leader);
  ::sigprocmask(SIG_UNBLOCK, &watched, nullptr);
  return status;
}

std::string shell_command_of(std::vector<std::string> words) {
  for (auto& word : words) word = shell_word(word);
  return "exec " + joined(words, " ");
}

} // namespace hanse::app
