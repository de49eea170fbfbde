// Which logs a node opens, erases and keeps. The node is alone in its domain, and its commits take no time.
#include "hanse/domains/history/internal/node_logs.hpp"

#include "hanse/domains/history/internal/log_rows.hpp"
#include "hanse/protocols/topics/named_topic.hpp"

#include <doctest/doctest.h>

namespace node_logs_test {

using namespace hanse;
using namespace hanse::internal;
using texts = std::vector<std::string>;

namespace {

constexpr time_ms day_ms = 86'400'000;

struct lone_node {
  seeded_random random{1};
  const key_pair key = key_pair::generate(random);
  const identity domain = key_pair::generate(random).identity(), engine = key_pair::generate(random).identity();
  capacity limits;
  key_event_verifier verifier;
  topics machine{key.identity(), verifier, random, dissemination_registry::builtin(), {.adverts_max = 3}};
  topics_effects ignored;
  time_ms now = 1'000 * day_ms;
  std::uint64_t numbers = 0;
  std::map<bytes, bytes> rows;
  std::map<identity, topic_retention> requests;
  durable_subscriber subscriber{.listens = true, .has_data = true};
  texts remarks;
  node_logs logs{{.machine = machine,
                  .key = key,
                  .disk = std::bind_front(&lone_node::read, this),
                  .has_disk = true,
                  .limits = limits,
                  .verifier = verifier,
                  .random = random,
                  .next_number = [this] { return ++numbers; },
                  .clock_lead_ms = [] { return time_ms{0}; },
                  .expiry_ms = [this] { return now; },
                  .start_of = [](const identity&, subscriber_token) { return std::optional<reader_start>{}; },
                  .stored_subscribers = [] { return expected<topic_surveys>{topic_surveys{}}; },
                  .survey = std::bind_front(&lone_node::survey, this),
                  .has_old_events = [](const identity&) { return false; },
                  .import_old_events = [](const identity&, kept_topic&) {}}};

  expected<log_writes> read(byte_view from, byte_view to, std::size_t limit, bool) const {
    log_writes found;
    for (auto i = rows.lower_bound(to_bytes(from)); i != rows.lower_bound(to_bytes(to)) && found.size() < limit; ++i)
      found.push_back({i->first, i->second});
    return found;
  }

  expected<unit> survey(topic_surveys& surveys) const {
    for (auto& [topic, of_topic] : surveys) of_topic.engines.at(engine) = subscriber;
    return ok();
  }

  void enter_domain() {
    topic_domain alone;
    alone.members = {key.identity()};
    REQUIRE(machine.domain_changed(domain, alone, now, ignored));
    logs.review_domain_later(domain);
  }

  identity open_topic(const std::string& name) {
    const auto advert = *named_topic(domain, name);
    REQUIRE(machine.add_advert(advert.wire, now, ignored));
    for (const auto& forgotten : machine.take_forgotten()) logs.erase_later(forgotten.topic);
    return advert.value.topic;
  }

  void settle() {
    machine.tick(now, ignored);
    do {
      logs.flush(now);
      const auto effects = logs.take_effects();
      for (const auto& commit : effects.commits) {
        for (const auto& [row, value] : commit.writes) value ? void(rows[row] = *value) : void(rows.erase(row));
        logs.committed(commit, now);
      }
      for (const auto& [topic, wanted] : effects.requests)
        wanted ? void(requests[topic] = *wanted) : void(requests.erase(topic));
      for (const auto& remark : effects.remarks) remarks.emplace_back(remark.event);
      if (!effects.commits.empty()) settle();
    } while (logs.has_work());
  }

  void run_for(time_ms duration_ms) {
    for (const auto end = now + duration_ms; settle(), now < end;) now = std::clamp(logs.next_timer(), now + 1, end);
  }

  /// Publishes one event, and leaves the topic again.
  void publish_once(const identity& topic) {
    const auto signer = std::make_shared<key_event_signer>(key, random);
    REQUIRE(machine.add_publisher(topic, signer, ++numbers, now, ignored));
    log_publication event{shared_bytes{to_bytes("news")}};
    REQUIRE((*logs.touch_opened(topic, now))->publish(signer, event));
    run_for(1000);
    machine.remove_publishers(topic, now, ignored);
    logs.review_later(topic);
    run_for(60'000);
  }

  std::ptrdiff_t stored_events() const {
    return std::ranges::count_if(rows, [](const auto& row) {
      return row.first.size() > log_prefix_size && static_cast<char>(row.first[log_prefix_size]) == entry_row;
    });
  }
};

} // namespace

TEST_CASE_FIXTURE(lone_node, "an unused log closes, and opens again to drop its expired events") {
  enter_domain();
  const auto topic = open_topic("news");
  publish_once(topic);
  CHECK(logs.find(topic) == nullptr);
  run_for(6 * day_ms);
  CHECK(stored_events() == 1);
  run_for(2 * day_ms);
  CHECK(stored_events() == 0);
  CHECK(logs.find(topic) == nullptr);
}

TEST_CASE_FIXTURE(lone_node, "a request to keep a topic is stored until the node is in the domain") {
  const auto topic = open_topic("news");
  const topic_retention week{.age_ms = 7 * day_ms};
  REQUIRE(logs.keep(topic, true, week, false, now));
  settle();
  CHECK(requests.at(topic) == week);
  CHECK(logs.is_replica(topic));
  enter_domain();
  settle();
  CHECK(requests.empty());
  CHECK(machine.keepings(topic).at(0).retention == week);
}

TEST_CASE_FIXTURE(lone_node, "the last replica ends only by force") {
  enter_domain();
  const auto topic = open_topic("news");
  REQUIRE(logs.keep(topic, true, {}, false, now));
  CHECK(logs.keep(topic, false, {}, false, now).code() == errc::permission_denied);
  CHECK(logs.is_replica(topic));
  REQUIRE(logs.keep(topic, false, {}, true, now));
  CHECK(!logs.is_replica(topic));
}

TEST_CASE_FIXTURE(lone_node, "a node is a replica for its durable subscriber until that one has cancelled") {
  enter_domain();
  const auto topic = open_topic("news");
  logs.automatic().note_subscription(topic, engine, now);
  subscriber = {.listens = false, .has_data = true, .cursor = topic_cursor{topic}};
  run_for(3 * automatic_log_survey_ms);
  CHECK(logs.is_replica(topic));
  subscriber.cursor.reset();
  run_for(2 * automatic_log_survey_ms);
  CHECK(!logs.is_replica(topic));
  CHECK(remarks.empty());
}

TEST_CASE_FIXTURE(lone_node, "a full table forgets the topics without a log first, and says when it erases a log") {
  enter_domain();
  publish_once(open_topic("first"));
  publish_once(open_topic("second"));
  open_topic("unused");
  run_for(60'000);
  publish_once(open_topic("third"));
  CHECK(stored_events() == 3);
  CHECK(remarks.empty());
  open_topic("fourth");
  settle();
  CHECK(stored_events() == 2);
  CHECK(remarks == texts{"topic_log_erased"});
}

} // namespace node_logs_test
