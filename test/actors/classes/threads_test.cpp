// Classes on nodes with real threads.
#include "actors/classes/shop.hpp"

#include <future>

namespace shop::threads {

struct clerk {
  static constexpr auto protocol = "clerk/1.0";
  hanse::task<hanse::expected<std::size_t>> count_engines() const {
    HANSE_CO_TRY(const auto all, co_await hanse::in_background([n = n] { return n->local_engines(); }));
    co_return all.size();
  }
  hanse::task<hanse::expected<hanse::unit>> fail() const {
    co_return co_await hanse::in_background([] { throw std::runtime_error{"boom"}; });
  }
  HANSE_METHODS(count_engines, fail)

  hanse::node* n;
};

struct two_nodes {
  two_nodes() {
    REQUIRE(here->add(there->ticket()));
    REQUIRE(there->add(here->ticket()));
  }
  std::unique_ptr<hanse::node> start() {
    return *hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}, .log = hanse::log_level::quiet});
  }

  caf::actor_system_config config;
  caf::actor_system system{config};
  std::unique_ptr<hanse::node> here = start(), there = start();
};

TEST_CASE_FIXTURE(two_nodes, "a program blocks for a reply, or until its timeout") {
  const auto made = there->spawn_engine<bank, slow_bank>({});
  REQUIRE(made);
  for (const auto& handle : {here->remote<bank>(made->id), made->handle}) {
    CHECK(*handle.charge(1).get());
    CHECK(handle.charge(-1).get().code() == hanse::errc::bad_value);
    const auto late = handle.charge(3'600'000).within(50ms).get();
    CHECK(late.outcome() == hanse::request_outcome::in_doubt);
  }
}

TEST_CASE_FIXTURE(two_nodes, "a plain actor that blocks gets an error, and one that passes a callback gets the reply") {
  const auto handle = here->remote<bank>(there->spawn_engine<bank, slow_bank>({})->id);
  std::promise<std::pair<hanse::errc, bool>> done;
  system.spawn([&](caf::event_based_actor* self) {
    const auto refusal = handle.charge(1).get().code();
    handle.charge(1).then(self, [&done, refusal](hanse::reply<bool> paid) { done.set_value({refusal, *paid}); });
  });
  CHECK(done.get_future().get() == std::pair{hanse::errc::permission_denied, true});
}

TEST_CASE_FIXTURE(two_nodes, "a task awaits a function that blocks, and gets its exception as an error") {
  const auto handle = there->spawn_engine<clerk>({}, there.get())->handle;
  CHECK(*handle.count_engines().get() >= 1);
  CHECK(handle.fail().within(60s).get().error().detail.contains("boom"));
}

struct gate {
  static constexpr auto protocol = "gate/1.0";
  hanse::task<> hold() const {
    const auto copy = opened;
    co_await hanse::sleep_for(caf::infinite); // a timer would hold the actor
  }
  hanse::task<> wait() const { static_cast<void>(co_await opened); }
  hanse::deferred<> pass() {
    has_passed = true;
    return std::exchange(opened, {}); // the task of `hold` has the last copy
  }
  bool is_passed() const { return has_passed; }
  HANSE_METHODS(hold, wait, pass, is_passed)

  hanse::deferred<> opened;
  bool has_passed = false;
};

TEST_CASE_FIXTURE(two_nodes, "a node stops while a caller and a task wait for a deferred result") {
  const auto handle = here->remote<gate>(there->spawn_engine<gate>({})->id); // only its node holds the actor
  handle.hold().send();
  handle.wait().send();
  REQUIRE_FALSE(*handle.is_passed().get());
  auto passed = std::async(std::launch::async, [&] { return handle.pass().get(); });
  while (!*handle.is_passed().get()) std::this_thread::yield();
  there.reset();
  CHECK(passed.get().outcome() == hanse::request_outcome::in_doubt);
}

} // namespace shop::threads
