// The steps that create topics, subscribe to them, publish, and check what was delivered.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/crypto/bytes.hpp"
#include "hanse/lab/checks/event_invariants.hpp"
#include "hanse/protocols/topics/multicast_control.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"

#include <algorithm>

namespace hanse::app {

using nlohmann::json;

/// A topic, and the simulator's checkers of what nodes publish and receive. The body of an event contains its number.
struct checked_topic {
  struct participant {
    std::uint32_t index = 0;
    std::atomic<bool> follows = false;
    task_mutex publishing; ///< one event at a time
    task_mutex mutex;      ///< guards everything below
    std::uint32_t life = 0;
    std::uint64_t subscription = 0;        ///< in this life; 0: none
    std::set<std::uint64_t> got, got_ever; ///< in this life, and in all lives; guarded by the topic's mutex
  };

  checked_topic(std::string id, const std::vector<std::string>& names)
      : identity(std::move(id)), judge(static_cast<std::uint32_t>(names.size())),
        events(judge, static_cast<std::uint32_t>(names.size()), 1) {
    judge.set_names(names);
    for (std::uint32_t i = 0; i < names.size(); ++i) nodes[names[i]].index = i;
  }

  const std::string identity;
  std::map<std::string, participant> nodes; ///< all nodes of the scenario; fixed
  std::vector<std::string> awaited;         ///< of a simulation's topic: its subscribers, until a step first publishes
  bool has_liars = false;                   ///< byzantine processes take part in it
  std::atomic<std::size_t> turn = 0;
  std::mutex mutex; ///< guards the checkers
  sim::checker judge;
  sim::event_checker events;
};

namespace {

/// Creates a topic with a key of its own, and adds it at `node`.
step_action topic_create(step_reader& r) {
  const auto topic = r.in.required_text("topic"), domain = r.domain(), node = r.node();
  const auto publishers = r.in.texts("publishers");
  for (const auto& name : publishers) r.check("publishers", "node", r.names.nodes, name);
  r.names.topics.push_back(topic);
  return [=, names = r.names.nodes](step_work& w) -> step_result {
    const auto key = key_pair::generate(w.nodes.random());
    topic_advert a;
    a.topic = key.identity();
    a.version = 1;
    a.name = topic;
    HANSE_TRY(const auto of, w.nodes.domains.get(domain));
    HANSE_TRY(a.domain, identity::parse(of.identity));
    for (const auto& name : publishers) {
      HANSE_TRY(const auto text, w.nodes.identity_of({name, ""}, w.scope));
      HANSE_TRY(a.publishers.emplace_back(), identity::parse(text));
    }
    std::ranges::sort(a.publishers);
    HANSE_CHECK(check(a));
    HANSE_CHECK(w.nodes.ask(node, {{"command", "topic_add"}, {"advert", to_hex(sign(a, key).wire)}}, w.scope));
    auto checked = std::make_shared<checked_topic>(to_string(a.topic), names);
    const auto is_lie = [](const sim::action& planned) { return planned.what == sim::action_kind::byzantine; };
    checked->has_liars = !w.nodes.simulation() && std::ranges::any_of(w.nodes.plan().actions, is_lie);
    w.nodes.topics.put(topic, std::move(checked));
    return step_outcome{1, topic + " in " + domain};
  };
}

/// Notices that a node has ended or was restarted, so that its latest events may be lost and its order begins anew.
/// `life` is the number of its starts, or 0 while it does not run.
void renew(checked_topic& t, checked_topic::participant& p, std::uint32_t life) {
  if (p.life == life) return;
  std::lock_guard judging{t.mutex};
  if (std::exchange(p.life, life) != 0) t.events.ended(p.index);
  p.subscription = 0;
  p.got.clear();
}

/// Returns whether a step has published an event with this body. The work and engines may use the same topic.
bool is_from_step(const checked_topic& t, const json& body) {
  return body.is_array() && body.size() == 3 && body[0].is_string() && body[1].is_number_unsigned() &&
         t.nodes.contains(body[0].get<std::string>());
}

/// Fetches what a node has delivered since the last call, and subscribes it first if necessary. Errors also:
/// `bad_value` if the checkers find a violation.
expected<unit> collect(checked_topic& t, const std::string& node, step_work& w) {
  auto& p = t.nodes.at(node);
  std::lock_guard guard{p.mutex};
  renew(t, p, w.nodes.summary_of(node).starts);
  if (p.subscription == 0) {
    const json request{{"command", "topic_subscribe"}, {"topic", t.identity}, {"history", join_history_max}};
    HANSE_TRY(const auto opened, w.nodes.ask(node, request, w.scope));
    p.subscription = opened.at("subscription").get<std::uint64_t>();
    std::lock_guard judging{t.mutex};
    p.follows = true;
    t.events.subscribed(p.index, 0);
    t.events.joined(p.index, 0);
  }
  while (true) {
    const auto fetched = w.nodes.ask(node, {{"command", "topic_events"}, {"subscription", p.subscription}}, w.scope);
    if (!fetched && fetched.code() == errc::not_found) renew(t, p, 0); // the node has dropped an idle subscription
    HANSE_TRY(const auto answer, fetched);
    if (answer.at("missed") != 0) return error{errc::queue_full, node + " delivered more than was fetched"};
    std::lock_guard judging{t.mutex};
    for (const auto& e : answer.at("events")) {
      if (!is_from_step(t, e.at("body"))) continue;
      w.nodes.journal.count_checked("deliveries", 1);
      const auto number = e.at("body").at(1).get<std::uint64_t>();
      p.got_ever.insert(number);
      p.got.insert(number);
      t.events.delivered(p.index, 0, number, t.nodes.at(e.at("body").at(0).get<std::string>()).index, 0);
    }
    if (const auto& wrong = t.judge.verdict()) return error{errc::bad_value, wrong->text};
    if (answer.at("events").empty()) return ok();
  }
}

/// Subscribes nodes to a topic and waits until each of them has joined and knows all others.
step_action topic_subscribe(step_reader& r) {
  const auto topic = r.topic();
  const auto nodes = r.required_nodes();
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto t, w.nodes.topics.get(topic));
    for (const auto& node : nodes) HANSE_CHECK(collect(*t, node, w));
    for (const auto& node : nodes)
      HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
        HANSE_TRY(const auto answer, w.nodes.ask(node, {{"command", "topic_list"}}, w.scope));
        for (const auto& known : answer.at("topics")) {
          if (known.at("topic") != t->identity) continue;
          const auto others = known.at("nodes").size();
          if (known.at("joined") == true && others + 1 >= nodes.size()) return std::string{};
          return node + ": it knows of " + std::to_string(others) + " others";
        }
        return node + ": the topic is not known there";
      }));
    return step_outcome{nodes.size(), std::to_string(nodes.size()) + " subscribers"};
  };
}

/// Publishes an event, which depends on everything that the node has delivered before.
expected<unit> publish(checked_topic& t, const std::string& node, std::size_t bytes, step_work& w) {
  auto& p = t.nodes.at(node);
  std::lock_guard in_order{p.publishing};
  if (p.follows) {
    HANSE_CHECK(collect(t, node, w));
  } else {
    std::lock_guard guard{p.mutex};
    renew(t, p, w.nodes.summary_of(node).starts);
  }
  std::unique_lock judging{t.mutex};
  const auto number = t.events.next();
  t.events.published(p.index, 0, true, 0);
  judging.unlock();
  const auto body = json::array({node, number, std::string(bytes, 'x')});
  const auto done = w.nodes.ask(node, {{"command", "topic_publish"}, {"topic", t.identity}, {"body", body}}, w.scope);
  if (done) return ok();
  judging.lock();
  t.events.latest_events_may_be_lost(p.index); // nobody knows whether it was published
  return done.error();
}

step_action topic_publish(step_reader& r) {
  const auto topic = r.topic(), node = r.node();
  const auto count = r.in.count("count", 1, 1'000'000, 1), every_ms = r.in.count("every_ms", 0, 60'000, 0);
  const auto bytes = r.in.count("bytes", 0, 512 * 1024, 0);
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto t, w.nodes.topics.get(topic));
    if (!t->awaited.empty()) // those that are down subscribe when they are checked
      for (const auto& subscriber : std::exchange(t->awaited, {}))
        if (!w.nodes.summary_of(subscriber).paused) (void)collect(*t, subscriber, w);
    auto next = steady_now();
    for (std::uint32_t i = 0; i < count; ++i) {
      HANSE_CHECK(publish(*t, node, bytes, w));
      // Takes turns, because nodes keep a limited number of events. A node that is down has none.
      const auto other = std::next(t->nodes.begin(), static_cast<std::ptrdiff_t>(t->turn++ % t->nodes.size()));
      if (other->second.follows && !w.nodes.summary_of(other->first).paused)
        if (const auto seen = collect(*t, other->first, w); !seen && seen.code() == errc::bad_value)
          return seen.error();
      next += milliseconds{every_ms};
      if (w.scope.abort.wait_until(std::min(next, w.scope.deadline))) return errc::cancelled;
    }
    return step_outcome{count, node + " published " + std::to_string(count)};
  };
}

/// Waits until these nodes have all published events that some node still has. Their order was checked on arrival.
step_action topic_check(step_reader& r) {
  const auto topic = r.topic();
  const auto nodes = r.required_nodes();
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto t, w.nodes.topics.get(topic));
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      for (auto& [name, p] : t->nodes) {
        const auto now = w.nodes.summary_of(name);
        std::lock_guard guard{p.mutex};
        renew(*t, p, now.running ? now.starts : 0);
      }
      for (const auto& node : nodes)
        if (const auto collected = collect(*t, node, w); !collected) {
          if (collected.code() == errc::bad_value) return collected.error();
          return to_string(collected.error());
        }
      std::lock_guard judging{t->mutex};
      for (const auto& node : nodes)
        if (auto missing = t->events.missing(t->nodes.at(node).index); !missing.empty()) return missing;
      if (t->has_liars) return std::string{}; // they may keep the history from a node that has restarted
      for (const auto& node : nodes)
        for (const auto& [other, p] : t->nodes)
          if (!std::ranges::includes(t->nodes.at(node).got_ever, p.got))
            return node + " lacks events that " + other + " has";
      return std::string{};
    }));
    std::lock_guard judging{t->mutex};
    return step_outcome{nodes.size(), std::to_string(t->events.next() - 1) + " events, " +
                                          std::to_string(t->events.deliveries()) +
                                          " deliveries in causal order, none missing"};
  };
}

} // namespace

void offer_topic(const sim::scenario& s, const sim::topic_rule& topic, const identity& id, step_work& w) {
  auto checked = std::make_shared<checked_topic>(to_string(id), node_names(s));
  for (const auto i : domain_nodes(s))
    if (in_group(s, i, topic.subscribers)) checked->awaited.push_back(node_name(s, i));
  w.nodes.topics.put(topic.name, std::move(checked));
}

step_kinds topic_steps() {
  return {{"topic_create", {topic_create, "Creates a topic with a key of its own, and tells a node of it."}},
          {"topic_subscribe", {topic_subscribe, "Subscribes nodes, and waits until each knows of the others."}},
          {"topic_publish", {topic_publish, "Publishes events in a topic."}},
          {"topic_check", {topic_check, "Waits until these nodes have all events, each once and in causal order."}}};
}

} // namespace hanse::app
