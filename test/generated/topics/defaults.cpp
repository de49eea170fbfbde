// Generates histories of durable engines that publish and subscribe with no option set. Nobody keeps the topic. Nodes
// stop, crash, split and stay away for days, and engines read slowly. The test notes which orders were confirmed, and
// each subscriber must then have committed them once and in their publisher's order, without a gap.
#include "generated/generator.hpp"

#include <hanse/domains/history/internal/log_rows.hpp>
#include <hanse/hanse.hpp>
#include <hanse/lab/world/disk.hpp>

#include <algorithm>
#include <array>
#include <deque>
#include <iostream>
#include <map>
#include <span>
#include <sstream>

namespace topic_defaults {

using order_actor = caf::typed_actor<caf::result<void>(std::uint64_t number, std::uint64_t turn, std::string padding)>;
using shop_actor = caf::typed_actor<caf::result<void>(std::uint64_t number, std::uint64_t turn, std::string padding),
                                    caf::result<void>(std::uint64_t number, std::uint64_t size),
                                    caf::result<void>(bool subscribes), caf::result<std::string>(std::string report)>;

} // namespace topic_defaults

HANSE_PROTOCOL(topic_defaults::order_actor, "order/1.0")
HANSE_PROTOCOL(topic_defaults::shop_actor, "shop/1.0")

namespace topic_defaults {
namespace {

using hanse::time_ms;

constexpr int steps_per_seed = 14;
constexpr time_ms day_ms = 86'400'000, patience_ms = 900'000;
constexpr time_ms days_away_max = 24; ///< in all steps together, so that no event expires

/// One node over all its restarts.
struct site {
  std::string name;
  std::optional<hanse::domain_handle> domain = {}; ///< while it runs
  bool is_listening = false;
  std::optional<std::uint64_t> first_owed = {}; ///< the first order after its `subscribe` has returned
};

/// Publishes on request, and books the events that it gets. A gap is booked as "gap".
class shop {
public:
  shop(shop_actor::pointer self, hanse::durable_context context, site* at)
      : self_(self), context_(std::move(context)), site_(*at),
        orders_(at->domain->async(self).topic<order_actor>("orders")) {}

  shop_actor::behavior_type make_behavior() {
    if (context_.store().get<bool>("subscribes").value_or(false)) subscribe();
    return {[this](std::uint64_t number, std::uint64_t turn, const std::string&) {
              book(std::to_string(number) + ':' + std::to_string(turn));
            },
            [this](std::uint64_t number, std::uint64_t size) {
              const auto turn = context_.store().get<std::uint64_t>("turns").value_or(0) + 1;
              context_.store().put("turns", turn);
              orders_.publish(number, turn, std::string(size, '.'));
            },
            [this](bool subscribes) {
              context_.store().put("subscribes", subscribes);
              if (subscribes) return subscribe();
              subscription_->cancel();
            },
            [this](const std::string&) { return booked(); }};
  }

private:
  void subscribe() {
    hanse::subscribe_options options;
    options.on_lost = [this](const hanse::topic_gap&) { book("gap"); };
    orders_.subscribe(caf::actor_cast<order_actor>(self_), options).then([this](const hanse::subscription& made) {
      subscription_ = made;
      site_.is_listening = true;
    });
  }

  std::string booked() { return context_.store().get<std::string>("booked").value_or(""); }
  void book(const std::string& word) { context_.store().put("booked", booked() + word + ' '); }

  shop_actor::pointer self_;
  hanse::durable_context context_;
  site& site_;
  hanse::async_topic<order_actor> orders_;
  std::optional<hanse::subscription> subscription_;
};

/// An event that a subscriber has committed. Orders may overtake each other on their way to the publisher, so that
/// counts its turns.
struct booking {
  std::uint64_t number = 0, turn = 0;
};
using bookings = std::vector<booking>;

/// One attempt to publish. Its number is its index.
struct order {
  const site* at = nullptr;
  std::function<bool()> is_confirmed;
};

class history {
public:
  history(hanse::test::world& world, std::size_t nodes) : w(world) {
    for (const auto* name : std::span{names}.first(nodes)) {
      sites.push_back({name});
      w.start(name);
    }
    const auto ticket = must(w[sites.front().name].create_domain("lab"), "the founder makes a domain").ticket();
    for (std::size_t i = 1; i < nodes; ++i) must(w[sites[i].name].join(ticket), "a node joins");
    for (auto& at : sites) open_shop(at);
    for (auto& at : sites) must(at.domain->await_members(nodes), "a node sees all members");
  }
  history(const history&) = delete;
  history& operator=(const history&) = delete;
  ~history() {
    for (const auto& at : sites) w.crash(at.name); // their engines point to the sites
  }

  void publish(site& at, std::uint64_t size) {
    start(at);
    w.note(at.name + " publishes " + std::to_string(orders.size()));
    w.work_for(at.name);
    const auto outcome = w.call<void>(shop_at(at), std::uint64_t{orders.size()}, size);
    orders.push_back({&at, [outcome] { return outcome->has_value() && static_cast<bool>(**outcome); }});
  }

  void subscribe(site& at) {
    if (at.first_owed) return;
    w.note(at.name + " subscribes");
    w.work_for(at.name);
    w.call<void>(shop_at(at), true);
    await([&] { return at.is_listening; }, "a subscription begins");
    w.run_for(1'000);
    at.first_owed = orders.size();
  }

  void slow_down(site& at, time_ms handling_ms) {
    if (w.engines_of(at.name).contains(key_of(at).identity()))
      w.set_handling_time(at.name, key_of(at).identity(), handling_ms);
  }

  void end(site& at, bool is_clean) {
    if (!w.is_up(at.name)) return;
    w.note(at.name + (is_clean ? " stops" : " crashes"));
    if (is_clean) w[at.name].stop();
    w.crash(at.name);
    at.domain.reset();
    at.is_listening = false;
  }

  void start(site& at) {
    if (w.is_up(at.name)) return;
    w.restart(at.name);
    open_shop(at);
  }

  /// Ends all faults, and gives the nodes the time to meet again.
  void calm_down() {
    w.heal();
    for (auto& at : sites) start(at);
    const auto sees_all = [](const site& at) {
      const auto members = at.domain->members();
      return members && std::ranges::all_of(*members, [](const auto& m) { return m.online; });
    };
    await([&] { return std::ranges::all_of(sites, sees_all); }, "the members meet again");
    w.run_for(40'000);
  }

  /// Returns how many events the subscribers have booked.
  std::uint64_t check_books() {
    std::uint64_t events = 0;
    for (auto& at : sites) {
      if (!at.first_owed) continue;
      bookings got;
      await([&] { return has_all(at, got = books_of(at)); }, "each confirmed event reaches each durable subscriber");
      std::map<const site*, std::uint64_t> last; // by publisher
      for (const auto& [number, turn] : got) {
        if (number < *at.first_owed) continue;
        w.expect(std::exchange(last[orders.at(number).at], turn) < turn, "events come once and in order");
        ++events;
      }
    }
    return events;
  }

  void cancel_and_check_places() {
    for (auto& at : sites) {
      if (!at.first_owed) continue;
      await([&] { return at.is_listening; }, "a subscription resumes");
      w.work_for(at.name);
      w.call<void>(shop_at(at), false);
    }
    w.run_for(120'000);
    w.sleep(8 * day_ms);
    const auto is_empty = [this](const site& at) {
      auto& tables = w.disk_of(at.name).tables;
      const auto has_events = [](const auto& row) { // the numbers of the chains stay, for gaps
        using namespace hanse::internal;
        return row.first.size() > log_prefix_size && static_cast<char>(row.first[log_prefix_size]) == entry_row;
      };
      return std::ranges::none_of(tables["topic-log"], has_events) && tables["topic-keeping"].empty();
    };
    await([&] { return std::ranges::all_of(sites, is_empty); }, "a topic without subscribers leaves no events");
  }

  hanse::test::world& w;
  std::deque<site> sites;
  std::vector<order> orders;
  time_ms days_away = 0;

private:
  static constexpr std::array<const char*, 4> names{"ada", "bea", "cal", "dan"};

  template <class T>
  T must(hanse::expected<T> result, const std::string& what) {
    w.expect(result.has_value(), what + (result ? "" : ": " + to_string(result.error())));
    return *std::move(result);
  }

  void await(const std::function<bool()>& holds, const std::string& promise) {
    const auto deadline_ms = w.now_ms() + patience_ms;
    for (time_ms pause_ms = 500; !holds(); pause_ms = std::min<time_ms>(2 * pause_ms, 16'000)) {
      w.expect(w.now_ms() < deadline_ms, promise);
      w.run_for(pause_ms);
    }
  }

  const hanse::key_pair& key_of(const site& at) { return w.key("shop of " + at.name); }
  shop_actor shop_at(const site& at) { return w[at.name].remote<shop_actor>(key_of(at).identity()); }

  void open_shop(site& at) {
    at.domain = must(w[at.name].domain("lab"), "a node is in the domain");
    w.work_for(at.name);
    must(w[at.name].spawn_engine<shop_actor, shop>({.name = "shop", .key = key_of(at)}, &at), "an engine starts");
  }

  bookings books_of(const site& at) {
    w.work_for(at.name);
    const auto text = w.ask<std::string>(shop_at(at), std::string{});
    if (!text) return {}; // a slow engine is still busy
    w.note(at.name + " has booked " + *text);
    bookings got;
    std::istringstream words{*text};
    for (std::string word; words >> word;) {
      w.expect(word != "gap", "a durable subscriber gets no gap");
      got.push_back({std::stoull(word), std::stoull(word.substr(word.find(':') + 1))});
    }
    return got;
  }

  bool has_all(const site& at, const bookings& got) const {
    for (auto number = *at.first_owed; number < orders.size(); ++number)
      if (orders[number].is_confirmed() && std::ranges::count(got, number, &booking::number) == 0) return false;
    return true;
  }
};

/// What one step works with. It has randomness of its own, so leaving out one step does not change the others.
struct step {
  history& h;
  hanse::seeded_random random;

  bool one_in(std::uint64_t count) { return random.below(count) == 0; }
  site& any_site() { return h.sites.at(random.below(h.sites.size())); }

  site& other_than(const site& one) {
    for (;;)
      if (auto& other = any_site(); &other != &one) return other;
  }

  void publish_some(site& at) {
    for (auto count = 1 + random.below(one_in(8) ? 30 : 3); count > 0; --count)
      h.publish(at, one_in(60) ? 300'000 : random.below(200));
  }
};

void new_subscriber(step& s) {
  s.h.calm_down();
  s.h.subscribe(s.any_site());
  s.h.w.run_for(2'000);
}

/// The publisher's node does not meet the subscriber's until it has published and gone down again.
void unheard_subscriber(step& s) {
  s.h.calm_down();
  auto &subscriber = s.any_site(), &publisher = s.other_than(subscriber);
  s.h.end(publisher, s.one_in(2));
  s.h.subscribe(subscriber);
  for (auto& at : s.h.sites) s.h.end(at, s.one_in(2));
  s.publish_some(publisher);
  s.h.w.run_for(40'000);
  s.h.end(publisher, s.one_in(2));
  s.h.calm_down();
}

void restart(step& s) {
  auto& at = s.any_site();
  s.h.end(at, true);
  if (s.one_in(2)) s.h.start(at);
}

void crash(step& s) {
  auto& at = s.any_site();
  s.h.end(at, false);
  if (s.one_in(2)) s.h.start(at);
}

void all_go_down(step& s) {
  const bool is_clean = s.one_in(2);
  for (auto& at : s.h.sites) s.h.end(at, is_clean);
  s.h.start(s.any_site());
}

void split(step& s) {
  s.h.w.cut_off(s.any_site().name);
}

void slow_reader(step& s) {
  auto& at = s.any_site();
  s.h.start(at);
  s.h.slow_down(at, 20 + s.random.below(300));
}

/// One node is away for longer than another one would keep events for its own sake. The other one goes on.
void days_away(step& s) {
  auto &away = s.any_site(), &publisher = s.other_than(away);
  s.h.calm_down();
  s.h.end(away, s.one_in(2));
  for (int round = 0; round < 2; ++round) {
    s.publish_some(publisher);
    s.h.w.run_for(20'000);
    const auto days = std::min(1 + s.random.below(9), days_away_max - s.h.days_away);
    s.h.days_away += days;
    s.h.w.sleep(days * day_ms);
    s.h.w.run_for(s.one_in(2) ? 5'000 : 130'000);
    if (s.one_in(2)) s.h.end(publisher, s.one_in(2));
  }
}

struct feature {
  const char* name;
  void (*perform)(step&);
};

constexpr std::array<feature, 8> features{{{"new_subscriber", new_subscriber},
                                           {"unheard_subscriber", unheard_subscriber},
                                           {"restart", restart},
                                           {"crash", crash},
                                           {"all_go_down", all_go_down},
                                           {"split", split},
                                           {"slow_reader", slow_reader},
                                           {"days_away", days_away}}};

std::uint64_t run_seed(hanse::test::world& w) {
  hanse::seeded_random plan{w.random().next_u64()};
  history h{w, 2 + plan.below(3)};
  step first{h, hanse::seeded_random{plan.next_u64()}};
  if (first.one_in(2)) first.publish_some(first.any_site());
  first.one_in(3) ? unheard_subscriber(first) : new_subscriber(first);
  for (int i = 0; i < steps_per_seed; ++i) {
    const auto when = " in step " + std::to_string(i);
    step users{h, hanse::seeded_random{plan.next_u64()}}, s{h, hanse::seeded_random{plan.next_u64()}};
    if (w.number_fault("publish" + when)) users.publish_some(users.any_site());
    w.run_for(s.random.below(s.one_in(2) ? 60 : 3'000));
    if (const auto& next = features.at(s.random.below(features.size())); w.number_fault(next.name + when))
      next.perform(s);
  }
  h.calm_down();
  const auto events = h.check_books();
  if (plan.below(3) == 0) h.cancel_and_check_places();
  return events;
}

} // namespace
} // namespace topic_defaults

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  const auto events = std::make_shared<std::uint64_t>(0);
  const auto report = [events](std::uint64_t) {
    std::cout << "durable subscribers have booked " << *events << " events that they were owed" << std::endl;
    return *events > 0;
  };
  return {.run = [events](hanse::test::world& w) { *events += topic_defaults::run_seed(w); },
          .report_coverage = report};
}
