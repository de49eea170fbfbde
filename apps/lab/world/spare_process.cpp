// Forks the spare process, and exchanges its question and its answer over a pair of sockets.
#include "hanse/lab/world/internal/spare_process.hpp"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <filesystem>

namespace hanse::test {
namespace {

bool has_one_thread() {
  std::error_code unknown;
  return std::distance(std::filesystem::directory_iterator{"/proc/self/task", unknown}, {}) == 1;
}

/// A zero byte ends the text, so that the receiver can tell it from the death of its sender.
void send_whole_text(int socket, const std::string& text) {
  for (std::size_t sent = 0; sent <= text.size();) {
    const auto count = ::send(socket, text.c_str() + sent, text.size() + 1 - sent, MSG_NOSIGNAL);
    if (count < 0 && errno != EINTR) return;
    if (count > 0) sent += static_cast<std::size_t>(count);
  }
}

std::optional<std::string> receive_whole_text(int socket) {
  std::string text;
  for (char c = 0;;) {
    const auto count = ::recv(socket, &c, 1, 0);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return std::nullopt;
    if (c == '\0') return text;
    text += c;
  }
}

/// An exception must not let the copy go on with its parent's program.
[[noreturn]] void answer_and_exit(int socket, const spare_process::answerer& answer) noexcept {
  const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC); // the parent has printed all that already
  for (const int output : {STDOUT_FILENO, STDERR_FILENO}) ::dup2(nowhere, output);
  if (const auto question = receive_whole_text(socket)) send_whole_text(socket, answer(*question));
  ::_exit(0);
}

} // namespace

spare_process::spare_process(const answerer& answer) {
  int ends[2] = {-1, -1};
  if (!has_one_thread() || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return;
  pid_ = ::fork();
  ::close(ends[pid_ == 0 ? 0 : 1]);
  if (pid_ == 0) answer_and_exit(ends[1], answer);
  socket_ = ends[0];
}

spare_process::~spare_process() {
  if (socket_ >= 0) ::close(socket_);
  if (!exists()) return;
  ::kill(pid_, SIGKILL);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

std::optional<std::string> spare_process::ask(const std::string& question, std::chrono::seconds timeout) {
  const timeval limit{static_cast<time_t>(timeout.count()), 0};
  ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  send_whole_text(socket_, question);
  return receive_whole_text(socket_);
}

} // namespace hanse::test
