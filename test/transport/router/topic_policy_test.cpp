// A router with a routing policy for topics, and links to three members of its domain.
#include "hanse/transport/router/router.hpp"

#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace topic_policy_test {

using namespace hanse;

namespace {

struct link_port {
  const void* who = nullptr;
  const void* get() const { return who; }
};

struct topic_router final : router_observer {
  topic_router() : machine{key, options(), pool(), random, *this, clock} {
    REQUIRE(machine.restore(std::vector<record>{}).empty());
    domain_members members;
    members.domain = key_pair::generate(random).identity();
    for (auto& peer : peers) {
      const auto theirs = key_pair::generate(random);
      peer = theirs.identity();
      machine.link_up(*machine.accept(), link_port{&peer}, {peer, 0, 1});
      machine.known().learn({sign(node_advert{peer, 1, {}, {}, {}}, theirs).wire}, peer);
    }
    members.members = {key.identity(), peers[0], peers[1], peers[2]};
    std::ranges::sort(members.members);
    REQUIRE(machine.known().set_domain(members));
    machine.known().set_claimed(topic, true);
    for (const auto& batch : machine.finish().writes) machine.persisted(batch.token); // its lease of ids
    (void)machine.finish();
  }

  /// The policy keeps the nodes in `wanted`, in that order.
  directory_options options() {
    directory_options o;
    o.policies.topic = {"mine", [this](auto& candidates, const route_request&, const routing_view&) {
                          const auto all = std::exchange(candidates, {});
                          for (const auto& node : wanted)
                            candidates.push_back(*std::ranges::find(all, node, &candidate_report::node));
                        }};
    return o;
  }

  pool_config pool() const {
    pool_config config;
    config.self = key.identity();
    return config;
  }

  /// Posts a message of the topic to each peer, and returns the nodes that get one, in order.
  std::vector<identity> spread() {
    std::vector<post> posts;
    for (const auto& peer : peers)
      posts.push_back(note_to(key.identity(), peer, {std::string{topics_protocol_name}, 1, 0},
                              shared_bytes{internal::encode_array(internal::topics_kind::inner, 1U, topic, 0U, 0U)}));
    machine.posted(std::move(posts));
    std::vector<identity> reached;
    for (const auto& batch : machine.finish().to_links) reached.push_back(batch.messages.at(0).message.destination);
    return reached;
  }

  void dropped(const envelope*, const error& why) override { drops.push_back(why.detail); }
  void traced(const envelope&, std::string_view, const std::string&) override {}
  void learned(const identity&, std::uint64_t) override {}

  seeded_random random{1};
  time_us clock = 1'700'000'000'000'000;
  key_pair key = key_pair::generate(random);
  identity topic = key_pair::generate(random).identity();
  std::array<identity, 3> peers;
  std::vector<identity> wanted;
  std::vector<std::string> drops;
  router machine;
};

} // namespace

TEST_CASE("the messages of a topic leave in the order of its policy, and an explanation shows that order") {
  topic_router r;
  r.wanted = {r.peers.begin(), r.peers.end()};
  std::ranges::sort(r.wanted);
  do {
    CHECK(r.spread() == r.wanted);
    const auto why = r.machine.known().explain({r.topic, {}, {}});
    CHECK(why.kind == destination_kind::topic);
    CHECK(why.policy == "mine");
    std::vector<identity> chosen;
    for (const auto& c : why.candidates)
      if (c.chosen) chosen.push_back(c.node);
    CHECK(chosen == r.wanted);
  } while (std::next_permutation(r.wanted.begin(), r.wanted.end()));
  CHECK(r.drops.empty());
}

TEST_CASE("a node that the policy of a topic excludes gets nothing, and the drop and the explanation name the policy") {
  topic_router r;
  r.wanted = {r.peers[2], r.peers[0]};
  CHECK(r.spread() == r.wanted);
  CHECK(r.drops == std::vector<std::string>{"excluded by the routing policy mine"});
  const auto last = r.machine.known().explain({r.topic, {}, {}}).candidates.at(2);
  CHECK(last.node == r.peers[1]);
  CHECK_FALSE(last.chosen);
  CHECK(last.reason == "excluded by the routing policy mine");
}

} // namespace topic_policy_test
