#include "hanse/lab/platforms/crash_site.hpp"

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <unistd.h>
#include <utility>

extern "C" [[gnu::weak]] void __sanitizer_set_death_callback(void (*)()); // null in a process without a sanitizer

namespace hanse::app {
namespace {

int crash_site_fd = -1;
std::array<struct sigaction, NSIG> actions_before_crash_site{};

/// The node and the time come first, because finding the engine needs a heap that works.
void write_crash_site() {
  const auto* witness = std::exchange(current_crash_witness, nullptr);
  if (!witness) return;
  const auto node = witness->node();
  if (node.empty()) return;
  const auto tell = [](std::string_view text) { return ::write(crash_site_fd, text.data(), text.size()) >= 0; };
  std::array<char, 32> time{};
  (void)std::snprintf(time.data(), time.size(), " at %llu ms", static_cast<unsigned long long>(witness->time_ms()));
  if (!tell({&crash_site_separator, 1}) || !tell(crash_site_start) || !tell(node) || !tell(time.data())) return;
  if (const auto engine = witness->engine(); !engine.empty()) tell(", in the engine " + engine);
}

/// Leaves the signal to the action before, which may be a sanitizer's. A faulting instruction raises it again.
void note_fatal_signal(int signal, siginfo_t* info, void*) {
  ::sigaction(signal, &actions_before_crash_site[static_cast<std::size_t>(signal)], nullptr);
  write_crash_site();
  if (info->si_code <= 0 || signal == SIGTRAP) (void)std::raise(signal);
}

} // namespace

void report_crash_site_to(int fd) {
  static std::array<char, 1 << 17> own_stack; // the usual one may have overflowed
  crash_site_fd = fd;
  if (stack_t present{}; ::sigaltstack(nullptr, &present) == 0 && (present.ss_flags & SS_DISABLE) != 0) {
    const stack_t stack{own_stack.data(), 0, own_stack.size()};
    ::sigaltstack(&stack, nullptr);
  }
  struct sigaction action{};
  action.sa_sigaction = note_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (const int signal : {SIGSEGV, SIGBUS, SIGABRT, SIGFPE, SIGILL, SIGTRAP})
    ::sigaction(signal, &action, &actions_before_crash_site[static_cast<std::size_t>(signal)]);
  (void)std::atexit(write_crash_site);
  if (__sanitizer_set_death_callback) __sanitizer_set_death_callback(write_crash_site);
}

} // namespace hanse::app
