// A program that has not registered Hanse's types when it searches, and has its own type id and format for a
// capability.
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace hanse {

template <class Inspector>
bool inspect(Inspector& f, eris_capability& x) {
  return f.apply(x.level);
}

} // namespace hanse

CAF_BEGIN_TYPE_ID_BLOCK(own_types, caf::first_custom_type_id + 3000)
CAF_ADD_TYPE_ID(own_types, (hanse::eris_capability))
CAF_END_TYPE_ID_BLOCK(own_types)

using mirror_actor = caf::typed_actor<caf::result<hanse::eris_capability>(hanse::eris_capability)>;
HANSE_PROTOCOL(mirror_actor, "mirror/1.0")

namespace {

struct mirror {
  explicit mirror(mirror_actor::pointer) {}
  mirror_actor::behavior_type make_behavior() {
    return {[](const hanse::eris_capability& x) { return x; }};
  }
};

void only_the_level_travels(hanse::test::world& w) {
  w.start("a");
  w.start("b");
  const auto engine = w["a"].spawn_engine<mirror_actor, mirror>({});
  hanse::eris_capability sent{.level = 2, .root = {}};
  sent.root.key[0] = std::byte{1};
  const auto back = w.ask<hanse::eris_capability>(w["b"].remote<mirror_actor>(engine->id), sent);
  w.expect(back && back->level == 2 && back->root == hanse::eris_pair{}, "the program's own inspect is used");
}

} // namespace

TEST_CASE("a search registers Hanse's types, asks for the program's, and leaves it its own id for a capability") {
  const auto found = hanse::test::find_failure(only_the_level_travels);
  REQUIRE(found);
  CHECK(found->what.starts_with("the message types of mirror/1.0 are not registered"));
  CHECK(hanse::test::search(only_the_level_travels) == 1);

  CHECK(hanse::test::search<caf::id_block::own_types>(only_the_level_travels, {.seeds = 1}) == 0);
  CHECK(caf::query_type_id("hanse::eris_capability") == caf::id_block::own_types::begin);
}
