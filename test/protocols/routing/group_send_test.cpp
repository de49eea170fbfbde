// One message to several receivers: which members receive a copy, which one replaces which, and when the request is
// complete.
#include "protocols/samples.hpp"

#include "hanse/protocols/routing/group_send.hpp"

namespace group_send_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms start = 1'700'000'000'000;
constexpr time_ms ttl = 30'000;

identity numbered(std::uint64_t n) {
  std::array<std::byte, 32> data{};
  for (std::size_t i = 0; i < 8; ++i) data[i] = static_cast<std::byte>((n * 0x9e3779b97f4a7c15u) >> (8 * i));
  return identity::trusted(identity_kind::individual, data);
}

route member(std::uint64_t n, std::uint32_t weight = 1, bool connected = true) {
  route r;
  r.what = route::kind::remote;
  r.destination = numbered(n);
  r.next_hop = numbered(100 + n);
  r.connected = connected;
  r.weight = weight;
  return r;
}

route group_of(std::uint32_t threshold, std::vector<route> members, std::uint32_t weight = 1) {
  route r;
  r.what = route::kind::group;
  r.destination = numbered(1000);
  r.weight = weight;
  r.threshold = threshold;
  r.members = std::move(members);
  std::uint32_t least = UINT32_MAX, all = 0;
  for (auto& m : r.members) {
    least = std::min(least, m.weight);
    all += m.weight;
  }
  r.pattern = r.members.size() == 1 ? delivery::unicast
              : least >= threshold  ? delivery::anycast
              : all == threshold    ? delivery::multicast
                                    : delivery::quorumcast;
  return r;
}

/// Runs one machine and records its effects.
struct sending {
  explicit sending(const route& r, time_ms expires = start + ttl) : machine(r, expires) {
    machine.start(now, effects);
    take();
  }
  void answer(std::size_t m, std::string_view text = "yes") {
    machine.answered(m, shared_bytes{to_bytes(text)}, now, effects);
    take();
  }
  void fail(std::size_t m, errc code) {
    machine.failed(m, {code, "", static_cast<std::uint8_t>(code == errc::engine_error), ""}, now, effects);
    take();
  }
  /// Advances to the machine's own next timer.
  void sleep() {
    const auto due = machine.next_timer();
    REQUIRE(due);
    REQUIRE(*due > now);
    now = *due;
    machine.tick(now, effects);
    take();
  }
  void take() {
    for (auto& e : effects)
      if (auto* copy = std::get_if<group_copy>(&e)) {
        sent.push_back(copy->member);
      } else {
        REQUIRE_FALSE(end);
        end = std::get<group_done>(e);
        CHECK(machine.done());
        CHECK_FALSE(machine.next_timer());
      }
    effects.clear();
  }
  std::vector<std::size_t> copies() { return std::exchange(sent, {}); }
  errc fault() const { return end && end->fault ? end->fault->code : errc::none; }
  std::string body() const { return end ? std::string{as_text(end->body.view())} : ""; }

  time_ms now = start;
  group_send machine;
  group_effects effects;
  std::vector<std::size_t> sent;
  std::optional<group_done> end;
};

using list = std::vector<std::size_t>;

} // namespace

TEST_CASE("group send: unicast sends one copy and returns its answer") {
  sending s{group_of(1, {member(1)})};
  CHECK(s.copies() == list{0});
  s.answer(0);
  REQUIRE(s.end);
  CHECK(s.fault() == errc::none);
  CHECK(s.body() == "yes");
  CHECK(s.end->from == numbered(1));
}

TEST_CASE("group send: anycast asks the next member when one fails, and returns the first answer") {
  sending s{group_of(1, {member(1), member(2), member(3)})};
  CHECK(s.copies() == list{0});
  s.fail(0, errc::engine_down);
  CHECK(s.copies() == list{1});
  s.fail(1, errc::unsupported_protocol);
  CHECK(s.copies() == list{2});
  CHECK_FALSE(s.end);
  s.answer(2, "third");
  CHECK(s.body() == "third");
  s.answer(1, "too late"); // take() checks that there is only one end
  s.fail(2, errc::unreachable);
}

TEST_CASE("group send: anycast returns an error of the engine's own handler and asks no other member") {
  sending s{group_of(1, {member(1), member(2)})};
  s.copies();
  s.fail(0, errc::engine_error);
  CHECK(s.fault() == errc::engine_error);
  CHECK(s.end->from == numbered(1));
  CHECK(s.copies().empty());
}

TEST_CASE("group send: anycast returns the last error if all members fail") {
  sending s{group_of(1, {member(1), member(2)})};
  s.fail(0, errc::permission_denied);
  s.fail(1, errc::unsupported_protocol);
  CHECK(s.fault() == errc::unsupported_protocol);
}

TEST_CASE("group send: the refusal of a busy engine tells more than a member without the engine") {
  for (const auto& codes : {std::pair{errc::expired, errc::engine_down}, {errc::engine_down, errc::expired}}) {
    sending s{group_of(1, {member(1), member(2)})};
    s.fail(0, codes.first);
    s.fail(1, codes.second);
    CHECK(s.fault() == errc::expired);
  }
}

TEST_CASE("group send: a late member of an anycast keeps the only copy, also in nested groups") {
  for (const auto& first : {member(1), member(1, 1, false), group_of(1, {member(1), member(3)})}) {
    sending s{group_of(1, {first, member(2)})};
    CHECK(s.copies() == list{0});
    s.sleep();
    CHECK(s.machine.is_overdue(0));
    s.sleep();
    CHECK(s.now == start + ttl);
    CHECK(s.copies().empty());
    CHECK(s.fault() == errc::timed_out);
  }
}

TEST_CASE("group send: a hedge asks the next member that takes the call, and the first answer counts") {
  sending s{group_of(1, {member(1), member(2), member(3)})};
  s.copies();
  s.sleep();
  CHECK(s.now == start + ttl / 2);
  s.machine.hedge(0, s.now, s.effects);
  s.take();
  CHECK(s.copies() == list{1});
  s.fail(1, errc::engine_down);
  CHECK(s.copies() == list{2});
  s.answer(0, "slow");
  CHECK(s.body() == "slow");
}

TEST_CASE("group send: a copy that was taken back visits the members in turn, however often") {
  sending s{group_of(1, {member(1, 1, false), member(2, 1, false), member(3, 1, false)})};
  for (std::size_t turn = 0; turn < 4 * group_tries_max; ++turn) {
    CHECK(s.copies() == list{turn % 3});
    s.sleep();
    REQUIRE(s.machine.is_overdue(turn % 3));
    s.machine.move(turn % 3, s.machine.spares().at(0), s.now, s.effects);
    s.take();
  }
  CHECK_FALSE(s.end);
}

TEST_CASE("group send: a member of a quorum without a link has two seconds before another one is asked, too") {
  sending s{group_of(2, {member(1, 1, false), member(2), member(3)})};
  CHECK(s.copies() == list{0, 1});
  s.answer(1);
  s.sleep();
  CHECK(s.now == start + group_unlinked_timeout_ms);
  CHECK(s.copies() == list{2});
  s.answer(0);
  CHECK(s.body() == "yes");
}

TEST_CASE("group send: a member of a quorum with a link has half of the remaining time before another one is asked") {
  sending s{group_of(2, {member(1), member(2), member(3)})};
  s.copies();
  s.answer(1);
  s.sleep();
  CHECK(s.now == start + ttl / 2);
  CHECK(s.copies() == list{2});
  s.sleep();
  CHECK(s.now == start + ttl / 2 + ttl / 4);
  CHECK(s.copies().empty());
  s.sleep();
  CHECK(s.now == start + ttl);
  CHECK(s.fault() == errc::threshold_not_met);
}

TEST_CASE("group send: a member that lost its link before its copy left has two seconds, too") {
  sending s{group_of(1, {member(1), member(2)})};
  CHECK(s.copies() == list{0});
  s.machine.unlinked(0, s.now);
  s.machine.unlinked(1, s.now); // has no copy
  s.machine.unlinked(2, s.now); // does not exist
  s.sleep();
  CHECK(s.now == start + group_unlinked_timeout_ms);
  CHECK(s.machine.is_overdue(0));
}

TEST_CASE("group send: multicast asks all members and waits for all answers") {
  sending s{group_of(3, {member(1), member(2), member(3)})};
  CHECK(s.copies() == list{0, 1, 2});
  s.answer(1, "b");
  s.answer(1, "b again"); // counted once
  s.answer(0, "a");
  CHECK_FALSE(s.end);
  s.answer(2, "c");
  CHECK(s.fault() == errc::none);
  CHECK(s.body() == "b"); // the first answer
}

TEST_CASE("group send: multicast fails with threshold_not_met if a member refuses, and says why") {
  sending s{group_of(2, {member(1), member(2)})};
  s.answer(0);
  s.fail(1, errc::engine_error);
  CHECK(s.fault() == errc::threshold_not_met);
  CHECK(s.end->fault->detail.find("1 of 2") != std::string::npos);
  CHECK(s.end->fault->detail.find("engine_error") != std::string::npos);
}

TEST_CASE("group send: quorumcast asks as many members as it needs, and replaces those that fail or refuse") {
  sending s{group_of(2, {member(1), member(2), member(3), member(4)})};
  CHECK(s.copies() == list{0, 1});
  s.fail(0, errc::engine_error);
  CHECK(s.copies() == list{2});
  s.answer(1);
  CHECK_FALSE(s.end);
  s.fail(2, errc::unreachable);
  CHECK(s.copies() == list{3});
  s.answer(3);
  CHECK(s.fault() == errc::none);
}

TEST_CASE("group send: the answer of a member counts with its weight") {
  sending s{group_of(3, {member(1, 2), member(2, 1), member(3, 1)})};
  CHECK(s.copies() == list{0, 1});
  s.fail(1, errc::engine_down);
  CHECK(s.copies() == list{2});
  s.answer(2);
  CHECK_FALSE(s.end);
  s.answer(0);
  CHECK(s.fault() == errc::none);
  sending lost{group_of(3, {member(1, 2), member(2, 1), member(3, 1)})};
  lost.fail(0, errc::engine_down); // the others have only 2 of the required 3
  CHECK(lost.fault() == errc::threshold_not_met);
}

TEST_CASE("group send: a member that cannot be reached or replaced is tried three times") {
  sending s{group_of(1, {member(1)})};
  for (std::size_t i = 1; i < group_tries_max; ++i) {
    CHECK(s.copies() == list{0});
    s.fail(0, errc::wrong_recipient);
    CHECK_FALSE(s.end);
    const auto before = s.now;
    s.sleep();
    CHECK(s.now - before == group_retry_ms * i);
  }
  CHECK(s.copies() == list{0});
  s.fail(0, errc::wrong_recipient);
  CHECK(s.fault() == errc::engine_down);
  sending refused{group_of(1, {member(1)})};
  refused.fail(0, errc::unsupported_protocol); // such an error is final
  CHECK(refused.fault() == errc::unsupported_protocol);
}

TEST_CASE("group send: other members are asked before one is tried again") {
  sending s{group_of(1, {member(1), member(2)})};
  s.copies();
  s.fail(0, errc::link_closed);
  CHECK(s.copies() == list{1});
  s.fail(1, errc::engine_down);
  CHECK_FALSE(s.end);
  s.sleep();
  CHECK(s.copies() == list{0});
}

TEST_CASE("group send: a nested group has its own threshold, and its answer counts with its weight") {
  // 2 of {1 of (a, b), c, d}
  sending s{group_of(2, {group_of(1, {member(1), member(2)}), member(3), member(4)})};
  CHECK(s.copies() == list{0, 2});
  s.fail(0, errc::engine_down);
  CHECK(s.copies() == list{1}); // a replacement within the nested group
  s.fail(1, errc::engine_down);
  CHECK(s.copies() == list{3}); // a replacement outside of it
  s.answer(2);
  s.answer(3);
  CHECK(s.fault() == errc::none);
}

TEST_CASE("group send: if a nested group is late, another member is asked, too") {
  sending s{group_of(1, {group_of(2, {member(1), member(2)}), member(3)})};
  CHECK(s.copies() == list{0, 1});
  s.answer(0);
  s.sleep();
  CHECK(s.copies() == list{2});
  s.answer(1, "late");
  CHECK(s.body() == "yes"); // the first answer of the nested group, which was complete first
  CHECK(s.fault() == errc::none);
}

TEST_CASE("group send: any order of events leads to one end, with bounded copies and no timer in the past") {
  const auto seed = fresh_seed();
  CAPTURE(seed);
  seeded_random random{seed};
  for (int round = 0; round < 2000; ++round) {
    std::vector<route> members;
    std::uint32_t sum = 0;
    const auto count = 1 + random.below(6);
    for (std::uint64_t i = 0; i < count; ++i) {
      auto m = random.below(4) == 0
                   ? group_of(1 + static_cast<std::uint32_t>(random.below(2)), {member(10 + i), member(20 + i)})
                   : member(i, 1 + static_cast<std::uint32_t>(random.below(3)), random.below(2) == 0);
      sum += m.weight;
      members.push_back(std::move(m));
    }
    sending s{group_of(1 + static_cast<std::uint32_t>(random.below(sum)), std::move(members))};
    for (int step = 0; step < 400 && !s.end; ++step) {
      const auto m = random.below(s.machine.members() + 1);
      switch (random.below(4)) {
      case 0:
        s.answer(m);
        break;
      case 1:
        s.fail(m, random.below(2) ? errc::unreachable : errc::engine_error);
        break;
      default:
        if (const auto due = s.machine.next_timer()) {
          s.now = std::max(s.now, *due);
          s.machine.tick(s.now, s.effects);
          s.take();
          CHECK((!s.machine.next_timer() || *s.machine.next_timer() > s.now));
        }
      }
    }
    CHECK(s.end);
    std::map<std::size_t, std::size_t> tries;
    for (const auto m : s.sent) CHECK(++tries[m] <= group_tries_max);
  }
}

TEST_CASE("group send: answers of members without a copy are ignored, and so are errors after an answer") {
  sending s{group_of(2, {member(1), member(2), member(3)})};
  s.answer(2);
  s.answer(99);
  s.answer(0);
  CHECK_FALSE(s.end);
  s.fail(0, errc::engine_down);
  s.answer(1);
  CHECK(s.fault() == errc::none);
}

TEST_CASE("group send: while a nested group waits for its next try, another member is asked") {
  sending s{group_of(1, {group_of(2, {member(1), member(2)}), member(3)})};
  CHECK(s.copies() == list{0, 1});
  s.fail(0, errc::unreachable);
  CHECK(s.copies() == list{2});
}

TEST_CASE("group send: a member's own error is returned rather than a timeout") {
  sending s{group_of(1, {member(1), member(2)})};
  s.fail(0, errc::unsupported_protocol);
  s.fail(1, errc::expired);
  CHECK(s.fault() == errc::unsupported_protocol);
}

} // namespace group_send_test
