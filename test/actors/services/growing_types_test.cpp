// Two releases of a service call each other, although the second has added fields and a handler.
#include "actors/services/jobs.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace growing_types_test {

using namespace hanse;
using journal = std::vector<std::string>;

TEST_CASE("old and new callers reach old and new engines, and read their answers") {
  journal done;
  test::world w{test::seed()};
  w.start("caller");
  const auto older = w.start("old").spawn_engine<first::worker_actor, first::worker>({}, &done)->id;
  const auto newer = w.start("new").spawn_engine<second::worker_actor, second::worker>({}, &done)->id;

  CHECK(w.ask<first::receipt>(w["caller"].remote<first::worker_actor>(newer), first::job{"a"})->text == "a");
  const auto from_old = w.ask<second::receipt>(w["caller"].remote<second::worker_actor>(older), second::job{"b", 9});
  CHECK(from_old->text == "b");
  CHECK_FALSE(from_old->notes);
  const auto refused = w.ask<void>(w["caller"].remote<second::worker_actor>(older), second::complaint{"c", "late"});
  CHECK(refused.error() == errc::schema_mismatch);
  CHECK(done == journal{"a", "b"});
}

TEST_CASE("an old subscriber gets events that have grown, and does not take a new kind of event for one of them") {
  journal done;
  test::world w{test::seed()};
  const auto lab = w.start("a").create_domain("lab");
  const auto reader = w.actors().spawn<first::worker_actor::stateful_impl<first::worker>>(&done);
  REQUIRE(lab->topic<first::worker_actor>("jobs").subscribe(first::worker_actor{reader}));
  const auto jobs = lab->topic<second::worker_actor>("jobs");
  REQUIRE(jobs.publish(second::complaint{"not a job", "late"}));
  REQUIRE(jobs.publish(second::job{"urgent", 9}));
  w.run_for(1000);
  CHECK(done == journal{"urgent"});
}

TEST_CASE("a struct may grow wherever it stands") {
  using old_jobs = std::map<std::string, std::vector<first::job>>;
  using new_jobs = std::map<std::string, std::vector<second::job>>;
  const auto [shrunk, after] =
      decode_body<old_jobs, int>(*encode_body(new_jobs{{"k", {{"a", 1}, {"b", 2}}}}, 7)).value();
  CHECK(shrunk.at("k").at(1).text == "b");
  CHECK(after == 7);
  const auto [grown] = decode_body<new_jobs>(*encode_body(shrunk)).value();
  CHECK(grown.at("k").at(1).priority == 5);
}

TEST_CASE("a body without a name goes to the handler that has exactly its fields") {
  const auto handlers = handlers_of<caf::typed_actor<caf::result<void>(first::job), caf::result<void>(second::job)>>();
  CHECK(decode_message(handlers, *encode_body(first::job{"a"})).value().match_elements<first::job>());
  CHECK(decode_message(handlers, *encode_body(second::job{"a", 1})).value().match_elements<second::job>());
}

TEST_CASE("any other change is refused with the type and the field") {
  const auto missing = decode_body<second::complaint>(*encode_body(first::job{"a"})).error();
  CHECK_MESSAGE(missing.detail.find("second::complaint.reason") != std::string::npos, missing.detail);
  const auto retyped = decode_body<second::job>(*encode_body(second::complaint{"a", "b"})).error();
  CHECK_MESSAGE(retyped.detail.find("second::job.priority") != std::string::npos, retyped.detail);
}

TEST_CASE("atoms, optionals and tuples do not grow") {
  const auto pair = *encode_body(std::vector{1, 2});
  CHECK_FALSE(decode_body<caf::get_atom>(pair));
  CHECK_FALSE(decode_body<std::optional<int>>(pair));
  CHECK_FALSE(decode_body<std::tuple<int>>(pair));
  CHECK_FALSE(decode_body<std::vector<std::optional<int>>>(*encode_body(std::vector<std::vector<int>>{{}})));
}

} // namespace growing_types_test
