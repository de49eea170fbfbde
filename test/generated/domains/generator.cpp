// Generates years in the life of a domain. Each seed draws some of the things that users, operators and the owner do.
// After each of them, all members must have what the model says. At the end, so must a newcomer, and it must be able to
// write. Then a member is away during some changes of the domain, and must catch up.
#include "generated/generator.hpp"
#include "generated/domains/club.hpp"

#include <hanse/actors/node_parts.hpp>
#include <hanse/lab/world/disk.hpp>

#include <algorithm>
#include <array>
#include <iostream>

namespace generated_domains {
namespace {

constexpr int steps_per_seed = 8, absences_per_seed = 2;
constexpr std::uint64_t keys = 5;
constexpr hanse::member_level reader_level = 200;

using news_actor = caf::typed_actor<caf::result<void>(std::string)>;

/// What one step works with. It has randomness of its own, so leaving out one step does not change the others.
struct step {
  club& c;
  hanse::seeded_random random;

  bool one_in(std::uint64_t count) { return random.below(count) == 0; }
  person& any_of(const people& group) { return *group.at(random.below(group.size())); }

  people writers_in(people group) const {
    std::erase_if(group, [this](const person* p) { return !c.may_write(*p); });
    return group;
  }

  people others_than(const person& p) const {
    auto group = c.members();
    std::erase(group, &p);
    return group;
  }

  /// A member other than the introducer.
  person& any_guest() {
    while (c.members().size() < 3) c.add_member();
    c.await_agreement();
    return any_of(others_than(*c.introducer));
  }

  hanse::value_change any_change() {
    hanse::value_change change{"key" + std::to_string(random.below(keys)), {}};
    if (!one_in(4)) change.value = std::to_string(random.below(1'000'000));
    return change;
  }

  void write(const person& p, const hanse::value_change& change, values& model) const {
    const auto refusal = c.write(p, change, model);
    c.w.expect(refusal == hanse::errc::none, "a member can write");
  }

  /// Each write has reached the whole group before the next one.
  void write_some(const people& group) {
    const auto writers = writers_in(group);
    for (auto count = writers.empty() ? 0 : 1 + random.below(4); count > 0; --count) {
      const auto& writer = any_of(writers);
      write(writer, any_change(), c.model);
      c.await_values(group, c.model, "all members have the values");
    }
  }
};

// --- values ---

void overwrites(step& s) {
  const auto& writer = s.any_of(s.writers_in(s.c.members()));
  const auto overwrite = [&](int count) {
    for (int i = 0; i < count; ++i) s.write(writer, {"key0", std::to_string(1000 + i)}, s.c.model);
    s.c.await_agreement();
    return s.c.stored_bytes(*s.c.introducer);
  };
  const auto before = overwrite(2), after = overwrite(50);
  s.c.w.expect(s.c.has_old_form || after < before + 1'000, "the cost of a domain does not follow its writes");
}

void large_saves(step& s) {
  const auto& writer = s.any_guest();
  for (int i = 0; i < 1'100 && s.c.may_write(writer); ++i) {
    const hanse::value_change page{"key1", std::to_string(i) + std::string(16'000, 'x')};
    if (s.c.write(writer, page, s.c.model) == hanse::errc::none) continue;
    if (s.c.has_old_form) s.c.upgrade();
    s.c.w.expect(s.c.write(writer, page, s.c.model) == hanse::errc::none, "no domain is full for good");
  }
}

struct split_write {
  const person* by;
  std::size_t side;
  hanse::value_change change;
};

/// Returns the values after a split. A key that both sides have changed has the later value, also if the other side
/// has erased it.
values merged(values model, const std::vector<split_write>& writes) {
  std::map<std::string, std::map<std::size_t, const split_write*>> last;
  for (const auto& write : writes) last[write.change.key][write.side] = &write;
  for (const auto& [key, of_sides] : last) {
    const split_write* winner = nullptr;
    for (const auto& [side, write] : of_sides)
      if (write->change.value && (winner == nullptr || write > winner)) winner = write;
    model.erase(key);
    if (winner != nullptr) model[key] = *winner->change.value;
  }
  return model;
}

/// Both sides write. Sometimes the introducer silences a member of the other side, which cancels that member's writes.
void split(step& s) {
  auto& c = s.c;
  auto& target = s.any_guest();
  std::array<people, 2> sides{{{c.introducer}, {&target}}};
  std::array<std::set<std::string>, 2> names;
  for (auto* p : s.others_than(target))
    if (p != c.introducer) sides.at(s.random.below(2)).push_back(p);
  for (const std::size_t side : {0U, 1U})
    for (const auto* p : sides.at(side)) names.at(side).insert(p->name);
  c.w.note("the network splits, with " + target.name + " on the far side");
  c.w.network().partition(names[0], names[1], false, c.w.now_ms());
  std::array<values, 2> models{c.model, c.model};
  std::vector<split_write> writes;
  const auto silenced_at = s.one_in(2) ? s.random.below(8) : UINT64_MAX;
  for (std::uint64_t i = 0; i < 8; ++i) {
    if (i == silenced_at) c.expel(target);
    const std::size_t side = s.one_in(3) ? 0 : 1;
    const auto writers = s.writers_in(sides.at(side));
    const auto change = s.any_change();
    const auto is_contested = [&](const auto& w) { return w.side != side && w.change.key == change.key; };
    if (writers.empty() || (!change.value && !models.at(side).contains(change.key))) continue;
    if (c.has_old_form && std::any_of(writes.begin(), writes.end(), is_contested)) continue;
    writes.push_back({&s.any_of(writers), side, change});
    s.write(*writes.back().by, change, models.at(side));
    c.await_values(sides.at(side), models.at(side), "each side of a split has its values");
    c.w.run_for(2);
    if (s.one_in(4)) c.w.sleep((1 + s.random.below(3)) * day_ms);
  }
  c.w.heal();
  std::erase_if(writes, [](const split_write& write) { return write.by->is == standing::expelled; });
  c.model = merged(c.model, writes);
  c.await_values(c.members(), c.model, "of two concurrent writes, the later one wins");
}

/// A write from a clock that is far ahead must not beat the writes that follow it.
void fast_clock(step& s) {
  auto& c = s.c;
  const auto& p = s.any_guest();
  if (!c.may_write(p) || c.has_old_form) return;
  const auto before = c.model;
  c.w.run_for(100); // for the disks
  c.w.set_clock(p.name, 3'600'000);
  c.restart(p);
  s.write(p, {"key2", "early " + std::to_string(s.random.below(1000))}, c.model);
  c.w.run_for(15'000);
  c.w.expect(c.values_at(*c.introducer) == before, "a write that is dated far ahead waits");
  c.w.crash(p.name);
  if (s.one_in(2)) s.write(*c.introducer, {"key2", "later"}, c.model);
  c.w.set_clock(p.name, 0);
  c.restart(p);
  c.await_agreement();
  c.w.sleep(s.one_in(2) ? 7'200'000 : 0);
}

// --- machines ---

void absence(step& s) {
  const auto& p = s.any_of(s.c.members());
  s.c.w.crash(p.name);
  s.write_some(s.others_than(p));
  s.c.w.sleep((1 + s.random.below(400)) * day_ms);
  s.write_some(s.others_than(p));
  s.c.restart(p);
}

void power_cut(step& s) {
  for (const auto* p : s.c.members()) s.c.w.crash(p->name);
  for (const auto* p : s.c.members()) s.c.restart(*p);
}

void restored_backup(step& s) {
  const auto& p = s.any_guest();
  const auto backup = s.c.w.back_up(p.name);
  s.write_some(s.c.members());
  s.c.await_agreement();
  s.c.w.run_for(100); // for the disks
  s.c.w.restore(backup);
  s.c.restart(p);
}

void lost_disk(step& s) {
  const auto& p = s.one_in(3) ? *s.c.introducer : s.any_guest();
  s.c.w.note(p.name + " loses its disk");
  s.c.w.crash(p.name);
  s.c.w.disk_of(p.name).tables.clear();
  s.c.w.restart(p.name);
  s.c.w.run_for(s.one_in(2) ? 30'000 : 0);
  s.c.join(p);
  const auto waits = [&] { return s.c.done(s.c.at(p).domains->report(s.c.domain()), "a report").awaits_history; };
  // The members may know their history only from an archive that is lost. Then the operator has to end the wait.
  for (int i = 0; i < 120 && waits(); ++i) s.c.w.run_for(1'000);
  if (waits()) s.c.done(s.c.at(p).domains->assume_current(s.c.domain()), "an operator ends the wait for a history");
  std::erase_if(s.c.files, [&p](const file& f) { return f.owner == &p; });
}

// --- members ---

void expulsion(step& s) {
  s.c.expel(s.any_guest());
}

/// The introducer has slept through many writes, and expels their author as soon as it can.
void hasty_expulsion(step& s) {
  auto& c = s.c;
  auto& p = s.any_guest();
  if (!c.may_write(p) || c.has_old_form) return;
  c.w.crash(c.introducer->name);
  for (int i = 0; i < 40; ++i) s.write(p, {"page" + std::to_string(i), p.name + std::string(8'000, 'x')}, c.model);
  c.await_values(s.others_than(*c.introducer), c.model, "all members have the values");
  c.w.crash(p.name);
  c.restart(*c.introducer);
  c.expel(p);
}

void departure(step& s) {
  auto& p = s.any_guest();
  s.c.w.note(p.name + " leaves");
  s.c.done(s.c.at(p).domains->leave(s.c.domain()), "a member leaves");
  p.is = standing::departed;
  std::erase_if(s.c.files, [&p](const file& f) { return f.owner == &p; });
}

void new_level(step& s) {
  auto& c = s.c;
  auto& p = s.any_guest();
  p.level = s.one_in(2) ? reader_level : 5;
  c.await("the introducer changes a level",
          [&] { return c.at(*c.introducer).domains->promote(c.domain(), p.id, p.level).has_value(); });
  c.await_agreement();
  auto unchanged = c.model;
  c.w.expect(c.may_write(p) || c.write(p, {"key0", "no"}, unchanged) == hanse::errc::permission_denied,
             "a member without the permission cannot write");
}

// --- the owner ---

void checkpoint(step& s) {
  auto& maker = s.any_guest();
  s.c.checkpoint(maker);
  s.c.w.run_for(s.one_in(2) ? 20'000 : s.random.below(100));
  if (s.one_in(3)) return;
  s.c.await_agreement();
  s.c.w.crash(maker.name);
  s.c.expel(maker);
}

void new_permission(step& s) {
  auto& limit = s.c.config.permissions.level_max.at(static_cast<std::size_t>(hanse::domain_action::record));
  limit = limit == 100 ? hanse::level_introducer : 100;
  s.c.w.note("writing needs level " + std::to_string(limit));
  s.c.publish(s.any_of(s.c.members()));
  s.c.w.run_for(15'000);
}

/// The introducer's machine is gone for good, and a new one with an empty disk takes its place.
void new_introducer(step& s) {
  auto& c = s.c;
  const auto& witness = s.any_guest();
  auto& lost = *c.introducer;
  c.w.run_for(100);
  c.w.crash(lost.name);
  c.introducer = &c.start_stranger();
  c.config.introducers = {hanse::make_introducer(c.w[c.introducer->name].core()->advert)};
  c.publish(*c.introducer);
  c.publish(witness);
  if (c.has_rotated_key) // the members' key no longer proves anything, so the operator vouches for one of them
    c.await("the new introducer admits a member",
            [&] { return c.at(*c.introducer).domains->promote(c.domain(), witness.id, witness.level).has_value(); });
  c.introducer->is = standing::member;
  c.introducer->level = hanse::level_introducer;
  c.expel(lost);
}

void upgrade(step& s) {
  if (s.c.has_old_form) s.c.upgrade();
}

void successor(step& s) {
  auto& c = s.c;
  const auto name = "news" + std::to_string(c.w.now_ms());
  const auto topic_at = [&](const person& p) {
    return c.done(c.w[p.name].domain(to_string(c.domain())), "a node is in the domain").topic<news_actor>(name);
  };
  c.done(topic_at(*c.introducer).keep(), "a node keeps a topic");
  c.done(topic_at(*c.introducer).publish("before"), "a node publishes");
  const auto old = c.domain();
  const auto& user = s.any_guest();
  auto& program = *c.at(user).domains;
  const bool is_away = c.may_write(user) && s.one_in(2);
  if (is_away) {
    c.w.cut_off(user.name);
    s.write(user, s.any_change(), c.model);
    c.w.after(5'000, [&w = c.w] { w.heal(); });
  }
  c.change_owner([&] {
    for (const auto& [key, value] : c.model) {
      const auto seen = program.get(old, key);
      c.w.expect(seen && *seen == value, "a program sees all values during a succession");
    }
  });
  c.await_agreement();
  s.write(*c.introducer, {"key0", name}, c.model);
  c.await("a program goes on in the successor", [&] {
    const auto value = program.get(old, "key0");
    return value && *value == name;
  });
  for (const auto* p : c.members())
    if (s.one_in(2)) c.done(c.at(*p).domains->leave(old), "a member leaves the predecessor");
  c.done(topic_at(s.any_of(c.members())).publish("after"), "a node publishes in the successor");
  const auto& reader = c.add_member();
  c.await("rules follow the successor",
          [&] { return c.w[user.name].core()->level_of(old, reader.id) == reader.level; });
  auto& topics = *c.at(reader).topics;
  const auto token = c.done(topics.open({.topic = topic_at(reader).id(), .history = 10}), "a newcomer subscribes");
  std::size_t events = 0;
  c.await("a successor inherits the kept topics", [&] {
    events += c.done(topics.fetch(token, 10, 0), "a newcomer fetches").events.size();
    return events == 2;
  });
}

// --- content ---

void kept_file(step& s) {
  s.c.files.push_back(s.c.put(s.any_of(s.c.members()), 1 + s.random.below(5'000), 1));
}

void removed_file(step& s) {
  auto& c = s.c;
  const auto& owner = s.any_guest();
  const auto gone = c.put(owner, 3'000, 2);
  const auto& away = s.any_of(s.others_than(owner));
  if (s.one_in(2)) c.w.crash(away.name);
  c.done(c.at(owner).blocks->remove(c.domain(), gone.capability), "a member removes a file");
  c.w.run_for(30'000);
  if (!c.w.is_up(away.name)) c.restart(away);
  for (const auto* p : c.members())
    c.await("removing a file ends its replicas", [&] { return !c.has_block(*p, gone.capability.root.reference); });
}

/// A member gets a new key, and the domain may get a new owner afterwards.
void replacement(step& s) {
  auto& c = s.c;
  auto& old = s.any_guest();
  const auto root = c.put(old, 3'000, 2).capability.root.reference;
  auto holders = s.others_than(old);
  std::erase_if(holders, [&](const person* p) { return !c.has_block(*p, root); });
  auto& next = c.add_member();
  c.await_agreement();
  c.replace(old, next);
  c.await_agreement();
  if (s.one_in(4)) successor(s);
  c.w.run_for(30'000);
  for (const auto* p : holders) c.w.expect(c.has_block(*p, root), "the replicas of a replaced member stay");
}

/// A holder loses its replica, or is expelled.
void lost_replica(step& s) {
  auto& c = s.c;
  const auto& owner = *c.introducer;
  const auto third_of_a_share = quota_bytes / 4 / c.members().size();
  const auto kept = c.put(owner, 1 + s.random.below(third_of_a_share), 1);
  const auto& root = kept.capability.root.reference;
  const auto holders = [&] {
    auto found = s.others_than(owner);
    std::erase_if(found, [&](const person* p) { return !c.has_block(*p, root); });
    return found;
  };
  c.await("a put that met no member gets its replica later", [&] { return !holders().empty(); });
  auto& holder = *holders().front();
  if (c.members().size() > 4 && holder.level > hanse::level_introducer && s.one_in(2)) {
    c.expel(holder);
  } else {
    c.done(c.at(holder).blocks->remove(c.domain(), kept.capability, true), "a holder drops a replica");
    c.w.crash(holder.name);
    c.restart(holder);
  }
  c.await("content gets its replicas back", [&] { return !holders().empty(); });
  c.w.cut_off(owner.name);
  const auto got = c.at(*holders().front()).blocks->get(c.domain(), kept.capability, kept.content.size());
  c.w.expect(got && *got == kept.content, "a repaired replica is whole");
  c.w.heal();
  c.done(c.at(owner).blocks->remove(c.domain(), kept.capability), "a member removes a file");
}

void full_quota(step& s) {
  auto& c = s.c;
  const auto& p = s.any_guest();
  const auto large = quota_bytes * 6 / 10;
  const auto download = c.put(*c.introducer, large, 0);
  c.done(c.at(p).blocks->get(c.domain(), download.capability, large), "a member gets a file");
  const auto own = c.put(p, large, 0);
  const auto again = c.at(p).blocks->get(c.domain(), download.capability, large);
  c.w.expect(again ? *again == download.content : again.code() == hanse::errc::table_full, "errors name a full quota");
  for (const auto& f : {download, own})
    c.done(c.at(*f.owner).blocks->remove(c.domain(), f.capability), "a member removes a file");
}

/// Returns how many blocks the members have been offered since their starts.
std::uint64_t offered_blocks(club& c, const people& group) {
  std::uint64_t count = 0;
  for (const auto* p : group) {
    const auto stats = c.done(c.at(*p).blocks->report(), "a node reports its blocks").store;
    count += stats.puts + stats.refused;
  }
  return count;
}

/// Nodes restart, but nothing changes. Some content may fit into no member's share.
void quiet_time(step& s) {
  auto& c = s.c;
  const auto& owner = s.any_of(c.members());
  const auto others = s.others_than(owner);
  const auto stored_bytes = [&] {
    std::uint64_t size = 0;
    for (const auto* p : others)
      for (const auto& d : c.done(c.at(*p).blocks->report(), "a node reports its blocks").domains)
        size += d.usage.bytes;
    return size;
  };
  for (const auto* p : c.members()) c.restart(*p); // what is due gets repaired
  c.w.run_for(60'000);
  const auto downloads = [&c](const person* p) { // a member pauses between its tries to get an archive
    return c.done(c.at(*p).blocks->report(), "a node reports its blocks").gets != 0 || c.lacks_archive(*p);
  };
  for (int i = 0; i < 20 && std::ranges::any_of(c.members(), downloads); ++i) c.w.run_for(15'000);
  if (others.size() > 1 && s.one_in(2)) {
    const auto before = stored_bytes();
    c.put(owner, quota_bytes * 4 / 10, 2);
    c.await("a refused copy leaves no fragments", [&] { return stored_bytes() <= before; });
  }
  for (int i = 0; i < 2; ++i) {
    auto group = c.members();
    const auto& restarted = i == 0 ? owner : s.any_of(group);
    std::erase(group, &restarted);
    const auto before = offered_blocks(c, group);
    c.restart(restarted);
    c.w.run_for(20'000);
    c.w.expect(offered_blocks(c, c.members()) == before, "a domain in which nothing changes sends no content");
  }
}

/// All members but the owner of a file leave the predecessor.
void abandoned_predecessor(step& s) {
  auto& c = s.c;
  const auto& owner = s.any_guest();
  c.files.push_back(c.put(owner, 3'000, 1));
  const auto old = c.domain();
  c.change_owner([] {});
  c.await_agreement();
  for (const auto* p : s.others_than(owner)) c.done(c.at(*p).domains->leave(old), "a member leaves the predecessor");
}

// --- topics ---

/// One member removes a topic, and another one creates it again and then loses the permission. A third has been away
/// since the removal.
void retired_creator(step& s) {
  auto& c = s.c;
  auto& creator = s.any_guest();
  auto guests = s.others_than(creator);
  std::erase(guests, c.introducer);
  const auto &remover = *c.introducer, &away = s.any_of(guests);
  const auto set_level = [&](hanse::member_level level) {
    creator.level = level;
    c.await("the introducer changes a level",
            [&] { return c.at(remover).domains->promote(c.domain(), creator.id, level).has_value(); });
  };
  c.config.permissions.level_max.at(static_cast<std::size_t>(hanse::domain_action::expel)) = 2;
  c.publish(remover);
  set_level(2);
  c.await_agreement();
  const auto topic_at = [&](const person& p) {
    return c.done(c.w[p.name].domain(to_string(c.domain())), "a node is in the domain").topic<news_actor>("twice");
  };
  const auto& keeper = s.one_in(2) ? remover : creator;
  const auto topic = topic_at(keeper).id();
  c.done(topic_at(keeper).keep(), "a node keeps a topic");
  c.done(topic_at(away).publish("first"), "a node publishes");
  c.w.run_for(5'000);
  const auto advert = c.done(c.at(keeper).topics->report(topic), "a node knows the topic").info.advert;
  c.done(c.at(remover).topics->add(advert), "the introducer knows the topic");
  const hanse::topic_ruling removal{c.owner().identity(), c.w.wall_ms() + 1, advert.value.domain, topic,
                                    hanse::topic_verdict::removed};
  c.done(c.at(remover).topics->erase(sign(removal, c.owner())), "the owner erases a topic");
  c.w.run_for(15'000);
  c.w.crash(away.name);
  c.done(c.at(creator).topics->add(advert), "a member creates the topic again");
  c.w.run_for(15'000);
  c.done(topic_at(keeper).publish("second"), "a node publishes in the new topic");
  set_level(hanse::level_default);
  c.w.run_for(5'000);
  c.restart(away);
  c.w.run_for(30'000);
  for (const auto* p : {&keeper, &away}) {
    auto& topics = *c.at(*p).topics;
    const auto token = c.done(topics.open({.topic = topic, .history = 10}), "an ended removal stays ended");
    std::size_t events = 0;
    c.await("a removal erases only the topic that it removed",
            [&] { return (events += c.done(topics.fetch(token, 10, 0), "a member fetches").events.size()) == 1; });
    topics.unsubscribe(token);
  }
}

// --- files of news ---

/// A member lives on a ship, and has no connection for a year. Files go to and fro, and some come late, twice or
/// damaged.
class courier {
public:
  explicit courier(step& s) : s_(s), c_(s.c), ship_(s.any_guest()), name_("log" + std::to_string(c_.w.now_ms())) {
    for (const auto* p : {&ship_, c_.introducer}) c_.done(topic_at(*p).keep(), "a node keeps a topic");
    c_.w.run_for(1'000);
    c_.w.cut_off(ship_.name);
  }

  /// Things happen at one site, and a file tells the other one.
  void carry(bool to_ship) {
    const auto &from = to_ship ? *c_.introducer : ship_, &to = to_ship ? ship_ : *c_.introducer;
    if (to_ship && s_.one_in(3)) c_.add_member();
    s_.write_some(to_ship ? s_.others_than(ship_) : people{&ship_});
    for (auto count = s_.random.below(4); count > 0; --count)
      c_.done(topic_at(from).publish(std::to_string(events_++)), "a keeper publishes");
    std::vector<file> content;
    if (s_.one_in(2)) content.push_back(c_.put(from, 1 + s_.random.below(40'000), 0));
    const auto news = c_.write_news(from, s_.one_in(4) || sent_.empty() ? hanse::bytes{} : sent_.back(), content);
    c_.w.sleep((1 + s_.random.below(60)) * day_ms);
    if (s_.one_in(3)) read_damaged(to, news);
    c_.w.expect(is_whole(c_.done(c_.read_news(to, news), "a member reads a file")), "a file is taken whole");
    c_.w.expect(c_.done(c_.read_news(to, news), "a member reads a file again").blocks == 0, "no block is new twice");
    if (s_.one_in(3)) c_.restart(to);
    sent_.push_back(news);
    const auto late = c_.done(c_.read_news(to, sent_.at(s_.random.below(sent_.size()))), "a member reads an old file");
    c_.w.expect(late.events == 0 && is_whole(late), "an old file does no harm");
    c_.w.expect(c_.values_at(to) == c_.model, "a file brings the values");
    expect_events(to);
    for (const auto& f : content) {
      const auto got = c_.at(to).blocks->get(c_.domain(), f.capability, quota_bytes);
      c_.w.expect(got && *got == f.content, "a file brings the chosen content");
      for (const auto* p : {&from, &to})
        c_.done(c_.at(*p).blocks->remove(c_.domain(), f.capability, true), "content is removed");
    }
    c_.await_values(s_.others_than(ship_), c_.model, "a site learns what one of its members has read");
  }

  void come_home() {
    c_.w.heal();
    c_.await_agreement();
    c_.w.run_for(20'000);
    expect_events(ship_);
    expect_events(*c_.introducer);
  }

private:
  hanse::topic_handle<news_actor> topic_at(const person& p) {
    return c_.done(c_.w[p.name].domain(to_string(c_.domain())), "a node is in the domain").topic<news_actor>(name_);
  }

  /// The reader need not keep the topics of earlier steps.
  bool is_whole(const hanse::news_read& read) const {
    return std::all_of(read.problems.begin(), read.problems.end(), [this](const std::string& problem) {
      return problem.starts_with("this node does not keep the topic") && problem.find(name_ + ';') == std::string::npos;
    });
  }

  void read_damaged(const person& p, hanse::bytes news) {
    const auto at = s_.random.below(news.size());
    if (s_.one_in(2))
      news.resize(at);
    else
      news.at(at) ^= std::byte{0x10};
    const auto read = c_.read_news(p, news);
    c_.w.expect(!read || !read->problems.empty(), "damage is reported");
  }

  void expect_events(const person& p) {
    auto& topics = *c_.at(p).topics;
    const auto token = c_.done(topics.open({.topic = topic_at(p).id(), .history = 100}), "a keeper subscribes");
    std::size_t seen = 0;
    const auto count = [&] { return seen += c_.done(topics.fetch(token, 100, 0), "a keeper fetches").events.size(); };
    c_.await("a file brings the events", [&] { return count() >= events_; });
    c_.w.run_for(100);
    c_.w.expect(count() == events_, "no event is doubled");
    topics.unsubscribe(token);
  }

  step& s_;
  club& c_;
  person& ship_;
  std::string name_;
  std::size_t events_ = 0;
  std::vector<hanse::bytes> sent_;
};

/// Events expire before a file carries them. Each node of the site that reads it can get past them without their
/// keeper, if its subscriber does not wait for that keeper.
void late_file(step& s) {
  auto& c = s.c;
  const auto &ship = s.any_guest(), &reader = *c.introducer;
  const auto name = "brief" + std::to_string(c.w.now_ms());
  const auto topic_at = [&](const person& p) {
    return c.done(c.w[p.name].domain(to_string(c.domain())), "a node is in the domain").topic<news_actor>(name);
  };
  const auto site = s.others_than(ship);
  for (const auto* p : c.members())
    if (p == &ship || p == &reader || s.one_in(2))
      c.done(topic_at(*p).keep({.age_ms = day_ms}), "a node keeps a topic");
  c.w.run_for(1'000);
  c.w.cut_off(ship.name);
  c.done(topic_at(ship).publish("old"), "a keeper publishes");
  c.w.sleep(3 * day_ms);
  c.w.run_for(70'000);
  c.done(topic_at(ship).publish("new"), "a keeper publishes");
  c.done(c.read_news(reader, c.write_news(ship, {}, {})), "a member reads a file");
  if (s.one_in(2)) c.restart(reader);
  const auto& subscriber = s.any_of(site);
  auto& topics = *c.at(subscriber).topics;
  const auto token =
      c.done(topics.open({.topic = topic_at(subscriber).id(), .history = 100, .wait_for_replicas = false}),
             "a member subscribes");
  c.await("a site reads past expired events",
          [&] { return !c.done(topics.fetch(token, 100, 0), "it fetches").events.empty(); });
  topics.unsubscribe(token);
  c.w.heal();
}

void voyage(step& s) {
  upgrade(s);
  courier post{s};
  for (auto trips = 2 + s.random.below(5); trips > 0; --trips) post.carry(trips % 2 == 0);
  post.come_home();
  if (s.one_in(2)) late_file(s);
}

struct feature {
  const char* name;
  std::uint32_t permille; ///< of the seeds have it, or of the changes are it
  void (*perform)(step&);
};

constexpr std::array<feature, 22> features{{
    {"overwrites", 300, overwrites},
    {"large_saves", 15, large_saves},
    {"split", 700, split},
    {"fast_clock", 200, fast_clock},
    {"absence", 500, absence},
    {"power_cut", 300, power_cut},
    {"restored_backup", 300, restored_backup},
    {"lost_disk", 300, lost_disk},
    {"expulsion", 400, expulsion},
    {"hasty_expulsion", 100, hasty_expulsion},
    {"departure", 300, departure},
    {"new_level", 400, new_level},
    {"checkpoint", 400, checkpoint},
    {"new_permission", 200, new_permission},
    {"new_introducer", 300, new_introducer},
    {"upgrade", 500, upgrade},
    {"successor", 300, successor},
    {"kept_file", 400, kept_file},
    {"removed_file", 300, removed_file},
    {"full_quota", 100, full_quota},
    {"voyage", 400, voyage},
    {"replacement", 200, replacement},
}};

// --- a member that is away during a change ---

void admission(step& s) {
  s.c.add_member();
}

constexpr std::array<feature, 11> changes{{
    {"admission", 100, admission},
    {"expulsion", 50, expulsion},
    {"departure", 50, departure},
    {"new_level", 50, new_level},
    {"replacement", 50, replacement},
    {"checkpoint", 100, checkpoint},
    {"new_permission", 50, new_permission},
    {"new_introducer", 200, new_introducer},
    {"upgrade", 100, upgrade},
    {"successor", 100, successor},
    {"abandoned_predecessor", 150, abandoned_predecessor},
}};

/// A member misses a change or two. Sometimes only the introducer runs when it returns.
void miss_changes(step& s) {
  auto& c = s.c;
  auto& absentee = s.any_guest();
  c.w.run_for(100); // for the disks
  c.w.note(absentee.name + " goes away");
  c.w.crash(absentee.name);
  absentee.is = standing::away;
  for (auto count = 1 + s.random.below(2); count > 0; --count) {
    const auto* change = changes.begin();
    for (auto lot = s.random.below(1000); lot >= change->permille; ++change) lot -= change->permille;
    if (c.w.number_fault(std::string{change->name} + " without " + absentee.name)) change->perform(s);
    c.await_agreement();
  }
  s.write_some(c.members());
  if (s.one_in(2)) c.w.sleep((1 + s.random.below(60)) * day_ms);
  c.w.run_for(15'000); // members that leave a predecessor finish that
  std::vector<std::string> stopped;
  if (s.one_in(2))
    for (const auto& p : c.everybody)
      if (&p != c.introducer && c.w.is_up(p.name)) c.w.crash(stopped.emplace_back(p.name));
  c.w.restart(absentee.name);
  absentee.is = standing::member;
  c.await("a member that was away catches up", [&] {
    const auto own = c.at(absentee).domains->report(c.domain());
    return own && own->state == c.done(c.at(*c.introducer).domains->report(c.domain()), "a report").state;
  });
  s.write_some({&absentee, c.introducer});
  for (const auto& name : stopped) c.w.restart(name);
  c.await_agreement();
}

void check_newcomer(club& c) {
  const auto& p = c.add_member();
  c.w.expect(c.values_at(p) == c.model, "a newcomer has the values when it has joined");
  for (const auto& f : c.files)
    c.w.expect(c.done(c.at(p).blocks->get(c.domain(), f.capability, quota_bytes), "a newcomer gets a file") ==
                   f.content,
               "a file is intact");
  if (c.may_write(p)) c.w.expect(c.write(p, {"last", "word"}, c.model) == hanse::errc::none, "a newcomer can write");
  for (const auto& expelled : c.everybody)
    if (expelled.is == standing::expelled && c.w.is_up(expelled.name)) {
      const auto ticket = c.done(c.w[p.name].domain(to_string(c.domain())), "a node is in the domain").ticket();
      (void)c.w[expelled.name].join(ticket, {.timeout_ms = 3'000}); // it must not appear among the members
    }
  c.await_agreement();
}

void run_seed(hanse::test::world& w, time_ms& lived_ms) {
  hanse::seeded_random plan{w.random().next_u64()};
  std::vector<feature> chosen;
  while (chosen.empty())
    for (const auto& f : features)
      if (plan.below(1000) < f.permille) chosen.push_back(f);
  const auto began_ms = w.wall_ms();
  const auto members = 3 + plan.below(2);
  const bool has_old_form = plan.below(3) == 0 && w.number_fault("old_form");
  club c{w, members, has_old_form, plan.below(4) == 0 && w.number_fault("laptops")};
  for (int i = 0; i < steps_per_seed; ++i) {
    const auto when = " in step " + std::to_string(i);
    step users{c, hanse::seeded_random{plan.next_u64()}};
    if (w.number_fault("writes" + when)) users.write_some(c.members());
    if (users.one_in(3) && w.number_fault("months" + when)) w.sleep((1 + users.random.below(300)) * day_ms);
    c.await_agreement();
    step s{c, hanse::seeded_random{plan.next_u64()}};
    const auto& next = chosen.at(s.random.below(chosen.size()));
    if (w.number_fault(next.name + when)) next.perform(s);
    c.await_agreement();
  }
  step last{c, hanse::seeded_random{plan.next_u64()}}; // so that the seeds of mended defects mean the same
  if (last.one_in(3) && w.number_fault("lost_replica")) lost_replica(last);
  c.await_agreement();
  if (last.one_in(8) && w.number_fault("retired_creator")) retired_creator(last);
  if (last.one_in(8) && w.number_fault("abandoned_predecessor")) abandoned_predecessor(last);
  c.await_agreement();
  check_newcomer(c);
  if (last.one_in(2) && w.number_fault("quiet_time")) quiet_time(last);
  if (last.one_in(2) && w.number_fault("private")) c.make_private();
  for (int i = 0; i < absences_per_seed; ++i)
    if (step s{c, hanse::seeded_random{plan.next_u64()}}; w.number_fault("absence " + std::to_string(i)))
      miss_changes(s);
  lived_ms += w.wall_ms() - began_ms;
}

} // namespace
} // namespace generated_domains

generated::generator generated::make_generator(const flag_set&) {
  hanse::init_global_meta_objects();
  const auto lived_ms = std::make_shared<hanse::time_ms>(0);
  const auto report = [lived_ms](std::uint64_t) {
    std::cout << *lived_ms / generated_domains::day_ms / 365 << " years of domains" << std::endl;
    return true;
  };
  return {.run = [lived_ms](hanse::test::world& w) { generated_domains::run_seed(w, *lived_ms); },
          .report_coverage = report};
}
