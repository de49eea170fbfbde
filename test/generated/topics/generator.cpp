// Generates histories of a few nodes with a kept topic. Each seed draws a subset of what users and operators do, and of
// what goes wrong. After healing, each reader's events and gaps together must be what it is owed, in causal order.
// At last, time passes, and the events must expire.
#include "generated/generator.hpp"
#include "generated/topics/endings.hpp"

#include <array>
#include <iostream>

namespace generated_topics {
namespace {

constexpr int steps_per_seed = 16;
constexpr time_ms day_ms = 86'400'000;
constexpr std::size_t many_topics = 70;

/// What one step of a run works with. It has randomness of its own, so leaving out one step does not change the others.
struct step {
  fleet& f;
  hanse::seeded_random random;
  std::vector<std::function<void()>>& pending; ///< second halves of steps, such as the restore after a backup
  bool has_answers = false;

  bool one_in(std::uint64_t count) { return random.below(count) == 0; }

  site& any_site() {
    const auto all = f.members();
    return *all.at(random.below(all.size()));
  }

  /// Prefers a node that runs, so that faults last.
  site& ready_site() {
    for (int tries = 0; tries < 8; ++tries)
      if (auto& at = any_site(); f.is_ready(at)) return at;
    auto& at = any_site();
    f.repair(at);
    return at;
  }

  event any_event() {
    return {.topic = random.below(f.topics.size()),
            .size = random.below(one_in(4) ? 1'000 : 50),
            .wants_answer = has_answers && one_in(4)};
  }

  void repair_later(site& at) {
    pending.emplace_back([&all = f, &at] { all.repair(at); });
  }
};

// --- publishers ---

void publish_some(step& s, std::uint64_t count) {
  std::vector<event> burst(count);
  for (auto& e : burst) e = s.any_event();
  s.f.publish(s.ready_site(), std::move(burst));
}

void burst(step& s) {
  s.has_answers = false;
  publish_some(s, 10 + s.random.below(s.one_in(8) ? 300 : 40));
}

void large_event(step& s) {
  const event large{.size = (256 << 10) + s.random.below(100'000)};
  s.f.publish(s.ready_site(), {event{}, large, event{}});
}

site& site_with_clerk(step& s) {
  auto& at = s.ready_site();
  s.f.hire_clerk(at, s.one_in(3) ? 0 : whole_history);
  return at;
}

void turns(step& s) {
  auto& at = site_with_clerk(s);
  for (auto count = 1 + s.random.below(4); count > 0; --count) s.f.order_turn(at, s.any_event(), false);
  if (!s.one_in(3)) return;
  s.f.w.run_for(s.random.below(30)); // between the commit and the publication
  s.f.kill(at);
  s.repair_later(at);
}

void undone_turn(step& s) {
  auto& at = site_with_clerk(s);
  for (const bool is_undone : {false, true, false}) s.f.order_turn(at, s.any_event(), is_undone);
}

// --- readers ---

reader any_reader(step& s, std::uint32_t history) {
  reader r{.got = {.name = {}, .history = history}, .node = s.ready_site().name};
  r.is_polling = s.one_in(3);
  r.has_answers = s.has_answers && s.one_in(2);
  if (history == whole_history && s.one_in(2)) {
    r.cursor.emplace().topic = s.f.topics.front();
    r.has_start = true;
  }
  return r;
}

void reader_of_all(step& s) {
  s.f.add_reader(any_reader(s, whole_history));
}

void reader_from_now(step& s) {
  s.f.add_reader(any_reader(s, 0));
}

void reader_of_some(step& s) {
  s.f.add_reader(any_reader(s, 1 + static_cast<std::uint32_t>(s.random.below(12))));
}

void slow_reader(step& s) {
  const auto handling_ms = 20 + s.random.below(200);
  if (s.one_in(2)) return s.f.slow_down_clerk(site_with_clerk(s), handling_ms);
  auto r = any_reader(s, s.one_in(2) ? 0 : whole_history);
  r.handling_ms = handling_ms;
  s.f.add_reader(std::move(r));
}

void moved_reader(step& s) {
  if (s.f.readers.empty()) return reader_of_all(s);
  auto& to = s.ready_site();
  s.f.move_reader(s.f.readers.at(s.random.below(s.f.readers.size())), to);
}

void durable_reader(step& s) {
  site_with_clerk(s);
}

void follow_all_topics(fleet& f, const site& at) {
  for (std::size_t topic = 0; topic < f.topics.size(); ++topic)
    f.add_reader({.got = {.name = {}, .topic = topic, .history = whole_history}, .node = at.name, .is_polling = true});
}

// --- keepers ---

void keeper(step& s) {
  if (auto& at = s.ready_site(); !at.keeps) s.f.keep(at, {});
}

void retention(step& s) {
  hanse::topic_retention wanted;
  if (s.one_in(2))
    wanted.age_ms = s.one_in(2) ? 2'000 + s.random.below(20'000) : (1 + s.random.below(10)) * day_ms;
  else
    wanted.size_bytes = 1'000 + s.random.below(10'000);
  for (auto* at : s.f.members())
    if (at->keeps && s.f.is_ready(*at) && !s.one_in(4)) s.f.keep(*at, wanted);
}

void ended_keeper(step& s) {
  auto& at = s.ready_site();
  if (!at.keeps) return s.f.keep(at, {});
  if (!s.f.has_other_keeper(at)) s.f.calm_down();
  s.f.end_keeping(at);
}

// --- faults ---

void paused_node(step& s) {
  auto& at = s.ready_site();
  if (s.one_in(2))
    s.f.w.pause(at.name, true);
  else
    s.f.w.set_commit_time(at.name, 50, 500);
  s.repair_later(at);
}

void killed_node(step& s) {
  auto& at = s.any_site();
  s.f.kill(at);
  s.repair_later(at);
}

void stopped_node(step& s) {
  auto& at = s.ready_site();
  s.f.stop(at);
  s.repair_later(at);
}

/// No node is left that has anything in its memory.
void power_cut(step& s) {
  for (auto* at : s.f.members()) s.f.kill(*at);
  for (auto* at : s.f.members()) s.one_in(3) ? s.repair_later(*at) : s.f.repair(*at);
}

void split(step& s) {
  std::array<std::set<std::string>, 2> sides;
  for (const auto& at : s.f.sites) sides.at(s.random.below(2)).insert(at.name);
  s.f.w.network().partition(sides[0], sides[1], false, s.f.w.now_ms());
  s.pending.emplace_back([&w = s.f.w] { w.heal(); });
}

/// Both sides publish before and after the weeks, and have time to give up on each other.
void split_of_weeks(step& s) {
  split(s);
  for (int i = 0; i < 3; ++i) publish_some(s, 2);
  s.f.w.run_for(s.one_in(4) ? 700'000 : 40'000);
  s.f.w.sleep((7 + s.random.below(15)) * day_ms);
  s.f.w.run_for(s.random.below(5'000));
  for (int i = 0; i < 3; ++i) publish_some(s, 2);
}

/// Lets only these two nodes reach each other.
void let_meet(fleet& f, const site& one, const site& other) {
  f.w.heal();
  for (const auto& alone : f.sites) {
    std::set<std::string> rest;
    for (const auto& at : f.sites)
      if (&at != &alone) rest.insert(at.name);
    if (&alone != &one && &alone != &other) f.w.network().partition({alone.name}, rest, false, f.w.now_ms());
  }
}

/// Nodes meet only in pairs, sometimes after their tails have dropped what a keeper has.
void meetings(step& s) {
  for (auto count = 2 + s.random.below(3); count > 0; --count) {
    auto &one = s.ready_site(), &other = s.ready_site();
    let_meet(s.f, one, other);
    s.f.w.run_for(2'000); // an engine gives up a message that has been under way for a week
    if (s.one_in(3)) s.f.w.sleep(8 * day_ms);
    s.f.publish(one, {s.any_event()});
    s.f.w.run_for(s.one_in(2) ? 40'000 : 5'000);
  }
  s.pending.emplace_back([&w = s.f.w] { w.heal(); });
}

/// A keeper that has no link gets a file. Its readers do not wait for other keepers until it has met them again.
void sync_file(step& s) {
  s.f.calm_down();
  auto &from = s.ready_site(), &to = s.ready_site();
  if (&from == &to || s.f.topics.size() > 1) return;
  for (auto* at : {&from, &to})
    if (!at->keeps) s.f.keep(*at, {});
  s.f.calm_down();
  s.f.w.run_for(40'000);
  let_meet(s.f, from, from);
  s.f.publish(from, {s.any_event()});
  s.f.w.run_for(2'000);
  s.f.carry_file(from, to, s.one_in(2));
  s.f.calm_down();
  s.f.w.run_for(40'000);
}

/// Returns three different nodes in a random order, or none if there are fewer.
std::vector<site*> three_sites(step& s) {
  s.f.calm_down();
  auto all = s.f.members();
  std::rotate(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(s.random.below(all.size())), all.end());
  all.resize(all.size() < 3 ? 0 : 3);
  return all;
}

hanse::topic_retention retention_of_laptop(step& s) {
  return s.one_in(3) ? hanse::topic_retention{.size_bytes = 500} : hanse::topic_retention{.age_ms = 30 * day_ms};
}

/// A laptop keeps less than the server. It writes without a link, and stays shut for five weeks.
void holiday(step& s) {
  const auto three = three_sites(s);
  if (three.empty()) return;
  auto &server = *three[0], &laptop = *three[1];
  s.f.keep(server, {});
  s.f.keep(laptop, retention_of_laptop(s));
  s.f.calm_down();
  let_meet(s.f, laptop, s.one_in(2) ? laptop : *three[2]);
  s.f.publish(laptop, {s.any_event(), s.any_event(), s.any_event()});
  s.f.w.run_for(5'000);
  s.f.kill(laptop);
  s.f.w.sleep(35 * day_ms);
}

/// The old server ends while the new one lacks the history. Until then, it meets only a laptop that keeps less.
void hasty_handover(step& s) {
  const auto three = three_sites(s);
  if (three.empty()) return;
  auto &old = *three[0], &laptop = *three[1], &next = *three[2];
  for (auto* at : {&old, &next}) s.f.keep(*at, {});
  s.f.keep(laptop, retention_of_laptop(s));
  s.f.calm_down();
  let_meet(s.f, old, laptop);
  s.f.w.run_for(2'000);
  s.f.publish(s.one_in(2) ? old : laptop, {s.any_event(), s.any_event(), s.any_event()});
  s.f.w.run_for(10'000);
  s.f.w.sleep(35 * day_ms);
  s.f.w.run_for(10'000);
  s.f.end_keeping(old);
  s.f.w.run_for(10'000);
}

void restored_backup(step& s) {
  if (s.f.past.kept_ms == never) s.f.calm_down();
  auto& at = s.ready_site();
  if (at.has_backup) return;
  s.pending.emplace_back([&f = s.f, &at, copy = s.f.back_up(at)] {
    f.restore(at, copy);
    f.repair(at);
  });
}

void lost_disk(step& s) {
  if (s.f.past.kept_ms == never) s.f.calm_down();
  for (auto* at : s.f.members()) {
    if (at == &s.f.sites.front() || !at->keeps) continue;
    s.f.lose_disk(*at);
    return s.repair_later(*at);
  }
}

void expelled_publisher(step& s) {
  auto& at = s.any_site();
  if (&at != &s.f.sites.front() && s.f.members().size() > 2 && s.f.has_other_keeper(at)) s.f.expel(at);
}

// --- changes that a member misses ---

/// Returns a node that runs, is linked to the founder, and is not the founder itself if there is a choice.
site& present_site(step& s, const site& away) {
  auto all = s.f.members();
  std::erase(all, &away);
  return *all.at(all.size() == 1 ? 0 : 1 + s.random.below(all.size() - 1));
}

/// A member is off, asleep or cut off during the change. It may meet only one other node at first.
template <void (*Change)(step&, site& present)>
void behind_a_member(step& s) {
  auto& f = s.f;
  f.calm_down();
  auto& away = *f.members().at(1 + s.random.below(f.members().size() - 1));
  const auto absence = s.random.below(4);
  f.w.note(away.name + " is away");
  if (absence == 0) f.kill(away);
  if (absence == 1) f.stop(away);
  if (absence == 2) f.w.pause(away.name, true);
  if (absence == 3) f.w.cut_off(away.name);
  const auto publish_on_both_sides = [&] {
    f.publish(present_site(s, away), {s.any_event(), s.any_event()});
    if (f.is_ready(away)) f.publish(away, {s.any_event()});
    f.w.run_for(s.one_in(4) ? 40'000 : 2'000);
  };
  publish_on_both_sides();
  Change(s, present_site(s, away));
  publish_on_both_sides();
  if (s.one_in(4)) f.w.sleep(8 * day_ms);
  if (s.one_in(2)) let_meet(f, away, present_site(s, away));
  f.repair(away);
  publish_on_both_sides();
  f.calm_down();
}

void join_newcomer(step& s, site&) {
  auto& newcomer = s.f.add_site();
  if (s.one_in(2)) s.f.keep(newcomer, {});
  s.f.publish(newcomer, {s.any_event()});
}

void promote_member(step& s, site& present) {
  if (&present != &s.f.sites.front()) s.f.promote(present);
}

void expel_member(step& s, site& present) {
  if (&present != &s.f.sites.front() && s.f.has_other_keeper(present)) s.f.expel(present);
}

void change_keeping(step& s, site& present) {
  if (present.keeps && s.one_in(2)) return s.f.end_keeping(present);
  s.f.keep(present, s.one_in(2) ? hanse::topic_retention{} : retention_of_laptop(s));
}

void change_advert(step& s, site&) {
  s.f.change_dissemination();
}

void change_owner(step& s, site&) {
  s.f.change_owner();
}

struct feature {
  const char* name;
  std::uint32_t permille; ///< of the seeds have it
  void (*perform)(step&);
};

constexpr std::array<feature, 22> features{{
    {"burst", 400, burst},
    {"large_event", 80, large_event},
    {"turns", 500, turns},
    {"undone_turn", 200, undone_turn},
    {"reader_of_all", 600, reader_of_all},
    {"reader_from_now", 400, reader_from_now},
    {"reader_of_some", 400, reader_of_some},
    {"slow_reader", 300, slow_reader},
    {"moved_reader", 400, moved_reader},
    {"durable_reader", 400, durable_reader},
    {"keeper", 500, keeper},
    {"retention", 300, retention},
    {"ended_keeper", 200, ended_keeper},
    {"pause", 300, paused_node},
    {"kill", 500, killed_node},
    {"stop", 300, stopped_node},
    {"power_cut", 200, power_cut},
    {"split", 500, split},
    {"split_of_weeks", 200, split_of_weeks},
    {"restored_backup", 300, restored_backup},
    {"lost_disk", 200, lost_disk},
    {"expelled_publisher", 200, expelled_publisher},
}};

/// These follow the steps, in this order.
constexpr std::array<feature, 3> last_features{
    {{"sync_file", 200, sync_file}, {"meetings", 400, meetings}, {"new_keeper", 300, keeper}}};

/// Steps in which the keepers' retentions differ. They come after `last_features`.
constexpr std::array<feature, 2> uneven_features{{{"holiday", 150, holiday}, {"hasty_handover", 150, hasty_handover}}};

/// Each change of the domain or of its keepers, while a member is away. These come last.
constexpr std::array<feature, 6> missed_changes{{
    {"missed_newcomer", 150, behind_a_member<join_newcomer>},
    {"missed_promotion", 100, behind_a_member<promote_member>},
    {"missed_expulsion", 150, behind_a_member<expel_member>},
    {"missed_keeping", 200, behind_a_member<change_keeping>},
    {"missed_advert", 100, behind_a_member<change_advert>},
    {"missed_successor", 100, behind_a_member<change_owner>},
}};

/// What all runs have done, so that a reader of the output sees that the checker had work.
struct totals {
  std::uint64_t confirmed = 0, excused = 0, deliveries = 0, gaps = 0;

  void add(const fleet& f) {
    for (const auto& e : f.past.events) {
      confirmed += e.result == outcome::confirmed ? 1 : 0;
      excused += e.result == outcome::confirmed && (e.may_vanish || !e.is_promised) ? 1 : 0;
    }
    for (const auto& r : f.readers)
      for (const auto& x : r.got.items) ++(x.gap ? gaps : deliveries);
  }
};

/// The readers must be complete without a new event that tells them what they lack. Then newcomers read everything, and
/// all readers must still get new events.
void heal_and_check(fleet& f) {
  f.calm_down();
  f.await_promises();
  for (const auto* at : f.members())
    if (at->keeps || at == f.members().back()) follow_all_topics(f, *at);
  for (auto* at : f.members()) f.publish(*at, {event{}});
  f.await_promises();
}

void let_events_expire(fleet& f, hanse::seeded_random& random) {
  f.calm_down();
  const auto& measure = *f.members().at(random.below(f.members().size()));
  f.await_expiry(measure, random.below(2) == 0);
}

void run_seed(hanse::test::world& w, totals& seen) {
  hanse::seeded_random plan{w.random().next_u64()};
  std::vector<feature> chosen;
  while (chosen.empty())
    for (const auto& f : features)
      if (plan.below(1000) < f.permille) chosen.push_back(f);
  auto copy = plan;
  hanse::seeded_random more{
      ~copy.next_u64()}; // leaves `plan` as it is, so that the seeds of mended defects mean the same
  const auto draws = [&](std::uint64_t one_in, const char* name) {
    return plan.below(one_in) == 0 && w.number_fault(name);
  };
  const bool has_many_topics = draws(30, "many_topics");
  const auto nodes = 3 + plan.below(has_many_topics ? 1 : 3);
  if (draws(2, "tiny_limits") && !has_many_topics) w.use_tiny_limits(nodes);
  const bool has_answers = draws(2, "answers");
  fleet f{w, nodes, has_many_topics ? many_topics : 1};
  f.keep(f.sites.at(plan.below(nodes)), {});
  if (!draws(8, "early_start")) f.calm_down();

  std::vector<std::function<void()>> pending;
  for (int i = 0; i < steps_per_seed; ++i) {
    const auto when = " in step " + std::to_string(i);
    step users{f, hanse::seeded_random{plan.next_u64()}, pending, has_answers};
    if (w.number_fault("publish" + when))
      for (auto count = users.random.below(3); count > 0; --count)
        publish_some(users, has_many_topics ? 10 : 1 + users.random.below(2));
    step s{f, hanse::seeded_random{plan.next_u64()}, pending, has_answers};
    w.run_for(s.random.below(s.one_in(2) ? 60 : 2'000));
    const auto& next = chosen.at(s.random.below(chosen.size()));
    if (w.number_fault(next.name + when)) next.perform(s);
    for (auto& r : f.readers)
      if (users.one_in(2)) f.poll(r, 1 + static_cast<std::uint32_t>(users.random.below(8)));
    if (plan.below(3) == 0 && !pending.empty()) {
      const auto finish = pending.begin() + static_cast<std::ptrdiff_t>(s.random.below(pending.size()));
      const auto second_half = std::move(*finish);
      pending.erase(finish);
      second_half();
    }
    if (i == 3 && f.past.kept_ms == never) f.calm_down();
  }
  for (const auto& second_half : std::exchange(pending, {})) second_half();
  const auto perform = [&](const auto& all, hanse::seeded_random& random) {
    for (const auto& last : all) {
      step s{f, hanse::seeded_random{random.next_u64()}, pending, has_answers};
      if (random.below(1000) < last.permille && !has_many_topics && w.number_fault(last.name)) last.perform(s);
    }
  };
  perform(last_features, more);
  hanse::seeded_random uneven{copy.next_u64()};
  perform(uneven_features, uneven);
  heal_and_check(f);
  hanse::seeded_random later{copy.next_u64()};
  const auto events = f.past.events.size();
  perform(missed_changes, later);
  if (f.past.events.size() != events) heal_and_check(f);
  seen.add(f);
  // Most endings leave a single keeper, and expiry leaves them few events to erase. So either may come first.
  const bool expires_first = later.below(3) != 0;
  if (expires_first) let_events_expire(f, later);
  draw_ending(f, more);
  if (!expires_first) let_events_expire(f, later);
}

} // namespace
} // namespace generated_topics

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  const auto seen = std::make_shared<generated_topics::totals>();
  const auto report = [seen](std::uint64_t) {
    std::cout << seen->confirmed << " confirmed events, of which " << seen->excused << " could vanish; "
              << seen->deliveries << " deliveries and " << seen->gaps << " gaps" << std::endl;
    return true;
  };
  return {.run = [seen](hanse::test::world& w) { generated_topics::run_seed(w, *seen); }, .report_coverage = report};
}
