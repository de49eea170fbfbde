// Waits for SIGINT, SIGTERM, SIGHUP or an event. Create it before other threads, so that all threads block the signals.
#pragma once

#include "hanse/control/line_channel.hpp"

#include <csignal>
#include <poll.h>
#include <sys/signalfd.h>
#include <thread>

namespace hanse::app {

/// Blocks the signals until its destructor, in this thread and all threads that it starts.
class stop_signals {
public:
  /// Says what becomes of a signal that the parent has told this process to ignore, as `nohup` does with SIGHUP.
  /// A shell ignores SIGINT for a command that it starts with `&`, to shield that from Ctrl-C. So `leave` still takes
  /// a SIGINT that a process has sent with `kill`.
  enum class if_ignored : std::uint8_t { take, leave };

  explicit stop_signals(if_ignored choice = if_ignored::take) {
    sigemptyset(&set_);
    for (int s : {SIGINT, SIGTERM, SIGHUP}) {
      struct sigaction present{};
      ::sigaction(s, nullptr, &present);
      const bool is_left = choice == if_ignored::leave && present.sa_handler == SIG_IGN;
      if (s == SIGINT) ignores_terminal_ = is_left;
      if (s == SIGINT || !is_left) sigaddset(&set_, s);
    }
    ::pthread_sigmask(SIG_BLOCK, &set_, &before_);
    fd_ = unique_fd{::signalfd(-1, &set_, SFD_CLOEXEC)}; // so that no code runs in a signal handler
    if (!fd_) unblock();                                 // nobody could take them, so they must end the program
  }
  ~stop_signals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

  /// Waits for a signal or for `other`. Returns the signal's number, or 0 for `other`.
  int wait(const stop_event& other) {
    pollfd entries[2] = {{fd_.get(), POLLIN, 0}, {other.fd(), POLLIN, 0}};
    while (true) {
      if (::poll(entries, 2, -1) < 0) continue;
      if (entries[0].revents == 0) return 0;
      signalfd_siginfo taken{};
      if (::read(fd_.get(), &taken, sizeof taken) != sizeof taken) return SIGTERM;
      const bool is_ctrl_c = taken.ssi_signo == SIGINT && taken.ssi_code == SI_KERNEL;
      if (!is_ctrl_c || !ignores_terminal_) return static_cast<int>(taken.ssi_signo);
    }
  }

  /// Drops the signals that nobody has taken.
  void discard() {
    for (const timespec at_once{}; ::sigtimedwait(&set_, nullptr, &at_once) > 0;) {
    }
  }

  /// Lets signals through to this thread again: the next one ends the program at once.
  void unblock() { ::pthread_sigmask(SIG_UNBLOCK, &set_, nullptr); }

private:
  sigset_t set_;
  sigset_t before_;
  unique_fd fd_;
  bool ignores_terminal_ = false;
};

/// Sets `abort` when the first signal arrives that is not ignored. Waits for it in a thread of its own.
class interrupt_watch {
public:
  interrupt_watch()
      : thread_([this] {
          if (signals_.wait(done_) != 0) abort.set();
        }) {}
  ~interrupt_watch() {
    done_.set();
    thread_.join();
    if (abort.is_set()) signals_.discard(); // `timeout` sends its signal twice, and the verdict has yet to be written
  }

  stop_event abort;

private:
  stop_signals signals_{stop_signals::if_ignored::leave};
  stop_event done_;
  std::thread thread_;
};

} // namespace hanse::app
