// The file that a node logs to.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/text/text_file.hpp"

#include <fcntl.h>
#include <unistd.h>

namespace hanse::app {

/// It must outlive its sink. `reopen` is thread-safe.
class log_file {
public:
  /// Opens the file, and returns a sink that appends to it. Errors: those of io_failure.
  expected<log_sink> open(const std::filesystem::path& path) {
    path_ = path;
    const unique_fd created = open_for_appending();
    if (created) file_.reset(std::fopen(path.c_str(), "ae")); // fopen cannot choose the mode
    if (!file_) return io_failure(path, errno);
    return make_logfmt_sink(file_.get());
  }

  /// The same for one of thousands of simulated nodes. The sink has no thread. If the process is short of descriptors,
  /// the sink opens the file for each line.
  expected<log_sink> open_among_many(const std::filesystem::path& path) {
    path_ = path;
    HANSE_CHECK(append(""));
    const auto write = [](void* log, const char* data, std::size_t size) {
      auto& self = *static_cast<log_file*>(log);
      const auto written = self.append({data, size});
      if (!written && !std::exchange(self.has_failed_, true))
        (void)std::fprintf(stderr, "A log loses lines: %s\n", written.error().detail.c_str());
      return static_cast<ssize_t>(size);
    };
    file_.reset(::fopencookie(this, "a", {nullptr, write, nullptr, nullptr}));
    if (!file_) return io_failure(path, errno);
    (void)std::setvbuf(file_.get(), nullptr, _IONBF, 0);
    return make_logfmt_sink(file_.get());
  }

  /// Lets the sink write to the file that has the name now, as after a log rotation. Does nothing unless it is open.
  expected<unit> reopen() {
    if (!file_ || ::fileno(file_.get()) < 0) return ok();
    const unique_fd log = open_for_appending();
    if (!log || ::dup3(log.get(), ::fileno(file_.get()), O_CLOEXEC) < 0) return io_failure(path_, errno);
    return ok();
  }

private:
  /// Only its owner can read a new log, because it has the names and addresses of peers, and the errors of engines.
  unique_fd open_for_appending() const {
    return unique_fd{::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)};
  }

  expected<unit> append(std::string_view text) {
    if (kept_) return write_all(kept_.get(), as_byte_view(text), path_);
    unique_fd log = open_for_appending();
    if (!log) return io_failure(path_, errno);
    HANSE_CHECK(write_all(log.get(), as_byte_view(text), path_));
    // A new descriptor has the lowest free number, so this leaves three quarters of them to the engines.
    if (log.get() < ::sysconf(_SC_OPEN_MAX) / 4) kept_ = std::move(log);
    return ok();
  }

  std::filesystem::path path_;
  unique_fd kept_; ///< only of `open_among_many`
  bool has_failed_ = false;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
};

} // namespace hanse::app
