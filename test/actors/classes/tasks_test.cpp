// Handlers that wait, and the tasks of an engine.
#include "actors/classes/shop.hpp"

#include "hanse/actors/engine/proxies.hpp"

namespace shop::tasks {

class waiter {
public:
  static constexpr auto protocol = "waiter/1.0";

  waiter(hanse::engine_context context, const hanse::identity& bank_id)
      : context_(std::move(context)), bank_(context_.remote<bank>(bank_id)) {}

  hanse::task<> step(std::string name, int wait_ms) {
    steps_ += name + "< ";
    co_await hanse::sleep_for(std::chrono::milliseconds{wait_ms});
    steps_ += name + "> ";
  }
  std::string steps() const { return steps_; }

  /// Returns the caller and the time left, after each kind of wait.
  hanse::task<std::tuple<std::set<hanse::identity>, std::int64_t>> origin() {
    std::set callers{hanse::caller().id};
    static_cast<void>(co_await bank_.charge(100));
    callers.insert(hanse::caller().id);
    co_await hanse::sleep_for(1s);
    callers.insert(co_await nested_caller());
    static_cast<void>(co_await context_.create_domain("lab"));
    callers.insert(hanse::caller().id);
    co_return {callers, hanse::time_left() / 1s};
  }

  hanse::task<std::string> together() {
    const auto began_ms = context_.now_ms();
    std::vector<hanse::call<bool>> more;
    for (const int amount : {3'000, -1, 3'000}) more.push_back(bank_.charge(amount));
    auto [first, slept, rest] =
        co_await hanse::when_all(bank_.charge(3'000), hanse::sleep_for(3s), hanse::when_all(std::move(more)));
    co_return std::format("{} {} {} {}", *first, *rest[0], to_string(rest[1].code()),
                          (context_.now_ms() - began_ms) / 3'000);
  }

  hanse::task<int> count_to(int n) {
    int sum = 0;
    for (int i = 0; i < n; ++i) sum += co_await one();
    co_return sum;
  }

  hanse::task<std::string> catch_nested() {
    try {
      co_await throw_later();
    } catch (const std::exception& e) {
      co_return e.what();
    }
    co_return "";
  }
  hanse::task<> throw_later() {
    co_await hanse::sleep_for(10ms);
    throw std::runtime_error{"boom"};
  }

  hanse::task<hanse::expected<int>> take() { co_return co_await item_; }
  hanse::task<hanse::expected<int>> take_within(int ms) {
    co_return co_await item_.within(std::chrono::milliseconds{ms});
  }
  void drop() { item_ = {}; }
  hanse::deferred<int> peek() const { return item_; }
  void put(int x) {
    item_.set(x);
    steps_ += "put ";
  }
  hanse::deferred<bool> forward(std::int64_t amount) const { return bank_.charge(amount).within(5s); }

  hanse::task<hanse::expected<std::string>> await_late() {
    HANSE_CO_TRY(const auto lab, co_await context_.create_domain("lab"));
    HANSE_CO_CHECK(co_await lab.set("colour", "red"));
    auto colour = lab.get("colour");
    co_await hanse::sleep_for(5s);
    HANSE_CO_TRY(const auto content, co_await lab.put(hanse::to_bytes(hanse::as_byte_view("ink"))));
    HANSE_CO_TRY(const auto read, co_await lab.get(content));
    bank_.charge(1).send();
    HANSE_CO_CHECK(co_await hanse::when_handled(bank_));
    co_return *co_await std::move(colour) + ' ' + std::string{hanse::as_text(read)};
  }

  hanse::task<> hoard(hanse::bytes) {
    ++hoarded_;
    static_cast<void>(co_await item_);
  }
  int hoarded() const { return hoarded_; }

  HANSE_METHODS(step, steps, origin, together, count_to, catch_nested, throw_later, take, take_within, drop, peek, put,
                forward, await_late, hoard, hoarded)

private:
  static hanse::task<hanse::identity> nested_caller() { co_return hanse::caller().id; }
  static hanse::task<int> one() { co_return 1; }

  hanse::engine_context context_;
  hanse::remote<bank> bank_;
  hanse::deferred<int> item_;
  std::string steps_;
  int hoarded_ = 0;
};

/// Pays once a second from its start, until the bank refuses.
class payer {
public:
  static constexpr auto protocol = "payer/1.0";

  payer(hanse::engine_context context, const hanse::identity& bank_id, std::shared_ptr<int> token)
      : context_(std::move(context)), bank_(context_.remote<bank>(bank_id)) {
    context_.start(pay(std::move(token)));
  }
  int payments() const { return payments_; }
  void overdraw() { amount_ = -1; }
  void leave() const { context_.quit(); }
  void hire(hanse::identity bank_id) const { static_cast<void>(context_.spawn_engine<payer>({}, bank_id, nullptr)); }
  HANSE_METHODS(payments, overdraw, leave, hire)

private:
  hanse::task<hanse::expected<hanse::unit>> pay(std::shared_ptr<int>) {
    for (;; ++payments_) {
      HANSE_CO_CHECK(co_await bank_.charge(amount_));
      context_.event("paid");
      co_await hanse::sleep_for(1s);
    }
  }

  hanse::engine_context context_;
  hanse::remote<bank> bank_;
  std::int64_t amount_ = 0;
  int payments_ = 0;
};

/// Waits, and then calls the next bank.
struct relay {
  hanse::task<bool> charge(std::int64_t amount) const {
    co_await hanse::sleep_for(std::chrono::milliseconds{amount});
    co_return (co_await context.remote<bank>(next).charge(0)).has_value();
  }
  hanse::engine_context context;
  hanse::identity next;
};

TEST_CASE_FIXTURE(three_nodes, "handlers start in the order of their messages, and others run while one waits") {
  const auto handle = far<waiter>(bank_id);
  handle.step("a", 2'000).send();
  handle.step("b", 1'000).send();
  handle.step("c", 0).send();
  w.run_for(10'000);
  CHECK(ask(handle.steps()) == "a< b< c< c> b> a> ");
}

TEST_CASE_FIXTURE(three_nodes, "a handler keeps its caller and its deadline through each kind of wait") {
  const auto id = spawn<waiter>("b", bank_id);
  const auto of_c = w.call(w["c"].remote<waiter>(id).origin().within(1000s));
  const auto [callers, left_s] = ask(w["a"].remote<waiter>(id).origin().within(100s));
  CHECK(callers == std::set{w["a"].id()});
  CHECK(left_s > 90);
  CHECK(left_s < 99);
  REQUIRE(w.run_until([&] { return of_c->has_value(); }));
  CHECK(std::get<0>(***of_c) == std::set{w["c"].id()});
}

TEST_CASE("a handler keeps its trace through a wait, and a handler beside it stays out of that trace") {
  hanse::test::world w{hanse::test::seed()};
  std::vector<hanse::trace_id> traces;
  w.observe([&](const hanse::test::sighting& s) {
    if (s.what == decltype(s.what)::sent && s.message.protocol.name == "bank" && s.node == "b" && s.peer == "c")
      traces.push_back(s.message.trace);
  });
  w.start("a");
  const auto last = w.start("c").spawn_engine<bank, slow_bank>({})->id;
  const auto first = w.start("b").spawn_engine<bank, relay>({}, last)->id;
  w.call(w["a"].remote<bank>(first, {.traced = true}).charge(3'000));
  w.call(w["a"].remote<bank>(first).charge(1'000));
  w.run_for(10'000);
  REQUIRE(traces.size() == 2);
  CHECK(traces[0] == hanse::trace_id{});
  CHECK(traces[1] != hanse::trace_id{});
}

TEST_CASE_FIXTURE(three_nodes, "when_all waits for calls, sleeps and tasks at once, and keeps their order") {
  CHECK(ask(far<waiter>(bank_id).together()) == "true true bad_value 1");
}

TEST_CASE_FIXTURE(three_nodes, "a long loop over tasks that never wait needs no stack") {
  CHECK(ask(far<waiter>(bank_id).count_to(500'000)) == 500'000);
}

TEST_CASE_FIXTURE(three_nodes, "an exception reaches the awaiting task, or else the caller, and ends the engine") {
  const auto handle = far<waiter>(bank_id);
  CHECK(ask(handle.catch_nested()) == "boom");
  const auto other = w.call(handle.take());
  const auto thrown = w.ask(handle.throw_later());
  CHECK(thrown.error().detail.contains("boom"));
  CHECK(thrown.outcome() == hanse::request_outcome::failed);
  REQUIRE(w.run_until([&] { return other->has_value(); }));
  CHECK((*other)->outcome() == hanse::request_outcome::in_doubt);
}

TEST_CASE_FIXTURE(three_nodes, "the handles to a supervised engine outlast its restart, also on its own node") {
  const auto made = w["b"].supervise_engine<waiter>(1, {}, bank_id);
  REQUIRE(made);
  const auto handles = {made->handle, w["a"].remote<waiter>(made->id), w["b"].remote<waiter>(made->id)};
  ask(made->handle.step("a", 0));
  CHECK_FALSE(w.ask(made->handle.throw_later()));
  w.run_for(1'000);
  for (const auto& handle : handles) CHECK(ask(handle.steps()) == "");
}

TEST_CASE_FIXTURE(three_nodes, "a deferred result answers callers and wakes tasks, or comes from another call") {
  const auto handle = far<waiter>(bank_id);
  const auto taken = w.call(handle.take()), peeked = w.call(handle.peek());
  w.run_for(5'000);
  CHECK_FALSE(taken->has_value());
  ask(handle.put(7));
  ask(handle.put(8));
  w.run_for(5'000);
  CHECK(**taken->operator->() == 7);
  CHECK(**peeked->operator->() == 7);
  CHECK(ask(handle.peek()) == 7);
  CHECK(ask(handle.forward(1)));
  CHECK(w.ask(handle.forward(-1)).code() == hanse::errc::bad_value);
  const auto late = w.ask(handle.forward(60'000));
  CHECK(late.outcome() == hanse::request_outcome::in_doubt);
  CHECK(late.error().detail.contains("timed_out"));
}

TEST_CASE_FIXTURE(three_nodes, "a wait for a deferred result ends with its timeout, or when the engine drops it") {
  const auto handle = far<waiter>(bank_id);
  CHECK(w.ask(handle.take_within(1'000)).code() == hanse::errc::timed_out);
  const auto taken = w.call(handle.take()), peeked = w.call(handle.peek());
  w.run_for(2'000);
  ask(handle.drop());
  w.run_for(2'000);
  for (const auto& answer : {taken, peeked}) CHECK(answer->value().outcome() == hanse::request_outcome::in_doubt);
}

TEST_CASE_FIXTURE(three_nodes, "a caller that has given up on a deferred result leaves the engine's backlog") {
  const auto id = spawn<waiter>("b", bank_id);
  const auto open_requests = [&] {
    const auto entries = w["b"].local_engines();
    for (const auto& entry : *entries)
      if (entry.id == id) return hanse::open_requests(entry.gateway.as<caf::strong_actor_ptr>());
    return SIZE_MAX;
  };
  for (int i = 0; i < 5; ++i) w.call(w["a"].remote<waiter>(id).peek().within(5s));
  w.run_for(3'000);
  CHECK(open_requests() == 5);
  w.run_for(3'000);
  CHECK(open_requests() == 0);
}

TEST_CASE_FIXTURE(three_nodes, "a task awaits the operations of a domain, also long after they have finished") {
  CHECK(ask(far<waiter>(bank_id).await_late()) == "red ink");
}

TEST_CASE_FIXTURE(three_nodes, "a one-way message counts against its caller's share while its handler waits") {
  const auto id = spawn<waiter>("b", bank_id);
  const auto greedy = w["a"].remote<waiter>(id), other = w["c"].remote<waiter>(id);
  ask(greedy.hoarded());
  constexpr int sent = 80;
  for (int i = 0; i < sent; ++i) {
    greedy.hoard(hanse::bytes(500'000)).send();
    w.run_for(100);
  }
  CHECK(ask(other.hoarded()) < sent);
  ask(other.put(1));
  w.run_for(10'000);
  CHECK(ask(other.hoarded()) == sent);
}

TEST_CASE_FIXTURE(three_nodes, "a task that the constructor starts can call at once, and the node logs its error") {
  const auto handle = far<payer>(bank_id, nullptr);
  w.run_for(10'000);
  CHECK(ask(handle.payments()) >= 5);
  ask(handle.overdraw());
  w.run_for(5'000);
  CHECK(log.contains("task_failed"));
  CHECK(log.contains("a negative amount"));
}

TEST_CASE_FIXTURE(three_nodes, "the task of an engine that another engine has spawned can call at once, too") {
  ask(far<payer>(bank_id, nullptr).hire(bank_id));
  w.run_for(5'000);
  CHECK(log == "");
}

TEST_CASE_FIXTURE(three_nodes, "a task ends with its engine, and gives back what it holds") {
  const auto token = std::make_shared<int>();
  const auto handle = far<payer>(bank_id, token);
  w.run_for(3'000);
  CHECK(token.use_count() == 2);
  ask(handle.leave());
  w.run_for(100);
  CHECK(token.use_count() == 1);
}

TEST_CASE("the same seed gives the same run of tasks, also with crashes") {
  const auto run = [] {
    hanse::test::world w{hanse::test::seed()};
    const auto bank_id = w.key("bank").identity();
    w.start("c", [&](hanse::node& n) { REQUIRE(n.spawn_engine<bank, slow_bank>({.key = w.key("bank")})); });
    for (const std::string name : {"a", "b"})
      w.start(name, [&, name](hanse::node& n) {
        REQUIRE(n.spawn_engine<payer>({.key = w.key(name + "p")}, bank_id, nullptr));
      });
    w.run_with({.partitions = 2, .crashes = 3}, 30'000);
    REQUIRE_FALSE(w.events().empty());
    return std::tuple{w.trace(), w.steps(), w.events().size()};
  };
  CHECK(run() == run());
}

} // namespace shop::tasks
