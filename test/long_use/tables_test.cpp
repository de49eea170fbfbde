// What is opened is given back. Each test opens and drops one kind of thing ten times as often as its table has places.
// The tables are made small where a node has a setting for that.
#include "long_use/lab.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/blocks/block_shell.hpp"

namespace long_use_test {
namespace {

constexpr std::size_t places = 8, rounds = 10 * places;

node_options with_small_tables() {
  part_options parts;
  parts.topics.machine.instances_max = parts.topics.machine.subscribers_max = places;
  parts.topics.machine.adverts_max = 4 * places;
  parts.domains.machine.domains_max = parts.domains.machine.finds_max = places;
  parts.domains.machine.introducer.domains_max = parts.domains.machine.requester.attempts_max = places;
  node_tuning tuning;
  auto& limits = tuning.environment.capacity;
  limits.watches = limits.held_references = limits.group_messages = limits.sought_identities = places;
  limits.requests = limits.known_engines = limits.remote_handles = 2 * places;
  node_options options;
  options.parts = std::make_shared<part_options>(std::move(parts));
  options.tuning = std::make_shared<node_tuning>(std::move(tuning));
  return options;
}

struct small_lab : lab {
  small_lab() : lab{{"a", "b"}, with_small_tables(), 1} {}
};

std::string job(std::size_t number) {
  return "job-" + std::to_string(number);
}

} // namespace

TEST_CASE_FIXTURE(small_lab, "a node publishes once in each of very many topics, and its other topics go on") {
  listen_at("b", 0, "alarms");
  const auto alarms = topic_at("a", "alarms"), rare = topic_at("a", "rare");
  REQUIRE(alarms.publish("first"));
  const auto removed = topic_at("a", "removed").id();
  REQUIRE(topics_at("a").remove(removed));
  for (std::size_t i = 0; i < 4 * rounds; ++i) {
    CAPTURE(i);
    REQUIRE(topic_at("a", job(i)).publish("done"));
    w.run_for(1000);
  }
  for (const auto* name : {"a", "b"})
    for (const auto* table : {"topic-advert", "topic-ruling", "topic-unlogged", "topic-parcel"})
      CHECK(rows_at(name, table) <= 4 * places);
  REQUIRE_FALSE(topics_at("a").report(rare.id()));
  listen_at("b", 0, "rare");
  REQUIRE(alarms.publish("second"));
  w.run_for(5000);
  REQUIRE(rare.publish("third"));
  w.run_for(5000);
  CHECK(heard == texts{"first", "second", "third"});
  CHECK_FALSE(topic_at("b", "removed").publish("again"));
  const auto& key = w.key("weather");
  REQUIRE(topics_at("a").add(sign(topic_advert{key.identity(), 1, domain_at("a").id(), "weather", {}, {}}, key)));
  w.run_for(5000);
  CHECK(topics_at("b").report(key.identity()));
}

TEST_CASE("a node leaves a topic only when other nodes have its events") {
  lab t{{"b"}};
  t.w.start("a", {}, with_small_tables());
  REQUIRE(t.w["a"].join(t.domain_at("b").ticket()));
  bool is_kept = false;
  SUBCASE("without a replica") {}
  SUBCASE("with a replica") {
    is_kept = true;
  }
  texts published;
  for (std::size_t i = 0; i < places + 4; ++i) {
    if (is_kept) REQUIRE(t.topic_at("b", job(i)).keep());
    t.listen_at("b", 0, job(i));
  }
  for (std::size_t i = 0; i < rounds; ++i) {
    const auto topic = t.topic_at("a", job(i % (places + 4))).id();
    REQUIRE(t.topics_at("a").publish(topic, shared_bytes{*encode_body(published.emplace_back(job(i)))}));
  }
  t.w.run_for(30'000);
  for (auto* list : {&published, &t.heard}) std::ranges::sort(*list);
  CHECK(t.heard == published);
}

TEST_CASE_FIXTURE(small_lab, "a node whose topics all have subscribers refuses a further one, and says why") {
  for (std::size_t i = 0; i < places; ++i) listen_at("a", 0, job(i));
  const auto refused = topic_at("a").publish("word");
  REQUIRE(refused.code() == errc::table_full);
  CHECK(refused.error().detail.find("end some subscriptions") != std::string::npos);
}

TEST_CASE_FIXTURE(small_lab, "subscriptions end") {
  const auto news = topic_at("a");
  REQUIRE(news.publish("word"));
  std::function<void(std::size_t)> open_and_drop;
  SUBCASE("when they are cancelled") {
    open_and_drop = [&](std::size_t) { news.subscribe([](const std::string&) {})->cancel(); };
  }
  SUBCASE("with their actor") {
    open_and_drop = [&](std::size_t) {
      const auto actor = w.actors().spawn(deaf_engine::make_behavior);
      REQUIRE(news.subscribe(actor));
      caf::anon_send_exit(actor, caf::exit_reason::kill);
    };
  }
  SUBCASE("when nobody fetches them, whether they are to a topic, to an unknown one, or to a tag") {
    open_and_drop = [&](std::size_t i) {
      REQUIRE(topics_at("a").open({.topic = news.id()}));
      REQUIRE(topics_at("a").open({.topic = w.key(job(i)).identity()}));
      REQUIRE(topics_at("a").open({.domain = domain_at("a").id(), .tag = job(i)}));
      w.run_for(10'000);
    };
  }
  for (std::size_t i = 0; i < rounds; ++i) {
    open_and_drop(i);
    w.run_for(10);
  }
  CHECK(topics_at("a").open({.topic = news.id()}));
}

TEST_CASE_FIXTURE(small_lab, "a node enters and leaves many domains, and starts again") {
  for (std::size_t i = 0; i < rounds; ++i) {
    CAPTURE(i);
    const auto created = w["a"].create_domain(job(i));
    REQUIRE(created);
    const auto joined = w["b"].join(created->ticket());
    REQUIRE(joined);
    REQUIRE(joined->leave());
    REQUIRE(created->leave());
    w.run_for(20'000); // an introducer takes only a few tries of one node in a minute
  }
  restart_cleanly("b");
  CHECK(w["b"].domain("lab"));
}

TEST_CASE_FIXTURE(small_lab, "searches for domains end") {
  for (std::size_t i = 0; i < rounds; ++i)
    REQUIRE(w["a"].parts()->domains->find(w.key(job(i)).identity()).code() == errc::not_found);
}

TEST_CASE_FIXTURE(small_lab, "engines, their handles, monitors and calls end") {
  for (std::size_t i = 0; i < 2 * rounds; ++i) {
    CAPTURE(i);
    const auto engine = w["a"].spawn_engine<news_actor, deaf_engine>({});
    REQUIRE(engine);
    const auto remote = w["b"].remote<news_actor>(engine->id);
    REQUIRE(w.ask<void>(remote, std::string{"word"}));
    const auto has_ended = std::make_shared<bool>(false);
    compat::on_termination(remote, [has_ended](const caf::error&) { *has_ended = true; });
    w.run_for(200);
    REQUIRE_FALSE(*has_ended);
    caf::anon_send_exit(engine->handle, caf::exit_reason::kill);
    REQUIRE(w.run_until([&] { return *has_ended; }));
  }
}

TEST_CASE_FIXTURE(small_lab, "gets of content end") {
  const auto content = domain_at("a").put(to_bytes("text"));
  REQUIRE(content);
  for (std::size_t i = 0; i < 10 * block_gets_max; ++i) REQUIRE(domain_at("b").get(*content));
}

} // namespace long_use_test
