// The router as a machine: two of them, whose links, disks and timers are this test's.
#include "hanse/transport/router/internal/stop_timer.hpp"
#include "hanse/transport/router/router.hpp"

#include "hanse/transport/link/link_debt.hpp"
#include "hanse/transport/router/release.hpp"

#include <doctest/doctest.h>

namespace router_test {

using namespace hanse;

namespace {

const protocol_id protocol{"hanse.test", 1, 0};

/// Names a receiver by an address.
struct port {
  const void* who = nullptr;
  const void* get() const { return who; }
};

pool_config pool_of(const identity& self) {
  pool_config config;
  config.self = self;
  return config;
}

struct test_node final : router_observer {
  test_node(std::uint64_t seed, time_us& clock, std::vector<record> disk = {}, directory_options options = {})
      : random{seed}, key{key_pair::generate(random)}, engine{key_pair::generate(random)}, now{clock},
        machine{key, std::move(options), pool_of(key.identity()), random, *this, clock}, stored{std::move(disk)} {
    CHECK(machine.restore(stored).empty());
    node_advert advert;
    advert.node = key.identity();
    advert.version = now / 1000;
    machine.known().add_own(sign(advert, key));
  }

  void host() { host(engine); }
  void host(const key_pair& k, bool is_leased = false, std::optional<caller_set> callers = {}) {
    engine_entry e;
    e.id = k.identity();
    e.key = k;
    e.protocols = {spoken};
    e.gateway = port{this};
    e.is_leased = is_leased;
    e.access = engine_access::make({std::move(callers)}, key.identity(), {}, {}).value();
    machine.add_engine(std::move(e));
  }

  void send(const identity& to, bool reliable, message_kind kind = message_kind::tell, std::uint64_t key = 0,
            std::string_view body = {}) {
    send(engine.identity(), to, reliable, kind, key, body);
  }
  void send(const identity& from, const identity& to, bool reliable, message_kind kind = message_kind::tell,
            std::uint64_t key = 0, std::string_view body = {}) {
    auto p = note_to(from, to, spoken, shared_bytes{to_bytes(body)});
    p.message.kind = kind;
    p.message.in_reply_to = key;
    p.reliable = reliable;
    p.is_patient = true;
    p.reply_to = port{this};
    machine.posted({std::move(p)});
  }

  /// Posts a burst of three messages.
  void send_burst(const identity& to) {
    msgpack_writer bodies;
    for (const auto* text : {"one", "two", "three"}) bodies.blob(as_byte_view(text));
    auto p = note_to(engine.identity(), to, protocol, shared_bytes{std::move(bodies).take()});
    p.count = 3;
    machine.posted({std::move(p)});
  }

  /// The texts that were delivered, in order.
  std::vector<std::string> texts() const {
    std::vector<std::string> all;
    for (const auto& in : deliveries)
      for_each_in_burst(in.message, in.count, [&](message_id, byte_view body) { all.emplace_back(as_text(body)); });
    return all;
  }

  errc last_fault() const { return answers.empty() || !answers.back().fault ? errc::none : answers.back().fault->code; }

  void reply(const envelope& request) {
    machine.posted({reply_to(engine.identity(), request, shared_bytes{to_bytes("answer")})});
  }

  void dropped(const envelope*, const error& why) override { ++drops[why.code]; }
  void traced(const envelope&, std::string_view, const std::string&) override { ++traces; }
  void learned(const identity&, std::uint64_t) override {}
  void refused_peer(const identity&, const error& why) override { refusals.push_back(why.detail); }

  /// Signs the advert of a node of Hanse that lists `release`.
  void run_release(const protocol_id& release) {
    const auto version = machine.known().adverts().node(key.identity())->value.version + 1;
    machine.known().add_own(
        sign(node_advert{key.identity(), version, {}, {node_protocol(), monitor_protocol(), release}, ""}, key));
  }

  seeded_random random;
  key_pair key, engine;
  protocol_id spoken = protocol;
  time_us& now;
  router machine;
  std::vector<record> stored;
  std::vector<inbound> deliveries;
  std::vector<answer> answers;
  std::vector<engine_gone> gone;
  std::map<errc, int> drops;
  std::vector<std::string> refusals; ///< of peers
  int traces = 0;
  link_id link = 0; ///< to the other node
};

/// Two nodes that know each other's adverts. What is sent without a link is lost.
struct router_pair {
  explicit router_pair(directory_options of_b = {}, const protocol_id& spoken = protocol)
      : b{2, clock, {}, std::move(of_b)} {
    a.spoken = b.spoken = spoken;
    run();
    a.host();
    b.host();
    run();
  }

  void connect() {
    shake_hands();
    run();
  }

  void shake_hands() {
    linked = true;
    ++lives;
    for (auto [from, to] : {std::pair{&a, &b}, std::pair{&b, &a}}) {
      from->link = *from->machine.accept();
      from->machine.link_up(from->link, port{to},
                            {.node = to->key.identity(), .life = lives, .incarnation = {to == &b ? restore_of_b : 0}});
    }
  }

  void cut() {
    linked = false;
    for (auto* node : {&a, &b}) node->machine.link_closed(node->link, errc::link_closed);
    run();
  }

  /// Performs effects until there are none.
  void run() {
    while (step(a, b) || step(b, a)) {
    }
  }

  bool step(test_node& node, test_node& other) {
    node.machine.set_time(clock);
    other.machine.set_time(clock);
    auto out = node.machine.finish();
    if (out.empty()) return false;
    std::ranges::move(out.gone, std::back_inserter(node.gone));
    for (auto& batch : out.writes) {
      std::ranges::move(batch.records, std::back_inserter(node.stored));
      node.machine.persisted(batch.token);
    }
    if (linked)
      for (const auto& news : out.adverts)
        if (std::ranges::find(news.links, receiver{port{&other}}) != news.links.end())
          other.machine.known().learn(news.wires, node.key.identity());
    for (auto& batch : out.to_links) {
      std::vector<inbound> messages;
      for (auto& m : batch.messages) {
        messages.push_back({std::move(m.message)});
        messages.back().count = m.count;
      }
      if (linked) other.machine.received(node.key.identity(), std::move(messages));
    }
    for (auto& [to, messages] : out.deliveries) std::ranges::move(messages, std::back_inserter(node.deliveries));
    for (auto& [to, answers] : out.answers) std::ranges::move(answers, std::back_inserter(node.answers));
    return true;
  }

  /// Lets time pass, with one timer a node. Returns how often they fired.
  int pass(time_ms duration) {
    int ticks = 0;
    const auto end = clock / 1000 + duration;
    for (;;) {
      const auto next = std::min(a.machine.next_timer().value_or(end), b.machine.next_timer().value_or(end));
      if (next >= end) break;
      clock = std::max(clock + 1000, next * 1000);
      for (auto* node : {&a, &b}) {
        node->machine.set_time(clock);
        if (const auto due = node->machine.next_timer(); !due || *due > clock / 1000) continue;
        node->machine.tick();
        ++ticks;
      }
      run();
    }
    clock = std::max(clock, end * 1000);
    run();
    return ticks;
  }

  time_us clock = 1'700'000'000'000'000;
  test_node a{1, clock}, b;
  bool linked = false;
  std::uint64_t lives = 0, restore_of_b = 0;
};

} // namespace

TEST_CASE("a request reaches an engine on another node, and its answer comes back") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
  nodes.run();
  REQUIRE(nodes.b.deliveries.size() == 1);
  CHECK(nodes.b.deliveries[0].peer == nodes.a.key.identity());
  nodes.b.reply(nodes.b.deliveries[0].message);
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(as_text(nodes.a.answers[0].body.view()) == "answer");
  CHECK(nodes.a.traces == 0); // nothing is formatted for messages that are not traced
}

TEST_CASE("a burst travels as one unit, or as single messages if it must wait or is for this node") {
  const std::vector<std::string> all{"one", "two", "three"};
  router_pair nodes;
  auto& b = nodes.b;
  nodes.a.send_burst(b.engine.identity()); // there is no route yet
  nodes.connect();
  CHECK(b.deliveries.size() == 3);
  CHECK(b.texts() == all);
  b.deliveries.clear();

  nodes.a.send_burst(b.engine.identity());
  nodes.run();
  REQUIRE(b.deliveries.size() == 1);
  CHECK(b.texts() == all);
  const auto burst = std::exchange(b.deliveries, {})[0];

  b.machine.received(nodes.a.key.identity(), {burst}); // again
  nodes.run();
  CHECK(b.deliveries.empty());
  CHECK(b.drops[errc::replayed] == 3);

  outbound held;
  held.message = burst.message;
  held.message.id += 1000;
  held.count = 3;
  nodes.a.machine.unsent({held}, {errc::link_closed, "closed"});
  nodes.run();
  CHECK(b.texts() == all);
  b.deliveries.clear();

  nodes.a.host();
  nodes.a.send_burst(nodes.a.engine.identity()); // to an engine of the same node
  nodes.run();
  CHECK(nodes.a.texts() == all);
}

TEST_CASE("a request without an answer fails soon after it has expired") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
  nodes.pass(ttl_default_ms);
  CHECK(nodes.a.answers.empty());
  nodes.pass(3000);
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.answers[0].fault->code == errc::timed_out);
}

TEST_CASE("after a broken link, a call that was lost ends in doubt, and one that its engine still has is answered") {
  router_pair p{{}, {"jobs", 1, 0}};
  p.b.run_release(internal::release_protocol());
  p.connect();
  const auto ask = [&p] {
    p.a.send(p.b.engine.identity(), false, message_kind::ask);
    p.run();
  };
  ask();
  ask();
  REQUIRE(p.b.deliveries.size() == 2);
  p.linked = false; // neither node knows yet
  p.b.reply(p.b.deliveries[0].message);
  ask();
  p.cut();
  CHECK(p.a.answers.empty());
  p.connect();
  REQUIRE(p.a.answers.size() == 2);
  for (const auto& lost : p.a.answers) CHECK((lost.fault && lost.fault->code == errc::in_doubt));
  p.b.reply(p.b.deliveries[1].message);
  p.run();
  REQUIRE(p.a.answers.size() == 3);
  CHECK_FALSE(p.a.answers.back().fault);
}

TEST_CASE("a foreign peer is not asked for the calls of a broken link, and its answers still count") {
  router_pair p{{}, {"jobs", 1, 0}};
  p.connect();
  p.a.send(p.b.engine.identity(), false, message_kind::ask);
  p.run();
  p.linked = false;
  p.a.send(p.b.engine.identity(), false, message_kind::ask);
  p.run();
  p.cut();
  p.connect();
  CHECK(p.a.answers.empty());
  p.b.reply(p.b.deliveries.at(0).message);
  p.run();
  REQUIRE(p.a.answers.size() == 1);
  CHECK_FALSE(p.a.answers.back().fault);
}

TEST_CASE("a hidden engine is shown again on a link that replaces another, which may have lost it") {
  router_pair p;
  const auto hidden = key_pair::generate(p.b.random);
  p.b.host(hidden, false, caller_set::only({p.a.key.identity()}));
  const auto accept = [](test_node& at, test_node& from, internal::link_marks marks) {
    at.machine.link_up(*at.machine.accept(), port{&from}, {.node = from.key.identity(), .life = 1, .marks = marks});
  };
  accept(p.b, p.a, {.is_relayed = true});
  p.run();
  p.linked = true;
  accept(p.b, p.a, {.takes_over = true});
  accept(p.a, p.b, {});
  p.run();
  const auto* advert = p.a.machine.known().shown_advert(hidden.identity());
  REQUIRE(advert);
  CHECK(advert->protocols == std::vector{protocol});
}

TEST_CASE("a message waits for the advert of its destination for a limited time") {
  router_pair nodes;
  nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
  nodes.a.send(key_pair::generate(nodes.a.random).identity(), false, message_kind::ask);
  nodes.pass(1000);
  CHECK(nodes.a.answers.empty());
  nodes.connect();
  CHECK(nodes.b.deliveries.size() == 1);
  nodes.pass(1500);
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.answers[0].fault->code == errc::no_route);
}

TEST_CASE("after an outage, a lost message is sent again as soon as the link is up") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), true);
  nodes.run();
  REQUIRE(nodes.b.deliveries.size() == 1);
  nodes.b.machine.handled({{*nodes.b.deliveries[0].delivery, errc::none}});
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.answers[0].acknowledged);

  nodes.cut();
  nodes.a.send(nodes.b.engine.identity(), true);
  nodes.pass(12'000); // by now seconds lie between two attempts
  CHECK(nodes.b.deliveries.size() == 1);
  nodes.connect();
  CHECK(nodes.b.deliveries.size() == 2);
}

TEST_CASE("a message between two local engines keeps its place in the causal order of other nodes") {
  router_pair nodes;
  const auto other = key_pair::generate(nodes.a.random);
  nodes.a.host(other);
  nodes.connect();
  nodes.linked = false;
  nodes.a.send(nodes.b.engine.identity(), true); // lost
  nodes.run();
  nodes.linked = true;
  nodes.a.send(other.identity(), true);
  nodes.run();
  CHECK(nodes.a.deliveries.size() == 1);
  nodes.a.send(other.identity(), nodes.b.engine.identity(), true);
  nodes.run();
  CHECK(nodes.b.deliveries.empty());
  nodes.pass(3000);
  REQUIRE(nodes.b.deliveries.size() == 2);
  CHECK(nodes.b.deliveries[0].message.source == nodes.a.engine.identity());
  CHECK(nodes.b.deliveries[1].message.source == other.identity());
}

TEST_CASE("a reliable message between local engines waits for earlier messages from other nodes") {
  router_pair nodes;
  const auto other = key_pair::generate(nodes.a.random);
  nodes.a.host(other);
  nodes.connect();
  REQUIRE(nodes.a.machine.known().set_trust(nodes.b.key.identity(),
                                            trust_default + 1)); // a stranger's word holds up nothing
  nodes.linked = false;
  nodes.b.send(other.identity(), true); // lost
  nodes.run();
  nodes.linked = true;
  nodes.b.send(nodes.a.engine.identity(), true);
  nodes.run();
  REQUIRE(nodes.a.deliveries.size() == 1);
  nodes.a.send(other.identity(), true);
  nodes.run();
  CHECK(nodes.a.deliveries.size() == 1);
  nodes.pass(3000);
  REQUIRE(nodes.a.deliveries.size() == 3);
  CHECK(nodes.a.deliveries[1].message.source == nodes.b.engine.identity());
  CHECK(nodes.a.deliveries[2].message.source == nodes.a.engine.identity());
  nodes.a.machine.handled({{*nodes.a.deliveries[2].delivery, errc::none}});
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.answers[0].acknowledged);
}

namespace {

/// A node that `known_to` has an advert and an address of, with an engine.
struct far_node {
  explicit far_node(test_node& known_to) : near(known_to) {
    near.machine.known().learn({sign(node_advert{id(), 1, {{"tls://198.41.0.4:4040", 1}}, {}, {}}, key).wire,
                                sign(engine_advert{engine.identity(), id(), 1, {protocol}, {}}, engine).wire},
                               {});
    near.machine.finish();
  }
  identity id() const { return key.identity(); }
  void link_up(link_id link, std::uint64_t life, message_id id_floor = 0) {
    near.machine.link_up(link, port{this}, {id(), id_floor, life});
  }

  test_node& near;
  seeded_random random{78};
  key_pair key = key_pair::generate(random), engine = key_pair::generate(random);
};

} // namespace

TEST_CASE("a node without a link is dialled, and gets our adverts before the waiting messages") {
  router_pair nodes;
  auto& near = nodes.a;
  far_node far{near};
  near.send(far.engine.identity(), false);
  near.send(far.engine.identity(), false, message_kind::ask);
  auto out = near.machine.finish();
  REQUIRE(out.dial.size() == 1);
  CHECK(out.dial[0].peer == far.id());
  CHECK(out.to_links.empty());

  near.host(key_pair::generate(near.random)); // news, which has to wait for the greeting
  far.link_up(out.dial[0].link, 1);
  out = near.machine.finish();
  REQUIRE(out.adverts.size() > 1);
  CHECK(out.adverts[0].wires == near.machine.known().greeting());
  for (const auto& news : out.adverts) CHECK(news.links == std::vector{receiver{port{&far}}});
  REQUIRE(out.to_links.size() == 1);
  CHECK(out.to_links[0].link == receiver{port{&far}});
  CHECK(out.to_links[0].messages.size() == 2);
  REQUIRE(out.peers.size() == 1);
  CHECK(out.peers[0].is_up);
}

TEST_CASE("messages that wait for a node while it restarts get ids above its floor, and their answers arrive") {
  for (const auto ahead_us : {replay_mark_step_us, 3 * message_lease_us}) { // the second needs a new lease
    CAPTURE(ahead_us);
    router_pair nodes;
    auto& near = nodes.a;
    far_node far{near};
    near.send(far.engine.identity(), false, message_kind::tell, 0, "first");
    near.send(far.engine.identity(), false, message_kind::ask, 0, "second");
    const auto dials = near.machine.finish().dial;
    REQUIRE(dials.size() == 1);
    const auto floor = nodes.clock + ahead_us;
    far.link_up(dials[0].link, 1, floor);

    std::vector<envelope> sent;
    for (auto out = near.machine.finish(); !out.empty(); out = near.machine.finish()) {
      for (const auto& batch : out.writes) near.machine.persisted(batch.token);
      for (const auto& batch : out.to_links)
        for (const auto& m : batch.messages) sent.push_back(m.message);
    }
    REQUIRE(sent.size() == 2);
    CHECK(as_text(sent[0].body.view()) == "first");
    CHECK(sent[0].id > floor);
    CHECK(sent[1].id > sent[0].id);

    auto reply = reply_to(far.engine.identity(), sent[1], shared_bytes{to_bytes("answer")}).message;
    reply.id = nodes.clock;
    reply.sent_ms = nodes.clock / 1000;
    near.machine.received(far.id(), {{reply}});
    nodes.run();
    REQUIRE_FALSE(near.answers.empty());
    CHECK(as_text(near.answers.back().body.view()) == "answer");
  }
}

TEST_CASE("a better link replaces the old one, and services are told only if messages may be lost") {
  for (const std::uint64_t life : {1, 2}) {
    router_pair nodes;
    auto& near = nodes.a;
    far_node far{near}, again{near}; // the same node at the end of two links
    near.machine.keep_link(far.id());
    const auto dialled = near.machine.finish().dial.at(0).link;
    const bool ours_is_better = near.key.identity() < far.id();
    const auto accepted = *near.machine.accept();
    (ours_is_better ? far.link_up(accepted, 1) : far.link_up(dialled, 1));
    near.machine.finish();
    (ours_is_better ? again.link_up(dialled, life) : again.link_up(accepted, life));
    const auto out = near.machine.finish();
    REQUIRE(out.close.size() == 1);
    CHECK(out.close[0].link == (ours_is_better ? accepted : dialled));
    CHECK(out.peers.size() == (life == 1 ? 0 : 2)); // down and up
    CHECK(near.machine.link_to(far.id()) == receiver{port{&again}});
    near.machine.link_closed(out.close[0].link, errc::duplicate_link);
    CHECK(near.machine.finish().peers.empty());
    CHECK(near.machine.link_to(far.id()) == receiver{port{&again}});
  }
}

TEST_CASE("a link that was replaced says nothing about its peer's clock") {
  router_pair nodes;
  auto& near = nodes.a.machine;
  far_node far{nodes.a};
  link_metrics wrong;
  wrong.clock_ahead_ms = clock_skew_max_ms + 1000;
  const auto route_error = [&] { return near.known().decide({far.engine.identity(), {}, {}}).code(); };
  const auto first = *near.accept(), second = *near.accept();
  far.link_up(first, 1);
  near.link_measured(first, wrong, {});
  CHECK(route_error() == errc::clock_skew);
  far.link_up(second, 2);
  REQUIRE(near.connections().link_of(far.id()) == second);
  CHECK(route_error() == errc::none);
  near.link_measured(first, wrong, {});
  CHECK(route_error() == errc::none);
}

TEST_CASE("a refusal survives the change to a better link, but causes no dial if none comes") {
  for (const bool comes : {true, false}) {
    CAPTURE(comes);
    router_pair nodes;
    auto& near = nodes.a;
    far_node far{near};
    const auto first = *near.machine.accept();
    far.link_up(first, 1);
    auto request = note_to(far.engine.identity(), far.id(), protocol, {}).message; // no engine here has this identity
    request.kind = message_kind::ask;
    request.id = nodes.clock;
    request.sent_ms = nodes.clock / 1000;
    near.machine.received(far.id(), {{request}});
    auto refusals = near.machine.finish().to_links.at(0).messages;

    near.machine.link_closed(first, errc::duplicate_link);
    near.machine.unsent(std::move(refusals), errc::link_closed);
    CHECK(near.machine.finish().to_links.empty());
    if (comes) far.link_up(*near.machine.accept(), 1);
    near.machine.set_time(nodes.clock + 1000 * pool_config{}.grace_ms);
    near.machine.tick();
    const auto out = near.machine.finish();
    CHECK(out.dial.empty());
    REQUIRE(out.to_links.size() == (comes ? 1 : 0));
    if (comes) CHECK(out.to_links[0].messages.at(0).message.in_reply_to == request.id);
  }
}

TEST_CASE("a banned node loses its link and gets no new one") {
  router_pair nodes;
  auto& near = nodes.a;
  far_node far{near};
  const auto link = *near.machine.accept();
  far.link_up(link, 1);
  near.machine.finish();
  REQUIRE(near.machine.set_trust(far.id(), trust_banned));
  auto out = near.machine.finish();
  REQUIRE(out.close.size() == 1);
  CHECK(out.close[0].link == link);
  CHECK_FALSE(near.machine.link_to(far.id()));
  near.machine.link_closed(link, errc::untrusted);
  near.machine.keep_link(far.id());
  CHECK(near.machine.finish().dial.empty());
  far.link_up(*near.machine.accept(), 2);
  out = near.machine.finish();
  REQUIRE(out.close.size() == 1);
  CHECK(out.close[0].why.code == errc::untrusted);
}

TEST_CASE("two newly connected nodes send each other only the adverts that the other lacks") {
  router_pair nodes;
  const auto known = [&nodes](std::uint64_t version) {
    node_advert far;
    const auto key = key_pair::generate(nodes.a.random);
    far.node = key.identity();
    far.version = version;
    return sign(far, key);
  };
  std::vector<bytes> both;
  for (std::uint64_t i = 1; i <= 100; ++i) both.push_back(known(i).wire);
  const auto only_b = known(1);
  nodes.a.machine.known().learn(both, {});
  nodes.b.machine.known().learn(both, {});
  nodes.b.machine.known().learn({only_b.wire}, {});
  nodes.run();
  CHECK(nodes.a.machine.known().greeting().size() == 3); // the node, its engine, the summary
  CHECK_FALSE(nodes.a.machine.known().adverts().node(only_b.value.node));
  nodes.connect();
  CHECK(nodes.a.machine.known().adverts().node(only_b.value.node));
  CHECK(nodes.a.machine.known().adverts().summary() == nodes.b.machine.known().adverts().summary());
}

TEST_CASE("after a restart, messages wait until their engine is hosted again") {
  router_pair nodes;
  nodes.connect();
  const auto disk = nodes.b.stored;
  for (const bool hosted : {true, false}) {
    CAPTURE(hosted);
    test_node again{2, nodes.clock, disk};
    again.machine.known().learn(nodes.a.machine.known().greeting(), nodes.a.key.identity());
    envelope request;
    request.source = nodes.a.engine.identity();
    request.destination = again.engine.identity();
    request.id = nodes.clock + 60'000'000; // above what was seen before the restart
    request.kind = message_kind::ask;
    request.protocol = protocol;
    request.sent_ms = nodes.clock / 1000;
    again.machine.received(nodes.a.key.identity(), {{request}});
    CHECK(again.machine.waiting() == 1);
    if (hosted) again.host();
    nodes.clock += hosting_patience_ms * 1000;
    again.machine.set_time(nodes.clock);
    again.machine.tick();
    std::size_t delivered = 0;
    for (auto out = again.machine.finish(); !out.empty(); out = again.machine.finish()) {
      for (const auto& batch : out.writes) again.machine.persisted(batch.token);
      for (const auto& [to, messages] : out.deliveries) delivered += messages.size();
    }
    CHECK(delivered == (hosted ? 1 : 0));
    CHECK(again.drops[errc::wrong_recipient] == (hosted ? 0 : 1));
  }
}

TEST_CASE("a message is refused if its source is not advertised at the node that sent it") {
  router_pair nodes;
  nodes.connect();
  envelope e;
  e.source = key_pair::generate(nodes.a.random).identity();
  e.destination = nodes.b.engine.identity();
  e.id = nodes.clock;
  e.protocol = protocol;
  e.sent_ms = nodes.clock / 1000;
  nodes.b.machine.received(nodes.a.key.identity(), {{e}});
  nodes.run();
  CHECK(nodes.b.deliveries.empty());
  CHECK(nodes.b.drops[errc::not_hosted] == 1);
}

namespace {

/// A stranger with a link to `b`, who sends what no honest router sends.
struct hostile_node {
  explicit hostile_node(router_pair& pair) : nodes(pair) {
    nodes.b.machine.link_up(*nodes.b.machine.accept(), port{this}, {key.identity()});
    advertise(key, key.identity());
    advertise(engine, key.identity());
    nodes.run();
  }

  /// `who` says that it is at `node`; a node that it is one.
  void advertise(const key_pair& who, const identity& node, std::uint64_t version = 1) {
    const node_advert as_node{node, version, {{"tls://198.41.0.4:4040", 1}}, {}, {}};
    const engine_advert as_engine{who.identity(), node, version, {protocol}, {}};
    const auto wire = who.identity() == node ? sign(as_node, who).wire : sign(as_engine, who).wire;
    nodes.b.machine.known().learn({wire}, key.identity());
  }

  envelope message(const identity& from, const identity& to) {
    envelope e;
    e.source = from;
    e.destination = to;
    e.id = nodes.clock + ++count;
    e.protocol = protocol;
    e.sent_ms = nodes.clock / 1000;
    return e;
  }

  void send(envelope e) { nodes.b.machine.received(key.identity(), {{std::move(e)}}); }

  router_pair& nodes;
  seeded_random random{77};
  key_pair key = key_pair::generate(random), engine = key_pair::generate(random);
  std::uint64_t count = 0;
};

} // namespace

TEST_CASE("a stranger pays for each invented destination, and nothing for messages that are delivered") {
  router_pair nodes;
  nodes.connect();
  hostile_node stranger{nodes};
  const auto cost_of = [&](const std::vector<identity>& destinations) {
    std::uint32_t cost_ms = UINT32_MAX;
    auto shared = std::make_shared<const credit>([&](std::uint32_t ms) { cost_ms = ms; });
    std::vector<inbound> messages;
    for (const auto& to : destinations) messages.push_back({stranger.message(stranger.engine.identity(), to), shared});
    nodes.b.machine.received(stranger.key.identity(), std::move(messages));
    nodes.run();
    nodes.b.deliveries.clear();
    shared.reset();
    return cost_ms;
  };
  const auto one = key_pair::generate(stranger.random).identity(), two = key_pair::generate(stranger.random).identity();
  CHECK(cost_of({nodes.b.engine.identity()}) == 0);
  CHECK(cost_of({one, two, one}) == 3 * stray_cost_ms);
  CHECK(cost_of({one, one, one}) == stray_cost_ms);
  REQUIRE(nodes.b.machine.set_trust(stranger.key.identity(), trust_default + 1));
  CHECK(cost_of({one, two}) == 0);
}

TEST_CASE("messages to invented destinations leave nothing in memory") {
  router_pair nodes;
  nodes.connect();
  hostile_node stranger{nodes};
  std::array<std::byte, identity::size_bytes> wire;
  std::ranges::copy(nodes.b.engine.identity().wire(), wire.begin());
  for (std::uint32_t i = 0; i < 70'000; ++i) {
    std::memcpy(wire.data() + 1, &i, sizeof i);
    if (const auto nobody = identity::decode_unchecked(wire); nobody && *nobody != nodes.b.engine.identity())
      stranger.send(stranger.message(stranger.engine.identity(), *nobody));
  }
  nodes.run();
  CHECK(nodes.b.machine.replays().size() < 10);
  nodes.a.send(nodes.b.engine.identity(), false);
  nodes.run();
  CHECK(nodes.b.deliveries.size() == 1);
}

TEST_CASE("a refusal goes back to the node that sent the message, without dialling any other node") {
  router_pair nodes;
  nodes.connect();
  hostile_node stranger{nodes};
  const auto victim = key_pair::generate(stranger.random), its_engine = key_pair::generate(stranger.random);
  stranger.advertise(victim, victim.identity());
  stranger.advertise(its_engine, victim.identity());
  nodes.run();
  nodes.b.machine.set_time(nodes.clock);
  auto forged = stranger.message(its_engine.identity(), nodes.b.engine.identity());
  forged.kind = message_kind::ask;
  stranger.send(forged);
  auto lost = stranger.message(stranger.engine.identity(), victim.identity());
  lost.kind = message_kind::ask;
  stranger.send(lost);
  const auto out = nodes.b.machine.finish();
  REQUIRE(out.to_links.size() == 1);
  CHECK(out.to_links[0].node == stranger.key.identity());
  REQUIRE(out.to_links[0].messages.size() == 2);
  for (const auto& m : out.to_links[0].messages) {
    CHECK(m.message.kind == message_kind::fault);
    CHECK_FALSE(m.dials);
  }
}

TEST_CASE("an engine passes on causal dependencies only from nodes that the operator knows, or from none") {
  for (const auto& choice : {std::pair{false, true}, {true, true}, {true, false}}) {
    const bool trusted = choice.first, keeps_order = choice.second;
    CAPTURE(trusted);
    CAPTURE(keeps_order);
    directory_options options;
    options.order_through_others = keeps_order;
    router_pair nodes{options};
    nodes.connect();
    hostile_node stranger{nodes};
    if (trusted) REQUIRE(nodes.b.machine.known().set_trust(stranger.key.identity(), trust_default + 1));
    auto e = stranger.message(stranger.engine.identity(), nodes.b.engine.identity());
    const auto never = causal_dep{stranger.engine.identity(), nodes.a.engine.identity(), e.id, 7, e.expires_ms()};
    e.stream = stream_position{e.id, 1, {never}};
    stranger.send(std::move(e));
    nodes.run();
    REQUIRE(nodes.b.deliveries.size() == 1);
    nodes.b.send(nodes.a.engine.identity(), true);
    nodes.run();
    CHECK(nodes.a.deliveries.size() == (trusted && keeps_order ? 0 : 1)); // held until its cause has come, or expired
  }
}

TEST_CASE("new adverts from a peer are collected for a moment and passed on together") {
  router_pair nodes;
  auto& machine = nodes.b.machine;
  const auto passed_on_after_news = [&] {
    const auto key = key_pair::generate(nodes.a.random);
    machine.known().learn({sign(node_advert{key.identity(), nodes.clock / 1000, {}, {}, {}}, key).wire},
                          nodes.a.key.identity());
    return machine.finish().adverts.size();
  };
  CHECK(passed_on_after_news() == 0);
  CHECK(passed_on_after_news() == 0);
  REQUIRE(machine.next_timer() <= nodes.clock / 1000 + gather_news_ms);
  machine.set_time(nodes.clock += gather_news_ms * 1000);
  machine.tick();
  const auto out = machine.finish();
  REQUIRE(out.adverts.size() == 1);
  CHECK(out.adverts[0].wires.size() == 2);
  CHECK(out.adverts[0].except == nodes.a.key.identity());
}

TEST_CASE("adverts with a version far in the future are refused, because nothing could replace them") {
  router_pair nodes;
  nodes.connect();
  hostile_node stranger{nodes};
  const auto engine = key_pair::generate(stranger.random);
  stranger.advertise(engine, stranger.key.identity(), wire_number_max);
  CHECK(nodes.b.drops[errc::clock_skew] == 1);
  stranger.advertise(engine, stranger.key.identity(), nodes.clock / 1000 + 60'000);
  CHECK(nodes.b.machine.known().host_of(engine.identity()) == stranger.key.identity());
}

TEST_CASE("a message that cannot reach its node fails at once or waits, and the explanation says why") {
  router_pair nodes;
  const auto b = nodes.b.key.identity();
  nodes.b.machine.known().add_own(
      sign(node_advert{b, nodes.clock / 1000 + 1, {{"tls://b.org:1", 1}}, {}, ""}, nodes.b.key));
  nodes.connect();
  auto& known = nodes.a.machine.known();
  const auto why = [&] {
    route_request request;
    request.destination = nodes.b.engine.identity();
    return known.explain(request);
  };
  const auto outcome_of_request = [&] {
    nodes.a.answers.clear();
    nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
    nodes.run();
    return nodes.a.last_fault();
  };
  CHECK(why().candidates.at(0).chosen);

  link_metrics measured;
  measured.clock_ahead_ms = clock_skew_max_ms + 1000;
  known.measured(b, measured, {});
  CHECK(outcome_of_request() == errc::clock_skew);
  CHECK(why().outcome.detail == "its clock is 121 s ahead of this node's; set the wrong one");
  measured.clock_ahead_ms = 12'000;
  known.measured(b, measured, {});
  CHECK(outcome_of_request() == errc::none);

  nodes.cut();
  known.not_dialled(b, {errc::unreachable, "refused"});
  CHECK(outcome_of_request() == errc::none); // it waits
  CHECK(why().outcome.code == errc::unreachable);
  CHECK_FALSE(why().candidates.at(0).chosen);
  CHECK(why().candidates.at(0).reason == "unreachable: refused");

  known.not_dialled(b, {errc::untrusted, "peer: banned"});
  CHECK(outcome_of_request() == errc::untrusted);
  CHECK(why().outcome.detail == "that node has banned this one");
  nodes.connect();
  CHECK(outcome_of_request() == errc::none);
}

TEST_CASE("an engine that is about to end gets no new requests, but still gets answers") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
  nodes.run();
  REQUIRE(nodes.b.deliveries.size() == 1);
  nodes.a.machine.retire();
  nodes.run();
  nodes.b.send(nodes.a.engine.identity(), false, message_kind::ask);
  nodes.run();
  CHECK(nodes.b.last_fault() == errc::engine_down);
  nodes.b.reply(nodes.b.deliveries[0].message);
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::none);
}

namespace {

/// Counts how many adverts a node verifies.
struct advert_listener {
  explicit advert_listener(time_us& now) : node{5, now, {}, options()} { node.machine.finish(); }
  directory_options options() {
    directory_options o;
    o.read_advert = [this](const bytes& wire) { return ++verified, decode_any_advert(wire); };
    return o;
  }

  /// Adverts that nobody knows yet.
  std::vector<bytes> invent(std::size_t count) {
    std::vector<bytes> wires;
    for (std::size_t i = 0; i < count; ++i) {
      const auto key = key_pair::generate(random);
      wires.push_back(sign(node_advert{key.identity(), node.now / 1000, {}, {}, {}}, key).wire);
    }
    return wires;
  }
  void pass(time_ms duration) {
    for (const auto end = node.now + duration * 1000; node.now < end; node.now += 10'000) {
      node.machine.set_time(node.now);
      node.machine.tick();
    }
  }

  std::size_t verified = 0;
  seeded_random random{9};
  test_node node;
  directory& known = node.machine.known();
  identity stranger = key_pair::generate(random).identity(), other = key_pair::generate(random).identity();
};

} // namespace

TEST_CASE("a stranger's flood of adverts is verified at a steady rate, and others are heard meanwhile") {
  time_us clock = 1'700'000'000'000'000;
  advert_listener here{clock};
  const auto flood = here.invent(shared_adverts_max + 1000);
  CHECK(here.known.learn(flood, here.stranger) == shared_adverts_max);
  const auto few = here.invent(10);
  CHECK(here.known.learn(few, here.other) == 10);
  here.verified = 0;
  CHECK(here.known.learn(few, here.other) == 0);
  CHECK(here.verified == 0); // what is known costs nothing
  here.pass(1000);
  CHECK(here.verified <= 1000 / check_waiting_ms * checked_at_once);
  here.pass(10'000);
  CHECK(here.verified == 1000); // nothing is lost

  here.known.learn(flood, here.stranger);
  here.pass(1000);
  CHECK(here.verified == 1000);
  here.known.learn(here.invent(5000), here.stranger);
  CHECK(here.node.drops[errc::rate_limited] > 0); // what waits is bounded
}

TEST_CASE("a limited number of adverts from a stranger is passed on, and all from an established node") {
  time_us clock = 1'700'000'000'000'000;
  advert_listener here{clock};
  const auto passed_on = [&](const identity& from) {
    here.known.learn(here.invent(shared_adverts_max + 10), from);
    here.pass(500);
    std::size_t count = 0;
    for (const auto& news : here.node.machine.finish().adverts) count += news.wires.size();
    return count;
  };
  CHECK(passed_on(here.stranger) == shared_adverts_max);
  CHECK(passed_on(here.stranger) == 0);
  REQUIRE(here.known.set_trust(here.other, trust_default + 1));
  CHECK(passed_on(here.other) == shared_adverts_max + 10);
}

TEST_CASE("a flood of adverts is passed on in small parts, so that calls wait behind only a few") {
  time_us clock = 1'700'000'000'000'000;
  advert_listener here{clock};
  std::size_t largest = 0;
  for (int i = 0; i < 200; ++i) {
    here.known.learn(here.invent(4), here.stranger);
    here.pass(10);
    for (const auto& news : here.node.machine.finish().adverts) largest = std::max(largest, news.wires.size());
  }
  CHECK(largest == gathered_news_max);
}

TEST_CASE("a member that has left is forgotten, and comes back with its last advert but not with an older one") {
  time_us clock = 1'700'000'000'000'000;
  advert_listener here{clock};
  const auto member = key_pair::generate(here.random);
  const auto self = here.node.key.identity(), id = member.identity();
  const auto advert = [&](time_ms age) { return sign(node_advert{id, clock / 1000 - age, {}, {}, {}}, member).wire; };
  REQUIRE(here.known.set_domain({here.other, {self, id}, {}}));
  REQUIRE(here.known.learn({advert(0)}, here.stranger) == 1);
  REQUIRE(here.known.set_domain({here.other, {self}, {}}));
  CHECK_FALSE(here.known.adverts().node(id));
  CHECK(here.known.learn({advert(5000)}, here.stranger) == 0);
  CHECK(here.known.learn({advert(0)}, here.stranger) == 1);
}

TEST_CASE("a member that has left and cannot be dialled is forgotten again, unless another node has named it") {
  time_us clock = 1'700'000'000'000'000;
  advert_listener here{clock};
  const auto member = key_pair::generate(here.random);
  const auto self = here.node.key.identity(), id = member.identity();
  const auto advert = sign(node_advert{id, clock / 1000, {}, {}, {}}, member).wire;
  REQUIRE(here.known.set_domain({here.other, {self, id}, {}}));
  REQUIRE(here.known.learn({advert}, here.stranger) == 1);
  REQUIRE(here.known.set_domain({here.other, {self}, {}}));
  for (const auto& from : {id, id, here.stranger}) { // a search hands in a contact's advert in the contact's name
    REQUIRE(here.known.learn({advert}, from) == 1);
    here.known.not_dialled(id, {errc::unreachable, "refused"});
    CHECK((here.known.adverts().node(id) != nullptr) == (from != id));
  }
}

TEST_CASE("a node can watch engines in its own name, but not in the name of its engines") {
  router_pair nodes;
  nodes.connect();
  hostile_node stranger{nodes};
  for (const auto& who : {stranger.engine.identity(), stranger.key.identity()}) {
    auto e = stranger.message(who, nodes.b.key.identity());
    e.protocol = monitor_protocol();
    e.body = shared_bytes{encode(monitor_message{nodes.b.engine.identity()})};
    stranger.send(std::move(e));
  }
  nodes.run();
  CHECK(nodes.b.drops[errc::wrong_signer] == 1);
  REQUIRE(nodes.b.machine.remove_engine(nodes.b.engine.identity(), errc::engine_down));
  std::size_t told = 0;
  for (const auto& batch : nodes.b.machine.finish().to_links) told += batch.node == stranger.key.identity();
  CHECK(told == 1);
}

TEST_CASE("a node restores a closed link if it watches engines on the other node") {
  for (const bool watches : {false, true}) {
    CAPTURE(watches);
    router_pair nodes;
    nodes.b.machine.known().add_own(
        sign(node_advert{nodes.b.key.identity(), nodes.clock / 1000 + 1, {{"tls://b.org:1", 1}}, {}, ""}, nodes.b.key));
    nodes.connect();
    if (watches) REQUIRE(nodes.a.machine.watch(nodes.b.engine.identity()));
    nodes.run();
    nodes.a.machine.link_closed(nodes.a.link, errc::link_closed);
    const auto out = nodes.a.machine.finish();
    REQUIRE(out.dial.size() == (watches ? 1 : 0));
    if (watches) CHECK(out.dial[0].peer == nodes.b.key.identity());
  }
}

TEST_CASE("a node of 0.9 or earlier is too old, and neither a later node nor a foreign peer is") {
  const auto code_of = [](std::vector<protocol_id> protocols) {
    return internal::check_release({{}, 1, {}, std::move(protocols), ""}).code();
  };
  const auto &node = node_protocol(), &monitor = monitor_protocol();
  CHECK(code_of({node, monitor}) == errc::unsupported_version);
  CHECK(code_of({node, monitor, {"hanse.actors", 1, 2}}) == errc::unsupported_version); // 0.8 and 0.9
  CHECK(code_of({node, monitor, {"hanse.actors", 1, 10}}) == errc::none);
  CHECK(code_of({node, monitor, internal::release_protocol()}) == errc::none);
  CHECK(code_of({}) == errc::none);
  CHECK(code_of({node, {"hanse.unicast", 1, 0}}) == errc::none);
}

TEST_CASE("no message passes to or from a peer that is too old, both callers learn why, and its upgrade ends that") {
  router_pair nodes;
  auto &a = nodes.a, &b = nodes.b;
  const auto is_told = [](const test_node& caller) {
    return caller.last_fault() == errc::unsupported_version &&
           caller.answers.back().fault->detail.find("is too old") != std::string::npos;
  };
  b.run_release({"hanse.actors", 1, 1});
  nodes.connect();
  CHECK(a.refusals.size() == 1);
  a.send(b.engine.identity(), false, message_kind::ask);
  b.send(a.engine.identity(), false, message_kind::ask);
  b.send(a.engine.identity(), true, message_kind::tell, 0, "waits");
  nodes.pass(1000);
  CHECK(is_told(a));
  CHECK(is_told(b));
  CHECK(a.deliveries.empty());
  CHECK(b.deliveries.empty());

  nodes.cut();
  b.run_release(internal::release_protocol());
  nodes.connect();
  a.send(b.engine.identity(), false, message_kind::tell, 0, "welcome");
  nodes.pass(5000);
  CHECK(a.texts() == std::vector<std::string>{"waits"});
  CHECK(b.texts() == std::vector<std::string>{"welcome"});
  CHECK(a.refusals.size() == 1);
}

TEST_CASE("a call that has left before its peer proved too old fails with that reason") {
  router_pair nodes;
  auto &a = nodes.a, &b = nodes.b;
  nodes.connect();
  a.send(b.engine.identity(), false, message_kind::ask);
  nodes.run();
  REQUIRE(b.deliveries.size() == 1);
  b.run_release({"hanse.actors", 1, 1});
  nodes.run();
  b.reply(b.deliveries.back().message);
  nodes.run();
  CHECK(a.last_fault() == errc::unsupported_version);
}

TEST_CASE(
    "the messages of an ended sender wait for a busy engine, and its watchers there hear of its end behind them") {
  constexpr std::size_t messages = 60;
  router_pair nodes;
  auto &a = nodes.a, &b = nodes.b;
  b.machine.known().add_own(
      sign(node_advert{b.key.identity(), nodes.clock / 1000 + 1, {}, {actors_protocol()}, ""}, b.key));
  nodes.connect();
  REQUIRE(b.machine.watch(a.engine.identity()));
  for (std::size_t i = 0; i < messages; ++i) {
    a.send(b.engine.identity(), false, message_kind::tell, 0, std::string(900'000, 'x'));
    nodes.run();
  }
  REQUIRE(a.machine.remove_engine(a.engine.identity(), errc::engine_down));
  a.send(b.engine.identity(), false); // a removed engine is silent
  nodes.pass(5000);
  CHECK(b.deliveries.size() < messages / 2);
  std::size_t handled = 0;
  for (int round = 0; round < 20 && b.gone.empty(); ++round) {
    handled += std::exchange(b.deliveries, {}).size();
    nodes.pass(100);
  }
  CHECK(b.gone.size() == 1);
  CHECK(handled + b.deliveries.size() == messages);
}

TEST_CASE("a node whose idle link was just closed has the whole time to answer the first watch") {
  router_pair nodes;
  nodes.connect();
  nodes.cut();
  nodes.pass(down_after_ms - 1000);
  REQUIRE(nodes.a.machine.watch(nodes.b.engine.identity()));
  nodes.pass(down_after_ms - 1000);
  CHECK(nodes.a.gone.empty());
  nodes.pass(2000);
  CHECK(nodes.a.gone.size() == 1);
}

TEST_CASE("an engine that is hosted for its handles ends a minute after the last node has dropped them") {
  router_pair nodes;
  nodes.connect();
  const auto leased = key_pair::generate(nodes.b.random);
  nodes.b.host(leased, true);
  nodes.run();
  const auto is_here = [&] { return nodes.b.machine.engines().contains(leased.identity()); };
  REQUIRE(nodes.a.machine.watch(leased.identity()));
  nodes.run();
  nodes.pass(3 * handle_lease_ms);
  CHECK(is_here());

  nodes.a.machine.release_handle(leased.identity());
  nodes.run();
  nodes.pass(handle_grace_ms - 1000);
  CHECK(is_here());
  nodes.pass(watch_linger_ms + 2000);
  CHECK_FALSE(is_here());
  CHECK(nodes.b.machine.engines().contains(nodes.b.engine.identity())); // which was hosted on purpose
}

TEST_CASE("steady reliable traffic does not increase the number of timers") {
  router_pair nodes;
  nodes.connect();
  const auto second = [&nodes] {
    int ticks = 0;
    for (int i = 0; i < 12; ++i) {
      nodes.a.send(nodes.b.engine.identity(), true);
      nodes.run();
      for (const auto& in : std::exchange(nodes.b.deliveries, {}))
        nodes.b.machine.handled({{*in.delivery, errc::none}});
      ticks += nodes.pass(1000 / 12);
    }
    return ticks;
  };
  const auto first = second();
  for (int i = 0; i < 60; ++i) second();
  CHECK(second() <= first + 12);
  nodes.pass(3000);
  CHECK(nodes.a.answers.size() == 12 * 62);
}

TEST_CASE("every waiting sender gets an answer when the node stops") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), false, message_kind::ask);
  nodes.a.send(nodes.b.engine.identity(), true);
  nodes.run();
  nodes.a.machine.stop();
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 2);
  CHECK(nodes.a.answers[0].fault->code == errc::cancelled);
  CHECK(nodes.a.answers[1].fault->code == errc::in_doubt); // reliable, and it has left
  CHECK(nodes.a.machine.requests().size() == 0);
}

TEST_CASE("a stopping node delivers no more reliable messages, and waits for those that its engine has") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), true);
  nodes.run();
  nodes.b.machine.wind_down();
  nodes.a.send(nodes.b.engine.identity(), true);
  nodes.run();
  REQUIRE(nodes.b.deliveries.size() == 1);
  CHECK(!nodes.b.machine.may_stop());
  SUBCASE("until they are handled, which it writes at once") {
    nodes.b.stored.clear();
    nodes.b.machine.handled({{*nodes.b.deliveries[0].delivery}});
    nodes.b.deliveries.clear(); // an engine gives the credit back with the result
    nodes.run();
    CHECK(std::ranges::count(nodes.b.stored, unicast_table, &record::table) == 1);
  }
  SUBCASE("but not for ever") {
    nodes.pass(stop_patience_ms);
  }
  CHECK(nodes.b.machine.may_stop());
}

TEST_CASE("a peer whose link makes progress, but which confirms nothing, holds a stop only for a limited time") {
  const auto peer = router_pair{}.b.key.identity();
  hanse::internal::stop_timer stop;
  stop.begin(1000, stop_patience_ms);
  stop.extend_for(peer, 0);
  CHECK(stop.deadline_ms() == 1000 + stop_patience_ms);
  stop.extend_for(peer, 2500);
  CHECK(stop.deadline_ms() == 2500 + stop_patience_ms);
  stop.extend_for(peer, 3'600'000);
  CHECK(stop.deadline_ms() == 1000 + hanse::internal::stop_unconfirmed_max_ms + stop_patience_ms);
}

TEST_CASE("a message without a route waits for the adverts of a contact that has just come back") {
  router_pair nodes;
  nodes.a.machine.keep_link(nodes.b.key.identity());
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask);
  nodes.pass(route_patience_ms - 10);
  nodes.shake_hands();
  nodes.clock += 20'000;
  nodes.a.machine.set_time(nodes.clock);
  nodes.a.machine.tick();
  nodes.pass(1000);
  CHECK(nodes.a.answers.empty());
  CHECK(nodes.b.deliveries.size() == 1);
}

TEST_CASE("a reliable request that a replaced machine may have got is in doubt, and does not go to its restore") {
  router_pair nodes;
  nodes.connect();
  nodes.linked = false; // the link is up, and no acknowledgement comes
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask, 0, "sent");
  nodes.cut();
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask, 0, "held");
  nodes.pass(100);
  nodes.restore_of_b = 1;
  nodes.connect();
  nodes.pass(1000);
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::in_doubt);
  REQUIRE(nodes.b.deliveries.size() == 1);
  CHECK(as_text(nodes.b.deliveries[0].message.body.view()) == "held");
}

TEST_CASE("a reliable request that never left its node fails with the reason, and is not sent later") {
  router_pair nodes;
  const auto engine = nodes.b.engine.identity();
  nodes.a.send(engine, true, message_kind::ask);
  nodes.pass(route_patience_ms + 100);
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::no_route);
  nodes.connect();
  nodes.cut();
  nodes.a.send(engine, true, message_kind::ask); // the way is known, and there is no link
  nodes.pass(ttl_default_ms + 100);
  REQUIRE(nodes.a.answers.size() == 2);
  CHECK(nodes.a.last_fault() == errc::timed_out);
  nodes.connect();
  nodes.pass(ttl_default_ms);
  CHECK(nodes.b.deliveries.empty());
}

TEST_CASE("a reliable request that left its node and gets no answer is in doubt") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask);
  nodes.run();
  nodes.cut(); // its engine has it, and the answer does not come through
  REQUIRE(nodes.b.deliveries.size() == 1);
  nodes.b.reply(nodes.b.deliveries[0].message);
  nodes.pass(ttl_default_ms + 100);
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::in_doubt);
}

TEST_CASE("a reliable request to an engine that has ended fails at once, and is not handled later") {
  router_pair nodes;
  nodes.connect();
  nodes.pass(hosting_patience_ms + 100);
  REQUIRE(nodes.b.machine.remove_engine(nodes.b.engine.identity(), errc::engine_down));
  nodes.run();
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask);
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::engine_down);
  nodes.b.host();
  nodes.pass(ttl_default_ms);
  CHECK(nodes.b.deliveries.empty());
}

TEST_CASE("requests that an engine was handling when it ended are in doubt, and their senders are told at once") {
  router_pair nodes;
  nodes.connect();
  nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask);
  nodes.run();
  REQUIRE(nodes.b.deliveries.size() == 1);
  REQUIRE(nodes.b.machine.remove_engine(nodes.b.engine.identity(), errc::engine_down));
  nodes.run();
  REQUIRE(nodes.a.answers.size() == 1);
  CHECK(nodes.a.last_fault() == errc::in_doubt);
}

TEST_CASE("a request can outlive its ttl while the engine reports that it works on it") {
  router_pair nodes;
  nodes.connect();
  for (const bool reliable : {false, true}) {
    CAPTURE(reliable);
    nodes.a.send(nodes.b.engine.identity(), reliable, message_kind::ask);
    nodes.run();
    const auto request = nodes.b.deliveries.back().message;
    for (int i = 0; i < 5; ++i) {
      nodes.pass(ttl_default_ms / 2);
      auto working = reply_to(nodes.b.engine.identity(), request, {});
      working.message.kind = message_kind::fault;
      nodes.b.machine.posted({std::move(working)});
      nodes.run();
    }
    const auto before = nodes.a.answers.size();
    nodes.b.reply(request);
    nodes.run();
    REQUIRE(nodes.a.answers.size() == before + 1);
    CHECK(nodes.a.last_fault() == errc::none);
  }
}

TEST_CASE("a request with an idempotency key is handled once, and its repetitions get the same answer") {
  router_pair nodes;
  nodes.connect();
  const auto ask = [&nodes](std::uint64_t key, std::string_view body) {
    nodes.a.send(nodes.b.engine.identity(), true, message_kind::ask, key, body);
    nodes.run();
  };
  ask(7, "deposit");
  ask(7, "deposit"); // while the first is handled
  REQUIRE(nodes.b.deliveries.size() == 1);
  nodes.b.reply(nodes.b.deliveries[0].message);
  nodes.run();
  CHECK(nodes.a.answers.size() == 2);
  ask(7, "deposit");
  REQUIRE(nodes.a.answers.size() == 3);
  for (const auto& a : nodes.a.answers) CHECK(as_text(a.body.view()) == "answer");
  CHECK(nodes.b.deliveries.size() == 1);
  ask(7, "withdrawal");
  CHECK(nodes.a.last_fault() == errc::bad_value);
  ask(8, "deposit");
  CHECK(nodes.b.deliveries.size() == 2);
}

TEST_CASE("after a restart, unanswered requests with an idempotency key are in doubt and not handled again") {
  time_us clock = 1'700'000'000'000'000;
  const auto number = [](message_id id, std::uint64_t key) {
    envelope e;
    seeded_random random{1};
    e.source = key_pair::generate(random).identity();
    e.destination = e.source;
    e.id = id;
    e.kind = message_kind::ask;
    e.in_reply_to = key;
    e.protocol = protocol;
    return e;
  };
  idempotency_table before, after;
  std::map<bytes, record> disk;
  for (const std::uint64_t key : {1, 2}) {
    auto taken = before.take(number(key, key), clock / 1000);
    REQUIRE(taken);
    REQUIRE(taken->is_first);
    disk[taken->change->key] = *taken->change;
  }
  auto reply = reply_to(number(0, 0).source, number(1, 1), shared_bytes{to_bytes("answer")});
  const auto [others, change] = before.answered(reply.message);
  CHECK(others.empty());
  disk[change->key] = *change;
  for (const auto& [key, r] : disk) REQUIRE(after.restore(r));
  auto answered = after.take(number(3, 1), clock / 1000), lost = after.take(number(4, 2), clock / 1000);
  REQUIRE((answered && answered->answer && lost && lost->answer));
  CHECK(as_text(answered->answer->body.view()) == "answer");
  CHECK(decode_fault(lost->answer->body.view())->code == errc::in_doubt);
  CHECK(after.sweep(clock / 1000 + idempotency_ms + idempotency_grace_ms).size() == 2);
  CHECK(after.empty());
}

namespace {

constexpr time_ms keys_begin_ms = 1'700'000'000'000;

envelope request_with_key(std::uint64_t key, message_id id) {
  seeded_random random{1};
  const auto caller = key_pair::generate(random).identity();
  auto e = note_to(caller, caller, protocol, {}).message;
  e.id = id;
  e.kind = message_kind::ask;
  e.set_idempotency_key(key);
  return e;
}

/// Lets the first request with a key have an answer of this size, and returns the record of that.
record answer_key(idempotency_table& table, std::uint64_t key, std::size_t size, time_ms now = keys_begin_ms) {
  const auto request = request_with_key(key, key);
  REQUIRE(table.take(request, now).value().is_first);
  return table.answered(reply_to(request.source, request, shared_bytes{bytes(size)}).message).second.value();
}

idempotency_table::outcome repeat_key(idempotency_table& table, std::uint64_t key) {
  return table.take(request_with_key(key, 1000 + key), keys_begin_ms).value().answer.value();
}

} // namespace

TEST_CASE("an idempotency key stays for seven days, unless a new key needs its place after an hour") {
  internal::capacity limits;
  limits.idempotency_keys_per_caller = 2;
  idempotency_table table{limits};
  answer_key(table, 1, 1);
  answer_key(table, 2, 1, keys_begin_ms + 6 * 86'400'000);
  const auto now = keys_begin_ms + 6 * 86'400'000 + idempotency_ms - 1;
  CHECK(table.sweep(now).empty());
  const auto third = request_with_key(3, 3);
  CHECK(table.take(third, now).code() == errc::queue_full);
  CHECK(table.make_room(third.source, now).size() == 1);
  CHECK(table.take(third, now));
  CHECK(table.knows(request_with_key(2, 4)));
}

TEST_CASE("a large answer is repeated with its idempotency key after a restart, and keeps no other key out") {
  internal::capacity limits;
  limits.idempotency_keys = 1000;
  idempotency_table table{limits}, restarted{limits};
  REQUIRE(restarted.restore(answer_key(table, 1, 400'000)));
  CHECK(repeat_key(table, 1).body.size() == 400'000);
  CHECK(repeat_key(restarted, 1).body.size() == 400'000);
  answer_key(table, 2, 700'000); // more than is left
  CHECK(decode_fault(repeat_key(table, 2).body.view())->code == errc::in_doubt);
  for (const auto& moving : table.records_of(request_with_key(1, 1).destination))
    CHECK(moving.value.size() < idempotent_answer_max);
}

} // namespace router_test
