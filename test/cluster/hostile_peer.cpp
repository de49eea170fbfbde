// A program that does to a node what strangers and members can do to stop it, all at once, for a minute. Usage:
//   hostile_peer PORT ENGINE OTHER BYSTANDER NAME DOMAIN
// PORT: of the node. ENGINE: runs there. OTHER: an engine elsewhere that ENGINE talks to. BYSTANDER: a port whose owner
// has nothing to do with all this. NAME: a host name of the loopback address. DOMAIN: has the node and the hostile
// members of hostile_keys.hpp.
#include "cluster/hostile_keys.hpp"
#include "kit/raw_peer.hpp"

#include "hanse/domains/storage/block_message.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"

#include <cstdlib>
#include <sys/resource.h>
#include <thread>

using namespace hanse;
using test::raw_peer;

namespace {

const protocol_id echo{"echo", 1, 0};

std::uint16_t port;
identity engine, other, domain;
std::string bystander, bystander_by_name;

random_source& random_numbers() {
  static thread_local system_random random;
  return random;
}

void pause_ms(int ms) {
  std::this_thread::sleep_for(std::chrono::milliseconds{ms});
}

engine_advert at(const key_pair& who, const identity& node, std::uint64_t version = raw_peer::now()) {
  return {who.identity(), node, version, {echo, unicast_protocol()}, {}};
}

/// Repeats `attack(peer, engine of the peer)`, and comes back under another name when it is thrown out.
template <class Attack>
void keep_on(const char* from, Attack attack) {
  for (;;) {
    raw_peer peer{key_pair::generate(random_numbers()), port, from};
    const auto mine = key_pair::generate(random_numbers());
    peer.send_adverts({sign(at(mine, peer.key().identity()), mine).wire});
    while (peer.is_up()) {
      attack(peer, mine);
      peer.read(0);
    }
    pause_ms(10);
  }
}

/// Holds connections that never say a word, and reopens them.
void hold_connections() {
  std::vector<int> all(80, -1);
  for (;; pause_ms(5))
    for (auto& fd : all) {
      char byte;
      if (fd >= 0 && ::recv(fd, &byte, 1, MSG_DONTWAIT) == 0) ::close(std::exchange(fd, -1));
      if (fd < 0) fd = test::connect_from("127.0.0.66", port);
    }
}

/// One valid advert, again and again.
void repeat_an_advert() {
  keep_on("127.0.0.67", [](raw_peer& peer, const key_pair&) {
    static const auto version = raw_peer::now();
    const node_advert same{peer.key().identity(), version + 1, {}, {}, "repeater"};
    peer.send_adverts(std::vector<bytes>(100, sign(same, peer.key()).wire));
  });
}

/// Adverts of engines that do not exist, each a new one.
void make_up_engines() {
  keep_on("127.0.0.68", [](raw_peer& peer, const key_pair&) {
    std::vector<bytes> wires;
    for (int i = 0; i < 100; ++i) {
      const auto key = key_pair::generate(random_numbers());
      wires.push_back(sign(at(key, peer.key().identity()), key).wire);
    }
    peer.send_adverts(wires);
  });
}

/// Messages after which the engine's own ones to the other would have to wait for one that never comes.
void invent_causes() {
  keep_on("127.0.0.69", [](raw_peer& peer, const key_pair& mine) {
    auto e = peer.message(mine.identity(), engine, echo);
    e.stream = stream_position{e.id, 1, {{mine.identity(), other, e.id, 1000, e.sent_ms + ttl_max_ms}}};
    peer.send(mine, {e});
    pause_ms(20);
  });
}

/// 65,536 messages to engines that do not exist, then a pause.
void write_to_nobody() {
  keep_on("127.0.0.70", [](raw_peer& peer, const key_pair& mine) {
    std::vector<envelope> messages;
    std::array<std::byte, identity::size_bytes> name;
    std::ranges::copy(engine.wire(), name.begin());
    for (int i = 0; i < 65'536; ++i) {
      random_numbers().fill(std::span{name}.subspan(1));
      if (const auto nobody = identity::decode_unchecked(name))
        messages.push_back(peer.message(mine.identity(), *nobody, echo));
    }
    peer.send(mine, messages);
    pause_ms(500);
  });
}

/// Nodes that do not exist at the bystander's address, and requests in their engines' names.
void point_at_bystander() {
  keep_on("127.0.0.71", [](raw_peer& peer, const key_pair&) {
    const auto node = key_pair::generate(random_numbers()), its = key_pair::generate(random_numbers());
    peer.send_adverts({sign(node_advert{node.identity(), raw_peer::now(), {{bystander, 1}}, {}, {}}, node).wire,
                       sign(at(its, node.identity()), its).wire});
    auto e = peer.message(its.identity(), engine, echo);
    e.kind = message_kind::ask;
    peer.send(its, {e});
    pause_ms(5);
  });
}

/// Payloads whose signature does not hold.
void send_garbage() {
  keep_on("127.0.0.72", [](raw_peer& peer, const key_pair& mine) {
    const auto e = peer.message(mine.identity(), engine, echo);
    const std::array<const envelope*, 1> one{&e};
    auto payload = seal(mine, one, random_numbers());
    payload.back() ^= std::byte{1};
    for (int i = 0; i < 100; ++i) peer.send_payload(payload);
  });
}

/// Advertises a node whose harmless host name leads to a port of the machine that dials it.
void hide_behind_a_name() {
  const auto decoy = test::hostile_key(test::hostile::decoy);
  keep_on("127.0.0.73", [&](raw_peer& peer, const key_pair&) {
    static const auto version = raw_peer::now();
    peer.send_adverts({sign(node_advert{decoy.identity(), version, {{bystander_by_name, 1}}, {}, {}}, decoy).wire});
    pause_ms(500);
  });
}

void tell_as_member(raw_peer& peer, const protocol_id& protocol, bytes body) {
  auto e = peer.message(peer.key().identity(), peer.far(), protocol);
  e.routing.scope = scope_kind::domain;
  e.routing.domain = domain;
  e.body = shared_bytes{std::move(body)};
  peer.send(peer.key(), {e});
}

/// As a member, stores 100,000 new blocks of four bytes, then pauses.
void store_tiny_blocks() {
  raw_peer peer{test::hostile_key(test::hostile::hoarder), port, "127.0.0.75"};
  for (std::uint32_t next = 0; peer.is_up(); pause_ms(500))
    for (const auto end = next + 100'000; next < end; peer.read(0)) {
      std::array<std::uint32_t, message_blocks_max> numbers;
      blocks_put put{next, raw_peer::now() + 3'600'000, {}};
      for (auto& n : numbers) {
        n = next++;
        put.blocks.push_back(std::as_bytes(std::span{&n, 1}));
      }
      tell_as_member(peer, blocks_protocol(), encode(block_message{put}));
    }
}

} // namespace

int main(int argc, char** argv) {
  if (argc != 7) return 2;
  port = static_cast<std::uint16_t>(std::atoi(argv[1]));
  engine = *identity::parse(argv[2]);
  other = *identity::parse(argv[3]);
  bystander = "tls://127.0.0.1:" + std::string{argv[4]};
  bystander_by_name = "tls://" + std::string{argv[5]} + ":" + argv[4];
  domain = *identity::parse(argv[6]);
  ::setpriority(PRIO_PROCESS, 0,
                10); // an attacker signs on its own machine, and takes no time from its victim for that
  for (auto* attack : {hold_connections, repeat_an_advert, make_up_engines, invent_causes, write_to_nobody,
                       point_at_bystander, send_garbage, hide_behind_a_name, store_tiny_blocks})
    std::thread{attack}.detach();
  pause_ms(60'000);
  std::_Exit(0);
}
