// A lone message passes a node's link and router on the thread that has read it.
#include "actors/two_nodes.hpp"

#include <future>

namespace lone_steps_test {

using namespace hanse;
using namespace std::chrono_literals;

/// Keeps workers busy until it is destroyed.
class busy_workers {
public:
  void occupy(const caf::strong_actor_ptr& actor) {
    const auto has_begun = std::make_shared<std::promise<void>>();
    internal::run_in(actor, [has_begun, end = end_] {
      has_begun->set_value();
      end.wait();
    });
    has_begun->get_future().wait();
  }

private:
  std::promise<void> broken_at_end_;
  std::shared_future<void> end_ = broken_at_end_.get_future();
};

TEST_CASE("the answer to a lone call reaches a waiting thread without any worker of its node") {
  node_fixture here, there;
  const auto caller = here.start("tls://127.0.0.1:0"), server = there.start("tls://127.0.0.1:0");
  const auto spawn_at = [](node& n) { return n.spawn_engine<calculator_actor, calculator_engine>({}).value(); };
  const auto engine = spawn_at(*server);
  const std::array blockers{spawn_at(*caller).handle, spawn_at(*caller).handle};
  REQUIRE(caller->add(server->ticket()));
  const auto remote = caller->remote<calculator_actor>(engine.id);

  const auto is_answered_without_workers = [&] {
    REQUIRE(here.ask(remote, calc::add_atom_v, 1, 1));
    std::optional<busy_workers> at_server{std::in_place};
    at_server->occupy(caf::actor_cast<caf::strong_actor_ptr>(engine.handle));
    const auto& received = server->services().counters.received.value;
    const auto before = received.load();
    caf::scoped_actor self{here.system};
    auto call = compat::request(self.ptr(), remote, 1s, calc::add_atom_v, 3, 4);
    REQUIRE(here.eventually([&] { return received.load() > before; }));
    busy_workers at_caller;
    for (const auto& blocker : blockers) at_caller.occupy(caf::actor_cast<caf::strong_actor_ptr>(blocker));
    at_server.reset();
    std::int32_t sum = 0;
    std::move(call).receive([&](std::int32_t x) { sum = x; }, [](const caf::error&) {});
    return sum == 7;
  };
  CHECK(here.eventually(is_answered_without_workers)); // a timer may have woken the link, which then waits for a worker
}

} // namespace lone_steps_test
