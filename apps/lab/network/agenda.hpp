// A queue of functions that run at given times in virtual time.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <functional>
#include <queue>
#include <unordered_map>
#include <vector>

namespace hanse::sim {

/// Functions for the same time run in the order of the `at` calls.
class agenda {
public:
  void at(time_ms when, std::function<void()> action) {
    const auto [found, is_new] = moments_.try_emplace(when);
    if (is_new) times_.push(when);
    found->second.actions.push_back(std::move(action));
  }

  /// Returns the time of the first function, or UINT64_MAX if there is none.
  time_ms next() const noexcept { return times_.empty() ? UINT64_MAX : times_.top(); }

  /// Removes the first function and returns it. Precondition: next() is not UINT64_MAX.
  std::function<void()> take() {
    const auto first = moments_.find(times_.top());
    auto& [actions, taken] = first->second;
    auto action = std::move(actions[taken]);
    if (++taken == actions.size()) {
      moments_.erase(first);
      times_.pop();
    }
    return action;
  }

private:
  struct moment {
    std::vector<std::function<void()>> actions;
    std::size_t taken = 0;
  };
  std::unordered_map<time_ms, moment> moments_;
  std::priority_queue<time_ms, std::vector<time_ms>, std::greater<>> times_; ///< of all moments
};

} // namespace hanse::sim
