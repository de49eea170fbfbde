// Transports of a program in the simulator: those that need no machine run, and the others are stood in for. Routers
// choose by what they declare.
#include "actors/calculator.hpp"
#include "kit/seeds.hpp"

#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace simulated_transports_test {

using namespace hanse;
using hanse::test::world;

namespace {

struct tunnel final : stream_transport {
  transport_traits traits() const override { return {.scheme = "tunnel", .form = address_form::host_port}; }
  expected<transport_listener> listen(const transport_address&) override { return errc::internal; }
  expected<socket_fd> dial(const transport_address&, const dial_options&) override { return errc::internal; }
};

constexpr std::uint32_t pigeon_delay_ms = 20'000;

struct pigeon final : message_transport {
  transport_traits traits() const override {
    return {.scheme = "pigeon", .form = address_form::name, .delay_ms = pigeon_delay_ms, .payload_max = 65'536};
  }
  expected<transport_listener> listen(const transport_address&) override { return errc::internal; }
  expected<std::optional<bytes>> receive(const socket_fd&) override { return errc::internal; }
  expected<unit> send(const transport_address&, byte_view, bool) override { return errc::internal; }
};

/// Leaves each sealed parcel at a post office, which passes it on to the other of two nodes.
struct post_office final : message_transport {
  explicit post_office(world& w)
      : office(w.key("node office").identity()), near(w.key("node near").identity()),
        far(w.key("node far").identity()) {}

  transport_traits traits() const override {
    return {.scheme = "office", .form = address_form::name, .protocol = "test.office", .needs_machine = false};
  }
  expected<transport_listener> listen(const transport_address& at) override { return transport_listener{at, {}}; }

  void carry(parcel p) override {
    auto sealed = host().seal(p).value();
    host().ask(office, std::move(sealed), 5000, [this, p = std::move(p)](const error& why) {
      if (why != errc::none) host().give_back(p, why);
    });
  }

  expected<unit> on_node_message(const inbound& in) override {
    if (is_closed) return error{errc::permission_denied, "the office is closed"};
    if (in.peer == office)
      host().deliver_sealed(in.message.body.view());
    else
      host().tell(in.peer == near ? far : near, to_bytes(in.message.body.view()));
    host().respond(in.message);
    return ok();
  }

  identity office, near, far;
  bool is_closed = false;
};

/// Declares what the test gives it.
struct declared final : message_transport {
  explicit declared(const transport_traits& t) : offered(t) {}
  transport_traits traits() const override { return offered; }
  expected<transport_listener> listen(const transport_address& at) override { return transport_listener{at, {}}; }
  transport_traits offered;
};

template <class Transport>
node_options reached_by(const std::string& address) {
  node_options options;
  options.listen = {address};
  options.transports = {std::make_shared<Transport>()};
  return options;
}

world::set_up calculator(world& w) {
  return [&w](node& n) { REQUIRE(n.spawn_engine<calculator_actor, calculator_engine>({.key = w.key("sum")})); };
}

caf::expected<std::int32_t> add_from(world& w, const std::string& node, const remote_options& options = {}) {
  const auto sum = w[node].remote<calculator_actor>(w.key("sum").identity(), options);
  return w.ask<std::int32_t>(sum, calc::add_atom_v, 1, 2);
}

} // namespace

TEST_CASE("a simulated node with a transport of streams is dialled only by nodes that have it") {
  world w{test::seed()};
  auto far = reached_by<tunnel>("tunnel://127.0.0.1:0");
  far.schemes = {"tunnel"}; // so it cannot dial the plain node either
  w.start("far", calculator(w), far);
  w.start("near", {}, reached_by<tunnel>("tunnel://127.0.0.1:0"));
  w.start("plain");
  w.run_for(5000);
  CHECK(add_from(w, "near") == 3);
  CHECK_FALSE(add_from(w, "plain"));
  CHECK(w["plain"].why(w["far"].id())->outcome.detail == "unknown transport tunnel");

  w.crash("far");
  w.restart("far");
  w.run_for(5000);
  CHECK(add_from(w, "near") == 3);
}

TEST_CASE("a simulated transport of messages has its declared properties, and suffers from partitions") {
  world w{test::seed()};
  w.start("far", calculator(w), reached_by<pigeon>("pigeon://far"));
  w.start("near", {}, reached_by<pigeon>("pigeon://near"));
  const remote_options patient{.ttl_ms = 4 * pigeon_delay_ms, .transport = {.security = security_kind::any}};
  const auto why = [&](const transport_preferences& wanted, std::uint32_t ttl_ms) {
    return w["near"].why(w["far"].id(), {}, wanted, ttl_ms).value();
  };
  CHECK(why(patient.transport, patient.ttl_ms).candidates.at(0).by == "pigeon");
  CHECK(why({}, patient.ttl_ms).outcome == errc::constraint);
  CHECK(why(patient.transport, pigeon_delay_ms - 1).outcome == errc::constraint);

  // The answer of the node brings the advert of its engine.
  (void)w.ask<std::int32_t>(w["near"].remote<calculator_actor>(w["far"].id(), patient), calc::add_atom_v, 1, 2);
  const auto began_ms = w.now_ms();
  CHECK(add_from(w, "near", patient) == 3);
  CHECK(w.now_ms() - began_ms > 1000);
  CHECK_FALSE(add_from(w, "near"));

  w.cut_off("far");
  CHECK_FALSE(add_from(w, "near", patient));
  w.heal();
  CHECK(add_from(w, "near", patient) == 3);
}

TEST_CASE("the simulator runs the code of a transport that needs no machine") {
  world w{test::seed()};
  const auto office = std::make_shared<post_office>(w);
  const auto customer = [&w](const std::string& name) {
    return node_options{.listen = {"office://" + name}, .transports = {std::make_shared<post_office>(w)}};
  };
  w.start("office", {}, {.transports = {office}});
  w.start("far", calculator(w), customer("far"));
  w.start("near", {}, customer("near"));
  w.run_for(5000);
  const remote_options sealed{.transport = {.security = security_kind::any}};
  CHECK(add_from(w, "near", sealed) == 3);
  CHECK(w["far"].services().counters.bundles_received.value > 0);

  office->is_closed = true;
  const auto refused = add_from(w, "near", sealed);
  REQUIRE_FALSE(refused);
  CHECK(to_hanse(refused.error()).detail == "the office is closed");
  CHECK(w["office"].services().counters.drops().contains("permission_denied"));
}

TEST_CASE("a node refuses a transport whose declaration the router could not follow") {
  world w{test::seed()};
  const auto start_with = [&w](transport_traits traits) {
    traits.form = address_form::name;
    node_options options{.transports = {std::make_shared<declared>(traits)}};
    w.power_on("a", options);
    const auto started = node::start(w.actors(), std::move(options));
    return started ? "" : started.error().detail;
  };
  const auto says = [](const std::string& text, const char* part) { return text.find(part) != std::string::npos; };
  CHECK(says(start_with({.scheme = "spool"}), "another transport has this scheme"));
  CHECK(says(start_with({.scheme = "ship", .reach = transport_reach::courier}), "must name the protocol"));
  CHECK(says(start_with({.scheme = "ship", .protocol = "ship/1"}), "without a version"));
}

} // namespace simulated_transports_test
