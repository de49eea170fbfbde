// The logs of a few nodes. Their commits take no time, and by default their messages arrive at once.
#pragma once

#include "hanse/domains/history/internal/kept_topic.hpp"
#include "protocols/topics/event_signing.hpp"

#include <doctest/doctest.h>

namespace log_testing {

using namespace hanse;
using namespace hanse::internal;
using test::fake_identity;

using texts = std::vector<std::string>;

/// Returns how long the next message travels, or none if it is lost.
using journey = std::function<std::optional<time_ms>()>;

inline const journey at_once = [] { return std::optional<time_ms>{0}; };
inline const journey never = [] { return std::optional<time_ms>{}; };

inline const identity the_topic = fake_identity(1);
inline constexpr std::uint64_t first_reader = 2;

struct logger {
  identity id;
  std::optional<topic_retention> keeps;
  std::map<bytes, bytes> rows = {};
  std::unique_ptr<kept_topic> log = {};
  std::size_t rows_read = 0, faults = 0;
  std::vector<std::string> warnings = {};
  std::function<void(log_answer&)> lies = {};
  std::function<void(log_start_answer&)> lies_about_start = {};
  std::vector<fork_proof> forks = {};
  std::int64_t clock_lead_ms = 0;
  std::vector<chain_range> recorded_holes = {};
  std::optional<std::vector<identity>> linked = {};
};

struct reading {
  std::vector<std::string> events;
  std::vector<topic_gap> gaps;
  topic_cursor cursor = {the_topic}; ///< after them
};

struct log_fixture {
  capacity limits;
  test::cheap_verifier verifier;
  seeded_random random{1};
  time_ms now = 1'000'000'000;
  std::uint64_t numbers = 0;
  std::size_t bytes_sent = 0;
  std::deque<logger> nodes;
  std::set<identity> away, banned, not_believed, departed;
  journey messages = at_once, parcels = never; ///< of the logs, and of the dissemination
  std::multimap<time_ms, std::function<void()>> in_flight;
  time_ms erased_ms = 0;
  keeper_agreement agreement = keeper_agreement::all;

  time_ms clock_of(const logger& n) const { return now + static_cast<time_ms>(n.clock_lead_ms); }

  logger& add(std::optional<topic_retention> keeps = topic_retention{}) {
    auto& n = nodes.emplace_back(logger{fake_identity(100 + nodes.size()), keeps});
    restart(n);
    return n;
  }

  void restart(logger& n) {
    const log_disk disk = [&n](byte_view from, byte_view to, std::size_t limit, bool) -> expected<log_writes> {
      log_writes found;
      const auto end = to_bytes(to);
      for (auto i = n.rows.lower_bound(to_bytes(from)); i != n.rows.end() && i->first < end && found.size() < limit;
           ++i)
        found.push_back({i->first, i->second});
      n.rows_read += found.size();
      return found;
    };
    n.log = std::make_unique<kept_topic>(
        log_host{the_topic, fake_identity(2), disk, true, limits, verifier, random, [this] { return ++numbers; },
                 [this](const identity& publisher) { return !banned.contains(publisher); },
                 [this](const identity& node) { return !not_believed.contains(node); },
                 [this](const identity& publisher) { return departed.contains(publisher); },
                 [this](time_ms) { return agreement; }},
        *read_labels(disk), clock_of(n));
    introduce();
    n.log->set_tail_bytes(limits.kept_event_bytes.size()); // as if seven other logs had their shares
  }

  bool are_linked(const logger& a, const logger& b) const { return !away.contains(a.id) && !away.contains(b.id); }

  void introduce() {
    for (auto& n : nodes) {
      log_peers peers{.retention = n.keeps, .has_joined = true, .erased_ms = erased_ms};
      for (const auto& other : nodes) {
        if (other.keeps)
          peers.facts[&other == &n ? identity{} : other.id] = {*other.keeps, other.recorded_holes, other.linked};
        if (&other != &n && other.keeps) peers.replicas[other.id] = true;
        if (&other != &n) (are_linked(n, other) ? peers.near : peers.further).push_back(other.id);
      }
      n.log->set_peers(std::move(peers), clock_of(n));
    }
  }

  void set_away(const logger& n, bool is_away) {
    is_away ? void(away.insert(n.id)) : void(away.erase(n.id));
    introduce();
  }

  void travel(const journey& way, std::function<void()> arrive) {
    const auto delay_ms = way();
    if (delay_ms && *delay_ms == 0)
      arrive();
    else if (delay_ms)
      in_flight.emplace(now + *delay_ms, std::move(arrive));
  }

  static bytes as_told_by(const logger& n, const bytes& body) {
    if (!n.lies && !n.lies_about_start) return body;
    auto message = *decode_log_message(body);
    if (auto* answer = std::get_if<log_answer>(&message); answer && n.lies) n.lies(*answer);
    if (auto* start = std::get_if<log_start_answer>(&message); start && n.lies_about_start) n.lies_about_start(*start);
    return encode(message);
  }

  void send(const logger& n, const peer_message& m) {
    const auto to = std::ranges::find(nodes, m.to, &logger::id);
    if (to == nodes.end() || !are_linked(n, *to)) return;
    const auto body = as_told_by(n, m.body);
    bytes_sent += body.size();
    travel(messages,
           [this, from = n.id, other = &*to, body] { REQUIRE(other->log->receive(from, body, clock_of(*other))); });
  }

  void disseminate(const logger& n, const log_entry& entry) {
    const topic_parcel parcel{the_topic, n.id, entry.range, entry.parcel};
    for (auto& other : nodes)
      if (&other != &n && are_linked(n, other))
        travel(parcels, [this, to = &other, parcel] { to->log->offer(parcel, clock_of(*to)); });
  }

  /// Returns whether anything has happened.
  bool perform(logger& n) {
    auto effects = n.log->take_effects(clock_of(n));
    n.faults += effects.faults.size();
    n.forks.append_range(effects.forks);
    for (const auto& [event, why] : effects.warnings) n.warnings.emplace_back(event);
    for (auto& [key, value] : effects.commit.value_or(log_writes{}))
      value ? void(n.rows[key] = *std::move(value)) : void(n.rows.erase(key));
    if (effects.commit) n.log->committed(clock_of(n));
    for (const auto& stored : effects.stored)
      if (stored.is_own && stored.entry->parcel) disseminate(n, *stored.entry);
    for (const auto& m : effects.messages) send(n, m);
    return effects.commit || !effects.messages.empty() || !effects.stored.empty();
  }

  void run_for(time_ms duration, const std::function<void()>& each = {}) {
    for (const auto end = now + duration; now < end; now += 100) {
      while (!in_flight.empty() && in_flight.begin()->first <= now) in_flight.extract(in_flight.begin()).mapped()();
      for (int round = 0, is_busy = 1; is_busy && round < 100; ++round) {
        is_busy = 0;
        if (each) each();
        for (auto& n : nodes) is_busy |= perform(n) ? 1 : 0;
      }
    }
  }

  expected<unit> publish(logger& n, const identity& publisher, log_publication p) {
    return n.log->publish(std::make_shared<test::cheap_signer>(publisher, 1), p);
  }

  void say(logger& n, const std::string& text) {
    REQUIRE(publish(n, n.id, {shared_bytes{to_bytes(text)}}));
    perform(n);
  }

  reading read_all(logger& n, time_ms duration = 3000) { return read_from(n, {the_topic}, duration); }

  reading read_from(logger& n, const topic_cursor& cursor, time_ms duration = 3000) {
    n.log->subscribe(first_reader, cursor);
    return read_on(n, duration, {{}, {}, cursor});
  }

  reading read_last(logger& n, std::uint32_t history) {
    subscribe(n, history);
    return read_on(n, 3000);
  }

  void subscribe(logger& n, std::uint32_t history) {
    n.log->subscribe(first_reader, history, clock_of(n), clock_of(n));
  }

  /// Adds what the node's subscriber can read now.
  void drain(logger& n, reading& got) {
    for (bool has_more = true; has_more;) {
      const auto batch = n.log->read(first_reader, 1 << 20, clock_of(n));
      has_more = !batch.entries.empty();
      if (batch.start) got.cursor = *batch.start;
      for (const auto& entry : batch.entries) {
        got.cursor.pass(entry->range.chain, entry->range.last);
        if (entry->gap) got.gaps.push_back({the_topic, entry->range, *entry->gap});
        for (const auto& e : entry->events)
          if (e.mode != event_mode::join) got.events.emplace_back(as_text(e.body.view()));
      }
    }
  }

  void follow(logger& n, reading& got, time_ms duration) {
    run_for(duration, [&] { drain(n, got); });
  }

  /// Ends the subscription afterwards.
  reading read_on(logger& n, time_ms duration, reading got = {}) {
    follow(n, got, duration);
    n.log->unsubscribe(first_reader);
    return got;
  }
};

} // namespace log_testing
