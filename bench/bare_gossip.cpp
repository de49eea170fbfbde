// The floor for gossip.py: a protocol of cycle_protocols.hpp on nothing but CAF. Each node is two actors. One runs the
// protocol, and the other serializes its messages and delays them. Prints the number of messages.
#include "cycle_protocols.hpp"
#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/lab/world/seeded_system.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/event_based_actor.hpp>

#include <cstdio>

namespace cycles {

using std::chrono::milliseconds;

struct network {
  std::string protocol;
  std::uint32_t nodes = 0, cycles = 0;
  std::vector<caf::actor> members = {}, links = {};
  hanse::seeded_random random{1};
  std::uint64_t messages = 0;
};

caf::behavior link(caf::event_based_actor* self, network* net, std::uint32_t number) {
  return {[=](std::uint32_t to, std::uint32_t origin, bool is_answer, double value, std::string& data) {
            caf::byte_buffer wire;
            caf::binary_serializer out{self->system(), wire};
            if (!out.apply(origin) || !out.apply(is_answer) || !out.apply(value) || !out.apply(data)) return;
            self->run_delayed(milliseconds{1 + net->random.below(5)},
                              [=, wire = std::move(wire)] { hanse::compat::send(self, net->links[to], wire); });
          },
          [=](const caf::byte_buffer& wire) {
            note n;
            caf::binary_deserializer in{self->system(), wire};
            if (!in.apply(n.origin) || !in.apply(n.is_answer) || !in.apply(n.value) || !in.apply(n.data)) return;
            ++net->messages;
            hanse::compat::send(self, net->members[number], n.origin, n.is_answer, n.value, std::move(n.data));
          }};
}

class member : public host {
public:
  member(caf::event_based_actor* self, network* net, std::uint32_t number)
      : self_(self), net_(*net), number_(number), cycles_left_(net->cycles),
        protocol_(make_protocol(net->protocol, *this)) {}

  caf::behavior make_behavior() {
    if (protocol_) begin_cycle();
    return {[this](std::uint32_t origin, bool is_answer, double value, std::string& data) {
      protocol_->receive(*this, {origin, is_answer, value, std::move(data)});
    }};
  }

  std::uint32_t number() const override { return number_; }
  std::uint32_t nodes() const override { return net_.nodes; }
  hanse::random_source& random() override { return net_.random; }
  void report(const char*, double) override {}

  void send(std::uint32_t to, note n) override {
    hanse::compat::send(self_, net_.links[number_], to, n.origin, n.is_answer, n.value, std::move(n.data));
  }

private:
  void begin_cycle() {
    if (cycles_left_-- == 0) return;
    self_->run_delayed(milliseconds{cycle_ms}, [this] { begin_cycle(); });
    self_->run_delayed(milliseconds{1 + random().below(cycle_ms * 9 / 10)}, [this] { protocol_->act(*this); });
  }

  caf::event_based_actor* self_;
  network& net_;
  std::uint32_t number_, cycles_left_;
  std::unique_ptr<protocol> protocol_;
};

} // namespace cycles

int main(int argc, char** argv) {
  if (argc != 4) {
    std::puts("usage: bare_gossip PROTOCOL NODES CYCLES");
    return 2;
  }
  hanse::test::seeded_system system;
  cycles::network net{argv[1], static_cast<std::uint32_t>(std::stoul(argv[2])),
                      static_cast<std::uint32_t>(std::stoul(argv[3]))};
  for (std::uint32_t i = 0; i < net.nodes; ++i) {
    net.links.push_back(system.actors().spawn(cycles::link, &net, i));
    net.members.push_back(system.actors().spawn<caf::stateful_actor<cycles::member>>(&net, i));
  }
  const auto run_jobs = [&system] {
    while (system.jobs() > 0) system.run(0);
  };
  for (run_jobs(); system.next_timer_us() != UINT64_MAX; run_jobs())
    system.advance_us(system.next_timer_us() - system.now_us());
  const auto messages = net.messages;
  net = {};
  run_jobs();
  if (messages == 0) {
    std::fprintf(stderr, "no message was sent; is \"%s\" a protocol of cycle_protocols.hpp?\n", argv[1]);
    return 1;
  }
  std::printf("%llu\n", static_cast<unsigned long long>(messages));
}
