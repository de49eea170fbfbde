// What is opened is given back. Each test opens and drops one kind of thing ten times as often as its table has places.
// The tables are made small where a node has a setting for that.
#include "actors/long_running/lab.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/actors/caf_private/actor_access.hpp"
#include "hanse/actors/topics/topic_shell.hpp"

namespace long_use_test {
namespace {

constexpr std::size_t places = 8, rounds = 10 * places;

node_options with_small_tables() {
  part_options parts;
  parts.topics.machine.instances_max = parts.topics.machine.subscribers_max = places;
  parts.topics.machine.adverts_max = 4 * places;
  parts.domains.machine.adverts.domains_max = places;
  parts.domains.machine.domains_max = parts.domains.machine.finds_max = places;
  parts.domains.machine.introducer.domains_max = parts.domains.machine.requester.attempts_max = places;
  node_tuning tuning;
  hanse::internal::capacity limits;
  limits.watches = limits.held_references = limits.group_messages = limits.sought_identities = places;
  limits.requests = limits.known_engines = limits.remote_handles = 2 * places;
  tuning.environment.capacity = std::make_shared<hanse::internal::capacity>(limits);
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

/// An actor that can count its monitors.
struct counting_actor final : compat::proxy {
  using compat::proxy::proxy;
  const char* name() const override { return "counting"; }
  bool enqueue(caf::mailbox_element_ptr, compat::host_type*) override { return true; }
  void kill_proxy(compat::host_type* host, caf::error reason) override { cleanup(std::move(reason), host); }
};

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
    for (const auto* table : {"topic-advert", "topic-ruling", "topic-unlogged", "topic-parcel", "topic-chain"})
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

TEST_CASE_FIXTURE(small_lab, "a node returns to a domain whose advert it has forgotten") {
  REQUIRE(domain_at("b").set("wind", "west"));
  const auto id = domain_at("b").id();
  REQUIRE(domain_at("b").leave());
  w.cut_off("b"); // or else an announcement could bring the advert back
  for (std::size_t i = 0; i < 2 * places; ++i) {
    w.run_for(20'000);
    const auto created = w["b"].create_domain(job(i));
    REQUIRE(created);
    REQUIRE(created->leave());
  }
  restart_cleanly("b");
  REQUIRE_FALSE(w["b"].parts()->domains->advert(id));
  w.heal();
  const auto joined = w["b"].join(domain_at("a").ticket());
  REQUIRE_MESSAGE(joined, to_string(joined ? error{} : joined.error()));
  CHECK(*domain_at("b").get("wind") == "west");
  REQUIRE(domain_at("b").set("wind", "north"));
  w.run_for(5000);
  CHECK(*domain_at("a").get("wind") == "north");
}

TEST_CASE_FIXTURE(small_lab, "a node that has left while it was offline joins again") {
  w.cut_off("b");
  REQUIRE(domain_at("b").leave());
  w.run_for(120'000);
  SUBCASE("in the same run") {}
  SUBCASE("after a restart") {
    restart_cleanly("b");
  }
  w.heal();
  const auto joined = w["b"].join(domain_at("a").ticket());
  REQUIRE_MESSAGE(joined, to_string(joined ? error{} : joined.error()));
  REQUIRE(joined->set("wind", "north"));
  w.run_for(5000);
  CHECK(*domain_at("a").get("wind") == "north");
}

TEST_CASE_FIXTURE(small_lab, "a subscriber hears each of very many publishers once") {
  bool are_expelled = false;
  SUBCASE("if they leave") {}
  SUBCASE("if they are expelled, and then its node forgets them") {
    are_expelled = true;
  }
  listen_at("a");
  texts published;
  for (std::size_t i = 0; i < (are_expelled ? rounds / 2 : places); ++i) {
    const auto name = job(i);
    w.start(name);
    REQUIRE(w[name].join(domain_at("a").ticket()));
    REQUIRE(topic_at(name).publish(published.emplace_back(name)));
    w.run_for(2000);
    REQUIRE(
        (are_expelled ? w["a"].parts()->domains->expel(domain_at("a").id(), w[name].id()) : domain_at(name).leave()));
    w.run_for(2000);
    w.crash(name);
  }
  w.run_for(40'000);
  CHECK(heard == published);
}

TEST_CASE_FIXTURE(small_lab, "a subscriber hears no event twice from a publisher that may publish again") {
  const auto& key = w.key("weather");
  const auto topic = key.identity();
  std::uint64_t version = 0;
  const auto allow = [&](const std::string& name) {
    const topic_advert advert{topic, ++version, domain_at("a").id(), "weather", {}, {w[name].id()}};
    REQUIRE(topics_at("a").add(sign(advert, key)));
    w.run_for(2000);
  };
  texts published;
  const auto publish_at = [&](const std::string& name) {
    allow(name);
    REQUIRE(topics_at(name).publish(topic, shared_bytes{*encode_body(published.emplace_back(job(version)))}));
    w.run_for(5000);
  };
  allow("a");
  REQUIRE(domain_at("a").topic<news_actor>(topic).subscribe([this](const std::string& s) { heard.push_back(s); }));
  for (std::size_t i = 0; i < places; ++i) {
    w.start(job(i));
    REQUIRE(w[job(i)].join(domain_at("a").ticket()));
    publish_at(job(i));
  }
  publish_at(job(0));
  w.run_for(40'000);
  CHECK(heard == published);
}

TEST_CASE_FIXTURE(small_lab, "cancelled subscriptions leave nothing on their actor") {
  const auto actor = compat::make_proxy<counting_actor>(w.actors(), w.actors().next_actor_id());
  const auto news = topic_at("a");
  for (std::size_t i = 0; i < rounds; ++i) news.subscribe(caf::actor_cast<news_actor>(actor))->cancel();
  CHECK(static_cast<counting_actor*>(actor->get())->attachments().value() <= 1);
}

TEST_CASE("a node that knows as many topics as it can by default forgets one, and its handle brings it back") {
  lab t{{"a"}};
  const auto rare = t.topic_at("a", "rare");
  t.w.run_for(1000);
  for (std::size_t i = 1; i < topics_config{}.adverts_max; ++i) t.topic_at("a", job(i));
  t.w.run_for(topic_advert_lease_ms + 1000);
  REQUIRE(t.topic_at("a").publish("word"));
  REQUIRE_FALSE(t.topics_at("a").report(rare.id()));
  REQUIRE(rare.subscribe([&t](const std::string& text) { t.heard.push_back(text); }));
  REQUIRE(rare.publish("back"));
  t.w.run_for(1000);
  CHECK(t.heard == texts{"back"});
}

TEST_CASE("a node that has used half of its epochs stores a later one") {
  lab t{{"a"}};
  const auto& key = t.w.key("closed");
  const topic_advert closed{key.identity(), 1, t.domain_at("a").id(), "closed", {}, {key.identity()}};
  REQUIRE(t.topics_at("a").add(sign(closed, key)));
  const auto stored_life = [&t] { return t.w.disk_of("a").tables[std::string{topic_life_table}].begin()->second; };
  const auto first_life = stored_life();
  const auto epoch_of_new_chain = [&t](const std::string& name) {
    const auto topic = t.topic_at("a", name);
    const auto token = t.topics_at("a").open({.topic = topic.id()});
    REQUIRE(topic.publish("word"));
    return t.topics_at("a").fetch(*token, 1, 5000)->events.at(0).epoch;
  };
  const auto first = epoch_of_new_chain("first");
  const auto topics = t.topics_at("a").handle();
  for (std::size_t i = 0; i < topic_epochs_max / 2; ++i) { // each refused publisher uses an epoch
    compat::anon_send(topics, publish_atom_v, topic_publication{key.identity(), {}, {}});
    if (i % 4096 == 0) t.w.run_for(1);
  }
  const auto renewed = epoch_of_new_chain("second");
  t.w.run_for(1000);
  CHECK(renewed == first + topic_epochs_max / 2 + 3); // the logs of the topics have taken two
  CHECK(stored_life() != first_life);
  t.restart_cleanly("a");
  CHECK(epoch_of_new_chain("third") >= renewed - 1 + topic_epochs_max);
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
