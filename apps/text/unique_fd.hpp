// A file descriptor that closes itself.
#pragma once

#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>
#include <utility>

namespace hanse::app {

/// Owns a file descriptor; -1 is none.
class unique_fd {
public:
  unique_fd() = default;
  explicit unique_fd(int fd) noexcept : fd_(fd) {}
  unique_fd(unique_fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  unique_fd& operator=(unique_fd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~unique_fd() { reset(); }

  int get() const noexcept { return fd_; }
  explicit operator bool() const noexcept { return fd_ >= 0; }
  void reset() noexcept {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  }

private:
  int fd_ = -1;
};

/// Opens a pidfd, which becomes readable when the process has ended. Returns none and sets errno if there is no such
/// process. Needs Linux 5.3. Calls it by number, because glibc 2.36 declares pidfd_open without C linkage.
inline unique_fd open_process(pid_t pid) noexcept {
#ifdef SYS_pidfd_open
  constexpr long pidfd_open_call = SYS_pidfd_open;
#else // the kernel's headers may be older than the kernel on which the program runs
  constexpr long pidfd_open_call = 434;
#endif
  return unique_fd{static_cast<int>(::syscall(pidfd_open_call, pid, 0))};
}

} // namespace hanse::app
