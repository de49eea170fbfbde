#include "hanse/lab/agent/disk_faults.hpp"

#include <mutex>
#include <thread>

namespace hanse::app {
namespace {

/// How long the first failing commit takes. A test learns of it meanwhile, because a node that ends answers no more.
constexpr std::chrono::milliseconds failure_delay{200};

struct disk_state {
  std::mutex mutex; ///< guards the others
  std::chrono::milliseconds delay{0};
  bool fails_next = false, has_failed = false;
};

disk_state& disk_of_process() {
  static disk_state disk;
  return disk;
}

expected<unit> before_commit() {
  auto& disk = disk_of_process();
  std::unique_lock lock{disk.mutex};
  const auto is_first_failure = disk.fails_next && !std::exchange(disk.has_failed, true);
  const auto has_failed = disk.has_failed;
  const auto delay = is_first_failure ? failure_delay : disk.delay;
  lock.unlock();
  std::this_thread::sleep_for(delay);
  return has_failed ? error{errc::io_error, "a test has made the disk fail"} : ok();
}

} // namespace

void allow_disk_faults(node_tuning& tuning) {
  tuning.environment.before_commit = before_commit;
}

inject_request::reply disturb_disk(const inject_request& r) {
  auto& disk = disk_of_process();
  const std::lock_guard lock{disk.mutex};
  if (r.commit_ms) disk.delay = std::chrono::milliseconds{*r.commit_ms};
  if (r.fails) disk.fails_next = *r.fails;
  return {.has_failed = disk.has_failed};
}

} // namespace hanse::app
