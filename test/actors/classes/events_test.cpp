// Topics whose events are the methods of a class.
#include "actors/classes/shop.hpp"

namespace shop::events {

struct news {
  static constexpr auto protocol = "news/1.0";
  void arrived(lot x);
  HANSE_METHODS(arrived)
};

/// Has a method of `reader` that is no event.
struct forged_news {
  static constexpr auto protocol = "news/1.0";
  void announce(lot x);
  HANSE_METHODS(announce)
};

template <class Context>
class reader {
public:
  static constexpr auto protocol = "reader/1.0";

  explicit reader(Context context) : context_(std::move(context)) { context_.start(subscribe()); }

  void arrived(const lot& x) { heard_ += x.product + ' '; }
  void announce(const lot& x) const { news_->template publish<&news::arrived>(x); }
  std::string heard() const { return heard_; }
  HANSE_METHODS(arrived, announce, heard)
  HANSE_EVENTS(arrived)

private:
  hanse::task<hanse::expected<hanse::unit>> subscribe() {
    HANSE_CO_TRY(const auto lab, co_await context_.domain("lab"));
    news_ = lab.template topic<news>("news");
    HANSE_CO_CHECK(co_await news_->subscribe(*this));
    co_return hanse::ok();
  }

  Context context_;
  std::optional<hanse::async_topic<news>> news_;
  std::string heard_;
};

/// Takes as many seconds for an event as it counts.
struct slow_reader {
  static constexpr auto protocol = "slow-reader/1.0";
  hanse::task<> arrived(lot x) {
    co_await hanse::sleep_for(std::chrono::seconds{x.count});
    *heard += x.product + (hanse::caller().id == publisher ? " " : "? ");
  }
  HANSE_METHODS(arrived)

  std::string* heard;
  hanse::identity publisher;
};

TEST_CASE_TEMPLATE("an engine that awaits its domain at its start handles nothing before, and then has its topic",
                   Context, hanse::engine_context, hanse::durable_context) {
  three_nodes n;
  const auto handle = n.far<reader<Context>>();
  const auto early = n.w.call(handle.heard());
  n.w.run_for(5'000);
  CHECK_FALSE(early->has_value());

  const auto lab = n.w["b"].create_domain("lab");
  REQUIRE(lab);
  n.w.run_for(10'000);
  CHECK(early->has_value());
  std::string seen;
  REQUIRE(lab->template topic<news>("news").subscribe([&](const lot& x) { seen += x.product + ' '; }));
  n.ask(handle.announce({"tea"}));
  n.w.run_for(5'000);
  REQUIRE(lab->template topic<news>("news").template publish<&news::arrived>(lot{"milk"}));
  n.w.run_for(5'000);
  CHECK(seen == "tea milk ");
  CHECK(n.ask(handle.heard()) == "tea milk ");
}

TEST_CASE_TEMPLATE("no call reaches the methods of a topic, and no event reaches other methods", Context,
                   hanse::engine_context, hanse::durable_context) {
  three_nodes n;
  const auto lab = n.w["b"].create_domain("lab");
  REQUIRE(lab);
  const auto handle = n.far<reader<Context>>();
  n.w.run_for(10'000);
  const auto called = n.w.ask(handle.arrived(lot{"called"}));
  REQUIRE_FALSE(called);
  CHECK(called.error().code == hanse::errc::permission_denied);
  REQUIRE(lab->template topic<forged_news>("news").template publish<&forged_news::announce>(lot{"forged"}));
  REQUIRE(lab->template topic<news>("news").template publish<&news::arrived>(lot{"milk"}));
  n.w.run_for(5'000);
  CHECK(n.ask(handle.heard()) == "milk ");
}

TEST_CASE_FIXTURE(three_nodes, "the next event and the cursor wait for a handler that waits") {
  const auto topic = w["b"].create_domain("lab")->topic<news>("news");
  std::string heard, heard_at_cursors;
  const auto made = w["b"].spawn_engine<slow_reader>({}, &heard, w["b"].id());
  REQUIRE(made);
  REQUIRE(topic.subscribe(made->handle, {.on_cursor = [&](const auto&) { heard_at_cursors += heard + '|'; }}));
  for (const auto& x : {lot{"tea", 9}, lot{"milk", 1}, lot{"salt", 0}}) REQUIRE(topic.publish<&news::arrived>(x));
  w.run_for(20'000);
  CHECK(heard == "tea milk salt ");
  CHECK(heard_at_cursors.ends_with("tea |tea milk |tea milk salt |"));
}

} // namespace shop::events
