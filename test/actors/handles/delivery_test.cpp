// A message that a handle has accepted arrives, or somebody is told.
#include "actors/handles/subject.hpp"

#if __has_include(<caf/typed_stream.hpp>)
#include <caf/flow/multicaster.hpp>
#include <caf/scheduled_actor/flow.hpp>
#include <caf/stream.hpp>

using streaming_actor = caf::typed_actor<caf::result<caf::stream>(caf::open_atom), caf::result<bool>(caf::get_atom)>;
HANSE_PROTOCOL(streaming_actor, "streaming/1.0")
#endif

namespace handles_test {

#if __has_include(<caf/typed_stream.hpp>)
TEST_CASE("the source and the reader of a stream are both told when their nodes lose each other") {
  two_sides s;
  const streaming_actor source = s.w.actors().spawn([](streaming_actor::pointer self) {
    const auto numbers = std::make_shared<caf::flow::multicaster<std::int32_t>>(self);
    return streaming_actor::behavior_type{[self, numbers](caf::open_atom) {
                                            return stream_of(self, numbers->as_observable(), std::chrono::seconds{1},
                                                             10);
                                          },
                                          [numbers](caf::get_atom) { return numbers->has_observers(); }};
  });
  s.spawned.push_back(source.address());
  const auto has_reader = [&] { return *s.w.ask<bool>(source, caf::get_atom_v); };
  const auto far = s.w["near"].remote<streaming_actor>(s.w["far"].host(source)->id);
  const auto numbers = s.w.ask<caf::stream>(far, caf::open_atom_v);
  REQUIRE(numbers);
  const auto reader = s.watcher();
  reader.run([stream = *numbers, seen = reader.seen](caf::event_based_actor* self) {
    self->observe_as<std::int32_t>(stream, 50, 10)
        .do_on_error([seen](const caf::error& why) { seen->push_back(text_of(why)); })
        .for_each([](std::int32_t) {});
  });
  s.w.run_for(5000);
  REQUIRE(has_reader());
  s.w.cut_off("near");
  s.w.run_for(300'000);
  CHECK_FALSE(has_reader());
  CHECK(reader.saw("unreachable"));
}
#endif

TEST_CASE("thousands of reliable messages that are sent at once all arrive in order") {
  two_sides s;
  const auto far = s.remote({.reliable = true});
  for (std::int32_t i = 0; i < 2500; ++i) compat::anon_send(far, i);
  s.w.run_until([&] { return s.seen->size() == 2500; });
  REQUIRE(s.seen->size() == 2500);
  CHECK(s.seen->back() == text_of(caf::make_message(std::int32_t{2499})));
  CHECK(s.warnings->empty());
}

TEST_CASE("a one-way message that fails is logged, or reported to a sender that asks for it") {
  for (const bool reliable : {false, true})
    for (const bool reports : {false, true}) {
      two_sides s;
      const auto nobody = s.w["near"].remote<subject_actor>(s.w.key("nobody").identity(),
                                                            {.reliable = reliable, .reports_failures = reports});
      const auto sender = s.watcher();
      sender.run([&](auto* self) { compat::send(self, nobody, std::int32_t{1}); });
      s.w.run_for(40'000);
      CHECK(sender.saw("no_route") == reports);
      CHECK(sender.seen->size() == (reports ? 1 : 0));
      if (!reports) CHECK(s.warned("message_lost"));
    }
}

TEST_CASE("a sender that asks for failures hears once of each unreliable message that waits for a link in vain") {
  two_sides s;
  const auto far = s.remote({.ttl_ms = 5000, .reports_failures = true});
  const auto sender = s.watcher();
  const auto send_three = [&] {
    sender.run([&](auto* self) {
      for (std::int32_t i = 0; i < 3; ++i) compat::send(self, far, i);
    });
    s.w.run_for(10'000);
  };
  const auto errors = [&] {
    return std::ranges::count_if(*sender.seen, [](const std::string& line) { return line.starts_with("error "); });
  };
  send_three();
  CHECK(s.seen->size() == 3);
  CHECK(errors() == 0);

  s.w.crash("far");
  s.w.run_for(1000);
  send_three();
  CHECK(errors() == 3);
}

TEST_CASE("a node that stops first delivers what was sent, even if it has no link yet") {
  for (const bool reliable : {false, true}) {
    two_sides s;
    const auto id = s.host();
    s.w.start("brief");
    compat::anon_send(s.w["brief"].remote<subject_actor>(id, {.reliable = reliable}), std::int32_t{1});
    s.w["brief"].stop();
    s.w.run_for(1000);
    CHECK(s.seen->size() == 1);
  }
}

TEST_CASE("what an engine sends just before its end arrives, even if its node has no link yet") {
  two_sides s;
  const auto receiver = s.host();
  remote_options options;
  SUBCASE("unreliable") {}
  SUBCASE("reliable") {
    options.reliable = true;
  }
  s.w.start("brief");
  const auto engine = s.spawn(std::make_shared<journal>());
  const auto hosted = s.w["brief"].host(engine, {});
  REQUIRE(hosted);
  auto* self = caf::actor_cast<subject_actor::pointer>(engine);
  internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(engine),
                   [self, to = s.w["brief"].remote<subject_actor>(receiver, options, hosted->id)] {
                     compat::send(self, to, std::int32_t{1});
                     self->quit();
                   });
  s.w.run_for(5000);
  CHECK(s.seen->size() == 1);
}

TEST_CASE("a node that stops says how many messages it could not deliver") {
  two_sides s;
  const auto far = s.remote({.reliable = true});
  REQUIRE(s.w.ask<std::string>(far, std::int32_t{1}));
  s.w.cut_off("far");
  compat::anon_send(far, std::int32_t{2});
  CHECK_FALSE(s.w["near"].stop());
  CHECK(s.warned("stopped_with_undelivered_messages"));
}

TEST_CASE("a sender can wait without blocking until its messages are handled") {
  two_sides s;
  for (const auto& to : {s.remote(), s.remote({.reliable = true}), s.child_of(s.remote()), s.spawn(s.seen)}) {
    s.seen->clear();
    std::optional<std::size_t> handled;
    s.watcher().run([&](auto* self) {
      for (std::int32_t i = 0; i < 100; ++i) compat::send(self, to, i);
      when_handled(self, to, [&](const caf::error& why) { handled = why ? 0 : s.seen->size(); });
    });
    s.w.run_until([&] { return handled.has_value(); });
    CHECK(handled == 100);
  }
}

TEST_CASE("a sender learns from its own node that its messages have left, in the order in which it has asked") {
  journal news;
  two_sides s;
  const auto far = s.remote();
  const auto sender = s.watcher();
  const auto send_batch = [&](const std::string& name, std::int32_t count) {
    sender.run([&news, far, name, count](auto* self) {
      for (std::int32_t i = 0; i < count; ++i) compat::send(self, far, i);
      when_sent(self, far, [&news, name](const caf::error& why) { news.push_back(why ? "failed" : name); });
    });
  };
  send_batch("first", 500);
  send_batch("empty", 0);
  s.w.run_for(0);
  CHECK(news.empty()); // there is no link yet
  REQUIRE(s.w.run_until([&] { return s.seen->size() == 500; }));
  CHECK(news == journal{"first", "empty"});

  send_batch("linked", 500);
  s.w.run_for(0);
  CHECK(news.back() == "linked");
  CHECK(s.seen->size() == 500);

  sender.run([&news, nobody = s.w["near"].remote<subject_actor>(identity{})](auto* self) {
    when_sent(self, nobody, [&news](const caf::error& why) { news.emplace_back(why ? "no receiver" : "sent"); });
  });
  s.w.run_for(0);
  CHECK(news.back() == "no receiver");

  s.w["near"].stop();
  send_batch("stopped", 1);
  s.w.run_for(0);
  CHECK(news.back() == "failed");
}

TEST_CASE("large arguments and answers travel in pieces, and keep the order of their sender") {
  two_sides s;
  for (const auto& to : {s.remote(), s.remote({.reliable = true}), s.child_of(s.remote())}) {
    s.seen->clear();
    const std::string large(3'000'000, 'x');
    const auto sender = s.watcher();
    sender.run([&](auto* self) {
      compat::send(self, to, large);
      compat::send(self, to, std::int32_t{1});
    });
    s.w.run_until([&] { return s.seen->size() == 2; });
    CHECK(*s.seen == journal{text_of(caf::make_message(large)), text_of(caf::make_message(std::int32_t{1}))});
    const auto answer = s.w.ask<caf::byte_buffer>(to, shop::large_atom_v, std::uint32_t{2'500'000});
    CHECK((answer && *answer == caf::byte_buffer(2'500'000, compat::byte_type{7})));
  }
}

TEST_CASE("reliable messages keep their order through two handles while the first one sends pieces or probes") {
  for (const bool is_large : {true, false}) {
    CAPTURE(is_large);
    two_sides s;
    const auto engine = s.host();
    const auto first = s.w["near"].remote<subject_actor>(engine, {.reliable = true});
    const auto second = s.w["near"].remote<subject_actor>(engine, {.reliable = true, .ttl_ms = 60'000});
    const auto sender = s.watcher();
    sender.run([&](auto* self) {
      if (is_large)
        compat::send(self, first, std::string(3'000'000, 'x'));
      else
        compat::send(self, first, shop::echo_atom_v, caf::make_message(sender.handle));
      compat::send(self, second, std::int32_t{1});
    });
    REQUIRE(s.w.run_until([&] { return s.seen->size() == 2; }));
    CHECK(s.seen->back() == text_of(caf::make_message(std::int32_t{1})));
  }
}

TEST_CASE("large messages that do not fit their receiver's share together arrive one after the other") {
  two_sides s;
  const auto far = s.remote();
  std::vector<test::reply<caf::byte_buffer>> answers;
  for (int i = 0; i < 4; ++i)
    answers.push_back(s.w.call<caf::byte_buffer>(far, shop::large_atom_v, std::uint32_t{34 << 20}));
  for (const auto& answer : answers) {
    REQUIRE(s.w.run_until([&] { return answer->has_value(); }));
    CHECK_MESSAGE(**answer, to_string((*answer)->error()));
  }
}

TEST_CASE("a small message of another actor does not wait for a large one") {
  two_sides s;
  const auto far = s.remote();
  REQUIRE(s.w.ask<std::string>(far, std::int32_t{1}));
  s.watcher().run([&](auto* self) { compat::send(self, far, std::string(8'000'000, 'x')); });
  s.w.run_for(1);
  REQUIRE(s.w.ask<std::string>(far, std::int32_t{2}));
  CHECK(s.seen->size() == 2);
  CHECK(s.w.run_until([&] { return s.seen->size() == 3; }));
}

TEST_CASE("a message beyond the limit fails at once, and an answer beyond it is in doubt") {
  two_sides s;
  const auto far = s.remote({.reliable = true});
  const auto before = s.w.now_ms();
  const auto sent = s.w.ask<std::string>(far, std::string(message_size_max, 'x'));
  CHECK(sent.error() == errc::too_long);
  CHECK(to_string(sent.error()).find(std::to_string(message_size_max)) != std::string::npos);
  CHECK(s.w.now_ms() == before);
  const auto answer = s.w.ask<caf::byte_buffer>(far, shop::large_atom_v, std::uint32_t{message_size_max});
  CHECK(answer.error() == errc::in_doubt);
}

} // namespace handles_test
