// The judges of domains and topics: each finds what it is for, and keeps quiet about histories that are right.
#include "hanse/lab/checks/domain_invariants.hpp"
#include "hanse/lab/checks/event_invariants.hpp"

#include <doctest/doctest.h>

namespace domain_invariants_test {

using namespace hanse;
using namespace hanse::sim;

namespace {

std::string verdict(const checker& c) {
  return c.verdict() ? std::string{to_string(c.verdict()->what)} : std::string{};
}

/// Three members that see each other, at the levels that they entered with.
struct trio {
  trio() {
    for (std::uint32_t n = 0; n < 3; ++n) members.entering(n);
    for (std::uint32_t n = 0; n < 3; ++n) domain_views.push_back({n, true, {{0, 1}, {1, 10}, {2, 10}}, {}, {}});
  }
  std::string end() {
    members.finish(domain_views);
    return verdict(judge);
  }
  void show(std::uint64_t key, std::uint64_t write) {
    for (auto& s : domain_views) s.put[key] = write;
  }

  checker judge{4};
  domain_checker members{judge, 4};
  std::vector<domain_view_at> domain_views;
};

/// Two publishers and two subscribers of one topic.
struct topic_trial {
  topic_trial() {
    for (std::uint32_t n = 0; n < 4; ++n) events.subscribed(n, 0), events.joined(n, 0);
  }
  std::uint64_t publish(std::uint32_t node, bool ordered = true) {
    const auto number = events.next();
    events.published(node, 0, ordered, number);
    if (ordered) got(node, number, node);
    return number;
  }
  void got(std::uint32_t node, std::uint64_t event, std::uint32_t from) {
    events.delivered(node, 0, event, from, event);
  }

  checker judge{4};
  event_checker events{judge, 4, 1};
};

} // namespace

TEST_CASE("subscribers need not get events that a publisher adds after its expulsion") {
  topic_trial t;
  t.events.removed(0);
  const auto late = t.publish(0);
  t.got(1, late, 0);
  const auto answer = t.publish(1);
  t.got(2, answer, 1); // node 2 knows of the expulsion
  CHECK_FALSE(t.judge.verdict());
}

TEST_CASE("members must agree on members, levels, values and state") {
  trio t;
  SUBCASE("no difference") {
    CHECK(t.end() == "");
  }
  SUBCASE("a member is missing in one view") {
    t.domain_views[2].members.erase(1);
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("a level differs") {
    t.domain_views[1].members[2] = 5;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("a value differs") {
    const auto a = t.members.put(0, 3, 0), b = t.members.put(1, 3, 0);
    t.show(3, a);
    t.domain_views[2].put[3] = b;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("only the hash of the state differs") {
    t.domain_views[2].state.bytes[0] = std::byte{1};
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("a node that should be a member is not") {
    t.domain_views[1].is_in = false;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("all members miss a node that should be one") {
    for (auto& s : t.domain_views) s.members.erase(2);
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("all members still see one that left") {
    t.members.leaving(2);
    t.domain_views[2].is_in = false;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("a member never asked to join") {
    for (auto& s : t.domain_views) s.members[3] = 10;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("a member is not a node of the run") {
    for (auto& s : t.domain_views) s.members[UINT32_MAX] = 10;
    CHECK(t.end() == "members_agree");
  }
  SUBCASE("an expelled node may be in or out, and see anything") {
    t.members.expelling(2);
    t.domain_views[2].members.clear();
    t.domain_views[0].members.erase(2);
    t.domain_views[1].members.erase(2);
    CHECK(t.end() == "");
  }
}

TEST_CASE("a durable write can be replaced only by a later or a concurrent one") {
  trio t;
  const auto first = t.members.put(0, 1, 0), second = t.members.put(1, 1, first), beside = t.members.put(2, 1, first);
  t.members.durable(first);
  t.members.durable(second);
  SUBCASE("the register shows the later write") {
    t.show(1, second);
    CHECK(t.end() == "");
  }
  SUBCASE("the register shows a concurrent write, which may not be durable") {
    t.show(1, beside);
    CHECK(t.end() == "");
  }
  SUBCASE("the register shows the earlier write") {
    t.show(1, first);
    CHECK(t.end() == "values_kept");
  }
  SUBCASE("the register shows nothing") {
    CHECK(t.end() == "values_kept");
  }
  SUBCASE("the register may show the earlier write if the author of the later one was expelled") {
    t.members.expelling(1);
    t.show(1, first);
    t.domain_views.pop_back();
    t.domain_views.erase(t.domain_views.begin() + 1);
    t.members.leaving(2);
    for (auto& s : t.domain_views) s.members = {{0, 1}};
    CHECK(t.end() == "");
  }
  SUBCASE("another register shows the write") {
    t.show(2, second);
    t.show(1, second);
    CHECK(t.end() == "values_kept");
  }
}

TEST_CASE("accusing an honest node is a violation, accusing a byzantine one is not") {
  checker judge{4};
  judge.exempt(3);
  judge.accused(0, 3);
  CHECK(verdict(judge) == "");
  judge.accused(0, 1);
  CHECK(verdict(judge) == "no_false_proof");
}

TEST_CASE("events in causal order violate nothing, and concurrent events may come in any order") {
  topic_trial t;
  const auto a = t.publish(0), b = t.publish(1);
  t.got(2, a, 0);
  t.got(2, b, 1);
  t.got(3, b, 1);
  t.got(3, a, 0);
  const auto c = t.publish(2);
  t.got(3, c, 2);
  CHECK(verdict(t.judge) == "");
}

TEST_CASE("an event that arrives before one that it depends on violates the event order") {
  topic_trial own;
  const auto a = own.publish(0), b = own.publish(0);
  own.got(1, b, 0);
  CHECK(verdict(own.judge) == "event_order");
  own.got(1, a, 0);

  topic_trial triangle;
  const auto first = triangle.publish(0);
  triangle.got(1, first, 0);
  const auto answer = triangle.publish(1);
  triangle.got(2, answer, 1);
  CHECK(verdict(triangle.judge) == "event_order");
}

TEST_CASE("a late subscriber may begin at any event, but must not get one after another that depends on it") {
  topic_trial t;
  const auto a = t.publish(0), b = t.publish(0);
  t.got(1, a, 0);
  t.got(1, b, 0);
  const auto answer = t.publish(1);
  t.events.ended(2);
  t.events.subscribed(2, 0);
  t.events.joined(2, 0);
  SUBCASE("it begins in the middle") {
    t.got(2, b, 0);
    t.got(2, answer, 1);
    CHECK(verdict(t.judge) == "");
  }
  SUBCASE("it gets an event too late") {
    t.got(2, answer, 1);
    CHECK(verdict(t.judge) == "");
    t.got(2, b, 0);
    CHECK(verdict(t.judge) == "event_order");
  }
  SUBCASE("it misses the first event after its subscription") {
    (void)t.publish(0);
    const auto d = t.publish(0);
    t.got(2, d, 0);
    CHECK(verdict(t.judge) == "event_order");
  }
}

TEST_CASE("events that are delivered twice, or were never published like this, are found") {
  topic_trial twice;
  const auto a = twice.publish(0);
  twice.got(1, a, 0);
  twice.got(1, a, 0);
  CHECK(verdict(twice.judge) == "event_once");

  topic_trial loose;
  const auto b = loose.publish(0, false);
  loose.got(1, b, 0);
  loose.got(1, b, 0);
  CHECK(verdict(loose.judge) == "event_once");

  topic_trial again; // in another life it is another subscription
  const auto c = again.publish(0);
  again.got(1, c, 0);
  again.events.ended(1);
  again.events.subscribed(1, 0);
  again.got(1, c, 0);
  CHECK(verdict(again.judge) == "");

  topic_trial forged;
  const auto d = forged.publish(0);
  forged.events.delivered(1, 0, d, 0, d + 1);
  CHECK(verdict(forged.judge) == "authentic");
}

TEST_CASE("a subscriber must get all events that some node still has and that it did not report as lost") {
  topic_trial t;
  const auto a = t.publish(0);
  SUBCASE("the publisher is up") {
    CHECK(t.events.missing(1) != "");
    t.got(1, a, 0);
    CHECK(t.events.missing(1) == "");
  }
  SUBCASE("the publisher crashed, but another node has the event") {
    t.got(1, a, 0);
    t.events.ended(0);
    CHECK(t.events.missing(1) == "");
    CHECK(t.events.missing(2) != "");
  }
  SUBCASE("the publisher crashed, and no other node has the event") {
    t.events.ended(0);
    CHECK(t.events.missing(2) == "");
  }
  SUBCASE("the subscriber reported the event as lost") {
    t.events.gap(2, 0, 0, 1);
    CHECK(t.events.missing(2) == "");
  }
  SUBCASE("the publisher is no longer a member") {
    t.events.removed(0);
    CHECK(t.events.missing(2) == "");
  }
  SUBCASE("the subscriber never joined") {
    t.events.subscribed(2, 0);
    CHECK(t.events.missing(2) != "");
  }
  CHECK(verdict(t.judge) == "");
}

} // namespace domain_invariants_test
