// A struct keeps the fields of its later versions. test/cluster/python/evolution_test.py tries that between engines.
#include "hanse/actors/engine/body.hpp"

#include <caf/deep_to_string.hpp>

#include <doctest/doctest.h>

namespace earlier {

struct lot {
  std::string product;
  hanse::unknown_fields unknown;
};

template <class Inspector>
bool inspect(Inspector& f, lot& x) {
  return f.object(x).fields(f.field("product", x.product), f.field("unknown", x.unknown));
}

} // namespace earlier

namespace hanse {
namespace {

/// Returns the body that an earlier version sends on.
bytes through_earlier_lot(const bytes& body) {
  return encode_body(std::get<0>(decode_body<earlier::lot>(body).value())).value();
}

TEST_CASE("a struct sends on the fields that follow its own in a list") {
  const auto body = encode_body(std::tuple{std::string{"cake"}, std::string{"nuts"}, std::vector{1, 2}}).value();
  CHECK(through_earlier_lot(body) == body);
}

TEST_CASE("a struct that came as a map with unknown names leaves as that map") {
  msgpack_writer out;
  out.array(1);
  out.map(3);
  for (const auto* text : {"id", "7", "product", "cake", "allergens", "nuts"}) out.text(text);
  const auto body = std::move(out).take();
  CHECK(through_earlier_lot(body) == body);
}

TEST_CASE("the member for unknown fields is no field of its own") {
  CHECK(encode_body(earlier::lot{"cake", {}}).value() == encode_body(std::tuple{std::string{"cake"}}).value());
  CHECK(caf::deep_to_string(earlier::lot{"cake", {}}).find("unknown") == std::string::npos);
}

TEST_CASE("a struct refuses more unknown fields than it could send on") {
  CHECK(decode_body<earlier::lot>(encode_body(std::vector<std::string>(5000)).value()).code() == errc::too_long);
}

} // namespace
} // namespace hanse
