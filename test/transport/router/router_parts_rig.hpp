// What a part of the router may look at: a directory and a table of links, both filled by the test.
#pragma once

#include "hanse/transport/router/directory.hpp"
#include "hanse/transport/router/internal/link_table.hpp"

#include <doctest/doctest.h>

namespace router_parts_test {

using namespace hanse;
using namespace hanse::internal;

struct surroundings final : router_observer {
  explicit surroundings(directory_options options = {}) : known{scope, std::move(options)} {
    advertise(self);
    advertise(peer);
  }

  void advertise(const key_pair& node, const incarnation& life = {}) {
    node_advert advert{node.identity(), ++version, {}, {outcomes_protocol()}, {}};
    life.add_to(advert.protocols);
    if (node.identity() == self.identity()) return known.add_own(sign(advert, node));
    REQUIRE(known.learn({sign(advert, node).wire}, node.identity()) == 1);
  }

  engine_advert advert_of(const key_pair& e, const key_pair& node, std::uint32_t generation) {
    engine_advert advert{e.identity(), node.identity(), ++version, {{"hanse.test", 1, 0}}, "bank"};
    if (generation != 0) advert.protocols.push_back(durable_protocol(generation));
    return advert;
  }

  /// An engine with a generation is durable.
  void host(const key_pair& e, const key_pair& node, std::uint32_t generation = 0) {
    REQUIRE(known.learn({sign(advert_of(e, node, generation), e).wire}, node.identity()) == 1);
  }

  void link(link_id id, std::uint64_t life = 1) {
    links.add(id, scope.own_receiver(), {.node = peer.identity(), .life = life}, false, now);
    known.set_connected(peer.identity(), true);
  }

  void dropped(const envelope*, const error&) override {}
  void traced(const envelope&, std::string_view, const std::string&) override {}
  void learned(const identity&, std::uint64_t) override {}

  seeded_random random{1};
  const key_pair self = key_pair::generate(random), peer = key_pair::generate(random);
  const key_pair engine = key_pair::generate(random), other = key_pair::generate(random);
  time_ms now = 1'800'000'000'000;
  std::uint64_t version = now;
  router_scope scope{self.identity(), *this, now * 1000};
  directory known;
  link_table links;
};

} // namespace router_parts_test
