// How messages get to a node: links first, then datagrams, then bundles.
#include "hanse/transport/pool/ways.hpp"

#include <doctest/doctest.h>

namespace ways_test {

using namespace hanse;

namespace {

identity node(std::uint64_t n) {
  static std::map<std::uint64_t, identity> made;
  const auto i = made.find(n);
  if (i != made.end()) return i->second;
  seeded_random random{n};
  return made[n] = key_pair::generate(random).identity();
}

constexpr transport_preferences any_security{false, false, security_kind::any};
constexpr transport_preferences rather_datagrams{false, false, security_kind::encrypted, true};
constexpr std::uint32_t hour = 3'600'000;

struct sample_view final : way_view {
  bool connected(const identity& n) const override { return links.contains(n); }
  std::vector<weighted_address> addresses_of(const identity& n) const override {
    const auto i = addresses.find(n);
    return i == addresses.end() ? std::vector<weighted_address>{} : i->second;
  }
  address_origin origin_of(const identity&) const override { return address_origin::advertised; }
  bool undialable(const identity& n) const override { return dead.contains(n); }
  bool is_away(const identity& n) const override { return away.contains(n); }
  bool has_datagram_link(const identity& n) const override { return datagrams.contains(n); }
  bool datagrams_failed(const identity& n) const override { return silent.contains(n); }
  bool takes_bundles(const identity& n) const override { return couriers.contains(n); }

  void listens(std::uint64_t n) { addresses[node(n)].push_back({"tls://192.0.43.7:" + std::to_string(n), 1}); }

  expected<way> to(std::uint64_t n, transport_preferences wanted = any_security, std::uint32_t ttl = 10'000) const {
    return choose_way(node(n), wanted, ttl, *this, policy);
  }
  std::string by(std::uint64_t n, transport_preferences wanted = any_security, std::uint32_t ttl = 10'000) const {
    const auto found = to(n, wanted, ttl);
    return found ? to_string(*found) : to_string(found.error());
  }

  std::set<identity> links, dead, away, couriers, datagrams, silent;
  std::map<identity, std::vector<weighted_address>> addresses;
  address_policy policy{{"tls", "spool"}};
};

} // namespace

TEST_CASE("every message uses a link that is up") {
  sample_view v;
  v.links.insert(node(1));
  CHECK(v.by(1, {true, true, security_kind::encrypted}) == "link");
}

TEST_CASE("a node's addresses with an unknown scheme are ignored, and its other addresses are used") {
  sample_view v;
  v.policy.schemes.insert("circuit");
  v.links.insert(node(2));
  v.addresses[node(1)] = {{"relay://" + to_string(node(2)), 9}};
  CHECK(v.by(1) == "permission_denied: unknown transport relay");
  v.addresses[node(1)].push_back({"circuit://" + to_string(node(2)), 1});
  CHECK(v.by(1) == "link");
}

TEST_CASE("an unordered, unreliable message travels by datagram if the node cannot be dialled") {
  sample_view v;
  v.policy.schemes.insert("dtls");
  v.addresses[node(1)] = {{"dtls://192.0.43.7:1", 1}};
  CHECK(v.by(1) == "dtls");
  CHECK(v.by(1, {}) == "dtls"); // forward secret
  CHECK(v.to(1, {true, false, security_kind::encrypted}).code() == errc::constraint);
  CHECK(v.to(1, {false, true, security_kind::encrypted}).code() == errc::constraint);
  v.listens(1);
  CHECK(v.by(1) == "link");
  v.dead.insert(node(1));
  CHECK(v.by(1, {}) == "dtls");
  v.datagrams.insert(node(3)); // it dialled us
  CHECK(v.by(3, {}) == "dtls");
  CHECK(v.to(3, {false, true, security_kind::encrypted}).code() == errc::no_address);
  v.policy.schemes.erase("dtls");
  CHECK(v.to(3, {}).code() == errc::no_address);
}

TEST_CASE("messages that prefer datagrams use them despite a link, and others do not") {
  sample_view v;
  v.policy.schemes.insert("dtls");
  v.addresses[node(1)] = {{"dtls://192.0.43.7:1", 1}};
  v.links.insert(node(1));
  CHECK(v.by(1, rather_datagrams) == "dtls");
  CHECK(v.by(1, {}) == "link");
  CHECK(v.by(1) == "link");
  v.listens(2);
  v.datagrams.insert(node(2)); // it dialled us
  CHECK(v.by(2, rather_datagrams) == "dtls");
  CHECK(v.by(2, {}) == "link");
}

TEST_CASE("a message that prefers datagrams uses the link if the node has no datagrams") {
  sample_view v;
  v.policy.schemes.insert("dtls");
  v.links.insert(node(1));
  CHECK(v.by(1, rather_datagrams) == "link"); // it speaks none
  v.listens(2);
  CHECK(v.by(2, rather_datagrams) == "link"); // which is dialled
  v.addresses[node(1)] = {{"dtls://192.0.43.7:1", 1}};
  v.silent.insert(node(1));
  CHECK(v.by(1, rather_datagrams) == "link");
  v.links.clear();
  CHECK(v.by(1, rather_datagrams) == "dtls"); // there is nothing else
  v.links.insert(node(1));
  v.silent.clear();
  CHECK(v.by(1, {true, false, security_kind::encrypted, true}) == "link"); // demands come first
  CHECK(v.by(1, {false, true, security_kind::encrypted, true}) == "link");
  v.policy.schemes.erase("dtls"); // this node has none
  v.datagrams.insert(node(1));
  CHECK(v.by(1, rather_datagrams) == "link");
}

TEST_CASE("a message that can wait travels in a bundle if the node accepts them and there is no other way") {
  sample_view v;
  v.couriers.insert(node(1));
  CHECK(v.by(1, any_security, hour) == "spool");
  CHECK(v.by(1, any_security, delay_tolerant_ttl_ms) == "spool");
  CHECK(v.to(1, any_security, delay_tolerant_ttl_ms - 1).code() == errc::constraint);
  CHECK(v.to(1, {}, hour).code() == errc::constraint);
  CHECK(v.to(2, any_security, hour).code() == errc::no_address);
  v.policy.schemes.erase("spool");
  CHECK(v.to(1, any_security, hour).code() == errc::no_address);
}

TEST_CASE("a message that can wait takes the spool when the node has been away for longer than a restart") {
  sample_view v;
  v.policy.schemes.insert("dtls");
  v.couriers.insert(node(1));
  v.listens(1);
  CHECK(v.by(1, any_security, hour) == "link");
  v.dead.insert(node(1));
  CHECK(v.by(1, any_security, hour) == "link");
  v.addresses[node(1)].push_back({"dtls://192.0.43.7:1", 1});
  CHECK(v.by(1, any_security, hour) == "dtls");
  v.silent.insert(node(1));
  CHECK(v.by(1, any_security, hour) == "link");
  v.away.insert(node(1));
  CHECK(v.by(1, any_security, hour) == "spool");
  CHECK(v.by(1, any_security) == "dtls"); // it cannot wait, so it tries again
}

TEST_CASE("carriers of any name are chosen by their delay, their size and what they offer") {
  sample_view v;
  v.policy.transports.push_back({.scheme = "mail", .form = address_form::name, .delay_ms = 60'000});
  v.policy.transports.push_back({.scheme = "radio", .form = address_form::name, .payload_max = 1024});
  v.policy.schemes.insert({"mail", "radio"});
  v.addresses[node(1)] = {{"mail://bob", 9}, {"radio://bob", 1}, {"pigeon://bob", 1}};
  const auto large = [&v](std::uint32_t ttl) { return choose_way(node(1), any_security, ttl, v, v.policy, 1025); };
  CHECK(v.by(1, any_security, hour) == "radio");
  CHECK(large(hour).value().carrier == "mail");
  CHECK(large(59'999).code() == errc::constraint);
  CHECK(v.to(1, {}, hour).code() == errc::constraint);
  CHECK(excluded_ways(node(1), any_security, 1000, v, v.policy) ==
        "not by pigeon: unknown transport pigeon; not by mail: the message lives less than the 60 s that this way may "
        "take");
  v.policy.transports.push_back({"ws", address_form::host_port, true, true});
  v.policy.schemes.insert("ws");
  v.addresses[node(1)].push_back({"ws://192.0.43.7:80", 1});
  CHECK(v.by(1, any_security, hour) == "link");
  CHECK(v.by(1, {false, false, security_kind::any, true}) == "radio");
}

} // namespace ways_test
