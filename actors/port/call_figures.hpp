// Counts the calls of one engine by their handlers.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/protocols/routing/local_messages.hpp"

namespace hanse::internal {

/// Thread-safe.
class call_figures {
public:
  class of_handler {
  public:
    void count_call() noexcept { calls_.fetch_add(1, std::memory_order_relaxed); }

    void count_outcome(request_outcome outcome, time_us took_us) noexcept {
      const auto bucket = std::ranges::lower_bound(latency_bounds_us, took_us) - latency_bounds_us.begin();
      outcomes_[std::to_underlying(outcome)].fetch_add(1, std::memory_order_relaxed);
      latencies_[static_cast<std::size_t>(bucket)].fetch_add(1, std::memory_order_relaxed);
      latency_sum_us_.fetch_add(took_us, std::memory_order_relaxed);
    }

  private:
    friend class call_figures;
    std::atomic<std::uint64_t> calls_, latency_sum_us_;
    std::array<std::atomic<std::uint64_t>, request_outcome_count> outcomes_;
    std::array<std::atomic<std::uint64_t>, latency_bounds_us.size() + 1> latencies_;
  };

  /// The name must come from the engine's code, and never from a message. The result lives as long as this object.
  of_handler& of(std::string_view handler) {
    const mutex_lock guard{mutex_};
    const auto known = handlers_.find(handler);
    return known != handlers_.end() ? known->second : handlers_[std::string{handler}];
  }

  std::vector<handler_figures> read() {
    const mutex_lock guard{mutex_};
    std::vector<handler_figures> all;
    for (const auto& [name, counted] : handlers_) {
      auto& figures = all.emplace_back(name, counted.calls_.load(), counted.latency_sum_us_.load());
      std::ranges::copy(counted.outcomes_, figures.outcomes.begin());
      std::ranges::copy(counted.latencies_, figures.latencies.begin());
    }
    return all;
  }

private:
  checked_mutex mutex_;
  std::map<std::string, of_handler, std::less<>> handlers_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
