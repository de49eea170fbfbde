// The causal multicast machine alone: order, checks for duplicates before signatures, forks, permissions, limits, late
// joining. test/sim/multicast_sim_test.cpp runs it with loss.
#include "hanse/protocols/topics/causal_multicast.hpp"
#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <set>

namespace causal_multicast_test {

using namespace hanse;
using namespace hanse::test;

namespace {

const identity topic = fake_identity(1);
identity node(int n) {
  return fake_identity(100 + static_cast<std::uint64_t>(n));
}
identity publisher(int n) {
  return fake_identity(200 + static_cast<std::uint64_t>(n));
}

/// A node that has joined. It receives nothing but what the test gives to it.
struct peer {
  explicit peer(int n, multicast_config config = {}) : multicast(topic, node(n), verifier, random, config) {
    std::vector<identity> others;
    for (int i = 0; i < 6; ++i)
      if (i != n) others.push_back(node(i));
    multicast.peers_changed(others, {}, now);
    multicast.resume({}, now, out);
    out.clear();
  }
  void publishes(int p, std::uint64_t epoch = 1) {
    REQUIRE(multicast.add_publisher(std::make_shared<cheap_signer>(publisher(p), epoch), epoch));
  }
  /// Publishes `events` together and returns their parcel.
  shared_bytes publish(int p, int events = 1, event_mode mode = event_mode::causal) {
    for (int i = 0; i < events; ++i)
      REQUIRE(multicast.publish(publisher(p), shared_bytes{to_bytes("event")}, mode, now));
    multicast.flush(now, out);
    for (const auto& e : std::exchange(out, {}))
      if (const auto* b = std::get_if<multicast_broadcast>(&e)) return b->parcel;
    return {};
  }
  payload_verdict offer(const shared_bytes& parcel, int from = 5) {
    return multicast.offer(node(from), parcel, now, out);
  }
  /// Publisher and seq of the events that were delivered since the last call.
  std::vector<std::pair<identity, std::uint64_t>> delivered() {
    std::vector<std::pair<identity, std::uint64_t>> events;
    for (const auto& e : out)
      if (const auto* d = std::get_if<multicast_deliver>(&e))
        events.emplace_back(d->event.chain.publisher, d->event.seq);
    std::erase_if(out, [](const auto& e) { return std::holds_alternative<multicast_deliver>(e); });
    return events;
  }
  template <class T>
  std::vector<T> take() {
    std::vector<T> found;
    for (const auto& e : out)
      if (const auto* t = std::get_if<T>(&e)) found.push_back(*t);
    std::erase_if(out, [](const auto& e) { return std::holds_alternative<T>(e); });
    return found;
  }
  void advance(time_ms by) {
    now += by;
    multicast.tick(now, out);
  }

  cheap_verifier verifier;
  seeded_random random{7};
  time_ms now = 1000;
  multicast_effects out;
  causal_multicast multicast;
};

using order = std::vector<std::pair<identity, std::uint64_t>>;

shared_bytes alone(const shared_bytes& parcel, std::size_t index) {
  return shared_bytes{parcel_alone(*read_parcel(parcel), index)};
}

/// Lets `ms` pass at node 0. Node 1 answers its wants from the store of `source`, and all other nodes lack everything.
void repair(peer& asker, peer& source, time_ms ms) {
  peer empty{1};
  for (const auto end = asker.now + ms; asker.now < end;) {
    asker.advance(100);
    for (const auto& m : asker.take<peer_message>()) {
      if (!std::holds_alternative<multicast_want>(*decode_multicast_control(m.body))) continue;
      auto& asked = m.to == node(1) ? source : empty;
      REQUIRE(asked.multicast.receive(node(0), m.body, asker.now, asked.out));
      for (const auto& answer : asked.take<peer_message>())
        REQUIRE(asker.multicast.receive(m.to, answer.body, asker.now, asker.out));
    }
  }
}

} // namespace

TEST_CASE("causal multicast: a burst of events travels with one signature and arrives in order") {
  peer a{0}, b{1};
  a.publishes(0);
  const auto parcel = a.publish(0, 100);
  CHECK(a.multicast.stats().delivered == 100);
  CHECK(b.offer(parcel) == payload_verdict::fresh);
  CHECK(b.verifier.verified == 1);
  CHECK(b.delivered().size() == 100);
}

TEST_CASE("causal multicast: a known event is a duplicate, and its signature is not checked") {
  peer a{0}, b{1};
  a.publishes(0);
  const auto parcel = a.publish(0, 3);
  b.offer(parcel);
  CHECK(b.offer(parcel) == payload_verdict::duplicate);
  CHECK(b.offer(alone(parcel, 1)) == payload_verdict::duplicate);
  CHECK(b.verifier.verified == 1);
  CHECK(b.delivered().size() == 3);
}

TEST_CASE("causal multicast: events wait for earlier events of their publisher and for their dependencies") {
  peer a{0}, b{1}, c{2};
  a.publishes(0);
  b.publishes(1);
  const auto first = a.publish(0, 3);
  b.offer(first);
  const auto answer = b.publish(1); // depends on all three events
  CHECK(c.offer(answer) == payload_verdict::fresh);
  CHECK(c.offer(alone(first, 2)) == payload_verdict::fresh);
  CHECK(c.offer(alone(first, 1)) == payload_verdict::fresh);
  CHECK(c.delivered().empty());
  CHECK(c.offer(alone(first, 0)) == payload_verdict::fresh);
  CHECK(c.delivered() == order{{publisher(0), 1}, {publisher(0), 2}, {publisher(0), 3}, {publisher(1), 1}});
}

TEST_CASE("causal multicast: a missing dependency is requested from the sender of the event that needs it") {
  peer a{0}, b{1}, c{2};
  a.publishes(0);
  b.publishes(1);
  b.offer(a.publish(0, 2));
  b.delivered();
  c.offer(b.publish(1), 1);
  c.advance(50);
  const auto messages = c.take<peer_message>();
  REQUIRE(messages.size() == 1);
  CHECK(messages[0].to == node(1));
  b.out.clear();
  CHECK(b.multicast.receive(node(2), messages[0].body, b.now, b.out));
  const auto answers = b.take<peer_message>();
  REQUIRE(answers.size() == 1);
  CHECK(c.multicast.receive(node(1), answers[0].body, c.now, c.out));
  CHECK(c.delivered() == order{{publisher(0), 1}, {publisher(0), 2}, {publisher(1), 1}});
  CHECK(c.multicast.stats().repaired == 2);
}

TEST_CASE("causal multicast: if an event has too many dependencies, join events carry the others") {
  peer a{0}, b{1};
  a.publishes(50);
  std::vector<shared_bytes> parcels;
  for (int i = 0; i < 40; ++i) {
    peer p{2};
    p.publishes(i);
    parcels.push_back(p.publish(i));
    a.offer(parcels.back());
  }
  a.out.clear();
  REQUIRE(a.multicast.publish(publisher(50), shared_bytes{to_bytes("x")}, event_mode::causal, a.now));
  a.multicast.flush(a.now, a.out);
  const auto sent = a.take<multicast_broadcast>();
  CHECK(sent.size() == 3); // the event has room for some dependencies; two join events before it take 15 each
  for (const auto& s : sent) b.offer(s.parcel);
  CHECK(b.delivered().empty());
  for (const auto& p : parcels) b.offer(p);
  const auto events = b.delivered();
  REQUIRE(events.size() == 41);
  CHECK(events.back().first == publisher(50));
}

TEST_CASE("causal multicast: altered and unauthorised events get different verdicts, and are not delivered") {
  peer a{0}, b{1};
  a.publishes(0);
  const auto parcel = a.publish(0, 2);
  auto data = to_bytes(parcel.view());
  data[60] ^= std::byte{1}; // in the signature
  CHECK(b.offer(shared_bytes{data}) == payload_verdict::invalid);
  b.multicast.authorise([](const identity& p) { return p != publisher(0); });
  CHECK(b.offer(parcel) == payload_verdict::unwanted);
  CHECK(b.multicast.stats().unauthorised == 1);
  CHECK(b.verifier.verified == 1); // only the altered parcel
  CHECK(b.delivered().empty());
  a.multicast.authorise([](const identity&) { return false; });
  CHECK(a.multicast.publish(publisher(0), {}, event_mode::causal, 0).code() == errc::permission_denied);
}

TEST_CASE("causal multicast: an event waits for a dependency whose publisher is not yet known to be authorised") {
  peer a{0}, b{1}, c{2};
  a.publishes(0);
  b.publishes(1);
  const auto first = a.publish(0);
  b.offer(first);
  const auto answer = b.publish(1);
  bool is_known = false;
  c.multicast.authorise([&](const identity& p) { return is_known || p != publisher(0); });
  CHECK(c.offer(first) == payload_verdict::unwanted);
  CHECK(c.offer(answer) == payload_verdict::fresh);
  c.advance(1000);
  CHECK(c.delivered().empty());
  is_known = true;
  REQUIRE(c.multicast.next_timer());
  c.advance(1000); // the node checks the permission again and requests the missing event
  CHECK(c.offer(first) == payload_verdict::fresh);
  CHECK(c.delivered() == order{{publisher(0), 1}, {publisher(1), 1}});
  CHECK(c.take<multicast_gap>().empty());
}

TEST_CASE("causal multicast: events wait only once for an unknown publisher, whose earlier events are then skipped") {
  peer a{0}, b{1}, c{2};
  a.publishes(0);
  b.publishes(1);
  const auto first = a.publish(0);
  b.offer(first);
  const auto answer = b.publish(1);
  bool is_known = false;
  c.multicast.authorise([&](const identity& p) { return is_known || p != publisher(0); });
  c.offer(answer);
  c.advance(9999);
  CHECK(c.delivered().empty());
  c.advance(1);
  CHECK(c.delivered() == order{{publisher(1), 1}});
  const auto second = a.publish(0), third = a.publish(0);
  b.offer(second);
  c.offer(b.publish(1)); // the node does not wait for publisher 0 again
  CHECK(c.delivered() == order{{publisher(1), 2}});
  is_known = true;
  c.offer(first);
  c.offer(second);
  CHECK(c.delivered().empty());
  c.offer(third);
  CHECK(c.delivered() == order{{publisher(0), 3}});
  const auto gaps = c.take<multicast_gap>();
  REQUIRE(gaps.size() == 2); // each was reported when it was skipped
  for (const auto seq : {1u, 2u}) {
    CHECK(gaps[seq - 1].lost.first == seq);
    CHECK(gaps[seq - 1].lost.last == seq);
  }
}

TEST_CASE("causal multicast: a newcomer skips old events, also of publishers that it does not know yet") {
  peer a{0}, c{2};
  a.publishes(0);
  const auto first = a.publish(0), second = a.publish(0);
  bool is_known = false;
  causal_multicast late{topic, node(3), c.verifier, c.random};
  late.authorise([&](const identity& p) { return is_known || p != publisher(0); });
  late.peers_changed({node(1)}, {}, c.now);
  late.start(0, c.now);
  const multicast_control welcome = multicast_welcome{true, {{{publisher(0), 1}, 1}}, {}};
  CHECK(late.receive(node(1), encode(welcome), c.now, c.out));
  CHECK(c.take<multicast_joined>().size() == 1);
  is_known = true;
  CHECK(late.offer(node(1), first, c.now, c.out) == payload_verdict::duplicate);
  CHECK(late.offer(node(1), second, c.now, c.out) == payload_verdict::fresh);
  CHECK(c.delivered() == order{{publisher(0), 2}});
}

TEST_CASE("causal multicast: a newcomer's history ends at an event that it refuses, as others may depend on it") {
  peer a{0}, b{1}, c{2}, late{3};
  a.publishes(0);
  b.publishes(1);
  c.publishes(2);
  const auto first = a.publish(0);
  b.offer(first);
  const auto second = b.publish(1);
  c.offer(first);
  c.offer(second);
  const auto third = c.publish(2); // depends on `first` only through `second`
  causal_multicast joiner{topic, node(4), late.verifier, late.random};
  joiner.authorise([](const identity& p) { return p != publisher(1); });
  joiner.peers_changed({node(1)}, {}, late.now);
  joiner.start(10, late.now);
  multicast_welcome welcome{true, {}, {third, second, first}};
  for (int p = 0; p < 3; ++p) welcome.marks.push_back({{publisher(p), 1}, 1});
  std::ranges::sort(welcome.marks);
  CHECK(joiner.receive(node(1), encode(multicast_control{welcome}), late.now, late.out));
  CHECK(late.delivered() == order{{publisher(2), 1}});
}

TEST_CASE("causal multicast: the history comes before events that depend on it through others") {
  for (const int first : {0, 1}) {
    const int second = 1 - first;
    peer a{0}, b{1}, late{5};
    a.publishes(first);
    b.publishes(second);
    const auto cause = a.publish(first);
    b.offer(cause);
    const auto between = b.publish(second);
    const auto effect = b.publish(second); // depends on `cause` through the event before it
    causal_multicast joiner{topic, node(4), late.verifier, late.random};
    joiner.peers_changed({node(1), node(2), node(3)}, {}, late.now);
    joiner.start(10, late.now);
    joiner.offer(node(1), effect, late.now, late.out);
    multicast_welcome welcome{true, {{{publisher(first), 1}, 1}}, {cause}}; // of a member that lacks the event between
    CHECK(joiner.receive(node(1), encode(multicast_control{welcome}), late.now, late.out));
    welcome.parcels.clear();
    welcome.marks.push_back({{publisher(second), 1}, 1});
    std::ranges::sort(welcome.marks);
    for (const int other : {2, 3})
      CHECK(joiner.receive(node(other), encode(multicast_control{welcome}), late.now, late.out));
    CHECK(late.delivered() == order{{publisher(first), 1}});
    joiner.offer(node(2), between, late.now, late.out); // nothing after the history is skipped
    CHECK(late.delivered() == order{{publisher(second), 1}, {publisher(second), 2}});
  }
}

TEST_CASE("causal multicast: if a publisher forks its chain, other nodes get the proof and ignore its events") {
  peer a{0}, a2{0}, b{1}, c{2};
  a.publishes(0);
  a2.publishes(0);
  a2.now += 5; // gives the event another content
  const auto one = a.publish(0, 2), other = a2.publish(0, 1);
  b.multicast.peers_changed({node(0), node(2)}, {node(2)}, b.now);
  c.multicast.peers_changed({node(0), node(1)}, {node(1)}, c.now);
  b.offer(one);
  CHECK(b.delivered().size() == 2);
  CHECK(b.offer(other) == payload_verdict::unwanted);
  const auto forks = b.take<multicast_forked>();
  REQUIRE(forks.size() == 1);
  CHECK(decode_fork_proof(encode(forks[0].proof), c.verifier));
  CHECK(b.offer(a.publish(0)) == payload_verdict::unwanted);
  CHECK(b.delivered().empty());
  const auto notices = b.take<peer_message>();
  REQUIRE(notices.size() == 1);
  CHECK(c.multicast.receive(node(1), notices[0].body, c.now, c.out));
  CHECK(c.take<multicast_forked>().size() == 1);
  CHECK(c.offer(one) == payload_verdict::unwanted);
}

TEST_CASE("causal multicast: an event waits for what its publisher had delivered, even if a fork lies between them") {
  peer a{0}, forker{1}, twin{1}, b{2}, c{3};
  a.publishes(0);
  forker.publishes(1);
  twin.publishes(1);
  b.publishes(2);
  const auto question = a.publish(0);
  forker.offer(question);
  const auto one = forker.publish(1), other = twin.publish(1);
  b.offer(question);
  b.offer(one);
  const auto answer = b.publish(2); // names the forked event as its only dependency
  c.offer(other);
  CHECK(c.offer(one) == payload_verdict::unwanted); // c knows of the fork
  c.delivered();
  c.offer(answer);
  CHECK(c.delivered().empty());
  c.offer(question);
  CHECK(c.delivered() == order{{publisher(0), 1}, {publisher(2), 1}});
}

TEST_CASE("causal multicast: a lost fork proof is sent again, but only to nodes that still list the publisher") {
  peer a{0}, a2{0}, b{1}, c{2};
  a.publishes(0);
  a2.publishes(0);
  a2.now += 5; // gives the event another content
  const auto one = a.publish(0), other = a2.publish(0);
  for (auto* p : {&b, &c}) p->multicast.peers_changed({node(p == &b ? 2 : 1)}, {}, p->now);
  b.offer(one);
  b.offer(other);
  CHECK(b.take<multicast_forked>().size() == 1);
  CHECK(b.take<peer_message>().empty()); // there are no neighbours
  c.offer(one);
  c.advance(multicast_config{}.digest_ms);
  const auto digests = c.take<peer_message>();
  REQUIRE(digests.size() == 1);
  REQUIRE(b.multicast.receive(node(2), digests[0].body, b.now, b.out));
  const auto notices = b.take<peer_message>();
  REQUIRE(notices.size() == 1);
  REQUIRE(c.multicast.receive(node(1), notices[0].body, c.now, c.out));
  CHECK(c.take<multicast_forked>().size() == 1);
  for (auto* p : {&b, &c}) { // neither expects events of that publisher any more
    for (int i = 0; i < 30; ++i) p->advance(1000);
    CHECK(p->take<peer_message>().empty());
  }
}

TEST_CASE("causal multicast: an event that continues another branch proves a fork, and nothing waits for it") {
  peer a{0}, a2{0}, b{1}, c{2};
  a.publishes(0);
  a2.publishes(0);
  c.publishes(2);
  a2.now += 5; // gives the event another content
  const auto one = a.publish(0, 1), other = a2.publish(0, 2);
  c.offer(other);
  b.offer(one);
  b.offer(c.publish(2));
  CHECK(b.delivered() == order{{publisher(0), 1}});
  b.offer(alone(other, 1), 3);
  CHECK(b.delivered() == order{{publisher(2), 1}});
  const auto forks = b.take<multicast_forked>();
  REQUIRE(forks.size() == 1);
  CHECK(decode_fork_proof(encode(forks[0].proof), c.verifier));
}

TEST_CASE("causal multicast: unreliable events are delivered once, in any order, and not requested if lost") {
  peer a{0}, b{1};
  a.publishes(0);
  const auto one = a.publish(0, 1, event_mode::unreliable), two = a.publish(0, 1, event_mode::unreliable);
  CHECK(b.offer(two) == payload_verdict::fresh);
  CHECK(b.offer(one) == payload_verdict::fresh);
  CHECK(b.offer(one) == payload_verdict::duplicate);
  CHECK(b.delivered() == order{{publisher(0), 2}, {publisher(0), 1}});
  b.advance(100);
  CHECK(b.take<peer_message>().empty());
}

TEST_CASE("causal multicast: a publisher gets only its share of the places for events that wait") {
  multicast_config config;
  config.pending_max = 20;
  peer a{0}, b{1, config}, c{2};
  a.publishes(0);
  const auto parcel = a.publish(0, 100);
  for (std::size_t i = 1; i < 100; ++i) b.offer(alone(parcel, i));
  CHECK(b.multicast.stats().pending == 10);
  CHECK(b.multicast.stats().dropped == 89);
  c.publishes(2);
  const auto others = c.publish(2, 2);
  b.offer(alone(others, 1));
  b.offer(alone(others, 0));
  CHECK(b.delivered().size() == 2);
  b.offer(alone(parcel, 0));
  CHECK(b.delivered().size() == 11); // the remaining events are known to exist, so they are requested
  b.advance(50);
  CHECK(b.take<peer_message>().size() == 1);
}

TEST_CASE("causal multicast: events wait for a limited number of unknown publishers") {
  multicast_config config;
  config.rumours_max = 2;
  peer c{0, config};
  const std::set members{publisher(11), publisher(12), publisher(13)};
  c.multicast.authorise([&](const identity& p) { return members.contains(p); });
  for (int i = 1; i <= 3; ++i) {
    peer stranger{1}, member{2};
    stranger.publishes(i);
    member.publishes(10 + i);
    member.offer(stranger.publish(i));
    c.offer(member.publish(10 + i));
  }
  CHECK(c.delivered() == order{{publisher(13), 1}});
}

TEST_CASE("causal multicast: a peer gets no more answers than its quota allows") {
  multicast_config config;
  config.answer_bytes_per_second = 100'000;
  peer a{0, config};
  a.publishes(0);
  for (int i = 0; i < 100; ++i) a.publish(0, 1);
  const multicast_control want = multicast_want{{{{publisher(0), 1}, 1, 100}}};
  std::size_t bytes = 0;
  for (int i = 0; i < 100; ++i) CHECK(a.multicast.receive(node(1), encode(want), a.now, a.out));
  for (const auto& m : a.take<peer_message>()) bytes += m.body.size();
  CHECK(bytes > 0);
  CHECK(bytes < 100'000);
  CHECK(a.multicast.stats().refused > 90);
  CHECK(a.multicast.receive(fake_identity(9999), encode(want), a.now, a.out).code() == errc::permission_denied);
}

TEST_CASE("causal multicast: a gap is skipped only if other nodes say that they lack the events, too") {
  peer a{0}, b{1};
  a.publishes(0);
  const auto parcel = a.publish(0, 3);
  b.offer(alone(parcel, 2), 3);
  for (int i = 0; i < 400; ++i) b.advance(100); // nobody answers, as in a partition
  CHECK(b.take<multicast_gap>().empty());
  const auto deny = [&](int from) {
    multicast_events answer;
    answer.missing = {{{publisher(0), 1}, 1, 2}};
    CHECK(b.multicast.receive(node(from), encode(multicast_control{answer}), b.now, b.out));
  };
  deny(2), deny(3), deny(4);
  for (int i = 0; i < 30; ++i) b.advance(100);
  const auto gaps = b.take<multicast_gap>();
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].lost == chain_range{{publisher(0), 1}, 1, 2});
  CHECK(b.delivered() == order{{publisher(0), 3}});
}

TEST_CASE("causal multicast: a lost event is given up even if there is no room for the event that waits for it") {
  multicast_config tight, forgetful;
  tight.pending_bytes_max = 1; // the first event that waits takes all the room
  forgetful.store_events_max = 2;
  peer late{0, tight}, source{1, forgetful};
  for (const int p : {0, 1, 2}) source.publishes(p);
  int middle = 0;
  SUBCASE("that event follows the lost one in its chain") {}
  SUBCASE("that event depends on the lost one") {
    middle = 1;
  }
  source.publish(0); // the store drops it
  const auto waiting = source.publish(middle);
  late.offer(source.publish(2), 1);
  late.offer(waiting, 1);
  REQUIRE(late.multicast.stats().dropped == 1);
  repair(late, source, 2 * tight.give_up_ms);
  const auto gaps = late.take<multicast_gap>();
  REQUIRE(gaps.size() == 1);
  CHECK(gaps[0].lost == chain_range{{publisher(0), 1}, 1, 1});
  CHECK(late.delivered() == order{{publisher(middle), middle == 0 ? 2 : 1}, {publisher(2), 1}});
}

TEST_CASE("causal multicast: an event that found no room becomes a gap if no node has it any more") {
  multicast_config tight;
  tight.pending_bytes_max = 1;
  peer late{0, tight}, empty{1}, a{2};
  a.publishes(0);
  a.publishes(1);
  const auto lost = a.publish(0, 2);
  late.offer(a.publish(1));
  late.offer(alone(lost, 1));
  repair(late, empty, 3 * tight.give_up_ms);
  const auto gaps = late.take<multicast_gap>();
  REQUIRE(gaps.size() == 2);
  CHECK(gaps[0].lost == chain_range{{publisher(0), 1}, 1, 1});
  CHECK(gaps[1].lost == chain_range{{publisher(0), 1}, 2, 2});
  CHECK(late.delivered() == order{{publisher(1), 1}});
}

TEST_CASE("causal multicast: an event stops waiting for a publisher that was expelled") {
  peer a{0}, b{1}, c{2};
  a.publishes(0);
  b.publishes(1);
  b.offer(a.publish(0));
  bool is_expelled = false;
  c.multicast.authorise([&](const identity& p) { return !is_expelled || p != publisher(0); });
  c.offer(b.publish(1));
  c.advance(100);
  CHECK(c.delivered().empty());
  is_expelled = true;
  for (int i = 0; i < 20; ++i) c.advance(1000);
  CHECK(c.take<multicast_gap>().size() == 1);
  CHECK(c.delivered() == order{{publisher(1), 1}});
}

TEST_CASE("causal multicast: events of an expelled publisher that wait for others are dropped") {
  peer a{0}, b{1};
  a.publishes(0);
  bool is_expelled = false;
  b.multicast.authorise([&](const identity&) { return !is_expelled; });
  b.offer(alone(a.publish(0, 2), 1));
  CHECK(b.multicast.stats().pending == 1);
  is_expelled = true;
  b.advance(100);
  CHECK(b.multicast.stats().pending == 0);
}

TEST_CASE("causal multicast: an invented dependency on a far later event does not block a publisher") {
  peer a{0}, b{1};
  a.publishes(0);
  b.offer(a.publish(0));
  CHECK(b.delivered().size() == 1);
  cheap_signer liar{publisher(1), 1};
  topic_event lie;
  lie.topic = topic;
  lie.chain = {publisher(1), 1};
  lie.seq = 1;
  lie.deps = {{{publisher(0), 1}, 1'000'000, event_id({})}};
  const auto wire = encode(lie);
  const byte_view view{wire};
  const auto id = event_id(wire);
  CHECK(b.offer(seal_parcel(liar, {&view, 1}, {&id, 1}).wire) == payload_verdict::fresh);
  for (time_ms ms = 0; ms <= multicast_config{}.give_up_max_ms; ms += 1000) b.advance(1000);
  CHECK(b.delivered() == order{{publisher(1), 1}}); // no node has the dependency
  CHECK(b.take<multicast_gap>().size() == 1);
  b.offer(a.publish(0));
  CHECK(b.delivered() == order{{publisher(0), 2}});

  // Another node gets the lie only after the publisher has given up, and has published an event that depends on it.
  peer source{2}, late{3};
  source.publishes(0);
  SUBCASE("the lie names a far later event") {}
  SUBCASE("the lie names this very event") {
    lie.deps[0].seq = 1;
  }
  const auto other_wire = encode(lie);
  const auto parcel = seal_parcel(liar, std::array{byte_view{other_wire}}, std::array{event_id(other_wire)}).wire;
  for (auto* p : {&source, &late}) {
    if (p == &late) late.offer(source.publish(0));
    p->offer(parcel);
    for (time_ms ms = 0; ms <= multicast_config{}.give_up_max_ms; ms += 1000) p->advance(1000);
  }
  CHECK(late.delivered() == order{{publisher(1), 1}, {publisher(0), 1}});
}

TEST_CASE("causal multicast: the events of a busy publisher refute an invented dependency on it") {
  for (const auto seq : {wire_number_max, std::uint64_t{1'000'000}}) {
    peer a{0}, b{1};
    a.publishes(0);
    b.offer(a.publish(0));
    cheap_signer liar{publisher(1), 1};
    const auto wire = encode(
        topic_event{topic, {publisher(1), 1}, 1, event_mode::causal, 0, {}, {{{publisher(0), 1}, seq, {}}}, {}, {}});
    const byte_view view{wire};
    const auto id = event_id(wire);
    b.offer(seal_parcel(liar, {&view, 1}, {&id, 1}).wire);
    CHECK(b.multicast.stats().pending == (seq == wire_number_max ? 0 : 1));
    a.now = b.now += clock_skew_max_ms;
    b.offer(a.publish(0));
    CHECK(b.multicast.stats().pending == 0);
  }
}

TEST_CASE("causal multicast: a member that lies to a newcomer about a publisher cannot suppress its events") {
  peer a{0}, late{5};
  a.publishes(0);
  const auto first = a.publish(0), second = a.publish(0);
  causal_multicast joiner{topic, node(4), late.verifier, late.random};
  joiner.peers_changed({node(1), node(2), node(3)}, {}, late.now);
  joiner.start(0, late.now);
  joiner.tick(late.now, late.out);
  CHECK(late.take<peer_message>().size() == 3);
  const auto answers = [&](int from, std::uint64_t seq) {
    const multicast_control welcome = multicast_welcome{true, {{{publisher(0), 1}, seq}}, {}};
    CHECK(joiner.receive(node(from), encode(welcome), late.now, late.out));
  };
  answers(1, wire_number_max);
  answers(2, 1);
  CHECK(late.take<multicast_joined>().empty());
  answers(3, 1);
  CHECK(late.take<multicast_joined>().size() == 1);
  CHECK(joiner.marks() == std::vector<chain_mark>{{{publisher(0), 1}, 1}});
  CHECK(joiner.offer(node(1), second, late.now, late.out) == payload_verdict::fresh);
  CHECK(late.delivered() == order{{publisher(0), 2}});
}

TEST_CASE("causal multicast: if only a liar answers a newcomer, the publisher's next event refutes the marks") {
  peer a{0}, late{5};
  a.publishes(0);
  std::vector<chain_mark> marks{{{publisher(0), 1}, 1000}};
  order heard{{publisher(0), 1}};
  SUBCASE("a mark that no publisher can reach is refuted at once") {
    marks[0].seq = wire_number_max;
  }
  SUBCASE("a plausible mark holds while the publisher's clock may be ahead") {
    heard.clear();
  }
  SUBCASE("a plausible mark is refuted after that") {
    a.now += clock_skew_max_ms;
  }
  SUBCASE("invented later epochs are refuted, too") {
    a.now += clock_skew_max_ms;
    for (std::uint64_t epoch = 2; epoch < 8; ++epoch) marks.push_back({{publisher(0), epoch}, 1});
  }
  causal_multicast joiner{topic, node(4), late.verifier, late.random};
  joiner.peers_changed({node(1)}, {}, late.now);
  joiner.start(0, late.now);
  CHECK(joiner.receive(node(1), encode(multicast_control{multicast_welcome{true, marks, {}}}), late.now, late.out));
  REQUIRE(joiner.joined());
  const auto parcel = a.publish(0);
  for (int copy = 0; copy < 2; ++copy) joiner.offer(node(1), parcel, a.now, late.out);
  CHECK(late.delivered() == heard);
}

TEST_CASE("causal multicast: a newcomer believes no marks of its own publishers") {
  for (const bool is_added_first : {true, false}) {
    peer late{5};
    late.multicast = causal_multicast{topic, node(5), late.verifier, late.random};
    if (is_added_first) late.publishes(0);
    std::vector<chain_mark> marks;
    for (std::uint64_t epoch = 1; epoch < 8; ++epoch) marks.push_back({{publisher(0), epoch}, wire_number_max});
    late.multicast.resume(marks, late.now, late.out);
    if (!is_added_first) late.publishes(0);
    late.publish(0);
    CHECK(late.multicast.marks() == std::vector<chain_mark>{{{publisher(0), 1}, 1}});
  }
}

TEST_CASE("causal multicast: a newcomer waits for the answers of several members only until its timeout") {
  peer late{5};
  causal_multicast joiner{topic, node(4), late.verifier, late.random};
  joiner.peers_changed({node(1), node(2), node(3)}, {}, late.now);
  joiner.start(0, late.now);
  joiner.tick(late.now, late.out);
  CHECK(joiner.receive(node(2), encode(multicast_control{multicast_welcome{true, {}, {}}}), late.now, late.out));
  CHECK_FALSE(joiner.joined());
  joiner.tick(late.now + multicast_config{}.join_timeout_ms, late.out);
  CHECK(joiner.joined());
}

TEST_CASE("causal multicast: the store is bounded, and the history consists of its latest events") {
  multicast_config config;
  config.store_events_max = 20;
  peer a{0, config};
  a.publishes(0);
  a.publish(0, 50);
  CHECK(a.multicast.stats().stored == 20);
  const auto history = a.multicast.history(5);
  REQUIRE(history.size() == 5);
  CHECK(history.front().event.seq == 46);
  CHECK(history.back().event.seq == 50);
}

TEST_CASE("causal multicast: a restarted publisher begins a new chain, and its oldest chains are forgotten") {
  peer b{1};
  shared_bytes oldest;
  for (std::uint64_t epoch = 1; epoch <= 6; ++epoch) {
    peer a{0};
    a.publishes(0, epoch);
    const auto parcel = a.publish(0, 2);
    if (epoch == 1) oldest = parcel;
    CHECK(b.offer(parcel) == payload_verdict::fresh);
  }
  CHECK(b.delivered().size() == 12);
  CHECK(b.multicast.stats().chains == 4);
  CHECK(b.offer(oldest) == payload_verdict::duplicate); // known as an old chain, not taken for a new one
}

TEST_CASE("causal multicast: random, truncated and oversized messages are refused") {
  peer a{0};
  seeded_random random{3};
  const auto good = encode(multicast_control{multicast_want{{{{publisher(0), 1}, 1, 100}}}});
  for (std::size_t n = 0; n < good.size(); ++n)
    CHECK_FALSE(a.multicast.receive(node(1), byte_view{good}.first(n), a.now, a.out));
  for (int i = 0; i < 2000; ++i) {
    bytes noise(random.below(64));
    random.fill(noise);
    static_cast<void>(a.multicast.receive(node(1), noise, a.now, a.out));
    CHECK(a.offer(shared_bytes{noise}) == payload_verdict::invalid);
  }
  multicast_want many;
  for (std::uint64_t i = 0; i < 17; ++i) many.ranges.push_back({{publisher(0), i}, 1, 1});
  CHECK_FALSE(a.multicast.receive(node(1), encode(multicast_control{many}), a.now, a.out));
  CHECK_FALSE(a.multicast.receive(node(1), encode(multicast_control{multicast_want{{{{publisher(0), 1}, 1, 257}}}}),
                                  a.now, a.out));
}

} // namespace causal_multicast_test
