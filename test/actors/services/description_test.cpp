// An engine describes its handlers, and speaks the protocols of the interfaces that it extends.
#include "actors/services/jobs.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace description_test {

using namespace hanse;

template <class T>
std::string text_of() {
  return internal::describe_types(caf::make_type_id_list<T>(), nullptr);
}

TEST_CASE("a description has the types inside of empty lists and absent fields") {
  CHECK(text_of<second::job>() == "(second::job{text: text, priority?: int32})");
  CHECK(text_of<second::receipt>() == "(second::receipt{text: text, notes?: [text]})");
  CHECK(text_of<caf::get_atom>() == "(\"get\")");
}

TEST_CASE("a description goes on past invariants, and ends where a type contains itself") {
  CHECK(
      text_of<second::plan>() ==
      "(second::plan{name: text, owner: identity, input: bytes, costs: {text: (double, bool)}, steps: [second::plan], "
      "goal: (int32 | second::complaint{text: text, reason: text})})");
}

TEST_CASE("a refusal says what the handler expects") {
  const auto refused = decode_message(handlers_of<first::worker_actor>(), *encode_body(std::vector{7}));
  CHECK_MESSAGE(refused.error().detail.ends_with("expected (first::job{text: text})"), refused.error().detail);
}

TEST_CASE("an engine is called through the handle of an interface that its own extends") {
  test::world w{test::seed()};
  w.start("caller");
  const auto actor = w.actors().spawn([] {
    return caf::behavior{[](const first::job& j) { return first::receipt{j.text}; }, [](caf::get_atom) { return 7; }};
  });
  const auto id = w.start("far").host(caf::actor_cast<first::counting_actor>(actor))->id;
  CHECK(w.ask<first::receipt>(w["caller"].remote<first::worker_actor>(id), first::job{"a"}).value().text == "a");
  CHECK(w.ask<std::int32_t>(w["caller"].remote<first::counting_actor>(id), caf::get_atom_v).value() == 7);
}

} // namespace description_test
