// An engine that asks for a domain when it starts. Its handlers wait for the domain.
#include "actors/durable/scripted.hpp"

using announcer_actor = caf::typed_actor<caf::result<void>(caf::put_atom, std::string)>;
HANSE_PROTOCOL(announcer_actor, "announcer/1.0")

namespace announcer_test {

using news_actor = caf::typed_actor<caf::result<void>(std::string)>;

struct announcer {
  announcer(announcer_actor::pointer self, const hanse::durable_context& context) {
    context.domain(self, "lab").then([this](const hanse::async_domain& lab) { news = lab.topic<news_actor>("news"); });
  }
  announcer_actor::behavior_type make_behavior() {
    return {[this](caf::put_atom, const std::string& text) { news->publish(text); }};
  }
  std::optional<hanse::async_topic<news_actor>> news;
};

/// Answers whether it has its domain, or the error that it has got instead.
template <class Context>
struct asker {
  asker(scripted_actor::pointer self, const Context& context, bool takes_errors) {
    std::function<void(const hanse::error&)> on_error;
    if (takes_errors) on_error = [this](const hanse::error& why) { state = to_string(why.code); };
    context.domain(self, "lab").then([this](const hanse::async_domain&) { state = "open"; }, on_error);
  }
  scripted_actor::behavior_type make_behavior() {
    return {[this](accounts::run_atom, const std::string& word) { return word + state; }, [](const std::string&) {}};
  }
  std::string state = "early";
};

TEST_CASE("a durable engine has its topic in its first handler") {
  hanse::test::world w{hanse::test::seed()};
  w.start("a");
  const auto lab = w["a"].create_domain("lab");
  REQUIRE(lab);
  std::string heard;
  REQUIRE(lab->topic<news_actor>("news").subscribe([&heard](const std::string& text) { heard += text; }));
  const auto engine = w["a"].spawn_engine<announcer_actor, announcer>({.key = w.key("announcer")});
  REQUIRE(engine);
  for (const auto* text : {"first ", "second"})
    REQUIRE(w.ask<void>(engine->handle, caf::put_atom_v, std::string{text}));
  w.run_for(5'000);
  CHECK(heard == "first second");
}

TEST_CASE_TEMPLATE("the handlers of an engine wait for the domain that it asks for at its start", Context,
                   hanse::engine_context, hanse::durable_context) {
  hanse::test::world w{hanse::test::seed()};
  w.start("a");
  const auto spawn = [&w](bool takes_errors) {
    const auto engine = w["a"].spawn_engine<scripted_actor, asker<Context>>({.key = w.key("asker")}, takes_errors);
    REQUIRE(engine);
    return engine->handle;
  };
  const auto ask = [&w](const scripted_actor& engine) {
    const auto answer = w.ask<std::string>(engine, accounts::run_atom_v, std::string{});
    return answer ? *answer : to_string(answer.error());
  };
  SUBCASE("the node is in the domain") {
    REQUIRE(w["a"].create_domain("lab"));
    CHECK(ask(spawn(false)) == "open");
  }
  SUBCASE("there is no such domain, and the engine takes the error") {
    CHECK(ask(spawn(true)) == "not_found");
  }
  SUBCASE("the domain comes later, and the node says meanwhile why the engine waits") {
    const auto answer = w.call<std::string>(spawn(false), accounts::run_atom_v, std::string{});
    w.run_for(2'000);
    CHECK_FALSE(answer->has_value());
    CHECK(std::ranges::any_of(w.trace(),
                              [](const auto& line) { return durable_test::mentions(line, "operation_failed"); }));
    REQUIRE(w["a"].create_domain("lab"));
    w.run_for(2'000);
    REQUIRE(answer->has_value());
    CHECK(**answer == std::string{"open"});
  }
  SUBCASE("the domain never comes, and the engine can still be ended") {
    const auto engine = spawn(false);
    w.run_for(2'000);
    REQUIRE(w["a"].release(w.key("asker").identity(), false));
    w.run_for(2'000);
    CHECK(w["a"].local_engines()->empty());
  }
}

} // namespace announcer_test
