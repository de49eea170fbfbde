// Real node processes that are killed or stand still under reliable traffic: what was acknowledged has been handled
// exactly once, and nothing is ever handled twice. The journal engine writes each number it handles, durably.
#include "hanse/node/engines/interfaces.hpp"

#include "hanse/actors/engine/body.hpp"

#include <caf/actor_system_config.hpp>

#define DOCTEST_CONFIG_IMPLEMENT
#include "kit/node_process.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <fstream>
#include <thread>

#include <csignal>
#include <sys/wait.h>
#include <unistd.h>

using namespace hanse;
using namespace std::chrono_literals;

namespace {

constexpr int kills = 8;
constexpr std::uint64_t under_way_max = 32;

std::map<std::uint64_t, int> read_journal(const std::filesystem::path& file) {
  std::map<std::uint64_t, int> counts;
  std::ifstream in{file};
  for (std::uint64_t number; in >> number;) ++counts[number];
  return counts;
}

struct under_way {
  std::uint64_t number;
  std::future<answer> result;
};

/// A sender in this process, and a node in another one whose engine writes down what it handles.
struct sender_and_victim : test::node_process {
  explicit sender_and_victim(node_tuning tuning = {}) {
    node_options options;
    options.name = "sender";
    system_random random;
    options.key = key_pair::generate(random); // its idempotency keys belong to this identity
    options.listen = {"tls://127.0.0.1:0"};
    options.log = log_level::quiet;
    options.tuning = std::make_shared<const node_tuning>(std::move(tuning));
    auto started = node::start(system, std::move(options));
    REQUIRE(started);
    sender = std::move(*started);
    const nlohmann::json parameters{{"file", (folder() / "journal.txt").string()}};
    configure({{"name", "victim"},
               {"peers", {sender->ticket()}},
               {"engines", {{{"name", "journal"}, {"type", "journal"}, {"parameters", parameters}}}}});
    start();
    REQUIRE(test::eventually([this] {
      if (const auto engines = sender->engines())
        for (const auto& e : *engines)
          if (e.name == "journal") journal = e.id;
      return static_cast<bool>(journal);
    }));
  }

  std::map<std::uint64_t, int> handled() const { return read_journal(folder() / "journal.txt"); }

  caf::actor_system_config cfg;
  caf::actor_system system{cfg};
  std::unique_ptr<node> sender;
  identity journal;
};

} // namespace

TEST_CASE("kill -9 of the receiver loses no acknowledged message and repeats none") {
  sender_and_victim f;
  std::set<std::uint64_t> acknowledged;
  std::map<std::string, int> failures;
  std::deque<under_way> sent;
  std::uint64_t next = 1;
  auto settle_first = [&] {
    auto a = sent.front().result.get();
    if (a.fault)
      ++failures[std::string{to_string(a.fault->code)}];
    else
      acknowledged.insert(sent.front().number);
    sent.pop_front();
  };
  for (int round = 0; round < kills; ++round) {
    auto goal = acknowledged.size() + 40; // some are handled between any two kills
    while (acknowledged.size() < goal) {
      post p;
      p.reliable = true;
      p.message.destination = f.journal;
      p.message.kind = message_kind::tell;
      p.message.protocol = {"journal", 1, 0};
      p.message.ttl_ms = 60'000;
      p.message.body = shared_bytes{*encode_body(engines::append_atom_v, next)};
      sent.push_back({next++, f.sender->send(std::move(p))});
      if (sent.size() >= under_way_max) settle_first();
    }
    f.end(SIGKILL);
    f.start();
  }
  while (!sent.empty()) settle_first();
  const auto status = f.end(SIGTERM);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);

  auto handled = f.handled();
  int lost = 0, twice = 0;
  for (auto number : acknowledged) lost += handled[number] == 0;
  for (auto& [number, count] : handled) twice += count > 1;
  CHECK(lost == 0);
  CHECK(twice == 0);
  MESSAGE("sent " << next - 1 << ", acknowledged " << acknowledged.size() << ", kills " << kills);
  for (const auto& failure : failures) {
    MESSAGE("not acknowledged, " << failure.first << ": " << failure.second);
    CHECK(failure.first == "in_doubt");
  }
}

TEST_CASE("a process that stood still makes nobody believe a wrong outcome, and repeated requests are handled once") {
  node_tuning tuning; // the sender gives its link up after a second, and the node's engines 3 s later
  tuning.link.ping_ms = 300;
  tuning.link.dead_ms = 1000;
  sender_and_victim f{std::move(tuning)};
  auto handle = [&f](std::uint64_t number, std::uint32_t ttl_ms) {
    return f.sender->remote<engines::journal_actor>(f.journal,
                                                    {.reliable = true, .ttl_ms = ttl_ms, .idempotency_key = number});
  };
  auto request = [&](std::uint64_t number, std::uint32_t ttl_ms) {
    auto outcome = std::make_shared<std::promise<caf::error>>();
    f.system.spawn([outcome, number, to = handle(number, ttl_ms)](caf::event_based_actor* self) {
      compat::request(self, to, caf::infinite, engines::append_atom_v, number)
          .then([outcome] { outcome->set_value({}); }, [outcome](const caf::error& why) { outcome->set_value(why); });
    });
    return outcome->get_future();
  };
  CHECK_FALSE(request(1, 30'000).get());
  auto is_down = std::make_shared<std::promise<void>>();
  const auto watched = handle(0, 30'000);
  compat::on_termination(watched, [is_down](const caf::error&) { is_down->set_value(); });
  kill(f.pid(), SIGSTOP);
  std::map<std::uint64_t, std::future<caf::error>> outcomes; // some expire while it stands still, others do not
  for (std::uint64_t number = 2; number <= 40; ++number)
    outcomes.emplace(number, request(number, number % 2 == 0 ? 3000 : 30'000));
  REQUIRE(is_down->get_future().wait_for(20s) == std::future_status::ready);
  kill(f.pid(), SIGCONT);
  int doubts = 0;
  for (auto& entry : outcomes) {
    const auto number = entry.first;
    auto why = entry.second.get();
    for (; why == errc::in_doubt; ++doubts) why = request(number, 30'000).get();
    CHECK_MESSAGE(!why, "request " << number << ": " << to_string(why));
  }
  f.end(SIGTERM);
  const auto handled = f.handled();
  CHECK(handled.size() == 40);
  for (const auto& entry : handled)
    CHECK_MESSAGE(entry.second == 1, "request " << entry.first << " was handled " << entry.second);
  CHECK(doubts > 0);
}

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  engines::init_global_meta_objects();
  doctest::Context context{argc, argv};
  return context.run();
}
