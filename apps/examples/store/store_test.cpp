// The replicated store on four simulated nodes. Run it in this directory.
#include "../raft.hpp"
#include "store.hpp"

#include <hanse/test/stacks.hpp>

// [test]
void the_store_works_without_one_node(hanse::test::world& w) {
  const auto nodes = hanse::test::start_stack<store::mempool, raft::server, store::executor>(w, "stack.json", 4);
  w.crash("n4");
  w.expect(w.ask(nodes.engine<store::executor>(0, "executor").put("colour", 7)).has_value(), "a put is confirmed");
  w.restart("n4");
  const auto colour = w.ask(nodes.engine<store::executor>(3, "executor").get("colour"));
  w.expect(colour && *colour == 7, "a node that was down reads the value");
}

int main() {
  return hanse::test::search(the_store_works_without_one_node, {.seeds = 3});
}
// [test]
