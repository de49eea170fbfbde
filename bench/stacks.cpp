// See stacks.hpp. The same typed actor serves Hanse and CAF. Only the client's handle differs.
#include "bench/stacks.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/apps/runtime/memory_reuse.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/init_global_meta_objects.hpp>
#ifdef BENCH_HAS_CAF_IO
#include <caf/io/middleman.hpp>
#endif

#include <csignal>
#include <sstream>

#include <unistd.h>

namespace bench {
struct sync_atom;
using sink_actor = caf::typed_actor<caf::result<void>(caf::byte_buffer), caf::result<uint64_t>(sync_atom)>;
} // namespace bench

CAF_BEGIN_TYPE_ID_BLOCK(bench, caf::first_custom_type_id)
CAF_ADD_ATOM(bench, bench, sync_atom)
CAF_ADD_TYPE_ID(bench, (bench::sink_actor))
CAF_END_TYPE_ID_BLOCK(bench)

HANSE_PROTOCOL(bench::sink_actor, "sink/1.0")

namespace bench {

void wait_for_sigterm() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  int number = 0;
  sigwait(&set, &number);
}

namespace {

struct sink_engine {
  explicit sink_engine(sink_actor::pointer) {}
  sink_actor::behavior_type make_behavior() {
    return {[this](const caf::byte_buffer&) { ++count; }, [this](sync_atom) { return count; }};
  }
  std::uint64_t count = 0;
};

struct config : caf::actor_system_config {
  config() {
#ifdef BENCH_HAS_CAF_IO
    load<caf::io::middleman>();
#endif
    set("caf.scheduler.max-threads", 2);
    set("caf.scheduler.policy", "sharing");
  }
};

double run_flood(caf::actor_system& system, const sink_actor& sink, const flood& f) {
  std::promise<double> done;
  auto began = clock_type::now();
  system.spawn([&](caf::event_based_actor* self) {
    auto sent = std::make_shared<std::uint64_t>(0);
    auto answered = std::make_shared<std::uint64_t>(0);
    auto more = std::make_shared<std::function<void()>>();
    *more = [&, self, sent, answered, more, payload = caf::byte_buffer(f.size)] {
      for (std::uint64_t i = 0; i < f.burst; ++i) self->send(sink, payload);
      *sent += f.burst;
      const auto go_on = [&, sent, answered, more](std::uint64_t) {
        *answered += f.burst;
        if (*answered >= f.total) {
          done.set_value(seconds_since(began));
          *more = nullptr;
        } else if (*sent < f.total) {
          (*more)();
        }
      };
      self->request(sink, caf::infinite, sync_atom_v).then(go_on, [](const caf::error& why) {
        std::fprintf(stderr, "a request failed: %s\n", to_string(why).c_str());
        _exit(1);
      });
    };
    auto start = *more;
    for (std::uint64_t i = 0; i < f.bursts_under_way; ++i) start();
  });
  return done.get_future().get();
}

/// Runs a workload. `other` answers the requests of round trips.
void run(caf::actor_system& system, const sink_actor& sink, const sink_actor& other, const std::string& workload) {
  caf::scoped_actor self{system};
  run_workload(
      workload, [&](const flood& f) { return run_flood(system, sink, f); },
      [&] {
        const auto began = clock_type::now();
        self->request(other, caf::infinite, sync_atom_v).receive([](std::uint64_t) {}, [](const caf::error&) {});
        return seconds_since(began) * 1e6;
      });
}

int run_hanse(const std::string& role, const std::string& workload, const std::string& address) {
  config cfg;
  caf::actor_system system{cfg};
  auto node = hanse::node::start(system, {.name = role, .listen = {"tls://127.0.0.1:0"}});
  if (!node) return 1;
  auto here = (*node)->spawn_engine<sink_actor, sink_engine>({.name = "sink"});
  auto other = (*node)->spawn_engine<sink_actor, sink_engine>({.name = "other"});
  if (!here || !other) return 1;
  if (role == "server") {
    std::printf("%s %s %s\n", (*node)->ticket().c_str(), to_string(here->id).c_str(), to_string(other->id).c_str());
    std::fflush(stdout);
    wait_for_sigterm();
    _exit(0); // the measurement is over, so nothing needs to shut down
  }
  std::istringstream in{address};
  std::string ticket, id, other_id;
  in >> ticket >> id >> other_id;
  if (!(*node)->add(ticket)) return 1;
  const auto handle = [&](const std::string& text) {
    return (*node)->remote<sink_actor>(hanse::identity::parse(text).value());
  };
  if (workload == "local")
    run(system, (*node)->remote<sink_actor>(here->id), other->handle, workload);
  else
    run(system, handle(id), handle(other_id), workload);
  return 0;
}

#ifdef BENCH_HAS_CAF_IO
int run_caf(const std::string& role, const std::string& workload, const std::string& address) {
  config cfg;
  caf::actor_system system{cfg};
  auto here = system.spawn<sink_actor::stateful_impl<sink_engine>>();
  auto other = system.spawn<sink_actor::stateful_impl<sink_engine>>();
  if (role == "server") {
    auto port = system.middleman().publish(here, 0, "127.0.0.1");
    auto other_port = system.middleman().publish(other, 0, "127.0.0.1");
    if (!port || !other_port) return 1;
    std::printf("%d %d\n", static_cast<int>(*port), static_cast<int>(*other_port));
    std::fflush(stdout);
    wait_for_sigterm();
    _exit(0); // the measurement is over, so nothing needs to shut down
  }
  if (workload == "local") {
    run(system, here, other, workload);
    return 0;
  }
  std::istringstream in{address};
  std::uint16_t port = 0, other_port = 0;
  in >> port >> other_port;
  auto far = system.middleman().remote_actor<sink_actor>("127.0.0.1", port);
  auto far_other = system.middleman().remote_actor<sink_actor>("127.0.0.1", other_port);
  if (!far || !far_other) return 1;
  run(system, *far, *far_other, workload);
  return 0;
}
#endif

} // namespace

bool has_caf_io() {
#ifdef BENCH_HAS_CAF_IO
  return true;
#else
  return false;
#endif
}

int run_role(const std::string& role, const std::string& stack, const std::string& argument) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &set, nullptr); // blocked before any thread starts, for sigwait
  hanse::app::keep_freed_memory();           // as the program `hanse` does; for all stacks alike
  auto space = argument.find(' ');
  auto workload = argument.substr(0, space);
  auto address = space == argument.npos ? std::string{} : argument.substr(space + 1);
  if (stack == "nats") return run_nats(role, workload, address);
  if (stack == "bare") return run_bare(role, address);
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::bench>();
  int status = 1;
#ifdef BENCH_HAS_CAF_IO
  caf::io::middleman::init_global_meta_objects(); // also for Hanse, because both use the same `config`
  if (stack == "caf") status = run_caf(role, workload, address);
#endif
  if (stack == "hanse") status = run_hanse(role, workload, address);
  std::fflush(stdout);
  _exit(status); // the measurement is over, so nothing needs to shut down
}

} // namespace bench
