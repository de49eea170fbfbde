// When a monitor fires.
#include "hanse/transport/router/internal/monitors.hpp"

#include "router_parts_rig.hpp"

namespace router_parts_test {

struct watched_engine {
  explicit watched_engine(std::uint32_t generation = 0, bool replaces_middleman = false)
      : s{options_with(replaces_middleman)} {
    s.host(s.engine, s.peer, generation);
    s.link(1);
    REQUIRE(part.watch(engine, s.now, fx));
    REQUIRE(fx.tell.size() == 1);
    fx = {};
  }

  static directory_options options_with(bool replaces_middleman) {
    directory_options options;
    options.ends_at_loss = options.has_sessions = replaces_middleman;
    return options;
  }

  void lose_link() {
    s.links.remove(node, 1);
    part.peer_down(node, s.now, fx);
  }

  surroundings s;
  const identity engine = s.engine.identity(), node = s.peer.identity();
  monitors part{s.self.identity(), s.known, s.links, watches_max};
  monitor_effects fx;
};

TEST_CASE("monitors: only the node of an engine can report its end, and only once") {
  watched_engine w;
  const monitor_message down{w.engine, errc::engine_down};
  w.part.hear(down, w.s.other.identity(), w.fx);
  CHECK(w.fx.gone.empty());
  w.part.hear(down, w.node, w.fx);
  w.part.hear(down, w.node, w.fx);
  CHECK(w.fx.gone.size() == 1);
  CHECK_FALSE(w.part.is_watched(w.engine));
}

TEST_CASE("monitors: a lost link is dialled again, and the monitor fires only if it stays away") {
  watched_engine w;
  w.lose_link();
  CHECK(w.fx.hurry == std::vector{w.node});
  w.part.tend(w.s.now + down_after_ms - 1, w.fx);
  CHECK(w.fx.gone.empty());
  SUBCASE("the link returns") {
    w.s.link(2);
    CHECK_FALSE(w.part.link_up(w.node, w.fx));
    w.part.peer_up(w.node, w.fx);
    w.part.tend(w.s.now + down_after_ms, w.fx);
    CHECK(w.fx.gone.empty());
  }
  SUBCASE("it does not") {
    w.part.tend(w.s.now + down_after_ms, w.fx);
    REQUIRE(w.fx.gone.size() == 1);
    CHECK(w.fx.gone[0].why.code == errc::unreachable);
  }
}

TEST_CASE("monitors: a restart or a move fires the monitor of a plain engine, and not that of a durable one") {
  for (const std::uint32_t generation : {0U, 1U})
    for (int how = 0; how < 3; ++how) {
      INFO("generation ", generation, ", way ", how);
      watched_engine w{generation};
      w.lose_link();
      if (how == 0) {
        w.s.link(2, 2);
        CHECK(w.part.link_up(w.node, w.fx));
      } else if (how == 1) {
        w.s.host(w.s.engine, w.s.peer, generation);
        w.part.notice_new_adverts(w.fx);
      } else {
        w.part.engine_moved(w.engine, w.s.other.identity(), w.s.now, w.fx);
      }
      CHECK(w.fx.gone.size() == (generation == 0 ? 1 : 0));
      CHECK(w.part.is_watched(w.engine) == (generation != 0));
    }
}

TEST_CASE("monitors: in place of the middleman, calls are given up, and the other end hears of the break") {
  for (const bool replaces_middleman : {false, true}) {
    watched_engine w{0, replaces_middleman};
    w.lose_link();
    w.part.tend(w.s.now + down_after_ms, w.fx);
    CHECK(w.fx.give_up.size() == (replaces_middleman ? 1 : 0));
    w.fx = {};
    w.s.link(2);
    w.part.tell_of_break(w.node, w.fx);
    CHECK(w.fx.tell.size() == (replaces_middleman ? 1 : 0));
  }
}

TEST_CASE("monitors: an unknown engine is looked up, and watched when its advert has come") {
  watched_engine w;
  REQUIRE(w.part.watch(w.s.other.identity(), w.s.now, w.fx));
  CHECK(w.fx.seek.size() == 1);
  CHECK(w.fx.tell.empty());
  w.s.host(w.s.other, w.s.peer);
  w.part.place_watches(w.s.now, w.fx);
  REQUIRE(w.fx.tell.size() == 1);
  CHECK(w.fx.tell[0].first == w.node);
}

} // namespace router_parts_test
