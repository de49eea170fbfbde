// Domains between real nodes in one process: joins over TLS, restarts, several domains, anycast from in- and outside.
#include "actors/two_nodes.hpp"

#include "hanse/actors/domains.hpp"

#include <caf/stateful_actor.hpp>

#include <filesystem>

namespace domains_test {

using namespace hanse;

namespace {

pre_shared_key psk(std::string_view text) {
  return {to_secret(text), {}};
}

psk_list keys(std::string_view text) {
  psk_list list;
  list.push_back(psk(text));
  return list;
}

struct domain_fixture : node_fixture {
  static domain_config config_of(std::uint64_t owner, const node_with_parts& introducer,
                                 auth_mechanism auth = auth_mechanism::psk) {
    auto c = node_fixture::config_of(owner, introducer);
    c.name = "lab" + std::to_string(owner);
    c.auth = auth;
    return c;
  }

  static domain_role role(node_with_parts& h, const identity& domain) {
    auto r = h.domains->report(domain);
    return r ? r->role : domain_role::outside;
  }

  static bool becomes_member(node_with_parts& h, const identity& domain, std::size_t members) {
    return h.domains->await_members(domain, members).has_value();
  }
};

struct change_log {
  std::mutex mutex;
  std::vector<identity> added;
  bool has(const identity& who) {
    std::lock_guard guard{mutex};
    return std::ranges::find(added, who) != added.end();
  }
};

struct listener_engine {
  listener_engine(domain_listener_actor::pointer, std::shared_ptr<change_log> log) : log(std::move(log)) {}
  domain_listener_actor::behavior_type make_behavior() {
    return {
        [this](const domain_change& c) {
          std::lock_guard guard{log->mutex};
          if (auto* added = std::get_if<member_added>(&c.what)) log->added.push_back(added->member);
        },
        [](const domain_role_changed&) {},
    };
  }
  std::shared_ptr<change_log> log;
};

} // namespace

TEST_CASE_FIXTURE(domain_fixture, "nodes join with a pre-shared key, and are still members after a restart") {
  test::temporary_directory dir;
  std::filesystem::create_directories(dir.path / "b");
  auto a = host(1, {.listen = {"tls://127.0.0.1:0"}});
  auto log = std::make_shared<change_log>();
  auto listener = system.spawn<domain_listener_actor::stateful_impl<listener_engine>>(log);
  a->domains->subscribe(caf::actor_cast<domain_listener_actor>(listener));
  const auto c = config_of(50, *a);
  const auto advert = sign(c, key_of(50));
  REQUIRE(a->domains->enter({advert, keys("correct-horse-battery"), "", ""}));
  REQUIRE(becomes_member(*a, c.domain, 1));
  identity b_id;
  {
    auto b = host(2, {.data_dir = dir.path / "b", .listen = {"tls://127.0.0.1:0"}});
    b_id = b->node->id();
    CHECK(b->domains->enter({advert, {}, "", ""}).code() == errc::bad_proof);
    REQUIRE(b->domains->enter({advert, keys("incorrect-horse-battery"), "", ""}));
    REQUIRE(eventually([&] { return role(*b, c.domain) == domain_role::outside; }));
    CHECK(b->domains->report(c.domain)->why == errc::bad_proof);
    CHECK(a->domains->members(c.domain)->size() == 1);
    REQUIRE(b->domains->enter({advert, keys("correct-horse-battery"), "", ""}));
    REQUIRE(becomes_member(*b, c.domain, 2));
    CHECK(log->has(b_id));
    REQUIRE(eventually([&] { return a->domains->report(c.domain)->state == b->domains->report(c.domain)->state; }));
  }
  auto b = host(2, {.data_dir = dir.path / "b", .listen = {"tls://127.0.0.1:0"}});
  REQUIRE(becomes_member(*b, c.domain, 2));
  REQUIRE(b->node->add(a->node->ticket()));
  REQUIRE(eventually([&] { return b->domains->report(c.domain)->may_write; }));
  REQUIRE(b->domains->put(c.domain, "colour", to_bytes("red")));
  REQUIRE(eventually([&] { return a->domains->report(c.domain)->state == b->domains->report(c.domain)->state; }));
  auto members = a->domains->members(c.domain);
  REQUIRE(members);
  for (auto& m : *members) CHECK(m.online);
  auto drawing = a->domains->drawing(c.domain, 100);
  REQUIRE(drawing);
  CHECK(drawing->creators.size() == 1); // a value is no block
  CHECK(drawing->blocks.size() == 2);
  REQUIRE(a->domains->expel(c.domain, b_id));
  REQUIRE(eventually([&] { return role(*b, c.domain) == domain_role::expelled; }));
}

TEST_CASE_FIXTURE(domain_fixture, "waiting for members reports how many there are, or why the node cannot join") {
  auto a = host(8), b = host(9);
  const auto c = config_of(54, *a);
  CHECK(a->domains->await_members(c.domain, 1, 0).code() == errc::not_found);
  REQUIRE(a->domains->enter({sign(c, key_of(54)), keys("correct-horse-battery"), "", ""}));
  REQUIRE(a->domains->await_members(c.domain, 1));
  const auto alone = a->domains->await_members(c.domain, 2, 20);
  CHECK(alone.code() == errc::timed_out);
  CHECK(alone.error().detail.find("sees 1 member") != std::string::npos);
  REQUIRE(b->domains->enter({sign(c, key_of(54)), keys("incorrect-horse-battery"), "", ""}));
  CHECK(b->domains->await_members(c.domain, 1).code() == errc::bad_proof);
  REQUIRE(b->domains->enter({sign(c, key_of(54)), keys("correct-horse-battery"), "", ""}));
  CHECK(a->domains->await_members(c.domain, 2));
  CHECK(b->domains->await_members(c.domain, 2));
}

TEST_CASE_FIXTURE(domain_fixture, "one node can be in several domains with different protocols") {
  auto a = host(3);
  auto b = host(4);
  auto first = config_of(51, *a, auth_mechanism::none);
  auto second = config_of(52, *a, auth_mechanism::psk);
  first.stack.dissemination = {{"plumtree", 1, 0}, {{"active", "4"}}};
  second.stack.membership.parameters = {{"idle_ms", "20000"}};
  REQUIRE(a->domains->enter({sign(first, key_of(51)), {}, "", ""}));
  REQUIRE(a->domains->enter({sign(second, key_of(52)), keys("correct-horse-battery"), "", ""}));
  REQUIRE(b->domains->enter({sign(first, key_of(51)), {}, "", ""}));
  REQUIRE(b->domains->enter({sign(second, key_of(52)), keys("correct-horse-battery"), "", ""}));
  CHECK(becomes_member(*b, first.domain, 2));
  CHECK(becomes_member(*b, second.domain, 2));
  REQUIRE(b->domains->leave(first.domain));
  CHECK(eventually([&] { return a->domains->members(first.domain)->size() == 1; }));
  CHECK(a->domains->members(second.domain)->size() == 2);
  CHECK(b->domains->report(second.domain)->stack != a->domains->report(first.domain)->stack);
}

TEST_CASE_FIXTURE(domain_fixture, "a node finds a domain by its identity, and reaches it through an introducer") {
  auto a = host(5);
  auto b = host(6);
  auto outsider = host(7);
  const auto c = config_of(53, *a, auth_mechanism::none);
  REQUIRE(a->domains->enter({sign(c, key_of(53)), {}, "", ""}));
  REQUIRE(b->domains->enter({sign(c, key_of(53)), {}, "", ""}));
  REQUIRE(becomes_member(*b, c.domain, 2));
  auto here = b->node->spawn_engine<calculator_actor, calculator_engine>({.name = "adder", .serves = {c.domain}});
  REQUIRE(here);
  auto sum =
      ask(a->node->remote<calculator_actor>(c.domain), calc::add_atom_v, 40, 2); // from inside, at another member
  REQUIRE_MESSAGE(sum, to_string(sum.error()));
  CHECK(*sum == 42);
  REQUIRE(outsider->node->add(a->node->ticket()));
  REQUIRE(eventually([&] { return outsider->domains->find(c.domain).has_value(); }));
  auto there = a->node->spawn_engine<calculator_actor, calculator_engine>({.name = "adder", .serves = {c.domain}});
  REQUIRE(there);
  auto outside = ask(outsider->node->remote<calculator_actor>(c.domain), calc::add_atom_v, 20, 3);
  REQUIRE_MESSAGE(outside, to_string(outside.error()));
  CHECK(*outside == 23);
}

} // namespace domains_test
