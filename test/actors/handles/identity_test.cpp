// Who is behind a handle, how long it lives, and who may end it. differential_test.cpp has what CAF decides.
#include "actors/handles/subject.hpp"

namespace handles_test {

TEST_CASE("all handles to one engine are equal, whatever their options") {
  two_sides s;
  const auto id = s.host();
  auto& near = s.w["near"];
  CHECK(near.remote<subject_actor>(id) == near.remote<subject_actor>(id));
  CHECK(near.remote<subject_actor>(id) == near.remote<subject_actor>(id, {.reliable = true}));
  CHECK(near.remote<subject_actor>(id) != s.remote());
}

TEST_CASE("a handle that comes back is the original, also from a third node") {
  two_sides s;
  s.w.start("third");
  const auto third = s.w["third"].host(s.spawn(s.seen));
  const auto child = s.child_of(s.remote());
  const sink_actor own = s.w.actors().spawn([]() -> sink_actor::behavior_type { return {[](std::int32_t) {}}; });
  std::optional<caf::message> echoed;
  s.watcher().run([&](auto* self) {
    const auto handles = caf::make_message(own, caf::actor_cast<caf::actor>(child), caf::actor{});
    compat::request(self, s.w["near"].remote<subject_actor>(third->id), caf::infinite, shop::echo_atom_v, handles)
        .then([&](shop::echo_atom, const caf::message& m) { echoed = m; });
  });
  REQUIRE(s.w.run_until([&] { return echoed.has_value(); }));
  CHECK(echoed->get_as<sink_actor>(0) == own);
  CHECK(echoed->get_as<caf::actor>(1) == caf::actor_cast<caf::actor>(child));
  CHECK(!echoed->get_as<caf::actor>(2));
  CHECK(s.w["near"].local_engines()->empty());
}

TEST_CASE("a child lives while another node holds its handle, and ends after the last one is gone") {
  two_sides s;
  auto child = s.child_of(s.remote());
  s.w.run_for(600'000);
  REQUIRE(s.w.ask<std::string>(child, std::int32_t{1}));
  CHECK(s.w["far"].local_engines()->size() == 1);
  child = nullptr;
  CHECK(s.w.run_until([&] { return s.seen->back().starts_with("ended"); }, 100'000));
}

TEST_CASE("a reference that was never given out reaches nothing") {
  two_sides s;
  const auto child = s.child_of(s.remote());
  auto body = encode(call_header{.target = {{std::byte{1}}}, .types = "int32_t"});
  append(body, *encode_body(1));
  auto p = note_to({}, s.w["far"].id(), actors_protocol(), shared_bytes{body});
  p.message.kind = message_kind::ask;
  auto answer = s.w["near"].send(std::move(p));
  s.w.run_for(1000);
  CHECK(answer.get().fault.value().code == errc::engine_down);
  CHECK(s.seen->empty());
}

TEST_CASE("a stranger cannot end an engine by an exit message, a link or an error") {
  two_sides s;
  const auto far = s.remote();
  const auto stranger = s.watcher();
  stranger.run([&](auto* self) {
    self->send_exit(far, caf::exit_reason::kill);
    self->link_to(far);
    compat::send(self, caf::actor_cast<caf::actor>(far), caf::make_error(caf::sec::runtime_error));
  });
  s.w.run_for(2000);
  CHECK(stranger.saw("permission_denied"));
  CHECK(s.warned("link_or_exit_failed"));
  CHECK(s.warned("message_refused"));
  stranger.run([](auto* self) { self->quit(caf::exit_reason::kill); });
  s.w.run_for(5000);
  CHECK(s.w.ask<std::string>(far, std::int32_t{1}));
}

TEST_CASE("a monitor fires within seconds if the engine is unknown, has ended, or cannot be reached") {
  two_sides s;
  auto id = s.host();
  std::string reason = "unreachable";
  SUBCASE("unknown") {
    id = s.w.key("nobody").identity();
  }
  SUBCASE("ended") {
    s.w.run_for(1000);
    compat::anon_send(s.w["far"].remote<subject_actor>(id), shop::quit_atom_v,
                      caf::make_error(shop::shop_error::empty));
    reason = text_of(caf::make_error(shop::shop_error::empty));
  }
  SUBCASE("its node is down") {
    s.w.run_for(1000);
    s.w.crash("far");
  }
  s.w.run_for(60'000);
  const auto monitor = s.watcher();
  monitor.run([&](auto* self) { self->monitor(s.w["near"].remote<subject_actor>(id)); });
  CHECK(s.w.run_until([&] { return monitor.saw(reason); }, 7000));
}

TEST_CASE("a handle that nobody monitors works when its engine starts much later") {
  two_sides s;
  const auto early = s.w["near"].remote<subject_actor>(s.w.key("late").identity());
  s.w.run_for(60'000);
  s.host({.key = s.w.key("late")});
  CHECK(s.w.ask<std::string>(early, std::int32_t{1}));
}

TEST_CASE("the monitor of a child fires when the child's node is lost or has restarted") {
  for (const bool restarts : {false, true}) {
    two_sides s;
    const auto monitor = s.watcher();
    monitor.run([child = s.child_of(s.remote())](auto* self) { self->monitor(child); });
    s.w.run_for(20'000);
    REQUIRE(monitor.ends->empty());
    s.w.crash("far");
    if (restarts) s.w.restart("far");
    CHECK(s.w.run_until([&] { return monitor.saw("down"); }, 7000));
  }
}

} // namespace handles_test
