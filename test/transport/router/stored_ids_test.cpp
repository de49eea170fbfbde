// Ids across a restart.
#include "hanse/transport/router/internal/stored_ids.hpp"

#include "router_parts_rig.hpp"

namespace router_parts_test {

TEST_CASE("ids: there is none before a lease is on the disk, and none comes again after a restart with a slow clock") {
  const capacity limits;
  const time_us now = 1'800'000'000'000'000, earlier = now - 20'000'000;
  stored_ids before{limits}, after{limits};
  const auto lease = before.lease_to_persist(now);
  REQUIRE(lease);
  CHECK_FALSE(before.next(now));
  before.lease_persisted(lease->value);
  const auto first = before.next(now, 3);
  REQUIRE(first);
  CHECK(before.last() == *first + 2);

  REQUIRE(after.restore(lease->change, earlier));
  const auto next_lease = after.lease_to_persist(earlier);
  REQUIRE(next_lease);
  after.lease_persisted(next_lease->value);
  CHECK(after.next(earlier).value_or(0) > before.last());
}

} // namespace router_parts_test
