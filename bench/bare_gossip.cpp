// The floor for gossip.py: the protocol of apps/examples/averaging_plugin.cpp on nothing but CAF. Each node is two
// actors. One averages, and the other serializes its messages and delays them. Usage: bare_gossip NODES CYCLES
#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/lab/world/seeded_system.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/event_based_actor.hpp>

#include <cstdio>

namespace bare_gossip {

using std::chrono::milliseconds;

struct network {
  std::vector<caf::actor> averagers, links;
  hanse::seeded_random random{1};
  std::uint64_t messages = 0;
};

caf::behavior link(caf::event_based_actor* self, network* net, std::uint32_t number) {
  return {[=](std::uint32_t to, bool is_request, double value) {
            caf::byte_buffer wire;
            caf::binary_serializer out{self->system(), wire};
            if (!out.apply(number) || !out.apply(is_request) || !out.apply(value)) return;
            self->run_delayed(milliseconds{1 + net->random.below(5)},
                              [=, wire = std::move(wire)] { hanse::compat::send(self, net->links[to], wire); });
          },
          [=](const caf::byte_buffer& wire) {
            std::uint32_t from = 0;
            bool is_request = false;
            double value = 0;
            caf::binary_deserializer in{self->system(), wire};
            if (!in.apply(from) || !in.apply(is_request) || !in.apply(value)) return;
            ++net->messages;
            hanse::compat::send(self, net->averagers[number], from, is_request, value);
          }};
}

struct averager {
  averager(caf::event_based_actor* self, network* net, std::uint32_t number, std::uint32_t cycles)
      : self(self), net(net), number(number), cycles(cycles) {}

  caf::behavior make_behavior() {
    begin_cycle();
    return {[this](std::uint32_t from, bool is_request, double theirs) {
      if (is_request) hanse::compat::send(self, net->links[number], from, false, value);
      value += (theirs - (is_request ? value : sent)) / 2;
    }};
  }

  void begin_cycle() {
    if (cycles-- == 0) return;
    self->run_delayed(milliseconds{1000}, [this] { begin_cycle(); });
    self->run_delayed(milliseconds{net->random.below(900)}, [this] {
      const auto peer = static_cast<std::uint32_t>(net->random.below(net->links.size()));
      hanse::compat::send(self, net->links[number], peer, true, sent = value);
    });
  }

  caf::event_based_actor* self;
  network* net;
  std::uint32_t number, cycles;
  double value = static_cast<double>(net->random.below(1000)), sent = 0;
};

} // namespace bare_gossip

int main(int argc, char** argv) {
  using namespace bare_gossip;
  if (argc != 3) {
    std::puts("usage: bare_gossip NODES CYCLES");
    return 2;
  }
  const auto nodes = static_cast<std::uint32_t>(std::stoul(argv[1])),
             cycles = static_cast<std::uint32_t>(std::stoul(argv[2]));
  hanse::test::seeded_system system;
  network net;
  for (std::uint32_t i = 0; i < nodes; ++i) {
    net.links.push_back(system.actors().spawn(bare_gossip::link, &net, i));
    net.averagers.push_back(system.actors().spawn<caf::stateful_actor<averager>>(&net, i, cycles));
  }
  const auto run_jobs = [&system] {
    while (system.jobs() > 0) system.run(0);
  };
  for (run_jobs(); system.next_timer_us() != UINT64_MAX; run_jobs())
    system.advance_us(system.next_timer_us() - system.now_us());
  std::printf("%llu\n", static_cast<unsigned long long>(net.messages));
  net = {};
  run_jobs();
}
