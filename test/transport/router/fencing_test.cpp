// What fences a node or an engine.
#include "hanse/transport/router/internal/fencing.hpp"

#include "router_parts_rig.hpp"

namespace router_parts_test {

struct fenced_node {
  explicit fenced_node(bool is_restored = false) {
    auto own = is_restored ? incarnation{}.next(s.now, 1) : incarnation{};
    own.is_new = is_restored;
    part.begin(own, 0, s.now);
  }

  /// The advert of a restore of this node that begins a minute from now.
  node_advert later_restore() const {
    node_advert advert{s.self.identity(), s.version + 1, {}, {}, {}};
    later.add_to(advert.protocols);
    return advert;
  }

  engine_entry durable_engine(std::uint32_t generation) const {
    engine_entry e;
    e.id = s.engine.identity();
    e.copy.generation = generation;
    return e;
  }

  surroundings s;
  const incarnation later = incarnation{}.next(s.now + 60'000, 2);
  fencing part{s.self.identity(), s.known.adverts(), s.random};
};

TEST_CASE("fencing: the advert of a later restore fences a node until it takes over") {
  fenced_node n;
  const link_peer far{n.s.peer.identity()};
  CHECK(n.part.meet_namesake(n.later_restore(), n.s.now).stop.code == errc::stale);
  CHECK(n.part.judge_link(1, far, nullptr, n.s.now).refusal.code == errc::stale);
  CHECK(n.part.is_refused(1));
  CHECK(n.part.check_copy(n.durable_engine(1)).code() == errc::stale);
  CHECK(n.part.check_copy(n.durable_engine(0)));
  CHECK(n.part.take_over(n.s.now).advertise_above.has_value());
  CHECK(n.part.own().id > n.later.id);
  CHECK(n.part.judge_link(2, far, nullptr, n.s.now).refusal.code == errc::none);
}

TEST_CASE("fencing: a node that has just been restored is the later one, whatever the clocks say") {
  fenced_node n{true};
  CHECK(n.part.is_unheard(n.s.now));
  SUBCASE("before a peer could object") {
    CHECK(n.part.meet_namesake(n.later_restore(), n.s.now).advertise_above.has_value());
    CHECK(n.part.own().id > n.later.id);
    CHECK_FALSE(n.part.is_fenced());
  }
  SUBCASE("but not afterwards") {
    n.part.peer_up(n.s.now);
    CHECK_FALSE(n.part.is_unheard(n.s.now + 1000));
    CHECK(n.part.meet_namesake(n.later_restore(), n.s.now + 1000).stop.code == errc::stale);
  }
}

TEST_CASE("fencing: a replaced peer gets no link, but the advert of its successor") {
  fenced_node n;
  const auto peer = n.s.peer.identity();
  n.s.advertise(n.s.peer, n.later);
  const link_peer replaced{.node = peer, .incarnation = incarnation{}.next(n.s.now, 3)};
  const auto judged = n.part.judge_link(1, replaced, nullptr, n.s.now);
  CHECK(judged.refusal.code == errc::already_exists);
  CHECK(judged.adverts == std::vector<bytes>{n.s.known.adverts().node(peer)->wire});
  CHECK(n.part.judge_link(2, {.node = peer, .incarnation = n.later}, nullptr, n.s.now).refusal.code == errc::none);
}

TEST_CASE("fencing: a peer that has never been restored gets a link when it comes again after the warning") {
  fenced_node n;
  n.s.advertise(n.s.peer, n.later);
  const link_peer far{.node = n.s.peer.identity(), .life = 7};
  CHECK(n.part.judge_link(1, far, nullptr, n.s.now).refusal.code == errc::already_exists);
  CHECK(n.part.judge_link(2, far, nullptr, n.s.now + 10'000).refusal.code == errc::none);
}

TEST_CASE("fencing: an engine stops for a higher generation and for a twin, and tells a lower one and a twin") {
  fenced_node n;
  for (const std::uint32_t theirs : {1U, 2U, 3U}) {
    const auto fx = n.part.meet_rival(n.s.advert_of(n.s.engine, n.s.peer, theirs), n.durable_engine(2));
    CHECK((fx.stop.code == errc::stale) == (theirs >= 2));
    CHECK(fx.advertise_above.has_value() == (theirs <= 2));
  }
}

} // namespace router_parts_test
