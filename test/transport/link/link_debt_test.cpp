#include "hanse/transport/link/link_debt.hpp"

#include <doctest/doctest.h>

TEST_CASE("a peer in debt is read in small pieces, then not at all, and as before once it has paid") {
  using namespace hanse;
  link_debt debt;
  const time_ms now = 1'000'000;
  debt.note_read(100'000, 1);
  debt.add(refusal_cost_ms, now);
  CHECK(debt.read_max(now) >= 100'000);
  debt.add(link_allowance_ms - refusal_cost_ms, now);
  CHECK(debt.read_max(now) <= 16 * 1024);
  CHECK(debt.pause_ms(now) == 0);
  debt.add(70, now);
  CHECK(debt.pause_ms(now) == 70);
  CHECK(debt.pause_ms(now + 70) == 0);
  CHECK(debt.read_max(now + link_allowance_ms) >= 100'000);
}

TEST_CASE("a stranger earns its allowance with time, so a flood gains little by reconnecting") {
  using namespace hanse;
  link_debt hasty{1000}, patient{1000};
  hasty.add(2000, 1000);
  CHECK(hasty.pause_ms(1000) == 2000 - first_allowance_ms);
  patient.add(2000, 3000);
  CHECK(patient.pause_ms(3000) == 0);
}

TEST_CASE("reads grow while payloads are large, and shrink when they contain many signatures") {
  hanse::link_debt debt;
  const auto first = debt.read_max(0);
  for (int i = 0; i < 6; ++i) debt.note_read(debt.read_max(0), 1);
  CHECK(debt.read_max(0) == 256 * 1024);
  debt.note_read(200, 1);
  CHECK(debt.read_max(0) == 256 * 1024);
  debt.note_read(256 * 1024, 1000);
  CHECK(debt.read_max(0) == first);
}

TEST_CASE("only blocks below the smallest honest size cost their sender time") {
  CHECK(hanse::tiny_blocks_cost_ms(64, 64 * 1024) == 0);
  CHECK(hanse::tiny_blocks_cost_ms(64, 64 * 6) > 100);
}
