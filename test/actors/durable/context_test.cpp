// What every engine gets from its node: parameters, peers, clock, randomness and events.
#include "actors/durable/scripted.hpp"

#include "hanse/actors/engine/engine_registry.hpp"

#include <caf/telemetry/collector/prometheus.hpp>

namespace durable_test {
namespace {

struct voter {
  struct parameters {
    std::string motto;
    std::uint32_t timeout_ms = 0;

    template <class Inspector>
    friend bool inspect(Inspector& f, parameters& x) {
      return f.object(x).fields(f.field("motto", x.motto), f.field("timeout_ms", x.timeout_ms).fallback(300U));
    }
  };

  voter(scripted_actor::pointer, const hanse::engine_context& context, const parameters& given) {
    const auto deadline = context.now_ms() + given.timeout_ms + context.random().below(100);
    context.event("ready", {{"motto", given.motto}, {"deadline", deadline}, {"peers", context.peers().size()}});
  }

  static scripted_actor::behavior_type make_behavior();
};

scripted_actor::behavior_type voter::make_behavior() {
  return {[](run_atom, const std::string& word) { return word; }, [](const std::string&) {}};
}

/// Returns the events of a voter with these parameters, or why it does not start.
std::string start_voter(std::uint64_t seed, const std::string& parameters, int times = 1) {
  std::string said;
  const auto sink = [&said](log_level, std::string_view event, const log_fields& fields) {
    if (event != "engine_event") return;
    for (const auto& [key, value] : fields) said += std::string{key} + '=' + value + ' ';
    said += '\n';
  };
  world w{seed};
  w.start("a", {}, {.log = log_level::info, .sink = sink});
  engine_registry registry;
  REQUIRE(registry.add<scripted_actor, voter>("voter"));
  for (int i = 0; i < times; ++i) {
    const auto made = registry.spawn(w["a"], "voter", {.name = "v", .peers = {{"b", id_of(w, "b")}}}, parameters);
    if (!made) return to_string(made.error());
  }
  CHECK(w["a"].services().newest_traces(1).at(0).event == "ready");
  caf::telemetry::collector::prometheus exporter;
  const auto metrics = exporter.collect_from(w.actors().metrics());
  CHECK(mentions({metrics.data(), metrics.size()}, "hanse_engine_events_total{"));
  return said;
}

} // namespace

TEST_CASE("an engine gets typed parameters and its peers, and its clock and randomness follow from the seed") {
  const auto said = start_voter(1, R"({"motto": "caf\u00e9"})");
  CHECK(said.starts_with("engine=v name=ready motto=caf\u00e9 deadline=18000000"));
  CHECK(said.ends_with("peers=1 \n"));
  CHECK(start_voter(1, R"({"motto": "caf\u00e9"})") == said);
  CHECK(start_voter(2, R"({"motto": "caf\u00e9"})") != said);
  CHECK(mentions(start_voter(1, R"({"timeout_ms": 5000000, "motto": ""})"), "deadline=1800005"));
}

TEST_CASE("parameters that do not fit are refused with their key") {
  CHECK(mentions(start_voter(1, "{}"), R"(the field "motto" is missing)"));
  CHECK(mentions(start_voter(1, R"({"motto": "", "timeout": 1})"), R"(there is no field "timeout")"));
  CHECK(mentions(start_voter(1, R"({"motto": "", "timeout_ms": -1})"), "bad_config"));
  CHECK(mentions(start_voter(1, "["), "no JSON object"));
}

TEST_CASE("the log shows every event of an engine") {
  CHECK(std::ranges::count(start_voter(1, R"({"motto": ""})", 60), '\n') == 60);
}

} // namespace durable_test
