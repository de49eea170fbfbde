// The calls that docs/guide/engines.md and docs/guide/routing.md show.
#include "actors/two_nodes.hpp"

#include "hanse/hanse.hpp"

#include <iostream>

namespace guide_calls_test {
namespace {

using namespace std::chrono_literals;

std::int32_t three_plus_four(caf::actor_system& system, const calculator_actor& calculator) {
  std::int32_t sum = 0;
  // [request]
  caf::scoped_actor self{system};
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
  auto request = self->mail(calc::add_atom_v, 3, 4).request(calculator, 30s);
#else // CAF 0.18
  auto request = self->request(calculator, 30s, calc::add_atom_v, 3, 4);
#endif
  std::move(request).receive([&](std::int32_t result) { sum = result; },
                             [](const caf::error& why) { std::cerr << to_string(why) << '\n'; });
  // [request]
  return sum;
}

hanse::expected<hanse::unit> call_a_group(node_fixture& f) {
  auto& system = f.system;
  const auto east = f.start("tls://127.0.0.1:0"), west = f.start("tls://127.0.0.1:0");
  HANSE_TRY(const auto east_sums, (east->spawn_engine<calculator_actor, calculator_engine>({})));
  HANSE_TRY(const auto west_sums, (west->spawn_engine<calculator_actor, calculator_engine>({})));

  // [group]
  HANSE_TRY(const auto group, hanse::make_composite(1, {{east_sums.id, 1}, {west_sums.id, 1}}));
  const auto sums = hanse::identity_of(group);
  HANSE_TRY(auto client, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .groups = {{sums, group}}}));
  for (auto* server : {east.get(), west.get()}) {
    HANSE_CHECK(client->add(server->ticket()));
    HANSE_CHECK(server->add(client->ticket()));
  }
  const auto anyone = client->remote<calculator_actor>(sums);
  // [group]
  for (const auto& id : {east_sums.id, west_sums.id}) // once they have answered, the client knows both engines
    CHECK(three_plus_four(system, client->remote<calculator_actor>(id)) == 7);
  CHECK(three_plus_four(system, anyone) == 7);

  HANSE_CHECK(client->set_trust(west->id(), 200));
  // [constraints]
  const auto trusted = client->remote<calculator_actor>(sums, {.routing = {.trust_min = 150}});
  HANSE_TRY(const auto decision, client->why(sums, {.trust_min = 150}));
  // [constraints]
  CHECK(three_plus_four(system, trusted) == 7);
  CHECK(decision.candidates.size() == 2);
  for (const auto& candidate : decision.candidates) CHECK(candidate.chosen == (candidate.node == west->id()));

  // [fallback]
  const auto patient = client->remote<calculator_actor>(
      sums, {.ttl_ms = 3'600'000, .transport = {.security = hanse::security_kind::any}});
  // [fallback]
  // [hedged]
  const auto hedged = client->remote<calculator_actor>(sums, {.hedged = true});
  caf::scoped_actor self{system};
  auto request = hanse::request_within(self.ptr(), hedged, 30s, calc::add_atom_v, 3, 4);
  // [hedged]
  std::move(request).receive([](std::int32_t sum) { CHECK(sum == 7); },
                             [](const caf::error& why) { FAIL(to_string(why)); });
  CHECK(three_plus_four(system, patient) == 7);

  HANSE_TRY(const auto created, east->create_domain("lab"));
  HANSE_CHECK((east->spawn_engine<calculator_actor, calculator_engine>({.serves = {created.id()}})));
  HANSE_TRY(const auto lab, client->join(created.ticket()));
  // [key]
  const auto sticky = client->remote<calculator_actor>(lab.id(), {.reliable = true, .routing = {.key = 17}});
  // [key]
  CHECK(three_plus_four(system, sticky) == 7);
  return hanse::ok();
}

} // namespace

TEST_CASE("the guides' calls reach a group and a domain") {
  node_fixture f;
  const auto done = call_a_group(f);
  CHECK_MESSAGE(done, (done ? "" : to_string(done.error())));
}

} // namespace guide_calls_test
