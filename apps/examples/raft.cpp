// The servers of raft.hpp on five simulated nodes, under crashes and partitions. Usage: raft [SEEDS [FIRST]]
#include "raft.hpp"

#include <hanse/actors/engine_data.hpp>
#include <hanse/test/world.hpp>

#include <iostream>

namespace {

using hanse::test::world;

const std::vector<std::string> names{"n1", "n2", "n3", "n4", "n5"};
constexpr std::int64_t puts_per_seed = 20;
constexpr hanse::time_ms faults_ms = 6'000;

/// The events of all servers.
struct elections {
  std::map<std::string, std::set<std::string>> leaders;                       ///< by term
  std::map<std::pair<std::string, std::string>, std::set<std::string>> votes; ///< by voter and term
};

void start_servers(world& w, const std::shared_ptr<elections>& seen) {
  hanse::engine_options options;
  for (const auto& name : names) options.peers[name] = w.key("raft " + name).identity();
  for (const auto& name : names) {
    options.key = w.key("raft " + name);
    const auto note_event = [seen, name](hanse::log_level, std::string_view, const hanse::log_fields& list) {
      std::map<std::string, std::string> fields{list.begin(), list.end()};
      if (fields["name"] == "leader") seen->leaders[fields["term"]].insert(name);
      if (fields["name"] == "voted") seen->votes[{name, fields["term"]}].insert(fields["for"]);
    };
    const auto spawn = [&w, options](hanse::node& node) {
      w.expect(node.spawn_engine<raft::server>(options).has_value(), "a server starts");
    };
    w.start(name, spawn, {.log = hanse::log_level::info, .sink = note_event});
  }
}

hanse::remote<raft::server> server_at(world& w, const std::string& name) {
  return w[name].remote<raft::server>(w.key("raft " + name).identity());
}

void check_logs(world& w) {
  std::map<std::string, hanse::bytes> agreed;
  for (const auto& name : names) {
    const auto id = w.key("raft " + name).identity();
    const auto applied = hanse::stored_values(w[name], id, "applied", "", 1);
    w.expect(applied && !applied->empty(), "each server has applied entries");
    const auto log =
        hanse::stored_values(w[name], id, "log/", "", hanse::msgpack_reader{applied->front().value}.unsigned_integer());
    w.expect(log.has_value(), "a log can be read");
    for (const auto& [index, entry] : *log)
      w.expect(agreed.emplace(index, entry).first->second == entry, "all servers apply the same entries");
  }
}

void servers_agree(world& w) {
  const auto seen = std::make_shared<elections>();
  start_servers(w, seen);
  const auto any_name = [&] { return names[w.random().below(names.size())]; };
  std::map<std::int64_t, hanse::test::later_reply<std::int64_t>> puts;
  for (std::int64_t i = 1; i <= puts_per_seed; ++i)
    w.after(w.random().below(faults_ms), [&, i] {
      if (const auto name = any_name(); w.is_up(name)) puts[i] = w.call(server_at(w, name).put(std::to_string(i), i));
    });
  w.run_with({.partitions = 3, .crashes = 5, .length_min = 10, .length_max = 2'000}, faults_ms);

  const auto ask = [&](auto make_call) {
    for (int attempt = 0; attempt < 60; ++attempt) {
      const auto answer = w.call(make_call(server_at(w, any_name())));
      if (w.run_until([&] { return answer->has_value(); }, 1'000) && **answer) return ***answer;
      w.run_for(500);
    }
    throw hanse::test::failure{"the servers answer when the faults are over"};
  };
  const auto get = [&](const std::string& key) { return ask([&](const auto& server) { return server.get(key); }); };
  ask([](const auto& server) { return server.put("last", 7); });
  w.expect(get("last") == 7, "a get sees the last put");
  for (const auto& [i, answer] : puts)
    if (*answer && **answer) w.expect(get(std::to_string(i)) == i, "a confirmed put survives");
  w.run_for(6'000); // until every server has a link to the leader again
  check_logs(w);
  w.expect(!seen->leaders.empty() && !seen->votes.empty(), "servers report their elections");
  for (const auto& [term, leaders] : seen->leaders) w.expect(leaders.size() == 1, "a term has one leader");
  for (const auto& [voter, candidates] : seen->votes) w.expect(candidates.size() == 1, "a server votes once in a term");
}

} // namespace

int main(int argc, char** argv) {
  const std::uint64_t seeds = argc > 1 ? std::stoull(argv[1]) : 5, first = argc > 2 ? std::stoull(argv[2]) : 1;
  if (hanse::test::search(servers_agree, {.first = first, .seeds = seeds}) != 0) return 1;
  std::cout << "each term has one leader, all logs agree, and confirmed puts survive" << std::endl;
}
