// DTLS sessions with each other over paths that lose, copy and reorder; cookies; strangers. Virtual time: OpenSSL's own
// clock plays no part. Only keys and nonces differ between runs.
#include "kit/network_fixture.hpp"
#include "transport/session/tls_peer.hpp"

#include "hanse/transport/session/dtls_session.hpp"

#include <doctest/doctest.h>

#include <set>

namespace dtls_session_test {

using namespace hanse;
using namespace hanse::test;

namespace {

key_pair key_of(std::uint64_t n) {
  seeded_random random{n};
  return key_pair::generate(random);
}

dtls_context context_of(std::uint64_t n) {
  return *dtls_context::make(key_of(n), 1000);
}

const auto source = as_byte_view("192.0.2.1:4000");

/// A dialer at host "a" and a listener at host "b".
struct world : network_fixture {
  explicit world(const sim_path& path = {5, 5}, std::uint64_t seed = 1, std::optional<identity> expected = {})
      : network_fixture(seed, path, 1'000), a(context_of(1).dial(expected)) {
    perform("a", a->start(now, fx));
  }

  void perform(const std::string& host, const expected<unit>& result) {
    if (!result && why.code == errc::none) why = result.error();
    for (const auto& d : std::exchange(fx.datagrams, {})) {
      CHECK(d.size() <= dtls_datagram_max);
      ++sent[host];
      net.send_datagram(host, host == "a" ? "b" : "a", d, now);
    }
    for (auto& m : std::exchange(fx.messages, {})) got[host].emplace_back(as_text(m));
  }

  void on_event(const sim_event& e) override {
    if (const auto& session = e.host == "a" ? a : b) return perform(e.host, session->receive(e.bytes, now, fx));
    b = listener.receive(source, e.bytes, now, fx);
    perform("b", ok());
  }

  time_ms next_timer() const override {
    return std::min(a->next_timer().value_or(UINT64_MAX), b ? b->next_timer().value_or(UINT64_MAX) : UINT64_MAX);
  }

  void tick() override {
    perform("a", a->tick(now, fx));
    if (b) perform("b", b->tick(now, fx));
  }

  bool established() const {
    return a->state() == session_state::established && b && b->state() == session_state::established;
  }

  seeded_random random{7};
  dtls_effects fx;
  dtls_listener listener{context_of(2), random};
  std::unique_ptr<dtls_session> a, b;
  std::map<std::string, std::size_t> sent;             ///< datagrams, by host
  std::map<std::string, std::vector<std::string>> got; ///< messages, by host
  error why;
};

} // namespace

TEST_CASE("two nodes agree on identities and on an encrypted suite with forward secrecy") {
  world w{{5, 5}, 1, key_of(2).identity()};
  w.run_until(2'000);
  REQUIRE(w.established());
  CHECK(w.a->peer() == key_of(2).identity());
  CHECK(w.b->peer() == key_of(1).identity());
  CHECK(w.a->cipher() == "ECDHE-ECDSA-CHACHA20-POLY1305");
  CHECK(w.sent["a"] + w.sent["b"] <= 10); // hello, cookie, hello, two flights, the last one
}

TEST_CASE("a dialler refuses a peer with another identity than expected, and the peer gets the reason") {
  world w{{5, 5}, 1, key_of(3).identity()};
  w.run_until(2'000);
  CHECK(w.a->state() == session_state::closed);
  CHECK(w.why.code == errc::wrong_peer);
  REQUIRE(w.b);
  CHECK(w.b->state() == session_state::closed);
}

TEST_CASE("a key that was made for DTLS is valid for its node for some days only") {
  const time_ms now = 10 * dtls_delegation_ms;
  const time_ms late = now - dtls_delegation_ms - clock_skew_max_ms - 1'000;
  const time_ms early = now + clock_skew_max_ms + 1'000; // the key would be valid for too long
  for (const time_ms made : {now - dtls_delegation_ms, late, early}) {
    CAPTURE(made);
    seeded_random random{8};
    const auto a = dtls_context::make(key_of(1), made)->dial(key_of(2).identity());
    dtls_listener listener{*dtls_context::make(key_of(2), now), random};
    std::unique_ptr<dtls_session> b;
    dtls_effects to_a, to_b;
    (void)a->start(now, to_b);
    for (int flight = 0; flight < 10; ++flight) {
      for (const auto& d : std::exchange(to_b.datagrams, {})) {
        if (b)
          (void)b->receive(d, now, to_a);
        else
          b = listener.receive(source, d, now, to_a);
      }
      for (const auto& d : std::exchange(to_a.datagrams, {})) (void)a->receive(d, now, to_b);
    }
    REQUIRE(b);
    CHECK((b->state() == session_state::established) == (made != late && made != early));
  }
}

TEST_CASE("despite loss, duplicates and reordering, nothing arrives twice or altered") {
  std::size_t established = 0, delivered = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    world w{{.latency_min = 5, .latency_max = 60, .loss_permille = 200, .duplicate_permille = 200}, seed};
    w.run_until(10'000);
    if (!w.established()) continue; // ten seconds were not enough: dialled again in real life
    ++established;
    for (int i = 0; i < 50; ++i) {
      w.perform("a", w.a->send(as_byte_view("m" + std::to_string(i)), w.fx));
      w.run(10);
    }
    w.run(1'000);
    std::set<std::string> distinct{w.got["b"].begin(), w.got["b"].end()};
    CHECK(distinct.size() == w.got["b"].size());
    delivered += distinct.size();
  }
  CHECK(established >= 38);
  CHECK(delivered >= established * 35);
}

TEST_CASE("a lost last flight is sent again") {
  world w;
  while (!w.b || w.b->state() != session_state::established) REQUIRE(w.step(2'000));
  CHECK(w.net.advance(w.now += 5).size() >= 1); // lost
  REQUIRE(w.a->state() == session_state::handshaking);
  w.run(1'000);
  CHECK(w.established());
}

TEST_CASE("a handshake without answers times out after few datagrams") {
  world w{{.loss_permille = 1000}};
  w.run_until(20'000);
  CHECK(w.a->state() == session_state::closed);
  CHECK(w.why.code == errc::timed_out);
  CHECK(w.sent["a"] <= 8);
}

TEST_CASE("the number of bytes in a handshake over datagrams is limited, repetitions included") {
  world w;
  REQUIRE(w.step(2'000)); // the hello arrives
  const auto answers = w.net.advance(w.now = 3'000);
  REQUIRE(!answers.empty());
  std::size_t received = 0;
  expected<unit> result = ok();
  for (; result && received <= 2 * dtls_handshake_input_max; received += answers[0].bytes.size())
    result = w.a->receive(answers[0].bytes, w.now, w.fx);
  CHECK(result.code() == errc::too_long);
  CHECK(received <= dtls_handshake_input_max + answers[0].bytes.size());
}

TEST_CASE("a duplicate record is delivered once, whenever it arrives") {
  world w;
  w.run_until(2'000);
  REQUIRE(w.established());
  dtls_effects fx;
  std::vector<bytes> datagrams;
  for (int i = 0; i < 100; ++i) REQUIRE(w.a->send(as_byte_view("x"), fx));
  dtls_effects at_b;
  for (int round = 0; round < 3; ++round)
    for (const auto& d : fx.datagrams) REQUIRE(w.b->receive(d, w.now, at_b));
  CHECK(at_b.messages.size() == 100);
}

TEST_CASE("altered and forged datagrams are ignored, and the session continues") {
  world w;
  w.run_until(2'000);
  REQUIRE(w.established());
  dtls_effects fx;
  REQUIRE(w.a->send(as_byte_view("good"), fx));
  seeded_random random{5};
  dtls_effects at_b;
  for (int i = 0; i < 2'000; ++i) {
    bytes d = fx.datagrams[0];
    d[random.below(d.size())] ^= static_cast<std::byte>(1 + random.below(255));
    REQUIRE(w.b->receive(d, w.now, at_b));
    d.resize(random.below(1'300));
    random.fill(d);
    REQUIRE(w.b->receive(d, w.now, at_b));
  }
  CHECK(at_b.messages.empty());
  REQUIRE(w.b->receive(fx.datagrams[0], w.now, at_b));
  CHECK(at_b.messages.size() == 1);
}

TEST_CASE("a session refuses messages that are empty, too long, too early or too late") {
  world w;
  dtls_effects fx;
  CHECK(w.a->send(as_byte_view("early"), fx).code() == errc::unauthenticated);
  w.run_until(2'000);
  REQUIRE(w.established());
  CHECK(w.a->send({}, fx).code() == errc::bad_value);
  CHECK(w.a->send(bytes(dtls_message_max + 1), fx).code() == errc::too_long);
  REQUIRE(w.a->send(bytes(dtls_message_max), fx));
  CHECK(fx.datagrams.back().size() <= dtls_datagram_max);
  fx = {};
  w.a->shutdown(fx);
  REQUIRE(fx.datagrams.size() == 1);
  CHECK(w.b->receive(fx.datagrams[0], w.now, w.fx).code() == errc::link_closed);
  CHECK(w.a->send(as_byte_view("late"), fx).code() == errc::link_closed);
}

TEST_CASE("a repeated last flight is answered a limited number of times, with fewer bytes than it has") {
  world w;
  std::vector<bytes> flights;
  while (!w.established() && w.now < 2'000)
    for (const auto& e : w.net.advance(w.now += 5)) {
      if (e.host == "b") flights.push_back(e.bytes);
      w.on_event(e);
    }
  std::size_t in = 0, out = 0, answers = 0;
  for (int i = 0; i < 1'000; ++i) {
    dtls_effects fx;
    REQUIRE(w.b->receive(flights.back(), w.now, fx));
    in += flights.back().size();
    answers += fx.datagrams.size();
    for (const auto& d : fx.datagrams) out += d.size();
  }
  CHECK(answers == dtls_answers_max);
  CHECK(out < in);
}

TEST_CASE("a listener stores nothing about strangers, and answers with fewer bytes than it got") {
  seeded_random random{9};
  dtls_listener listener{context_of(2), random};
  const auto dialer = context_of(1).dial(std::nullopt);
  dtls_effects hello, out;
  REQUIRE(dialer->start(0, hello));
  REQUIRE(hello.datagrams.size() == 1);
  const auto& first = hello.datagrams[0];
  SUBCASE("every source gets its own cookie and no session") {
    for (int i = 0; i < 1'000; ++i) {
      out = {};
      CHECK_FALSE(listener.receive(as_byte_view("host" + std::to_string(i)), first, 0, out));
      REQUIRE(out.datagrams.size() == 1);
      CHECK(out.datagrams[0].size() <= first.size());
    }
  }
  SUBCASE("a cookie is only valid for its source and for a limited time") {
    CHECK_FALSE(listener.receive(source, first, 0, out));
    dtls_effects second;
    REQUIRE(dialer->receive(out.datagrams[0], 0, second));
    REQUIRE(second.datagrams.size() == 1);
    const auto& with_cookie = second.datagrams[0];
    dtls_effects answer;
    CHECK_FALSE(listener.receive(as_byte_view("192.0.2.1:4001"), with_cookie, 0, answer));
    CHECK_FALSE(listener.receive(source, with_cookie, 2 * dtls_cookie_ms, answer));
    for (const auto& d : answer.datagrams) CHECK(d.size() <= with_cookie.size());
  }
  SUBCASE("a cookie is still valid after one change of the secret") {
    CHECK_FALSE(listener.receive(source, first, 0, out));
    dtls_effects second, answer;
    REQUIRE(dialer->receive(out.datagrams[0], 0, second));
    CHECK(listener.receive(source, second.datagrams[0], dtls_cookie_ms + 1, answer) != nullptr);
  }
  SUBCASE("an invented cookie is refused") {
    CHECK_FALSE(listener.receive(source, first, 0, out));
    dtls_effects second;
    REQUIRE(dialer->receive(out.datagrams[0], 0, second));
    for (std::size_t i = 0; i < second.datagrams[0].size(); ++i) {
      bytes forged = second.datagrams[0];
      forged[i] ^= std::byte{1};
      dtls_effects answer;
      const auto made = listener.receive(source, forged, 0, answer);
      // Only the cookie is proof of the source: session id length, version, … are the handshake's to refuse.
      if (i >= 13 + 12 + 2 + 32 + 1 + 1 && i < 13 + 12 + 2 + 32 + 1 + 1 + 16) CHECK_FALSE(made);
    }
  }
  SUBCASE("garbage gets no answer") {
    for (int i = 0; i < 5'000; ++i) {
      bytes d(random.below(300));
      random.fill(d);
      CHECK_FALSE(listener.receive(source, d, 0, out));
      if (d.size() > 14) {
        d[0] = std::byte{22};
        d[3] = d[4] = std::byte{0};
        d[13] = std::byte{1};
        CHECK_FALSE(listener.receive(source, d, 0, out));
      }
    }
    for (std::size_t n = 0; n < first.size(); ++n)
      CHECK_FALSE(listener.receive(source, byte_view{first}.first(n), 0, out));
    CHECK(out.datagrams.empty());
    CHECK_FALSE(listener.receive(source, first, 0, out)); // and it still works
    CHECK(out.datagrams.size() == 1);
  }
}

TEST_CASE("a peer without a certificate, with another chain, or with a weak suite is refused") {
  // A stranger of bare OpenSSL. The chain is what it shows; the first certificate's key is `key`.
  const auto attempt = [](EVP_PKEY* key, std::vector<X509*> chain, const char* suites) {
    ssl_context ctx{SSL_CTX_new(DTLS_method())};
    SSL_CTX_set_options(ctx.get(), SSL_OP_NO_QUERY_MTU);
    SSL_CTX_set_cipher_list(ctx.get(), suites);
    SSL_CTX_set_alpn_protos(ctx.get(), reinterpret_cast<const unsigned char*>("\x10hanse-datagram/1"), 17);
    if (key) {
      SSL_CTX_use_certificate(ctx.get(), chain[0]);
      SSL_CTX_use_PrivateKey(ctx.get(), key);
      for (std::size_t i = 1; i < chain.size(); ++i) SSL_CTX_add1_chain_cert(ctx.get(), chain[i]);
    }
    ssl_object ssl{SSL_new(ctx.get())};
    SSL_set_bio(ssl.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_mtu(ssl.get(), 16'000); // one write a flight: a memory BIO keeps no boundaries
    SSL_set_connect_state(ssl.get());
    seeded_random random{9};
    dtls_listener listener{context_of(2), random};
    std::unique_ptr<dtls_session> session;
    errc why = errc::none;
    for (int i = 0; i < 5; ++i) {
      SSL_do_handshake(ssl.get());
      char* data = nullptr;
      const long n = BIO_get_mem_data(SSL_get_wbio(ssl.get()), &data);
      const bytes d = to_bytes(std::as_bytes(std::span{data, static_cast<std::size_t>(n)}));
      (void)BIO_reset(SSL_get_wbio(ssl.get()));
      dtls_effects fx;
      if (session) {
        if (auto r = session->receive(d, 0, fx); !r) why = r.code();
      } else {
        session = listener.receive(source, d, 0, fx);
      }
      for (const auto& out : fx.datagrams) {
        BIO_write(SSL_get_rbio(ssl.get()), out.data(), static_cast<int>(out.size()));
        SSL_do_handshake(ssl.get());
      }
    }
    ERR_clear_error();
    const bool in = session && session->state() == session_state::established;
    return std::pair{in, why};
  };
  const char* suite = "ECDHE-ECDSA-CHACHA20-POLY1305";
  const auto node = ed25519_key(5), other = ed25519_key(6);
  const evp_key leaf_key{EVP_EC_gen("P-256")};
  const auto root = certificate(node.get(), node.get());
  const auto leaf = certificate(leaf_key.get(), node.get(), "CN-of-test", "19700107000000Z");
  CHECK(attempt(leaf_key.get(), {leaf.get(), root.get()}, suite).first);
  const auto for_ever = certificate(leaf_key.get(), node.get());
  CHECK(attempt(leaf_key.get(), {for_ever.get(), root.get()}, suite) == std::pair{false, errc::handshake_failed});
  CHECK(attempt(nullptr, {}, suite) == std::pair{false, errc::handshake_failed});
  CHECK(attempt(leaf_key.get(), {leaf.get()}, suite) == std::pair{false, errc::handshake_failed});
  CHECK(attempt(leaf_key.get(), {leaf.get(), root.get(), root.get()}, suite) ==
        std::pair{false, errc::handshake_failed});
  const auto foreign = certificate(leaf_key.get(), other.get()); // another identity signed the key
  CHECK(attempt(leaf_key.get(), {foreign.get(), root.get()}, suite) == std::pair{false, errc::handshake_failed});
  const auto self_signed = certificate(leaf_key.get(), leaf_key.get());
  CHECK(attempt(leaf_key.get(), {self_signed.get(), root.get()}, suite) == std::pair{false, errc::handshake_failed});
  CHECK(attempt(leaf_key.get(), {leaf.get(), self_signed.get()}, suite) == std::pair{false, errc::handshake_failed});
  CHECK_FALSE(attempt(leaf_key.get(), {leaf.get(), root.get()}, "ECDHE-ECDSA-AES128-SHA").first);
  CHECK_FALSE(attempt(leaf_key.get(), {leaf.get(), root.get()}, "AES128-GCM-SHA256").first);
}

} // namespace dtls_session_test
