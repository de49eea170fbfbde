// The `id()` and `node()` of handles and senders with hanse::remoting. All nodes of a simulation share one actor
// system, so these tests start an actor system for each node, and connect them over the loopback interface.
#include "actors/handles/load.hpp"

#include "hanse/actors/caf_module.hpp"
#include "hanse/transport/pool/address.hpp"

#include <caf/actor_registry.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/scoped_actor.hpp>

using door_actor =
    caf::typed_actor<caf::result<std::int32_t>(caf::ping_atom), caf::result<void>(caf::put_atom, caf::actor),
                     caf::result<caf::actor>(caf::get_atom)>;
HANSE_PROTOCOL(door_actor, "door/1.0")

namespace handles_test {
namespace {

using namespace std::chrono_literals;

/// Tells `log` the sender and the caller of each ping. It returns the handle that it has got last.
door_actor::behavior_type door(door_actor::pointer self, const caf::actor& log, caf::actor kept) {
  const auto last = std::make_shared<caf::actor>(std::move(kept));
  return {[self, log](caf::ping_atom) {
            compat::anon_send(log, self->current_sender(), to_string(caller(self).id),
                              self->current_message_id().is_async());
            return 1;
          },
          [last](caf::put_atom, const caf::actor& x) { *last = x; }, [last](caf::get_atom) { return *last; }};
}

/// Keeps handles, gives them back in a container, and delegates pings to the first of them.
caf::behavior shelf(caf::event_based_actor* self) {
  const auto kept = std::make_shared<std::vector<caf::actor>>();
  return {[kept](caf::put_atom, const caf::actor& x) { kept->push_back(x); }, [kept](caf::get_atom) { return *kept; },
          [self, kept](caf::ping_atom) { self->delegate(kept->front(), caf::ping_atom_v); },
          [](std::int32_t /* the answer to a ping in its name */) {}};
}

struct knock {
  caf::strong_actor_ptr sender;
  std::string caller;
  bool is_async = false;
};

struct process {
  explicit process(bool is_own = true, std::optional<key_pair> key = {}) {
    auto tuning = std::make_shared<node_tuning>();
    if (is_own) tuning->own_peers = {"secret:known to the whole crew"};
    node_options options;
    if (!is_own) options.default_callers = caller_set::anybody();
    options.key = std::move(key);
    options.listen = {"tls://127.0.0.1:0"};
    options.tuning = std::move(tuning);
    own = *node::start(system, std::move(options));
  }
  ~process() {
    own.reset();
    for (const auto& actor : spawned) caf::anon_send_exit(actor, caf::exit_reason::kill);
  }
  process(const process&) = delete;
  process& operator=(const process&) = delete;

  caf::actor new_shelf() { return spawned.emplace_back(system.spawn(shelf)); }
  caf::actor new_door(const caf::actor& kept = {}) {
    return spawned.emplace_back(caf::actor_cast<caf::actor>(system.spawn(door, caf::actor{self}, kept)));
  }

  /// Returns the address of the new engine.
  std::string host(const caf::actor& of_door) {
    return *own->address_of(own->host(caf::actor_cast<door_actor>(of_door), {.callers = caller_set::anybody()})->id);
  }
  caf::actor connect(const std::string& address) {
    return caf::actor_cast<caf::actor>(*own->connect<door_actor>(address));
  }

  /// Returns the handle that this process gets for an actor which `server` publishes.
  caf::actor fetch(process& server, const caf::actor& actor) {
    const auto port = middleman(server.system).publish(actor, 0, "127.0.0.1");
    REQUIRE(port);
    const auto found = middleman(system).remote_actor("127.0.0.1", *port);
    REQUIRE(found);
    return *found;
  }

  template <class R>
  R get(const caf::actor& from) {
    R got;
    compat::request(self.ptr(), from, 20s, caf::get_atom_v)
        .receive([&got](const R& x) { got = x; }, [](const caf::error& why) { FAIL_CHECK(to_string(why)); });
    return got;
  }

  void put(const caf::actor& to, const caf::actor& x) {
    compat::request(self.ptr(), to, 20s, caf::put_atom_v, x)
        .receive([] {}, [](const caf::error& why) { FAIL_CHECK(to_string(why)); });
  }

  knock next_knock() {
    knock got;
    self->receive([&got](const caf::strong_actor_ptr& sender, const std::string& caller,
                         bool is_async) { got = {sender, caller, is_async}; },
                  caf::after(20s) >> [] { FAIL_CHECK("nobody knocks"); });
    return got;
  }

  caf::byte_buffer bytes_of(caf::actor x) {
    caf::byte_buffer written;
    CHECK(caf::binary_serializer(system, written).apply(x));
    return written;
  }
  caf::actor read(const caf::byte_buffer& written) {
    caf::actor x;
    return caf::binary_deserializer(system, written).apply(x) ? x : nullptr;
  }

  caf::actor_system_config config;
  caf::actor_system system{config.load<remoting>().set("caf.scheduler.max-threads", 2)};
  caf::scoped_actor self{system};
  std::unique_ptr<node> own;
  std::vector<caf::actor> spawned;
};

/// Sends a ping in the name of any actor, as `delegate` does.
void ping_as(const caf::actor& sender, const caf::actor& to) {
  compat::deliver(to, caf::actor_cast<caf::strong_actor_ptr>(sender), caf::make_message_id(),
                  caf::make_message(caf::ping_atom_v), nullptr);
}

bool is_same(const caf::actor& a, const caf::actor& b) {
  return a && b && a.id() == b.id() && a.node() == b.node() && a == b &&
         std::hash<caf::actor>{}(a) == std::hash<caf::actor>{}(b);
}

} // namespace

TEST_CASE("among own peers, actors and engines keep their id and node through a third process and back home") {
  process a, b, c;
  const auto store = a.new_shelf();
  const auto at_b = b.fetch(a, store), at_c = c.fetch(a, store);
  CHECK(is_same(at_b, store));
  // The three processes count their actors alike, so these ids collide.
  std::vector<caf::actor> originals;
  for (int i = 0; i < 40; ++i) {
    a.put(store, originals.emplace_back(a.new_door()));
    c.put(at_c, originals.emplace_back(c.new_door()));
  }
  originals.push_back(c.new_door());
  (void)c.host(originals.back());
  c.put(at_c, originals.back());
  const auto seen_by_b = b.get<std::vector<caf::actor>>(at_b), seen_by_c = c.get<std::vector<caf::actor>>(at_c);
  CHECK(std::ranges::equal(seen_by_b, originals, is_same));
  CHECK(std::ranges::equal(seen_by_c, originals, is_same));
  REQUIRE(std::set<caf::actor>(seen_by_b.begin(), seen_by_b.end()).size() == originals.size());
  CHECK(seen_by_c[1].operator->() == originals[1].operator->());

  b.self->monitor(seen_by_b[1].node());
  b.self->monitor(seen_by_b[1]);
  ping_as(caf::actor{b.self}, seen_by_b[1]);
  CHECK(is_same(caf::actor_cast<caf::actor>(c.next_knock().sender), caf::actor{b.self}));
  b.self->receive([](std::int32_t) {}, caf::after(20s) >> [] { FAIL_CHECK("no answer"); });
  caf::anon_send_exit(originals[1], caf::exit_reason::user_shutdown);
  b.self->receive([&](const caf::down_msg& down) { CHECK((down.source == originals[1].address())); },
                  [](const caf::node_down_msg&) { FAIL_CHECK("the node is well"); },
                  caf::after(20s) >> [] { FAIL_CHECK("no down"); });
  c.own->stop();
  b.self->receive([&](const caf::node_down_msg& down) { CHECK((down.node == c.system.node())); },
                  caf::after(20s) >> [] { FAIL_CHECK("no down of the node"); });
}

TEST_CASE("a server returns tens of thousands of a worker's handles before the request times out") {
  process server, worker;
  const auto giver_of = [](process& p, const std::vector<caf::actor>& all) {
    return p.spawned.emplace_back(
        p.system.spawn([all]() -> caf::behavior { return {[all](caf::get_atom) { return all; }}; }));
  };
  std::vector<caf::actor> originals(40'000);
  std::ranges::generate(originals, [&worker] { return worker.new_shelf(); });
  const auto at_server = server.get<std::vector<caf::actor>>(server.fetch(worker, giver_of(worker, originals)));
  const auto returned = worker.get<std::vector<caf::actor>>(worker.fetch(server, giver_of(server, at_server)));
  CHECK(std::ranges::equal(returned, originals, is_same));
}

TEST_CASE("a handle that CAF has serialized resolves to its actor or to none") {
  seeded_random random{test::seed()};
  const auto key = key_pair::generate(random);
  std::optional<process> server{std::in_place, true, key};
  process client;
  const auto register_actors = [&server] {
    for (int i = 0; i < 200; ++i) (void)server->bytes_of(server->new_shelf());
  };
  register_actors();
  const auto written = client.bytes_of(client.fetch(*server, server->spawned[7]));
  CHECK((server->read(written) == server->spawned[7]));
  CHECK(!client.read(written));
  CHECK(!server->read(client.bytes_of(client.connect(server->host(server->new_door()))))); // it has an alias

  server.emplace(true, key);
  register_actors();
  CHECK(!server->read(written));
}

TEST_CASE("a server resolves the handle that an own peer has serialized, although it has never serialized it itself") {
  process server, client;
  const auto shelf = server.new_shelf(), door = server.new_door(shelf);
  const auto door_there = client.fetch(server, door);
  CHECK((server.read(client.bytes_of(door_there)) == door));
  CHECK((server.read(client.bytes_of(client.get<caf::actor>(door_there))) == shelf));
}

TEST_CASE("an actor that only a stranger has got cannot be found by its id") {
  process server, stranger{false};
  const auto shelf = server.new_shelf();
  const auto shelf_there = stranger.get<caf::actor>(stranger.connect(server.host(server.new_door(shelf))));
  REQUIRE(shelf_there);
  CHECK(!server.read(stranger.bytes_of(shelf_there)));
  CHECK(!server.system.registry().get(shelf.id()));
}

TEST_CASE("an anonymous message of an own peer has no sender, and an engine still learns who has signed it") {
  process server, client;
  compat::anon_send(client.fetch(server, server.new_door()), caf::ping_atom_v);
  const auto at_actor = server.next_knock();
  CHECK(!at_actor.sender);
  CHECK(at_actor.is_async);
  compat::anon_send(client.connect(server.host(server.new_door())), caf::ping_atom_v);
  const auto at_engine = server.next_knock();
  CHECK(!at_engine.sender);
  CHECK(at_engine.caller == to_string(client.own->id()));
}

TEST_CASE(
    "a delegated request is answered by the actor that has got it last, and never by a stranger that looks local") {
  process a, b, stranger{false};
  const auto responder_behind = [&](const caf::actor& first) {
    caf::actor responder;
    const auto note = [&] { responder = caf::actor_cast<caf::actor>(a.self->current_sender()); };
    compat::request(a.self.ptr(), first, 20s, caf::ping_atom_v)
        .receive([&](std::int32_t) { note(); }, [&](const caf::error&) { note(); });
    REQUIRE(responder);
    return responder;
  };
  const auto responder_through_b = [&](const caf::actor& next) {
    const auto first = a.fetch(b, b.new_shelf());
    a.put(first, next);
    return responder_behind(first);
  };
  const auto failing = [&b](const caf::error& why) {
    return b.spawned.emplace_back(b.system.spawn(
        [why]() -> caf::behavior { return {[why](caf::ping_atom) -> caf::result<std::int32_t> { return why; }}; }));
  };
  for (const auto& last : {b.new_door(), failing(caf::make_error(caf::sec::runtime_error, "no")),
                           failing(to_caf(error{errc::not_found, "no"}))})
    CHECK(is_same(responder_through_b(a.fetch(b, last)), last));
  const auto local = a.new_door();
  CHECK(is_same(responder_through_b(local), local));

  const auto passes_on = a.new_shelf();
  a.put(passes_on, a.connect(stranger.host(stranger.new_door())));
  const auto strange = responder_through_b(passes_on);
  CHECK((strange.node() != a.system.node()));
  CHECK((strange.node() != b.system.node()));
}

TEST_CASE("a stranger's message looks neither anonymous, nor local, nor like that of an own peer") {
  process server, peer, stranger{false};
  const auto local = server.new_shelf(), of_peer = server.fetch(peer, peer.new_shelf());
  const auto engine = server.new_door();
  const auto to_engine = stranger.connect(server.host(engine));
  const auto handle_of = [&](const caf::actor& x) {
    server.put(engine, x);
    return stranger.get<caf::actor>(to_engine);
  };
  const auto is_strange = [&](const knock& k) {
    return k.sender && k.sender->node() != server.system.node() && k.sender->node() != peer.system.node();
  };
  const auto local_there = handle_of(local);
  for (const auto& claimed : {caf::actor{}, local_there, handle_of(of_peer)}) {
    ping_as(claimed, to_engine);
    const auto got = server.next_knock();
    CHECK(is_strange(got));
    CHECK(got.caller == to_string(stranger.own->id()));
  }

  // The server delegates to its peer.
  server.put(local, server.fetch(peer, peer.new_door()));
  for (const auto& claimed : {caf::actor{}, local_there}) {
    ping_as(claimed, local_there);
    CHECK(is_strange(peer.next_knock()));
  }
}

TEST_CASE("a program that connects to a node without hanse::remoting learns that at once") {
  caf::actor_system_config plain_config, config;
  caf::actor_system plain_system{plain_config};
  const auto plain = node::start(plain_system, {.listen = {"tls://127.0.0.1:0"}}).value();
  const auto port = parse_transport_address(plain->advert().addresses.front().address)->port;
  config.load<remoting>().set("hanse.own-peers", std::vector<std::string>{"secret:known to the whole crew"});
  caf::actor_system system{config};
  const auto found = middleman(system).remote_actor("127.0.0.1", port);
  REQUIRE(!found);
  CHECK(to_string(found.error()).find("or is too old") != std::string::npos);
}

TEST_CASE("a node that has only published a port names the option that gives its engines an address") {
  caf::actor_system_config config;
  config.load<remoting>().set("hanse.own-peers", std::vector<std::string>{"secret:known to the whole crew"});
  caf::actor_system system{config};
  REQUIRE(middleman(system).open(0, "127.0.0.1"));
  const auto* own = *middleman(system).own_node();
  const auto address = own->address_of(own->id());
  REQUIRE(!address);
  CHECK(address.error().detail.find("--hanse.listen") != std::string::npos);
}

TEST_CASE("a stranger's exit message to an ordinary actor has a sender that is not local") {
  process server, stranger{false};
  const auto guarded = server.spawned.emplace_back(
      server.system.spawn([log = caf::actor{server.self}](caf::event_based_actor* self) -> caf::behavior {
        self->set_exit_handler([self, log](const caf::exit_msg& exit) {
          compat::anon_send(log, self->current_sender(), to_string(exit.source.node()), true);
        });
        return {[](caf::ping_atom) {}};
      }));
  const auto there = stranger.get<caf::actor>(stranger.connect(server.host(server.new_door(guarded))));
  const auto check_next_exit = [&server] {
    const auto got = server.next_knock();
    CHECK((got.sender && got.sender->node() != server.system.node()));
    CHECK(got.caller != to_string(server.system.node()));
  };
  caf::anon_send_exit(there, caf::exit_reason::user_shutdown);
  check_next_exit();
  stranger.self->send_exit(there, caf::exit_reason::user_shutdown);
  check_next_exit();
  stranger.system.spawn([there](caf::event_based_actor* self) {
    self->link_to(there);
    self->quit(caf::exit_reason::user_shutdown);
  });
  check_next_exit();
}

} // namespace handles_test
