// The pauses between rounds of news.
#include "hanse/protocols/wire/round_pace.hpp"

#include <doctest/doctest.h>

TEST_CASE("rounds of news slow down to an eighth while news keep coming, and are quick again after a break") {
  hanse::round_pace pace{100, 5000};
  std::vector<hanse::time_ms> pauses;
  for (int i = 0; i < 5; ++i) {
    const auto now = pace.next();
    pace.note_round(now);
    pauses.push_back(pace.next() - now);
  }
  CHECK(pauses == std::vector<hanse::time_ms>{100, 200, 400, 800, 800});
  const auto later = pace.next() + 100;
  pace.note_round(later);
  CHECK(pace.next() == later + 100);
}
