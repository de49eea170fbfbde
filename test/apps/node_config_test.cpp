// Node configurations: what is read, what is refused and how it is told.
#include "apps/captured_run.hpp"
#include "hanse/node/config/node_config.hpp"
#include "kit/temporary_directory.hpp"

#include "hanse/actors/base/node_limits.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/protocols/routing/advert.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

namespace node_config_test {

using namespace hanse;
using namespace hanse::app;
using hanse::test::has;

namespace {

std::string refusal(const std::string& text) {
  auto config = parse_node_config(text, "/etc/hanse/config.json");
  REQUIRE(!config);
  CHECK(config.error() == errc::bad_config);
  return config.error().detail;
}

key_pair some_key(std::uint64_t seed) {
  seeded_random random{seed};
  return key_pair::generate(random);
}

} // namespace

TEST_CASE("the default configuration is valid and has the documented defaults") {
  auto config = parse_node_config(default_node_config("alice", "tls://0.0.0.0:7480"), "/etc/hanse/config.json");
  REQUIRE_MESSAGE(config, config.error().detail);
  CHECK(config->name == "alice");
  CHECK(config->key_file == "/etc/hanse/node.key");
  CHECK(config->data_dir == "/etc/hanse/data");
  CHECK(config->control.socket == "/etc/hanse/data/control.sock");
  CHECK(config->listen == std::vector<std::string>{"tls://0.0.0.0:7480"});
  CHECK(config->schemes == std::vector<std::string>{"tls", "unix", "spool", "circuit", "punch"});
  CHECK(!config->allow_private.has_value()); // the node's own addresses decide
  CHECK(!config->control.testing);
  REQUIRE(config->engines.size() == 1);
  CHECK(config->engines[0].parameters == "{}");
  CHECK(config->limits.handshakes == 64);
}

TEST_CASE("a file without a key has the default of node_options, except for the two that 0.2 documented") {
  const auto config = parse_node_config(R"({"name": "n", "key_file": "k"})", "config.json");
  REQUIRE(config);
  const node_options defaults;
  CHECK(config->schemes == defaults.schemes);
  for (const auto& range : limit_ranges) CHECK(config->limits.*range.member == defaults.limits.*range.member);
  CHECK(config->relay.bytes_per_second == defaults.relay.bytes_per_second);
  CHECK(config->spool.life_s == defaults.spool.life_s);
  CHECK(config->blocks.quota_bytes == defaults.blocks.quota_bytes);
  CHECK(config->log == log_level::info);
  CHECK(config->allow_private == false);
}

TEST_CASE("the settings of relayed messages become those of circuits, and each one gets a note") {
  const auto with = [](const std::string& settings) {
    return parse_node_config(R"({"name": "n", "key_file": "k", )" + settings + "}", "config.json");
  };
  const relay_settings defaults;
  const auto quotas = with(R"("relay": {"bytes_per_minute": 6000000, "bytes_per_minute_in_all": "60MiB"})").value();
  CHECK(quotas.relay.bytes_per_second == 100'000);
  CHECK(quotas.relay.bytes_per_second_in_all == 1 << 20);
  REQUIRE(quotas.outdated.size() == 2);
  CHECK(quotas.outdated[0] ==
        R"(relay.bytes_per_minute is read as "bytes_per_second": 100000; write that in its place)");

  const auto ignored = with(R"("relay": {"bytes_per_minute": "4MiB", "bytes_per_minute_in_all": 1,
                                         "bytes_per_second_in_all": 9000})")
                           .value();
  CHECK(ignored.relay.bytes_per_second == defaults.bytes_per_second);
  CHECK(ignored.relay.bytes_per_second_in_all == 9000);
  CHECK(ignored.outdated.size() == 2);
  CHECK(with(R"("relay": {"bytes_per_minute": 1})").value().relay.bytes_per_second == relay_rate_min);
  CHECK(with(R"("relay": {"bytes_per_minute": "much"})").code() == errc::bad_config);

  using texts = std::vector<std::string>;
  CHECK(with(R"("schemes": ["relay", "circuit"])").value().schemes == texts{"circuit"});
  seeded_random random{1};
  const auto relay = to_string(key_pair::generate(random).identity());
  const auto hidden = with(R"("schemes": ["tls", "relay"], "advertise": ["relay://)" + relay + "\"]").value();
  CHECK(hidden.schemes == texts{"tls", "circuit"});
  CHECK(hidden.advertise == texts{"circuit://" + relay});
  CHECK(hidden.outdated.size() == 2);
  CHECK(with(R"("schemes": ["tls"])").value().outdated.empty());
}

TEST_CASE("every key of a configuration is read") {
  auto friend_id = to_string(some_key(1).identity());
  auto ticket =
      to_ticket(sign(node_advert{some_key(2).identity(), 7, {{"tls://10.0.0.1:7480", 1}}, {}, "bob"}, some_key(2)));
  nlohmann::json j{{"name", "n"},
                   {"key_file", "/k"},
                   {"passphrase_file", "p"},
                   {"data_dir", "/d"},
                   {"control_socket", "/s/c.sock"},
                   {"listen", {"tls://127.0.0.1:0", "unix:///run/x"}},
                   {"advertise", {"tls://example.org:7480"}},
                   {"peers", {ticket}},
                   {"plugins", {"mine.so", "/opt/theirs.so"}},
                   {"permanent_links", {friend_id}},
                   {"schemes", {"tls", "unix"}},
                   {"allow_private", true},
                   {"testing", true},
                   {"trust", {{friend_id, 200}}},
                   {"log", {{"level", "debug"}, {"file", "n.log"}}},
                   {"metrics", {{"port", 9100}, {"address", "::1"}}},
                   {"limits", {{"links", 10}}},
                   {"blocks", {{"quota_bytes", 5'000'000'000}, {"quotas", {{friend_id, 0}}}}},
                   {"engines", {{{"name", "e"}, {"type", "echo"}, {"key_file", "e.key"}, {"parameters", {{"a", 1}}}}}}};
  auto config = parse_node_config(j.dump(), "/etc/hanse/config.json");
  REQUIRE_MESSAGE(config, config.error().detail);
  CHECK(config->passphrase_file == "/etc/hanse/p");
  CHECK(config->control.socket == "/s/c.sock");
  CHECK(config->peers.size() == 1);
  CHECK(config->plugins == std::vector<std::filesystem::path>{"/etc/hanse/mine.so", "/opt/theirs.so"});
  CHECK(config->permanent_links[0] == some_key(1).identity());
  CHECK(config->trust.at(some_key(1).identity()) == 200);
  CHECK(config->log == log_level::debug);
  CHECK(config->log_file == "/etc/hanse/n.log");
  CHECK(config->metrics.port == 9100);
  CHECK(config->limits.links == 10);
  CHECK(config->blocks.quota_bytes == 5'000'000'000);
  CHECK(config->blocks.quotas == std::map<identity, std::uint64_t>{{some_key(1).identity(), 0}});
  CHECK(config->engines[0].key_file == "/etc/hanse/e.key");
  CHECK(config->engines[0].parameters == "{\"a\":1}");
}

TEST_CASE("errors name the file, line and key, and are all reported at once") {
  auto text = refusal("{\n  \"name\": \"x\",\n  \"key_file\": \"k\",\n  \"lisen\": [\"tls://0.0.0.0:1\"],\n"
                      "  \"log\": {\n    \"level\": \"loud\"\n  },\n  \"metrics\": {\"port\": \"9100\"}\n}");
  CHECK(text ==
        "/etc/hanse/config.json:4: lisen: unknown key; did you mean \"listen\"?\n"
        "/etc/hanse/config.json:6: log.level: expected quiet, error, warning, info, debug or trace, found \"loud\"\n"
        "/etc/hanse/config.json:8: metrics.port: expected a whole number from 0 to 65535, found the text \"9100\"");
}

TEST_CASE("invalid values are refused") {
  auto with = [](const std::string& more) { return "{\"name\": \"x\", \"key_file\": \"k\", " + more + "}"; };
  CHECK(has(refusal("{}"), "the key \"name\" is missing"));
  CHECK(has(refusal("[]"), "expected an object, found a list"));
  CHECK(has(refusal(with("\"listen\": [\"127.0.0.1:80\"]")), "listen[0]: expected an address like"));
  CHECK(has(refusal(with("\"listen\": [\"tls://\"]")), "listen[0]"));
  CHECK(has(refusal(with("\"advertise\": [\"tls://example.org:0\"]")), "advertise[0]: port 0 cannot be dialled"));
  CHECK(has(refusal(with("\"listen\": [\"quic://a:1\"]")), "\"quic\" is not among the allowed schemes"));
  CHECK(has(refusal(with("\"schemes\": [\"tls\"], \"listen\": [\"unix:///x\"]")), "not among the allowed schemes"));
  CHECK(has(refusal(with("\"schemes\": [\"smtp\"]")),
            "schemes[0]: expected tls, unix, mem, dtls, spool, circuit, punch, or the scheme of a plug-in"));
  CHECK(has(refusal(with("\"peers\": [\"hticket1xyz\"]")), "peers[0]: expected a ticket"));
  CHECK(has(refusal(with("\"trust\": {\"bob\": 3}")), "trust.bob: expected an identity"));
  CHECK(has(refusal(with("\"trust\": {\"" + to_string(some_key(1).identity()) + "\": 256}")), "from 0 to 255"));
  CHECK(has(refusal(with("\"blocks\": {\"quotas\": {\"hk1bob\": 3}}")), "blocks.quotas.hk1bob: expected the name"));
  CHECK(has(refusal(with("\"blocks\": {\"quota_bytes\": -1}")), "blocks.quota_bytes: expected a whole number"));
  CHECK(has(refusal(with("\"permanent_links\": [\"x\"]")), "permanent_links[0]"));
  CHECK(has(refusal(with("\"engines\": [{\"name\": \"A B\", \"type\": \"echo\"}]")),
            "engines[0].name: expected 1 to 64 of"));
  CHECK(has(refusal(with("\"engines\": [{\"name\": \"a\", \"type\": \"t\"}, {\"name\": \"a\", \"type\": \"t\"}]")),
            "engines[1].name: another engine is called \"a\" already"));
  CHECK(has(refusal(with("\"engines\": [{\"name\": \"a\"}]")), "engines[0]: the key \"type\" is missing"));
  CHECK(has(refusal(with("\"limits\": {\"links\": -1}")), "limits.links: expected a whole number"));
  CHECK(has(refusal(with("\"allow_private\": \"yes\"")), "allow_private: expected true or false"));
}

TEST_CASE("a missing file is reported as not_found") {
  test::temporary_directory dir;
  CHECK(load_node_config(dir / "none.json").error() == errc::not_found);
}

} // namespace node_config_test
