// An engine describes its handlers, and speaks the protocols of the interfaces that it extends.
#include "services/jobs.hpp"

#include "hanse/actors/engine/internal/description.hpp"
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

} // namespace description_test
