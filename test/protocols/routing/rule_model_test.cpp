// Draws engines, and what operators and engines do. After each step, it compares the gate's decision about every call
// and event with a model.
#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/routing/peer_book.hpp"

#include <doctest/doctest.h>

#include <random>

namespace rule_model_test {

using namespace hanse;
using namespace hanse::internal;

namespace {

identity numbered(int n) {
  return identity::trusted(identity_kind::individual, std::array<std::byte, 32>{static_cast<std::byte>(n)});
}

constexpr int host = 1, own_peer = 2, supervisor = 3, nodes = 7; // the others are ordinary
constexpr int lab = 20, suppliers = 21, engine = 30;
constexpr std::array<std::string_view, 3> handlers{"read", "confirm", "pay"};

/// What the manual promises.
struct model {
  enum class rule { none, members, listed, added } callers = rule::none, of_pay = rule::none;
  bool serves = false;
  int listed = 0;
  std::set<int> added, forgotten;
  std::set<std::pair<int, int>> members; ///< domain and node
  std::map<int, std::string_view> grants;

  bool has(rule r, int node) const {
    return node == host || (r == rule::members && members.contains({lab, node})) ||
           (r == rule::listed && node == listed) || (r == rule::added && added.contains(node));
  }

  bool allows(int node, std::string_view handler, bool is_event) const {
    const bool has_own_rule = handler == "pay" && of_pay != rule::none;
    if (has_own_rule && !has(of_pay, node)) return false;
    if (node == own_peer || node == supervisor) return true;
    if (callers != rule::none) return has(callers, node);
    const bool is_granted = grants.contains(node) && grants.at(node) == handler && !forgotten.contains(node);
    return is_event || has_own_rule || is_granted || has(serves ? rule::members : rule::added, node);
  }
};

caller_set set_of(model::rule r, const model& m) {
  if (r == model::rule::members) return caller_set::members_of(numbered(lab));
  return r == model::rule::listed ? caller_set::only({numbered(m.listed)}) : caller_set{.has_added_peers = true};
}

gate gate_for(const model& m, const std::shared_ptr<peer_book>& book) {
  access_rules rules;
  if (m.callers != model::rule::none) rules.callers = set_of(m.callers, m);
  if (m.of_pay != model::rule::none) rules.handler_callers["pay"] = set_of(m.of_pay, m);
  const auto level_of = [&m](const identity& domain, const identity& node) -> std::uint8_t {
    const auto is_it = [&](const auto& entry) {
      return numbered(entry.first) == domain && numbered(entry.second) == node;
    };
    return std::ranges::any_of(m.members, is_it) ? 10 : 255;
  };
  const auto serves = m.serves ? std::vector{numbered(lab)} : std::vector<identity>{};
  const rule_setting setting{numbered(engine), default_rule({}, serves), book};
  return {.host = numbered(host),
          .access = engine_access::make(rules, numbered(host), {}, level_of, {}, setting).value(),
          .supervisors = {numbered(supervisor)},
          .is_in_program = true};
}

void take_step(model& m, peer_book& book, const std::function<int(int)>& below) {
  const int node = 1 + below(nodes), domain = below(2) == 0 ? lab : suppliers, step = below(5);
  if (step == 0) m.members.emplace(domain, node);
  if (step == 1) m.members.erase({domain, node});
  if (step == 2 || step == 3) {
    const bool adds = step == 2;
    (adds ? m.added : m.forgotten).insert(node);
    (adds ? m.forgotten : m.added).erase(node);
    book.set_added(numbered(node), adds);
    book.set_forgotten(numbered(node), !adds);
  }
  if (step == 4) {
    const auto handler = m.grants[node] = handlers.at(static_cast<std::size_t>(below(3)));
    REQUIRE(book.grant(numbered(engine), numbered(node), {std::string{handler}}));
  }
}

bytes call_of(std::string_view handler) {
  msgpack_writer out;
  out.array(1);
  out.text(handler);
  return std::move(out).take();
}

/// Returns the first decision that differs from the model, or nothing.
std::string first_difference(const model& m, const gate& g) {
  for (int node = 1; node <= nodes; ++node)
    for (const auto handler : handlers) {
      const party who{numbered(node), numbered(node)};
      const auto arguments = call_of(handler);
      const auto undecoded = g.decide({.signer = who}); // as a gateway asks, and as for a description
      const bool is_allowed = m.allows(node, handler, false);
      const auto what = std::string{handler} + " by the node " + std::to_string(node);
      if (static_cast<bool>(g.decide({.signer = who, .arguments = arguments})) != is_allowed)
        return "a call of " + what;
      if ((undecoded && undecoded.opens(handler)) != is_allowed) return "the open handlers, for " + what;
      if (static_cast<bool>(g.decide_event(who.id, {}, arguments)) != m.allows(node, handler, true))
        return "an event for " + what;
    }
  return {};
}

} // namespace

TEST_CASE("gate: each decision about a call or an event is that of the model") {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random{seed};
    const auto below = [&random](int end) { return static_cast<int>(random() % static_cast<unsigned>(end)); };
    const auto any_rule = [&] { return static_cast<model::rule>(below(2) * (1 + below(3))); };
    model m{any_rule(), any_rule(), below(2) == 0, 1 + below(nodes), {}, {}, {}, {}};
    const auto book = std::make_shared<peer_book>([](const identity& node) { return node == numbered(own_peer); });
    const auto g = gate_for(m, book);
    for (int step = 0; step < 25; ++step) {
      CAPTURE(seed);
      CAPTURE(step);
      take_step(m, *book, below);
      REQUIRE(first_difference(m, g) == "");
    }
  }
}

TEST_CASE("gate: a rule that lists an engine admits the events of that engine's node, and none of its calls") {
  const auto book = std::make_shared<peer_book>();
  const auto planner = numbered(40), its_node = numbered(5);
  const gate g{numbered(host),
               engine_access::make({caller_set::only({planner})}, numbered(host), {}, {}, {}, {.peers = book}).value()};
  book->update_hosts([&](const identity&) { return its_node; });
  CHECK(g.decide_event(its_node, {}));
  CHECK_FALSE(g.decide_event(numbered(6), {}));
  CHECK_FALSE(g.decide({.signer = {its_node, its_node}}));
}

TEST_CASE("gate: a grant does not reach the handler without a name of a program") {
  const auto book = std::make_shared<peer_book>();
  const model m;
  const auto g = gate_for(m, book);
  const party who{numbered(5), numbered(5)};
  REQUIRE(book->grant(numbered(engine), who.id, {"confirm"}));
  const std::array number{std::byte{0x91}, std::byte{0x07}};
  CHECK(g.decide({.signer = who, .arguments = call_of("confirm")}));
  CHECK_FALSE(g.decide({.signer = who, .arguments = number}));
}

} // namespace rule_model_test
