// k-of-n approval: a request to a group's identity is granted when two of its three members have approved it. A member
// that refuses, or is away, is replaced by another one. Three nodes in this process talk over TLS on loopback.
// The group decides whether something happens; a proof for others is a composite signature
// (crypto/signatures/signature.hpp).
#include <hanse/hanse.hpp>

#include <iostream>
#include <set>

struct approver {
  static constexpr auto protocol = "approver/1.0";

  /// Approves this expense of the caller, who is known by its signature.
  hanse::expected<hanse::unit> approve(const std::string& what) {
    if (hanse::caller().id == context.self())
      return hanse::error{hanse::errc::permission_denied, "members may not approve their own expenses"};
    expenses.insert(what);
    return hanse::ok();
  }
  bool approved(const std::string& what) const { return expenses.contains(what); }
  HANSE_METHODS(approve, approved)

  hanse::engine_context context;
  std::set<std::string> expenses = {};
};

const std::vector<std::string> names{"alice", "bob", "carol"};

int main() {
  hanse::system_config<> config;
  caf::actor_system system{config};

  hanse::system_random random;
  std::vector<hanse::key_pair> keys; // of the members' engines
  for (std::size_t i = 0; i < names.size(); ++i) keys.push_back(hanse::key_pair::generate(random));
  auto group = hanse::make_composite(
      2, {{keys[0].identity(), 1}, {keys[1].identity(), 1}, {keys[2].identity(), 1}}); // threshold, member and weight
  if (!group) return 1;
  const auto board = hanse::identity_of(*group);
  // The identity is the hash of the group's description, so every sender needs the description.
  std::vector<std::unique_ptr<hanse::node>> nodes;
  for (auto& name : names) {
    auto node =
        hanse::node::start(system, {.name = name, .listen = {"tls://127.0.0.1:0"}, .groups = {{board, *group}}});
    if (!node) return std::cerr << to_string(node.error()) << std::endl, 1;
    nodes.push_back(std::move(*node));
  }

  std::vector<hanse::remote<approver>> members;
  for (std::size_t i = 0; i < names.size(); ++i) {
    auto engine = nodes[i]->spawn_engine<approver>({.name = names[i], .key = keys[i]});
    if (!engine) return std::cerr << to_string(engine.error()) << std::endl, 1;
    members.push_back(engine->handle);
    for (std::size_t j = 0; j < i; ++j)
      if (!nodes[i]->add(nodes[j]->ticket()) || !nodes[j]->add(nodes[i]->ticket())) return 1;
  }
  // A message to a group goes only to members that the sender knows, so we wait until each node knows all of them.
  for (auto& node : nodes)
    for (auto& key : keys)
      if (const auto answer = node->remote<approver>(key.identity()).approved("").get(); !answer)
        std::cerr << to_string(answer.error()) << std::endl;

  auto ask = [&](std::size_t who, const std::string& what) {
    // A handle to a group is like one to an engine. Its members have 5 s to agree.
    const auto granted =
        nodes[who]->remote<approver>(board, {.ttl_ms = 5000}, keys[who].identity()).approve(what).get();
    if (!granted && granted.code() != hanse::errc::threshold_not_met)
      std::cerr << to_string(granted.error()) << std::endl;
    std::cout << what << (granted ? ": approved by" : ": not approved, only by");
    for (std::size_t i = 0; i < names.size(); ++i)
      if (const auto yes = members[i].approved(what).get(); yes && *yes) std::cout << ' ' << names[i];
    std::cout << std::endl;
  };
  ask(0, "a train to Lisbon"); // alice refuses her own request, so it needs the other two
  ask(1, "a better chair");
  ask(2, "a book on sailing");
  nodes[1]->stop();            // bob is away
  ask(0, "a plane to Lisbon"); // carol alone is not enough
}
