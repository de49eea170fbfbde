// The topics of a node: adverts, rosters, subscriptions by identity and tag, several domains, permissions. Several
// nodes run on the simulated network. Their events are unreliable, because only logs carry the others.
#include "hanse/protocols/topics/topics.hpp"

#include "hanse/protocols/topics/named_topic.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "kit/network_fixture.hpp"
#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

#include <set>

namespace topics_test {

using namespace hanse;

namespace {

key_pair key_of(int n) {
  std::array<std::byte, 32> seed;
  seed.fill(static_cast<std::byte>(n));
  return key_pair::from_seed(seed);
}

const identity domain_a = key_of(100).identity(), domain_b = key_of(101).identity();

topic_advert advert_of(int key, const identity& domain = domain_a) {
  topic_advert a;
  a.topic = key_of(key).identity();
  a.version = 1;
  a.domain = domain;
  a.tags = {"t" + std::to_string(key)};
  return a;
}

/// Nodes 0..n-1, members of all domains, and the network between them.
struct cluster : test::network_fixture {
  explicit cluster(int n, const std::string& protocol = "full-mesh/1", const sim_path& path = {})
      : network_fixture(5, path, 1'000'000) {
    for (int i = 0; i < n; ++i) {
      ids.push_back(key_of(i + 1).identity());
      nodes.push_back(std::make_unique<topics>(ids.back(), verifier, random));
      out.emplace_back();
      got.emplace_back();
    }
    for (const auto& domain : {domain_a, domain_b})
      for (int i = 0; i < n; ++i) {
        topic_domain view;
        view.dissemination = protocol;
        view.members = ids;
        REQUIRE(nodes[i]->domain_changed(domain, view, now, out[i]));
      }
  }
  void advertise(int node, const topic_advert& a, int key) {
    REQUIRE(nodes[node]->add_advert(sign(a, key_of(key)).wire, now, out[node]));
  }
  void subscribe(int node, int topic, subscriber_token token = 1) {
    REQUIRE(nodes[node]->subscribe(key_of(topic).identity(), token, now, out[node]));
  }
  expected<unit> publishes(int node, int topic) {
    return nodes[node]->add_publisher(
        key_of(topic).identity(), std::make_shared<key_event_signer>(key_of(node + 1), random), now, now, out[node]);
  }
  void publish(int node, int topic, const std::string& text) {
    REQUIRE(nodes[node]->publish_unreliable(key_of(topic).identity(), key_of(node + 1).identity(),
                                            shared_bytes{to_bytes(text)}));
    nodes[node]->flush(now, out[node]);
  }
  /// Node 0 publishes "before" to topic 50, and all nodes know every roster.
  void begin_topic() {
    advertise(0, advert_of(50), 50);
    subscribe(0, 50);
    REQUIRE(publishes(0, 50));
    run(3000);
    publish(0, 50, "before");
  }
  bool has_joined(int node, int topic) const { return nodes[node]->info(key_of(topic).identity())->joined; }
  void on_event(const sim_event& e) override {
    const auto to = std::stoul(e.host);
    if (to < nodes.size() && !deaf.contains(to))
      static_cast<void>(nodes[to]->receive(ids[std::stoul(e.from)], e.bytes, now, out[to]));
  }
  time_ms next_timer() const override {
    time_ms next = UINT64_MAX;
    for (std::size_t i = 0; i < nodes.size(); ++i)
      next = std::min(next, out[i].empty() ? nodes[i]->next_timer().value_or(UINT64_MAX) : now);
    return next;
  }
  void tick() override {
    for (std::size_t i = 0; i < nodes.size(); ++i)
      if (const auto due = nodes[i]->next_timer(); due && *due <= now) nodes[i]->tick(now, out[i]);
    pass();
  }
  void pass() {
    for (std::size_t i = 0; i < nodes.size(); ++i)
      for (auto& effect : std::exchange(out[i], {})) {
        if (const auto* d = std::get_if<topic_deliver>(&effect)) {
          for (const auto token : *d->to)
            got[i].push_back(std::to_string(token) + ":" + std::string{as_text(d->event.body.view())});
        } else if (const auto* f = std::get_if<topic_forked>(&effect)) {
          forks.emplace(i, f->publisher);
        } else if (const auto* m = std::get_if<peer_message>(&effect)) {
          ++messages;
          net.send_datagram(std::to_string(i), std::to_string(std::ranges::find(ids, m->to) - ids.begin()), m->body,
                            now);
        }
      }
  }
  using texts = std::vector<std::string>;

  key_event_verifier verifier;
  seeded_random random{5};
  std::uint64_t messages = 0;
  std::vector<identity> ids;
  std::vector<std::unique_ptr<topics>> nodes;
  std::vector<topics_effects> out;
  std::vector<texts> got;
  std::multimap<std::size_t, identity> forks; ///< the publishers that each node has reported
  std::set<std::size_t> deaf;                 ///< nodes that receive nothing
};

constexpr time_ms round_trip_ms = 100;
const sim_path slow_path{.latency_min = round_trip_ms / 2, .latency_max = round_trip_ms / 2};

} // namespace

TEST_CASE("topics: an advert reaches all nodes, and events reach all subscribers, also at the publisher's node") {
  cluster c{3};
  c.run(100);
  c.advertise(0, advert_of(50), 50);
  c.run(100);
  for (const auto& n : c.nodes) CHECK(n->find(key_of(50).identity()));
  c.subscribe(0, 50, 7);
  c.subscribe(1, 50, 8);
  REQUIRE(c.publishes(0, 50));
  c.run(3000);
  c.publish(0, 50, "hello");
  c.run(100);
  CHECK(c.got[0] == cluster::texts{"7:hello"});
  CHECK(c.got[1] == cluster::texts{"8:hello"});
  CHECK(c.got[2].empty());
}

TEST_CASE("topics: the first subscriber of a new topic has joined when all members have answered") {
  cluster c{3, "full-mesh/1", slow_path};
  c.advertise(0, advert_of(50), 50);
  c.run(3000);
  c.subscribe(0, 50);
  c.run(round_trip_ms - 10);
  CHECK(!c.has_joined(0, 50));
  c.run(20);
  CHECK(c.has_joined(0, 50));
  REQUIRE(c.publishes(2, 50));
  c.publish(2, 50, "at once");
  c.run(round_trip_ms);
  CHECK(c.got[0] == cluster::texts{"1:at once"});
}

TEST_CASE("topics: nodes that begin a topic together have joined after two round trips, and hear each other") {
  for (const time_ms later_ms : {0, 10, 30, 60}) {
    CAPTURE(later_ms);
    cluster c{3, "full-mesh/1", slow_path};
    c.advertise(0, advert_of(50), 50);
    c.run(3000);
    c.subscribe(0, 50);
    c.run(later_ms);
    c.subscribe(1, 50);
    REQUIRE(c.publishes(1, 50));
    c.run(2 * round_trip_ms);
    CHECK(c.has_joined(0, 50));
    CHECK(c.has_joined(1, 50));
    c.publish(1, 50, "first");
    c.run(round_trip_ms);
    CHECK(c.got[0] == cluster::texts{"1:first"});
  }
}

TEST_CASE("topics: a subscriber waits half a second for a member that does not answer") {
  cluster c{3, "full-mesh/1", slow_path};
  c.advertise(0, advert_of(50), 50);
  c.run(3000);
  c.deaf = {2};
  c.subscribe(0, 50);
  c.run(490);
  CHECK(!c.has_joined(0, 50));
  c.run(20);
  CHECK(c.has_joined(0, 50));
}

TEST_CASE("topics: a subscriber does not wait for a member whose link is down") {
  cluster c{3, "full-mesh/1", slow_path};
  c.advertise(0, advert_of(50), 50);
  c.run(3000);
  c.deaf = {2};
  SUBCASE("before it subscribes") {
    c.nodes[0]->peer_down(c.ids[2], c.now, c.out[0]);
    c.subscribe(0, 50);
    c.run(round_trip_ms + 10);
  }
  SUBCASE("while it waits") {
    c.subscribe(0, 50);
    c.run(round_trip_ms + 10);
    REQUIRE(!c.has_joined(0, 50));
    c.nodes[0]->peer_down(c.ids[2], c.now, c.out[0]);
  }
  CHECK(c.has_joined(0, 50));
  CHECK(c.nodes[0]->company_of(key_of(50).identity()).has_joined);
}

TEST_CASE("topics: a subscriber does not begin alone because a publisher's roster was lost") {
  cluster c{2, "full-mesh/1", slow_path};
  c.advertise(0, advert_of(50), 50);
  c.run(3000);
  c.deaf = {0};
  REQUIRE(c.publishes(1, 50));
  c.publish(1, 50, "before");
  c.run(5000);
  c.deaf.clear();
  c.subscribe(0, 50);
  c.run(2 * round_trip_ms + 10);
  CHECK(c.has_joined(0, 50));
  c.publish(1, 50, "after");
  c.run(3000);
  CHECK(c.got[0] == cluster::texts{"1:after"});
}

TEST_CASE("topics: events go only to nodes that take part in the topic") {
  cluster c{5};
  c.advertise(0, advert_of(50), 50);
  c.run(100);
  c.subscribe(1, 50);
  REQUIRE(c.publishes(0, 50));
  c.run(3000);
  const auto info = c.nodes[0]->info(key_of(50).identity());
  CHECK(info->nodes == std::vector{key_of(2).identity()});
  c.out[0].clear();
  c.publish(0, 50, "x");
  std::size_t sent = 0;
  for (const auto& e : c.out[0])
    if (std::holds_alternative<peer_message>(e)) ++sent;
  CHECK(sent == 1);
  c.nodes[1]->unsubscribe(key_of(50).identity(), 1, c.now, c.out[1]);
  c.run(1000);
  CHECK(c.nodes[0]->info(key_of(50).identity())->nodes.empty());
}

TEST_CASE("topics: all nodes of a topic find each other although 30% of the messages are lost") {
  for (const auto* protocol : {"full-mesh/1", "plumtree/1"}) {
    CAPTURE(protocol);
    cluster c{6, protocol, {.loss_permille = 300}};
    c.advertise(0, advert_of(50), 50);
    c.run(10'000);
    for (int i = 0; i < 6; ++i) c.subscribe(i, 50, 1);
    const auto added = c.publishes(2, 50);
    REQUIRE_MESSAGE(added, to_string(added ? error{} : added.error()));
    c.run(20'000);
    for (const auto& n : c.nodes) {
      CHECK(n->info(key_of(50).identity())->nodes.size() == 5);
      CHECK(!n->company_of(key_of(50).identity()).near.empty());
    }
  }
}

TEST_CASE("topics: a subscription to a tag includes later topics, but none of other domains") {
  cluster c{2};
  REQUIRE(c.nodes[1]->subscribe_tag(domain_a, "t60", 3, c.now, c.out[1]));
  c.run(100);
  c.advertise(0, advert_of(60), 60);
  auto other = advert_of(61, domain_b);
  other.tags = {"t60"};
  c.advertise(0, other, 61);
  c.run(3000);
  REQUIRE(c.publishes(0, 60));
  REQUIRE(c.publishes(0, 61));
  c.run(3000);
  c.publish(0, 60, "mine");
  c.publish(0, 61, "other domain");
  c.run(100);
  CHECK(c.got[1] == cluster::texts{"3:mine"});
  CHECK(c.nodes[0]->tagged(domain_a, "t60").size() == 1);
  c.nodes[1]->unsubscribe(3, c.now, c.out[1]);
  CHECK_FALSE(c.nodes[1]->info(key_of(60).identity())->here);
}

TEST_CASE("topics: a subscription can be made before the topic's advert is known") {
  cluster c{2};
  c.subscribe(1, 50, 4);
  c.run(3000);
  c.advertise(0, advert_of(50), 50);
  c.run(3000);
  CHECK(c.nodes[1]->info(key_of(50).identity())->here);
}

TEST_CASE("topics: only the publishers that the advert lists can publish") {
  cluster c{2};
  auto a = advert_of(50);
  a.publishers = {key_of(1).identity()};
  c.advertise(0, a, 50);
  c.run(100);
  c.subscribe(0, 50);
  CHECK(c.publishes(0, 50));
  CHECK(c.publishes(1, 50).code() == errc::permission_denied);
  CHECK(c.nodes[0]->publish_unreliable(key_of(50).identity(), key_of(2).identity(), {}).code() == errc::not_found);
}

TEST_CASE("topics: older versions of an advert and forged adverts are refused") {
  cluster c{2};
  auto a = advert_of(50);
  a.version = 2;
  c.advertise(0, a, 50);
  a.version = 1;
  CHECK(c.nodes[0]->add_advert(sign(a, key_of(50)).wire, c.now, c.out[0]).code() == errc::stale);
  auto wire = sign(advert_of(51), key_of(51)).wire;
  wire.back() ^= std::byte{1};
  msgpack_writer m;
  m.array(3);
  m.unsigned_integer(2);
  m.unsigned_integer(1);
  m.array(1);
  m.blob(wire);
  CHECK(c.nodes[1]->receive(key_of(1).identity(), m.view(), c.now, c.out[1]).code() == errc::bad_signature);
  CHECK_FALSE(c.nodes[1]->find(key_of(51).identity()));
}

TEST_CASE("topics: a subscriber whose node returns to the domain is still subscribed") {
  cluster c{2};
  c.subscribe(1, 50);
  c.begin_topic();
  c.run(1000);
  c.nodes[1]->domain_left(domain_a);
  c.publish(0, 50, "meanwhile");
  c.run(3000);
  topic_domain view;
  view.members = c.ids;
  REQUIRE(c.nodes[1]->domain_changed(domain_a, view, c.now, c.out[1]));
  c.run(10'000);
  c.publish(0, 50, "after");
  c.run(1000);
  CHECK(c.got[1] == cluster::texts{"1:before", "1:after"});
}

TEST_CASE("topics: a subscriber by tag gets new topics after its node has returned to the domain") {
  cluster c{2};
  c.begin_topic();
  REQUIRE(c.nodes[1]->subscribe_tag(domain_a, "t51", 3, c.now, c.out[1]));
  c.run(1000);
  c.nodes[1]->domain_left(domain_a);
  c.run(3000);
  topic_domain view;
  view.members = c.ids;
  REQUIRE(c.nodes[1]->domain_changed(domain_a, view, c.now, c.out[1]));
  c.run(10'000);
  c.advertise(0, advert_of(51), 51);
  c.run(3000);
  REQUIRE(c.publishes(0, 51));
  c.publish(0, 51, "new");
  c.run(3000);
  CHECK(c.got[1] == cluster::texts{"3:new"});
}

namespace {

/// Node 0 may remove topics, nodes 1 and 2 may publish, and node 3 is a guest.
struct ranked_cluster : cluster {
  explicit ranked_cluster(const sim_path& path = {}) : cluster(4, "full-mesh/1", path) { set_levels({1, 5, 5, 254}); }

  void set_levels(const std::vector<std::uint8_t>& levels) {
    topic_domain view;
    view.members = ids;
    view.publish_level_max = 5;
    view.remove_level_max = 1;
    view.level_of = [members = ids, levels](const identity& node) {
      const auto at = static_cast<std::size_t>(std::ranges::find(members, node) - members.begin());
      return at < levels.size() ? levels[at] : topic_level_none;
    };
    for (std::size_t i = 0; i < nodes.size(); ++i) REQUIRE(nodes[i]->domain_changed(domain_a, view, now, out[i]));
  }
  /// Creates a topic with the tag "weather", in which only the guest may publish.
  expected<unit> create(int node, int key, std::uint64_t version = 1) {
    const topic_advert advert{key_of(key).identity(), version, domain_a, "storms", {"weather"}, {ids[3]}};
    return nodes[node]->create(sign(advert, key_of(key)).wire, key_of(node + 1), now, out[node]);
  }
  expected<unit> remove(int node, int key) {
    return nodes[node]->remove(key_of(key).identity(), key_of(node + 1), now, out[node]);
  }
  bytes removal_by(const key_pair& key, const identity& topic) const {
    return sign(topic_ruling{key.identity(), now, domain_a, topic, topic_verdict::removed}, key).wire;
  }
  /// The guest sends a ruling to node 2.
  expected<unit> tell_ruling(byte_view wire) {
    msgpack_writer m;
    m.array(5);
    m.unsigned_integer(6);
    m.unsigned_integer(1);
    m.blob(domain_a.wire());
    m.blob(domain_b.wire());
    m.array(1);
    m.blob(wire);
    return nodes[2]->receive(ids[3], m.view(), now, out[2]);
  }
  topic_standing standing(int node, int key) { return nodes[node]->info(key_of(key).identity())->standing; }
};

} // namespace

TEST_CASE("topics: a guest that lists itself in a later advert does not reach those who have subscribed before") {
  ranked_cluster c;
  c.advertise(3, {key_of(60).identity(), 1, domain_a, "storms", {}, {c.ids[1]}}, 60);
  c.run(3000);
  c.subscribe(2, 60);
  REQUIRE(c.publishes(1, 60));
  c.run(3000);
  c.publish(1, 60, "honest");
  c.run(1000);
  REQUIRE(c.create(3, 60, 2));
  c.run(3000);
  c.subscribe(2, 60, 2); // only by its identity can a subscriber find the topic now
  REQUIRE(c.publishes(3, 60));
  c.run(3000);
  c.publish(3, 60, "uninvited");
  c.run(1000);
  CHECK(c.got[2] == cluster::texts{"1:honest", "2:uninvited"});
}

TEST_CASE("topics: an older topic cannot be renamed to the name of an equal member's topic") {
  ranked_cluster c;
  const auto old_one = [&c](std::uint64_t version, const std::string& name) {
    const topic_advert advert{key_of(61).identity(), version, domain_a, name, {}, {}};
    return c.nodes[2]->create(sign(advert, key_of(61)).wire, key_of(3), c.now, c.out[2]);
  };
  REQUIRE(old_one(1, "old"));
  c.run(3000);
  REQUIRE(c.create(1, 60));
  c.run(3000);
  CHECK(old_one(2, "storms").code() == errc::already_exists);
  CHECK(old_one(2, "winds"));
}

TEST_CASE("topics: a tag leads to a guest's events only while a member with the permission vouches for the topic") {
  ranked_cluster c;
  REQUIRE(c.nodes[2]->subscribe_tag(domain_a, "weather", 3, c.now, c.out[2]));
  REQUIRE(c.create(3, 60));
  REQUIRE(c.create(1, 61));
  c.run(3000);
  REQUIRE(c.publishes(3, 60));
  REQUIRE(c.publishes(3, 61));
  c.run(3000);
  c.publish(3, 60, "its own");
  c.publish(3, 61, "invited");
  c.run(1000);
  CHECK(c.got[2] == cluster::texts{"3:invited"});
  c.set_levels({1, topic_level_none, 5, 254});
  c.publish(3, 61, "after the expulsion of its creator");
  c.run(1000);
  CHECK(c.got[2] == cluster::texts{"3:invited"});
}

TEST_CASE("topics: a removal reaches all nodes despite loss, and only a member that may remove topics undoes it") {
  ranked_cluster c{{.loss_permille = 300}};
  REQUIRE(c.create(1, 60));
  c.run(30'000);
  CHECK(c.remove(1, 60).code() == errc::permission_denied);
  REQUIRE(c.remove(0, 60));
  c.run(30'000);
  CHECK(c.create(1, 60, 2).code() == errc::permission_denied);
  c.run(30'000);
  for (int node = 0; node < 4; ++node) CHECK(c.standing(node, 60).is_removed);
  CHECK(c.publishes(3, 60).code() == errc::permission_denied);
  REQUIRE(c.create(0, 60, 3));
  c.run(30'000);
  for (int node = 0; node < 4; ++node) CHECK(c.standing(node, 60).creator == c.ids[0]);
}

TEST_CASE("topics: a ruling counts only with the signature of a member that may make it") {
  ranked_cluster c;
  REQUIRE(c.create(1, 60));
  c.run(3000);
  const auto tells = [&](int by, topic_verdict verdict, bool is_forged = false) {
    auto wire = sign(topic_ruling{c.ids[by], c.now, domain_a, key_of(60).identity(), verdict}, key_of(by + 1)).wire;
    if (is_forged) wire.back() ^= std::byte{1};
    return c.tell_ruling(wire);
  };
  CHECK(tells(3, topic_verdict::removed));
  CHECK(tells(1, topic_verdict::removed));
  CHECK(tells(0, topic_verdict::created_by_name));
  CHECK(tells(0, topic_verdict::removed, true).code() == errc::bad_signature);
  CHECK(c.standing(2, 60).creator == c.ids[1]);
  CHECK(tells(0, topic_verdict::removed));
  CHECK(c.standing(2, 60).is_removed);
}

TEST_CASE("topics: an introducer's removal erases nothing at other members") {
  ranked_cluster c;
  const auto topic = key_of(60).identity();
  REQUIRE(c.create(1, 60));
  c.run(3000);
  CHECK(c.nodes[0]->erase(c.removal_by(key_of(1), topic), c.now, c.out[0]).code() == errc::permission_denied);
  REQUIRE(c.remove(0, 60));
  c.run(3000);
  for (int node = 0; node < 4; ++node) {
    CAPTURE(node);
    CHECK(c.nodes[node]->is_removed(topic));
    CHECK(c.nodes[node]->is_erased(topic) == (node == 0));
  }
}

TEST_CASE("topics: the domain's owner and the topic's own key erase a topic at all members") {
  ranked_cluster c;
  c.set_levels({1, 5, topic_level_owner, 254});
  const auto topic = key_of(60).identity();
  REQUIRE(c.create(1, 60));
  c.run(3000);
  SUBCASE("the owner's node") {
    REQUIRE(c.remove(2, 60));
  }
  SUBCASE("the owner's key, at another node") {
    REQUIRE(c.nodes[1]->erase(c.removal_by(key_of(3), topic), c.now, c.out[1]));
  }
  SUBCASE("the topic's key") {
    REQUIRE(c.nodes[1]->erase(c.removal_by(key_of(60), topic), c.now, c.out[1]));
  }
  SUBCASE("the topic's key, after an introducer's removal") {
    REQUIRE(c.remove(0, 60));
    c.run(3000);
    REQUIRE(c.nodes[1]->erase(c.removal_by(key_of(60), topic), c.now, c.out[1]));
  }
  c.run(3000);
  for (const auto& n : c.nodes) CHECK(n->is_erased(topic));
}

TEST_CASE("topics: the key of a name-only topic removes nothing, because every member can derive it") {
  ranked_cluster c;
  const auto advert = *named_topic(domain_a, "news");
  const auto key = key_pair::from_seed(
      blake2b_256({as_byte_view("hanse-named-topic-v1"), domain_a.wire(), as_byte_view("news")}).bytes);
  const auto topic = advert.value.topic;
  REQUIRE(key.identity() == topic);
  REQUIRE(c.nodes[1]->create(advert.wire, key_of(2), c.now, c.out[1]));
  c.run(3000);
  CHECK(c.nodes[1]->erase(c.removal_by(key, topic), c.now, c.out[1]).code() == errc::permission_denied);
  CHECK(c.tell_ruling(c.removal_by(key, topic)));
  c.run(3000);
  for (const auto& n : c.nodes) CHECK_FALSE(n->is_removed(topic));
}

TEST_CASE("topics: a member that sends very many adverts leaves room for those of others") {
  topics_config config;
  config.adverts_max = 16;
  key_event_verifier verifier;
  seeded_random random{5};
  topics node{key_of(1).identity(), verifier, random, dissemination_registry::builtin(), config};
  topics_effects out;
  topic_domain view;
  view.members = {key_of(2).identity(), key_of(3).identity()};
  REQUIRE(node.domain_changed(domain_a, view, 1000, out));
  const auto tells = [&](int member, int key, std::uint64_t version) {
    auto a = advert_of(key);
    a.version = version;
    msgpack_writer m;
    m.array(3);
    m.unsigned_integer(2);
    m.unsigned_integer(1);
    m.array(1);
    m.blob(sign(a, key_of(key)).wire);
    CHECK(node.receive(key_of(member).identity(), m.view(), 1000, out));
    return node.find(key_of(key).identity()) != nullptr;
  };
  for (int key = 10; key < 50; ++key) tells(2, key, 1);
  CHECK(node.all_topics().size() == 8);
  CHECK(tells(3, 60, 1));
  CHECK_FALSE(tells(3, 61, wire_number_max)); // refused, because it could never be replaced
}

TEST_CASE("topics: members that have unknown adverts are asked in turn, since one of them may have left") {
  cluster c{3};
  c.run(2000);
  for (const int from : {1, 2}) {
    msgpack_writer ack;
    ack.array(5);
    ack.unsigned_integer(1);
    ack.unsigned_integer(1);
    ack.blob(domain_a.wire());
    ack.unsigned_integer(7);
    ack.blob(blake2b_256(to_bytes("adverts that node 2 lacks")).view());
    REQUIRE(c.nodes[2]->receive(key_of(from).identity(), ack.view(), c.now, c.out[2]));
  }
  std::set<identity> asked;
  for (int i = 0; i < 3; ++i) {
    c.nodes[2]->tick(c.now += topics_config{}.catalogue_ms, c.out[2]);
    for (const auto& e : std::exchange(c.out[2], {}))
      if (const auto* m = std::get_if<peer_message>(&e); m && m->body[1] == std::byte{3}) asked.insert(m->to);
  }
  CHECK(asked == std::set{key_of(1).identity(), key_of(2).identity()});
}

TEST_CASE("topics: a domain with an unknown protocol or parameter is refused and changes nothing") {
  cluster c{2};
  topic_domain view;
  view.dissemination = "carrier-pigeon/1";
  CHECK(c.nodes[0]->domain_changed(domain_a, view, c.now, c.out[0]).code() == errc::unsupported_protocol);
  view.dissemination = "plumtree/1";
  view.params = {{"active", "1"}};
  CHECK(c.nodes[0]->domain_changed(domain_a, view, c.now, c.out[0]).code() == errc::bad_config);
  view.params = {{"wings", "2"}};
  CHECK(c.nodes[0]->domain_changed(domain_a, view, c.now, c.out[0]).code() == errc::bad_config);
}

TEST_CASE("topics: random messages are refused, and so are all messages of strangers") {
  cluster c{2};
  seeded_random noise{9};
  for (int i = 0; i < 2000; ++i) {
    bytes data(noise.below(80));
    noise.fill(data);
    if (data.size() > 3) data[0] = std::byte{0x93}, data[1] = static_cast<std::byte>(i % 5), data[2] = std::byte{1};
    CHECK_FALSE(c.nodes[0]->receive(key_of(2).identity(), data, c.now, c.out[0]));
  }
  topics_effects out;
  topics stranger{key_of(77).identity(), c.verifier, c.random};
  topic_domain view;
  view.members = {key_of(1).identity()};
  REQUIRE(stranger.domain_changed(domain_a, view, c.now, out));
  stranger.tick(c.now, out);
  for (const auto& e : out)
    if (const auto* m = std::get_if<peer_message>(&e))
      CHECK(c.nodes[0]->receive(key_of(77).identity(), m->body, c.now, c.out[0]).code() == errc::permission_denied);
}

TEST_CASE("topics: a restarted member is told again who takes part in a topic") {
  cluster c{2};
  c.begin_topic();
  c.nodes[1] = std::make_unique<topics>(key_of(2).identity(), c.verifier, c.random);
  topic_domain view;
  view.members = {key_of(1).identity()};
  REQUIRE(c.nodes[1]->domain_changed(domain_a, view, c.now, c.out[1]));
  c.advertise(1, advert_of(50), 50);
  c.subscribe(1, 50);
  c.run(1000);
  CHECK(c.nodes[1]->company_of(key_of(50).identity()).near == std::vector{c.ids[0]});
  c.publish(0, 50, "after");
  c.run(100);
  CHECK(c.got[1] == cluster::texts{"1:after"});
}

TEST_CASE("topics: when a member joins, only that member is told who takes part in which topics") {
  cluster c{8};
  c.run(5000);
  const auto before = c.messages;
  topic_domain view;
  view.dissemination = "full-mesh/1";
  for (int i = 1; i <= 9; ++i) view.members.push_back(key_of(i).identity());
  for (std::size_t i = 0; i < c.nodes.size(); ++i) REQUIRE(c.nodes[i]->domain_changed(domain_a, view, c.now, c.out[i]));
  c.run(100);
  CHECK(c.messages - before == 8);
}

TEST_CASE("topics: the proof of a fork reaches all nodes of the topic once, also those that come later") {
  cluster c{4};
  const auto topic = key_of(50).identity();
  for (const int node : {1, 2}) c.subscribe(node, 50);
  c.begin_topic();
  key_event_signer signer{key_of(1), c.random};
  const auto first_event = [&](const std::string& text) {
    return test::sealed_alone(
        signer, {topic, {c.ids[0], 1}, 1, event_mode::causal, c.now, {}, {}, {}, shared_bytes{to_bytes(text)}});
  };
  auto one = first_event("one"), other = first_event("other");
  if (other.ids < one.ids) std::swap(one, other);
  c.nodes[1]->report_fork(topic, {to_bytes(one.wire.view()), to_bytes(other.wire.view())}, c.out[1]);
  c.run(1000);
  CHECK(c.forks.size() == 3);
  c.subscribe(3, 50);
  c.run(1000);
  CHECK((c.forks == decltype(c.forks){{0, c.ids[0]}, {1, c.ids[0]}, {2, c.ids[0]}, {3, c.ids[0]}}));
  CHECK(c.nodes[0]->publish_unreliable(topic, c.ids[0], {}).code() == errc::permission_denied);
}

TEST_CASE("topics: a false proof of a fork counts against its sender, and the repair messages of 0.10 are ignored") {
  cluster c{2};
  c.begin_topic();
  c.run(1000);
  const auto topic = key_of(50).identity();
  const auto answer_to = [&](const bytes& body) {
    topics_effects out;
    CHECK(c.nodes[0]->receive(c.ids[1], internal::encode_array(4U, 1U, topic, 1U, byte_view{body}), c.now, out));
    return out;
  };
  CHECK(answer_to(internal::encode_array(3U, 1U, 7U)).empty());
  key_event_signer signer{key_of(1), c.random};
  const auto parcel = test::sealed_alone(signer, {topic, {c.ids[0], 1}, 1, event_mode::causal, c.now, {}, {}, {}, {}});
  const auto wire = to_bytes(parcel.wire.view());
  const auto out = answer_to(internal::encode_array(5U, 1U, encode(fork_proof{wire, wire})));
  REQUIRE(out.size() == 1);
  CHECK(std::get<peer_faulted>(out.front()).peer == c.ids[1]);
}

} // namespace topics_test
