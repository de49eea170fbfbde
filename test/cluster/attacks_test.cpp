// Strangers and members attack a node in every way at once (hostile_peer.cpp), while an honest node calls an engine
// there, publishes events and stores content. A second pair of nodes does the same undisturbed on the same machine. The
// test compares the two, so it does not matter how busy the machine is.
#include "cluster/hostile_keys.hpp"
#include "hanse/node/engines/interfaces.hpp"
#include "kit/raw_peer.hpp"

#include "hanse/actors/engine/body.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/domains/content/directory_manifest.hpp"

#include <caf/actor_system_config.hpp>

#define DOCTEST_CONFIG_IMPLEMENT
#include "kit/node_process.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <csignal>
#include <fcntl.h>
#include <fstream>
#include <netdb.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <thread>

using namespace hanse;
using namespace std::chrono_literals;
using steady = std::chrono::steady_clock;

namespace {

using nlohmann::json;
using test::eventually;
using test::text_of;

constexpr int calls_per_second = 100;
constexpr int events_per_second = 10;
constexpr std::size_t block_quota_bytes = 32 << 20; ///< each of the three other members may use a quarter

struct idle_engine {
  explicit idle_engine(engines::echo_actor::pointer) {}
  engines::echo_actor::behavior_type make_behavior() {
    return {[](const std::string& text) { return text; }};
  }
};

/// Returns a name of 127.0.0.1. If this machine has one that does not give itself away, it is preferred.
std::string loopback_name() {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  const auto* host = ::gethostbyname(name.data());
  const bool fits =
      host && host->h_addr_list[0][0] == 127 && parse_transport_address("tls://" + std::string{name.data()} + ":1");
  return fits ? name.data() : "localhost";
}

/// A node process with an engine, and a node of this process that calls it. They share a domain and a topic. The
/// process dials private addresses that others advertise, and the node here does not.
struct node_pair : test::node_process {
  caf::actor_system_config cfg;
  caf::actor_system system{cfg.set("caf.scheduler.policy", "sharing")}; // as in the program
  std::unique_ptr<node> honest =
      start_member({.name = "honest", .listen = {"tls://127.0.0.1:0"}, .allow_private = false});
  node_parts member = *honest->parts();
  identity caller = honest->spawn_engine<engines::echo_actor, idle_engine>({})->id;
  identity echo, domain, topic;
  std::string ticket; ///< of the node
  std::uint16_t port = 0;
  signed_domain_advert domain_advert;
  json subscription; ///< of the process
  system_random random;

  node_pair() {
    configure({{"name", "victim"},
               {"peers", {honest->ticket()}},
               {"blocks", {{"quota_bytes", block_quota_bytes}}},
               {"engines", {{{"name", "echo"}, {"type", "echo"}}}}});
    start();
    REQUIRE(eventually([&] { return is_ready(); }));
    ticket = ask("status").at("ticket");
    port = parse_transport_address(parse_ticket(ticket)->value.addresses.at(0).address)->port;
    echo = *identity::parse(ask("engines").at("engines").at(0).at("identity").get<std::string>());
    REQUIRE(honest->add(ticket));

    const auto owner = key_pair::generate(random), topic_key = key_pair::generate(random);
    domain_config c;
    c.auth = auth_mechanism::none;
    c.domain = domain = owner.identity();
    c.version = 1;
    c.name = "lab";
    c.introducers = {make_introducer(*parse_ticket(honest->ticket()))};
    domain_advert = sign(c, owner);
    REQUIRE(member.domains->enter({domain_advert}));
    REQUIRE(member.domains->await_members(domain, 1));
    ask("domain_enter", {{"advert", to_ticket(domain_advert)}});
    REQUIRE(member.blocks->await_members(domain, 2));
    topic = topic_key.identity();
    REQUIRE(member.topics->add(sign(topic_advert{topic, 1, domain, "news", {}, {}}, topic_key)));
    REQUIRE(member.topics->open({topic}));
    REQUIRE(eventually([&] { return !ask("topic_list").at("topics").empty(); }));
    subscribe();
    REQUIRE(member.topics->await_joined(topic));
  }
  ~node_pair() { end(SIGKILL); }

  std::unique_ptr<node> start_member(node_options options) {
    options.log = log_level::quiet;
    options.parts = std::make_shared<part_options>();
    return *node::start(system, std::move(options));
  }

  json topic_state() const { return ask("topic_show", {{"topic", to_string(topic)}}); }

  /// Lets the process join the topic as a newcomer.
  void subscribe() {
    if (!subscription.is_null()) ask("topic_unsubscribe", {{"subscription", subscription}});
    subscription = ask("topic_subscribe", {{"topic", to_string(topic)}}).at("subscription");
    REQUIRE(eventually([&] { return topic_state().at("joined") == true; }));
  }

  /// Makes the node with that key a member, and stops it, so that hostile_peer can take its place.
  void admit(test::hostile who, std::size_t members) {
    const auto other = start_member({.key = test::hostile_key(who), .allow_private = true});
    REQUIRE(other->add(ticket));
    REQUIRE(other->parts()->domains->enter({domain_advert}));
    REQUIRE(other->parts()->domains->await_members(domain, members));
    REQUIRE(eventually([&] { return ask("block_stat").at("domains").at(0).at("members") == members; }));
  }

  /// Stores six small manifests that stand for 1.1 million files and directories, and returns their share link.
  std::string nested_manifests() {
    auto content = member.blocks->put({domain, false, 0, 1}, byte_view{})->content;
    for (int depth = 0; depth < 6; ++depth) {
      directory_manifest m;
      for (int i = 0; i < 10; ++i)
        m.entries.push_back(
            {std::to_string(i), depth == 0 ? manifest_kind::file : manifest_kind::directory, 0700, 0, content});
      content = member.blocks->put({domain, false, 0, 1}, *encode(m))->content;
    }
    return to_urn(content);
  }

  /// Whether the process can fetch new content from the node here.
  bool shares_content() {
    bytes content(100'000);
    random.fill(content);
    const auto urn = to_urn(member.blocks->put({domain, false, 0, 0}, content)->content);
    const app::unique_fd file{::memfd_create("content", MFD_CLOEXEC)};
    ask("content_get", {{"content", urn}}, file.get());
    return text_of("/proc/self/fd/" + std::to_string(file.get())) == as_text(content);
  }

  /// Publishes at a steady pace, and returns the share of the events that the process has delivered.
  double publish(std::chrono::seconds length) {
    const auto begin = steady::now();
    const auto count = events_per_second * length.count();
    for (int i = 0; i < count; ++i) {
      std::this_thread::sleep_until(begin + i * 1000ms / events_per_second);
      CHECK(member.topics->publish(topic, shared_bytes{*encode_body(std::string{"news"})}));
    }
    int delivered = 0;
    while (delivered < count) {
      const auto events =
          ask("topic_events", {{"subscription", subscription}, {"count", 256}, {"wait_ms", 5000}}).at("events");
      if (events.empty()) break;
      for (const auto& e : events)
        if (e.at("publisher") == to_string(honest->id())) ++delivered;
    }
    return delivered / static_cast<double>(count);
  }

  /// A call of the engine here, whose answer comes reliably; or of another node.
  std::future<answer> call(node& from) const {
    post p;
    p.reliable = &from == honest.get();
    if (p.reliable) p.message.source = caller;
    p.message.destination = echo;
    p.message.kind = message_kind::ask;
    p.message.protocol = {"echo", 1, 0};
    p.message.ttl_ms = 10'000;
    p.message.body = shared_bytes{*encode_body(std::string{"hello"})};
    return from.send(std::move(p));
  }

  struct figures {
    double answered = 0; ///< of the calls
    double p99_ms = 0;   ///< from when a call was due
    double median_ms = 0;
    double delivered = 0; ///< of the events
    std::map<std::string, int> failures = {};
  };

  /// Calls and publishes at a steady pace for so long.
  figures measure(std::chrono::seconds length) {
    auto events = std::async(std::launch::async, [&] { return publish(length); });
    const auto begin = steady::now();
    const auto count = static_cast<std::size_t>(calls_per_second * length.count());
    std::vector<std::future<answer>> calls(count);
    std::atomic<std::size_t> made{0};
    std::vector<double> latencies;
    std::map<std::string, int> failures;
    const auto due = [&](std::size_t i) { return begin + i * 1'000'000us / calls_per_second; };
    std::thread caller{[&] {
      for (std::size_t i = 0; i < count; made = ++i, made.notify_one()) {
        std::this_thread::sleep_until(due(i));
        calls[i] = call(*honest);
      }
    }};
    for (std::size_t i = 0; i < count; ++i) {
      made.wait(i);
      if (const auto a = calls[i].get(); a.fault)
        ++failures[std::string{to_string(a.fault->code)} + ": " + a.fault->detail];
      else
        latencies.push_back(std::chrono::duration<double, std::milli>(steady::now() - due(i)).count());
    }
    caller.join();
    REQUIRE(!latencies.empty());
    std::ranges::sort(latencies);
    const auto rank = static_cast<std::size_t>(std::ceil(0.99 * static_cast<double>(latencies.size())));
    return {static_cast<double>(latencies.size()) / static_cast<double>(count), latencies[rank - 1],
            latencies[latencies.size() / 2], events.get(), std::move(failures)};
  }

  /// How long a new node takes until its first call is answered.
  double connect_ms() {
    const auto begin = steady::now();
    const auto fresh = *node::start(system, {.listen = {"tls://127.0.0.1:0"}, .log = log_level::quiet});
    (void)fresh->add(ticket);
    while (call(*fresh).get().fault && steady::now() < begin + 10s) std::this_thread::sleep_for(5ms);
    return std::chrono::duration<double, std::milli>(steady::now() - begin).count();
  }

  /// Why the node here cannot reach another one, once it has been told to.
  error trouble_with(const identity& other) const {
    compat::anon_send(honest->core()->router, keep_link_atom_v, other, std::string{});
    const auto peers = *honest->peers();
    const auto found = std::ranges::find(peers, other, &peer_info::id);
    return found == peers.end() ? error{} : found->trouble;
  }

  double memory_mib() const {
    std::ifstream in{"/proc/" + std::to_string(pid()) + "/statm"};
    double size = 0, resident = 0;
    in >> size >> resident;
    return resident * static_cast<double>(sysconf(_SC_PAGESIZE)) / (1 << 20);
  }
};

/// A port that nobody has a reason to connect to.
struct bystander {
  int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  std::uint16_t port = 0;

  bystander() {
    sockaddr_in a{};
    a.sin_family = AF_INET;
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof a;
    REQUIRE(::bind(fd, reinterpret_cast<sockaddr*>(&a), sizeof a) == 0);
    REQUIRE(::listen(fd, 1024) == 0);
    ::getsockname(fd, reinterpret_cast<sockaddr*>(&a), &size);
    port = ntohs(a.sin_port);
  }
  ~bystander() { ::close(fd); }
  int connections() const {
    int count = 0;
    for (int c; (c = ::accept(fd, nullptr, nullptr)) >= 0; ++count) ::close(c);
    return count;
  }
};

/// Whether the adverts of both strangers that make them up have to wait at the process.
bool has_throttled_strangers(const node_pair& attacked) {
  const auto drops = attacked.ask("counters").at("drops");
  return drops.value("rate_limited", 0) > 0 && drops.value("not_hosted", 0) > 100;
}

/// Checks that each attack of hostile_peer has reached the process, and that the process has kept its limits.
void check_traces(const node_pair& attacked) {
  const auto drops = attacked.ask("counters").at("drops");
  const auto blocks = attacked.ask("block_stat").at("domains").at(0);
  MESSAGE("refused: " << drops.dump() << "; blocks kept: " << blocks.at("kept").dump());
  CHECK(text_of(attacked.log()).find("others want to connect") != std::string::npos); // silent connections
  CHECK(drops.value("schema_mismatch", 0) > 20);              // the engine got the empty messages with invented causes
  CHECK(drops.value("wrong_recipient", 0) > 2000);            // invented destinations
  CHECK(attacked.ask("engines").at("engines").size() > 1000); // invented engines
  CHECK(drops.value("not_hosted", 0) > 100);                  // requests of nodes at the bystander's address
  CHECK(drops.value("bad_signature", 0) > 30);
  const auto peers = attacked.ask("peers").at("peers");
  CHECK(std::ranges::any_of(
      peers, [](const json& p) { return p.value("name", "") == "repeater" && p.at("received") > 200'000; }));
  CHECK(blocks.at("kept") > 1000);
  CHECK(blocks.at("kept") < block_quota_bytes / 4 / 1000); // each counts as 1 KiB
  CHECK(std::filesystem::file_size(attacked.folder() / "data/blocks.db") < block_quota_bytes / 4);
}

} // namespace

TEST_CASE("strangers and members who try everything at once do not stop honest traffic") {
  node_pair attacked, undisturbed;
  bystander nobody;
  const auto share_link = attacked.nested_manifests();
  attacked.admit(test::hostile::absent, 3);
  attacked.admit(test::hostile::hoarder, 4);
  const auto measure = [&](const std::string& when, std::chrono::seconds length) {
    auto other = std::async(std::launch::async, [&] { return undisturbed.measure(length); });
    const auto a = attacked.measure(length), u = other.get();
    MESSAGE(when << ": answered " << 100 * a.answered << "% (undisturbed " << 100 * u.answered << "%), median "
                 << a.median_ms << " ms (" << u.median_ms << "), p99 " << a.p99_ms << " ms (" << u.p99_ms
                 << "), events " << 100 * a.delivered << "%");
    for (const auto& failure : a.failures) MESSAGE("not answered, " << failure.first << ": " << failure.second);
    return std::pair{a, u};
  };
  // One hiccup of the disk or the scheduler can decide a p99. So there is a margin, and a miss is measured again.
  const auto check_served = [&](const std::string& when, std::chrono::seconds length, double share) {
    for (int tries = 0; tries < 3; ++tries) {
      const auto both = measure(when, length);
      CHECK(both.first.answered >= share * both.second.answered);
      CHECK(both.first.delivered == 1);
      if (both.first.p99_ms <= 2 * both.second.p99_ms + 20) return;
    }
    FAIL_CHECK(when << ": calls take too long");
  };

  measure("before", 2s);
  const auto quiet_mib = attacked.memory_mib();
  const auto name = loopback_name();
  const auto hostile =
      test::start_program({HANSE_HOSTILE_PEER, std::to_string(attacked.port), to_string(attacked.echo),
                           to_string(attacked.caller), std::to_string(nobody.port), name, to_string(attacked.domain)},
                          attacked.folder() / "hostile.log");
  const auto open_attack = [&] {
    CHECK(measure("while the attackers use up their allowances", 2s).first.answered >= 0.8);
  };
  open_attack();
  CHECK(attacked.ask("counters").at("drops").value("bad_signature", 0) < 250); // a full allowance lets in 300 at once
  for (int step = 0; step < 10 && !has_throttled_strangers(attacked); ++step) open_attack(); // longer on a slow machine
  attacked.subscribe();
  auto content = std::async(std::launch::async, [&] {
    CHECK(undisturbed.shares_content());
    CHECK(attacked.shares_content());
    const auto copy = attacked.folder() / "copy/";
    CHECK(attacked.command({"get", share_link, "-o", copy}).find("repeats the same") != std::string::npos);
    CHECK((!std::filesystem::exists(copy) || std::filesystem::is_empty(copy)));
    const auto decoy = test::hostile_key(test::hostile::decoy).identity();
    if (name != "localhost") // that name is refused without an attempt to dial
      CHECK(eventually(
          [&] { return attacked.trouble_with(decoy).detail.find("behind an advertised name") != std::string::npos; }));
  });
  check_served("during", 6s, 0.8);
  content.get();
  const auto connect_ms = std::max(attacked.connect_ms(), attacked.connect_ms());
  const auto usual_connect_ms = undisturbed.connect_ms();
  const auto grown_mib = attacked.memory_mib() - quiet_mib;
  check_traces(attacked);
  kill(hostile, SIGKILL);
  waitpid(hostile, nullptr, 0);
  measure("recovering", 4s);
  check_served("after", 3s, 0.99);
  const auto diverted = nobody.connections();
  MESSAGE("new nodes connect in " << connect_ms << " ms (" << usual_connect_ms << " ms); memory grew by " << grown_mib
                                  << " MiB; connections to the bystander: " << diverted);
  CHECK(connect_ms < 3000 + usual_connect_ms);
  CHECK(grown_mib <= 64);
  CHECK(diverted == 0);
}

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  engines::init_global_meta_objects();
  doctest::Context context{argc, argv};
  return context.run();
}
