// Measures topics between node processes over TLS on loopback: events per second from one node to another, the time
// until all of ten nodes have an event, and how much a stopped subscriber (SIGSTOP) slows the others down. Usage:
// topics [--events N] [--seconds S]. Times are from CLOCK_MONOTONIC, which the processes share.
#include "bench/node_process.hpp"

#include <caf/stateful_actor.hpp>

#include <algorithm>
#include <atomic>
#include <thread>

namespace {

using namespace bench;
using std::chrono::milliseconds;

constexpr std::size_t body_size = 128;          // bytes, as in end_to_end.cpp
constexpr std::uint64_t credit_events = 32'768; // events that the slowest receiver may still lack
constexpr std::uint64_t report_every = 2048;    // events between a receiver's reports
constexpr std::size_t burst = 512; // events for one request, as in end_to_end.cpp: CAF searches open requests linearly
constexpr std::size_t under_way_max = 4; // bursts that the node has not answered yet

std::uint64_t now_ns() {
  return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch().count());
}

// --- a node's process ---

template <class F>
void until(const char* what, F condition) {
  for (int i = 0; i < 6000; ++i, std::this_thread::sleep_for(milliseconds{5}))
    if (condition()) return;
  must<unit>(errc::timed_out, what);
}

/// Counts events, reports the count, and prints the latencies of events that contain a time.
struct receiver {
  explicit receiver(topic_listener_actor::pointer) {}
  topic_listener_actor::behavior_type make_behavior() {
    return {[this](const std::vector<topic_delivery>& events) {
      const auto now = now_ns();
      for (const auto& e : events) {
        auto body = decode_body<std::uint64_t, std::string>(e.body.view());
        if (!body) _exit(1);
        const auto sent = std::get<0>(*body);
        if (sent != 0) say("latency " + std::to_string((now - sent) / 1000));
        ++count;
        if (count % report_every == 0) say("got " + std::to_string(count));
      }
    }};
  }
  std::uint64_t count = 0;
};

/// Publishes as fast as the node answers, up to the credit.
struct source {
  std::atomic<std::uint64_t> credit = 0;
  std::uint64_t sent = 0;
  std::size_t under_way = 0;
  shared_bytes body{*encode_body(std::uint64_t{0}, std::string(body_size - 12, 'x'))};
  identity topic;
  topic_actor topics;

  void run(caf::event_based_actor* self) {
    while (under_way < under_way_max && sent < credit.load()) {
      sent += burst, ++under_way;
      const topic_publication event{topic, {}, body, event_mode::causal};
      for (std::size_t i = 1; i < burst; ++i) caf::anon_send(topics, publish_atom_v, event);
      self->request(topics, caf::infinite, publish_atom_v, event)
          .then(
              [this, self] {
                --under_way;
                run(self);
              },
              [](const caf::error& e) {
                std::fprintf(stderr, "topics: not published: %s\n", to_string(e).c_str());
                _exit(1);
              });
    }
  }
};

/// Joins the domain that the parent names, and the topic that node 0 creates there. Then obeys the parent's commands.
int run_node(std::uint64_t number, std::size_t nodes) {
  bench_node n{number + 1};
  say(n.parts.node->ticket());
  std::string word, argument;
  std::cin >> word;
  const auto domain = must(parse_domain_ticket(word), "ticket");
  n.enter(domain, nodes);
  auto& topics = *n.parts.topics;
  const auto owner = key_of(1001);
  const auto topic = owner.identity();
  if (number == 0) must(topics.add(sign(topic_advert{topic, 1, domain.value.domain, "bench", {}, {}}, owner)), "topic");
  until("the topic", [&] { return topics.report(topic).has_value(); });
  const auto sink = n.system.spawn<topic_listener_actor::stateful_impl<receiver>>();
  must(topics.open({.topic = topic, .listener = caf::actor_cast<caf::strong_actor_ptr>(sink)}), "listen");
  until("all joined", [&] {
    const auto r = topics.report(topic);
    return r && r->info.joined && r->info.nodes.size() + 1 == nodes;
  });
  say("joined");
  source out;
  caf::actor publisher;
  while (std::cin >> word >> argument) {
    if (word == "paced") { // this many single events, 5 ms apart
      for (auto left = std::stoul(argument); left > 0; --left, std::this_thread::sleep_for(milliseconds{5}))
        must(topics.publish(topic, shared_bytes{*encode_body(now_ns(), std::string(body_size - 20, 'x'))}), "publish");
    } else if (word == "credit") { // publishes up to this number of events
      out.credit = std::stoull(argument);
      if (!publisher) {
        out.topic = topic;
        out.topics = topics.handle();
        publisher = n.system.spawn([&out](caf::event_based_actor* self) -> caf::behavior {
          return {[&out, self](tick_atom) { out.run(self); }};
        });
      }
      caf::anon_send(publisher, tick_atom_v);
    } else if (word == "counts") {
      const auto r = must(topics.report(topic), "report");
      const auto& m = r.info.multicast;
      say("counts " + std::to_string(m.delivered) + " delivered, " + std::to_string(m.repaired) + " repaired, " +
          std::to_string(m.duplicates) + " duplicates, " + std::to_string(r.info.dissemination.payloads_received) +
          " parcels received");
    }
  }
  _exit(0); // the measurement is over
}

// --- the parent ---

/// Nodes in one domain, all subscribed to one topic. Node 0 is the introducer.
struct network {
  std::vector<node_process> nodes;

  explicit network(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) nodes.emplace_back([=] { return run_node(i, count); });
    std::vector<std::string> tickets;
    for (auto& n : nodes) tickets.push_back(n.line());
    for (auto& n : nodes) n.tell(to_ticket(domain_of(tickets[0])));
    for (auto& n : nodes) n.line("joined");
  }

  void counts(std::size_t i) {
    nodes[i].tell("counts now");
    std::printf("  node %zu: %s\n", i, nodes[i].line("counts ").c_str() + 7);
  }
};

/// Node 0 publishes for `seconds`. Returns how many events per second the slowest of nodes 1 to `counting` delivered.
/// `got` counts what each node has delivered so far.
double goodput(network& net, std::size_t counting, double seconds, std::vector<std::uint64_t>& got) {
  std::atomic<bool> over = false;
  std::mutex mutex;
  const auto start = got;
  const auto least = [&] { return *std::min_element(got.begin() + 1, got.begin() + 1 + static_cast<long>(counting)); };
  auto credit = least() + credit_events;
  net.nodes[0].tell("credit " + std::to_string(credit));
  std::vector<std::thread> readers;
  const auto began = now_ns();
  std::vector<std::uint64_t> ended(got.size(), began);
  for (std::size_t i = 1; i <= counting; ++i)
    readers.emplace_back([&, i] {
      while (true) {
        const auto said = net.nodes[i].line("got ");
        std::lock_guard guard{mutex};
        got[i] = std::stoull(said.substr(4));
        ended[i] = now_ns();
        over = over || static_cast<double>(ended[i] - began) > seconds * 1e9;
        if (over && got[i] >= credit) return; // all that was published has arrived
        if (!over && least() + credit_events >= credit + report_every) {
          credit = least() + credit_events;
          net.nodes[0].tell("credit " + std::to_string(credit));
        }
      }
    });
  for (auto& r : readers) r.join();
  double slowest = 1e18;
  for (std::size_t i = 1; i <= counting; ++i)
    slowest = std::min(slowest, static_cast<double>(got[i] - start[i]) / (static_cast<double>(ended[i] - began) / 1e9));
  return slowest;
}

void two_processes(double seconds) {
  network net{2};
  std::vector<std::uint64_t> got(2);
  const auto rate = goodput(net, 1, seconds, got);
  std::printf("two processes: %.0f events/s, published at one node, delivered at the other\n", rate);
  net.counts(1);
}

void ten_nodes(unsigned events) {
  network net{10};
  net.nodes[0].tell("paced " + std::to_string(events));
  std::vector<std::uint64_t> last(events);
  for (std::size_t i = 1; i < 10; ++i)
    for (auto& latency : last)
      latency = std::max<std::uint64_t>(latency, std::stoull(net.nodes[i].line("latency ").substr(8)));
  std::ranges::sort(last);
  std::printf("ten nodes, one event every 5 ms, until the last one has it: p50 %.2f ms, p90 %.2f ms, p99 %.2f ms\n",
              static_cast<double>(last[events / 2]) / 1000, static_cast<double>(last[events * 9 / 10]) / 1000,
              static_cast<double>(last[events * 99 / 100]) / 1000);
  net.counts(9);
}

/// Returns whether two other subscribers keep at least 80% of their goodput.
bool one_stopped(double seconds) {
  network net{4};
  std::vector<std::uint64_t> got(4);
  (void)goodput(net, 2, seconds / 4, got); // warm up
  std::thread reader{[&net] {              // empties the pipe of the node that will be stopped
    while (net.nodes[3].next_line()) {
    }
  }};
  const auto all = goodput(net, 2, seconds, got);
  ::kill(net.nodes[3].pid, SIGSTOP);
  const auto stopped = goodput(net, 2, seconds, got);
  std::printf("three subscribers: %.0f events/s each; one of them stopped: %.0f events/s at the others: %.0f%%\n", all,
              stopped, 100 * stopped / all);
  net.counts(1);
  net.counts(2);
  ::kill(net.nodes[3].pid, SIGKILL);
  reader.join();
  return stopped >= 0.8 * all;
}

} // namespace

int main(int argc, char** argv) {
  unsigned events = 400;
  double seconds = 5;
  for (int i = 1; i + 1 < argc; i += 2) {
    if (std::strcmp(argv[i], "--events") == 0) events = static_cast<unsigned>(std::stoul(argv[i + 1]));
    if (std::strcmp(argv[i], "--seconds") == 0) seconds = std::stod(argv[i + 1]);
  }
  std::signal(SIGPIPE, SIG_IGN);
  two_processes(seconds);
  ten_nodes(events);
  return one_stopped(seconds) ? 0 : 1;
}
