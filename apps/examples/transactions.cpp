// The transactions of transactions.hpp on three simulated nodes that crash, and whose operator ends waits.
// Usage: transactions [SEEDS [FIRST]]
#include "transactions.hpp"

#include <hanse/actors/object_data.hpp>
#include <hanse/test/world.hpp>

#include <iostream>

namespace {

using hanse::test::world;
using namespace transactions;

struct attempt {
  texts rows; ///< ascending
  hanse::test::later_reply<texts> found;
};

/// Runs the transactions one at a time, in any order in which each finds what it has reported.
bool is_serializable(std::map<std::string, attempt> left) {
  std::map<std::string, std::string> values;
  const auto may_run = [&values](const auto& entry) {
    const auto& [rows, found] = entry.second;
    return std::ranges::equal(rows, ***found, [&](auto& row, auto& value) { return values[row] == value; });
  };
  while (!left.empty()) {
    const auto next = std::ranges::find_if(left, may_run);
    if (next == left.end()) return false;
    for (const auto& row : next->second.rows) values[row] = next->first;
    left.erase(next);
  }
  return true;
}

void end_any_wait(world& w) {
  const auto executor = w.key("executor").identity();
  const auto waiting = hanse::waiting_conversations(w["front"], executor);
  if (waiting && !waiting->empty() && w.number_fault("end of a wait")) // it may end by itself meanwhile
    static_cast<void>(
        hanse::end_conversation(w["front"], executor, waiting->at(w.random().below(waiting->size())).number));
}

void transactions_are_serializable(world& w) {
  std::map<std::string, hanse::identity> shards;
  for (const std::string name : {"north", "south"}) {
    shards[name] = w.key(name + " shard").identity();
    w.start(name, [&w, name](hanse::node& n) {
      w.expect(n.spawn_engine<shard>({.key = w.key(name + " shard")}).has_value(), "a shard starts");
    });
  }
  w.start("front", [&w, shards](hanse::node& n) {
    const auto started = n.spawn_engine<executor>({.key = w.key("executor"), .peers = shards});
    w.expect(started.has_value(), "the executor starts");
  });
  w.start("client");
  std::map<std::string, attempt> attempts;
  for (int i = 0; i < 20; ++i) {
    auto& [rows, found] = attempts["t" + std::to_string(i)];
    for (const auto* row : {"a", "b", "c", "d", "e"})
      if (w.random().below(2) == 0) rows.emplace_back(row);
    w.work_for("client");
    const auto to = w["client"].remote<executor>(w.key("executor").identity(), {.reliable = true});
    found = w.call(to.run("t" + std::to_string(i), rows));
    w.run_for(w.random().below(200));
    if (w.random().below(4) == 0) end_any_wait(w);
    const std::string node = std::array{"front", "north", "south"}[w.random().below(3)];
    if (w.random().below(3) != 0 || !w.number_fault("crash of " + node)) continue;
    w.crash(node);
    w.run_for(w.random().below(1000));
    w.restart(node);
  }
  for (const auto& [name, a] : attempts) {
    w.run_until([&found = a.found] { return found->has_value(); }, 600'000);
    w.expect(*a.found && (**a.found || (*a.found)->code() == hanse::errc::cancelled),
             "each transaction has a result, or is cancelled");
  }
  std::erase_if(attempts, [](const auto& entry) { return !**entry.second.found; });
  auto& [rows, found] = attempts["last"] = {{"a", "b", "c", "d", "e"}, {}};
  w.work_for("client");
  const auto to = w["client"].remote<executor>(w.key("executor").identity(), {.reliable = true});
  found = w.call(to.run("last", rows));
  w.expect(w.run_until([&answer = found] { return answer->has_value(); }) && **found, "no row stays locked");
  w.expect(is_serializable(attempts), "the transactions are serializable");
}

} // namespace

int main(int argc, char** argv) {
  const std::uint64_t seeds = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 10;
  const std::uint64_t first = argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 1;
  return hanse::test::search(transactions_are_serializable, {.first = first, .seeds = seeds});
}
