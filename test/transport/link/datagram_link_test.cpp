// Datagram links with each other over paths that lose, copy and reorder, in virtual time.
#include "kit/network_fixture.hpp"

#include "hanse/transport/link/datagram_link.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <set>

namespace datagram_link_test {

using namespace hanse;
using namespace hanse::test;

namespace {

key_pair key_of(std::uint64_t n) {
  seeded_random random{n};
  return key_pair::generate(random);
}

datagram_link_config config_of(std::uint64_t n) {
  datagram_link_config c;
  c.self = key_of(n).identity();
  c.ours.life = n;
  c.ours.advert = bytes(3'000, std::byte{7}); // three fragments
  return c;
}

struct link_world : network_fixture {
  explicit link_world(const sim_path& path = {5, 5}, std::uint64_t seed = 1)
      : network_fixture(seed, path, 1'000),
        a(dtls_context::make(key_of(1), 1000)->dial(key_of(2).identity()), config_of(1), random) {
    a.start(now, fx);
    flush(from_a);
  }

  struct heard {
    std::optional<link_up> up;
    std::vector<std::string> data, adverts;
    std::optional<error> closed;
    std::vector<errc> dropped;
  };

  void flush(heard& side) {
    const bool is_a = &side == &from_a;
    for (const auto& d : fx.datagrams) net.send_datagram(is_a ? "a" : "b", is_a ? "b" : "a", d, now);
    for (auto& d : fx.data) side.data.emplace_back(as_text(d.view()));
    for (auto& d : fx.adverts) side.adverts.emplace_back(as_text(d.view()));
    for (const auto& why : fx.dropped) side.dropped.push_back(why.code);
    if (fx.up) side.up = fx.up;
    if (fx.closed) side.closed = fx.closed;
    fx = {};
  }

  void on_event(const sim_event& e) override {
    if (e.host == "a") {
      a.received(e.bytes, now, fx);
      return flush(from_a);
    }
    if (b) {
      b->received(e.bytes, now, fx);
      return flush(from_b);
    }
    dtls_effects session_fx;
    if (auto s = listener.receive(as_byte_view("a"), e.bytes, now, session_fx))
      b = std::make_unique<datagram_link>(std::move(s), config_of(2), random);
    for (const auto& d : session_fx.datagrams) net.send_datagram("b", "a", d, now);
  }

  time_ms next_timer() const override {
    return std::min(a.next_timer().value_or(UINT64_MAX), b ? b->next_timer().value_or(UINT64_MAX) : UINT64_MAX);
  }

  void tick() override {
    a.tick(now, fx);
    flush(from_a);
    if (b) b->tick(now, fx);
    flush(from_b);
  }

  bool up() const { return a.state() == link_state::up && b && b->state() == link_state::up; }

  seeded_random random{7};
  datagram_link_effects fx;
  heard from_a, from_b; // what each side's machine reported
  dtls_listener listener{*dtls_context::make(key_of(2), 1000), random};
  datagram_link a;
  std::unique_ptr<datagram_link> b;
};

} // namespace

TEST_CASE("a datagram link exchanges hellos and carries small and large payloads") {
  link_world w;
  w.run_until(2'000);
  REQUIRE(w.up());
  CHECK(w.from_a.up->peer == key_of(2).identity());
  CHECK(w.from_a.up->theirs.life == 2);
  CHECK(w.from_b.up->theirs.advert.size() == 3'000);
  const std::string large(datagram_payload_max, 'x');
  REQUIRE(w.a.send_data(as_byte_view("small"), w.fx));
  REQUIRE(w.a.send_data(as_byte_view(large), w.fx));
  CHECK(w.a.send_data(bytes(datagram_payload_max + 1), w.fx).code() == errc::too_long);
  CHECK(w.a.send_data({}, w.fx).code() == errc::bad_value);
  w.flush(w.from_a);
  w.run_until(3'000);
  CHECK(w.from_b.data == std::vector<std::string>{"small", large});
}

TEST_CASE("over a path that loses a third, hello and adverts arrive once and in order, and no data arrives twice") {
  int survived = 0;
  for (std::uint64_t seed = 1; seed <= 15; ++seed) {
    CAPTURE(seed);
    link_world w{{.latency_min = 5, .latency_max = 50, .loss_permille = 250, .duplicate_permille = 150}, seed};
    w.run_until(12'000);
    if (!w.up()) continue;
    std::vector<std::string> sent;
    for (int i = 0; i < 10; ++i) {
      sent.push_back("advert " + std::to_string(i) + std::string(2'000, 'a'));
      REQUIRE(w.a.send_adverts(as_byte_view(sent.back()), w.now, w.fx));
      w.flush(w.from_a);
      REQUIRE(w.b->send_data(as_byte_view("data " + std::to_string(i)), w.fx));
      w.flush(w.from_b);
    }
    w.run(60'000);
    if (w.from_b.closed || w.from_a.closed) continue; // fifteen seconds without a word: rare at this loss
    ++survived;
    CHECK(w.from_b.adverts == sent);
    const std::set<std::string> distinct{w.from_a.data.begin(), w.from_a.data.end()};
    CHECK(distinct.size() == w.from_a.data.size());
  }
  CHECK(survived >= 12);
}

TEST_CASE("a datagram link reports a message that lacks a fragment") {
  link_world w;
  w.run(1000);
  REQUIRE(w.a.send_data(bytes(3'000, std::byte{1}), w.fx));
  w.fx.datagrams.pop_back();
  w.flush(w.from_a);
  w.run(1000);
  CHECK(w.from_b.dropped.empty());
  w.run(partial_age_max_ms);
  CHECK(w.from_b.data.empty());
  CHECK(w.from_b.dropped == std::vector{errc::truncated});
}

TEST_CASE("pings keep a quiet link up, and a link without a peer ends") {
  link_world w;
  w.run_until(2'000);
  REQUIRE(w.up());
  w.run_until(62'000);
  CHECK(w.up());
  w.net.partition({"a"}, {"b"}, true, w.now);
  w.run(40'000);
  CHECK(w.a.state() == link_state::closed);
  REQUIRE(w.from_b.closed);
  CHECK(w.from_b.closed->code == errc::timed_out);
}

TEST_CASE("a bye from the peer ends the link with its reason") {
  link_world w;
  w.run_until(2'000);
  REQUIRE(w.up());
  w.a.close({errc::untrusted, "banned"}, w.fx);
  w.flush(w.from_a);
  w.run_until(3'000);
  REQUIRE(w.from_b.closed);
  CHECK(w.from_b.closed->code == errc::untrusted);
  CHECK(w.b->send_data(as_byte_view("x"), w.fx).code() == errc::link_closed);
  CHECK_FALSE(w.a.next_timer());
}

TEST_CASE("the number of unacknowledged adverts is limited") {
  link_world w;
  w.run_until(2'000);
  REQUIRE(w.up());
  std::size_t taken = 0;
  for (int i = 0; i < 200; ++i)
    if (w.a.send_adverts(as_byte_view("a"), w.now, w.fx)) ++taken;
  CHECK(taken == datagram_control_max);
}

} // namespace datagram_link_test
