// The steps that create topics, subscribe to them, publish, and check what was delivered.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/domains.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/lab/checks/event_invariants.hpp"
#include "hanse/lab/checks/kept_history.hpp"
#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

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
    sim::chain_places places;              ///< how far it has got in this life; likewise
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
  bool is_kept = false, has_retention = false;
  sim::confirmed_events confirmed; ///< since the topic is kept
};

namespace {

/// Creates a topic with a key of its own, and adds it at `node`.
step_action topic_create(step_reader& r) {
  const auto topic = r.in.required_text("topic"), domain = r.domain(), node = r.node();
  const auto publishers = r.in.texts("publishers");
  for (const auto& name : publishers) r.check("publishers", "node", r.names.nodes, name);
  r.names.topics.push_back(topic);
  return [=, names = r.names.nodes](step_work& w) -> step_result {
    const auto key = key_pair::generate(w.nodes.platform().random());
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
    HANSE_CHECK(w.nodes.ask(node, topic_add_request{sign(a, key).wire}, w.scope));
    auto checked = std::make_shared<checked_topic>(to_string(a.topic), names);
    const auto& plan = w.nodes.plan();
    checked->has_liars = !plan.is_judged && std::ranges::any_of(plan.actions, &sim::action::is<sim::liar_fault>);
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
  p.places.clear();
}

/// Returns whether an item is an event that a step has published. The work and engines may use the same topic.
bool is_from_step(const checked_topic& t, const subscription_item& item) {
  if (!item.body || !item.publisher || !item.epoch || !item.seq) return false;
  const auto& body = *item.body;
  return body.is_array() && body.size() == 3 && body[0].is_string() && body[1].is_number_unsigned() &&
         t.nodes.contains(body[0].get<std::string>());
}

/// Fetches what a node has delivered since the last call, and subscribes it first if necessary. Errors also:
/// `bad_value` if the checkers find a violation.
expected<unit> collect(checked_topic& t, const std::string& node, step_work& w) {
  auto& p = t.nodes.at(node);
  std::lock_guard guard{p.mutex};
  renew(t, p, w.nodes.state_of(node).starts);
  if (p.subscription == 0) {
    const topic_subscribe_request request{.topic = t.identity, .history = topic_history_max};
    HANSE_TRY(const auto opened, w.nodes.ask(node, request, w.scope));
    p.subscription = opened.subscription;
    std::lock_guard judging{t.mutex};
    p.follows = true;
    t.events.subscribed(p.index, 0);
    t.events.joined(p.index, 0);
  }
  while (true) {
    auto fetched = w.nodes.ask(node, topic_events_request{p.subscription}, w.scope);
    if (!fetched && fetched.code() == errc::not_found) renew(t, p, 0); // the node has dropped an idle subscription
    HANSE_TRY(const auto answer, std::move(fetched));
    if (answer.missed != 0) return error{errc::queue_full, node + " delivered more than was fetched"};
    std::lock_guard judging{t.mutex};
    for (const auto& e : answer.events) {
      if (!is_from_step(t, e)) continue;
      w.nodes.journal.count_checked("deliveries", 1);
      const auto number = e.body->at(1).get<std::uint64_t>();
      p.got_ever.insert(number);
      p.got.insert(number);
      p.places[{*e.publisher, *e.epoch}] = *e.seq;
      t.events.delivered(p.index, 0, number, t.nodes.at(e.body->at(0).get<std::string>()).index, 0);
    }
    if (const auto& wrong = t.judge.verdict()) return error{errc::bad_value, wrong->text};
    if (answer.events.empty()) return ok();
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
        const auto known = w.nodes.ask(node, topic_show_request{t->identity}, w.scope);
        if (known.code() == errc::not_found) return node + ": the topic is not known there";
        if (!known) return known.error();
        if (known->joined && known->nodes.size() + 1 >= nodes.size()) return std::string{};
        return node + ": it knows of " + std::to_string(known->nodes.size()) + " others";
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
    renew(t, p, w.nodes.state_of(node).starts);
  }
  std::unique_lock judging{t.mutex};
  const auto number = t.events.next();
  t.events.published(p.index, 0, true, 0);
  std::optional<sim::confirmed_event> kept;
  if (t.is_kept) kept = sim::confirmed_event{node, p.places};
  judging.unlock();
  topic_publish_request request{.topic = t.identity};
  request.body.emplace(json::array({node, number, std::string(bytes, 'x')}));
  const auto done = w.nodes.ask(node, request, w.scope);
  judging.lock();
  if (done && kept) t.confirmed.emplace(number, *std::move(kept));
  if (done) return ok();
  t.events.latest_events_may_be_lost(p.index); // nobody knows whether it was published
  return done.error();
}

step_action topic_publish(step_reader& r) {
  const auto topic = r.topic(), node = r.node();
  const auto count = r.in.count("count", 1, 1'000'000, 1), every_ms = r.in.count("every_ms", 0, 60'000, 0);
  const auto bytes = r.in.count("bytes", 0, 512 * 1024, 0);
  return [=](step_work& w) -> step_result {
    auto next = steady_now();
    for (std::uint32_t i = 0; i < count; ++i) {
      HANSE_CHECK(publish_checked(topic, node, bytes, w));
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
        const auto now = w.nodes.state_of(name);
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

/// Returns what keeps a running member of the topic's domain from storing its events, or an empty text.
std::string unaware_of_keepers(const checked_topic& t, const std::string& node, const std::string& domain,
                               step_work& w) {
  if (const auto now = w.nodes.state_of(node); !now.running || now.paused) return {};
  const auto status = w.nodes.ask(node, domain_status_request{domain}, w.scope);
  if (!status || status->domains.at(0).role != "member") return {};
  const auto shown = w.nodes.ask(node, topic_show_request{t.identity}, w.scope);
  return shown && !shown->keepers.empty() ? std::string{} : node + " does not know that the topic is kept";
}

/// Lets nodes keep a topic, and waits until all running members know that it is kept.
step_action topic_keep_step(step_reader& r) {
  const auto topic = r.topic();
  const auto nodes = r.required_nodes();
  const auto read_limit = [&r](const char* key) {
    const auto limit = r.in.number(key, 1, topic_retention::unlimited, 0);
    return limit == 0 ? std::nullopt : std::optional{retention_limit{limit}};
  };
  const auto age_ms = read_limit("age_ms"), size_bytes = read_limit("bytes");
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto t, w.nodes.topics.get(topic));
    const topic_keep_request request{.topic = t->identity, .wanted = true, .age_ms = age_ms, .size_bytes = size_bytes};
    std::string domain;
    for (const auto& node : nodes) {
      HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
        const auto shown = w.nodes.ask(node, topic_show_request{t->identity}, w.scope);
        if (!shown) return to_string(shown.error());
        domain = to_string(shown->domain);
        return std::string{};
      }));
      HANSE_CHECK(w.nodes.ask(node, request, w.scope));
    }
    for (const auto& member : t->nodes)
      HANSE_CHECK(
          wait_until(w, [&]() -> expected<std::string> { return unaware_of_keepers(*t, member.first, domain, w); }));
    std::lock_guard judging{t->mutex};
    t->is_kept = true;
    t->has_retention = t->has_retention || age_ms || size_bytes;
    return step_outcome{nodes.size(), std::to_string(nodes.size()) + " log replicas"};
  };
}

/// Gives `reading` what a subscription has delivered. Errors also: `bad_value` if that is wrong.
expected<unit> continue_reading(const checked_topic& t, const std::string& node, std::uint64_t subscription,
                                sim::history_reading& reading, step_work& w) {
  while (true) {
    const topic_events_request request{subscription, events_at_once_max};
    HANSE_TRY(const auto answer, w.nodes.ask(node, request, w.scope));
    if (answer.events.empty()) return ok();
    for (const auto& e : answer.events) {
      std::string wrong;
      if (const auto& gap = e.gap) {
        wrong = reading.gap({gap->publisher, gap->epoch}, gap->first, gap->last, gap->reason);
      } else if (is_from_step(t, e)) {
        w.nodes.journal.count_checked("deliveries", 1);
        wrong = reading.event({*e.publisher, *e.epoch}, *e.seq, e.body->at(1).get<std::uint64_t>());
      }
      if (!wrong.empty()) return error{errc::bad_value, node + ": " + wrong};
    }
  }
}

/// Reads a topic from its beginning at `node`, and begins again if the node restarts. Returns how many of the confirmed
/// events have expired.
expected<std::size_t> read_kept_history(const checked_topic& t, const std::string& node,
                                        const sim::history_reading& unread, step_work& w) {
  auto reading = unread;
  std::uint64_t subscription = 0;
  std::uint32_t life = 0;
  HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
    if (const auto starts = w.nodes.state_of(node).starts; subscription == 0 || life != starts) {
      const topic_subscribe_request request{.topic = t.identity, .cursor = t.identity + ";0", .notices = true};
      const auto opened = w.nodes.ask(node, request, w.scope);
      if (!opened) return to_string(opened.error());
      subscription = opened->subscription;
      life = starts;
      reading = unread;
    }
    if (const auto read = continue_reading(t, node, subscription, reading, w); !read) {
      if (read.code() == errc::bad_value) return read.error();
      subscription = 0;
      return to_string(read.error());
    }
    const auto missing = reading.missing();
    return missing.empty() ? missing : node + ": " + missing;
  }));
  (void)w.nodes.ask(node, topic_unsubscribe_request{subscription}, w.scope);
  return reading.unread();
}

/// Checks that each of these nodes can read all events that were confirmed since the topic is kept.
step_action topic_history_step(step_reader& r) {
  const auto topic = r.topic();
  const auto nodes = r.required_nodes();
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto t, w.nodes.topics.get(topic));
    std::unique_lock judging{t->mutex};
    if (!t->is_kept) return error{errc::bad_value, "no step topic_keep has kept " + topic};
    const auto confirmed = t->confirmed;
    const bool may_expire = t->has_retention;
    judging.unlock();
    std::map<std::string, std::string> identities;
    for (const auto& [number, e] : confirmed)
      if (!identities.contains(e.node)) {
        HANSE_TRY(identities[e.node], w.nodes.identity_of({e.node, ""}, w.scope));
      }
    const sim::history_reading unread{confirmed, identities, may_expire};
    std::size_t expired = 0;
    for (const auto& node : nodes) {
      HANSE_TRY(const auto count, read_kept_history(*t, node, unread, w));
      expired = std::max(expired, count);
    }
    return step_outcome{nodes.size(), std::to_string(confirmed.size()) +
                                          " confirmed events, each once and in causal order" +
                                          (expired == 0 ? "" : "; up to " + std::to_string(expired) + " have expired")};
  };
}

} // namespace

expected<unit> publish_checked(const std::string& topic, const std::string& node, std::size_t bytes, step_work& w) {
  HANSE_TRY(const auto t, w.nodes.topics.get(topic));
  if (!t->awaited.empty()) // those that are down subscribe when they are checked
    for (const auto& subscriber : std::exchange(t->awaited, {}))
      if (!w.nodes.state_of(subscriber).paused) (void)collect(*t, subscriber, w);
  HANSE_CHECK(publish(*t, node, bytes, w));
  // Takes turns, because nodes keep a limited number of events. A node that is down has none.
  const auto other = std::next(t->nodes.begin(), static_cast<std::ptrdiff_t>(t->turn++ % t->nodes.size()));
  if (!other->second.follows || w.nodes.state_of(other->first).paused) return ok();
  const auto seen = collect(*t, other->first, w);
  return seen.code() == errc::bad_value ? seen : ok();
}

void offer_topic(const sim::scenario& s, const sim::topic_rule& topic, const identity& id, step_work& w) {
  auto checked = std::make_shared<checked_topic>(to_string(id), node_names(s));
  for (const auto i : domain_nodes(s))
    if (in_group(s, i, topic.subscribers)) checked->awaited.push_back(node_name(s, i));
  w.nodes.topics.put(topic.name, std::move(checked));
}

step_kinds topic_steps() {
  return {{"topic_create", {topic_create, "Creates a topic with a key of its own, and tells a node of it."}},
          {"topic_subscribe", {topic_subscribe, "Subscribes nodes, and waits until each knows of the others."}},
          {"topic_keep", {topic_keep_step, "Lets nodes keep a topic, and waits until all running members know."}},
          {"topic_history",
           {topic_history_step, "Reads a kept topic from its beginning, and expects every confirmed event."}},
          {"topic_publish", {topic_publish, "Publishes events in a topic."}},
          {"topic_check", {topic_check, "Waits until these nodes have all events, each once and in causal order."}}};
}

} // namespace hanse::app
