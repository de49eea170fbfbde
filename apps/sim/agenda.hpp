// A queue of functions that run at given times in virtual time.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <vector>

namespace hanse::sim {

/// Functions for the same time run in the order of the `at` calls.
class agenda {
public:
  void at(time_ms when, std::function<void()> action) { moments_[when].actions.push_back(std::move(action)); }

  /// Returns the time of the first function, or UINT64_MAX if there is none.
  time_ms next() const noexcept { return moments_.empty() ? UINT64_MAX : moments_.begin()->first; }

  /// Removes the first function and returns it. Precondition: next() is not UINT64_MAX.
  std::function<void()> take() {
    auto& [actions, taken] = moments_.begin()->second;
    auto action = std::move(actions[taken]);
    if (++taken == actions.size()) moments_.erase(moments_.begin());
    return action;
  }

private:
  struct moment {
    std::vector<std::function<void()>> actions;
    std::size_t taken = 0;
  };
  std::map<time_ms, moment> moments_;
};

} // namespace hanse::sim
