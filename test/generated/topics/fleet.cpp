#include "generated/topics/fleet.hpp"

#include "hanse/domains/config/invitation.hpp"
#include "hanse/domains/history/internal/kept_topic.hpp"
#include "hanse/domains/history/internal/log_rows.hpp"

#include "generated/topics/programs.hpp"

#include <hanse/actors/domain_news.hpp>
#include <hanse/actors/engine_copies.hpp>
#include <hanse/crypto/encryption/mac.hpp>
#include <hanse/transport/router/router.hpp>

#include <caf/event_based_actor.hpp>

#include <algorithm>
#include <array>
#include <charconv>

namespace generated_topics {
namespace {

using hanse::test::disk_tables;

constexpr time_ms patience_ms = 600'000; ///< longer than the longest backoff, and than the pause between two digests
constexpr std::array<const char*, 6> site_names{"ada", "bea", "cal", "dan", "eve", "fay"};
constexpr std::string_view engines_table = "state";

template <class T>
T done(hanse::test::world& w, hanse::expected<T> result, const std::string& what) {
  w.expect(result.has_value(), what + (result ? "" : ": " + to_string(result.error())));
  return *std::move(result);
}

/// Returns the numbers of the labels of one kind, in the rows of engines or in all other rows.
numbers labels_in(const disk_tables& tables, const std::string& kind, bool of_engines) {
  const auto opening = '<' + kind + ' ';
  numbers found;
  for (const auto& [table, rows] : tables) {
    if ((table == engines_table) != of_engines) continue;
    for (const auto& [key, value] : rows) {
      const auto text = hanse::as_text(value);
      for (auto at = text.find(opening); at != std::string_view::npos; at = text.find(opening, at + 1)) {
        std::uint64_t number = 0;
        std::from_chars(text.data() + at + opening.size(), text.data() + text.size(), number);
        found.insert(number);
      }
    }
  }
  return found;
}

hanse::content_source source_of(const hanse::bytes& file) {
  return [&file, at = std::size_t{0}](std::span<std::byte> buffer) mutable -> hanse::expected<std::size_t> {
    const auto count = std::min(buffer.size(), file.size() - at);
    std::copy_n(file.begin() + static_cast<std::ptrdiff_t>(std::exchange(at, at + count)), count, buffer.begin());
    return count;
  };
}

numbers log_in(const disk_tables& tables) {
  return labels_in(tables, "event", false);
}

/// The key of an entry that has filled a hole ends with a sixth number.
numbers filled_in(const disk_tables& tables) {
  constexpr auto key_size =
      hanse::internal::log_prefix_size + 1 + hanse::identity::size_bytes + 6 * sizeof(std::uint64_t);
  disk_tables filled;
  for (const auto& [table, rows] : tables)
    for (const auto& [key, value] : rows)
      if (table == hanse::internal::topic_log_table && key.size() == key_size) filled[table][key] = value;
  return log_in(filled);
}

numbers outbox_in(const disk_tables& tables) {
  return labels_in(tables, "event", true);
}

} // namespace

fleet::fleet(hanse::test::world& world, std::size_t nodes, std::size_t topic_count) : w(world) {
  sites.reserve(site_names.size()); // actors point to them
  for (std::size_t i = 0; i < nodes; ++i) sites.push_back({site_names.at(i)});
  for (auto& at : sites) at.id = w.start(at.name).id();
  const auto domain = done(w, w[sites.front().name].create_domain("lab"), "the founder makes a domain");
  ticket_ = domain.ticket();
  sites.front().is_member = true;
  for (std::size_t i = 0; i < topic_count; ++i) topics.push_back(domain.topic<news_actor>(topic_name(i)).id());
  for (auto& at : sites) enter_domain(at);
  for (auto& at : sites) done(w, at.domain->await_members(nodes), "a node sees all members");
}

fleet::~fleet() {
  for (const auto& at : sites) w.crash(at.name); // their actors point to the fleet
}

// --- users ---

void fleet::publish(site& at, std::vector<event> burst) {
  w.work_for(at.name);
  publishers_.push_back(w.actors().spawn([this, &at, burst](caf::event_based_actor* self) -> caf::behavior {
    numbers earlier;
    for (auto e : burst) {
      e.after = earlier;
      earlier.insert(publish_plainly(*this, at, self, std::move(e)));
    }
    return {[](bool) {}}; // keeps the actor alive for the outcomes
  }));
}

void fleet::hire_clerk(site& at, std::uint32_t history) {
  if (at.clerk) return;
  at.clerk = history;
  spawn_clerk(at);
}

void fleet::order_turn(site& at, const event& wanted, bool is_undone) {
  w.work_for(at.name);
  w.call<void>(w[at.name].remote<clerk_actor>(clerk_id(at)), std::uint64_t{wanted.size}, wanted.wants_answer,
               is_undone);
}

void fleet::slow_down_clerk(site& at, time_ms handling_ms) {
  if (w.engines_of(at.name).contains(clerk_id(at))) w.set_handling_time(at.name, clerk_id(at), handling_ms);
}

void fleet::add_reader(reader wanted) {
  wanted.got.name = "reader " + std::to_string(readers.size());
  wanted.got.insists |= readers.size() % 2 == 1;
  subscribe(readers.emplace_back(std::move(wanted)));
}

void fleet::move_reader(reader& r, site& to) {
  if (r.stop && is_ready(site_of(r.node))) r.stop();
  if (r.is_polling && !r.has_start) r.got.old.clear(); // the new node decides where it has begun
  r.node = to.name;
  subscribe(r);
}

/// Passes the items as a client of the control socket does.
void fleet::poll(reader& r, std::uint32_t count) {
  auto& at = site_of(r.node);
  if (!r.is_polling || !r.is_subscribed || !is_ready(at)) return;
  const auto fetched = w[at.name].parts()->topics->fetch(r.token, count, 0);
  if (!fetched) return subscribe(r); // an idle subscription ends
  if (fetched->events.empty()) r.emptied_ms = w.wall_ms();
  for (const auto& delivery : fetched->events) {
    if (!delivery.notice) {
      const auto body = done(w, hanse::decode_body<std::uint64_t, std::string>(delivery.body.view()), "a body is read");
      const auto number = std::get<0>(body);
      w.expect(std::get<1>(body) == text_of(past, number), "a body is intact");
      const hanse::chain_key chain{delivery.publisher, delivery.epoch};
      past.events[number].places.insert({chain, delivery.seq});
      hear(at, number);
      r.got.items.push_back({number});
      r.cursor->pass(chain, delivery.seq);
    } else if (const auto& gap = delivery.notice->gap) {
      r.got.items.push_back({0, gap, r.emptied_ms});
      if (delivery.is_kept) r.cursor->pass(gap->lost.chain, gap->lost.last);
    } else if (delivery.notice->start) {
      r.cursor = delivery.notice->start;
      r.has_start = true;
    }
  }
}

/// Begins or continues a reader at its node. An actor that has no cursor yet begins anew.
void fleet::subscribe(reader& r) {
  auto& at = site_of(r.node);
  ++r.session;
  r.stop = {};
  r.is_subscribed = true;
  r.emptied_ms = w.wall_ms();
  const bool is_first = r.session == 1 || !r.cursor;
  if (is_first) {
    r.got.old = at.known;
    for (const auto* other : members()) {
      const auto stored = r.got.history == 0 || !other->keeps ? at.known : log_in(w.disk_of(other->name).tables);
      std::erase_if(r.got.old, [&stored](std::uint64_t number) { return !stored.contains(number); });
    }
    r.got.had = at.known;
    r.got.first_near = past.events.size();
    r.got.first_new = never;
    w.run_for(1); // the old events are older than the subscription
    r.got.began_ms = w.wall_ms();
  }
  if (r.cursor) r.cursor = done(w, hanse::parse_topic_cursor(to_string(*r.cursor)), "a stored cursor can be read");
  w.note(r.got.name + " subscribes at " + at.name + " with history " + std::to_string(r.got.history) +
         (r.is_polling ? ", polling" : "") + (r.got.insists ? ", insisting" : "") +
         (r.cursor ? ", after " + to_string(*r.cursor) : ""));
  w.work_for(at.name);
  if (!r.is_polling) {
    const auto& key = w.key(label(r.got.name, r.session));
    done(w, w[at.name].spawn_engine<news_actor, listener>({.key = key}, this, &at, &r), "a listener starts");
    if (r.handling_ms > 0) w.set_handling_time(at.name, key.identity(), r.handling_ms);
    return;
  }
  const auto topic = at.domain->topic<news_actor>(topic_name(r.got.topic)).id();
  hanse::subscribe_request request{.topic = topic, .history = r.got.history};
  request.takes_notices = true;
  request.wait_for_replicas = r.got.insists;
  if (r.cursor && (r.has_start || !r.cursor->marks.empty()))
    request.cursor = r.cursor;
  else if (!is_first)
    request.began_ms = r.got.began_ms;
  if (request.began_ms != 0 && w.wall_ms() > request.began_ms + hanse::internal::tail_age_ms)
    r.got.old.clear(); // its node has forgotten when it got them, so another one decides where it has begun
  if (request.began_ms != 0) {
    // A node drops an event together with its time of arrival. Once it has dropped an event that is newer than the
    // subscription, it cannot tell which of the dropped events are older.
    const auto is_dropped = [stored = stored_at(at)](std::uint64_t number) { return !stored.contains(number); };
    if (std::ranges::any_of(at.known, [&](auto number) { return !r.got.had.contains(number) && is_dropped(number); }))
      std::erase_if(r.got.old, is_dropped);
  }
  r.token = done(w, w[at.name].parts()->topics->open(request), "a subscription opens");
  r.stop = [this, &at, token = r.token] { w[at.name].parts()->topics->unsubscribe(token); };
  r.got.first_new = std::min<std::uint64_t>(r.got.first_new, past.events.size());
  if (r.cursor) return;
  r.cursor.emplace().topic = topic;
  r.cursor->since_ms = r.got.history > 0 ? 0 : r.got.began_ms;
}

void fleet::spawn_clerk(site& at) {
  w.work_for(at.name);
  const hanse::engine_options options{.name = "clerk", .key = clerk_key(at)};
  done(w, w[at.name].spawn_engine<clerk_actor, clerk>(options, this, &at), "a durable engine starts");
}

// --- the operator ---

void fleet::keep(site& at, const hanse::topic_retention& retention) {
  past.least.age_ms = std::min(past.least.age_ms, retention.age_ms);
  past.least.size_bytes = std::min(past.least.size_bytes, retention.size_bytes);
  at.least = {std::min(at.least.age_ms, retention.age_ms), std::min(at.least.size_bytes, retention.size_bytes)};
  past.keeping_nodes.insert(at.name);
  for (auto& r : readers) // a new keeper may get old events late, and then decide where a reader has begun
    if (!at.keeps && r.is_polling && !r.has_start && r.got.history != 0) r.got.old.clear();
  // A tail has also forgotten when it got the events that it has dropped, and now fetches again.
  const auto is_dropped = [stored = stored_at(at)](std::uint64_t number) { return !stored.contains(number); };
  for (auto& r : readers)
    if (!at.keeps && r.node == at.name && r.is_polling && !r.has_start) std::erase_if(r.got.old, is_dropped);
  if (auto& p = at.promised) p = {std::min(p->age_ms, retention.age_ms), std::min(p->size_bytes, retention.size_bytes)};
  at.keeps = retention;
  state_keeping(at);
}

void fleet::state_keeping(site& at) {
  w.note(at.name + " keeps for " + std::to_string(at.keeps->age_ms) + " ms and " +
         std::to_string(at.keeps->size_bytes) + " bytes");
  for (std::size_t i = 0; i < topics.size(); ++i) {
    const auto topic = at.domain->topic<news_actor>(topic_name(i));
    // The handle waits a second for other nodes, which is too long for many topics.
    done(w, i == 0 ? topic.keep(*at.keeps) : w[at.name].parts()->topics->keep(topic.id(), *at.keeps), "a node keeps");
  }
}

void fleet::end_keeping(site& at) {
  if (!has_other_keeper(at) || !knows_keepers(at)) return;
  w.note(at.name + " ends keeping");
  give_up_data(at, {});
  for (std::size_t i = 0; i < topics.size(); ++i)
    done(w, at.domain->topic<news_actor>(topic_name(i)).keep(false), "a node ends keeping");
  give_up_data(at, {}); // it has confirmed events until now
  at.keeps.reset();
  at.promised.reset();
  at.known_ms = never;
}

void fleet::carry_file(site& from, site& to, bool is_answer) {
  const auto write = [this](site& at, const hanse::content_source& answers) {
    hanse::bytes file;
    const auto keep_bytes = [&file](hanse::byte_view part) {
      hanse::append(file, part);
      return hanse::ok();
    };
    w.work_for(at.name);
    done(w, hanse::write_news(*w[at.name].parts(), {at.domain->id(), answers}, keep_bytes), "a keeper writes a file");
    return file;
  };
  w.note(to.name + " reads a file of " + from.name);
  const auto question = is_answer ? write(to, {}) : hanse::bytes{};
  const auto file = write(from, is_answer ? source_of(question) : hanse::content_source{});
  w.work_for(to.name);
  done(w, hanse::read_news(*w[to.name].parts(), source_of(file)), "a keeper reads a file");
}

/// Labels would not do, because the parcel of an entry may have further events, which its log does not offer.
numbers fleet::stored_at(const site& at) {
  using namespace hanse::internal;
  const auto& tables = w.disk_of(at.name).tables;
  const auto table = tables.find(std::string{topic_log_table});
  if (table == tables.end()) return {};
  const log_disk disk = [&rows = table->second](hanse::byte_view from, hanse::byte_view to, std::size_t limit, bool) {
    log_writes found;
    const auto end = hanse::to_bytes(to);
    for (auto i = rows.lower_bound(hanse::to_bytes(from)); i != rows.end() && i->first < end && found.size() < limit;
         ++i)
      found.push_back({i->first, i->second});
    return hanse::expected<log_writes>{std::move(found)};
  };
  disk_tables offered;
  for (const auto& name : done(w, read_labels(disk), "a disk lists its logs")) {
    topic_log log{disk, name};
    if (name.kind == log_kind::ended || !log.load()) continue;
    for (hanse::topic_cursor cursor{name.topic};;) {
      auto page = done(w, log.read(cursor, log_page_bytes_max, any_date_ms), "a log can be read");
      if (page.entries.empty() && page.obstacles.empty()) break;
      for (const auto& o : page.obstacles)
        if (o.gap) cursor.pass(o.range.chain, o.range.last);
      for (auto& packed : page.entries) {
        cursor.pass(packed.range.chain, packed.range.last);
        const auto entry = done(w, open_entry(name.topic, std::move(packed)), "an entry can be read");
        for (const auto& e : entry->events) hanse::append(offered["log"][{}], e.body.view());
      }
    }
  }
  return log_in(offered);
}

void fleet::kill(site& at) {
  w.crash(at.name);
  at.domain.reset();
  for (auto& r : readers) {
    if (r.node != at.name) continue;
    r.is_subscribed = false;
    r.stop = {};
  }
}

void fleet::stop(site& at) {
  w.note(at.name + " stops");
  w[at.name].stop();
  kill(at);
}

backup fleet::back_up(site& at) {
  at.has_backup = true;
  return {at.disks, at.keeps, w.back_up(at.name)};
}

void fleet::restore(site& at, const backup& copy) {
  if (copy.disk != at.disks || !at.has_backup) return;
  at.has_backup = false;
  replace_disk(at, copy.data.tables);
  w.restore(copy.data);
  for (const auto number : outbox_in(copy.data.tables)) past.events.at(number).may_repeat = true;
  at.must_keep_again = at.keeps || copy.keeps; // the operator says again what the node is to keep
  if (!at.keeps) at.keeps = copy.keeps;
}

void fleet::lose_disk(site& at) {
  w.note(at.name + " loses its disk");
  replace_disk(at, {});
  ++at.disks;
  at.is_member = at.has_backup = false;
  at.must_keep_again = at.keeps.has_value();
}

void fleet::expel(site& at) {
  lose_disk(at);
  at.is_expelled = true;
  at.promised.reset();
  at.keeps.reset();
  auto& founder = sites.front();
  repair(founder);
  w.note(at.name + " is expelled");
  expelling_ = at.id;
  change_domain("the founder expels a node",
                [&](auto& domains) { return domains.expel(owner().identity(), at.id).has_value(); });
  expelling_ = {};
  ticket_ = done(w, w[founder.name].domain("lab"), "the founder has a new invitation").ticket();
  for (auto& r : readers)
    if (r.node == at.name) move_reader(r, founder);
}

/// After a restart, the founder changes the domain only when other members have answered.
void fleet::change_domain(const std::string& what, const std::function<bool(hanse::node_domains&)>& change) {
  auto& founder = sites.front();
  for (int tries = 0; !change(*w[founder.name].parts()->domains); ++tries) {
    w.expect(tries < 60, what);
    w.heal();
    for (auto& other : sites) repair(other);
    w.run_for(1'000);
  }
  founder.has_backup = false; // restoring it could undo the change
}

site& fleet::add_site() {
  auto& at = sites.emplace_back(site{site_names.at(sites.size())});
  at.id = w.start(at.name).id();
  enter_domain(at);
  await_keepers(at);
  return at;
}

void fleet::promote(site& at) {
  w.note(at.name + " is promoted");
  change_domain("the founder promotes a node",
                [&](auto& domains) { return domains.promote(owner().identity(), at.id, 10).has_value(); });
}

/// `create_domain` derives the first owner's key in the same way.
hanse::key_pair fleet::owner() {
  const auto derive = [](auto seed) { return hanse::mac_key::derive("hanse-domain-owner-v1", seed); };
  const auto secret = w.key("node " + sites.front().name).with_seed(derive);
  return has_successor_ ? w.key("successor") : hanse::key_pair::from_seed(mac(secret, {hanse::as_byte_view("lab")}));
}

void fleet::change_dissemination() {
  w.note("the domain begins to use a tree");
  auto& domains = *w[sites.front().name].parts()->domains;
  auto config = done(w, domains.advert(owner().identity()), "the founder has the advert").value;
  ++config.version;
  config.stack.dissemination.id = {"plumtree", 1, 0};
  done(w, domains.publish(sign(config, owner())), "the owner changes the advert");
}

void fleet::change_owner() {
  w.note("the owner changes");
  auto& founder = sites.front();
  auto& domains = *w[founder.name].parts()->domains;
  const auto old_owner = owner();
  auto last = done(w, domains.advert(old_owner.identity()), "the founder has the advert").value;
  auto next = last;
  has_successor_ = true;
  last.successor = next.domain = owner().identity();
  last.version = next.version = std::max(last.version + 1, w.wall_ms());
  next.stack.membership.parameters["predecessor"] = to_string(last.domain);
  ticket_ = to_string(hanse::invitation{sign(next, owner()), hanse::parse_invitation(ticket_)->keys});
  done(w, w[founder.name].join(ticket_), "the founder enters the successor");
  done(w, domains.publish(sign(last, old_owner)), "the owner names a successor");
}

void fleet::replace_disk(site& at, const disk_tables& tables) {
  kill(at);
  read_commits(at);
  give_up_data(at, tables);
  for (const auto number : unsafe_without(at, tables, past.keeping_nodes.contains(at.name)))
    past.events[number].may_be_lost = true;
  has_amnesia_ = true;
  w.disk_of(at.name).tables = tables;
  at.known.clear();
  for (auto& r : readers)
    if (r.node == at.name && r.is_polling && !r.has_start) r.got.old.clear();
  at.turns = outbox_in(tables);
}

/// Returns the events that may vanish when only `left` remains of a node's disk. Other nodes let go of what a keeper
/// has confirmed, so its events are safe only at another keeper. The events of another node are safe on any disk.
numbers fleet::unsafe_without(const site& at, const disk_tables& left, bool has_given_receipts) {
  auto here = log_in(w.disk_of(at.name).tables);
  here.merge(outbox_in(w.disk_of(at.name).tables));
  auto safe = log_in(left);
  safe.merge(outbox_in(left));
  numbers elsewhere;
  for (const auto* other : members()) {
    if (other == &at) continue;
    const auto& tables = w.disk_of(other->name).tables;
    (other->keeps || !has_given_receipts ? safe : elsewhere).merge(log_in(tables));
    elsewhere.merge(outbox_in(tables));
  }
  numbers unsafe;
  for (std::uint64_t number = 0; number < past.events.size(); ++number) {
    const auto& e = past.events[number];
    const bool is_gone = e.result == outcome::confirmed && !elsewhere.contains(number); // the node may know its gap
    if (!safe.contains(number) && (here.contains(number) || is_gone)) unsafe.insert(number);
  }
  return unsafe;
}

void fleet::give_up_data(site& at, const disk_tables& left) {
  past.has_lost_data = true;
  for (const auto number : unsafe_without(at, left, at.keeps.has_value())) past.events[number].may_vanish = true;
}

/// A quota excuses a loss only if a node has said so.
void fleet::note_expiries() {
  for (; trace_read_ < w.trace().size(); ++trace_read_)
    has_exceeded_quota_ |= w.trace()[trace_read_].find(" topic_events_dropped ") != std::string::npos;
  for (auto& e : past.events) e.has_lost_holder |= has_amnesia_ || has_exceeded_quota_;
  std::vector<hanse::topic_retention> promised;
  for (const auto& at : sites)
    if (at.promised) promised.push_back(*at.promised);
  generated_topics::note_expiries(past, promised, w.wall_ms());
}

bool fleet::all_know_retention_of(const site& keeper) {
  const auto is_current = [&keeper](const auto& k) { return k.by == keeper.id && k.retention == keeper.keeps; };
  return std::ranges::all_of(members(), [&](const site* at) {
    return std::ranges::all_of(topics, [&](const hanse::identity& topic) {
      const auto report = w[at->name].parts()->topics->report(topic);
      return report && std::ranges::any_of(report->keepers, is_current);
    });
  });
}

void fleet::repair(site& at) {
  if (at.is_expelled) return;
  w.pause(at.name, false);
  w.set_commit_time(at.name, 1, 8);
  if (w.is_up(at.name)) return;
  if (!at.is_member) {
    w.heal();
    repair(sites.front());
  }
  w.restart(at.name);
  const bool is_new = !at.is_member;
  enter_domain(at);
  if (std::exchange(at.must_keep_again, false)) state_keeping(at);
  if (is_new) await_keepers(at);
  if (at.clerk) spawn_clerk(at);
  for (auto& r : readers)
    if (r.node == at.name && !r.is_subscribed) subscribe(r);
}

void fleet::await_keepers(const site& at) {
  for (time_ms waited_ms = 0; !knows_keepers(at); waited_ms += 500) {
    w.expect(waited_ms < patience_ms, "a node that joins learns the keepers");
    if (waited_ms == 5'000)
      for (auto& other : sites) repair(other);
    w.run_for(500);
  }
}

void fleet::enter_domain(site& at) {
  auto& node = w[at.name];
  at.domain = done(w, at.is_member ? node.domain("lab") : node.join(ticket_, {.timeout_ms = 300'000}),
                   "a node is in the domain");
  at.is_member = true;
}

void fleet::calm_down() {
  w.heal();
  for (auto& at : sites) repair(at);
  const auto deadline_ms = w.now_ms() + patience_ms;
  for (const auto* at : members())
    while (!knows_keepers(*at)) {
      w.expect(w.now_ms() < deadline_ms, "each node learns the keepers");
      w.run_for(500);
    }
  w.run_for(50); // for the disks
  past.kept_ms = std::min(past.kept_ms, w.wall_ms());
  note_expiries();
  bool are_all_known = true;
  for (auto* at : members()) {
    if (!at->keeps) continue;
    at->known_ms = std::min(at->known_ms, w.wall_ms());
    const bool is_known = all_know_retention_of(*at);
    if (is_known) at->promised = at->keeps;
    are_all_known &= is_known;
  }
  has_amnesia_ &= !are_all_known;
}

std::set<std::string> fleet::unheard_keepers(const site& at) {
  std::set<std::string> names;
  for (const auto* other : members())
    if (other != &at && other->keeps && other->known_ms == never) names.insert(other->name);
  for (const auto& [table, rows] : w.disk_of(at.name).tables)
    for (const auto& [key, value] : rows)
      if (const auto keeping = names.empty() ? hanse::errc::not_found : hanse::read_unverified_keeping(value))
        std::erase_if(names,
                      [&](const std::string& name) { return keeping->keeps && site_of(name).id == keeping->by; });
  return names;
}

bool fleet::knows_keepers(const site& at) {
  std::set<hanse::identity> keepers;
  for (const auto* other : members())
    if (other->keeps) keepers.insert(other->id);
  return std::all_of(topics.begin(), topics.end(), [&](const hanse::identity& topic) {
    const auto report = w[at.name].parts()->topics->report(topic);
    if (!report) return false;
    std::set<hanse::identity> listed;
    for (const auto& keeping :
         report->keepers) // beside a short retention, a durable subscriber's node keeps its own log
      if (!hanse::is_automatic(keeping.retention)) listed.insert(keeping.by);
    listed.erase(expelling_);
    return listed == keepers;
  });
}

bool fleet::has_other_keeper(const site& than) const {
  return std::any_of(sites.begin(), sites.end(),
                     [&](const site& other) { return &other != &than && other.keeps && other.known_ms != never; });
}

std::vector<site*> fleet::members() {
  std::vector<site*> all;
  for (auto& at : sites)
    if (!at.is_expelled) all.push_back(&at);
  return all;
}

site& fleet::site_of(const std::string& name) {
  return *std::find_if(sites.begin(), sites.end(), [&](const site& at) { return at.name == name; });
}

// --- the story ---

std::uint64_t fleet::begin(site& at, event e) {
  e.publisher = at.id;
  e.at_ms = w.wall_ms();
  e.is_promised = past.kept_ms != never;
  e.after.insert(at.known.begin(), at.known.end());
  std::erase_if(e.after, [&](std::uint64_t cause) {
    return past.events[cause].topic != e.topic || !past.events[cause].is_promised;
  });
  w.note(at.name + " publishes " + label("event", past.events.size()) + " of " + std::to_string(e.size) + " bytes");
  past.events.push_back(std::move(e));
  return past.events.size() - 1;
}

void fleet::hear(site& at, std::uint64_t number) {
  if (at.known.insert(number).second) w.note(at.name + " has " + label("event", number));
}

void fleet::read_commits(site& at) {
  for (const auto number : labels_in(w.disk_of(at.name).tables, "said", true))
    past.events.at(number).result = outcome::confirmed;
}

reading fleet::reading_of_clerk(const site& at) {
  const auto& tables = w.disk_of(at.name).tables;
  reading got{"the durable engine of " + at.name, 0, *at.clerk};
  if (const auto began = labels_in(tables, "began", true); !began.empty()) got.first_new = *began.begin();
  for (const auto index : labels_in(tables, "took", true)) got.items.push_back(clerk_items.at(index));
  return got;
}

std::optional<breach> fleet::first_breach() {
  note_expiries();
  std::vector<keeper_log> keepers;
  std::vector<reading> all;
  numbers held;
  for (auto* at : members()) {
    read_commits(*at);
    if (at->keeps)
      keepers.push_back({at->name, at->known_ms, stored_at(*at), at->least, filled_in(w.disk_of(at->name).tables)});
    held.merge(stored_at(*at));
    if (at->clerk) all.push_back(reading_of_clerk(*at));
  }
  for (const auto& r : readers) all.push_back(r.got);
  for (const auto& got : all) {
    auto found = check_reader(past, got, keepers, w.wall_ms());
    if (!found && got.first_new == never) found = breach{"each subscription begins", got.name};
    if (!found) continue;
    found->detail += "; it has got";
    for (const auto& x : got.items) found->detail += ' ' + (x.gap ? in_words(x) : std::to_string(x.number));
    return found;
  }
  for (const auto& keeper : keepers)
    if (auto found = check_keeper(past, keeper, *site_of(keeper.node).keeps, held, w.wall_ms())) return found;
  return std::nullopt;
}

/// Adds what a node has to the trace of a failure.
void fleet::note_state(const site& at) {
  auto line = at.name + " is " + to_short_string(at.id) + (at.keeps ? ", keeps," : "") + " and stores";
  for (const auto number : log_in(w.disk_of(at.name).tables)) line += ' ' + std::to_string(number);
  if (const auto report = w[at.name].parts()->topics->report(topics.front()))
    line += "; " + std::to_string(report->unconfirmed_events) + " unconfirmed, " +
            std::to_string(report->awaited_keepers.size()) + " keepers awaited";
  w.note(line);
}

void fleet::await_expiry(const site& measure, bool are_off) {
  const auto retention_of = [](const site& at) {
    return at.keeps.value_or(hanse::topic_retention{.age_ms = hanse::internal::tail_age_ms});
  };
  const auto age_ms = retention_of(measure).age_ms;
  std::map<const site*, numbers> expired;
  for (auto* at : members()) {
    if (are_off) kill(*at);
    expired[at] = retention_of(*at).age_ms <= age_ms ? stored_at(*at) : numbers{};
  }
  w.note("the retention of " + measure.name + " passes");
  w.sleep(age_ms);
  calm_down();
  await([&]() -> std::optional<breach> {
    for (const auto* at : members())
      if (auto found = check_expiry(past, at->name, retention_of(*at), stored_at(*at), expired.at(at))) return found;
    return std::nullopt;
  });
}

void fleet::await_promises() {
  await([this] {
    for (auto& r : readers) poll(r, 1'000);
    return first_breach();
  });
}

void fleet::await(const std::function<std::optional<breach>()>& find_breach) {
  const auto deadline_ms = w.now_ms() + patience_ms;
  for (time_ms pause_ms = 1'000;; pause_ms = std::min<time_ms>(2 * pause_ms, 16'000)) {
    w.run_for(pause_ms);
    const auto found = find_breach();
    if (!found) return;
    if (w.now_ms() < deadline_ms) continue;
    for (const auto* at : members()) note_state(*at);
    w.note(found->detail);
    w.expect(false, found->promise);
  }
}

} // namespace generated_topics
