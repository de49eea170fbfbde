// The parcels that the dissemination brings to one node: which of them it takes, and which it forwards.
#include "hanse/protocols/topics/live_events.hpp"

#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

#include <set>

namespace live_events_test {

using namespace hanse;
using test::fake_identity;

namespace {

struct live_fixture {
  const identity topic = fake_identity(1), ann = fake_identity(2), neighbour = fake_identity(3);
  test::cheap_verifier verifier;
  std::set<identity> banned;
  live_events live{topic, verifier, [this](const identity& publisher) { return !banned.contains(publisher); }};
  live_effects out;

  topic_event event(std::uint64_t seq, event_mode mode = event_mode::unreliable, std::uint64_t epoch = 1) const {
    return {topic, {ann, epoch}, seq, mode, 1000, {}, {}, {}, shared_bytes{to_bytes("hello")}};
  }

  shared_bytes sealed(const topic_event& e) const {
    test::cheap_signer signer{ann, 1};
    return test::sealed_alone(signer, e).wire;
  }

  payload_verdict offer(const topic_event& e) { return live.offer(neighbour, sealed(e), out); }
};

} // namespace

TEST_CASE_FIXTURE(live_fixture, "live events: an unreliable event is delivered once, in any order") {
  for (const std::uint64_t seq : {3, 1, 2}) CHECK(offer(event(seq)) == payload_verdict::fresh);
  for (const std::uint64_t seq : {1, 2, 3}) CHECK(offer(event(seq)) == payload_verdict::duplicate);
  REQUIRE(out.size() == 3);
  CHECK(std::get<topic_event>(out.front()).seq == 3);
  CHECK(live.stats().duplicates == 3);
}

TEST_CASE_FIXTURE(live_fixture, "live events: an unreliable event is dropped once 64 later ones have overtaken it") {
  REQUIRE(offer(event(100)) == payload_verdict::fresh);
  CHECK(offer(event(37)) == payload_verdict::fresh);
  CHECK(offer(event(36)) == payload_verdict::duplicate);
  REQUIRE(offer(event(164)) == payload_verdict::fresh);
  CHECK(offer(event(100)) == payload_verdict::duplicate);
  CHECK(offer(event(101)) == payload_verdict::fresh);
}

TEST_CASE_FIXTURE(live_fixture, "live events: an event of a chain that was forgotten is not delivered again") {
  for (std::uint64_t epoch = 1; epoch <= 6; ++epoch)
    CHECK(offer(event(1, event_mode::unreliable, epoch)) == payload_verdict::fresh);
  for (std::uint64_t epoch = 1; epoch <= 6; ++epoch)
    CHECK(offer(event(1, event_mode::unreliable, epoch)) == payload_verdict::duplicate);
  CHECK(out.size() == 6);
}

TEST_CASE_FIXTURE(live_fixture,
                  "live events: a reliable event goes to the log, and is not forwarded once it is logged") {
  const auto first = event(1, event_mode::causal);
  CHECK(offer(first) == payload_verdict::fresh);
  live.note_logged({first.chain, 1});
  CHECK(offer(first) == payload_verdict::duplicate);
  CHECK((live.marks() == std::vector<chain_mark>{{first.chain, 1}}));
  REQUIRE(out.size() == 2); // the log looks for a fork in the second one
  const auto& parcel = std::get<topic_parcel>(out.front());
  CHECK(parcel.from == neighbour);
  CHECK((parcel.range == chain_range{first.chain, 1, 1}));
}

TEST_CASE_FIXTURE(live_fixture, "live events: a forged parcel is invalid, and does not hide the true one") {
  auto forged = sealed(event(1));
  auto other = event(1);
  SUBCASE("a changed body") {
    auto wire = std::string{as_text(forged.view())};
    wire.replace(wire.find("hello"), 5, "jello");
    forged = shared_bytes{to_bytes(wire)};
  }
  SUBCASE("an event of another topic") {
    other.topic = fake_identity(9);
    forged = sealed(other);
  }
  SUBCASE("an event in another publisher's name") {
    other.chain.publisher = neighbour;
    forged = sealed(other);
  }
  SUBCASE("no parcel") {
    forged = shared_bytes{to_bytes("noise")};
  }
  CHECK(live.offer(neighbour, forged, out) == payload_verdict::invalid);
  CHECK(out.empty());
  CHECK(live.stats().invalid == 1);
  CHECK(offer(event(1)) == payload_verdict::fresh);
}

TEST_CASE_FIXTURE(live_fixture, "live events: a publisher that may not publish costs no verification") {
  REQUIRE(live.add_publisher(std::make_shared<test::cheap_signer>(ann, 1), 1));
  SUBCASE("it lacks the permission") {
    banned.insert(ann);
  }
  SUBCASE("it has forked") {
    CHECK(live.note_fork(ann, {}));
    CHECK_FALSE(live.note_fork(ann, {}));
  }
  for (const auto mode : {event_mode::causal, event_mode::unreliable})
    CHECK(offer(event(1, mode)) == payload_verdict::unwanted);
  CHECK(out.empty());
  CHECK(verifier.verified == 0);
  CHECK(live.publish(ann, {}).code() == errc::permission_denied);
}

TEST_CASE_FIXTURE(live_fixture, "live events: a burst travels in one parcel, and its publisher's node has it once") {
  const auto signer = std::make_shared<test::cheap_signer>(ann, 1);
  CHECK(live.publish(ann, {}).code() == errc::not_found);
  REQUIRE(live.add_publisher(signer, 5));
  CHECK(live.add_publisher(signer, 5).code() == errc::already_exists);
  CHECK(live.publish(ann, shared_bytes{bytes(event_body_max + 1)}).code() == errc::too_long);
  for (int i = 0; i < 10; ++i) REQUIRE(live.publish(ann, shared_bytes{bytes(8)}));
  live.flush(1000, out);
  REQUIRE(out.size() == 11);
  const auto parcel = std::get<live_broadcast>(out.back()).parcel;
  out.clear();
  CHECK(live.offer(neighbour, parcel, out) == payload_verdict::duplicate);
  live_events receiver{topic, verifier, [](const identity&) { return true; }};
  CHECK(receiver.offer(ann, parcel, out) == payload_verdict::fresh);
  CHECK(out.size() == 10);
}

} // namespace live_events_test
