// An operator who still uses the identity of a domain's predecessor changes the members of the successor.
#include "actors/long_running/lab.hpp"

namespace long_use_test {

TEST_CASE("expel, replace and promote with the identity of a predecessor act in its successor") {
  lab t{{"a", "b", "c"}};
  auto last = parse_domain_ticket(t.domain_at("a").ticket())->value;
  auto next = last;
  const auto owner = t.w.key("next owner");
  last.successor = next.domain = owner.identity();
  ++last.version;
  next.stack.membership.parameters["predecessor"] = to_string(last.domain);
  REQUIRE(t.w["a"].join(to_ticket(sign(next, owner))));
  auto& domains = *t.w["a"].parts()->domains;
  REQUIRE(domains.publish(sign(last, t.w["a"].owner_key("lab"))));
  t.w.run_for(60'000);
  const auto b = t.w["b"].id();
  const auto report_of_b = [&] {
    t.w.run_for(5000);
    return *t.w["b"].parts()->domains->report(next.domain);
  };
  SUBCASE("expel") {
    REQUIRE(domains.expel(last.domain, b));
    CHECK(report_of_b().role == domain_role::expelled);
  }
  SUBCASE("replace") {
    REQUIRE(domains.replace(last.domain, b, t.w["c"].id()));
    CHECK(report_of_b().role == domain_role::expelled);
  }
  SUBCASE("promote") {
    REQUIRE(domains.promote(last.domain, b, 5));
    CHECK(report_of_b().level == 5);
  }
  SUBCASE("expel after the successor has expelled") {
    REQUIRE(domains.expel(next.domain, b));
    CHECK(domains.expel(last.domain, b));
  }
}

} // namespace long_use_test
