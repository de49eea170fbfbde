// A slow line is not a dead one: sessions, reliable messages and stops wait while data flows, and no longer.
#include "actors/handles/load.hpp"

#include "hanse/actors/remoting/internal/settings.hpp"
#include "hanse/protocols/routing/engine_address.hpp"

#include <caf/actor_registry.hpp>

namespace handles_test {
namespace {

/// A crew whose nodes have sessions, or send reliable messages without them.
struct line_crew : crew {
  using lines = std::vector<std::string>;

  explicit line_crew(bool has_sessions, const std::shared_ptr<lines>& events = std::make_shared<lines>())
      : crew{test::seed(),
             {.adjust =
                  [has_sessions, events](const std::string&, node_options& options, node_tuning& tuning) {
                    tuning.replaces_middleman = has_sessions;
                    options.log = log_level::warning;
                    options.sink = [events](log_level, std::string_view event, const log_fields&) {
                      events->emplace_back(event);
                    };
                  }}},
        events(events) {
    if (has_sessions) return;
    for (const auto* worker : {"a", "b"}) use_options(worker, {.reliable = true});
    w.run_for(1000);
  }

  void use_options(const std::string& worker, const remote_options& options) {
    const auto hub = w[worker].remote<hand_actor>(parse_engine_address(address)->engine, options);
    in(worker, [hub](hand& self) { self.known["hub"] = caf::actor_cast<caf::actor>(hub); });
  }

  /// The workers share the hub's line, in each direction.
  void limit_line(std::uint64_t kbit_per_s) {
    const sim_path path{.latency_min = 20, .latency_max = 20, .bytes_per_second = kbit_per_s * 125};
    for (const auto* worker : {"a", "b"}) {
      w.network().set_path(worker, "hub", path);
      w.network().set_path("hub", worker, path);
    }
  }

  /// Returns how long the stop of "a" takes. What its machine has only buffered by then is lost.
  time_ms stop_worker() {
    w.run_for(1);
    const auto began_ms = w.now_ms();
    w["a"].stop();
    const auto took_ms = w.now_ms() - began_ms;
    w.cut_off("a");
    w.run_for(1000);
    return took_ms;
  }

  auto count(const std::string& book, const std::string& text) {
    return std::ranges::count_if((*seen)[book], [&text](const auto& line) { return line.find(text) != line.npos; });
  }
  bool has_logged_loss() const { return std::ranges::count(*events, "stopped_with_undelivered_messages") > 0; }

  std::shared_ptr<lines> events;
};

} // namespace

TEST_CASE("slow lines: small messages get their outcomes while downloads share the line in the other direction") {
  for (const bool has_sessions : {true, false}) {
    CAPTURE(has_sessions);
    line_crew c{has_sessions};
    c.limit_line(1000);
    for (const auto* worker : {"a", "b"}) { // each link measures a rate that it will not have again
      c.in(worker, [](hand& self) { self.ask("hub", 100'000); });
      c.w.run_for(3000);
    }
    c.limit_line(100);
    std::vector<caf::error> outcomes;
    for (const auto* worker : {"a", "b"}) c.in(worker, [](hand& self) { self.ask("hub", 400'000); });
    for (int i = 0; i < 10; ++i) {
      c.w.run_for(5000);
      c.in("a", [&outcomes](hand& self) {
        self.put(self.known["hub"], 1);
        when_handled(&self, self.known["hub"], [&outcomes](const caf::error& why) { outcomes.push_back(why); });
      });
    }
    c.w.run_for(30'000);
    CHECK(outcomes == std::vector<caf::error>(10));
    for (const std::string worker : {"a", "b"}) {
      CHECK(c.saw(worker + " from hub", ":400000"));
      CHECK_FALSE(c.saw(worker + " from hub", "down"));
    }
  }
}

TEST_CASE("slow lines: an actor outlives the time that the hold of its handle waits behind an upload") {
  line_crew c{true};
  c.limit_line(64);
  c.in("a", [](hand& self) {
    compat::request(&self, self.known["hub"], caf::infinite, caf::spawn_atom_v).then([&self](const caf::actor& got) {
      self.meet("child", got);
    });
  });
  c.w.run_for(1);
  c.in("a", [](hand& self) { self.put(self.known["hub"], 1'500'000); });
  c.w.run_for(260'000);
  c.in("a", [](hand& self) { self.ask("child", 7); });
  c.w.run_for(2000);
  CHECK(c.saw("a from child", ":7"));
}

TEST_CASE("slow lines: a stop waits while the last messages flow") {
  for (const bool has_sessions : {true, false})
    for (const auto kbit_per_s : {2000U, 64U}) {
      const auto size = kbit_per_s > 64 ? 1'500'000 : 100'000; // pieces or chunks, and frames that take seconds
      INFO("sessions: ", has_sessions, ", kbit/s: ", kbit_per_s);
      line_crew c{has_sessions};
      c.limit_line(kbit_per_s);
      c.in("a", [size](hand& self) {
        for (int i = 0; i < 3; ++i) self.put(self.known["hub"], size);
      });
      CHECK(c.stop_worker() <= 1000 + 26U * static_cast<time_ms>(size) / kbit_per_s);
      CHECK(c.count("hub from a", ':' + std::to_string(size)) == 3);
      CHECK_FALSE(c.has_logged_loss());
    }
}

TEST_CASE("slow lines: a stop waits while its link carries unreliable messages") {
  line_crew c{false};
  c.use_options("a", {});
  c.limit_line(200);
  c.in("a", [](hand& self) {
    for (int i = 0; i < 3; ++i) self.put(self.known["hub"], 100'000);
  });
  c.stop_worker();
  CHECK(c.count("hub from a", ":100000") == 3);
  CHECK_FALSE(c.has_logged_loss());
}

TEST_CASE("slow lines: a stop ends soon after its data has stopped flowing, and logs the loss") {
  for (const bool has_sessions : {true, false}) {
    CAPTURE(has_sessions);
    line_crew c{has_sessions};
    c.limit_line(200);
    c.in("a", [](hand& self) { self.put(self.known["hub"], 900'000); });
    c.w.after(12'000, [&c] { c.w.cut_off("a"); });
    const auto took_ms = c.stop_worker();
    CHECK(took_ms >= 13'000);
    CHECK(took_ms <= 17'200);
    CHECK(c.has_logged_loss());
  }
}

TEST_CASE("slow lines: a stop waits while its connection waits for its turn on a busy line") {
  for (const bool has_sessions : {true, false}) {
    CAPTURE(has_sessions);
    line_crew c{has_sessions};
    c.limit_line(200);
    c.in("a", [](hand& self) { self.put(self.known["hub"], 200'000); });
    c.w.after(2000, [&c] { c.w.network().clog("a", "hub", c.w.now_ms() + 8000, c.w.now_ms()); });
    CHECK(c.stop_worker() >= 10'000);
    CHECK(c.count("hub from a", ":200000") == 1);
    CHECK_FALSE(c.has_logged_loss());
  }
}

TEST_CASE("slow lines: a stop counts its time from the last progress of a connection that has broken since") {
  line_crew c{true};
  c.limit_line(200);
  c.in("a", [](hand& self) { self.put(self.known["hub"], 200'000); });
  c.w.after(4950, [&c] {
    for (endpoint_id end = 1; end < 1000; ++end) c.w.network().reset(end, c.w.now_ms());
  });
  c.stop_worker();
  CHECK(c.count("hub from a", ":200000") == 1);
  CHECK_FALSE(c.has_logged_loss());
}

TEST_CASE("slow lines: a stop waits for a paused peer as long as its link lives") {
  for (const bool has_sessions : {true, false})
    for (const bool resumes : {true, false}) {
      INFO("sessions: ", has_sessions, ", resumes: ", resumes);
      line_crew c{has_sessions};
      c.limit_line(200);
      c.in("a", [](hand& self) { self.put(self.known["hub"], 200'000); });
      c.w.after(2000, [&c] { c.w.pause("hub", true); });
      if (resumes) c.w.after(11'000, [&c] { c.w.pause("hub", false); });
      const auto took_ms = c.stop_worker();
      CHECK(took_ms >= 11'000);
      CHECK(took_ms <= 2000 + link_config{}.dead_ms + 6000);
      CHECK(c.count("hub from a", ":200000") == (resumes ? 1 : 0));
      CHECK(c.has_logged_loss() != resumes);
      c.w.pause("hub", false);
    }
}

TEST_CASE("slow lines: a stop does not take a busy engine for a paused peer") {
  line_crew c{false};
  c.in("a", [](hand& self) {
    compat::send(&self, self.known["hub"], caf::idle_atom_v, 20'000);
    self.put(self.known["hub"], 10);
  });
  CHECK(c.stop_worker() <= 3000);
}

TEST_CASE("slow lines: a stop delivers the answers that exceed a stream's window") {
  line_crew c{false};
  c.limit_line(16'000);
  c.in("a", [](hand& self) {
    for (int i = 0; i < 20; ++i) self.ask("hub", 900'000);
  });
  c.w.run_for(500);
  CHECK(c.w["hub"].stop());
  c.w.run_for(1000);
  CHECK(c.count("a from hub", ":900000") == 20);
}

TEST_CASE("slow lines: the answers of an engine arrive although it has ended meanwhile") {
  for (const std::int32_t size : {900'000, 3'000'000}) { // whole, and in pieces
    CAPTURE(size);
    line_crew c{false};
    c.limit_line(8000);
    c.in("a", [size](hand& self) {
      for (int i = 0; i < 4; ++i) self.ask("hub", size);
    });
    c.w.run_for(300);
    c.in("hub", [](hand& self) { self.quit(); });
    c.w.run_for(20'000);
    CHECK(c.count("a from hub", ':' + std::to_string(size)) == 4);
    CHECK(c.saw("a from hub", "down"));
  }
}

TEST_CASE("an actor that an own peer has got leaves CAF's registry when nobody has its handle any more") {
  crew c{test::seed(), {.adjust = share_secret}};
  const auto count_registered = [&system = c.w.actors()] {
    std::size_t count = 0;
    for (caf::actor_id id = 1; id <= system.latest_actor_id(); ++id)
      if (const auto actor = system.registry().get(id); actor && dynamic_cast<hand*>(actor->get())) ++count;
    return count;
  };
  const auto fetch_and_drop_child = [&c] {
    c.in("a", [](hand& self) {
      compat::request(&self, self.known["hub"], caf::infinite, caf::spawn_atom_v).then([](const caf::actor&) {});
    });
    c.w.run_for(1000);
  };
  fetch_and_drop_child(); // this also registers the actor that asks, which stays
  c.w.run_for(45'000);
  const auto before = count_registered();
  fetch_and_drop_child();
  CHECK(count_registered() == before + 1);
  c.w.run_for(45'000);
  CHECK(count_registered() == before);
}

TEST_CASE("slow lines: an actor that goes on sending does not keep its node from stopping") {
  for (const bool has_sessions : {true, false}) {
    CAPTURE(has_sessions);
    line_crew c{has_sessions};
    c.limit_line(400);
    const auto hub = c.at("a").known["hub"];
    for (time_ms at = 0; at < 60'000; at += 500) // a little more than the line carries
      c.w.after(at, [&c, hub] { c.in("a", [hub](hand& self) { self.put(hub, 30'000); }); });
    c.w.run_for(1000);
    CHECK(c.stop_worker() <= 8000);
  }
}

TEST_CASE("slow lines: a session outlives a pause as long as the middleman's, but not a longer one") {
  node_tuning by_default;
  REQUIRE(internal::apply_remoting_settings(test::world{1}.actors(), by_default));
  for (const time_ms pause_ms : {34'000U, 45'000U}) {
    CAPTURE(pause_ms);
    crew c{test::seed(), {.adjust = [&](const auto&, auto&, node_tuning& tuning) { tuning.link = by_default.link; }}};
    c.w.pause("a", true);
    c.in("hub", [](hand& self) { self.put(self.known["a"], 5); });
    c.w.run_for(pause_ms);
    CHECK(c.saw("hub from a", "down") == (pause_ms > 40'000));
    c.w.pause("a", false);
    c.w.run_for(20'000);
    CHECK(c.saw("hub from a", "down") == (pause_ms > 40'000));
    if (pause_ms < 40'000) CHECK(c.saw("a from hub", "0:5"));
  }
}

} // namespace handles_test
