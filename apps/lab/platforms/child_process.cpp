// Between fork and exec, only async-signal-safe functions are called, because other threads may hold locks.
// Each child leads its own session, so that Ctrl-C in the terminal reaches this process only.
#include "hanse/lab/platforms/child_process.hpp"

#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <poll.h>
#include <sched.h>
#include <sstream>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

namespace hanse::app {
namespace {

constexpr std::size_t tool_output_max = 4 << 20;           // bytes that are kept of each stream
constexpr int deadline_check_ms = 100;                     // a tool may run this much longer than its deadline
constexpr auto passing_on_grace = std::chrono::seconds{5}; // for a guard to kill its processes
constexpr auto stopping_max = std::chrono::seconds{5}; // a debugger or a hanging disk can keep a process from stopping

/// The threads of a child go on until one of them gets a processor and takes the signal.
void await_stop(pid_t pid, int pidfd) noexcept {
  for (const auto deadline = std::chrono::steady_clock::now() + stopping_max;
       std::chrono::steady_clock::now() < deadline;) {
    siginfo_t info{};
    if (::waitid(P_PID, static_cast<id_t>(pid), &info, WSTOPPED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0) return;
    if (pollfd ended{pidfd, POLLIN, 0}; ::poll(&ended, 1, 1) > 0) return;
  }
}

/// Returns a descriptor that becomes readable when a child has ended. Before Linux 5.3, a thread waits for that.
unique_fd watch_child(pid_t pid) {
  if (auto pidfd = open_process(pid)) return pidfd;
  unique_fd ended{::eventfd(0, EFD_CLOEXEC)};
  unique_fd copy{::fcntl(ended.get(), F_DUPFD_CLOEXEC, 0)};
  if (!copy) return {};
  std::thread{[pid, copy = std::move(copy)] {
    siginfo_t info{};
    while (::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
    }
    ::eventfd_write(copy.get(), 1);
  }}.detach();
  return ended;
}

/// Runs in the child, so it calls only async-signal-safe functions. `files` are its standard input, output and error.
[[noreturn]] void become(const process_spec& spec, const char* program, char** arguments, const int (&files)[3],
                         pid_t parent) noexcept {
  if (spec.die_with_parent) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != parent) ::_exit(127); // the parent died between fork and prctl
  }
  // `ip netns exec` would put another program between this process and the node.
  if (spec.network >= 0 && ::setns(spec.network, CLONE_NEWNET) != 0) ::_exit(127);
  ::setsid();
  sigset_t none;
  sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  for (int s : {SIGINT, SIGTERM, SIGHUP, SIGPIPE, SIGQUIT}) ::signal(s, SIG_DFL);
  for (int i = 0; i < 3; ++i)
    if (::dup2(files[i], i) < 0) ::_exit(127);
  if (!spec.directory.empty() && ::chdir(spec.directory.c_str()) != 0) ::_exit(127);
  ::execv(program, arguments);
  ::_exit(127);
}

expected<std::string> find_program(const std::string& name) {
  if (name.find('/') != name.npos) return name;
  std::istringstream folders{tool_path()};
  for (std::string folder; std::getline(folders, folder, ':');)
    if (const auto file = folder + "/" + name; !folder.empty() && ::access(file.c_str(), X_OK) == 0) return file;
  const auto* package = name == "ip" || name == "tc" ? "; it comes with apt-get install iproute2" : "";
  return error{errc::not_found, "`" + name + "` is not installed" + package};
}

/// Returns a file in memory with this content, open at its beginning.
expected<unique_fd> input_file_with(std::string_view content) {
  unique_fd file{::memfd_create("hanse", MFD_CLOEXEC)};
  if (!file) return io_failure("a file in memory", errno);
  HANSE_CHECK(write_all(file.get(), as_byte_view(content), "a file in memory"));
  ::lseek(file.get(), 0, SEEK_SET);
  return file;
}

/// Gives `take` what a process prints until it has ended. Processes that it leaves behind may keep the pipe open.
expected<unit> read_output(int pipe, int pidfd, const wait_limit& limit,
                           const std::function<expected<unit>(std::string_view)>& take) {
  pollfd waiting[] = {{pipe, POLLIN, 0}, {pidfd, POLLIN, 0}, {limit.abort ? limit.abort->fd() : -1, POLLIN, 0}};
  for (bool has_ended = false;;) {
    if (::poll(waiting, 3, deadline_check_ms) < 0) continue;
    if (waiting[2].revents != 0) return errc::cancelled;
    if (waiting[0].revents != 0) {
      char piece[65536];
      const auto size = ::read(pipe, piece, sizeof piece);
      if (size > 0) HANSE_CHECK(take({piece, static_cast<std::size_t>(size)}));
      if (size == 0) waiting[0].fd = -1;
    } else if (has_ended) {
      return ok();
    }
    has_ended = waiting[1].revents != 0; // one more look at the pipe follows
    if (std::chrono::steady_clock::now() >= limit.deadline) return errc::timed_out;
  }
}

} // namespace

bool comes_from_machine(int signal) noexcept {
  return signal == SIGKILL || signal == SIGTERM || signal == SIGQUIT || signal == SIGXCPU || signal == SIGXFSZ;
}

std::string tool_path() {
  const auto* path = std::getenv("PATH");
  return std::string{path ? path : "/usr/bin:/bin"} + ":/usr/sbin:/sbin";
}

expected<tool_output> run_tool(const std::vector<std::string>& arguments, const tool_options& options) {
  HANSE_TRY(const auto text, input_file_with(options.input_text));
  HANSE_TRY(const auto errors, input_file_with(""));
  HANSE_TRY(auto process, child_process::fork_and_exec({arguments, {}, {}},
                                                       options.input < 0 ? text.get() : options.input, errors.get()));
  process.is_tool_ = true;
  unique_fd lifeline; // the watcher reads its end, unless it is destroyed before
  std::optional<child_process> watcher;
  if (options.ends_with_caller) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure(arguments[0], errno);
    const unique_fd watched{ends[0]};
    lifeline = unique_fd{ends[1]};
    const process_spec spec{
        {"sh", "-c", R"(read -r _; kill -KILL "-$1")", "sh", std::to_string(process.pid())}, {}, {}, false};
    HANSE_TRY(auto started, child_process::fork_and_exec(spec, watched.get(), errors.get()));
    watcher.emplace(std::move(started));
  }
  tool_output said;
  const auto collect = [&said](std::string_view piece) -> expected<unit> {
    if (said.out.append(piece).size() > 2 * tool_output_max) said.out.erase(0, tool_output_max);
    return ok();
  };
  const auto read = read_output(process.output_.get(), process.pidfd_.get(), options.limit,
                                options.output ? options.output : collect);
  process.kill_at({});
  const auto size = static_cast<std::size_t>(::lseek(errors.get(), 0, SEEK_END));
  said.errors.resize(std::min(size, tool_output_max));
  (void)!::pread(errors.get(), said.errors.data(), said.errors.size(), static_cast<off_t>(size - said.errors.size()));
  if (read && process.succeeded()) return said;
  if (!read && read.error() != errc::timed_out) return read.error();
  auto words = said.out + said.errors;
  while (words.ends_with('\n')) words.pop_back();
  std::ranges::replace(words, '\n', ';');
  return error{read ? errc::io_error : errc::timed_out, arguments[0] + " " +
                                                            (read ? process.how_it_ended() : "did not end in time") +
                                                            (words.empty() ? "" : ": " + printable(words, 1024))};
}

child_process::~child_process() {
  if (!pidfd_ || status_) return;
  signal(SIGKILL);
  kill_at(std::chrono::steady_clock::now() + passing_on_grace);
}

void child_process::kill_at(steady_time deadline) {
  if (ended(deadline)) return;
  ::kill(-pid_, SIGKILL); // the number is still this child's, because it has not been reaped
  ::kill(pid_, SIGKILL);
  while (!ended(std::chrono::steady_clock::now() + std::chrono::seconds{1})) {
  }
}

void child_process::await_output(const wait_limit& limit) const {
  pollfd waiting[] = {{output_.get(), POLLIN, 0}, {limit.abort ? limit.abort->fd() : -1, POLLIN, 0}};
  while (::poll(waiting, 2, deadline_check_ms) <= 0 && std::chrono::steady_clock::now() < limit.deadline) {
  }
}

void child_process::signal(int number) const noexcept {
  const auto line = std::to_string(number) + '\n';
  if (input_) return (void)::send(input_.get(), line.data(), line.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (!pidfd_ || status_) return;
  if (::kill(-pid_, number) != 0) ::kill(pid_, number); // a new process has no group at first
  if (number == SIGSTOP) await_stop(pid_, pidfd_.get());
}

bool child_process::ended(steady_time deadline) {
  if (status_ || !pidfd_) return true;
  if (!await_readable(pidfd_.get(), deadline)) return false;
  if (!is_tool_) ::kill(-pid_, SIGKILL); // before it is reaped, which frees the number
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED) == 0)
    status_ = info.si_code == CLD_EXITED ? info.si_status : -info.si_status;
  else
    status_ = -SIGKILL; // reaped elsewhere, so the status is unknown
  return true;
}

std::string child_process::how_it_ended() const {
  if (!status_) return "is running";
  if (*status_ >= 0) return "exited with status " + std::to_string(*status_);
  return "was ended by signal " + std::to_string(-*status_) + " (" + ::strsignal(-*status_) + ")";
}

process_starter::process_starter() : thread_([this] { work(); }) {}

process_starter::~process_starter() {
  {
    std::lock_guard lock{mutex_};
    stopping_ = true;
  }
  wake_.notify_all();
  thread_.join();
}

expected<child_process> process_starter::start(process_spec spec) {
  std::packaged_task<expected<child_process>()> task{[spec = std::move(spec)] { return start_here(spec); }};
  auto result = task.get_future();
  {
    std::lock_guard lock{mutex_};
    tasks_.push_back(std::move(task));
  }
  wake_.notify_all();
  return result.get();
}

void process_starter::work() {
  std::unique_lock lock{mutex_};
  while (true) {
    wake_.wait(lock, [this] { return stopping_ || !tasks_.empty(); });
    auto tasks = std::exchange(tasks_, {});
    if (tasks.empty()) return;
    lock.unlock();
    for (auto& task : tasks) task();
    lock.lock();
  }
}

expected<child_process> process_starter::start_here(const process_spec& spec) {
  HANSE_TRY(const auto log, spec.log.empty() ? unique_fd{} : open_file(spec.log, O_WRONLY | O_CREAT | O_APPEND));
  unique_fd input, child_input;
  int ends[2];
  if (spec.has_input_pipe) {
    if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure(spec.arguments[0], errno);
    child_input = unique_fd{ends[0]};
    input = unique_fd{ends[1]};
    ::fcntl(input.get(), F_SETFL, O_NONBLOCK);
  } else if (spec.signals_by_input) {
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return io_failure(spec.arguments[0], errno);
    input = unique_fd{ends[0]};
    child_input = unique_fd{ends[1]};
  } else {
    HANSE_TRY(child_input, open_file("/dev/null"));
  }
  HANSE_TRY(auto process, child_process::fork_and_exec(spec, child_input.get(), log ? log.get() : STDERR_FILENO));
  process.input_ = std::move(input);
  return process;
}

expected<child_process> child_process::fork_and_exec(const process_spec& spec, int input, int errors) {
  HANSE_TRY(const auto program, find_program(spec.arguments[0]));
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_failure(spec.arguments[0], errno);
  unique_fd output{ends[0]};
  unique_fd child_output{ends[1]};
  auto arguments = spec.arguments; // copied before the fork, because the child must not allocate
  std::vector<char*> pointers;
  for (auto& a : arguments) pointers.push_back(a.data());
  pointers.push_back(nullptr);
  const int files[] = {input, child_output.get(), errors};
  const auto parent = ::getpid(), pid = ::fork();
  if (pid < 0) return io_failure(spec.arguments[0], errno);
  if (pid == 0) become(spec, program.c_str(), pointers.data(), files, parent);
  unique_fd pidfd = watch_child(pid); // safe, because only this process reaps the child
  if (!pidfd) {
    auto failure = io_failure(spec.arguments[0], errno);
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
    return failure;
  }
  return child_process{pid, std::move(pidfd), std::move(output)};
}

} // namespace hanse::app
