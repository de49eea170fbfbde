// What may end a run, after its readers were checked: commands that erase a topic, and keepers that go.
#include "generated/topics/endings.hpp"

#include "generated/topics/programs.hpp"

#include <algorithm>
#include <array>

namespace generated_topics {
namespace {

constexpr time_ms news_ms = 40'000; ///< in which all nodes that run hear of a change
constexpr int patience_s = 600;     ///< longer than the pause after which a lost roster is repeated

site& founder_of(fleet& f) {
  return f.sites.front();
}

/// Publishes again after a refusal. A node with a full quota refuses events until the new keeper has copied its log.
std::uint64_t publish_one(fleet& f, site& at, std::size_t size = 0) {
  for (int second = 0;; second += 2) {
    f.w.expect(second < patience_s, "a node takes events again");
    f.publish(at, {event{.size = size}});
    f.w.run_for(2'000);
    if (f.past.events.back().result != outcome::refused) return f.past.events.size() - 1;
  }
}

/// Returns what a new reader of the whole history has got when the event `last` has come, or when it gives up. The node
/// `late` returns meanwhile.
numbers history_at(fleet& f, const site& at, std::uint64_t last, site* late = nullptr) {
  f.add_reader({.got = {.name = {}, .history = whole_history}, .node = at.name, .is_polling = true});
  auto& r = f.readers.back();
  numbers got;
  for (int second = 0; second < patience_s && !got.contains(last); ++second) {
    f.w.run_for(1'000);
    if (late != nullptr && second == 40) f.repair(*late);
    f.poll(r, 1'000);
    for (const auto& x : r.got.items)
      if (!x.gap) got.insert(x.number);
  }
  return got;
}

/// Makes the founder the only keeper, with the default retention.
void leave_it_to_the_founder(fleet& f) {
  f.keep(founder_of(f), {});
  f.calm_down();
  for (auto* at : f.members()) {
    if (at != &founder_of(f) && at->keeps) f.end_keeping(*at);
    f.calm_down();
  }
}

/// A node that has the events misses the erasure, and also that the topic was without them.
void erase_behind_a_node(fleet& f, const std::function<void(hanse::node_topics&)>& erase_and_begin_again) {
  leave_it_to_the_founder(f);
  auto &founder = founder_of(f), &absent = *f.members().back();
  publish_one(f, absent);
  f.kill(absent);
  erase_and_begin_again(*f.w[founder.name].parts()->topics);
  f.calm_down();
  const numbers fresh{publish_one(f, absent)};
  for (auto* at : {&founder, &absent}) {
    for (int second = 0; second < patience_s && f.stored_at(*at) != fresh; second += 10) f.w.run_for(10'000);
    f.note_state(*at);
    f.w.expect(f.stored_at(*at) == fresh, "no disk has an erased event");
    f.w.expect(history_at(f, *at, *fresh.begin()) == fresh, "no erased event returns");
  }
}

void removed_topic(fleet& f) {
  erase_behind_a_node(f, [&f](hanse::node_topics& topics) {
    const auto advert = topics.report(f.topics.front())->info.advert;
    const auto owner = f.owner();
    const hanse::topic_ruling removal{owner.identity(), f.w.wall_ms(), advert.value.domain, advert.value.topic,
                                      hanse::topic_verdict::removed};
    f.w.expect(topics.erase(sign(removal, owner)).has_value(), "the owner erases the topic");
    f.w.run_for(2'000);
    f.w.expect(topics.add(advert).has_value(), "the founder creates the topic again");
    f.keep(founder_of(f), {});
  });
}

/// A node that has an event misses that the last keeper has ended, and that it has begun again.
void ended_keeping(fleet& f) {
  leave_it_to_the_founder(f);
  auto &founder = founder_of(f), &absent = *f.members().back();
  const auto number = publish_one(f, absent);
  f.kill(absent);
  f.w.expect(f.w[founder.name].parts()->topics->keep(f.topics.front(), false, true).has_value(),
             "the last keeper ends");
  f.w.run_for(2'000);
  f.keep(founder, {});
  f.calm_down();
  f.w.expect(history_at(f, absent, number).contains(number), "the end of a keeper erases nothing");
}

void departed_keeper(fleet& f) {
  auto &founder = founder_of(f), &last = *f.members().back();
  leave_it_to_the_founder(f);
  f.keep(last, {});
  f.calm_down();
  f.end_keeping(founder);
  f.calm_down();
  const auto number = publish_one(f, founder);
  f.w.run_for(news_ms);
  f.expel(last);
  f.w.run_for(news_ms);
  f.kill(founder);
  f.repair(founder);
  f.w.run_for(news_ms);
  f.keep(founder, {});
  f.w.expect(history_at(f, founder, number).contains(number), "the departure of a keeper erases nothing");
}

/// The next keeper knows that the founder has ended. It has never heard of another keeper, which has gone since.
void keeper_behind_a_departure(fleet& f) {
  if (f.members().size() < 3) return;
  auto &founder = founder_of(f), &next = *f.members().at(1), &last = *f.members().back();
  leave_it_to_the_founder(f);
  const auto number = publish_one(f, founder);
  f.w.run_for(news_ms);
  f.kill(next);
  f.keep(last, {});
  f.w.run_for(news_ms);
  f.w.expect(f.w[founder.name].parts()->topics->keep(f.topics.front(), false).has_value(), "a keeper hands over");
  founder.keeps.reset();
  f.w.run_for(news_ms);
  f.expel(last);
  f.repair(next);
  f.w.run_for(news_ms);
  f.keep(next, {});
  f.w.run_for(news_ms);
  f.w.expect(history_at(f, next, number).contains(number), "the departure of a keeper erases nothing");
}

void expiry_behind_a_keeper(fleet& f) {
  constexpr time_ms age_ms = 60'000;
  auto &founder = founder_of(f), &laptop = *f.members().back();
  leave_it_to_the_founder(f);
  for (auto* at : {&founder, &laptop}) f.keep(*at, {.age_ms = age_ms});
  f.calm_down();
  publish_one(f, founder);
  f.kill(laptop);
  f.w.run_for(age_ms);
  const auto number = publish_one(f, founder);
  f.w.expect(history_at(f, founder, number).contains(number),
             "an absent keeper does not hide a history that has expired");
}

/// The laptop has said that it lacks the event, although its retention would cover it.
void loss_behind_a_keeper(fleet& f) {
  auto &founder = founder_of(f), &laptop = *f.members().back();
  leave_it_to_the_founder(f);
  publish_one(f, founder);
  f.keep(founder, {.age_ms = 1});
  f.w.run_for(news_ms);
  for (auto* at : f.members()) f.kill(*at);
  f.w.sleep(8 * 86'400'000); // then the tails drop the event, too
  f.calm_down();
  f.w.run_for(news_ms);
  for (auto* at : {&founder, &laptop}) f.keep(*at, {});
  f.w.run_for(news_ms);
  f.kill(laptop);
  const auto number = publish_one(f, founder);
  f.w.expect(history_at(f, founder, number).contains(number), "a keeper's record speaks for it while it is absent");
}

/// The keeper has once read a sync file. Two other nodes meet without it, after their tails have dropped an event.
void meeting_after_a_file(fleet& f) {
  if (f.members().size() < 3) return;
  auto &founder = founder_of(f), &writer = *f.members().at(1), &laptop = *f.members().back();
  leave_it_to_the_founder(f);
  f.keep(writer, {});
  f.calm_down();
  f.carry_file(writer, founder, false);
  leave_it_to_the_founder(f);
  f.kill(laptop);
  const auto number = publish_one(f, writer);
  f.w.run_for(news_ms);
  for (auto* at : f.members())
    if (at != &writer) f.kill(*at); // after a restart, the writer would hold the event until the next receipt
  f.w.sleep(8 * 86'400'000);
  f.w.run_for(news_ms);
  f.repair(laptop);
  const auto last = publish_one(f, writer);
  f.w.expect(history_at(f, laptop, last, &founder).contains(number),
             "a sync file makes no reader skip what a keeper has");
}

/// Two keepers keep for a month. One publishes alone and is shut, and the other one then begins to keep for longer.
void retention_raised_behind_a_keeper(fleet& f) {
  constexpr hanse::topic_retention month{.age_ms = 30ULL * 86'400'000};
  auto &founder = founder_of(f), &laptop = *f.members().back();
  if (&laptop == &founder) return;
  leave_it_to_the_founder(f);
  for (auto* at : {&founder, &laptop}) f.keep(*at, month);
  f.calm_down();
  f.w.run_for(news_ms);
  for (auto* at : f.members())
    if (at != &laptop) f.kill(*at);
  const auto number = publish_one(f, laptop);
  f.kill(laptop);
  f.repair(founder);
  f.keep(founder, {});
  f.w.sleep(month.age_ms + 86'400'000);
  f.calm_down();
  f.w.expect(history_at(f, founder, number).contains(number), "an event that only one keeper has had does not expire");
  f.w.run_for(news_ms);
  f.w.expect(!f.stored_at(laptop).contains(number), "it expires when another keeper has it");
}

/// The only replica is away for longer than its retention. Meanwhile, a replica with a longer one begins.
void begin_behind_the_only_keeper(fleet& f, bool is_asleep) {
  constexpr hanse::topic_retention month{.age_ms = 30ULL * 86'400'000};
  auto &laptop = founder_of(f), &server = *f.members().back();
  if (&laptop == &server) return;
  leave_it_to_the_founder(f);
  f.keep(laptop, month);
  f.calm_down();
  f.w.run_for(news_ms);
  for (auto* at : f.members())
    if (at != &laptop) f.kill(*at);
  const auto number = publish_one(f, laptop);
  if (is_asleep)
    f.w.pause(laptop.name, true);
  else
    f.kill(laptop);
  f.repair(server);
  f.keep(server, {});
  f.w.run_for(2'000);
  f.kill(server);
  f.w.sleep(month.age_ms + 86'400'000);
  f.repair(laptop);
  f.w.run_for(3 * news_ms);
  f.w.expect(f.stored_at(laptop).contains(number), "a keeper that was away lets nothing expire while it is alone");
  f.calm_down();
  f.w.expect(history_at(f, server, number).contains(number), "a keeper that has begun meanwhile gets the event");
  for (int second = 0; second < patience_s && f.stored_at(laptop).contains(number); second += 10) f.w.run_for(10'000);
  f.w.expect(!f.stored_at(laptop).contains(number), "it expires when that keeper has it");
}

void keeper_behind_a_stop(fleet& f) {
  begin_behind_the_only_keeper(f, false);
}

void keeper_behind_a_sleep(fleet& f) {
  begin_behind_the_only_keeper(f, true);
}

void expired_large_event(fleet& f) {
  auto& founder = founder_of(f);
  leave_it_to_the_founder(f);
  f.keep(founder, {.age_ms = 10'000});
  const auto blocks = [&] { return f.w[founder.name].parts()->blocks->report()->store.puts; };
  const auto before = blocks();
  const auto number = publish_one(f, founder, 300'000);
  f.w.expect(f.stored_at(founder).contains(number), "a keeper has a large event");
  f.w.run_for(10'000);
  f.w.expect(!f.stored_at(founder).contains(number) && blocks() == before, "a large body ends with its event");
}

struct ending {
  const char* name;
  void (*perform)(fleet&);
};

constexpr std::array<ending, 11> endings{{{"removed_topic", removed_topic},
                                          {"ended_keeping", ended_keeping},
                                          {"departed_keeper", departed_keeper},
                                          {"expiry_behind_a_keeper", expiry_behind_a_keeper},
                                          {"loss_behind_a_keeper", loss_behind_a_keeper},
                                          {"expired_large_event", expired_large_event},
                                          {"keeper_behind_a_departure", keeper_behind_a_departure},
                                          {"meeting_after_a_file", meeting_after_a_file},
                                          {"retention_raised_behind_a_keeper", retention_raised_behind_a_keeper},
                                          {"keeper_behind_a_stop", keeper_behind_a_stop},
                                          {"keeper_behind_a_sleep", keeper_behind_a_sleep}}};

} // namespace

void draw_ending(fleet& f, hanse::seeded_random& random) {
  const auto drawn = random.below(12);
  if (drawn < endings.size() && f.topics.size() == 1 && f.w.number_fault(endings.at(drawn).name))
    endings.at(drawn).perform(f);
}

} // namespace generated_topics
