// How sessions end, and what the peers of an own system may do that others may not.
#include "actors/handles/load.hpp"

#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/engine/sessions/own_system.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"

namespace handles_test {
namespace {

constexpr std::int32_t megabyte = 1'000'000;

auto bound_memory_of(std::string bounded) {
  return [bounded = std::move(bounded)](const std::string& name, node_options& options, node_tuning&) {
    if (name == bounded) options.limits.memory_bytes = 64 << 20;
  };
}

/// Returns how many messages of `put` the book has before its first other entry, if they have no hole.
std::size_t prefix_of(const std::vector<std::string>& book) {
  std::size_t count = 0;
  while (count < book.size() && book[count].starts_with(std::to_string(count) + ':')) ++count;
  CHECK(book.size() == count + 1);
  return count;
}

/// The workers cannot dial each other. Worker "a" gets the handle of "b" from the hub, and begins a chat.
void chat_behind_nats(crew& c) {
  for (const auto* name : {"a", "b"}) c.w.network().set_nat(name, true);
  c.fetch("a", "b", caf::resolve_atom_v, std::string{"b"});
  c.in("a", [](hand& self) { compat::send(&self, self.known["b"], caf::ping_atom_v, 600); });
  c.w.run_for(200'000);
}

void without_links_between_workers(const std::string& name, node_options& options, node_tuning&) {
  if (name != "hub") options.advertise = {"mem://nowhere"};
}

} // namespace

TEST_CASE("a message is not handled while its receiver awaits a response, nor if the receiver ends meanwhile") {
  for (const bool ends : {false, true}) {
    std::optional<caf::error> outcome;
    crew c{test::seed(), {}};
    c.in("a", [&outcome](hand& self) {
      compat::send(&self, self.known["hub"], caf::idle_atom_v, 3000);
      self.put(self.known["hub"], 1);
      when_handled(&self, self.known["hub"], [&outcome](const caf::error& why) { outcome = why; });
    });
    c.w.run_for(2000);
    CHECK_FALSE(outcome.has_value());
    if (ends) caf::anon_send_exit(c.hands["hub"], caf::exit_reason::kill);
    c.w.run_for(3000);
    REQUIRE(outcome.has_value());
    CHECK((outcome == caf::error{}) == c.saw("hub from a", "0:1")); // CAF 0.18 lets the kill wait, too
  }
}

TEST_CASE("of the frames that a dead peer has not confirmed, only messages and answers count as lost") {
  using kind = internal::session_frame::kind;
  internal::ordered_session session{1, SIZE_MAX};
  for (const auto other : {kind::hello, kind::ask, kind::watch}) session.add({.is = other}, {}, 0);
  CHECK_FALSE(session.has_unconfirmed_message());
  std::uint64_t token = 0;
  for (const auto message : {kind::tell, kind::reply}) {
    session.add({.is = message}, {}, 0);
    REQUIRE(session.next_chunk(++token));
    CHECK(session.has_unconfirmed_message());
    session.confirm(token);
    CHECK_FALSE(session.has_unconfirmed_message());
  }
}

TEST_CASE("a burst beyond a node's bound on memory ends the session for both sides, after a prefix") {
  for (const auto* bounded : {"a", "hub"}) {
    INFO("the bound is at ", bounded);
    crew c{test::seed(), {.adjust = bound_memory_of(bounded)}};
    c.in("a", [](hand& self) {
      compat::send(&self, self.known["hub"], caf::idle_atom_v, 20'000);
      for (int i = 0; i < 70; ++i) self.put(self.known["hub"], megabyte);
    });
    c.w.run_for(60'000);
    CHECK(prefix_of((*c.seen)["hub from a"]) < 70);
    CHECK(c.saw("hub from a", "bound on memory"));
    CHECK(c.saw("a from hub", "bound on memory"));
    CHECK_FALSE(c.saw("b from hub", "down"));
    c.in("a", [&c](hand& self) {
      c.enlist(self, "a");
      self.ask("hub", megabyte);
    });
    c.w.run_for(10'000);
    CHECK(c.saw("a from hub", ":1000000"));
  }
}

TEST_CASE("senders that wait with when_sent stay within the bound of a busy receiver") {
  for (const std::string receiver : {"hub", "child"})
    for (const auto size : {megabyte, megabyte / 10}) {
      const auto count = 40 * megabyte / size;
      INFO(count, " messages to the ", receiver);
      crew c{test::seed(), {.adjust = bound_memory_of("hub")}};
      std::function<void(hand&, int)> send = [&send, &receiver, size](hand& self, int left) {
        self.put(self.known[receiver], size);
        if (left > 1)
          when_sent(&self, self.known[receiver], [&send, &self, left](const caf::error&) { send(self, left - 1); });
      };
      for (const auto* worker : {"a", "b"}) c.fetch(worker, "child", caf::spawn_atom_v);
      for (const auto* worker : {"a", "b"})
        c.in(worker, [&send, &receiver, count](hand& self) {
          compat::send(&self, self.known[receiver], caf::idle_atom_v, 60'000);
          send(self, count);
        });
      c.w.run_for(300'000);
      for (const std::string worker : {"a", "b"}) {
        CHECK(std::ssize((*c.seen)["hub from " + worker]) == count);
        CHECK_FALSE(c.saw(worker + " from hub", "down"));
      }
    }
}

TEST_CASE("when_sent waits for the link, but not for the handler of a plain actor") {
  std::vector<std::string> news;
  const auto note = [&news](const char* what) {
    return [&news, what](const caf::error& why) { news.emplace_back(why ? "failed" : what); };
  };
  crew c{test::seed(), {}};
  c.fetch("a", "child", caf::spawn_atom_v);
  c.w.cut_off("hub");
  c.in("a", [&note](hand& self) {
    compat::send(&self, self.known["child"], caf::idle_atom_v, 60'000);
    self.put(self.known["child"], megabyte);
    when_handled(&self, self.known["child"], note("handled"));
    when_sent(&self, self.known["child"], note("sent"));
  });
  c.w.run_for(1000);
  CHECK(news.empty());
  c.w.heal();
  c.w.run_for(20'000);
  CHECK(news == std::vector<std::string>{"sent"});
  c.w.run_for(60'000);
  CHECK(news == std::vector<std::string>{"sent", "handled"});
}

TEST_CASE("when_sent waits for the handler of an engine, in a session as outside of one") {
  for (const bool is_in_session : {true, false}) {
    bool is_sent = false;
    crew c{test::seed(), {}};
    const remote_options options{.ttl_ms = is_in_session ? ttl_default_ms : ttl_default_ms + 1};
    const auto hub = caf::actor_cast<caf::actor>(*c.w["a"].connect<hand_actor>(c.address, options));
    c.in("a", [&](hand& self) {
      compat::send(&self, hub, caf::idle_atom_v, 5000);
      self.put(hub, 1);
      when_sent(&self, hub, [&is_sent](const caf::error& why) { is_sent = !why; });
    });
    c.w.run_for(3000);
    CHECK((internal::remote_actor::of(caf::actor_cast<caf::strong_actor_ptr>(hub))->own_channel().connected() !=
           nullptr) == is_in_session);
    CHECK_FALSE(is_sent);
    c.w.run_for(5000);
    CHECK(is_sent);
  }
}

TEST_CASE("a session carries a message above the limit of other handles") {
  crew c{test::seed(), {}};
  c.in("a", [](hand& self) { self.ask("hub", static_cast<std::int32_t>(message_size_max + 1)); });
  c.w.run_for(200'000);
  CHECK(c.saw("a from hub", "0:" + std::to_string(message_size_max + 1)));
}

TEST_CASE("whenever the hub is cut off, it gets a prefix, and either both sides see a down or all has arrived") {
  for (std::uint64_t seed = test::seed(); seed < test::seed() + 20; ++seed) {
    INFO("seed ", seed);
    seeded_random random{seed};
    crew c{seed, {}};
    c.in("a", [&random](hand& self) {
      for (int i = 0; i < 30; ++i) self.put(self.known["hub"], static_cast<std::int32_t>(random.below(400'000)));
    });
    c.w.run_for(random.below(100));
    c.cut_hub_off(random.below(2) ? random.below(10'000) : 14'000 + random.below(60'000));
    c.w.run_for(60'000);
    const auto& book = (*c.seen)["hub from a"];
    REQUIRE(c.saw("a from hub", "down") == c.saw("hub from a", "down"));
    CHECK((c.saw("a from hub", "down") ? prefix_of(book) <= 30 : book.size() == 30));
  }
}

TEST_CASE("a node that has slept for longer than any message lives hears that its session has ended") {
  crew c{test::seed(), {}};
  c.w.pause("a", true);
  c.w.run_for(300'000);
  REQUIRE(c.saw("hub from a", "down"));
  c.w.pause("a", false);
  c.w.run_for(20'000);
  CHECK(c.saw("a from hub", "down"));
}

TEST_CASE("a node that stops delivers what waits, and its peers hear of it at once") {
  crew c{test::seed(), {}};
  c.in("a", [](hand& self) { self.put(self.known["hub"], 3 * megabyte); });
  c.w.run_for(1);
  c.w["a"].stop();
  c.w.run_for(500);
  CHECK(prefix_of((*c.seen)["hub from a"]) == 1);
  CHECK(c.saw("hub from a", "has stopped"));
}

TEST_CASE("a stop takes five seconds at most if the peer is cut off") {
  crew c{test::seed(), {}};
  c.w.cut_off("hub");
  c.in("a", [](hand& self) { self.put(self.known["hub"], megabyte); });
  c.w.run_for(1);
  const auto began_ms = c.w.now_ms();
  c.w["a"].stop();
  CHECK(c.w.now_ms() - began_ms >= 5000);
  CHECK(c.w.now_ms() - began_ms <= 5200);
}

TEST_CASE("the peers of an own system talk through their server, without a limit, until it loses one of them") {
  crew c{test::seed(), {.adjust = [](const std::string& name, node_options& options, node_tuning& tuning) {
           share_secret(name, options, tuning);
           without_links_between_workers(name, options, tuning);
         }}};
  chat_behind_nats(c);
  CHECK((*c.seen)["b from chat"].size() == 301);
  const auto* const proxy = internal::remote_actor::of(caf::actor_cast<caf::strong_actor_ptr>(c.at("a").known["b"]));
  REQUIRE(proxy->own_channel().connected());
  CHECK(proxy->own_channel().connected()->is_forwarded.load());
  SUBCASE("the other one") {
    c.w.crash("b");
  }
  SUBCASE("itself") {
    c.w.crash("hub");
  }
  c.w.run_for(30'000);
  CHECK(c.saw("a from b", "down"));
}

TEST_CASE("peers that a server of another system has introduced neither talk through it nor reply without a limit") {
  const auto with_stranger = [](const std::string& name, node_options& options, node_tuning& tuning) {
    share_secret(name, options, tuning);
    if (name == "hub") tuning.own_peers = {"secret:the secret of another crew"};
  };
  crew c{test::seed(), {.adjust = with_stranger}};
  c.fetch("a", "b", caf::resolve_atom_v, std::string{"b"});
  c.fetch("b", "a", caf::resolve_atom_v, std::string{"a"});
  c.w.run_for(
      35'000); // actors that have just called the server themselves may talk on; see docs/reference/access-control.md
  c.in("b", [](hand& self) { compat::send(&self, self.known["a"], caf::ping_atom_v, 600); });
  c.w.run_for(200'000);
  CHECK((*c.seen)["a from chat"].size() > 100);
  CHECK((*c.seen)["a from chat"].size() <= 130);
  const auto* const proxy = internal::remote_actor::of(caf::actor_cast<caf::strong_actor_ptr>(c.at("b").known["a"]));
  CHECK((!proxy || !proxy->own_channel().connected() || !proxy->own_channel().connected()->is_forwarded));
}

TEST_CASE("a peer of the own system may end a hosted actor, whether its key or a secret says so, and no other may") {
  enum { nobody, by_key, by_secret, wrong_secret };
  for (const auto trust : {nobody, by_key, by_secret, wrong_secret}) {
    INFO("trust ", static_cast<int>(trust));
    seeded_random random{test::seed()};
    const auto key = key_pair::generate(random);
    crew c{test::seed(), {.adjust = [&](const std::string& name, node_options& options, node_tuning& tuning) {
             if (name == "a") options.key = key;
             if (trust == by_key && name == "hub") tuning.own_peers = {to_string(key.identity())};
             if (trust >= by_secret) share_secret(name, options, tuning);
             if (trust == wrong_secret && name == "a") tuning.own_peers = {"secret:the secret of another crew"};
           }}};
    REQUIRE(c.w["a"].id() == key.identity());
    c.in("a", [](hand& self) {
      compat::ignore_stray_errors(&self);
      self.send_exit(self.known["hub"], caf::exit_reason::user_shutdown);
    });
    c.w.run_for(5000);
    CHECK(c.saw("b from hub", "user_shutdown") == (trust == by_key || trust == by_secret));
  }
}

TEST_CASE("the end of a session lets go of the actors that its peer has held") {
  crew c{test::seed(), {.adjust = share_secret}};
  const auto has_ended = std::make_shared<bool>(false);
  c.in("a", [has_ended](hand& self) {
    const auto helper = self.spawn([hub = self.known["hub"]](caf::event_based_actor* own) -> caf::behavior {
      compat::send(own, hub, caf::join_atom_v, std::string{"helper"});
      return {[](caf::ok_atom) {}};
    });
    compat::on_termination(caf::actor_cast<caf::strong_actor_ptr>(helper),
                           [has_ended](const caf::error&) { *has_ended = true; });
  });
  c.w.run_for(100'000);
  CHECK_FALSE(*has_ended);
  c.cut_hub_off(60'000);
  CHECK(*has_ended);
}

TEST_CASE("monitors of an own system hear of a lost node with the middleman's reason") {
  crew c{test::seed(), {.adjust = share_secret}};
  c.cut_hub_off(30'000);
  CHECK(c.saw("a from hub", "remote_link_unreachable"));
  CHECK(c.saw("hub from a", "remote_link_unreachable"));
}

TEST_CASE("an exit reason keeps its code if its context is too large") {
  crew c{test::seed(), {}};
  c.in("hub", [](hand& self) { self.quit(caf::make_error(caf::pec::invalid_argument, std::string(20'000, 'x'))); });
  c.in("a", [](hand& self) {
    self.set_down_handler([&self](const caf::down_msg& down) {
      if (down.reason == caf::pec::invalid_argument) self.known.erase("hub");
    });
  });
  c.w.run_for(5000);
  CHECK_FALSE(c.at("a").known.contains("hub"));
}

TEST_CASE("the setting of own peers refuses what it cannot use, and does not repeat a secret") {
  for (const std::string entry : {"secret:short", "my secret without its prefix", "secret-file:/nowhere"}) {
    const auto parsed = internal::own_system::parse({entry});
    REQUIRE(parsed.code() == errc::bad_config);
    CHECK(parsed.error().detail.find("prefix") == std::string::npos);
  }
}

TEST_CASE("the proof of an own system's secret has the bytes that released nodes expect") {
  seeded_random random{1};
  const auto from = key_pair::generate(random).identity(), to = key_pair::generate(random).identity();
  CHECK(to_hex(internal::own_system::parse({"secret:known to the whole crew"})->proof(from, to)) ==
        "92b4e3e33246415b5b9edc05581acb3a5d7448cc01e4d70f49d511796fb81e50");
}

} // namespace handles_test
