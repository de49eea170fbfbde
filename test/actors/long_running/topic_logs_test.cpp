// Every topic is a log: what outlasts restarts, and who can erase it.
#include "actors/long_running/lab.hpp"

namespace long_use_test {
namespace {

struct lab_of_three : lab {
  lab_of_three() : lab{{"founder", "shop", "partner"}} {}

  void say(const std::string& name, const texts& events) {
    for (const auto& text : events) REQUIRE(topic_at(name).publish(text));
    w.run_for(2000);
  }

  texts history_at(const std::string& name) {
    heard.clear();
    listen_at(name, topic_history_max);
    w.run_for(10'000);
    return heard;
  }
};

} // namespace

TEST_CASE_FIXTURE(lab_of_three,
                  "a publisher that has restarted serves its events, although it uses the topic no more") {
  say("shop", {"one", "two"});
  restart_cleanly("shop");
  w.run_for(120'000);
  REQUIRE_FALSE(topics_at("shop").report(topic_at("partner").id())->info.here);
  SUBCASE("to a subscriber that asks for them") {
    CHECK(history_at("partner") == texts{"one", "two"});
  }
  SUBCASE("and not to one that wants only new events") {
    listen_at("partner");
    say("founder", {"new"});
    CHECK(heard == texts{"new"});
  }
}

TEST_CASE_FIXTURE(lab_of_three, "a subscriber gets the events of a publisher that has crashed while it was cut off") {
  listen_at("partner");
  w.cut_off("shop");
  say("shop", {"one", "two"});
  w.crash("shop");
  w.heal();
  w.restart("shop");
  w.run_for(60'000);
  CHECK(heard == texts{"one", "two"});
}

TEST_CASE_FIXTURE(lab_of_three, "a subscription does not wait for a member that has stopped") {
  w["partner"].stop();
  w.crash("partner");
  w.run_for(5000);
  const auto began_ms = w.now_ms();
  listen_at("shop");
  CHECK(w.now_ms() - began_ms < 250);
}

TEST_CASE_FIXTURE(lab_of_three, "the end of the last log replica erases nothing at other members") {
  REQUIRE(topic_at("partner").keep());
  say("shop", {"order"});
  REQUIRE(topic_at("partner").keep(false, true));
  w.run_for(60'000);
  w.crash("partner");
  CHECK(history_at("shop") == texts{"order"});
}

TEST_CASE_FIXTURE(lab_of_three, "only a topic's own key erases it everywhere, and an introducer's removal does not") {
  const auto& key = w.key("orders");
  const auto domain = domain_at("shop").id(), topic = key.identity();
  const auto advert = sign(topic_advert{topic, 1, domain, "orders", {}, {}}, key);
  REQUIRE(topics_at("shop").add(advert));
  REQUIRE(topics_at("shop").keep(topic, true));
  REQUIRE(topics_at("shop").publish(topic, shared_bytes{*encode_body(std::string{"order"})}));
  w.run_for(5000);
  const auto removal_by = [&](const key_pair& signer) {
    return sign(topic_ruling{signer.identity(), w.wall_ms(), domain, topic, topic_verdict::removed}, signer);
  };
  CHECK(topics_at("partner").erase(removal_by(w.key("stranger"))).code() == errc::permission_denied);
  std::uint64_t events_left = 1;
  SUBCASE("an introducer") {
    REQUIRE(topics_at("founder").remove(topic, true));
  }
  SUBCASE("the topic's key") {
    REQUIRE(topics_at("partner").erase(removal_by(key)));
    events_left = 0;
  }
  w.run_for(60'000);
  CHECK(topics_at("shop").report(topic).code() == errc::not_found);
  REQUIRE(topics_at("founder").add(advert));
  w.run_for(60'000);
  CHECK(topics_at("shop").report(topic)->archive->events == events_left);
}

} // namespace long_use_test
