// k-of-n approval: a request to a group's identity is granted when two of its three members have approved it. A member
// that refuses, or is away, is replaced by another one. Three nodes in this process talk over TLS on loopback.
// The group decides whether something happens; a proof for others is a composite signature
// (crypto/signatures/signature.hpp).
#include <hanse/hanse.hpp>

#include <iostream>
#include <set>

// clang-format off
CAF_BEGIN_TYPE_ID_BLOCK(approval, caf::first_custom_type_id)
  CAF_ADD_ATOM(approval, board, approve_atom)
  CAF_ADD_ATOM(approval, board, approved_atom)
CAF_END_TYPE_ID_BLOCK(approval)

using approver_actor = caf::typed_actor<
    caf::result<void>(board::approve_atom, std::string),   // approve this expense of the caller
    caf::result<bool>(board::approved_atom, std::string)>; // did you approve that?
HANSE_PROTOCOL(approver_actor, "approver/1.0")

struct approver_engine {
  approver_engine(approver_actor::pointer self, hanse::engine_context context) : self(self), context(context) {}
  approver_actor::behavior_type make_behavior() {
    return {
        [this](board::approve_atom, const std::string& what) -> caf::result<void> {
          if (hanse::caller(self).id == context.self()) // known by its signature
            return caf::make_error(caf::sec::invalid_argument, "members may not approve their own expenses");
          approved.insert(what);
          return caf::unit;
        },
        [this](board::approved_atom, const std::string& what) { return approved.contains(what); },
    };
  }
  approver_actor::pointer self;
  hanse::engine_context context;
  std::set<std::string> approved;
};
// clang-format on

const std::vector<std::string> names{"alice", "bob", "carol"};

int main() {
  hanse::system_config<caf::id_block::approval> config;
  caf::actor_system system{config};
  caf::scoped_actor self{system};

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

  std::vector<approver_actor> members;
  for (std::size_t i = 0; i < names.size(); ++i) {
    auto engine = nodes[i]->spawn_engine<approver_actor, approver_engine>({.name = names[i], .key = keys[i]});
    if (!engine) return std::cerr << to_string(engine.error()) << std::endl, 1;
    members.push_back(engine->handle);
    for (std::size_t j = 0; j < i; ++j)
      if (!nodes[i]->add(nodes[j]->ticket()) || !nodes[j]->add(nodes[i]->ticket())) return 1;
  }
  // A message to a group goes only to members that the sender knows, so we wait until each node knows all of them.
  for (auto& node : nodes)
    for (auto& key : keys)
      self->request(node->remote<approver_actor>(key.identity()), std::chrono::seconds{20}, board::approved_atom_v, "")
          .receive([](bool) {}, [](const caf::error& why) { std::cerr << to_string(why) << std::endl; });

  auto ask = [&](std::size_t who, const std::string& what) {
    // A handle to a group is like one to an engine. Its members have 5 s to agree.
    auto approver = nodes[who]->remote<approver_actor>(board, {.ttl_ms = 5000}, keys[who].identity());
    self->request(approver, std::chrono::seconds{20}, board::approve_atom_v, what)
        .receive([&] { std::cout << what << ": approved by"; },
                 [&](const caf::error& why) {
                   if (why != hanse::errc::threshold_not_met) std::cerr << to_string(why) << std::endl;
                   std::cout << what << ": not approved, only by";
                 });
    for (std::size_t i = 0; i < names.size(); ++i)
      self->request(members[i], std::chrono::seconds{10}, board::approved_atom_v, what)
          .receive([&](bool yes) { std::cout << (yes ? " " + names[i] : ""); }, [](const caf::error&) {});
    std::cout << std::endl;
  };
  ask(0, "a train to Lisbon"); // alice refuses her own request, so it needs the other two
  ask(1, "a better chair");
  ask(2, "a book on sailing");
  nodes[1]->stop();            // bob is away
  ask(0, "a plane to Lisbon"); // carol alone is not enough
}
