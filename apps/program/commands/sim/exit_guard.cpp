#include "hanse/program/commands/sim/exit_guard.hpp"

#include "hanse/lab/record/verdict.hpp"

#include <cstdio>
#include <cstdlib>
#include <sys/syscall.h>
#include <unistd.h>

namespace hanse::app {
namespace {

pid_t guarded_process = 0;

[[noreturn]] void exit_at_once(int status) {
  while (true) ::syscall(SYS_exit_group, status);
}

void fail_if_guarded() {
  if (guarded_process != ::getpid()) return;
  constexpr auto failed = verdict_form_of(verdict_kind::failed);
  (void)std::fflush(stdout);
  (void)std::fprintf(stderr, "%s: an engine has ended the process; let it quit or throw instead\n", failed.word);
  exit_at_once(failed.exit_code);
}

} // namespace

exit_guard::exit_guard() {
  guarded_process = ::getpid();
  (void)std::atexit(fail_if_guarded);
  (void)std::at_quick_exit(fail_if_guarded);
}

exit_guard::~exit_guard() {
  guarded_process = 0;
}

} // namespace hanse::app

// The C library calls no handler in these two functions. The program exports its own, which plug-ins find first.

extern "C" void _exit(int status) { // NOLINT: it has the name in the C library
  hanse::app::fail_if_guarded();
  hanse::app::exit_at_once(status);
}

extern "C" void _Exit(int status) noexcept { // NOLINT: the same
  ::_exit(status);
}
