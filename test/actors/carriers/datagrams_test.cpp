// Two nodes with nothing but UDP between them: typed calls both ways on one session, what does not go that way, bounds.
// Not loss and reordering (test/transport/link/datagram_link_test.cpp).
#include "actors/watch_drops.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/sockets/datagram_sockets.hpp"
#include "hanse/protocols/routing/engine_address.hpp"
#include "hanse/transport/link/datagram_link.hpp"

#include <cstring>
#include <netinet/in.h>

namespace datagrams_test {

using namespace hanse;

namespace {

struct udp_node {
  std::unique_ptr<node> n;

  udp_node(node_fixture& f, std::vector<std::string> listen, std::vector<std::string> advertise = {},
           const std::string& links = {}) {
    node_options o{.listen = std::move(listen), .advertise_too = std::move(advertise)};
    if (!links.empty()) o.listen.push_back(links);
    o.schemes.emplace_back("dtls");
    n = f.start("", std::move(o));
  }
};

const std::vector<std::string> anywhere{"dtls://127.0.0.1:0"};

post ping_to(const identity& to, std::string_view body = "ping") {
  post p;
  p.message.destination = to;
  p.message.kind = message_kind::ask;
  p.message.protocol = {"hanse.node", 1, 0};
  p.message.body = shared_bytes{*encode_body(std::string{body})};
  return p;
}

expected<answer> asked(node& n, post p) {
  auto answered = n.send(std::move(p));
  if (answered.wait_for(std::chrono::seconds{30}) != std::future_status::ready) return errc::timed_out;
  auto a = answered.get();
  if (a.fault) return error{a.fault->code, a.fault->detail};
  return a;
}

} // namespace

TEST_CASE("typed handles work over datagrams, and answers use the session of the node that dialled") {
  node_fixture f;
  udp_node a{f, {}}, b{f, anywhere};
  auto sums = b.n->spawn_engine<calculator_actor, calculator_engine>({});
  auto home = a.n->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(sums);
  REQUIRE(home);
  REQUIRE(a.n->add(b.n->ticket()));
  REQUIRE(asked(*a.n, ping_to(b.n->id())));
  for (const auto& source : {identity{}, home->id}) {
    auto sum = f.ask(a.n->remote<calculator_actor>(sums->id, {}, source), calc::add_atom_v, 3, 4);
    REQUIRE_MESSAGE(sum, to_string(sum.error()));
    CHECK(*sum == 7);
  }
  auto back = f.ask(b.n->remote<calculator_actor>(home->id), calc::add_atom_v, 5, 4);
  REQUIRE_MESSAGE(back, to_string(back.error()));
  CHECK(*back == 9);
  remote_options reliable;
  reliable.reliable = true;
  auto kept = f.ask(a.n->remote<calculator_actor>(sums->id, reliable), calc::add_atom_v, 1, 1);
  REQUIRE_MESSAGE(kept, to_string(kept.error()));
  CHECK(a.n->services().counters.drops().empty());
  CHECK(b.n->services().counters.drops().empty());
}

TEST_CASE("the address of an engine can be dialled, although its node listens for datagrams first") {
  node_fixture f;
  const auto n = node::start(f.system, {.listen = {"dtls://127.0.0.1:0", "tls://127.0.0.1:0"}});
  REQUIRE(n);
  CHECK(parse_engine_address((*n)->address_of((*n)->id()).value())->at.starts_with("tls://"));
}

TEST_CASE("a message that is too large for datagrams, or needs order or reliability, fails with the reason") {
  node_fixture f;
  udp_node a{f, {}}, b{f, anywhere};
  REQUIRE(a.n->add(b.n->ticket()));
  auto ordered = ping_to(b.n->id());
  ordered.message.transport.ordered = true;
  CHECK(asked(*a.n, std::move(ordered)).code() == errc::constraint);
  CHECK(asked(*a.n, ping_to(b.n->id(), std::string(80'000, 'x'))).code() == errc::too_long);
  CHECK(a.n->why(b.n->id())->candidates.at(0).by == "dtls");
}

TEST_CASE("a message that prefers datagrams uses them despite a link, but uses the link if it is too large") {
  node_fixture f;
  udp_node a{f, {}, {}, "mem://a"}, b{f, anywhere, {}, "mem://b"};
  auto sums = b.n->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(sums);
  REQUIRE(a.n->add(b.n->ticket()));
  REQUIRE(f.ask(a.n->remote<calculator_actor>(sums->id), calc::add_atom_v, 1, 2));
  remote_options rather;
  rather.transport.datagrams = true;
  const auto way = [&](udp_node& from, udp_node& to, const transport_preferences& wanted) {
    return from.n->why(to.n->id(), {}, wanted)->candidates.at(0).by;
  };
  CHECK(way(a, b, {}) == "link");
  CHECK(way(a, b, rather.transport) == "dtls");
  CHECK(way(b, a, rather.transport) == "link"); // a has no address, and has not dialled yet
  auto sum = f.ask(a.n->remote<calculator_actor>(sums->id, rather), calc::add_atom_v, 3, 4);
  REQUIRE_MESSAGE(sum, to_string(sum.error()));
  CHECK(*sum == 7);
  CHECK(f.eventually([&] { return way(b, a, rather.transport) == "dtls"; }));
  auto large = ping_to(b.n->id(), std::string(80'000, 'x'));
  large.message.transport.datagrams = true;
  CHECK(asked(*a.n, std::move(large)).code() == errc::schema_mismatch); // it came: a ping has no such body
  CHECK(way(a, b, {}) == "link");
}

TEST_CASE("a message that prefers datagrams uses the link if no session can be made, and later ones do so at once") {
  node_fixture f;
  udp_node a{f, {}, {}, "mem://a"}, b{f, anywhere};
  udp_node c{f, {}, {b.n->advert().addresses.front().address}, "mem://c"}; // somebody else is there
  REQUIRE(a.n->add(b.n->ticket()));
  REQUIRE(asked(*a.n, ping_to(b.n->id())));
  REQUIRE(a.n->add(c.n->ticket()));
  auto ping = ping_to(c.n->id());
  ping.message.transport.datagrams = true;
  const auto wanted = ping.message.transport;
  CHECK(a.n->why(c.n->id(), {}, wanted)->candidates.at(0).by == "dtls");
  const auto answered = asked(*a.n, std::move(ping));
  CHECK_MESSAGE(answered, to_string(answered.error()));
  CHECK(a.n->why(c.n->id(), {}, wanted)->candidates.at(0).by == "link");
}

TEST_CASE("a limited number of messages waits for a session, and they fail if the peer does not answer") {
  node_fixture f;
  udp_node a{f, {}};
  datagram_sockets unread;
  udp_node silent{f, {}, {"dtls://127.0.0.1:" + std::to_string(unread.listen("127.0.0.1", 0).value())}};
  REQUIRE(a.n->add(silent.n->ticket()));
  std::vector<std::future<answer>> all;
  const std::string body(datagram_payload_max / 2, 'x'); // the limit counts payloads, and each has room for one
  for (int i = 0; i < 300; ++i) all.push_back(a.n->send(ping_to(silent.n->id(), body)));
  CHECK(f.eventually([&] { return f.drops(*a.n, errc::queue_full) == 300 - 256; }));
}

TEST_CASE("a node accepts no session at the port from which it dials") {
  node_fixture f;
  udp_node dialler{f, {}}, visitor{f, {}};
  std::atomic<std::uint16_t> port{0};
  datagram_sockets dialled;
  udp_node silent{f, {}, {"dtls://127.0.0.1:" + std::to_string(dialled.listen("127.0.0.1", 0).value())}};
  dialled.read([&port](const bytes& from, const bytes&, const bytes&) {
    sockaddr_in sender{};
    std::memcpy(&sender, from.data(), sizeof sender);
    port = ntohs(sender.sin_port);
  });
  REQUIRE(dialler.n->add(silent.n->ticket()));
  (void)dialler.n->send(ping_to(silent.n->id()));
  REQUIRE(f.eventually([&] { return port != 0; }));

  auto advert = dialler.n->advert();
  advert.addresses = {{"dtls://127.0.0.1:" + std::to_string(port), 1}};
  REQUIRE(visitor.n->add(to_ticket(sign(advert, *dialler.n->core()->key))));
  const auto received = [&] { return dialler.n->services().counters.bytes_received.value.load(); };
  auto ping = ping_to(dialler.n->id());
  ping.message.ttl_ms = 1500;
  CHECK_FALSE(asked(*visitor.n, std::move(ping)));
  CHECK(received() > 0);
  CHECK(visitor.n->services().counters.bytes_received.value == 0);
}

TEST_CASE("a banned node cannot connect by datagrams") {
  node_fixture f;
  udp_node a{f, {}}, b{f, anywhere};
  auto sums = b.n->spawn_engine<calculator_actor, calculator_engine>({});
  REQUIRE(sums);
  REQUIRE(a.n->add(b.n->ticket()));
  REQUIRE(asked(*a.n, ping_to(b.n->id())));
  auto handle = a.n->remote<calculator_actor>(sums->id);
  REQUIRE(f.ask(handle, calc::add_atom_v, 3, 4));
  const auto delivered = b.n->services().counters.delivered.value.load();
  REQUIRE(b.n->set_trust(a.n->id(), 0));
  compat::anon_send(handle, calc::note_atom_v, std::string{"from a stranger"});
  CHECK(f.eventually([&] { return f.drops(*b.n, errc::untrusted) == 1; }));
  CHECK(b.n->services().counters.delivered.value == delivered);
}

TEST_CASE("datagram sockets refuse two addresses of one family, a port in use, and private addresses behind a name") {
  datagram_sockets first, second;
  const auto port = first.listen("127.0.0.1", 0);
  REQUIRE(port);
  CHECK(second.listen("127.0.0.1", *port).code() == errc::already_exists);
  CHECK(first.listen("127.0.0.1", 0).code() == errc::bad_config);
  CHECK(resolve_datagram_host("127.0.0.1", 1, false).code() == errc::permission_denied);
  CHECK(resolve_datagram_host("127.0.0.1", 1, true)->size() == 1);
}

} // namespace datagrams_test
