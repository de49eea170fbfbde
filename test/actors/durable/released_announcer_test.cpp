// The way in which the last release's guide publishes from a durable engine still works.
#include "actors/durable/scripted.hpp"

namespace released_announcer_test {

using news_actor = caf::typed_actor<caf::result<void>(std::string)>;

class announcer {
public:
  announcer(caf::local_actor* self, const hanse::durable_context& context) : store_(context.store()) {
    context.domain(self, "lab").then([this](const hanse::async_domain& lab) {
      news_ = lab.topic<news_actor>("news");
      for (const auto& text : waiting()) news_->publish(text);
      store_.erase("waiting");
    });
  }

  void announce(const std::string& text) {
    if (news_) {
      news_->publish(text);
    } else { // the callback above has not run yet
      auto texts = waiting();
      texts.push_back(text);
      store_.put("waiting", texts);
    }
  }

private:
  std::vector<std::string> waiting() const { return store_.get("waiting", std::vector<std::string>{}); }

  hanse::engine_store store_;
  std::optional<hanse::async_topic<news_actor>> news_;
};

/// Announces once before it can have its topic, and then each text that it gets.
struct herald {
  herald(scripted_actor::pointer self, const hanse::durable_context& context) : news(self, context) {
    news.announce("early ");
  }
  scripted_actor::behavior_type make_behavior() {
    return {[](accounts::run_atom, const std::string& text) { return text; },
            [this](const std::string& text) { news.announce(text); }};
  }
  announcer news;
};

TEST_CASE("a durable engine publishes once, and in order, what it has announced before it had its topic") {
  hanse::test::world w{hanse::test::seed()};
  w.start("a");
  const auto lab = w["a"].create_domain("lab");
  REQUIRE(lab);
  std::string heard;
  REQUIRE(lab->topic<news_actor>("news").subscribe([&heard](const std::string& text) { heard += text; }));
  const auto engine = w["a"].spawn_engine<scripted_actor, herald>({.key = w.key("herald")});
  REQUIRE(engine);
  w.run_for(5'000);
  REQUIRE(w.ask<void>(w["a"].remote<scripted_actor>(engine->id), std::string{"late"}));
  w.run_for(5'000);
  CHECK(heard == "early late");
}

} // namespace released_announcer_test
