// Tests of the window for large payloads, on a path with a bottleneck and a delay.
#include "hanse/transport/link/send_window.hpp"

#include <doctest/doctest.h>

#include <deque>

namespace send_window_test {

using namespace hanse;

namespace {

/// A sender that always has another payload.
struct transfer {
  time_us payload_us; ///< how long the bottleneck needs for one
  time_us delay_us;   ///< there and back
  send_window window = {};
  time_us now = 1, busy_until = 0;
  std::deque<std::pair<time_us, std::uint64_t>> receipts = {}; ///< with their arrivals

  struct figures {
    double load = 0;     ///< of the bottleneck
    time_us wait_us = 0; ///< the longest time that a small message would have waited there
  };

  figures run_for(time_us span_us) {
    figures seen;
    for (const auto end = now + span_us; now < end; receipts.pop_front()) {
      while (window.is_open(now)) {
        busy_until = std::max(busy_until, now) + payload_us;
        receipts.emplace_back(busy_until + delay_us, window.sent(now));
        seen.wait_us = std::max(seen.wait_us, busy_until - now);
      }
      now = receipts.front().first;
      window.confirmed(receipts.front().second, now);
      seen.load += static_cast<double>(payload_us) / static_cast<double>(span_us);
    }
    return seen;
  }
};

constexpr time_us second = 1'000'000;

} // namespace

TEST_CASE("on a short path, a small message waits for one large payload at most") {
  CHECK(transfer{300, 100}.run_for(20 * second).wait_us == 300);
}

TEST_CASE("a slow or long path is kept busy, and a small message waits about one round trip more") {
  for (const time_us payload_us : {300U, 1200U, 12'000U}) // 4 Gbit/s to 100 Mbit/s
    for (const time_us delay_us : {2000U, 20'000U, 100'000U}) {
      CAPTURE(payload_us);
      CAPTURE(delay_us);
      transfer t{payload_us, delay_us};
      (void)t.run_for(2 * second);
      const auto seen = t.run_for(60 * second);
      CHECK(seen.load > 0.9);
      CHECK(seen.wait_us <= 2 * (delay_us + payload_us) + payload_us);
    }
}

TEST_CASE("the window follows a path that becomes longer, and one that becomes shorter") {
  transfer t{1200, 100};
  (void)t.run_for(second);
  t.delay_us = 50'000;
  (void)t.run_for(window_measure_us + second);
  CHECK(t.run_for(20 * second).load > 0.9);
  t.delay_us = 100;
  (void)t.run_for(window_measure_us + second);
  CHECK(t.run_for(second).wait_us <= 2400);
}

TEST_CASE("a receipt that is overdue holds nothing back, and a later one counts for it") {
  send_window window;
  (void)window.sent(1);
  CHECK_FALSE(window.is_open(receipt_patience_us));
  CHECK(window.is_open(receipt_patience_us + 1));
  std::uint64_t last = 0;
  for (std::size_t i = 0; i < 2 * window_payloads_max; ++i) last = window.sent(receipt_patience_us + 1);
  CHECK(last == window_payloads_max);
  window.confirmed(last, receipt_patience_us + 2);
  (void)window.sent(receipt_patience_us + 3);
  CHECK_FALSE(window.is_open(receipt_patience_us + 4));
}

TEST_CASE("receipts that are repeated, or for payloads that were not sent, do not open the window") {
  send_window window;
  const auto first = window.sent(1);
  window.confirmed(first, 2);
  const auto next = window.sent(3);
  for (const auto wrong : {std::uint64_t{0}, first, next + 1, UINT64_MAX}) window.confirmed(wrong, 4);
  CHECK_FALSE(window.is_open(5));
}

} // namespace send_window_test
