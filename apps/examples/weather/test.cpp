// Runs the three organisations of docs/guide/tutorial.md in the simulator.
#include "weather.hpp"

#include <hanse/test/world.hpp>

// [test]
void bern_answers_when_rome_is_cut_off(hanse::test::world& w) {
  for (const auto* name : {"oslo", "bern", "rome"}) w.start(name);
  const auto domain = w.domain("weather", {"oslo", "bern", "rome"});
  for (const auto* name : {"bern", "rome"})
    w.expect(w[name].spawn_engine<forecaster>({.serves = {domain}}).has_value(), "an engine starts");
  w.expect(w["oslo"].set_trust(w["rome"].id(), 200).has_value(), "oslo trusts rome");
  const auto anyone = w["oslo"].remote<forecaster>(domain, {.hedged = true});
  const auto who_answers = [&] {
    const auto answer = w.ask(anyone.tomorrow("Lisbon"));
    return answer ? answer->source : "nobody";
  };

  w.run_for(5'000);
  w.expect(who_answers() == "rome", "the trusted member answers");
  w.cut_off("rome");
  w.run_for(w.random().below(30'000)); // oslo may or may not have noticed
  w.expect(who_answers() == "bern", "another member takes over");
}

int main() {
  return hanse::test::search(bern_answers_when_rome_is_cut_off, {.seeds = 20});
}
// [test]
