// A library for LD_PRELOAD that kills its process before a chosen sync. While the file that CRASH_AT_SYNC names exists,
// each sync removes one byte of it. The sync that finds it empty removes it and kills the process.
#include <csignal>
#include <cstdlib>

#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace {

int count_sync(long call, int file) {
  const char* counter = std::getenv("CRASH_AT_SYNC");
  struct stat info{};
  if (counter && stat(counter, &info) == 0 && (info.st_size == 0 || truncate(counter, info.st_size - 1) != 0)) {
    unlink(counter);
    kill(getpid(), SIGKILL);
  }
  return static_cast<int>(syscall(call, file));
}

} // namespace

extern "C" int fsync(int file) {
  return count_sync(SYS_fsync, file);
}

extern "C" int fdatasync(int file) {
  return count_sync(SYS_fdatasync, file);
}
