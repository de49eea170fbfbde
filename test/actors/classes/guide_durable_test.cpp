// The durable classes that docs/guide/durable.md, objects.md, signed.md and routing.md show.
#include "actors/classes/shop.hpp"

#include <hanse/actors/signed.hpp>

namespace guide_durable_test {

// [account]
struct account {
  static constexpr auto protocol = "account/1.0";

  std::int64_t balance() const { return context.store().get<std::int64_t>("balance", 0); }
  void deposit(std::int64_t amount) const { context.store().put("balance", balance() + amount); }
  void transfer(const hanse::identity& to, std::int64_t amount) const {
    deposit(-amount);
    context.remote<account>(to).deposit(amount).send();
  }
  void deposit_later(const std::string& name, std::int64_t amount) const {
    context.set_timer<&account::deposit>(name, std::chrono::minutes{1}, amount);
  }
  HANSE_METHODS(balance, deposit, transfer, deposit_later)

  hanse::durable_context context;
};
// [account]

struct news {
  void headline(std::string line);
  HANSE_METHODS(headline)
};

// [announcer]
class announcer {
public:
  static constexpr auto protocol = "announcer/1.0";
  explicit announcer(hanse::durable_context context) : context_(std::move(context)) { context_.start(open()); }

  void announce(const std::string& line) const { news_->publish<&news::headline>(line); }
  void headline(const std::string& line) const { context_.store().put("latest", line); }
  std::string latest() const { return context_.store().get<std::string>("latest", ""); }
  HANSE_METHODS(announce, headline, latest)
  HANSE_EVENTS(headline)

private:
  hanse::task<hanse::expected<hanse::unit>> open() {
    HANSE_CO_TRY(const auto lab, co_await context_.domain("lab"));
    news_ = lab.topic<news>("news");
    HANSE_CO_CHECK(co_await news_->subscribe(*this));
    co_return hanse::ok();
  }

  hanse::durable_context context_;
  std::optional<hanse::async_topic<news>> news_;
};
// [announcer]

// [supply]
struct supply {
  static constexpr auto protocol = "supply/1.0";

  bool take(hanse::object<std::int64_t>& taken, std::int64_t amount) {
    if (amount < 0 || amount > 100 - *taken) return false;
    *taken += amount;
    return true;
  }
  HANSE_METHODS(take)
};
// [supply]

// [orders]
struct order {
  bool is_open = false;
  hanse::promise<bool> caller;
  HANSE_FIELDS(is_open, caller)
};

class orders {
public:
  static constexpr auto protocol = "order/1.0";
  explicit orders(const hanse::durable_context& context) : peers_(context.peers()) {}

  hanse::promise<bool> place(hanse::object<order>& o, std::int64_t sum) {
    if (o->is_open) {
      o.postpone();
      return {};
    }
    *o = {.is_open = true, .caller = o.answer_later<bool>()};
    o.all(o.ask<&supply::take>(peers_.at("stock"), "tea", 1), o.ask<&supply::take>(peers_.at("bank"), o.key(), sum))
        .then<&orders::settle>();
    return o->caller;
  }
  HANSE_METHODS(place)
  HANSE_CONTINUATIONS(settle)

private:
  void settle(hanse::object<order>& o, hanse::expected<bool> reserved, hanse::expected<bool> charged) {
    o->caller.send(reserved && *reserved && charged && *charged);
    o.done();
  }

  std::map<std::string, hanse::identity> peers_;
};
// [orders]

struct vote {
  static constexpr auto signed_as = "vote";
  std::uint64_t round = 0;
  std::string block;
  HANSE_FIELDS(round, block)
};

struct counter {
  static constexpr auto protocol = "counter/1.0";

  // [collect]
  void on_vote(const hanse::signed_value<vote>& v) const {
    const auto key = hanse::numbered_key("votes/", v->round);
    auto votes = context.store().get(key, hanse::collector<vote>{replicas, "chain 1"});
    if (const auto quorum = votes.add(v)) context.store().put("decided", *quorum);
    for (const auto& proof : votes.conflicts()) context.event("equivocation", {{"by", to_string(proof.signer())}});
    if (votes.accepts(v)) context.store().put(key, votes);
  }
  // [collect]
  bool has_decided() const { return context.store().get<hanse::certificate<vote>>("decided").has_value(); }
  HANSE_METHODS(on_vote, has_decided)

  hanse::durable_context context;
  hanse::signer_group replicas;
};

struct oracle {
  static constexpr auto protocol = "oracle/1.0";
  std::int64_t price(const std::string& product) const { return std::ssize(product); }
  HANSE_METHODS(price)
};

struct buyer {
  static constexpr auto protocol = "buyer/1.0";

  // [certify]
  hanse::task<hanse::expected<std::int64_t>> agreed_price(const std::string& product) const {
    HANSE_CO_TRY(const auto agreed, co_await context.certify<&oracle::price>(replicas, product));
    co_return agreed->result;
  }
  // [certify]
  HANSE_METHODS(agreed_price)

  hanse::engine_context context;
  hanse::signer_group replicas;
};

/// Gives each engine a node of its name, on which it starts again after a crash.
struct lasting_engines {
  template <class Class>
  hanse::identity start(const std::string& name, const std::map<std::string, hanse::identity>& peers = {}) {
    const hanse::engine_options options{.key = w.key(name + "'s"), .peers = peers};
    w.start(name, [options](hanse::node& n) { REQUIRE(n.spawn_engine<Class>(options)); });
    return options.key->identity();
  }
  hanse::identity start_orders() {
    return start<orders>("shop", {{"stock", start<supply>("stock")}, {"bank", start<supply>("bank")}});
  }
  void reboot(const std::string& name) {
    w.crash(name);
    w.restart(name);
  }

  hanse::test::world w{hanse::test::seed()};
  hanse::node& client = w.start("client");
};

TEST_CASE_FIXTURE(lasting_engines, "the guide's account keeps its transfer and its timer through a crash") {
  hanse::identity savings;
  w.start("alice", [&](hanse::node& node) { savings = node.spawn_engine<account>({.name = "savings"})->id; });
  const auto alice = client.remote<account>(savings, {.reliable = true});
  const auto bob = start<account>("bob");
  w.crash("bob");
  REQUIRE(w.ask(alice.transfer(bob, 30)));
  REQUIRE(w.ask(alice.deposit_later("wages", 100)));
  reboot("alice");
  w.restart("bob");
  w.run_for(120'000);
  CHECK(*w.ask(alice.balance()) == 70);
  CHECK(*w.ask(client.remote<account>(bob).balance()) == 30);
}

TEST_CASE_FIXTURE(shop::three_nodes, "the guide's announcer has its topic in its first handler, and gets its events") {
  REQUIRE(w["b"].create_domain("lab"));
  const auto handle = far<announcer>();
  ask(handle.announce("first"));
  w.run_for(5'000);
  ask(handle.announce("second"));
  w.run_for(5'000);
  CHECK(ask(handle.latest()) == "second");
}

TEST_CASE_FIXTURE(lasting_engines, "the guide's orders take money once each, and answer, wherever nodes crash") {
  const auto handle = client.remote<orders>(start_orders(), {.reliable = true});
  std::vector<decltype(w.call(handle.place("ada", 30)))> answers;
  for (const auto* node : {"shop", "stock", "bank", "shop"}) { // the customer has 100
    answers.push_back(w.call(handle.place("ada", 30)));
    w.run_for(w.random().below(150));
    reboot(node);
  }
  w.run_for(90'000);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    REQUIRE(answers[i]->value());
    CHECK(*answers[i]->value() == (i < 3));
  }
}

TEST_CASE_FIXTURE(lasting_engines, "the guide's trace has the durable calls of one order") {
  const auto orders_id = start_orders();
  auto& server = w["shop"];
  const auto other = w.call(client.remote<orders>(orders_id).place("bob", 5));
  // [traced]
  const auto traced_orders = client.remote<orders>(orders_id, {.traced = true});
  // [traced]
  CHECK(*w.ask(traced_orders.place("ada", 3)));
  REQUIRE(w.run_until([&] { return other->has_value(); }));

  // [steps]
  const auto trace = client.services().newest_traces(1).at(0).trace;
  std::vector<std::string> calls;
  for (const auto& step : server.services().trace_of(trace))
    if (step.event == "post" && step.kind == "request") calls.push_back(to_string(step.protocol));
  // [steps]
  CHECK(calls == std::vector<std::string>(2, "supply/1.0"));
}

TEST_CASE_FIXTURE(shop::three_nodes, "the guide's counter decides at a quorum, and reports a second vote") {
  const auto handle = far<counter>(*hanse::signer_group::of(2, {w.key("x").identity(), w.key("y").identity()}));
  for (const auto* block : {"a", "b"}) ask(handle.on_vote(hanse::sign(w.key("x"), vote{1, block}, "chain 1")));
  CHECK_FALSE(ask(handle.has_decided()));
  CHECK(w.events().at(0).name == "equivocation");
  ask(handle.on_vote(hanse::sign(w.key("y"), vote{1, "a"}, "chain 1")));
  CHECK(ask(handle.has_decided()));
}

TEST_CASE_FIXTURE(shop::three_nodes, "the guide's buyer gets the price on which a group agrees") {
  const auto replicas = hanse::signer_group::quorum_of({spawn<oracle>("a"), spawn<oracle>("b"), spawn<oracle>("c")});
  CHECK(ask(far<buyer>(*replicas).agreed_price("coffee")) == 6);
}

} // namespace guide_durable_test
