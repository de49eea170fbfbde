// Topics that nobody has told a node to keep: the logs of their durable subscribers, and the gaps of plain ones.
#include "actors/durable/scripted.hpp"

#include "hanse/domains/history/internal/automatic_replicas.hpp"
#include "hanse/lab/world/disk.hpp"

namespace automatic_logs_test {

using namespace durable_test;
using note_actor = caf::typed_actor<caf::result<void>(std::string)>;

namespace {

constexpr time_ms one_day_ms = 86'400'000;

/// The nodes "shop", "books" and "audit" in a domain.
struct office {
  office() : w{test::seed()} {
    for (const auto* name : {"shop", "books", "audit"}) w.start(name);
    const auto ticket = w["shop"].create_domain("lab")->ticket();
    for (const auto* name : {"books", "audit"}) REQUIRE(w[name].join(ticket));
    w.run_for(10'000);
  }

  topic_handle<note_actor> orders_at(const std::string& name) {
    return w[name].domain("lab")->topic<note_actor>("orders");
  }
  topic_report report_at(const std::string& name) { return *w[name].parts()->topics->report(orders_at(name).id()); }

  /// Starts a durable engine that notes the events, except for "." and large ones. The word "cancel" ends that.
  void subscribe_durably(const std::string& name) {
    const auto made = std::make_shared<std::optional<subscription>>();
    const std::function<void(scripted&)> subscribe = [this, made, lab = *w[name].domain("lab")](scripted& e) {
      lab.async(e.self)
          .topic<note_actor>("orders")
          .subscribe(caf::actor_cast<note_actor>(e.self), {.on_gap = [this](std::uint64_t count) { missed += count; }})
          .then([made](const subscription& s) { *made = s; });
    };
    const script handle = [made](scripted& e, const std::string& word) {
      if (word == "cancel") (*made)->cancel();
      return word.starts_with('.') ? std::string{} : e.note(word);
    };
    w.work_for(name);
    REQUIRE(w[name].spawn_engine<scripted_actor, scripted>({.key = w.key("engine " + name)}, handle, subscribe));
    REQUIRE(w.run_until([&] { return made->has_value(); }));
    w.run_for(3000);
  }

  std::string tell_engine(const std::string& name, const std::string& word = {}) {
    w.work_for(name);
    return *w.ask<std::string>(w[name].remote<scripted_actor>(w.key("engine " + name).identity()), run_atom_v, word);
  }

  void subscribe_plainly(const std::string& name, std::uint32_t history = 0) {
    subscribe_options options{.history = history, .on_gap = [this](std::uint64_t count) { missed += count; }};
    w.work_for(name);
    options.cursor = cursor;
    options.on_cursor = [this](const topic_cursor& next) { cursor = next; };
    const auto made = orders_at(name).subscribe([this](const std::string& word) { heard += word; }, options);
    REQUIRE_MESSAGE(made, to_string(made.error()));
  }

  void publish_dots(std::size_t batches, std::size_t count) {
    const std::vector bodies(count, shared_bytes{*encode_body(std::string{"."})});
    for (std::size_t i = 0, published = 0; i < batches; ++i)
      REQUIRE(w["shop"].parts()->topics->publish_all(orders_at("shop").id(), bodies, {}, published));
  }

  void start(const std::string& name) {
    w.restart(name);
    REQUIRE(w[name].domain("lab"));
  }

  void restart_cleanly(const std::string& name) {
    w[name].stop();
    w.crash(name);
    start(name);
  }

  std::size_t rows_at(const std::string& name, const std::string& table) {
    return w.disk_of(name).tables[table].size();
  }

  std::string heard;
  std::optional<topic_cursor> cursor;
  std::uint64_t missed = 0;
  world w;
};

} // namespace

TEST_CASE_FIXTURE(office, "automatic logs: a subscriber that is away for weeks gets what another one has handled") {
  REQUIRE(orders_at("shop").publish("before "));
  w.run_for(180'000);
  for (const auto* name : {"books", "audit"}) subscribe_durably(name);
  w.crash("audit");
  REQUIRE(orders_at("shop").publish("first "));
  publish_dots(3, 400);
  w.run_for(70'000);
  w.sleep(20 * one_day_ms);
  w.run_for(130'000);
  REQUIRE(orders_at("shop").publish("last"));
  w.run_for(5000);
  SUBCASE("from the publisher") {
    w.crash("books");
    restart_cleanly("shop");
  }
  SUBCASE("from the other subscriber") {
    w.crash("shop");
  }
  start("audit");
  subscribe_durably("audit");
  w.run_for(60'000);
  CHECK(tell_engine("audit") == "first last");
  CHECK(missed == 0);
}

TEST_CASE_FIXTURE(office, "automatic logs: a log drops what is handled, and holds what its stopped engine lacks") {
  subscribe_durably("books");
  publish_dots(4, 400);
  w.run_for(30'000);
  REQUIRE(report_at("books").archive->events == 1600);
  w.sleep(internal::tail_age_ms);
  w.run_for(2 * hanse::internal::automatic_log_survey_ms);
  CHECK(report_at("books").archive->events == 0);
  restart_cleanly("books");
  REQUIRE(orders_at("shop").publish("unhandled"));
  publish_dots(4, 400);
  w.run_for(30'000);
  w.sleep(10 * one_day_ms);
  w.run_for(2 * hanse::internal::automatic_log_survey_ms);
  CHECK(report_at("books").archive->events == 1601);
  w.crash("shop");
  subscribe_durably("books");
  CHECK(tell_engine("books") == "unhandled");
}

TEST_CASE_FIXTURE(office, "automatic logs: a cancelled subscription gives back its place and its disk") {
  subscribe_durably("books");
  REQUIRE(orders_at("shop").publish("word"));
  w.run_for(3000);
  REQUIRE(report_at("shop").keepers.size() == 1);
  tell_engine("books", "cancel");
  w.run_for(10'000);
  CHECK(report_at("shop").keepers.empty());
  CHECK_FALSE(report_at("books").info.here);
  CHECK_FALSE(report_at("books").kept);
  w.sleep(ended_keeping_min_ms);
  w.run_for(700'000);
  for (const auto* name : {"shop", "books", "audit"})
    for (const auto* table : {"topic-keeping", "topic-replica"}) CHECK(rows_at(name, table) == 0);
  w.sleep(internal::tail_age_ms);
  w.run_for(700'000);
  for (const auto* name : {"shop", "books", "audit"}) CHECK(rows_at(name, "topic-log") <= 2); // the label and the chain
}

TEST_CASE_FIXTURE(office, "automatic logs: an operator's replica takes over, with the usual retention") {
  subscribe_durably("books");
  REQUIRE(orders_at("shop").publish("word"));
  std::string keeper = "audit";
  SUBCASE("at another node") {}
  SUBCASE("at the subscriber's node") {
    keeper = "books";
  }
  REQUIRE(orders_at(keeper).keep());
  w.run_for(20'000);
  const auto keepers = report_at("shop").keepers;
  REQUIRE(keepers.size() == 1);
  CHECK(keepers.front().by == w[keeper].id());
  CHECK(keepers.front().retention == topic_retention{});
  CHECK(report_at(keeper).archive->events == 1);
}

TEST_CASE_FIXTURE(office, "automatic logs: a partner that keeps the topic for a day takes nothing from a subscriber") {
  subscribe_durably("books");
  REQUIRE(orders_at("audit").keep({.age_ms = one_day_ms}));
  w.run_for(20'000);
  restart_cleanly("books");
  REQUIRE(orders_at("shop").publish("word"));
  w.run_for(30'000);
  w.sleep(10 * one_day_ms);
  w.run_for(400'000);
  subscribe_durably("books");
  w.run_for(60'000);
  CHECK(tell_engine("books") == "word");
  CHECK(missed == 0);
}

TEST_CASE_FIXTURE(office, "automatic logs: a node that stays away stops nobody, and its events wait for it") {
  subscribe_durably("books");
  w.crash("books");
  REQUIRE(orders_at("shop").publish("first "));
  w.run_for(5000);
  w.sleep(automatic_log_age_ms + one_day_ms);
  w.run_for(60'000);
  restart_cleanly("shop");
  REQUIRE(orders_at("shop").publish("last"));
  subscribe_plainly("audit", 10);
  w.run_for(30'000);
  CHECK(heard == "first last");
  start("books");
  subscribe_durably("books");
  w.run_for(60'000);
  CHECK(tell_engine("books") == "first last");
  CHECK(missed == 0);
}

TEST_CASE_FIXTURE(office, "automatic logs: an event that its engine does not handle for a month becomes a gap") {
  subscribe_durably("books");
  restart_cleanly("books");
  REQUIRE(orders_at("shop").publish("expired "));
  w.run_for(30'000);
  w.sleep(automatic_log_age_ms + one_day_ms);
  w.run_for(400'000);
  CHECK(report_at("books").archive->events == 0);
  REQUIRE(orders_at("shop").publish("last"));
  subscribe_durably("books");
  w.run_for(60'000);
  CHECK(tell_engine("books") == "last");
  CHECK(missed == 1);
}

TEST_CASE_FIXTURE(office, "only force ends the last log replica of a topic") {
  REQUIRE(orders_at("shop").keep());
  REQUIRE(orders_at("shop").publish("word"));
  auto& topics = *w["shop"].parts()->topics;
  const auto topic = orders_at("shop").id();
  CHECK(topics.keep(topic, false).code() == errc::permission_denied);
  CHECK(topics.remove(topic).code() == errc::permission_denied);
  CHECK(report_at("shop").archive->events == 1);
  REQUIRE(topics.keep(topic, false, true));
  w.run_for(5000);
  CHECK_FALSE(report_at("shop").kept);
  REQUIRE(topics.remove(topic));
  w.run_for(5000);
  CHECK(rows_at("shop", "topic-log") == 0);
}

TEST_CASE_FIXTURE(office,
                  "the last events of a chain outlast their publisher's restart in a topic without a log replica") {
  subscribe_plainly("books");
  REQUIRE(orders_at("shop").publish("first "));
  w.run_for(3000);
  w.crash("books");
  for (int chain = 0; chain < 2; ++chain) {
    REQUIRE(orders_at("shop").publish("later "));
    restart_cleanly("shop");
  }
  start("books");
  subscribe_plainly("books");
  w.run_for(60'000);
  CHECK(heard == "first later later ");
  CHECK(missed == 0);
}

} // namespace automatic_logs_test
