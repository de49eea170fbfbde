// Which link messages use.
#include "router_parts_rig.hpp"

namespace router_parts_test {

TEST_CASE("links: the end of a link that was replaced does not disconnect its peer") {
  surroundings s;
  s.link(1);
  s.link(2);
  s.links.remove(s.peer.identity(), 1);
  CHECK(s.links.find(s.peer.identity())->id == 2);
  s.links.remove(s.peer.identity(), 2);
  CHECK_FALSE(s.links.handle_of(s.peer.identity()));
}

TEST_CASE("links: only a link that takes over continues the history of the earlier one") {
  for (const bool takes_over : {false, true}) {
    surroundings s;
    const auto peer = s.peer.identity();
    s.link(1);
    s.links.serve_programs(peer);
    s.links.add(2, {}, {peer}, takes_over, s.now);
    CHECK(s.links.find(peer)->first_id == (takes_over ? 1 : 2));
    CHECK(s.links.find(peer)->serves_programs == takes_over);
  }
}

TEST_CASE("links: the pool hears of a use once a second, and of a link that still carries earlier messages") {
  struct set_gauge final : path_gauge {
    path_state get() const override { return state; }
    path_state state;
  };
  surroundings s;
  const auto peer = s.peer.identity();
  const auto gauge = std::make_shared<set_gauge>();
  s.links.add(1, {}, {.node = peer, .gauge = gauge}, false, s.now);
  CHECK_FALSE(s.links.note_use(peer, s.now + note_use_ms - 1));
  CHECK(s.links.note_use(peer, s.now + note_use_ms));
  CHECK(s.links.take_busy(s.now + 2 * note_use_ms).empty());
  gauge->state.progress_ms = s.now + 2 * note_use_ms;
  CHECK(s.links.take_busy(s.now + 3 * note_use_ms) == std::vector<link_id>{1});
  CHECK(s.links.take_busy(s.now + 4 * note_use_ms).empty());
}

} // namespace router_parts_test
