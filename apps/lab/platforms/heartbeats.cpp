#include "hanse/lab/platforms/heartbeats.hpp"

#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <poll.h>
#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::chrono::milliseconds heartbeat_every{250}; // longer: a closed connection is noticed later
constexpr std::chrono::seconds guards_end_max{10};        // for processes to die of SIGKILL
constexpr std::size_t heartbeat_line_max = 1 << 16;       // Slurm may write its messages between the answers
constexpr const char* heartbeat_line = "beat";

/// Returns false if the input has ended.
bool repeat_input(int input, int output) {
  char piece[4096];
  const auto size = ::read(input, piece, sizeof piece);
  return size > 0 && write_all(output, as_byte_view(std::string_view{piece, piece + size}), "the output");
}

/// A guard sends nothing until it ends. A probe gets its line back.
bool has_left(const unique_fd& client) {
  return await_readable(client.get(), {}) && !repeat_input(client.get(), client.get());
}

} // namespace

expected<unit> answer_heartbeats(const std::filesystem::path& lifeline, std::chrono::milliseconds silence_max) {
  HANSE_TRY(auto listener, listen_local(lifeline));
  std::vector<unique_fd> guards;
  auto deadline = steady_now() + silence_max;
  bool is_silent = false;
  while (!is_silent) {
    pollfd waiting[] = {{STDIN_FILENO, POLLIN, 0}, {listener.get(), POLLIN, 0}};
    if (::poll(waiting, 2, static_cast<int>(heartbeat_every.count())) < 0) continue;
    std::erase_if(guards, has_left);
    if (unique_fd guard{::accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC)}) guards.push_back(std::move(guard));
    if (waiting[0].revents != 0) {
      if (!repeat_input(STDIN_FILENO, STDOUT_FILENO)) break;
      deadline = steady_now() + silence_max;
    }
    is_silent = steady_now() >= deadline;
  }
  listener.reset();
  for (const auto& guard : guards) ::shutdown(guard.get(), SHUT_WR);
  deadline = steady_now() + guards_end_max;
  for (const auto& guard : guards) await_readable(guard.get(), deadline);
  if (!is_silent) return ok();
  return error{errc::timed_out, "it was silent for " +
                                    duration_text(1000 * static_cast<std::uint64_t>(silence_max.count())) +
                                    "; this host has ended its nodes"};
}

expected<unit> probe_lifeline(const std::filesystem::path& lifeline, const wait_limit& limit) {
  HANSE_TRY(auto socket, connect_local(lifeline));
  line_channel lines{std::move(socket), heartbeat_line_max, limit.abort};
  (void)lines.write_line(heartbeat_line, limit.deadline); // reading tells why it has failed
  HANSE_CHECK(lines.read_line(limit.deadline));
  return ok();
}

heartbeat_sender::heartbeat_sender(unique_fd input, unique_fd output, std::chrono::milliseconds answer_max,
                                   std::function<void()> on_loss)
    : answer_max_(answer_max), on_loss_(std::move(on_loss)), input_(std::move(input), heartbeat_line_max, &stop_),
      output_(std::move(output), heartbeat_line_max, &stop_) {}

heartbeat_sender::~heartbeat_sender() {
  stop_.set();
  sender_.reset();
}

expected<unit> heartbeat_sender::start(const wait_limit& limit) {
  HANSE_CHECK(input_.write_line(heartbeat_line, limit.deadline));
  while (true) {
    const auto line = output_.read_line(std::min(limit.deadline, steady_now() + heartbeat_every));
    if (line && *line == heartbeat_line) break;
    if (limit.abort && limit.abort->is_set()) return errc::cancelled;
    if (!line && (line.error() != errc::timed_out || steady_now() >= limit.deadline)) return line.error();
  }
  sender_.emplace([this] {
    while (!stop_.wait_until(steady_now() + heartbeat_every) && probe()) {
    }
  });
  return ok();
}

expected<unit> heartbeat_sender::probe() {
  std::lock_guard lock{mutex_};
  if (!last_) return last_;
  last_ = beat(steady_now() + answer_max_);
  if (!last_ && !stop_.is_set()) on_loss_();
  return last_;
}

expected<unit> heartbeat_sender::beat(steady_time deadline) {
  HANSE_CHECK(input_.write_line(heartbeat_line, deadline));
  while (true) {
    HANSE_TRY(const auto line, output_.read_line(deadline));
    if (line == heartbeat_line) return ok();
  }
}

} // namespace hanse::app
