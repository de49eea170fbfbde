// The limits and schemes of node_options, which config.json sets too.
#include "actors/two_nodes.hpp"

namespace node_limits_test {

using namespace hanse;

TEST_CASE("a node without tuning has the default limits and schemes of node_options") {
  const node_options options;
  const node_tuning tuning;
  CHECK(tuning.link.handshake_ms == options.limits.handshake_timeout_ms);
  CHECK(tuning.link.ping_ms == options.limits.heartbeat_ms);
  CHECK(tuning.link.dead_ms == 3 * options.limits.heartbeat_ms);
  CHECK(std::ranges::is_permutation(tuning.schemes, options.schemes));
}

TEST_CASE("a limit replaces only its own setting in the tuning of a program") {
  node_tuning tuning;
  tuning.pool.queue_messages_max = 7;
  tuning.schemes = {"unix"};
  REQUIRE(internal::apply_limits({.limits = {.links = 10, .heartbeat_ms = 200}}, tuning));
  CHECK(tuning.pool.links_max == 10);
  CHECK(tuning.link.dead_ms == 600);
  CHECK(tuning.pool.queue_messages_max == 7);
  CHECK(tuning.schemes.size() == 1);
}

TEST_CASE_FIXTURE(node_fixture, "a node does not start with a limit or scheme that config.json would refuse") {
  CHECK(node::start(system, {.limits = {.links = 0}}).error().detail == "limits.links: expected 1 to 100000, found 0");
  CHECK(node::start(system, {.schemes = {"tcp"}}).code() == errc::bad_config);
}

TEST_CASE_FIXTURE(node_fixture, "a node uses only the schemes of its options") {
  const auto there = start("tls://127.0.0.1:0");
  const auto usual = start("");
  const auto without_tls = start("", {.schemes = {"unix"}});
  REQUIRE(usual->add(there->ticket()));
  REQUIRE(without_tls->add(there->ticket()));
  CHECK(usual->why(there->id())->outcome == errc::none);
  CHECK_FALSE(without_tls->why(there->id())->outcome == errc::none);
}

} // namespace node_limits_test
