// Whole nodes under seeds: routers, proxies, gateways and links of CAF in an order that the seed picks, over a network
// that delays, splits and partitions. What must hold: every call has one outcome, nothing is handled twice, reliable
// calls are handled in order, and all is well once the network is.
#include "actors/calculator.hpp"
#include "kit/rounds.hpp"

#include "hanse/test/world.hpp"

#include <doctest/doctest.h>

namespace seeded_nodes_test {

using namespace hanse;
using hanse::test::world;

namespace {

constexpr std::uint32_t node_count = 3;
constexpr time_ms load_ms = 20'000;
constexpr std::uint32_t reliable_ttl_ms = 60'000;

/// Answers to add(caller, number) and remembers what it has handled.
struct counting_engine {
  counting_engine(calculator_actor::pointer, std::vector<std::pair<std::int32_t, std::int32_t>>* handled)
      : handled(handled) {}

  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom, std::int32_t caller, std::int32_t number) {
          handled->emplace_back(caller, number);
          return caller + number;
        },
        [](calc::stats_atom) { return calculator_stats{}; },
        [](calc::note_atom, const std::string&) {},
        [](calc::fail_atom) {},
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }

  std::vector<std::pair<std::int32_t, std::int32_t>>* handled;
};

/// Forwards add to a calculator elsewhere, in its own name.
struct forwarding_engine {
  forwarding_engine(calculator_actor::pointer self, engine_context context, const identity& far)
      : self(self), far(context.remote<calculator_actor>(far)) {}

  calculator_actor::behavior_type make_behavior() {
    return {
        [this](calc::add_atom, std::int32_t a, std::int32_t b) -> caf::result<std::int32_t> {
          auto promise = self->make_response_promise<std::int32_t>();
          compat::request(self, far, std::chrono::seconds{30}, calc::add_atom_v, a, b)
              .then([promise](std::int32_t sum) mutable { promise.deliver(sum); },
                    [promise](const caf::error& why) mutable { promise.deliver(why); });
          return promise;
        },
        [](calc::stats_atom) { return calculator_stats{}; },
        [](calc::note_atom, const std::string&) {},
        [](calc::fail_atom) {},
        [](calc::never_atom) {},
        [](calc::quit_atom) {},
    };
  }

  calculator_actor::pointer self;
  calculator_actor far;
};

struct call {
  std::uint32_t from = 0, to = 0;
  bool reliable = false;
  int outcomes = 0;
  bool answered = false;
  std::string outcome = {}; ///< the last
};

struct run {
  explicit run(std::uint64_t seed) : w(seed) {
    for (std::uint32_t i = 0; i < node_count; ++i)
      w.start(name_of(i), [this, i](node& n) {
        REQUIRE(n.spawn_engine<calculator_actor, counting_engine>({.key = w.key(name_of(i))}, &handled[i]));
      });
    for (std::uint32_t from = 0; from < node_count; ++from)
      for (std::uint32_t to = 0; to < node_count; ++to)
        for (auto is_reliable : {false, true}) take_handle(from, to, is_reliable);
    w.run_for(5000);
  }

  static std::string name_of(std::uint32_t i) { return "n" + std::to_string(i); }

  /// Also after an engine was taken for down (its node was out of reach): then its handle has ended, as a local one's.
  void take_handle(std::uint32_t from, std::uint32_t to, bool is_reliable) {
    remote_options o;
    o.reliable = is_reliable;
    o.ttl_ms = is_reliable ? reliable_ttl_ms : 5000;
    handles[{from, to, is_reliable}] = w[name_of(from)].remote<calculator_actor>(w.key(name_of(to)).identity(), o);
  }

  void start_call(std::uint32_t from, std::uint32_t to, bool is_reliable) {
    auto number = calls.size();
    calls.push_back({from, to, is_reliable});
    auto handle = handles[{from, to, is_reliable}];
    auto ask = [this, handle, number, from](caf::event_based_actor* self) {
      compat::request(self, handle, caf::infinite, calc::add_atom_v, static_cast<std::int32_t>(from),
                      static_cast<std::int32_t>(number))
          .then([this, number](std::int32_t) { end_call(number, "answered"); },
                [this, number](const caf::error& why) {
                  auto& c = calls[number];
                  if (why == caf::sec::request_receiver_down) take_handle(c.from, c.to, c.reliable);
                  end_call(number, "failed: " + to_string(why));
                });
    };
    w.actors().spawn(ask);
  }

  void end_call(std::size_t number, const std::string& outcome) {
    ++calls[number].outcomes;
    calls[number].answered = outcome == "answered";
    calls[number].outcome = outcome;
    w.note("call " + std::to_string(number) + ' ' + outcome);
  }

  void call_all() {
    for (auto& [key, handle] : handles)
      if (auto [from, to, is_reliable] = key; from != to) start_call(from, to, is_reliable);
    w.run_for(5000);
  }

  void load() {
    auto end = w.now_ms() + load_ms;
    time_ms next_fault = w.now_ms();
    auto& random = w.random();
    while (w.now_ms() < end) {
      auto from = static_cast<std::uint32_t>(random.below(node_count));
      auto step = 1 + random.below(node_count - 1);
      start_call(from, static_cast<std::uint32_t>((from + step) % node_count), random.below(2) == 0);
      if (w.now_ms() >= next_fault) {
        w.heal();
        auto alone = name_of(static_cast<std::uint32_t>(random.below(node_count)));
        std::set<std::string> others;
        for (std::uint32_t i = 0; i < node_count; ++i)
          if (name_of(i) != alone) others.insert(name_of(i));
        w.network().partition({alone}, others, random.below(2) == 0, w.now_ms());
        next_fault += 1000 + random.below(4000);
      }
      w.run_for(random.below(60));
    }
    w.heal();
    w.run_for(reliable_ttl_ms + 10'000);
  }

  void check() {
    std::set<std::pair<std::uint32_t, std::int32_t>> seen;
    for (std::uint32_t i = 0; i < node_count; ++i) {
      std::map<std::int32_t, std::int32_t> last; // reliable ones, by caller
      for (const auto& call : handled[i]) {
        const auto caller = call.first, number = call.second;
        CHECK_MESSAGE(seen.emplace(i, number).second, "call " << number << " was handled twice");
        auto& c = calls[static_cast<std::size_t>(number)];
        CHECK(c.to == i);
        if (!c.reliable) continue;
        auto before = last.find(caller);
        CHECK_MESSAGE((before == last.end() || before->second < number), "reliable calls out of order");
        last[caller] = number;
      }
    }
    for (std::size_t i = 0; i < calls.size(); ++i) {
      CHECK_MESSAGE(calls[i].outcomes == 1, "call " << i << " has " << calls[i].outcomes << " outcomes");
      const bool was_handled = seen.contains({calls[i].to, static_cast<std::int32_t>(i)});
      if (calls[i].answered) CHECK(was_handled);
      const bool in_doubt = calls[i].outcome.find("in_doubt") != std::string::npos;
      if (calls[i].reliable && !calls[i].answered && !in_doubt)
        CHECK_MESSAGE(!was_handled, "call " << i << " was handled, and " << calls[i].outcome);
    }
  }

  std::array<std::vector<std::pair<std::int32_t, std::int32_t>>, node_count> handled;
  world w;
  std::map<std::tuple<std::uint32_t, std::uint32_t, bool>, calculator_actor> handles; ///< caller, callee, reliable
  std::deque<call> calls;
};

} // namespace

TEST_CASE("simulated nodes: every call has one outcome, no call is handled twice, and reliable ones arrive in order") {
  for (std::uint64_t seed = 1; seed <= hanse::test::rounds(8); ++seed) {
    CAPTURE(seed);
    run r{seed};
    r.load();
    r.check();
    r.call_all(); // a handle may have ended since its last call: then it is taken anew
    auto first = r.calls.size();
    r.call_all();
    for (auto i = first; i < r.calls.size(); ++i)
      CHECK_MESSAGE(r.calls[i].answered, "not healed: call " << i << " " << r.calls[i].outcome);
    auto answered = std::count_if(r.calls.begin(), r.calls.end(), [](auto& c) { return c.answered; });
    MESSAGE("seed " << seed << ": " << r.calls.size() << " calls, " << answered << " answered");
  }
}

TEST_CASE("simulated nodes: a message that waits for a link arrives after the advert of its engine") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    std::vector<std::pair<std::int32_t, std::int32_t>> handled;
    world w{seed};
    const auto far = w.key("far").identity();
    w.start("a");
    w.start("b", [&](node& n) {
      REQUIRE(n.spawn_engine<calculator_actor, counting_engine>({.key = w.key("far")}, &handled));
    });
    w.run_for(5000); // a knows where the engine is, and loses its link
    w.cut_off("b");
    w.run_for(17'000); // later, a handshake may time out just as the link comes up, and take the request with it
    auto near = w["a"].spawn_engine<calculator_actor, forwarding_engine>({.name = "forwarder"}, far);
    REQUIRE(near);
    auto sum = w.call<std::int32_t>(near->handle, calc::add_atom_v, 20, 22);
    w.run_for(100);
    w.heal();
    w.run_for(40'000);
    REQUIRE(sum->has_value());
    CHECK_MESSAGE(**sum == 42, (**sum ? "" : to_string((*sum)->error())));
  }
}

TEST_CASE("simulated nodes: after a partition of 20 seconds, every order is booked, refused or in doubt") {
  int booked = 0, doubts = 0, refused = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    std::vector<std::pair<std::int32_t, std::int32_t>> handled;
    world w{seed};
    w.start("bank", [&](node& n) {
      REQUIRE(n.spawn_engine<calculator_actor, counting_engine>({.key = w.key("bank")}, &handled));
    });
    w.start("shop");
    const auto order = [&w](std::int32_t number) {
      remote_options o;
      o.reliable = true;
      o.ttl_ms = 6000;
      o.idempotency_key = static_cast<std::uint64_t>(number) + 1;
      auto bank = w["shop"].remote<calculator_actor>(w.key("bank").identity(), o);
      return w.call<std::int32_t>(bank, calc::add_atom_v, 0, number);
    };
    const auto times = [&handled](std::int32_t number) {
      return std::ranges::count(handled, number, &std::pair<std::int32_t, std::int32_t>::second);
    };
    w.run_for(2000);
    w.after(5000, [&w] { w.cut_off("bank"); });
    w.after(25'000, [&w] { w.heal(); });
    std::vector<hanse::test::reply<std::int32_t>> outcomes;
    for (std::int32_t number = 0; number < 200; ++number) {
      outcomes.push_back(order(number));
      w.run_for(150);
    }
    w.run_for(20'000);
    for (std::int32_t number = 0; number < 200; ++number) {
      CAPTURE(number);
      REQUIRE(outcomes[static_cast<std::size_t>(number)]->has_value());
      const auto& outcome = **outcomes[static_cast<std::size_t>(number)];
      if (outcome) {
        ++booked;
        CHECK(times(number) == 1);
      } else if (outcome.error() == errc::in_doubt) { // a repetition with the same key settles it
        ++doubts;
        auto again = order(number);
        REQUIRE(w.run_until([&] { return again->has_value(); }));
        CHECK_MESSAGE(**again, (**again ? "" : to_string((*again)->error())));
        CHECK(times(number) == 1);
      } else {
        ++refused;
        CHECK_MESSAGE(times(number) == 0, to_string(outcome.error()));
      }
    }
  }
  MESSAGE(booked << " booked, " << refused << " not booked, " << doubts << " in doubt");
  CHECK(booked > 0);
  CHECK(doubts > 0);
}

TEST_CASE("simulated nodes: the same seed gives the same run") {
  auto trace_of = [](std::uint64_t seed) {
    run r{seed};
    r.load();
    return r.w.trace();
  };
  auto first = trace_of(42), again = trace_of(42);
  auto differ = std::mismatch(first.begin(), first.end(), again.begin(), again.end());
  CHECK_MESSAGE(differ.first == first.end(),
                "first: " << *differ.first << "\nagain: " << (differ.second == again.end() ? "" : *differ.second));
  CHECK(first.size() == again.size());
  CHECK(trace_of(43) != first);
}

} // namespace seeded_nodes_test
