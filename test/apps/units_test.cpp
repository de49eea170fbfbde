// Files as people write them: units, comments and trailing commas.
#include "hanse/node/config/node_config.hpp"
#include "hanse/text/json/units.hpp"

#include <doctest/doctest.h>

namespace units_test {

using namespace hanse::app;

TEST_CASE("times and sizes with units are converted exactly") {
  CHECK(parse_quantity("5m", number_unit::milliseconds) == 300'000U);
  CHECK(parse_quantity("1h 30min", number_unit::seconds) == 5400U);
  CHECK(parse_quantity("2w 1d", number_unit::seconds) == 15U * 86'400);
  CHECK(parse_quantity("0.25s", number_unit::milliseconds) == 250U);
  CHECK(parse_quantity("16 GiB", number_unit::bytes) == 16ULL << 30);
  CHECK(parse_quantity("1.5MB", number_unit::bytes) == 1'500'000U);
  CHECK(parse_quantity("1.5ms", unit_of_key("p99_us")) == 1500U);
  CHECK(parse_quantity("2000us", unit_of_key("at_ms")) == 2U);
  CHECK(parse_quantity("2h", unit_of_key("minutes")) == 120U);
  CHECK(parse_quantity("2d", unit_of_key("overlap_hours")) == 48U);
  CHECK(parse_quantity("1GiB", unit_of_key("mebibytes")) == 1024U);
}

TEST_CASE("a quantity that is unclear, would be rounded or is too large is refused") {
  for (const auto* time : {"", "5", "m", ".s", "-5s", "1,5s", "1.2.3s", "5M", "1500ms", "5 GiB", "99999999999999999d"})
    CHECK_MESSAGE(!parse_quantity(time, number_unit::seconds), time);
  for (const auto* size : {"16G", "16Gb", "0.5B", "5m", "1GiB 1B", "20000000TiB"})
    CHECK_MESSAGE(!parse_quantity(size, number_unit::bytes), size);
}

TEST_CASE("a configuration may have comments, trailing commas, units and names of domains") {
  const auto config = parse_node_config(R"(// the node of the lab
    {"name": "a /* b */ \" // c,]", "key_file": "node.key", /* "limits": 7,
     */ "limits": {"idle_close_ms": "5m", "queue_bytes": "2MiB", }, // a "quote
     "blocks": {"quotas": {"lab": "1GiB"}}, "allow_private": "auto",
     "engines": [{"name": "e", "type": "echo", "serves": ["lab",]},],
    })",
                                        "config.json");
  REQUIRE_MESSAGE(config, to_string(config.error()));
  CHECK(config->name == "a /* b */ \" // c,]");
  CHECK(config->limits.idle_close_ms == 300'000);
  CHECK(config->limits.queue_bytes == 2U << 20);
  CHECK(config->quotas_by_name.at("lab") == 1U << 30);
  CHECK(config->engines.at(0).serves_named == std::vector<std::string>{"lab"});
  CHECK_FALSE(config->allow_private.has_value());
}

TEST_CASE("a mistake after a comment is reported in its own line") {
  const auto refusal = [](const std::string& rest) {
    return parse_node_config("/* one\ntwo */ {\"name\": \"a\", \"key_file\": \"k\",\n" + rest, "f").error().detail;
  };
  CHECK(refusal(R"("limits": {"heartbeat_ms": "5 GiB"}})").starts_with("f:3: limits.heartbeat_ms: expected"));
  CHECK(refusal(R"("limits": {"links": "5m"}})").starts_with("f:3: limits.links: expected"));
  for (const auto* rest : {R"("peers": [,]})", ",}", "} /* never closed"})
    CHECK(refusal(rest).starts_with("f:3: not valid"));
}

} // namespace units_test
