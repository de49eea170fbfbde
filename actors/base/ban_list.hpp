// The nodes and engines that the operator has banned. The router has the original. This copy is for what reaches a
// handler without passing the router just before: events, stored messages, and the messages of sessions. Thread-safe.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <set>
#include <span>

namespace hanse::internal {

class ban_list {
public:
  void set(const identity& id, bool is_banned) {
    const std::lock_guard guard{mutex_};
    if (is_banned)
      banned_.insert(id);
    else
      banned_.erase(id);
    is_empty_ = banned_.empty();
  }

  bool empty() const noexcept { return is_empty_; }

  /// Whether `sender` is banned, or all the `hosts` that it may send from. One banned host is not enough, because any
  /// member can claim to host a publisher.
  bool covers(const identity& sender, std::span<const identity> hosts) const {
    if (empty()) return false;
    const std::lock_guard guard{mutex_};
    const auto is_banned = [this](const identity& id) { return banned_.contains(id); };
    return is_banned(sender) || (!hosts.empty() && std::ranges::all_of(hosts, is_banned));
  }

private:
  mutable std::mutex mutex_;
  std::set<identity> banned_;
  std::atomic<bool> is_empty_{true};
};

} // namespace hanse::internal
