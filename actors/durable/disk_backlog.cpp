// See internal/disk_backlog.hpp.
#include "hanse/actors/durable/internal/disk_backlog.hpp"

#include <utility>

namespace hanse::internal {

void disk_backlog::remove(std::size_t size) {
  size_ -= size;
  wake_if_free();
}

void disk_backlog::await_capacity(std::uint64_t last_commit_us, std::function<void()> wake) {
  {
    const mutex_lock guard{mutex_};
    waiting_.emplace(last_commit_us, std::move(wake));
  }
  wake_if_free();
}

void disk_backlog::wake_if_free() {
  mutex_lock guard{mutex_};
  if (is_full()) return;
  const auto woken = std::exchange(waiting_, {});
  guard.unlock();
  for (const auto& [last_commit_us, wake] : woken) wake();
}

} // namespace hanse::internal
