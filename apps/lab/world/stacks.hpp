// Starts a stack on the nodes of a simulated world:
//
//   const auto nodes = hanse::test::start_stack<mempool, raft::server, executor>(w, "stack.json", 4);
//   w.ask(nodes.engine<executor>(0, "executor").put("colour", 7));
#pragma once

#include "hanse/actors/plugin.hpp"
#include "hanse/actors/stack.hpp"
#include "hanse/lab/world/world.hpp"

namespace hanse::test {

/// The nodes "n1", "n2", …, each of which runs the engines of a stack.
struct running_stack {
  /// Returns a handle to an engine of the node `names[node]`, for calls from that node.
  template <class Interface>
  handle_t<Interface> engine(std::size_t node, const std::string& name) const {
    return (*w)[names.at(node)].template remote<Interface>(members.at(names.at(node)).at(name));
  }

  world* w = nullptr;
  std::vector<std::string> names = {};
  stack_members members = {};
};

/// `add_types` adds the types that the stack names. `changes` is for stack::with. A mistake fails the test.
running_stack start_stack(world& w, const std::filesystem::path& file, std::size_t nodes, std::string_view changes,
                          expected<unit> (*add_types)(engine_registry&));

/// The same for these classes, whose types are named as by HANSE_ENGINES.
template <class... Classes>
running_stack start_stack(world& w, const std::filesystem::path& file, std::size_t nodes,
                          std::string_view changes = "{}") {
  return start_stack(w, file, nodes, changes, add_engines<Classes...>);
}

} // namespace hanse::test
