// What a link knows of the bytes that its peer has yet to read.
#include "hanse/transport/link/link_backlog.hpp"

#include <doctest/doctest.h>

namespace link_backlog_test {

using namespace hanse;
using namespace hanse::internal;

TEST_CASE("messages count as unread until their receipt comes, which also tells the rate") {
  link_backlog backlog;
  backlog.sent(50'000, 990);
  const auto first = backlog.receipt_to_ask(1000);
  backlog.sent(30'000, 1001);
  CHECK(backlog.receipt_to_ask(1001) == 0); // too soon after the last one
  CHECK(backlog.state().unread_since_ms == 990);
  for (const auto wrong : {std::uint64_t{0}, std::uint64_t{1}, first + 1}) backlog.confirmed(wrong, 2000);
  CHECK(backlog.state().backlog_bytes == 50'000);
  backlog.confirmed(first, 6000);
  const auto second = backlog.receipt_to_ask(6000);
  CHECK(backlog.state().unread_since_ms == 1001);
  CHECK(backlog.state().bytes_per_s == 10'000);
  backlog.confirmed(second, 9000);
  CHECK(backlog.state().unread_since_ms == UINT64_MAX);
}

TEST_CASE("a few small messages need no receipt, and input shows progress only while there is a backlog") {
  link_backlog backlog;
  backlog.sent(300, 1000);
  CHECK(backlog.receipt_to_ask(1000) == 0);
  backlog.heard(false, 5000);
  CHECK(backlog.state().unread_since_ms == UINT64_MAX);
  backlog.sent(receipt_bytes_min, 5000);
  CHECK(backlog.receipt_to_ask(5000) != 0);
  backlog.heard(false, 5100);
  CHECK(backlog.state().progress_ms == 0);
  backlog.heard(false, 5000 + backlog_age_ms);
  CHECK(backlog.state().progress_ms == 5000 + backlog_age_ms);
}

TEST_CASE("the receiver of a slow frame reports it, and a report is progress only for a sender with a backlog") {
  link_backlog receiver, sender;
  CHECK_FALSE(receiver.frame_grew(1400, 1000));
  CHECK(receiver.frame_grew(1400, 1000 + slow_frame_ms));
  CHECK_FALSE(receiver.frame_grew(1, 9000)); // a trickle
  CHECK(receiver.state().progress_ms == 1000 + slow_frame_ms);
  receiver.frame_ended();
  CHECK_FALSE(receiver.frame_grew(1400, 9000));

  sender.confirmed(frame_report_receipt, 1000);
  CHECK(sender.state().progress_ms == 0);
  sender.sent(100'000, 1000);
  sender.confirmed(frame_report_receipt, 1300);
  CHECK(sender.state().progress_ms == 1300);
}

TEST_CASE("a peer that withholds receipts holds back timers and takes memory only within limits") {
  link_backlog backlog;
  std::size_t asked = 0;
  for (time_ms now = 1000; now < 50'000; now += receipt_gap_ms) {
    backlog.sent(5000, now);
    asked += backlog.receipt_to_ask(now) != 0 ? 1 : 0;
  }
  CHECK(asked == receipts_max);
  backlog.tick(1000 + receipt_overdue_ms + 4999);
  CHECK(backlog.state().unread_since_ms == 1000);
  backlog.tick(1000 + receipt_overdue_ms + 5000);
  CHECK(backlog.state().unread_since_ms == UINT64_MAX);
}

} // namespace link_backlog_test
