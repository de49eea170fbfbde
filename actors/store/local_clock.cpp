// See internal/local_clock.hpp.
#include "hanse/actors/store/internal/local_clock.hpp"

namespace hanse::internal {

std::vector<record> far_clock_records(const std::vector<record>& clock, time_us now) {
  std::vector<record> copies;
  for (const auto& r : clock)
    if (msgpack_reader{r.value}.unsigned_integer() > now + local_clock_lead_us)
      copies.push_back({std::string{far_clock_table}, r.key, r.value});
  return copies;
}

std::vector<record> recovered_clock_records(const std::vector<record>& stored, time_us now) {
  std::vector<record> raised;
  for (const std::string_view key : {"lease", "mark"}) {
    auto highest = now + local_clock_lead_us;
    for (const auto& r : stored)
      if (as_text(r.key) == key) highest = std::max(highest, msgpack_reader{r.value}.unsigned_integer());
    msgpack_writer out;
    out.unsigned_integer(highest);
    raised.push_back({std::string{clock_table}, to_bytes(key), std::move(out).take()});
  }
  return raised;
}

} // namespace hanse::internal
