// What a node counts for each handler of its engines.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

inline constexpr std::size_t request_outcome_count = 4;

/// The upper bounds of the buckets of latencies. One more bucket has all that took longer.
inline constexpr std::array<std::uint64_t, 16> latency_bounds_us{
    100,    250,     500,     1'000,   2'500,     5'000,     10'000,    25'000,
    50'000, 100'000, 250'000, 500'000, 1'000'000, 2'500'000, 5'000'000, 10'000'000};

/// Stands for the messages that fit no handler with a name.
inline constexpr std::string_view other_handler = "(other)";

struct handler_figures {
  std::string name;
  std::uint64_t calls = 0, latency_sum_us = 0;
  std::array<std::uint64_t, request_outcome_count> outcomes = {}; ///< by request_outcome
  std::array<std::uint64_t, latency_bounds_us.size() + 1> latencies = {};
};

} // namespace hanse
