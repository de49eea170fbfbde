// The archive of a topic at the node that keeps it: when segments are sealed, what is answered, and what a restart
// restores.
#include "domains/history/archive_kit.hpp"

#include <doctest/doctest.h>

namespace topic_archive_test {

using namespace hanse;
using namespace hanse::test;

namespace {

struct archive_world {
  explicit archive_world(topic_archive_config config = {}) : config(config) {}

  /// The next `count` events of publisher 1, each in a parcel of its own.
  void add(int count, std::size_t body_bytes = 10) {
    for (int i = 0; i < count; ++i) {
      const auto e = chain.next(body_bytes);
      archive.add(e.event, e.where, now, out);
    }
  }
  template <class T>
  std::vector<T> take() {
    std::vector<T> found;
    std::erase_if(out, [&](auto& effect) {
      auto* wanted = std::get_if<T>(&effect);
      if (wanted) found.push_back(std::move(*wanted));
      return wanted != nullptr;
    });
    return found;
  }
  /// The store has kept all segments that it was given. Their capabilities are made up.
  void store_all() {
    for (auto count = take<archive_store>().size(); count > 0; count = take<archive_store>().size())
      for (; count > 0; --count) {
        eris_capability content;
        content.root.reference.bytes[0] = static_cast<std::byte>(++stored);
        content.root.reference.bytes[1] = static_cast<std::byte>(stored >> 8);
        archive.stored(content, now, out);
        for (auto& w : take<archive_write>()) {
          if (w.value.empty())
            records.erase(w.key);
          else
            records[w.key] = w.value;
        }
      }
  }
  std::optional<archive_answer> ask(std::uint32_t count, int from = 7) {
    REQUIRE(archive.ask(fake_identity(static_cast<std::uint64_t>(from)), {count}, now, out));
    return answered();
  }
  std::optional<archive_answer> answered() {
    const auto replies = take<archive_reply>();
    if (replies.empty()) return std::nullopt;
    REQUIRE(replies.size() == 1);
    return std::get<archive_answer>(*decode_archive_message(replies.front().body));
  }

  topic_archive_config config;
  topic_archive archive{archived_topic, config};
  archived_chain chain{1};
  archive_effects out;
  std::map<bytes, bytes> records;
  unsigned stored = 0;
  time_ms now = 1'700'000'000'000;
};

std::uint64_t events_in(byte_view segment) {
  const auto s = decode_archive_segment(archived_topic, shared_bytes::copy_of(segment));
  REQUIRE(s);
  std::uint64_t n = 0;
  for (const auto& r : s->runs) n += r.count;
  return n;
}

} // namespace

TEST_CASE("topic_archive: full segments go to the store, and an answer contains the events after them") {
  archive_world w{{.segment_events = 4}};
  w.add(3);
  CHECK(w.take<archive_store>().empty());
  auto answer = w.ask(100);
  REQUIRE(answer);
  CHECK(answer->entries.empty());
  CHECK(answer->tail_events == 3);
  CHECK(events_in(answer->tail.view()) == 3);
  w.add(1);
  REQUIRE(w.out.size() == 1);
  w.store_all();
  w.add(1);
  w.now += 250;
  answer = w.ask(100);
  REQUIRE(answer);
  REQUIRE(answer->entries.size() == 1);
  CHECK(answer->entries[0].events == 4);
  CHECK(answer->tail_events == 1);
  CHECK(answer->events() == 5);
}

TEST_CASE("topic_archive: a segment is not larger than a message, unless a single parcel is") {
  archive_world w{{.segment_bytes = 5000}};
  w.add(10, 1000);
  const auto first = w.take<archive_store>();
  REQUIRE(first.size() == 1);
  CHECK(events_in(first[0].segment) == 4);
  CHECK(first[0].segment.size() < 5000 + 200);
  archive_world large{{.segment_bytes = 5000}};
  large.add(1, 200'000);
  CHECK_FALSE(large.ask(10)); // too large for an answer, so it is stored first
  large.store_all();
  const auto answer = large.answered();
  REQUIRE(answer);
  CHECK(answer->entries.size() == 1);
  CHECK(answer->tail.empty());
}

TEST_CASE("topic_archive: a request during a write to the store is answered when the store is done") {
  archive_world w{{.segment_events = 4}};
  w.add(5);
  CHECK_FALSE(w.ask(100));
  CHECK_FALSE(w.archive.settled());
  w.store_all();
  const auto answer = w.answered();
  REQUIRE(answer);
  CHECK(answer->events() == 5);
}

TEST_CASE("topic_archive: an answer names only as many of the latest segments as the request needs") {
  archive_world w{{.segment_events = 4}};
  w.add(22);
  w.store_all();
  const auto answer = w.ask(7);
  REQUIRE(answer);
  CHECK(answer->tail_events == 2);
  CHECK(answer->entries.size() == 2);
  CHECK(answer->events() == 10);
}

TEST_CASE("topic_archive: each node gets four answers per second, and earlier requests wait") {
  archive_world w;
  w.add(3);
  CHECK(w.ask(1));
  CHECK_FALSE(w.ask(1));
  CHECK_FALSE(w.ask(2));
  CHECK(w.ask(1, 8)); // another node
  REQUIRE(w.archive.next_timer());
  CHECK(*w.archive.next_timer() == w.now + 250);
  w.now += 250;
  w.archive.tick(w.now, w.out);
  CHECK(w.answered());
  archive_world crowd{{.asking_max = 2}};
  CHECK(crowd.ask(1, 1));
  CHECK(crowd.ask(1, 2));
  CHECK(crowd.archive.ask(fake_identity(3), {1}, crowd.now, crowd.out).code() == errc::queue_full);
  crowd.now += 250;
  CHECK(crowd.ask(1, 3));
}

TEST_CASE("topic_archive: after a restart, the archive continues and stores no event twice") {
  archive_world w{{.segment_events = 4}};
  w.add(4);
  auto seen = w.chain; // after the restart, the node sees the same events again, and the ones published meanwhile
  w.add(4);
  w.store_all();
  REQUIRE(w.records.size() == 2);
  topic_archive next{archived_topic, w.config};
  for (const auto& [key, value] : w.records) REQUIRE(next.restore(key, value));
  CHECK(next.stats().events == 8);
  CHECK(next.stats().segments == 2);
  for (int i = 0; i < 5; ++i) {
    const auto e = seen.next();
    next.add(e.event, e.where, w.now, w.out);
  }
  CHECK(next.stats().unsealed == 1);
  next.seal(w.now, w.out);
  w.take<archive_store>();
  next.stored({}, w.now, w.out);
  const auto writes = w.take<archive_write>();
  REQUIRE(writes.size() == 1);
  CHECK_FALSE(w.records.contains(writes[0].key)); // it has a new key
  const auto& [key, value] = *w.records.begin();
  CHECK(next.restore(byte_view{key}.first(40), value).code() == errc::bad_value);
  CHECK_FALSE(next.restore(key, byte_view{value}.first(value.size() - 1)));
}

TEST_CASE("topic_archive: a segment that does not fill up is sealed after some time, and when the node stops") {
  archive_world w;
  w.add(1);
  CHECK(*w.archive.next_timer() == w.now + w.config.seal_ms);
  w.now += w.config.seal_ms;
  w.archive.tick(w.now, w.out);
  CHECK(w.take<archive_store>().size() == 1);
  w.archive.stored({}, w.now, w.out);
  w.add(1);
  w.archive.seal(w.now, w.out);
  CHECK(w.take<archive_store>().size() == 1);
  w.archive.stored({}, w.now, w.out);
  CHECK(w.archive.settled());
}

TEST_CASE("topic_archive: events that the store refuses, or is too slow for, are lost and counted") {
  archive_world w{{.segment_events = 4, .unsealed_max = 2}};
  w.add(4);
  w.archive.refused(w.now, w.out);
  CHECK(w.archive.stats().lost == 4);
  w.add(8); // two segments wait for the store
  CHECK(w.archive.stats().lost == 4);
  w.add(4);
  CHECK(w.archive.stats().lost == 8);
  w.store_all();
  CHECK(w.archive.stats().events == 8);
}

TEST_CASE("topic_archive: a publisher can fill only its share of each hour, which leaves room for others") {
  archive_world w{{.publisher_bytes = 5 * 256}};
  w.add(20);
  archived_chain modest{2};
  const auto e = modest.next();
  w.archive.add(e.event, e.where, w.now, w.out);
  CHECK(w.archive.stats().unsealed == 6);
  CHECK(w.archive.stats().lost == 15);
  w.now += 3'600'000;
  w.add(1);
  CHECK(w.archive.stats().unsealed == 7);
}

TEST_CASE("topic_archive: the last event that was lost is remembered over a restart, until a later one is stored") {
  archive_world w{{.publisher_bytes = 5 * 256}};
  w.add(8);
  w.archive.seal(w.now, w.out);
  w.store_all();
  const auto told = [&](topic_archive& archive) {
    REQUIRE(archive.ask(fake_identity(7), {100}, w.now, w.out));
    return *decode_archive_message(w.take<archive_reply>().at(0).body);
  };
  topic_archive restarted{archived_topic, w.config};
  for (const auto& [key, value] : w.records) REQUIRE(restarted.restore(key, value));
  CHECK(std::get<archive_loss>(told(restarted)).last.at(0).seq == 8);
  w.now += 3'600'000;
  w.add(1);
  w.archive.seal(w.now, w.out);
  w.store_all();
  CHECK(std::holds_alternative<archive_answer>(told(w.archive)));
}

TEST_CASE("topic_archive: the oldest segments are removed if there are too many, or if their lease has ended") {
  archive_world w{{.segment_events = 1}};
  for (std::size_t i = 0; i < archive_segments_max + 3; ++i) {
    w.add(1);
    w.store_all();
  }
  CHECK(w.archive.stats().segments == archive_segments_max);
  CHECK(w.records.size() == archive_segments_max);
  w.now += w.config.keep_ms;
  w.add(1);
  w.store_all();
  CHECK(w.archive.stats().segments == 1);
  CHECK(w.records.size() == 1);
  w.archive.forget(w.out);
  CHECK(w.take<archive_write>().size() == 1);
  CHECK(w.archive.stats().events == 0);
}

TEST_CASE("topic_archive: malformed segments and messages are refused") {
  archived_chain chain{1};
  const auto e = chain.next();
  const archive_segment good{{e.where.parcel->wire}, {{0, 0, 1}}};
  const auto reads = [](const archive_segment& s, const identity& of = archived_topic) {
    return decode_archive_segment(of, shared_bytes{encode_archive_segment(archived_topic, s)});
  };
  REQUIRE(reads(good));
  CHECK(reads(good)->runs == good.runs);
  CHECK(reads(good, fake_identity(3)).code() == errc::bad_value);
  CHECK(reads({good.parcels, {}}).code() == errc::bad_value);                         // no events
  CHECK(reads({good.parcels, {{1, 0, 1}}}).code() == errc::bad_value);                // a parcel that is not there
  CHECK(reads({good.parcels, {{0, 0, 0}}}).code() == errc::bad_value);                // an empty run
  CHECK(reads({good.parcels, {{0, 1, 1024}}}).code() == errc::bad_value);             // beyond the end of a parcel
  CHECK(reads({good.parcels, {{0, 0, 1000}, {0, 0, 25}}}).code() == errc::bad_value); // more than a segment has
  auto wire = encode_archive_segment(archived_topic, good);
  wire[1] = std::byte{2};
  CHECK(decode_archive_segment(archived_topic, shared_bytes{wire}).code() == errc::bad_version);

  archive_answer answer;
  answer.entries.push_back({3, {}});
  answer.tail = shared_bytes{encode_archive_segment(archived_topic, good)};
  answer.tail_events = 1;
  const auto data = encode(archive_message{answer});
  const auto read = decode_archive_message(data);
  REQUIRE(read);
  CHECK(std::get<archive_answer>(*read).entries == answer.entries);
  CHECK(std::get<archive_answer>(*read).tail == answer.tail);
  for (std::size_t i = 0; i < data.size(); i += 7) CHECK_FALSE(decode_archive_message(byte_view{data}.first(i)));
  answer.tail_events = 0; // a tail without events
  CHECK(decode_archive_message(encode(archive_message{answer})).code() == errc::bad_value);
  answer = {};
  answer.entries.push_back({0, {}}); // a segment without events
  CHECK(decode_archive_message(encode(archive_message{answer})).code() == errc::bad_value);
  auto ask = encode(archive_message{archive_ask{5}});
  CHECK(std::get<archive_ask>(*decode_archive_message(ask)).count == 5);
  ask[1] = std::byte{9};
  CHECK(decode_archive_message(ask).code() == errc::bad_type);
}

} // namespace topic_archive_test
