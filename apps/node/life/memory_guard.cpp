#include "hanse/node/life/memory_guard.hpp"

#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/base/machine.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <condition_variable>
#include <ctime>
#include <new>
#include <tuple>

namespace hanse::app {
namespace {

constexpr std::size_t thread_stack_bytes = 8 << 20;
/// Larger blocks go back to the system when they are freed. By default, each thread would keep those that it has used.
constexpr int mapped_block_min = 128 << 10;
/// With this much for each thread, the freed blocks that threads keep do not matter, and they save page faults.
constexpr std::uint64_t ample_bytes_per_thread = 256 << 20;
constexpr std::chrono::milliseconds memory_look_interval{200};

std::string& log_for_last_words() {
  static auto& path = *new std::string; // other threads may still run while the process ends
  return path;
}

bool could_map(std::size_t size) {
  void* const pages = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return pages != MAP_FAILED && ::munmap(pages, size) == 0;
}

/// Takes no lock of the node and no memory, because the failing thread may be in the midst of logging.
[[noreturn]] void end_for_lack_of_memory() {
  const auto now = std::time(nullptr);
  std::tm utc{};
  std::array<char, 320> line{};
  const auto size =
      std::strftime(line.data(), line.size(),
                    "time=%FT%T.000Z level=error event=out_of_memory reason=\"the system gives the node no "
                    "more memory, so it ends; give it more, or set limits.memory_bytes below what it "
                    "gets\"\n",
                    ::gmtime_r(&now, &utc));
  for (const int file :
       {STDERR_FILENO, ::open(log_for_last_words().c_str(), O_WRONLY | O_APPEND | O_CLOEXEC | O_NONBLOCK)})
    if (pollfd output{file, POLLOUT, 0}; ::poll(&output, 1, 0) != 0) std::ignore = ::write(file, line.data(), size);
  ::_exit(1);
}

} // namespace

void end_when_memory_runs_out(const std::filesystem::path& log_file) {
  log_for_last_words() = log_file.string();
  std::set_new_handler([] {
    if (could_map(4 * message_size_max)) throw std::bad_alloc{};
    end_for_lack_of_memory();
  });
}

void end_if_memory_has_run_out() {
  if (!could_map(thread_stack_bytes)) end_for_lack_of_memory();
}

std::jthread watch_memory(std::uint64_t bound, std::function<void(const error&)> on_excess) {
  if (bound / (usable_cores() + 4) < ample_bytes_per_thread) ::mallopt(M_MMAP_THRESHOLD, mapped_block_min);
  internal::set_process_memory_bound(bound);
  return std::jthread{[bound, on_excess = std::move(on_excess)](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any pause;
    while (!pause.wait_for(lock, stop, memory_look_interval, [&stop] { return stop.stop_requested(); })) {
      if (internal::has_memory_for(0)) continue;
      return on_excess({errc::table_full, "the node uses " + std::to_string(internal::memory_in_use()) +
                                              " bytes of memory, so it ends; raise limits.memory_bytes, which is " +
                                              std::to_string(bound)});
    }
  }};
}

} // namespace hanse::app
