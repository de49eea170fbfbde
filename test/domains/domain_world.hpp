// The domains of several nodes on the simulated network. The test can cut the links between them, and disks survive
// restarts. By default, messages and commits take no time.
#pragma once

#include "domains/samples.hpp"
#include "kit/network_fixture.hpp"

#include "hanse/domains/domain_node.hpp"

#include <functional>

namespace hanse::test {

/// A node, its disk, and its effects.
struct world_node {
  key_pair keys;
  seeded_random random;
  bytes advert;
  std::map<std::string, std::map<bytes, bytes>> disk;
  std::unique_ptr<domain_node> machine; ///< null while the node is down
  std::uint64_t life = 0;
  time_ms timer_at = UINT64_MAX;
  domain_effects seen; ///< all effects but messages, writes and views
  std::map<identity, domain_members> views;
  std::set<identity> reached;

  world_node(std::uint64_t n, std::uint64_t seed)
      : keys(key(n)), random(n * 1000 + seed), advert(node_advert_of(n).wire) {}
  const identity& id() const { return keys.identity(); }

  template <class Effect>
  std::vector<Effect> all() const {
    std::vector<Effect> found;
    for (const auto& e : seen)
      if (const auto* x = std::get_if<Effect>(&e)) found.push_back(*x);
    return found;
  }
};

struct domain_world : network_fixture {
  explicit domain_world(std::uint64_t seed = 0, const sim_path& path = {0, 0}, time_ms start_ms = 1'000'000)
      : network_fixture(seed, path, start_ms), seed_(seed) {}

  domain_node_config config;
  domain_protocols protocols = domain_protocols::builtin();
  std::map<std::string, world_node> nodes;       ///< by host
  std::set<std::pair<identity, identity>> links; ///< both directions
  time_ms commit_max_ms = 0;
  std::size_t sent_bytes = 0;
  std::function<void(const identity& to, byte_view body)> observe; ///< sees each message that arrives

  static std::string host(const identity& who) { return std::string{as_text(who.wire())}; }

  world_node& add(std::uint64_t number) {
    auto& made = nodes.try_emplace(host(test::id(number)), number, seed_).first->second;
    boot(made);
    return made;
  }
  world_node& node(std::uint64_t number) { return nodes.at(host(test::id(number))); }
  domain_node& machine(std::uint64_t number) { return *node(number).machine; }

  void boot(world_node& n, const psk_list& keys = {}) {
    ++n.life;
    n.machine = std::make_unique<domain_node>(n.keys, n.random, protocols, config);
    for (const auto table : domain_tables)
      for (const auto& [k, v] : n.disk[std::string{table}]) REQUIRE(n.machine->restore(table, k, v));
    for (const auto& r : n.machine->reports()) (void)n.machine->set_keys(r.domain, keys);
    call(n, [&](domain_effects& out) { n.machine->start(now, out); });
  }

  /// Crashes and restarts a node. Only its disk survives, and its links break.
  void restart(std::uint64_t number, const psk_list& keys = {}) {
    auto& n = node(number);
    std::set<identity> peers;
    for (const auto& [a, b] : links)
      if (a == n.id()) peers.insert(b);
    for (const auto& p : peers) unlink(n, nodes.at(host(p)));
    boot(n, keys);
    for (const auto& p : peers) link(n, nodes.at(host(p)));
  }

  void link(world_node& a, world_node& b) {
    links.insert({a.id(), b.id()});
    links.insert({b.id(), a.id()});
    up(a, b);
    run(0);
    up(b, a);
    run(0);
  }
  void link(std::uint64_t a, std::uint64_t b) { link(node(a), node(b)); }

  void unlink(world_node& a, world_node& b) {
    links.erase({a.id(), b.id()});
    links.erase({b.id(), a.id()});
    call(a, [&](domain_effects&) { a.machine->link_down(b.id(), now); });
    call(b, [&](domain_effects&) { b.machine->link_down(a.id(), now); });
  }

  /// Calls `act` with a node's machine. Performs the effects, and everything that follows from them, before it returns.
  template <class Act>
  auto with(std::uint64_t number, Act&& act) {
    domain_effects out;
    auto& n = node(number);
    auto result = act(*n.machine, out);
    perform(n, std::move(out));
    run(0);
    return result;
  }

  expected<unit> enter(std::uint64_t number, const domain_config& c, const psk_list& keys = {},
                       const std::string& instance = {}) {
    return with(number, [&](domain_node& m, domain_effects& out) {
      return m.enter({sign(c, key(1)), keys, "", instance}, now, out);
    });
  }

  std::vector<identity> members(std::uint64_t number, const identity& domain = test::id(1)) {
    std::vector<identity> out;
    for (const auto& m : machine(number).members(domain)) out.push_back(m.view.member);
    return out;
  }
  domain_report report(std::uint64_t number, const identity& domain = test::id(1)) {
    auto r = machine(number).report(domain);
    REQUIRE(r);
    return *r;
  }

protected:
  /// Performs the effects that `act` produces, but delivers no messages yet.
  void call(world_node& n, const std::function<void(domain_effects&)>& act) {
    domain_effects out;
    act(out);
    perform(n, std::move(out));
  }

  void up(world_node& a, const world_node& b) {
    call(a, [&](domain_effects& out) {
      a.machine->link_up(b.id(), now, out);
      a.machine->node_advert(b.id(), b.advert);
    });
  }

private:
  static join_channel channel(const identity& a, const identity& b) {
    join_channel c{};
    const auto& [low, high] = std::minmax(a, b);
    std::ranges::copy(blake2b_256({low.wire(), high.wire()}).bytes, c.begin());
    return c;
  }

  void on_event(const sim_event& e) override {
    auto& to = nodes.at(e.host);
    const auto& from = nodes.at(e.from).id();
    if (!to.machine || !links.contains({from, to.id()})) return;
    const auto which = static_cast<domain_channel>(e.bytes[0]);
    const auto body = byte_view{e.bytes}.subspan(1);
    if (observe) observe(to.id(), body);
    call(to,
         [&](domain_effects& out) { (void)to.machine->receive(from, which, channel(from, to.id()), body, now, out); });
  }

  time_ms next_timer() const override {
    time_ms next = UINT64_MAX;
    for (const auto& [name, n] : nodes)
      if (n.machine) next = std::min(next, n.timer_at);
    return next;
  }

  void tick() override {
    for (auto& entry : nodes)
      if (auto& n = entry.second; n.machine && n.timer_at <= now)
        call(n, [&](domain_effects& out) { n.machine->tick(now, out); });
  }

  void perform(world_node& n, domain_effects effects) {
    for (auto& e : effects) {
      if (const auto* m = std::get_if<domain_message>(&e)) {
        sent_bytes += m->body.size();
        const auto which = static_cast<std::byte>(m->which);
        if (nodes.contains(host(m->to)))
          net.send_datagram(host(n.id()), host(m->to), concat({{&which, 1}, m->body}), now);
      } else if (const auto* w = std::get_if<domain_write>(&e)) {
        auto& table = n.disk[std::string{w->table}];
        for (const auto& kv : w->writes)
          if (kv.value)
            table[kv.key] = *kv.value;
          else
            table.erase(kv.key);
        if (w->token == 0) continue;
        agenda.at(now + n.random.below(commit_max_ms + 1), [this, &n, life = n.life, in = w->domain, token = w->token] {
          if (n.machine && n.life == life)
            call(n, [&](domain_effects& out) { n.machine->persisted(in, token, now, out); });
        });
      } else if (const auto* v = std::get_if<domain_view>(&e)) {
        n.views[v->members.domain] = v->members;
      } else {
        if (const auto* r = std::get_if<peer_reach>(&e)) n.reached.insert(r->node);
        n.seen.push_back(std::move(e));
      }
    }
    n.timer_at = std::max(n.machine->next_timer().value_or(UINT64_MAX), now + 1);
  }

  std::uint64_t seed_;
};

} // namespace hanse::test
