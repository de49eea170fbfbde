// The file that a node logs to.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/common/base/text_file.hpp"

#include <fcntl.h>
#include <unistd.h>

namespace hanse::app {

/// It must outlive its sink. `reopen` is thread-safe.
class log_file {
public:
  /// Opens the file, and returns a sink that appends to it. Errors: those of io_failure.
  expected<log_sink> open(const std::filesystem::path& path) {
    path_ = path;
    file_.reset(std::fopen(path.c_str(), "ae"));
    if (!file_) return io_failure(path, errno);
    return make_logfmt_sink(file_.get());
  }

  /// Lets the sink write to the file that has the name now, as after a log rotation. Does nothing unless it is open.
  expected<unit> reopen() {
    if (!file_) return ok();
    const unique_fd log{::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666)};
    if (!log || ::dup3(log.get(), ::fileno(file_.get()), O_CLOEXEC) < 0) return io_failure(path_, errno);
    return ok();
  }

private:
  std::filesystem::path path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, std::fclose};
};

} // namespace hanse::app
