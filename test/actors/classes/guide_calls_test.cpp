// The calls that docs/guide/routing.md shows.
#include <doctest/doctest.h>
#include <hanse/hanse.hpp>

namespace guide_calls_test {

using namespace std::chrono_literals;

struct calculator {
  static constexpr auto protocol = "calculator/1.0";
  static std::int32_t add(std::int32_t a, std::int32_t b) { return a + b; }
  HANSE_METHODS(add)
};

std::int32_t three_plus_four(const hanse::remote<calculator>& handle) {
  const auto sum = handle.add(3, 4).within(30s).get();
  REQUIRE_MESSAGE(sum, (sum ? "" : to_string(sum.error())));
  return *sum;
}

hanse::expected<hanse::unit> call_a_group(caf::actor_system& system) {
  HANSE_TRY(const auto east, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(const auto west, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(const auto east_sums, east->spawn_engine<calculator>({}));
  HANSE_TRY(const auto west_sums, west->spawn_engine<calculator>({}));

  // [group]
  HANSE_TRY(const auto group, hanse::make_composite(1, {{east_sums.id, 1}, {west_sums.id, 1}}));
  const auto sums = hanse::identity_of(group);
  HANSE_TRY(auto client, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .groups = {{sums, group}}}));
  for (auto* server : {east.get(), west.get()}) {
    HANSE_CHECK(client->add(server->ticket()));
    HANSE_CHECK(server->add(client->ticket()));
  }
  const auto anyone = client->remote<calculator>(sums);
  // [group]
  for (const auto& id : {east_sums.id, west_sums.id}) // once they have answered, the client knows both engines
    CHECK(three_plus_four(client->remote<calculator>(id)) == 7);
  CHECK(three_plus_four(anyone) == 7);

  HANSE_CHECK(client->set_trust(west->id(), 200));
  // [constraints]
  const auto trusted = client->remote<calculator>(sums, {.routing = {.trust_min = 150}});
  HANSE_TRY(const auto decision, client->why(sums, {.trust_min = 150}));
  // [constraints]
  CHECK(three_plus_four(trusted) == 7);
  CHECK(decision.candidates.size() == 2);
  for (const auto& candidate : decision.candidates) CHECK(candidate.chosen == (candidate.node == west->id()));

  // [fallback]
  const auto patient =
      client->remote<calculator>(sums, {.ttl_ms = 3'600'000, .transport = {.security = hanse::security_kind::any}});
  // [fallback]
  // [hedged]
  HANSE_TRY(const auto sum, client->remote<calculator>(sums, {.hedged = true}).add(3, 4).within(30s).get());
  // [hedged]
  CHECK(sum == 7);
  CHECK(three_plus_four(patient) == 7);

  HANSE_TRY(const auto created, east->create_domain("lab"));
  HANSE_CHECK(east->spawn_engine<calculator>({.serves = {created.id()}}));
  HANSE_TRY(const auto lab, client->join(created.ticket()));
  // [key]
  const auto sticky = client->remote<calculator>(lab.id(), {.reliable = true, .routing = {.key = 17}});
  // [key]
  CHECK(three_plus_four(sticky) == 7);
  return hanse::ok();
}

TEST_CASE("the guides' calls reach a group and a domain") {
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto done = call_a_group(system);
  CHECK_MESSAGE(done, (done ? "" : to_string(done.error())));
}

} // namespace guide_calls_test
