// What a child actor costs that an engine hands out to another node, while the caller keeps all of them. Both nodes are
// in this process. Prints the processor time of the first and the last thousand, and the heap before and after.
// Usage: children [THOUSANDS]
#include "hanse/actors/system_config.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

#include <cstdio>
#include <ctime>
#include <thread>

#include <malloc.h>

using parent_actor = caf::typed_actor<caf::result<caf::actor>(caf::spawn_atom)>;
HANSE_PROTOCOL(parent_actor, "parent/1.0")

namespace {

using namespace std::chrono_literals;

struct parent {
  explicit parent(parent_actor::pointer self) : self(self) {}

  parent_actor::behavior_type make_behavior() {
    return {[this](caf::spawn_atom) { return self->spawn([] { return caf::behavior{[](caf::get_atom) {}}; }); }};
  }

  parent_actor::pointer self;
};

template <class Expected>
auto value_or_exit(Expected result) {
  if (result) return std::move(*result);
  std::fprintf(stderr, "children: %s\n", to_string(result.error()).c_str());
  std::_Exit(1);
}

double heap_mib() {
  const auto heap = mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd) / (1 << 20);
}

/// Gets a thousand children, a hundred at a time. Returns the processor time for each in microseconds.
double get_thousand(caf::actor_system& system, const parent_actor& from, std::vector<caf::actor>& children) {
  const auto began = std::clock();
  const auto ask_hundred = [&](caf::event_based_actor* self) {
    for (int i = 0; i < 100; ++i)
      hanse::compat::request(self, from, 20s, caf::spawn_atom_v)
          .then([&children](const caf::actor& child) { children.push_back(child); },
                [](const caf::error& why) { value_or_exit(caf::expected<bool>{why}); });
  };
  const caf::scoped_actor self{system};
  for (int batch = 0; batch < 10; ++batch) self->wait_for(system.spawn(ask_hundred));
  return static_cast<double>(std::clock() - began) * 1000 / CLOCKS_PER_SEC;
}

} // namespace

int main(int argc, char** argv) {
  const auto thousands = argc > 1 ? std::strtol(argv[1], nullptr, 10) : 100;
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto server = value_or_exit(
      hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .default_callers = hanse::caller_set::anybody()}));
  const auto client = value_or_exit(hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  const auto engine = value_or_exit(server->spawn_engine<parent_actor, parent>({})).id;
  const auto far = value_or_exit(client->connect<parent_actor>(value_or_exit(server->address_of(engine))));

  const auto before = heap_mib();
  std::vector<caf::actor> children;
  const auto first = get_thousand(system, far, children);
  double rest = 0;
  double last = first;
  for (long done = 1; done < thousands; ++done) rest += last = get_thousand(system, far, children);
  std::printf("us for each of %zu children: first thousand %.0f, mean %.0f, last thousand %.0f (%.2f of the first)\n",
              children.size(), first, (first + rest) / static_cast<double>(thousands), last, last / first);
  std::fflush(stdout);

  const auto held = heap_mib();
  children = std::vector<caf::actor>{};
  // CAF's registry keeps a decoded handle for 30 s, and its reference stays valid for another 30 s.
  std::this_thread::sleep_for(70s);
  std::printf("heap in MiB: before %.1f, with the children %.1f, afterwards %.1f\n", before, held, heap_mib());
}
