// Simulated members of a domain that exchange blocks. The production machines run in the simulator, and their disks
// survive crashes.
#pragma once

#include "domains/storage/faulty_block_table.hpp"
#include "hanse/domains/content/folder_get.hpp"
#include "hanse/domains/storage/block_exchange.hpp"
#include "hanse/sim/test_kit.hpp"

#include <doctest/doctest.h>

namespace hanse::test {

constexpr time_ms wall_start = 1'700'000'000'000;

inline key_pair key_of(std::uint64_t node) {
  seeded_random random{1000 + node};
  return key_pair::generate(random);
}

inline identity test_domain() {
  return key_of(999).identity();
}

/// What survives the nodes: their disks, and records for the test.
struct block_world {
  struct node_state {
    faulty_block_table disk;
    std::uint64_t quota = 1ull << 30;
    bool lies = false; ///< flips a bit in every block that it sends
    bool trusted = true;
    std::vector<std::pair<identity, error>> reported;
    std::uint64_t fetched_before = 0;     ///< before the last crash
    std::uint64_t uplink_bytes_per_s = 0; ///< the node sends at this rate; 0: no limit
    std::uint64_t sent_bytes = 0;
    time_ms longest_wait_ms = 0; ///< the longest queueing delay of a message
  };
  explicit block_world(std::uint32_t count) : nodes(count) {
    for (std::uint32_t i = 0; i < count; ++i) ids.push_back(key_of(i).identity());
  }
  std::vector<node_state> nodes;
  std::vector<identity> ids;
  std::function<void(block_exchange&, std::uint32_t)> configure;
  block_exchange_config exchange_config;
  block_store_config store_config;

  std::uint32_t number(const identity& id) const {
    return static_cast<std::uint32_t>(std::find(ids.begin(), ids.end(), id) - ids.begin());
  }
};

class block_node final : public sim::test_machine {
public:
  block_node(block_world& world, std::uint32_t self) : world(world), me(world.nodes[self]), self(self) {
    me.disk.crash(); // uncommitted writes are lost
  }

  void start(sim::port& p) override {
    random.emplace(p.random().next_u64());
    store.emplace(*block_store::open(me.disk, world.store_config));
    store->set_quota(test_domain(), me.quota);
    auto config = world.exchange_config;
    config.domain = test_domain();
    exchange.emplace(*store, key_of(self), *random, config);
    for (std::uint32_t i = 0; i < world.ids.size(); ++i)
      exchange->set_member(world.ids[i], world.nodes[i].trusted ? 128 : 0);
    if (world.configure) world.configure(*exchange, self);
    p.after(1, 0);
  }

  void received(sim::port& p, std::uint32_t from, byte_view data) override {
    block_effects out;
    (void)exchange->receive(world.ids[from], data, now(p), out);
    perform(p, out);
  }

  void timer(sim::port& p, std::uint64_t) override {
    block_effects out;
    exchange->tick(now(p), out);
    perform(p, out);
    p.after(5, 0);
  }

  static time_ms now(const sim::port& p) { return wall_start + p.now(); }

  eris_capability put(byte_view content, time_ms at = 0, eris_block_size size = eris_block_size::large) {
    content_put put{*store, test_domain(), size, eris_null_secret, lease_forever};
    REQUIRE(put.feed(content, wall_start + at));
    auto c = put.finish(wall_start + at);
    REQUIRE(c);
    return *c;
  }

  void begin_get(const eris_capability& c) { get.emplace(*exchange, c); } // continues with the next tick
  void begin_replication(const eris_capability& c, std::size_t copies) {
    replication.emplace(*exchange, c, copies, lease_forever);
  }

  block_world& world;
  block_world::node_state& me;
  std::uint32_t self;
  std::optional<seeded_random> random;
  std::optional<block_store> store;
  std::optional<block_exchange> exchange;
  std::optional<content_get> get;
  std::optional<folder_get> folder;
  std::optional<content_replication> replication;
  bytes content;
  std::optional<error> get_failed;
  time_ms uplink_free = 0; ///< only for measuring `longest_wait_ms`

private:
  /// Performs effects until the machines produce no more.
  void perform(sim::port& p, block_effects& out) {
    do {
      block_effects now_out;
      std::swap(now_out, out);
      for (auto& e : now_out) std::visit([&](auto& effect) { on(p, effect); }, e);
      if (get && !get->done() && !get_failed) {
        const auto pumped = get->pump(
            now(p), UINT64_MAX, [this](byte_view part) { append(content, part); }, out);
        if (!pumped) get_failed = pumped.error();
      }
      if (folder && !get_failed) {
        const auto pumped = folder->pump(
            now(p), UINT64_MAX, [this](byte_view part) { append(content, part); }, out);
        if (!pumped) get_failed = pumped.error();
      }
      if (replication && !replication->done()) REQUIRE(replication->pump(now(p), out));
    } while (!out.empty());
  }

  void on(sim::port& p, peer_message& m) {
    if (me.lies) corrupt(m.body);
    me.sent_bytes += m.body.size();
    if (me.uplink_bytes_per_s != 0) {
      uplink_free = std::max(uplink_free, p.now()) + 1000 * m.body.size() / me.uplink_bytes_per_s;
      me.longest_wait_ms = std::max(me.longest_wait_ms, uplink_free - p.now());
    }
    p.send(world.number(m.to), std::move(m.body));
  }
  void on(sim::port&, const block_arrived& e) {
    if (get) get->on(e);
    if (folder) folder->on(e);
  }
  void on(sim::port&, const block_missing& e) {
    if (get) get->on(e);
    if (folder) folder->on(e);
  }
  void on(sim::port&, const block_pushed& e) {
    if (replication) replication->on(e);
  }
  void on(sim::port&, const block_misbehaviour& e) { me.reported.emplace_back(e.node, e.why); }
  void on(sim::port&, const block_store_failed& e) { FAIL(to_string(e.why)); }

  static void corrupt(bytes& body) {
    auto m = decode_block_message(body);
    REQUIRE(m);
    auto* answer = std::get_if<blocks_answer>(&*m);
    if (!answer || answer->blocks.empty()) return;
    auto data = to_bytes(answer->blocks.back().bytes);
    data[data.size() / 2] ^= std::byte{1};
    answer->blocks.back().bytes = data;
    body = encode(*m);
  }
};

inline std::unique_ptr<sim::test_network> make_network(block_world& world, std::uint64_t seed,
                                                       sim_path path = {1, 10}) {
  auto made = std::make_unique<sim::test_network>(
      seed, static_cast<std::uint32_t>(world.ids.size()), path,
      [&world](std::uint32_t node) { return std::make_unique<block_node>(world, node); });
  for (std::uint32_t from = 0; from < made->nodes(); ++from) {
    path.bytes_per_second = world.nodes[from].uplink_bytes_per_s;
    for (std::uint32_t to = 0; to < made->nodes(); ++to)
      made->network().set_path(network_host(from), network_host(to), path);
  }
  return made;
}

inline bytes sample(std::size_t size, std::uint64_t seed = 7) {
  bytes content(size);
  seeded_random{seed}.fill(content);
  return content;
}

} // namespace hanse::test
