// What a program could do with the installed headers of a release, and no example of that release does.
#include "kit/temporary_directory.hpp"

#include <hanse/actors/carriers/spools.hpp>
#include <hanse/actors/durable.hpp>
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/released/member_load.hpp>
#include <hanse/actors/released/member_node.hpp>
#include <hanse/actors/store/database.hpp>
#include <hanse/actors/turns/durable_engine.hpp>
#include <hanse/test/world.hpp>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/scoped_actor.hpp>
#include <doctest/doctest.h>

#include <future>

namespace interfaces_test {

using namespace hanse;

using silent_actor = caf::typed_actor<caf::result<void>(std::string)>;

struct silent_engine {
  explicit silent_engine(silent_actor::pointer) {}
  static silent_actor::behavior_type make_behavior() {
    return {[](const std::string&) {}};
  }
};

/// Overrides the functions that release 0.3 had, and keeps values in a map.
class engine_in_memory final : public durable_engine, public std::enable_shared_from_this<engine_in_memory> {
public:
  expected<bytes> get(std::string_view key) override { return values[std::string{key}]; }
  expected<unit> put(std::string_view key, bytes value) override {
    values[std::string{key}] = std::move(value);
    return ok();
  }

  void describe(engine_entry&) override {}
  void on_wake(std::function<void()>) override {}
  void start() override {}
  void pause() override {}
  void close() override {}
  void push(std::vector<inbound>) override {}
  std::optional<inbound> begin_next(std::uint64_t) override { return {}; }
  bool begin() override { return true; }
  expected<unit> commit() override { return ok(); }
  void abort(const error&, bool) override {}
  expected<std::vector<stored_value>> scan(std::string_view, std::string_view, std::size_t) override {
    return errc::not_found;
  }
  expected<unit> set_timer(std::string_view, time_ms, byte_view) override { return ok(); }
  expected<unit> cancel_timer(std::string_view) override { return ok(); }
  void send(post) override {}
  void defer(std::function<void()>) override {}
  void set_result(const stream_ref&, errc) override {}
  void spoil(error) override {}
  void send_between_turns(post) override {}
  expected<bool> subscribe(const identity&, time_ms) override { return false; }
  expected<unit> unsubscribe(const identity&) override { return ok(); }
  std::uint64_t push(const std::vector<topic_delivery>&) override { return 0; }
  std::uint64_t next_arrival() override { return 0; }
  void flush() override {}
  receiver gateway() override { return {}; }
  std::shared_ptr<durable_engine> share() override { return shared_from_this(); }
  status state() override { return {}; }
  bool await_idle() override { return true; }

  std::map<std::string, bytes> values;
};

} // namespace interfaces_test

HANSE_PROTOCOL(interfaces_test::silent_actor, "silent/1.0")

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) {
  return registry.add<interfaces_test::silent_actor, interfaces_test::silent_engine>("silent");
})

namespace interfaces_test {

TEST_CASE("a program implements durable_engine itself, and puts a store on it") {
  init_global_meta_objects();
  const auto engine = std::make_shared<engine_in_memory>();
  const engine_store store{engine->share()};
  store.put("balance", std::int64_t{7});
  CHECK(store.get<std::int64_t>("balance", 0) == 7);
  CHECK(engine->values.size() == 1);
}

TEST_CASE("a program that links a plug-in's source registers its engines through the entry") {
  init_global_meta_objects();
  engine_registry registry;
  REQUIRE(hanse_plugin.register_engines(registry));
  CHECK(registry.add<silent_actor, silent_engine>("silent").code() == errc::already_exists);
}

TEST_CASE("a program subscribes through the topics of a member_node: typed, to bytes, and to a tag") {
  init_global_meta_objects();
  std::vector<std::string> heard;
  test::world w{1};
  w.start("a");
  w.start("b", [](member_node& m) { REQUIRE(m.topics); });
  const auto lab = w.domain("lab", {"a", "b"});
  const auto& key = w.key("news");
  const auto news = key.identity();
  REQUIRE(w.member("a").topics->add(sign(topic_advert{news, 1, lab, "news", {"daily"}, {}}, key)));
  const auto listener = [&](const std::string& way) -> topic_listener_actor {
    return w.actors().spawn([&heard, way]() -> topic_listener_actor::behavior_type {
      return {[&heard, way](const std::vector<topic_delivery>& events) {
        for (const auto& e : events) heard.push_back(way + std::get<0>(*decode_body<std::string>(e.body.view())));
      }};
    });
  };
  const silent_actor typed = w.actors().spawn([&heard]() -> silent_actor::behavior_type {
    return {[&heard](const std::string& text) { heard.push_back("typed " + text); }};
  });
  auto& part = *w.member("b").topics;
  REQUIRE(part.subscribe<silent_actor>(news, typed));
  REQUIRE(part.listen(news, listener("bytes ")));
  REQUIRE(part.listen_tag(lab, "daily", listener("tag ")));
  REQUIRE(part.await_joined(news));
  REQUIRE(w.member("a").topics->publish(news, shared_bytes{*encode_body(std::string{"hello"})}));
  w.run_for(5000);
  std::ranges::sort(heard);
  CHECK(heard == std::vector<std::string>{"bytes hello", "tag hello", "typed hello"});
}

TEST_CASE("a program starts the domains of its node itself, at every start") {
  init_global_meta_objects();
  const test::temporary_directory folder;
  caf::actor_system_config config;
  caf::actor_system system{config};
  seeded_random random{5};
  const auto owner = key_pair::generate(random);
  for (int life = 0; life < 2; ++life) {
    const auto n = node::start(system, {.data_dir = folder.path, .listen = {"tls://127.0.0.1:0"}});
    REQUIRE(n);
    const auto domains = node_domains::start(**n, {});
    REQUIRE(domains);
    domain_config lab;
    lab.domain = owner.identity();
    lab.version = 1;
    lab.introducers = {make_introducer((*n)->core()->advert)};
    if (life == 0) REQUIRE((*domains)->enter({sign(lab, owner)}));
    CHECK((*domains)->await_members(lab.domain, 1));
    CHECK((*n)->create_domain("lab").code() == errc::already_exists);
    CHECK(!std::filesystem::exists(folder.path / "blocks.db"));
  }
}

TEST_CASE("a program's own actor carries the messages of a built-in scheme") {
  init_global_meta_objects();
  caf::actor_system_config config;
  caf::actor_system system{config};
  static_assert(known_schemes[4] == "spool");
  const auto here = node::start(system, {}).value();
  const auto there = node::start(system, {.speaks = spool_node_protocols()}).value();
  const auto carried = std::make_shared<std::promise<identity>>();
  const carrier_actor courier = system.spawn([carried](carrier_actor::pointer self) -> carrier_actor::behavior_type {
    return {[carried](const identity& to, const way&, const std::vector<outbound>& messages) {
              if (as_text(messages.back().message.body.view()) == "letter") carried->set_value(to);
            },
            [self](stop_atom) { self->quit(); }};
  });
  REQUIRE(here->register_carrier("spool", courier));
  REQUIRE(here->add(there->ticket()));
  auto letter = note_to(here->id(), there->id(), {"post", 1, 0}, shared_bytes{to_bytes("letter")}, ttl_max_ms);
  letter.message.transport.security = security_kind::any;
  (void)here->send(std::move(letter));
  auto receiver = carried->get_future();
  REQUIRE(receiver.wait_for(std::chrono::seconds{30}) == std::future_status::ready);
  CHECK(receiver.get() == there->id());
}

TEST_CASE("a program asks its node's store for a backup") {
  init_global_meta_objects();
  const test::temporary_directory folder;
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto n = node::start(system, {.data_dir = folder.path / "data"});
  REQUIRE(n);
  const auto store = (*n)->core()->store;
  const caf::scoped_actor self{system};
  const auto file = folder.path / "copy.db";
  compat::anon_send(store, write_atom_v, std::vector<record>{{"own", to_bytes("key"), to_bytes("value")}});
  compat::request(self.ptr(), store, caf::infinite, back_up_atom_v, file.string())
      .receive([] {}, [](const caf::error& why) { FAIL(to_string(why)); });
  CHECK(database::open(file)->load("own")->size() == 1);
}

TEST_CASE("member_load puts a member last that has missed a call") {
  struct deaf_observer final : router_observer {
    void dropped(const envelope*, const error&) override {}
    void traced(const envelope&, std::string_view, const std::string&) override {}
    void learned(const identity&, std::uint64_t) override {}
  } observer;
  seeded_random random{1};
  const auto new_node = [&random] { return key_pair::generate(random).identity(); };
  router_scope scope{new_node(), observer};
  const directory known{scope, {}};
  member_load load{scope, known};
  std::vector<route> members(2);
  for (auto& member : members) {
    member.what = route::kind::remote;
    member.destination = member.next_hop = new_node();
  }
  const envelope call;
  CHECK_FALSE(load.order(call, members)); // no engines are advertised
  const auto [first, second] = std::pair{members[0].next_hop, members[1].next_hop};
  load.sent(call, first);
  load.missed(call, first, 0);
  load.sent(call, second); // so that its turn would be later
  load.order(call, members);
  CHECK(members.back().next_hop == first);
}

} // namespace interfaces_test
