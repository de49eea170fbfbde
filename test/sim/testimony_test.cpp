// The testimony of processes is judged without clocks, whichever node is heard first.
#include "hanse/lab/checks/testimony.hpp"

#include <doctest/doctest.h>

namespace testimony_test {

using namespace hanse::sim;
using enum testimony::kind;

/// Node 3 lies.
std::string verdict(std::vector<std::vector<testimony>> by_node) {
  checker judge{4};
  judge.exempt(3);
  hear(judge, by_node);
  judge.finish();
  return judge.verdict() ? std::string{to_string(judge.verdict()->what)} : "";
}

testimony sends(std::uint64_t number, std::uint32_t to) {
  return {sent, to, number, 0, true};
}

TEST_CASE("a delivery waits for its sending, and a confirmation for the handling") {
  const std::uint64_t number = 1ULL << 40;
  CHECK(verdict({{{delivered, 1, number}, {handled, 0, number}}, {sends(number, 0), {ended, 0, number}}}) == "");
  CHECK(verdict({{sends(number, 1), {ended, 0, number}}, {{delivered, 0, number}, {handled, 0, number}}}) == "");
}

TEST_CASE("testimony shows messages that are made up, repeated or lost") {
  CHECK(verdict({{{delivered, 1, 7}}}) == "authentic");
  CHECK(verdict({{{delivered, 1, 7}, {started}, {delivered, 1, 7}}, {sends(7, 0)}}) == "at_most_once");
  CHECK(verdict({{sends(7, 1), {ended, 0, 7}}}) == "no_acknowledged_loss");
  CHECK(verdict({{sends(7, 1)}}) == "one_outcome");
  CHECK(verdict({{sends(7, 1), {started}}}) == "");
}

TEST_CASE("testimony shows a message that overtakes its cause through a third node") {
  const std::vector<testimony> second{{delivered, 2, 8}, sends(9, 0), {started}},
      first{sends(7, 0), sends(8, 1), {started}};
  CHECK(verdict({{{delivered, 1, 9}, {delivered, 2, 7}}, second, first}) == "causal_order");
  CHECK(verdict({{{delivered, 2, 7}, {delivered, 1, 9}}, second, first}) == "");
}

TEST_CASE("testimony that contradicts its own order does not pass") {
  CHECK(verdict({{{delivered, 1, 8}, sends(7, 1)}, {{delivered, 0, 7}, sends(8, 0)}}) == "authentic");
}

TEST_CASE("testimony shows an advert that goes back, and a false accusation") {
  const std::vector<testimony> signer{{learned, 1, 5}, {learned, 1, 6}};
  CHECK(verdict({{{learned, 1, 5}, {learned, 1, 6}}, signer}) == "");
  CHECK(verdict({{{learned, 1, 6}, {learned, 1, 5}}, signer}) == "adverts_monotonic");
  CHECK(verdict({{{accused, 1}}}) == "no_false_proof");
  CHECK(verdict({{{accused, 3}}}) == "");
}

TEST_CASE("a liar that learns its own false advert from others holds no testimony up") {
  CHECK(verdict({{{delivered, 1, 8}},
                 {{learned, 3, 5}, sends(7, 3), sends(8, 0), {started}},
                 {},
                 {{delivered, 1, 7}, {learned, 3, 5}}}) == "");
}

} // namespace testimony_test
