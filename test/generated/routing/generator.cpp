// Generates calls to engines, groups and domains, and demands that each goes where model.hpp and `why` say. It draws
// the servers, their distances and trust levels, the calls' constraints and keys, and servers that are slow, hang or
// die. Half of the seeds put a service under load instead; see load_story.hpp.
#include "generated/generator.hpp"
#include "actors/services/jobs.hpp"
#include "generated/routing/load_story.hpp"
#include "generated/routing/model.hpp"

#include <hanse/test/world.hpp>

#include <caf/typed_response_promise.hpp>

namespace routes {
namespace {

using namespace hanse;

constexpr time_ms prompt_ms = 1000; ///< every server that works has answered by then

/// Notes each job at once, and answers as its server's condition allows.
struct worker {
  worker(first::worker_actor::pointer self, const server* own, std::vector<std::string>* asked)
      : self(self), own(own), asked(asked) {}

  first::worker_actor::behavior_type make_behavior() {
    return {[this](const first::job&) -> caf::result<first::receipt> {
      asked->push_back(own->name);
      auto promise = self->make_response_promise<first::receipt>();
      const time_ms work_ms = own->state == condition::hanging ? 86'400'000 : own->state == condition::slow ? 600 : 2;
      self->run_delayed(std::chrono::milliseconds{work_ms}, [promise]() mutable { promise.deliver(first::receipt{}); });
      return promise;
    }};
  }

  first::worker_actor::pointer self;
  const server* own;
  std::vector<std::string>* asked;
};

class story {
public:
  explicit story(test::world& world) : w_(world) {}

  /// Returns the rules that were broken.
  std::set<std::string> tell() {
    set_up();
    for (int round = 0; round < 14; ++round) {
      below(2) == 0 ? change_trust() : change_condition();
      if (below(3) == 0) w_.run_for(65'000); // pauses end
      const auto c = draw_call();
      below(6) == 0 ? call_often(c) : call_a_few_times(c);
      call_a_few_times(draw_call());
    }
    return broken_;
  }

private:
  using names = std::set<std::string>;

  std::uint64_t below(std::uint64_t count) { return random_.below(count); }

  template <class T>
  T one_of(std::initializer_list<T> all) {
    return *(all.begin() + below(all.size()));
  }

  /// The story goes on, so that a failure lists all rules that it has broken.
  void demand(bool holds, const std::string& rule) {
    if (holds) return;
    w_.note("broken: " + rule);
    broken_.insert(rule);
  }

  void set_up() {
    std::vector<time_ms> round_trips{4, 20, 40, 70, 100};
    std::vector<composite_member> engines;
    std::vector<std::string> members{"idle", "front"};
    servers_.resize(3 + below(3));
    for (std::size_t i = 0; i < servers_.size(); ++i) {
      std::swap(round_trips[i], round_trips[i + below(round_trips.size() - i)]);
      auto& s = servers_[i];
      s.name = members.emplace_back("s" + std::to_string(i));
      s.engine = w_.key(s.name).identity();
      s.round_trip_ms = round_trips[i];
      const sim_path path{.latency_min = s.round_trip_ms / 2, .latency_max = s.round_trip_ms / 2};
      w_.network().set_path("front", s.name, path);
      w_.network().set_path(s.name, "front", path);
      engines.push_back({s.engine, 1});
    }
    node_options options;
    for (const auto& [to, threshold] : {std::pair{target::any_of_group, 1U}, {target::two_of_group, 2U}}) {
      const auto group = make_composite(threshold, engines).value();
      options.groups[addresses_[to] = identity_of(group)] = group;
    }
    addresses_[target::domain] = w_.key("domain lab").identity();
    w_.start("idle");
    w_.start("front", {}, options);
    for (auto& s : servers_) {
      w_.start(s.name, [this, own = &s](node& n) {
        const engine_options serving{.key = w_.key(own->name), .serves = {addresses_[target::domain]}};
        w_.expect(n.spawn_engine<first::worker_actor, worker>(serving, own, &asked_).has_value(), "a server starts");
      });
      s.node = w_[s.name].id();
    }
    w_.domain("lab", members);
    w_.run_for(10'000);
  }

  void change_trust() {
    auto& s = servers_[below(servers_.size())];
    const bool is_of_node = below(2) == 0;
    auto& level = is_of_node ? s.node_trust : s.engine_trust;
    if (is_of_node && level == trust_banned) s.note_new_link();
    level = level != trust_default && below(2) == 0 ? trust_default : one_of<std::uint8_t>({0, 100, 200, 255});
    w_.note("trust in the " + std::string{is_of_node ? "node " : "engine "} + s.name + ": " + std::to_string(level));
    w_.expect(w_["front"].set_trust(is_of_node ? s.node : s.engine, level).has_value(), "trust is set");
    if (is_of_node) w_.run_for(15'000); // the link comes back after a ban
  }

  /// At most one server hangs, because a call tells the caller about only one.
  void change_condition() {
    auto& s = servers_[below(servers_.size())];
    const bool has_hanging = std::ranges::count(servers_, condition::hanging, &server::state) > 0;
    const auto next =
        s.state != condition::healthy
            ? condition::healthy
            : one_of({condition::slow, condition::dead, has_hanging ? condition::slow : condition::hanging,
                      has_hanging ? condition::dead : condition::hanging});
    w_.note(s.name + " is " + std::array{"healthy", "slow", "hanging", "dead"}.at(static_cast<std::size_t>(next)));
    if (std::exchange(s.state, next) == condition::dead) {
      w_.restart(s.name);
      s.note_new_link();
    }
    if (next == condition::dead) w_.crash(s.name);
    s.was_slow |= next == condition::slow;
    w_.run_for(15'000); // the caller's link follows
  }

  call draw_call() {
    call c;
    c.to = one_of({target::engine, target::any_of_group, target::any_of_group, target::two_of_group, target::domain,
                   target::domain});
    c.engine = below(servers_.size());
    c.routing.trust_min = one_of<std::uint8_t>({0, 0, 0, 128, 200, 255});
    c.routing.rtt_max_ms = one_of<std::uint32_t>({0, 0, 0, 0, 30, 85});
    if (c.to != target::engine && below(5) == 0) c.routing.key = 1 + below(1000);
    c.is_reliable = below(4) == 0;
    c.is_hedged = !c.is_reliable && below(2) == 0;
    return c;
  }

  void call_a_few_times(const call& c) {
    for (auto times = 1 + below(3); times > 0; --times) make(c);
  }

  /// Earns a good reputation for the servers that answer. A slow member of a domain must soon get almost no calls.
  void call_often(const call& c) {
    const auto began_ms = w_.now_ms();
    std::size_t calls = 0, avoidable = 0;
    for (; calls < 110 && w_.now_ms() < began_ms + 30'000; ++calls) {
      const auto asked = make(c);
      const auto is_avoidable = [&](const server& slow) {
        return slow.state == condition::slow && asked.contains(slow.name) &&
               std::ranges::any_of(servers_, [&](server& quick) {
                 return !quick.was_slow && quick.state == condition::healthy && quick.is_allowed(c) &&
                        quick.trust() == slow.trust() && quick.pauses[c.to].maybe_until < began_ms;
               });
      };
      if (c.to == target::domain && c.routing.key == 0 && std::ranges::any_of(servers_, is_avoidable)) ++avoidable;
    }
    // A slow member needs four answers to show it, and gets a probe now and then.
    demand(avoidable <= 5 * static_cast<std::size_t>(std::ranges::count(servers_, condition::slow, &server::state)),
           "a slow member gets few calls");
  }

  /// The request has a timeout, because one without would wait for a hanging engine for as long as its node lives.
  test::reply<first::receipt> send(const identity& to, const call& c) {
    const auto handle = w_["front"].remote<first::worker_actor>(
        to, {.reliable = c.is_reliable, .routing = c.routing, .hedged = c.is_hedged});
    auto answer = std::make_shared<std::optional<caf::expected<first::receipt>>>();
    w_.actors().spawn([answer, handle](caf::event_based_actor* self) {
      request_within(self, handle, std::chrono::seconds{10}, first::job{})
          .then([answer](const first::receipt& r) { answer->emplace(r); },
                [answer](const caf::error& why) { answer->emplace(why); });
    });
    return answer;
  }

  /// Makes one call, and returns the servers that got it at once.
  names make(const call& c) {
    const auto to = c.to == target::engine ? servers_[c.engine].engine : addresses_[c.to];
    std::vector<server*> allowed, alive;
    for (auto& s : servers_) {
      if ((c.to == target::engine && s.engine != to) || !s.is_allowed(c)) continue;
      allowed.push_back(&s);
      if (s.state != condition::dead) alive.push_back(&s);
    }
    const auto why = w_["front"].why(to, c.routing, {}, ttl_default_ms, {"jobs", 1, 0}).value();
    asked_.clear();
    const auto began_ms = w_.now_ms();
    const auto answer = send(to, c);
    const auto has_ended = [&answer] { return answer->has_value(); };
    const bool is_prompt = w_.run_until(has_ended, prompt_ms);
    const names asked{asked_.begin(), asked_.end()};
    w_.expect(w_.run_until(has_ended, 120'000), "a call ends");
    if (!is_prompt) w_.run_for(5); // the router's timer may be a moment behind the caller's
    note(c, asked, **answer ? "" : to_string(to_hanse((*answer)->error())));

    for (const auto& name : asked_)
      demand(std::ranges::count(allowed, name, &server::name) == 1, "an excluded server gets no call");
    const bool may_repeat = c.to == target::two_of_group || (c.is_hedged && c.to != target::engine);
    demand(may_repeat || asked_.size() <= 1, "a call runs at most one handler");
    const bool has_budget = c.is_hedged && budgets_[c.to].note_call(!alive.empty(), !is_prompt);
    if (allowed.size() < c.answers_needed()) {
      check_refusal(c, why, is_prompt && !**answer ? to_hanse((*answer)->error()) : error{});
    } else if (alive.size() >= c.answers_needed()) {
      check_choice(c, alive, asked, began_ms);
      check_why(why, asked);
      const auto hangs = [&](const server* s) { return s->state == condition::hanging && asked.contains(s->name); };
      const bool has_hung = std::ranges::any_of(alive, hangs);
      const bool is_replaced = alive.size() > c.answers_needed() && (c.to == target::two_of_group || has_budget);
      demand(has_hung || (is_prompt && **answer), "servers that work answer at once");
      demand(!has_hung || !is_replaced || **answer, "another member replaces one that hangs");
    }
    if (c.to != target::engine) learn(c, allowed, asked, is_prompt);
    return asked;
  }

  void note(const call& c, const names& asked, const std::string& failure) {
    std::string line =
        std::array{"engine", "any of group", "two of group", "domain"}.at(static_cast<std::size_t>(c.to));
    line += ", trust " + std::to_string(c.routing.trust_min) + ", rtt " + std::to_string(c.routing.rtt_max_ms) +
            ", key " + std::to_string(c.routing.key) + (c.is_reliable ? ", reliable" : "") +
            (c.is_hedged ? ", hedged:" : ":");
    for (const auto& name : asked) line += " " + name;
    w_.note(line + " " + failure);
  }

  void check_refusal(const call& c, const route_explanation& why, const error& refusal) {
    const bool names_reason = refusal.code == errc::untrusted || refusal.code == errc::constraint ||
                              (c.to == target::two_of_group && refusal.detail.find("excluded") != std::string::npos);
    demand(names_reason, "a call that excludes its servers fails at once, and says so");
    demand(!names_reason || why.outcome.code == refusal.code, "why foretells a refusal");
  }

  void check_choice(const call& c, const std::vector<server*>& alive, const names& asked, time_ms now) {
    demand(asked.size() == c.answers_needed(), "a call goes to as many allowed servers as it needs");
    for (auto* chosen : alive)
      for (auto* other : alive)
        if (asked.contains(chosen->name) && !asked.contains(other->name)) {
          const auto reason = reason_to_prefer(*other, *chosen, c, now);
          demand(reason.empty(), reason);
        }
  }

  void check_why(const route_explanation& why, const names& asked) {
    names foretold;
    for (const auto& candidate : why.candidates) {
      if (!candidate.chosen) continue;
      const auto s = std::ranges::find(servers_, candidate.node, &server::node);
      demand(s != servers_.end(), "why chooses a node with an engine");
      if (s != servers_.end()) foretold.insert(s->name);
    }
    demand(foretold == asked, "a call goes where why says");
  }

  /// Follows the caller's circuit breaker.
  void learn(const call& c, const std::vector<server*>& allowed, const names& asked, bool is_prompt) {
    const auto now = w_.now_ms();
    const auto keeps_up = [&](server* s) {
      const auto& pause = s->pauses[c.to];
      return s->works() && std::max(pause.maybe_until, pause.missed_ms + 20'000) < now;
    };
    const bool may_all_be_slow = !is_prompt && std::ranges::none_of(allowed, keeps_up);
    for (auto* s : allowed) {
      const bool works = s->works();
      if (works && std::ranges::count(asked_, s->name) > 0) s->pauses[c.to] = {};
      if (!works && !is_prompt) s->note_missed_call(c.to, now, asked.contains(s->name));
    }
    if (may_all_be_slow)
      for (auto& s : servers_) s.pauses[c.to].sure_until = 0;
  }

  test::world& w_;
  seeded_random random_{w_.random().next_u64()};
  std::vector<server> servers_;
  std::map<target, identity> addresses_;
  std::map<target, hedge_budget> budgets_;
  std::vector<std::string> asked_; ///< since the last call began
  std::set<std::string> broken_;
};

void run(test::world& w) {
  const auto broken = w.random().below(2) == 0 ? story{w}.tell() : load_story{w}.tell();
  std::string all;
  for (const auto& rule : broken) all += (all.empty() ? "" : "; ") + rule;
  w.expect(broken.empty(), all);
}

} // namespace
} // namespace routes

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::job_releases>();
  return {.run = routes::run};
}
