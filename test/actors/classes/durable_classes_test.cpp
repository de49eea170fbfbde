// Classes as durable engines: turns, timers, tasks, objects and workflows.
#include "actors/classes/shop.hpp"

namespace shop::durable {

class account {
public:
  static constexpr auto protocol = "account/1.0";

  explicit account(hanse::durable_context context) : context_(std::move(context)) {}

  void deposit(std::int64_t amount) const { context_.store().put("balance", balance() + amount); }
  void transfer(hanse::identity to, std::int64_t amount) const {
    deposit(-amount);
    context_.remote<account>(to).deposit(amount).send();
  }
  void deposit_later(std::int64_t amount) const { context_.set_timer<&account::deposit>("later", 1min, amount); }
  std::int64_t balance() const { return context_.store().get<std::int64_t>("balance", 0); }
  void save(int steps, int throws_at) const { context_.start(save_each_second(steps, throws_at)); }
  hanse::deferred<int> await_opening() const { return opening_; }
  void open(bool throws) const {
    opening_.set(1);
    if (throws) throw std::runtime_error{"boom"};
  }
  HANSE_METHODS(deposit, transfer, deposit_later, balance, save, await_opening, open)

private:
  hanse::task<> save_each_second(int steps, int throws_at) const {
    for (int i = 1; i <= steps; ++i) {
      co_await hanse::sleep_for(1s);
      deposit(1);
      if (i == throws_at) throw std::runtime_error{"boom"};
    }
  }

  hanse::durable_context context_;
  hanse::deferred<int> opening_;
};

struct supply {
  static constexpr auto protocol = "supply/1.0";
  std::vector<std::string> take(hanse::object<std::vector<std::string>>& takers, const std::string& who) {
    takers->push_back(who);
    return *takers;
  }
  HANSE_METHODS(take)
};

struct order {
  hanse::promise<std::vector<std::string>> caller;
  int reminders = 0;
  HANSE_FIELDS(caller, reminders)
};

class orders {
public:
  static constexpr auto protocol = "orders/1.0";

  orders(hanse::durable_context context, const hanse::identity& supplier)
      : context_(std::move(context)), supplier_(supplier) {}

  hanse::promise<std::vector<std::string>> place(hanse::object<order>& o, const std::string& product) {
    o.set_timer<&orders::remind>("remind", 1s, 1);
    o.ask<&supply::take>(supplier_, product, o.key()).then<&orders::settle>("done");
    return o->caller = o.answer_later<std::vector<std::string>>();
  }
  int reminders(hanse::object<order>& o) const { return o->reminders; }
  void start_and_throw(hanse::object<order>&) const {
    context_.start(report_later());
    throw std::runtime_error{"boom"};
  }
  HANSE_METHODS(place, reminders, start_and_throw)
  HANSE_CONTINUATIONS(settle, remind)

private:
  void settle(hanse::object<order>& o, const std::string& note, hanse::expected<std::vector<std::string>> takers) {
    if (!takers) return o->caller.fail(takers.error());
    takers->push_back(note);
    o->caller.send(*takers);
  }
  static void remind(hanse::object<order>& o, std::int64_t count) { o->reminders += static_cast<int>(count); }
  hanse::task<> report_later() const {
    co_await hanse::sleep_for(10s);
    context_.event("undone_task_ran");
  }

  hanse::durable_context context_;
  hanse::identity supplier_;
};

/// Gives each engine a node of its name, on which it starts again after a crash.
struct lasting_engines {
  template <class Class, class... Args>
  hanse::remote<Class> start(const std::string& name, Args... xs) {
    w.start(name, [=, this](hanse::node& n) { REQUIRE(n.spawn_engine<Class>({.key = w.key(name + "'s")}, xs...)); });
    return client.remote<Class>(id(name), {.reliable = true});
  }
  hanse::identity id(const std::string& name) { return w.key(name + "'s").identity(); }
  void crash_and_restart(const std::string& name) {
    w.crash(name);
    w.restart(name);
  }

  hanse::test::world w{hanse::test::seed()};
  hanse::node& client = w.start("client");
};

TEST_CASE_FIXTURE(lasting_engines, "the writes, messages and timers of a method survive a crash") {
  const auto alice = start<account>("alice"), bob = start<account>("bob");
  w.crash("bob");
  REQUIRE(w.ask(alice.transfer(id("bob"), 30)));
  REQUIRE(w.ask(alice.deposit_later(100)));
  crash_and_restart("alice");
  w.restart("bob");
  w.run_for(120'000);
  CHECK(*w.ask(alice.balance()) == 70);
  CHECK(*w.ask(bob.balance()) == 30);
}

TEST_CASE_FIXTURE(lasting_engines, "each step of a task is a turn, and a crash or an undone turn ends the task") {
  const auto alice = start<account>("alice");
  REQUIRE(w.ask(alice.save(5, 3)));
  w.run_for(20'000);
  CHECK(*w.ask(alice.balance()) == 2);

  REQUIRE(w.ask(alice.save(100, 0)));
  w.run_for(3'500);
  crash_and_restart("alice");
  w.run_for(200'000);
  CHECK(*w.ask(alice.balance()) == 5);
}

TEST_CASE_FIXTURE(lasting_engines, "a later turn answers a caller, and leaves it in doubt at once if it is undone") {
  start<account>("alice");
  for (const bool is_reliable : {false, true})
    for (const bool throws : {true, false}) {
      const auto alice = client.remote<account>(id("alice"), {.reliable = is_reliable});
      crash_and_restart("alice");
      w.run_for(10'000);
      const auto waiting = w.call(alice.await_opening());
      w.run_for(2'000);
      CHECK(w.ask(client.remote<account>(id("alice")).open(throws)).has_value() == !throws);
      REQUIRE(w.run_until([&] { return waiting->has_value(); }, 3'000));
      CHECK((*waiting)->outcome() == (throws ? hanse::request_outcome::in_doubt : hanse::request_outcome::answered));
    }
}

TEST_CASE_FIXTURE(lasting_engines, "a workflow of methods goes on after a crash, and so do the timers of its object") {
  start<supply>("supplier");
  const auto shop = start<orders>("shop", id("supplier"));
  REQUIRE(w.ask(shop.place("first", "tea")));
  w.crash("supplier");
  const auto second = w.call(shop.place("second", "tea"));
  w.run_for(700);
  crash_and_restart("shop");
  w.restart("supplier");
  REQUIRE(w.run_until([&] { return second->has_value(); }));
  CHECK(***second == std::vector<std::string>{"first", "second", "done"});
  w.run_for(5'000);
  CHECK(*w.ask(shop.reminders("second")) == 1);
}

TEST_CASE_FIXTURE(lasting_engines, "the undone turn of an object takes the task that it has started with it") {
  const auto shop = start<orders>("shop", id("supplier"));
  CHECK_FALSE(w.ask(shop.start_and_throw("first")));
  w.run_for(60'000);
  CHECK(w.events().empty());
  CHECK(w.ask(shop.reminders("first")));
}

} // namespace shop::durable
