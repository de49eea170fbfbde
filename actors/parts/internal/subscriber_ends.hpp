// Ends the subscriptions of an actor when it ends. CAF cannot take a callback off an actor again, so an actor gets only
// one, however often it subscribes and cancels. Not installed.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"

#include <functional>
#include <map>
#include <memory>
#include <mutex>

namespace hanse::internal {

/// Thread-safe.
class subscriber_ends : public std::enable_shared_from_this<subscriber_ends> {
public:
  /// Calls `end` when the actor ends, in the thread that ends it. Returns a function that withdraws this.
  std::function<void()> add(const caf::strong_actor_ptr& actor, std::uint64_t token, std::function<void()> end) {
    const auto who = caf::actor_cast<caf::actor_addr>(actor);
    std::unique_lock lock{mutex_};
    const bool is_new = !ends_.contains(who);
    ends_[who].emplace(token, std::move(end));
    lock.unlock();
    if (is_new)
      compat::on_termination(actor, [weak = weak_from_this(), who](const caf::error&) {
        if (const auto self = weak.lock()) self->end_all(who);
      });
    return [weak = weak_from_this(), who, token] {
      if (const auto self = weak.lock()) self->remove(who, token);
    };
  }

private:
  void remove(const caf::actor_addr& who, std::uint64_t token) {
    const std::lock_guard lock{mutex_};
    if (const auto found = ends_.find(who); found != ends_.end()) found->second.erase(token);
  }

  void end_all(const caf::actor_addr& who) {
    std::unique_lock lock{mutex_};
    const auto ended = ends_.extract(who);
    lock.unlock();
    for (const auto& [token, end] : ended.mapped()) end();
  }

  std::mutex mutex_;
  std::map<caf::actor_addr, std::map<std::uint64_t, std::function<void()>>> ends_;
};

} // namespace hanse::internal
