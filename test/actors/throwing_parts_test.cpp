// Parts of a program that run in the node's actors, and throw.
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/transport/link_shell.hpp"
#include "hanse/actors/transport/transport.hpp"

namespace throwing_parts_test {

using namespace hanse;

namespace {

/// Lets one place throw once, and collects what the node says about it.
class mishap {
public:
  void arm(const std::string& place) {
    const std::lock_guard guard{mutex_};
    armed_ = place;
  }

  void pass(const std::string& place) {
    const std::lock_guard guard{mutex_};
    if (armed_ == place) throw std::runtime_error("no luck in " + std::exchange(armed_, {}));
  }

  node_options options() {
    node_options o;
    o.sink = [this](log_level, std::string_view event, const log_fields& fields) {
      for (const auto& [key, value] : fields) note(event, value);
    };
    o.on_fatal = [this](const error& why) { note("on_fatal", why.detail); };
    return o;
  }

  /// How often the node has logged this event, or called `on_fatal`, with this text.
  std::ptrdiff_t count(std::string_view event, const std::string& text = "") {
    const std::lock_guard guard{mutex_};
    return std::ranges::count_if(
        notes_, [&](const auto& n) { return n.first == event && n.second.find(text) != std::string::npos; });
  }

private:
  void note(std::string_view event, const std::string& text) {
    const std::lock_guard guard{mutex_};
    notes_.emplace_back(event, text);
  }

  std::mutex mutex_;
  std::string armed_;
  std::vector<std::pair<std::string, std::string>> notes_;
};

struct shaky_transport : stream_transport {
  explicit shaky_transport(mishap& m) : luck(m) {}

  transport_traits traits() const override {
    transport_traits offered{.scheme = "shaky", .form = address_form::host_port};
    offered.protocol = "shaky"; // only a transport with a protocol hears of lost links
    return offered;
  }
  expected<transport_listener> listen(const transport_address& address) override {
    luck.pass("listen");
    HANSE_TRY(auto socket, listen_tcp(address.host, address.port));
    transport_listener listener{address, std::move(socket)};
    listener.address.port = local_port(listener.ready);
    return listener;
  }
  expected<std::optional<incoming_stream>> accept(const socket_fd& ready) override {
    luck.pass("accept");
    return stream_transport::accept(ready);
  }
  expected<socket_fd> dial(const transport_address& a, const dial_options& o) override {
    luck.pass("dial");
    return connect_tcp(a.host, a.port, o.timeout_ms, o.cancelled, o.private_allowed);
  }
  void on_link_lost(const identity&) override { luck.pass("on_link_lost"); }
  void stop_listening() override {
    has_stopped = true;
    luck.pass("stop_listening");
  }

  mishap& luck;
  std::atomic<bool> has_stopped = false;
};

struct shaky_observer : node_observer {
  explicit shaky_observer(mishap& m) : luck(m) {}

  void performs(const router&, const router_effects&) override { luck.pass("router"); }
  void performs(const domain_node&, const domain_effects&) override { luck.pass("domains"); }
  void performs(const topics&, const topics_effects&) override { luck.pass("topics"); }

  mishap& luck;
};

struct shaky_nodes {
  node_options with_transport() {
    auto o = luck.options();
    o.transports = {std::make_shared<shaky_transport>(luck)};
    return o;
  }

  /// Returns a handle by which `from` calls a new engine at `to`.
  static calculator_actor connect(node& from, node& to) {
    const auto engine = to.spawn_engine<calculator_actor, calculator_engine>({});
    REQUIRE(engine);
    REQUIRE(from.add(to.ticket()));
    return from.remote<calculator_actor>(engine->id);
  }

  bool adds(const calculator_actor& calculator) {
    return static_cast<bool>(nodes.ask(calculator, calc::add_atom_v, 1, 2));
  }

  void check_has_failed(node& n, const std::string& reason) {
    REQUIRE(test::eventually([&] { return luck.count("on_fatal", reason) > 0; }));
    CHECK(luck.count("node_failed", reason) == 1);
    CHECK(test::eventually([&] { return !n.peers(); }));
    n.stop();
    CHECK(luck.count("on_fatal") == 1);
  }

  mishap luck;
  shaky_observer observer{luck};
  node_fixture nodes; ///< its end waits for all actors, so a test also shows that none is left
};

} // namespace

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: a routing policy fails one message") {
  auto options = luck.options();
  options.routing.engine = {"shaky", [this](auto&, const auto&, const auto&) { luck.pass("policy"); }};
  const auto a = nodes.start("mem://a", options), b = nodes.start("mem://b");
  const auto calculator = connect(*a, *b);
  REQUIRE(adds(calculator));
  luck.arm("policy");
  CHECK_FALSE(adds(calculator));
  CHECK(adds(calculator));
  CHECK(luck.count("part_failed", "the routing policy shaky threw: no luck in policy") == 1);
  CHECK(luck.count("on_fatal") == 0);
}

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: a transport fails one dial, accept or stop") {
  for (const std::string place : {"dial", "accept", "stop_listening"}) {
    CAPTURE(place);
    const auto a = nodes.start("shaky://127.0.0.1:0", with_transport()),
               b = nodes.start("shaky://127.0.0.1:0", with_transport());
    luck.arm(place);
    const auto calculator = connect(*a, *b);
    CHECK(test::eventually([&] { return adds(calculator); }));
    a->stop();
    CHECK(luck.count("part_failed", "no luck in " + place) == 1);
  }
  CHECK(luck.count("on_fatal") == 0);
}

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: a transport that cannot listen fails the start") {
  luck.arm("listen");
  const auto started = node::start(nodes.system, nodes.options_at("shaky://127.0.0.1:0", with_transport()));
  REQUIRE_FALSE(started);
  CHECK(started.error().detail.find("no luck in listen") != std::string::npos);
}

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: any other exception of a transport ends the node") {
  const auto a = nodes.start("shaky://127.0.0.1:0", with_transport()),
             b = nodes.start("shaky://127.0.0.1:0", with_transport());
  REQUIRE(adds(connect(*a, *b)));
  luck.arm("on_link_lost");
  b->stop();
  check_has_failed(*a, "the transport shaky: no luck in on_link_lost");
}

// The log sink pauses the transport's actor while the node fails. If that frees the circuit, a sanitizer reports it.
TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: a node may fail while a transport works on a circuit") {
  const auto relay = nodes.start("tls://127.0.0.1:0", {.relay = {.forwards = true, .serves_strangers = true}});
  node_options behind_nat{.allow_private = true, .schemes = {"tls", "circuit"}};
  behind_nat.relay.tickets = {relay->ticket()};
  const auto b = nodes.start("", behind_nat);

  const auto tuning = std::make_shared<node_tuning>();
  tuning->environment.observers = {&observer};
  const auto last_transport = std::make_shared<shaky_transport>(luck);
  std::atomic<bool> is_linked = false, is_at_work = false;
  auto options = luck.options();
  options.tuning = tuning;
  options.transports = {last_transport};
  options.schemes = {"tls", "circuit", "shaky"};
  options.allow_private = true;
  options.log = log_level::debug;
  options.sink = [&, note = options.sink](log_level level, std::string_view event, const log_fields& fields) {
    note(level, event, fields);
    if (event == "circuit_closed" && is_linked && !is_at_work.exchange(true))
      CHECK(test::eventually([&] { return last_transport->has_stopped.load(); }));
  };
  const auto a = nodes.start("", options);
  const auto calculator = connect(*a, *b);
  REQUIRE(test::eventually([&] { return adds(calculator); }));
  is_linked = true; // the relay refuses a circuit that comes before its link to `b`

  relay->stop();
  REQUIRE(test::eventually([&] { return is_at_work.load(); }));
  luck.arm("router");
  (void)a->add(relay->ticket());
  check_has_failed(*a, "the router: no luck in router");
}

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: a log sink loses no message") {
  const auto a = nodes.start("mem://a", {.log = log_level::info, .sink = [this](auto, auto event, const auto&) {
                                           luck.pass(std::string{event});
                                         }});
  const auto b = nodes.start("mem://b");
  luck.arm("link_up");
  CHECK(adds(connect(*a, *b)));
}

TEST_CASE_FIXTURE(shaky_nodes, "throwing parts: an actor of the node ends the whole node, which still stops") {
  std::string place;
  SUBCASE("the router") {
    place = "router";
  }
  SUBCASE("the domains") {
    place = "domains";
  }
  SUBCASE("the topics") {
    place = "topics";
  }
  SUBCASE("the blocks") {
    place = "blocks";
  }
  SUBCASE("the store") {
    place = "store";
  }
  SUBCASE("the links") {
    place = "links";
  }

  const auto tuning = std::make_shared<node_tuning>();
  tuning->environment.observers = {&observer};
  tuning->environment.before_commit = [this] {
    luck.pass("store");
    return ok();
  };
  tuning->sessions = [this, tls = tls_sessions(key_of(1)).value()](link_role role, const link_config& config) {
    luck.pass("links");
    return tls(role, config);
  };
  part_options parts;
  REQUIRE(parts.blocks.storage.add({"shaky", 1, 0}, [this](const storage_context& context, const auto& parameters) {
    if (context.domain) luck.pass("blocks"); // not when a configuration is only checked
    return (*storage_registry::builtin().find({"blocks", 1, 0})->factory)(context, parameters);
  }));
  auto options = luck.options();
  options.tuning = tuning;
  options.listen = {"tls://127.0.0.1:0"};
  const auto a = nodes.host(1, options, parts);
  const auto b = nodes.start("tls://127.0.0.1:0"), c = nodes.start("tls://127.0.0.1:0");
  REQUIRE(adds(connect(*a->node, *b)));
  REQUIRE(adds(connect(*b, *a->node)));

  luck.arm(place);
  auto config = node_fixture::config_of(2, *a);
  config.stack.storage.id = {"shaky", 1, 0};
  (void)a->domains->enter({sign(config, key_of(2)), {}, "", ""}); // this and the next give each actor work
  (void)a->node->add(c->ticket());
  check_has_failed(*a->node, "the " + place + ": no luck in " + place);
  CHECK(a->node->send(note_to({}, b->id(), {"any", 1, 0}, {})).get().fault);
}

} // namespace throwing_parts_test
