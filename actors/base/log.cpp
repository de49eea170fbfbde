// See log.hpp. A thread of its own writes the lines, because a write to a pipe, a terminal or a disk can block for
// ever.
#include "hanse/actors/base/log.hpp"

#include "hanse/actors/base/internal/log_losses.hpp"

#include <condition_variable>
#include <csignal>
#include <ctime>
#include <deque>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <stdio_ext.h>
#include <unistd.h>

namespace hanse {

namespace {

constexpr std::size_t queued_log_bytes_max = 256 * 1024; ///< smaller: a short pause of the reader loses lines
/// How long a caller waits for its line before the log counts as blocked. Shorter: a crash on a busy machine loses
/// lines.
constexpr std::chrono::seconds log_write_timeout{1};

constexpr std::string_view level_names[] = {"quiet", "error", "warning", "info", "debug", "trace"};

std::string timestamp() {
  auto now = std::chrono::system_clock::now();
  auto seconds = std::chrono::system_clock::to_time_t(now);
  auto us = std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count() % 1'000'000;
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  char day[32], line[48];
  std::strftime(day, sizeof day, "%Y-%m-%dT%H:%M:%S", &utc);
  std::snprintf(line, sizeof line, "%s.%06ldZ", day, static_cast<long>(us));
  return line;
}

/// Quotes a logfmt value where it needs quotes.
void append_value(std::string& out, std::string_view value) {
  if (!value.empty() && value.find_first_of(" \"=\n\t\r\v\f") == value.npos) {
    out += value;
    return;
  }
  out += '"';
  for (char c : value) {
    if (c == '"' || c == '\\') out += '\\';
    out += (static_cast<unsigned char>(c) < 0x20) ? ' ' : c;
  }
  out += '"';
}

std::string logfmt_line(log_level level, std::string_view event, const log_fields& fields) {
  std::string line = "time=" + timestamp() + " level=";
  line += level_names[static_cast<std::size_t>(level)];
  line += " event=";
  line += event;
  for (const auto& [key, value] : fields) {
    line += ' ';
    line += key;
    line += '=';
    append_value(line, value);
  }
  return line + '\n';
}

/// Adds to the losses of this process, and returns them. An empty cause says that the log works again.
internal::log_losses change_losses(std::uint64_t more, const std::string* cause) {
  struct guarded_losses {
    std::mutex mutex;
    internal::log_losses losses;
  };
  static auto& all = *new guarded_losses; // a writer may still run while the process ends
  const std::lock_guard guard{all.mutex};
  all.losses.lines += more;
  if (cause) all.losses.cause = *cause;
  return all.losses;
}

bool is_writable(int fd, int timeout_ms) {
  pollfd output{fd, POLLOUT, 0};
  return ::poll(&output, 1, timeout_ms) != 0;
}

/// Returns 0, or the number of the error.
int write_whole_line(int fd, std::string_view line) {
  while (!line.empty()) {
    if (const auto count = ::write(fd, line.data(), line.size()); count >= 0)
      line.remove_prefix(static_cast<std::size_t>(count));
    else if (errno == EAGAIN) // another process has made the stream non-blocking
      is_writable(fd, -1);
    else if (errno != EINTR)
      return errno;
  }
  return 0;
}

/// The lines on their way to one stream. Thread-safe.
class log_queue : public std::enable_shared_from_this<log_queue> {
public:
  explicit log_queue(int fd) : fd_(fd) {}

  /// Waits until the line is written, so that a crash does not lose it. Does not wait for a log that is blocked.
  void push(std::string line) {
    std::unique_lock lock{mutex_};
    if (bytes_ > queued_log_bytes_max) return lose("the log takes no more lines");
    if (!has_writer_ && !start_writer()) return lose("the system allows no thread for the log");
    bytes_ += line.size();
    lines_.push_back(std::move(line));
    const auto number = ++pushed_;
    has_work_.notify_one();
    if (is_blocked_) return;
    if (!is_writable(fd_, 0) || !has_progress_.wait_for(lock, log_write_timeout, [&] { return finished_ >= number; }))
      is_blocked_ = true;
  }

  /// Gives the waiting lines a moment, and then ends the writer. A writer that is blocked stays behind.
  void close() {
    std::unique_lock lock{mutex_};
    has_progress_.wait_for(lock, log_write_timeout, [this] { return finished_ == pushed_; });
    is_closed_ = true;
    has_work_.notify_one();
  }

private:
  /// The thread takes no signals, so that they reach the program's own threads.
  bool start_writer() {
    sigset_t all, before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
    try {
      std::thread{[self = shared_from_this()] { self->write_lines(); }}.detach();
      has_writer_ = true;
    } catch (const std::system_error&) { // the next line tries again
    }
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return has_writer_;
  }

  void lose(std::string cause) {
    ++unreported_;
    cause_ = std::move(cause);
    change_losses(1, &cause_);
  }

  void write_lines() {
    std::unique_lock lock{mutex_};
    while (true) {
      has_work_.wait(lock, [this] { return is_closed_ || !lines_.empty(); });
      if (is_closed_) return;
      const auto line = std::move(lines_.front());
      lines_.pop_front();
      const auto failure = write_unlocked(lock, line);
      bytes_ -= line.size();
      if (failure != 0)
        lose(std::generic_category().message(failure));
      else if (lines_.empty() && unreported_ > 0 && !is_closed_)
        report_losses(lock);
      if (++finished_ == pushed_) is_blocked_ = false;
      has_progress_.notify_all();
    }
  }

  void report_losses(std::unique_lock<std::mutex>& lock) {
    const auto count = unreported_;
    const log_fields fields{{"count", std::to_string(count)}, {"reason", cause_}};
    if (write_unlocked(lock, logfmt_line(log_level::error, "log_lines_lost", fields)) != 0) return;
    if ((unreported_ -= count) > 0) return;
    cause_.clear();
    change_losses(0, &cause_);
  }

  /// Writes to a copy of the descriptor if it gets one, because the owner may close the stream while this is blocked.
  int write_unlocked(std::unique_lock<std::mutex>& lock, std::string_view line) const {
    const int copy = ::fcntl(fd_, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    lock.unlock();
    const auto failure = write_whole_line(copy >= 0 ? copy : fd_, line);
    if (copy >= 0) ::close(copy);
    lock.lock();
    return failure;
  }

  const int fd_;
  std::mutex mutex_; ///< guards the members below
  std::condition_variable has_work_, has_progress_;
  std::deque<std::string> lines_;
  std::size_t bytes_ = 0; ///< of `lines_`, and of the line that is being written
  std::uint64_t pushed_ = 0, finished_ = 0;
  std::uint64_t unreported_ = 0; ///< lost lines that the log does not mention yet
  std::string cause_;            ///< of the last loss
  bool has_writer_ = false, is_closed_ = false;
  bool is_blocked_ = false; ///< until the writer has caught up
};

/// Writes what the program itself has left in the stream's buffer, so that it comes before the next line.
void flush_earlier_output(std::FILE* stream) {
  if (::ftrylockfile(stream) != 0) return;
  if (::__fpending(stream) > 0) std::fflush(stream);
  ::funlockfile(stream);
}

} // namespace

internal::log_losses internal::losses_of_log() {
  return change_losses(0, nullptr);
}

log_sink make_logfmt_sink(std::FILE* stream) {
  if (::fileno(stream) < 0) // a stream in memory cannot block
    return [stream](log_level level, std::string_view event, const log_fields& fields) {
      const auto line = logfmt_line(level, event, fields);
      std::fwrite(line.data(), 1, line.size(), stream);
      std::fflush(stream);
    };
  const auto shared = std::make_shared<log_queue>(::fileno(stream));
  const std::shared_ptr<log_queue> queue{shared.get(), [shared](log_queue*) { shared->close(); }};
  return [stream, queue](log_level level, std::string_view event, const log_fields& fields) {
    flush_earlier_output(stream);
    queue->push(logfmt_line(level, event, fields));
  };
}

} // namespace hanse
