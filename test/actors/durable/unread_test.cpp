// Subscribers that read late or slowly, in a topic without a log, and events that a durable subscriber cannot read.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/given_up.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/lab/world/disk.hpp"

template <class Value>
using versioned_actor = caf::typed_actor<caf::result<void>(accounts::run_atom, Value)>;
HANSE_PROTOCOL(versioned_actor<std::int64_t>, "versioned/1.0")
HANSE_PROTOCOL(versioned_actor<std::string>, "versioned/2.0")

namespace unread_test {

using namespace durable_test;
using word_actor = caf::typed_actor<caf::result<void>(std::string)>;

/// One node with a topic, and a reader that keeps its cursor as a program does.
struct lone_topic {
  lone_topic() {
    w.start("a");
    REQUIRE(w["a"].create_domain("lab"));
    cursor.topic = words().id();
  }

  topic_handle<word_actor> words() { return w["a"].domain("lab")->topic<word_actor>("words"); }
  node_topics& topics() { return *w["a"].parts()->topics; }

  void publish(std::string_view letters) {
    for (const char letter : letters) REQUIRE(words().publish(std::string{letter}));
    w.run_for(100);
  }

  topic_subscription open(subscribe_request request) {
    request.topic = cursor.topic;
    request.takes_notices = true;
    const auto token = topics().open(request);
    REQUIRE(token);
    REQUIRE(topics().await_joined(cursor.topic));
    return *token;
  }

  /// Returns the letters, and a dash for each event in a gap.
  std::string read(topic_subscription token, std::uint32_t count = 100) {
    const auto fetched = topics().fetch(token, count, 0);
    REQUIRE(fetched);
    std::string letters;
    for (const auto& item : fetched->events) {
      if (!item.notice) {
        cursor.pass({item.publisher, item.epoch}, item.seq);
        letters += std::get<0>(*decode_body<std::string>(item.body.view()));
      } else if (const auto& gap = item.notice->gap) {
        letters.append(gap->lost.last - gap->lost.first + 1, '-');
      } else {
        cursor = *item.notice->start;
      }
    }
    return letters;
  }

  void restart() {
    w["a"].stop();
    w.crash("a");
    w.restart("a");
    REQUIRE(w["a"].domain("lab"));
  }

  world w{test::seed()};
  topic_cursor cursor;
};

TEST_CASE_FIXTURE(lone_topic, "unread: a subscription lasts while its holder lives, and ends after it") {
  auto holder = std::make_shared<unit>();
  const auto token = open({.holder = holder});
  publish("abc");
  w.run_for(10 * topic_fetch_idle_ms);
  CHECK(read(token) == "abc");
  holder.reset();
  w.run_for(2 * topic_fetch_idle_ms);
  CHECK(topics().fetch(token, 1, 0).code() == errc::not_found);
}

TEST_CASE_FIXTURE(lone_topic, "unread: a short history stays short when its subscriber resumes") {
  publish("abc");
  const auto began_ms = w["a"].services().now_ms();
  const auto token = open({.history = 1});
  SUBCASE("with the cursor of its start") {
    const auto fetched = topics().fetch(token, 1, 0);
    REQUIRE((fetched && fetched->events.front().notice));
    publish("d");
    CHECK(read(open({.cursor = fetched->events.front().notice->start})) == "cd");
  }
  SUBCASE("before it has read anything") {
    publish("d");
    CHECK(read(open({.history = 1, .began_ms = began_ms})) == "cd");
  }
}

TEST_CASE_FIXTURE(lone_topic, "unread: waiting events outlast clean restarts of their node") {
  const auto token = open({});
  publish("abcd");
  REQUIRE(read(token, 1) == "a");
  const auto after_a = cursor;
  REQUIRE(read(token, 1) == "b");
  restart();
  open({.cursor = cursor});
  publish("e");
  restart();
  CHECK(read(open({.cursor = cursor})) == "cde");
  CHECK(read(open({.cursor = cursor})) == "");
  CHECK(read(open({.cursor = after_a})) == "bcde"); // a reader that has lost the answer with "b"
  CHECK(read(open({.history = 1})) == "e");
  w.run_for(8ULL * 24 * 3'600'000);
  CHECK(read(open({.cursor = after_a})) == "----");
}

/// Reads the events that begin with `run_atom`. Version 1 expects a number where version 2 expects a text.
template <class Value>
struct versioned_reader {
  using actor = versioned_actor<Value>;
  versioned_reader(typename actor::pointer self, const durable_context& context, std::size_t* handled)
      : handled(handled) {
    context.domain(self, "lab").then([self](const async_domain& lab) {
      lab.topic<actor>("words").subscribe(actor{self});
    });
  }
  typename actor::behavior_type make_behavior() {
    return {[this](run_atom, const Value&) { ++*handled; }};
  }
  std::size_t* handled;
};

TEST_CASE_FIXTURE(lone_topic, "unread: an event that names a handler and does not fit it is retried from the log") {
  using first = versioned_reader<std::int64_t>;
  using second = versioned_reader<std::string>;
  const auto key = w.key("reader");
  std::size_t handled = 0;
  REQUIRE(words().keep());
  REQUIRE(w["a"].spawn_engine<first::actor, first>({.key = key}, &handled));
  w.run_for(5000);
  REQUIRE(topics().publish(cursor.topic, shared_bytes{*encode_body(run_atom_v, std::string{"text"})}));
  for (int i = 0; i < 100; ++i) REQUIRE(topics().publish(cursor.topic, shared_bytes{*encode_body(balance_atom_v)}));
  REQUIRE(topics().publish(cursor.topic, shared_bytes{*encode_body(run_atom_v, std::int64_t{1})}));
  w.run_for(5000);
  CHECK(handled == 1);
  const auto records = set_aside_messages(w["a"], key.identity());
  REQUIRE(records->size() == 2);
  CHECK(records->front().event_count == 100);
  restart();
  REQUIRE(w["a"].spawn_engine<second::actor, second>({.key = key}, &handled));
  w.run_for(5000);
  REQUIRE(send_again(w["a"], key.identity(), records->back().retry_number));
  CHECK(handled == 2);
  CHECK(send_again(w["a"], key.identity(), records->front().retry_number).code() == errc::engine_error);
  REQUIRE(drop_given_up(w["a"], key.identity(), records->front().retry_number));
  CHECK(set_aside_messages(w["a"], key.identity())->empty());
}

} // namespace unread_test
