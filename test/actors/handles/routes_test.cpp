// Which route a session takes between two workers that their hub has introduced, and how it ends.
#include "actors/handles/load.hpp"

#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace handles_test {
namespace {

/// Breaks the link between the workers at once, and lets no new one come up.
void separate_workers(test::world& w) {
  w.network().partition({"a"}, {"b"}, false, w.now_ms());
  for (endpoint_id end = 1; end < 1000; ++end) w.network().reset(end, w.now_ms());
}

/// Each worker monitors the other one, whose handle it has from the hub.
struct introduced_workers : crew {
  introduced_workers(std::uint64_t seed, bool can_dial) : crew{seed, {.adjust = share_secret}}, random{seed} {
    if (!can_dial) separate();
    for (const auto& [worker, other] : {std::pair{"a", "b"}, {"b", "a"}}) {
      in(worker, [other = std::string{other}](hand& self) {
        compat::request(&self, self.known["hub"], caf::infinite, caf::resolve_atom_v, other)
            .then([&self, other](const caf::actor& got) {
              self.meet(other, got);
              self.put(got, 1);
            });
      });
      w.run_for(random.below(40));
    }
    w.run_for(2000);
    sent = 1;
  }

  void separate() { separate_workers(w); }

  /// Lets the workers send to each other for about so long.
  void talk_for(time_ms duration) {
    for (const auto end_ms = w.now_ms() + duration; w.now_ms() < end_ms; ++sent) {
      const auto size = static_cast<std::int32_t>(random.below(random.below(30) == 0 ? 300'000 : 100));
      for (const auto& [worker, other] : {std::pair{"a", "b"}, {"b", "a"}})
        in(worker, [size, other = std::string{other}](hand& self) {
          if (self.known.contains(other)) self.put(self.known[other], size);
        });
      w.run_for(1 + random.below(random.below(3) == 0 ? 800 : 10));
    }
  }

  /// Returns how many messages have come in order, before anything else.
  std::size_t in_order(const std::string& book) {
    std::size_t count = 0;
    for (const auto& line : (*seen)[book])
      if (line.starts_with(std::to_string(count) + ':')) ++count;
    CHECK((*seen)[book].size() == count + (saw(book, "down") ? 1 : 0));
    return count;
  }

  void check_that_all_arrives() {
    w.run_for(40'000);
    for (const auto* book : {"a from b", "b from a"}) {
      CHECK_FALSE(saw(book, "down"));
      CHECK(in_order(book) == sent);
    }
  }

  bool is_forwarded() {
    const auto* proxy = internal::remote_actor::of(caf::actor_cast<caf::strong_actor_ptr>(at("a").known["b"]));
    REQUIRE(proxy);
    return proxy->own_channel().connected()->is_forwarded;
  }

  void end_hub() {
    if (random.below(2) == 0) return w.crash("hub");
    w["hub"].stop();
  }

  seeded_random random;
  std::size_t sent = 0; ///< by each worker
};

/// Worker "a" gets a handle from the hub, and uses it for the first time.
struct first_contact : crew {
  using lines = std::vector<std::string>;

  explicit first_contact(const std::shared_ptr<lines>& warnings = std::make_shared<lines>())
      : crew{test::seed(),
             {.adjust =
                  [warnings](const std::string& name, node_options& options, node_tuning& tuning) {
                    share_secret(name, options, tuning);
                    options.log = log_level::warning;
                    options.sink = [warnings](log_level, std::string_view event, const log_fields&) {
                      warnings->emplace_back(event);
                    };
                  }}},
        warnings(warnings) {}

  /// Lets the workers find out that they cannot dial each other.
  void separate() {
    separate_workers(w);
    w.run_for(10'000);
  }

  void introduce() {
    in("a", [](hand& self) {
      compat::request(&self, self.known["hub"], caf::infinite, caf::resolve_atom_v, std::string{"b"})
          .then([&self](const caf::actor& got) { self.known["b"] = got; });
    });
    REQUIRE(w.run_until([this] { return at("a").known.contains("b"); }));
  }

  /// The hub passes on a handle of "b" after it has lost that worker.
  void introduce_lost_worker() {
    const auto kept = at("hub").known["b"];
    w.crash("b");
    REQUIRE(w.run_until([this] { return saw("hub from b", "down"); }));
    at("hub").known["b"] = kept;
    introduce();
  }

  /// The hub sends to "a" for about so long.
  void download_for(std::int32_t seconds) {
    w.network().set_path("hub", "a", {.latency_min = 20, .latency_max = 20, .bytes_per_second = 125'000});
    in("hub", [seconds](hand& self) { self.put(self.known["a"], seconds * 125'000); });
    w.run_for(300);
  }

  void send_ten(bool monitors) {
    in("a", [monitors](hand& self) {
      if (monitors) self.meet("b", self.known["b"]);
      for (int i = 0; i < 10; ++i) self.put(self.known["b"], 100);
    });
  }

  std::size_t arrived() { return (*seen)["b from a"].size(); }
  auto losses_logged() const { return std::ranges::count(*warnings, "message_lost"); }

  std::shared_ptr<lines> warnings;
};

} // namespace

TEST_CASE("a first contact with an introduced worker waits behind a download from the hub") {
  for (const bool monitors : {true, false})
    for (const std::int32_t seconds : {6, 12, 50}) {
      INFO("monitors ", monitors, ", seconds ", seconds);
      first_contact c;
      c.separate();
      c.introduce();
      c.download_for(seconds);
      c.send_ten(monitors);
      c.w.run_for(70'000);
      CHECK(c.arrived() == 10);
      CHECK_FALSE(c.saw("a from b", "down"));
    }
}

TEST_CASE("a first contact with an introduced worker outlives the loss of a direct link during a download") {
  first_contact c;
  c.w.network().partition({"a"}, {"b"}, false, c.w.now_ms());
  c.introduce();
  c.download_for(50);
  c.send_ten(true);
  c.w.run_for(70'000);
  CHECK(c.arrived() == 10);
  CHECK_FALSE(c.saw("a from b", "down"));
}

TEST_CASE("a first contact with an engine waits behind a download if the hub forwards the session with its node") {
  first_contact c;
  c.separate();
  c.introduce();
  c.send_ten(false);
  c.w.work_for("b");
  const auto engine = c.hands["engine"] = c.w.actors().spawn<hand>("engine", c.seen);
  const auto hosted = c.w["b"].host(caf::actor_cast<hand_actor>(engine));
  REQUIRE(hosted);
  c.w.run_for(2000);
  c.at("a").known["b"] = caf::actor_cast<caf::actor>(*c.w["a"].connect<hand_actor>(*c.w["b"].address_of(hosted->id)));
  c.download_for(12);
  c.send_ten(true);
  c.w.run_for(30'000);
  CHECK((*c.seen)["engine from a"].size() == 10);
  CHECK_FALSE(c.saw("a from b", "down"));
}

TEST_CASE("a first contact with an introduced worker outlives a pause of the hub") {
  first_contact c;
  c.separate();
  c.introduce();
  c.w.pause("hub", true);
  c.send_ten(true);
  c.w.run_for(10'000);
  c.w.pause("hub", false);
  c.w.run_for(10'000);
  CHECK(c.arrived() == 10);
  CHECK_FALSE(c.saw("a from b", "down"));
}

TEST_CASE("the handle of an introduced worker still works after it has been idle") {
  first_contact c;
  c.separate();
  c.introduce();
  c.w.run_for(100'000);
  c.send_ten(true);
  c.w.run_for(10'000);
  CHECK(c.arrived() == 10);
}

TEST_CASE("an introduced worker that is gone is reported after four seconds, or as soon after a download") {
  for (const std::int32_t seconds : {0, 12}) {
    CAPTURE(seconds);
    first_contact c;
    c.separate();
    c.introduce_lost_worker();
    c.download_for(seconds);
    c.send_ten(true);
    const time_ms limit_ms = seconds == 0 ? 5000 : 18'000;
    CHECK(c.w.run_until([&c] { return c.saw("a from b", "down"); }, limit_ms));
  }
}

TEST_CASE("an introduced worker that is gone is reported although each answer of the hub takes seconds") {
  first_contact c;
  c.separate();
  c.introduce_lost_worker();
  c.w.network().set_path("hub", "a", {.latency_min = 2500, .latency_max = 2500});
  c.in("a", [](hand& self) { self.meet("b", self.known["b"]); });
  CHECK(c.w.run_until([&c] { return c.saw("a from b", "down"); }, 10'000));
}

TEST_CASE("messages that have waited for a first contact are not lost without a line in the log") {
  for (const bool monitors : {true, false}) {
    CAPTURE(monitors);
    first_contact c;
    c.separate();
    c.introduce();
    c.download_for(12);
    c.send_ten(monitors);
    c.w.run_for(6000);
    c.w.crash("hub");
    c.w.run_for(120'000);
    CHECK(c.arrived() == 0);
    CHECK(c.saw("a from b", "down") == monitors);
    CHECK(c.losses_logged() == 1);
  }
}

TEST_CASE("a handle whose node was never reached logs the first message that it drops") {
  for (const time_ms idle_ms : {0, 10'000}) {
    CAPTURE(idle_ms);
    first_contact c;
    c.separate();
    c.introduce_lost_worker();
    c.w.run_for(idle_ms);
    c.send_ten(false);
    c.w.run_for(60'000);
    c.send_ten(false);
    c.w.run_for(60'000);
    CHECK(c.losses_logged() == 1);
  }
}

TEST_CASE("workers that can dial each other lose nothing when the hub that has introduced them ends") {
  for (std::uint64_t seed = test::seed(); seed < test::seed() + 8; ++seed) {
    INFO("seed ", seed);
    introduced_workers c{seed, true};
    c.talk_for(c.random.below(2000));
    c.end_hub();
    c.talk_for(5000);
    c.check_that_all_arrives();
  }
}

TEST_CASE("a session follows the direct link as it comes and goes, and keeps its order") {
  for (std::uint64_t seed = test::seed(); seed < test::seed() + 4; ++seed) {
    INFO("seed ", seed);
    introduced_workers c{seed, false};
    for (int round = 0; round < 2; ++round) {
      c.talk_for(1000 + c.random.below(8000));
      CHECK(c.is_forwarded());
      c.w.heal();
      for (int i = 0; i < 60 && c.is_forwarded(); ++i) c.talk_for(1000);
      CHECK_FALSE(c.is_forwarded());
      c.talk_for(c.random.below(500));
      c.separate();
    }
    c.check_that_all_arrives();
  }
}

TEST_CASE("workers that cannot dial each other both see a down when their hub ends") {
  for (std::uint64_t seed = test::seed(); seed < test::seed() + 8; ++seed) {
    INFO("seed ", seed);
    introduced_workers c{seed, seed % 2 == 0};
    c.talk_for(c.random.below(1000));
    if (seed % 2 == 0) c.separate();
    c.talk_for(c.random.below(3000));
    c.end_hub();
    c.w.run_for(60'000);
    for (const auto* book : {"a from b", "b from a"}) {
      CHECK(c.saw(book, "down"));
      CHECK(c.in_order(book) <= c.sent);
    }
  }
}

TEST_CASE("a worker's stop waits while its hub forwards its last messages over a slow line") {
  introduced_workers c{test::seed(), false};
  REQUIRE(c.is_forwarded());
  c.w.network().set_path("hub", "b", {.latency_min = 20, .latency_max = 20, .bytes_per_second = 1'000'000});
  constexpr std::size_t count = 28; // more than the window of a session and 5 s of the line together
  c.in("a", [](hand& self) {
    for (std::size_t i = 0; i < count; ++i) self.put(self.known["b"], 1'000'000);
  });
  c.w.run_for(1);
  c.w["a"].stop();
  c.w.run_for(40'000);
  CHECK(c.in_order("b from a") == c.sent + count);
}

TEST_CASE("whichever paths break between a hub and its workers, both workers see a down, or all arrives") {
  for (std::uint64_t seed = test::seed(); seed < test::seed() + 12; ++seed) {
    INFO("seed ", seed);
    introduced_workers c{seed, seed % 2 == 0};
    for (int fault = 0; fault < 3; ++fault) {
      const std::array<std::string, 3> names{"hub", "a", "b"};
      const auto one = c.random.below(3);
      if (c.random.below(2) == 0) c.w.heal();
      c.w.network().partition({names[one]}, {names[(one + 1) % 3]}, false, c.w.now_ms());
      c.talk_for(c.random.below(2000));
      c.w.run_for(c.random.below(2) * c.random.below(60'000));
    }
    c.w.heal();
    c.w.run_for(120'000);
    REQUIRE(c.saw("a from b", "down") == c.saw("b from a", "down"));
    for (const auto* book : {"a from b", "b from a"}) CHECK((c.in_order(book) == c.sent || c.saw(book, "down")));
  }
}

} // namespace handles_test
