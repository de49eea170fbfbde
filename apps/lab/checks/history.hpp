// A history: the calls that clients made, with their times and outcomes. linearizability.hpp checks one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hanse::sim {

enum class call_outcome : std::uint8_t {
  ok,     ///< The call took effect between `sent_us` and `answered_us`.
  failed, ///< The call did not take effect, and never will.
  unknown ///< The call may take effect at any time after `sent_us`, or never.
};

/// One call. Values are JSON on one line, such as `null`, `3` or `"three"`. Two values are equal if their texts are.
struct recorded_call {
  std::string client = {};
  std::string operation = {};
  std::vector<std::string> arguments = {};
  std::string result = "null"; ///< only if the outcome is `ok`
  call_outcome outcome = call_outcome::ok;
  std::int64_t due_us = 0; ///< when the client wanted to send it; its latency counts from here
  std::int64_t sent_us = 0;
  std::int64_t answered_us = 0; ///< or when the client gave up
  bool is_wrong = false;        ///< the client expected another answer, so this one is no progress
  bool is_at_faulty = false;    ///< the client or the receiver may lie, so the outcome stays unknown
  std::uint32_t moment = 0;     ///< names it in the picture of its run

  friend bool operator==(const recorded_call&, const recorded_call&) = default;
};

/// Calls in any order, with times from one clock. A call precedes those that were sent after it was answered. If the
/// two times are equal, the calls count as concurrent.
using call_history = std::vector<recorded_call>;

} // namespace hanse::sim
