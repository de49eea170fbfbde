// Calls of methods: their arguments, results, errors and callers.
#include "actors/classes/shop.hpp"

#include <hanse/actors/signed.hpp>

namespace shop::calls {

struct counter {
  static constexpr auto protocol = "counter/1.0";
  void add(int n) noexcept { sum += n; }
  hanse::expected<hanse::unit> refuse() { return hanse::error{hanse::errc::engine_error, "never"}; }
  int total() const { return sum; }
  static std::tuple<int, std::string> split(std::string_view text) { return {int(text.size()), std::string{text}}; }
  hanse::identity who() { return hanse::caller().id; }
  void sign_in() { last = hanse::caller().id; }
  hanse::identity last_guest() { return last; }
  HANSE_METHODS(add, refuse, total, split, who, sign_in, last_guest)

  int sum = 0;
  hanse::identity last;
};

/// Sends one-way messages, already in its constructor.
struct sender {
  static constexpr auto protocol = "sender/1.0";
  sender(const hanse::engine_context& context, const hanse::identity& to) : other(context.remote<counter>(to)) {
    other.sign_in().send();
  }
  void send_all() {
    other.refuse().send();
    other.total().send();
    other.add(1).send();
  }
  hanse::reply<int> block() { return other.total().get(); }
  HANSE_METHODS(send_all, block)

  hanse::remote<counter> other;
};

/// Has handles to its own class, as a member and as an argument.
struct ring {
  static constexpr auto protocol = "ring/1.0";
  void link(hanse::remote<ring> other) { next = other; }
  hanse::task<hanse::expected<int>> pass(int hops) {
    if (hops == 0) co_return 0;
    HANSE_CO_TRY(const int further, co_await next.pass(hops - 1));
    co_return further + 1;
  }
  HANSE_METHODS(link, pass)

  hanse::remote<ring> next;
};

struct notary {
  static constexpr auto protocol = "notary/1.0";
  hanse::signed_value<lot> witness(const lot& x) const { return context.sign(x, "shop"); }
  std::int64_t price(const std::string& product) const { return std::ssize(product); }
  hanse::task<hanse::expected<std::int64_t>> agreed_price(hanse::signer_group group, std::string product) const {
    HANSE_CO_TRY(const auto agreed, co_await context.certify<&notary::price>(group, product));
    if (!agreed->answers<&notary::price>(product)) co_return hanse::errc::bad_value;
    co_return agreed->result;
  }
  HANSE_METHODS(witness, price, agreed_price)

  hanse::engine_context context;
};

TEST_CASE_FIXTURE(three_nodes, "a handle has the methods of its class, on the same node and on another") {
  const auto id = spawn<stock>("b", bank_id);
  for (const auto* node : {"a", "b"}) CHECK(ask(w[node].remote<stock>(id).reserve({"tea", 3})));
  CHECK(ask(w["a"].remote<stock>(id).level("tea")) == 6);
  CHECK(ask(w["a"].remote<stock>(id).levels()) == std::map<std::string, std::int64_t>{{"tea", 6}});
}

TEST_CASE_FIXTURE(three_nodes, "a tuple stands for several results, and a method may be static") {
  CHECK(ask(far<counter>().split("tea")) == std::tuple{3, std::string{"tea"}});
  CHECK(hanse::handlers_of<counter>()[3].results.size() == 2);
}

TEST_CASE_FIXTURE(three_nodes, "a reply says whether the handler has run") {
  const auto refused = w.ask(far<stock>(bank_id).reserve({"tea", -1}));
  CHECK(to_string(refused.error()) == "bad_value: a negative amount");
  CHECK(refused.outcome() == hanse::request_outcome::failed);
  CHECK_THROWS_WITH(static_cast<void>(*refused), "the value of a failed call was used: bad_value: a negative amount");

  CHECK(to_string(w.ask(far<counter>().refuse()).error()) == "engine_error: never");

  const auto late = w.ask(w["a"].remote<bank>(bank_id).charge(60'000).within(1s));
  CHECK(late.outcome() == hanse::request_outcome::in_doubt);

  CHECK(w.ask(w["a"].remote<bank>(w.key("nobody").identity()).charge(1)).outcome() ==
        hanse::request_outcome::unhandled);
  const auto empty = w.ask(hanse::remote<bank>{}.charge(1));
  CHECK(empty.code() == hanse::errc::bad_value);
  CHECK(empty.outcome() == hanse::request_outcome::unhandled);
}

TEST_CASE_FIXTURE(three_nodes, "a call without a timeout outlasts a slow handler, and ends with the engine's node") {
  const auto handle = w["a"].remote<bank>(bank_id);
  CHECK_FALSE(ask(handle.charge(120'000)));
  const auto open = w.call(handle.charge(3'600'000));
  w.run_for(1'000);
  w.crash("c");
  REQUIRE(w.run_until([&] { return open->has_value(); }, 60'000));
  CHECK((*open)->outcome() == hanse::request_outcome::in_doubt);
}

TEST_CASE_FIXTURE(three_nodes, "a one-way message names its engine, and brings neither a result nor an error back") {
  for (const auto* node : {"a", "b"}) {
    const auto receiver = spawn<counter>("b");
    const auto id = spawn<sender>(node, receiver);
    for (int i = 0; i < 2; ++i) {
      ask(w["c"].remote<sender>(id).send_all());
      w.run_for(2'000);
    }
    CHECK(ask(w["c"].remote<counter>(receiver).total()) == 2);
    CHECK(ask(w["c"].remote<counter>(receiver).last_guest()) == id);
  }
  CHECK(log == "");
}

TEST_CASE_FIXTURE(three_nodes, "get sends nothing in an engine or in a simulation, and says what to use") {
  const auto id = spawn<counter>("b");
  CHECK(w.ask(far<sender>(id).block()).error().detail.contains("co_await"));
  const auto handle = w["a"].remote<counter>(id);
  CHECK(handle.add(1).get().error().detail.contains("world::ask"));
  CHECK(ask(handle.total()) == 0);
}

TEST_CASE_FIXTURE(three_nodes, "a class can keep and take handles to its own kind") {
  const auto first = far<ring>(), second = w["a"].remote<ring>(spawn<ring>("c"));
  ask(first.link(second));
  ask(second.link(first));
  CHECK(ask(first.pass(5)) == 5);
}

TEST_CASE("a handle that was kept works again after an outage or a restart of its engine, also one from a message") {
  hanse::test::world w{hanse::test::seed()};
  const auto id = w.key("ring").identity();
  const auto spawn = [&w](hanse::node& n) { REQUIRE(n.spawn_engine<ring>({.key = w.key("ring")})); };
  const auto [keeper, keeper_id] = *w.start("a").spawn_engine<ring>({});
  const auto far = w["a"].remote<ring>(id);
  CHECK_FALSE(w.ask(far.pass(0)));
  w.start("b", spawn);
  w.run_for(5'000);
  REQUIRE(w.ask(w["b"].remote<ring>(keeper_id).link(w["b"].remote<ring>(id))));
  for (int outage = 0; outage < 2; ++outage) {
    CHECK(w.ask(far.pass(0)));
    CHECK(w.ask(keeper.pass(1)));
    w.crash("b");
    w.run_for(60'000);
    CHECK_FALSE(w.ask(far.pass(0)));
    w.restart("b");
    w.run_for(30'000);
  }

  const auto near = w["b"].remote<ring>(id);
  caf::anon_send_exit(to_actor(near), caf::exit_reason::user_shutdown);
  w.run_for(5'000);
  CHECK_FALSE(w.ask(near.pass(0)));
  spawn(w["b"]);
  w.run_for(5'000);
  for (const auto& handle : {near, far}) CHECK(w.ask(handle.pass(0)));
}

TEST_CASE_FIXTURE(three_nodes, "a rule for a handler names its method") {
  const auto made = w["b"].spawn_engine<counter>({.handler_callers = {{"add", hanse::caller_set{}}}});
  REQUIRE(made);
  const auto handle = w["a"].remote<counter>(made->id);
  CHECK(w.ask(handle.add(1)).code() == hanse::errc::permission_denied);
  CHECK(ask(handle.total()) == 0);
  CHECK(ask(handle.who()) == w["a"].id());
}

TEST_CASE_FIXTURE(three_nodes, "methods return signed values, and a group certifies the answer of a method") {
  const std::vector members{spawn<notary>("a"), spawn<notary>("b"), spawn<notary>("c")};
  const auto handle = w["a"].remote<notary>(members[1]);
  const auto deed = ask(handle.witness({"tea", 2}));
  CHECK(deed.is_by(members[1], "shop"));
  CHECK(*deed == lot{"tea", 2});
  CHECK(deed.untyped().said().type == "shop::lot");
  CHECK(ask(handle.agreed_price(*hanse::signer_group::quorum_of(members), "coffee")) == 6);
}

} // namespace shop::calls
