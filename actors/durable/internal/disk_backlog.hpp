// What all durable engines of a node have under way to its disk. While that is too much, none of them begins a turn.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/protocols/wire/limit.hpp"

#include <atomic>
#include <functional>

namespace hanse::internal {

/// Thread-safe.
class disk_backlog {
public:
  /// It takes twice what one engine may gather, so that one commit is written while the next one waits.
  explicit disk_backlog(const limit& of_one_engine) : capacity_(of_one_engine.resized(2 * of_one_engine.size())) {}

  bool is_full() const { return capacity_.is_reached_by(size_); }
  void add(std::size_t size) { size_ += size; }
  void remove(std::size_t size);

  /// Calls `wake` once, when the backlog has free capacity. The engine whose last commit is the oldest is woken first.
  void await_capacity(std::uint64_t last_commit_us, std::function<void()> wake);

private:
  void wake_if_free();

  const limit capacity_;
  std::atomic<std::size_t> size_{0};
  checked_mutex mutex_;
  std::multimap<std::uint64_t, std::function<void()>> waiting_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
