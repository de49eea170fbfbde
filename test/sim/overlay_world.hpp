// One topic on simulated nodes: live_events over Plumtree. The events are unreliable, so no log repairs what Plumtree
// loses.
#pragma once

#include "hanse/protocols/topics/live_events.hpp"
#include "hanse/sim/test_kit.hpp"
#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

#include <set>

namespace hanse::test {

class plumtree_node final : public sim::test_machine, public payload_sink {
public:
  /// `numbers` has all nodes, and must outlive this one.
  plumtree_node(const identity& self, const std::map<identity, std::uint32_t>& numbers, bool drops_payloads)
      : self_(self), numbers_(numbers), drops_payloads_(drops_payloads) {}

  void start(sim::port& p) override {
    REQUIRE(live_.add_publisher(std::make_shared<cheap_signer>(self_, 1), 1));
    spread_ = *dissemination_registry::builtin().make("plumtree/1", {self_, *this, p.random()});
    std::vector<identity> members;
    for (const auto& [id, number] : numbers_)
      if (id != self_) members.push_back(id);
    spread_->members_changed(members, p.now(), spread_effects_);
    perform(p);
  }

  void received(sim::port& p, std::uint32_t from, byte_view data) override {
    static_cast<void>(spread_->receive(id_of(from), data, p.now(), spread_effects_));
    perform(p);
  }

  void timer(sim::port& p, std::uint64_t) override {
    if (armed_ms_ > p.now()) return; // an earlier timer has replaced this one
    armed_ms_ = UINT64_MAX;
    spread_->tick(p.now(), spread_effects_);
    perform(p);
  }

  payload_verdict offer(const identity& from, const shared_bytes& payload, time_ms) override {
    return live_.offer(from, payload, effects_);
  }

  void publish(sim::port& p, std::size_t events) {
    for (std::size_t i = 0; i < events; ++i) REQUIRE(live_.publish(self_, {}));
    live_.flush(p.now(), effects_);
    perform(p);
  }

  static identity id_of(std::uint32_t number) { return fake_identity(1000 + number); }
  const dissemination& spread() const { return *spread_; }

  std::set<chain_mark> delivered;
  std::vector<peer_faulted> blamed;

private:
  void perform(sim::port& p) {
    for (const auto& effect : std::exchange(effects_, {})) {
      if (const auto* event = std::get_if<topic_event>(&effect))
        CHECK(delivered.insert({event->chain, event->seq}).second);
      else
        spread_->broadcast(std::get<live_broadcast>(effect).parcel, p.now(), spread_effects_);
    }
    spread_->flush(p.now(), spread_effects_);
    for (const auto& effect : std::exchange(spread_effects_, {})) {
      const auto* m = std::get_if<peer_message>(&effect);
      if (m == nullptr)
        blamed.push_back(std::get<peer_faulted>(effect));
      else if (const bool has_payloads = m->body[1] == std::byte{0}; !has_payloads || !drops_payloads_)
        p.send(numbers_.at(m->to), m->body);
    }
    const auto next_ms = std::max(spread_->next_timer().value_or(UINT64_MAX), p.now() + 1);
    if (next_ms >= armed_ms_) return;
    armed_ms_ = next_ms;
    p.after(next_ms - p.now(), 0);
  }

  identity self_;
  const std::map<identity, std::uint32_t>& numbers_;
  bool drops_payloads_;
  cheap_verifier verifier_;
  live_events live_{fake_identity(1), verifier_, [](const identity&) { return true; }};
  std::unique_ptr<dissemination> spread_;
  live_effects effects_;
  dissemination_effects spread_effects_;
  time_ms armed_ms_ = UINT64_MAX;
};

struct plumtree_world {
  /// The `liar` forwards no events.
  plumtree_world(std::uint64_t seed, std::uint32_t nodes, const sim_path& path, std::optional<std::uint32_t> liar = {})
      : numbers(numbered(nodes)), net(seed, nodes, path, [this, liar](std::uint32_t n) {
          return std::make_unique<plumtree_node>(plumtree_node::id_of(n), numbers, liar == n);
        }) {}

  static std::map<identity, std::uint32_t> numbered(std::uint32_t nodes) {
    std::map<identity, std::uint32_t> all;
    for (std::uint32_t n = 0; n < nodes; ++n) all[plumtree_node::id_of(n)] = n;
    return all;
  }

  plumtree_node* node(std::uint32_t n) { return net.machine<plumtree_node>(n); }

  void publish_at(time_ms when, std::uint32_t n, std::size_t events) {
    planned += events;
    net.at(when, [this, n, events] {
      sim::port p{net, n};
      node(n)->publish(p, events);
    });
  }

  /// Returns how many deliveries the running nodes still lack at `until`.
  std::size_t lacking_at(time_ms until) {
    net.run(until);
    std::size_t lacking = 0;
    for (std::uint32_t n = 0; n < net.nodes(); ++n)
      if (net.machine(n)) lacking += planned - node(n)->delivered.size();
    return lacking;
  }

  std::map<identity, std::uint32_t> numbers;
  sim::test_network net;
  std::size_t planned = 0; ///< events
};

} // namespace hanse::test
