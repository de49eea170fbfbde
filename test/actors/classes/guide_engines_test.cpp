// The classes that docs/guide/engines.md, waiting.md, overload.md and typed-actors.md show.
#include "actors/classes/shop.hpp"

#include "hanse/actors/engine/engine_registry.hpp"

#include <iostream>

// clang-format off
// [typed]
CAF_BEGIN_TYPE_ID_BLOCK(greeting, caf::first_custom_type_id + 100)
  CAF_ADD_ATOM(greeting, greeting, greet_atom)
CAF_END_TYPE_ID_BLOCK(greeting)

using greeter_actor = caf::typed_actor<caf::result<std::string>(greeting::greet_atom, std::string)>;
HANSE_PROTOCOL(greeter_actor, "greeter/1.0")

struct greeter_state {
  explicit greeter_state(greeter_actor::pointer) {}
  greeter_actor::behavior_type make_behavior() {
    return {[](greeting::greet_atom, const std::string& who) { return "hello, " + who; }};
  }
};
// [typed]
// clang-format on

namespace guide_engines_test {

using namespace std::chrono_literals;
using shop::three_nodes;

const bool is_registered =
    (hanse::init_global_meta_objects(), caf::init_global_meta_objects<caf::id_block::greeting>(), true);

// [values]
enum class grade { plain, fine };
HANSE_ENUM(grade, plain, fine)

struct lot {
  std::string product;
  grade quality = grade::plain;
  HANSE_FIELDS(product, quality)
};
// [values]

namespace later {
// [later]
struct lot {
  std::string product;
  grade quality = grade::plain;
  std::uint32_t count = 1;
  hanse::unknown_fields unknown;
  HANSE_FIELDS(product, quality)
  HANSE_OPTIONAL_FIELDS(count, unknown)
};
// [later]
} // namespace later

// [interface]
struct bank {
  static constexpr auto protocol = "bank/1.0";
  void withdraw(std::uint32_t amount);
  std::uint64_t balance();
  HANSE_METHODS(withdraw, balance)
};

class small_bank {
public:
  explicit small_bank(std::uint64_t funds) : funds_(funds) {}

  hanse::expected<hanse::unit> withdraw(std::uint32_t amount) {
    if (amount > funds_) return hanse::error{hanse::errc::bad_value, "not enough money"};
    funds_ -= amount;
    return hanse::ok();
  }
  std::uint64_t balance() const { return funds_; }

private:
  std::uint64_t funds_;
};
// [interface]

// [parameters]
class voter {
public:
  static constexpr auto protocol = "voter/1.0";

  struct parameters {
    std::string motto;
    std::uint32_t timeout_ms = 300;
    HANSE_FIELDS(motto)
    HANSE_OPTIONAL_FIELDS(timeout_ms)
  };

  voter(const hanse::engine_context& context, const parameters& given) : motto_(given.motto) {
    context.event("ready", {{"deadline", context.now_ms() + given.timeout_ms}, {"peers", context.peers().size()}});
  }
  std::string motto() const { return motto_; }
  HANSE_METHODS(motto)

private:
  std::string motto_;
};
// [parameters]

// [seller]
class seller {
public:
  static constexpr auto protocol = "seller/1.0";
  seller(const hanse::engine_context& context, const hanse::identity& bank_id) : bank_(context.remote<bank>(bank_id)) {}

  hanse::task<hanse::expected<hanse::unit>> sell() {
    if (tickets_ == 0) co_return hanse::error{hanse::errc::not_found, "sold out"};
    --tickets_; // before the wait, so that no other call sells this ticket
    const auto paid = co_await bank_.withdraw(10);
    if (!paid && paid.outcome() != hanse::request_outcome::in_doubt) ++tickets_;
    co_return paid;
  }
  HANSE_METHODS(sell)

private:
  hanse::remote<bank> bank_;
  int tickets_ = 2;
};
// [seller]

struct auditor {
  static constexpr auto protocol = "auditor/1.0";

  // [total]
  hanse::task<hanse::expected<std::uint64_t>> total(hanse::remote<bank> first, hanse::remote<bank> second) {
    const auto [a, b] = co_await hanse::when_all(first.balance(), second.balance());
    if (!a || !b) co_return a ? b.error() : a.error();
    co_return *a + *b;
  }
  // [total]
  HANSE_METHODS(total)
};

// [tenant]
class tenant {
public:
  static constexpr auto protocol = "tenant/1.0";
  tenant(const hanse::engine_context& context, const hanse::identity& bank_id) {
    context.start(pay_rent(context.remote<bank>(bank_id)));
  }
  int payments() const { return payments_; }
  HANSE_METHODS(payments)

private:
  hanse::task<hanse::expected<hanse::unit>> pay_rent(hanse::remote<bank> account) {
    for (;;) {
      HANSE_CO_CHECK(co_await account.withdraw(10));
      ++payments_;
      co_await hanse::sleep_for(std::chrono::minutes{1});
    }
  }

  int payments_ = 0;
};
// [tenant]

// [race]
struct race {
  static constexpr auto protocol = "race/1.0";
  hanse::deferred<std::string> winner() const { return first; }
  void finish(const std::string& runner) const { first.set(runner); }
  HANSE_METHODS(winner, finish)

  hanse::deferred<std::string> first;
};
// [race]

struct worker {
  static constexpr auto protocol = "worker/1.0";
  static std::int64_t left() { return hanse::time_left() / 1ms; }
  HANSE_METHODS(left)
};

// [relay]
struct relay {
  static constexpr auto protocol = "relay/1.0";
  static constexpr bool refuses_late_requests = true;

  hanse::deferred<std::int64_t> left() const { return next.left().within(hanse::time_left()); }
  HANSE_METHODS(left)

  hanse::remote<worker> next;
};
// [relay]

struct greeter {
  static constexpr auto protocol = "greeter/1.0";
  static std::string greet(const std::string& who) { return "hello, " + who; }
  HANSE_METHODS(greet)
};

hanse::identity open_bank(three_nodes& n, std::uint64_t funds) {
  return n.spawn<bank, small_bank>("c", funds);
}

TEST_CASE("the guide's later struct reads an earlier one, and sends on the fields of a still later one") {
  const auto read = hanse::decode_body<later::lot>(*hanse::encode_body(lot{"tea", grade::fine}));
  REQUIRE(read);
  CHECK(std::get<0>(*read).quality == grade::fine);
  CHECK(std::get<0>(*read).count == 1);
  CHECK(std::get<0>(*hanse::decode_body<lot>(*hanse::encode_body(std::get<0>(*read)))).product == "tea");

  const auto newest = *hanse::encode_body(std::tuple{std::string{"tea"}, grade::fine, 3, std::string{"green"}});
  CHECK(*hanse::encode_body(std::get<0>(*hanse::decode_body<later::lot>(newest))) == newest);
}

struct shelf {
  static constexpr auto protocol = "shelf/1.0";
  void put(const lot&) { ++lots; }
  hanse::task<> collapse() {
    co_await hanse::sleep_for(1s);
    throw std::runtime_error{"boom"};
  }
  int count() const { return lots; }
  HANSE_METHODS(put, collapse, count)

  int lots = 0;
};

struct later_shelf {
  static constexpr auto protocol = "shelf/1.1";
  void put(later::lot x);
  HANSE_METHODS(put)
};

TEST_CASE_FIXTURE(three_nodes, "the guide's later struct reaches an earlier engine, whose node names what it drops") {
  ask(w["a"].remote<later_shelf>(spawn<shelf>("b")).put({"tea", grade::fine, 2, {}}));
  CHECK(log.contains("field_dropped"));
}

TEST_CASE_FIXTURE(three_nodes, "as the guide says, a supervised engine starts again when a task throws after a wait") {
  const auto id = w["b"].supervise_engine<shelf>(1, {})->id;
  ask(w["a"].remote<shelf>(id).put({"tea"}));
  CHECK(w.ask(w["a"].remote<shelf>(id).collapse()).outcome() == hanse::request_outcome::failed);
  w.run_for(1'000);
  CHECK(ask(w["a"].remote<shelf>(id).count()) == 0);
}

TEST_CASE("the guide's bank takes calls and one-way messages, and its errors reach the caller") {
  hanse::test::world w{hanse::test::seed()};
  auto &here = w.start("here"), &there = w.start("there");
  // [spawn]
  const auto engine = there.spawn_engine<bank, small_bank>({.name = "savings"}, 100);
  const hanse::remote<bank> account = here.remote<bank>(engine->id);
  // [spawn]
  account.withdraw(10).send();
  CHECK(*w.ask(account.balance()) == 90);
  const auto refused = w.ask(account.withdraw(91));
  CHECK(to_string(refused.error()) == "bad_value: not enough money");
  CHECK(refused.outcome() == hanse::request_outcome::failed);
}

TEST_CASE_FIXTURE(three_nodes, "the guide's voter gets its parameters, and refuses an unknown or a missing one") {
  hanse::engine_registry registry;
  REQUIRE(registry.add<voter>("voter"));
  const auto id = registry.spawn(w["b"], "voter", {}, R"({"motto": "onward"})");
  REQUIRE(id);
  CHECK(ask(w["a"].remote<voter>(*id).motto()) == "onward");
  CHECK_FALSE(registry.spawn(w["b"], "voter", {}, "{}"));
  CHECK_FALSE(registry.spawn(w["b"], "voter", {}, R"({"motto": "onward", "timeout": 1})"));
}

TEST_CASE_FIXTURE(three_nodes, "the guide's seller sells each ticket once, and keeps one that was not paid") {
  const auto rich = far<seller>(open_bank(*this, 100));
  const std::array sales{w.call(rich.sell()), w.call(rich.sell()), w.call(rich.sell())};
  w.run_for(5'000);
  CHECK(std::ranges::count_if(sales, [](const auto& sale) { return sale->value().has_value(); }) == 2);

  const auto poor = far<seller>(open_bank(*this, 0));
  for (int i = 0; i < 3; ++i) CHECK(w.ask(poor.sell()).code() == hanse::errc::bad_value);
}

TEST_CASE_FIXTURE(three_nodes, "the guide's auditor adds the balances of two banks") {
  const auto first = w["a"].remote<bank>(open_bank(*this, 3)), second = w["a"].remote<bank>(open_bank(*this, 4));
  CHECK(ask(far<auditor>().total(first, second)) == 7);
}

TEST_CASE_FIXTURE(three_nodes, "the guide's tenant pays until the money is gone, and goes on answering") {
  const auto handle = far<tenant>(open_bank(*this, 25));
  w.run_for(200'000);
  CHECK(ask(handle.payments()) == 2);
  CHECK(log.contains("task_failed"));
}

TEST_CASE_FIXTURE(three_nodes, "the guide's race tells earlier and later callers the first runner") {
  const auto handle = far<race>();
  const auto early = w.call(handle.winner());
  w.run_for(1'000);
  for (const auto* runner : {"ada", "bob"}) ask(handle.finish(runner));
  CHECK(ask(handle.winner()) == "ada");
  CHECK(*early->value() == "ada");
}

TEST_CASE_FIXTURE(three_nodes, "the guide's relay passes its caller's deadline on") {
  const auto handle = far<relay>(w["b"].remote<worker>(spawn<worker>("c")));
  const auto left_ms = ask(handle.left().within(10s));
  CHECK(left_ms > 5'000);
  CHECK(left_ms <= 10'000);
  CHECK(ask(handle.left()) == caf::infinite / 1ms);
}

std::string greet_by_request(caf::actor_system& system, hanse::node& node, const hanse::identity& id) {
  std::string answer;
  // [request]
  const auto handle = node.remote<greeter_actor>(id);
  caf::scoped_actor self{system};
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
  auto request = self->mail(greeting::greet_atom_v, "world").request(handle, std::chrono::seconds{10});
#else // CAF 0.18
  auto request = self->request(handle, std::chrono::seconds{10}, greeting::greet_atom_v, "world");
#endif
  std::move(request).receive([&](const std::string& text) { answer = text; },
                             [](const caf::error& why) { std::cerr << to_string(why) << '\n'; });
  // [request]
  return answer;
}

TEST_CASE("the guide's typed actor and its class answer both kinds of handle, on their own node and from another") {
  caf::actor_system_config config;
  caf::actor_system system{config};
  const hanse::node_options options{.listen = {"tls://127.0.0.1:0"}, .log = hanse::log_level::quiet};
  const auto here = *hanse::node::start(system, options), there = *hanse::node::start(system, options);
  REQUIRE(here->add(there->ticket()));
  REQUIRE(there->add(here->ticket()));
  const auto typed_id = there->spawn_engine<greeter_actor, greeter_state>({})->id;
  for (const auto& id : {typed_id, there->spawn_engine<greeter>({})->id})
    for (auto* node : {here.get(), there.get()}) {
      CHECK(greet_by_request(system, *node, id) == "hello, world");
      CHECK(*node->remote<greeter>(id).greet("world").get() == "hello, world");
    }
}

} // namespace guide_engines_test
