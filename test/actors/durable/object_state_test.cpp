// The stored states of durable objects, when their type changes between two versions of an engine.
#include "actors/durable/orders.hpp"
#include "actors/durable/scripted.hpp"

namespace object_state_test {
namespace {

using namespace durable_test;

struct first {
  std::int64_t sum = 0;

  friend bool inspect(auto& f, first& x) { return f.object(x).fields(f.field("sum", x.sum)); }
};

/// It fills its new field whenever it is read.
struct grown {
  std::int64_t sum = 0;
  std::int64_t limit = 0;

  friend bool inspect(auto& f, grown& x) {
    const auto fill = [&x] { return (x.limit = 100) != 0; };
    return f.object(x).on_load(fill).fields(f.field("sum", x.sum), f.field("limit", x.limit).fallback(0));
  }
};

/// This type refuses a state that lacks the new field.
struct with_limit {
  std::int64_t sum = 0;
  std::int64_t limit = 0;

  friend bool inspect(auto& f, with_limit& x) {
    return f.object(x).fields(f.field("sum", x.sum), f.field("limit", x.limit));
  }
};

struct in_cents {
  std::string currency;
  std::int64_t sum = 0;

  static in_cents upgrade_stored(const first& earlier) { return {"EUR", 100 * earlier.sum}; }

  friend bool inspect(auto& f, in_cents& x) {
    return f.object(x).fields(f.field("currency", x.currency), f.field("sum", x.sum));
  }
};

/// A positive number is added to the sum. A negative one asks whether the sum is its opposite.
template <class State>
struct adder {
  adder(shop::supply_actor::pointer, const durable_context&) {}

  static shop::supply_actor::behavior_type make_behavior() {
    return object_behavior<shop::supply_actor>([](object<State>& o, shop::take_atom, std::int64_t number) {
      if (number > 0) o->sum += number;
      return number > 0 || o->sum == -number;
    });
  }
};

struct versions {
  versions() {
    w.start("client");
    w.start("a", [this](node& n) { spawn(n); });
    w.run_for(1000);
  }

  template <class State>
  static void spawn_as(node& n, const engine_options& options) {
    REQUIRE(n.spawn_engine<shop::supply_actor, adder<State>>(options));
  }

  void spawn(node& n) { version(n, options); }

  template <class State>
  void change_to() {
    version = spawn_as<State>;
    reboot(w, "a");
  }

  std::string take(std::int64_t number) {
    w.work_for("client");
    const auto engine = w["client"].remote<shop::supply_actor>(options.key->identity(), {.reliable = true});
    const auto answer = w.call<bool>(engine, shop::take_atom_v, "k", number);
    w.run_until([&] { return answer->has_value(); }, 120'000);
    REQUIRE(answer->has_value());
    return !**answer ? to_string((*answer)->error()) : ***answer ? "yes" : "no";
  }

  void (*version)(node&, const engine_options&) = spawn_as<first>;
  world w{test::seed()};
  engine_options options{.key = w.key("engine a")};
};

} // namespace

TEST_CASE("a handler that only reads stores nothing, and an earlier type keeps the fields of a later one") {
  versions v;
  CHECK(v.take(7) == "yes");
  v.change_to<grown>();
  CHECK(v.take(-7) == "yes");
  v.change_to<with_limit>();
  CHECK(mentions(v.take(-7), "is missing"));
  v.change_to<grown>();
  CHECK(v.take(1) == "yes");
  v.change_to<first>();
  CHECK(v.take(1) == "yes");
  v.change_to<with_limit>();
  CHECK(v.take(-9) == "yes");
}

TEST_CASE("a type upgrades the state of an earlier one, which is stored with the first change") {
  versions v;
  CHECK(v.take(7) == "yes");
  v.change_to<in_cents>();
  CHECK(v.take(-700) == "yes");
  v.change_to<first>();
  CHECK(v.take(-7) == "yes");
  v.change_to<in_cents>();
  CHECK(v.take(1) == "yes");
  CHECK(v.take(-701) == "yes");
}

} // namespace object_state_test
