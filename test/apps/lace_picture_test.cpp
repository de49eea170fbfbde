// Pictures of a blocklace in which a key writes at two places: it is red, lanes are named, the picture stands alone.
// With HANSE_PICTURES=DIR the picture is left there to be looked at.
#include "apps/captured_run.hpp"
#include "domains/membership/lattice_kit.hpp"
#include "hanse/cli/watch/lace_picture.hpp"
#include "hanse/control/requests/lace_graph.hpp"

#include <cstdlib>
#include <fstream>
#include <nlohmann/json.hpp>

namespace lace_picture_test {

using namespace hanse;
using namespace hanse::test;

namespace {

/// Four members; the fourth says two things at once, which the first then acknowledges.
app::domain_graph_request::reply forked_domain() {
  permissions open;
  open.level_max[0] = open.level_max[1] = 100;
  const forger one{1}, three{3}, four{4}, five{5};
  const auto root = one.make(1, std::nullopt, {}, configure_op(fake_advert(1, {id(1)}, open), 1));
  const auto add3 = one.next(root, {}, add_op(id(3), 10, to_bytes("three"), 2));
  const auto add4 = one.next(add3, {}, add_op(id(4), 20, {}, 3));
  const auto add5 = one.next(add4, {}, add_op(id(5), 20, {}, 3));
  const auto put3 = three.make(1, std::nullopt, {add5.id}, put_op("motto", to_bytes("first"), 4));
  const auto put5 = five.make(1, std::nullopt, {put3.id}, put_op("<script>", to_bytes("x"), 5));
  const auto put4 = four.make(1, std::nullopt, {add5.id}, put_op("motto", to_bytes("second"), 5));
  const auto fork = four.make(1, std::nullopt, {add5.id}, put_op("motto", to_bytes("third"), 8));
  const auto again3 = three.next(put3, {put4.id}, put_op("place", to_bytes("here"), 6));
  const auto again5 = five.next(put5, {fork.id}, put_op("place", to_bytes("there"), 6));
  const auto ack = one.next(add5, {again3.id, again5.id}, ack_op(9));
  hand_node node{2}; // not one of the members: it writes nothing
  for (const auto& b : {root, add3, add4, add5, put3, put4, fork, put5, again3, again5, ack})
    node.take(id(9), b.wire.view());
  auto graph = app::graph_of(node.lattice.drawing(100), [](const identity& who) {
    return who == id(1) ? std::string{"alice"} : who == id(4) ? std::string{"mallory & <co>"} : std::string{};
  });
  graph.domain = domain_id();
  graph.name = "lab";
  return graph;
}

std::size_t count(const std::string& text, const std::string& part) {
  std::size_t n = 0;
  for (auto at = text.find(part); at != text.npos; at = text.find(part, at + 1)) ++n;
  return n;
}

std::string drawn(const app::domain_graph_request::reply& graph) {
  auto picture = app::draw_lace(graph);
  if (const auto* dir = std::getenv("HANSE_PICTURES")) std::ofstream{std::string{dir} + "/fork.svg"} << picture;
  return picture;
}

} // namespace

TEST_CASE("if a key writes at two places, both blocks and their creator are red") {
  const auto graph = forked_domain();
  REQUIRE(graph.blocks.size() >= 9);
  const auto svg = drawn(graph);
  CHECK(count(svg, "class=\"block bad") == 2);
  CHECK(count(svg, "(fork)") == 2);
  CHECK(count(svg, "class=\"head liar\"") == 1);
  CHECK(has(svg, ">forked<")); // not by colour alone
}

TEST_CASE("the picture needs no other files, and texts of peers are escaped") {
  const auto picture = drawn(forked_domain());
  CHECK(has(picture, "mallory &amp; &lt;co"));
  CHECK(!has(picture, "<script"));
  auto rest = picture;
  const std::string space = "http://www.w3.org/2000/svg";
  for (auto at = rest.find(space); at != rest.npos; at = rest.find(space)) rest.erase(at, space.size());
  for (const auto* part : {"http:", "https:", "src=", "href", "url(", "@import"}) CHECK(!has(rest, part));
  CHECK(has(picture, "prefers-color-scheme:dark"));
}

} // namespace lace_picture_test
