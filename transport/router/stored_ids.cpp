// See internal/stored_ids.hpp.
#include "hanse/transport/router/internal/stored_ids.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

namespace {

constexpr std::string_view lease_key = "lease", mark_key = "mark", copied_key = "copied";

/// A prime, so that the clock's resolution does not matter. With a larger one, ids get further ahead of the clock.
constexpr std::uint64_t copied_ids_skip_max = 999'983;

record clock_record(std::string_view key, message_id value) {
  msgpack_writer out;
  out.unsigned_integer(value);
  return {std::string{clock_table}, to_bytes(key), std::move(out).take()};
}

std::optional<std::uint64_t> clock_value(const std::vector<record>& clock, std::string_view key) {
  for (const auto& r : clock)
    if (as_text(r.key) == key) return msgpack_reader{r.value}.unsigned_integer();
  return std::nullopt;
}

} // namespace

time_ms internal::copied_ms(const std::vector<record>& clock) {
  return clock_value(clock, copied_key).value_or(0);
}

record copy_mark() {
  return clock_record(copied_key, 0);
}

std::vector<record> adopt_copy(const std::vector<record>& clock, time_us now) {
  const auto value_of = [&clock](std::string_view key) { return clock_value(clock, key); };
  if (value_of(copied_key) != 0) return {};
  // A lease that is ahead of the clock would give new streams the epochs that another start from this data has used.
  const auto lease = value_of(lease_key).value_or(0) + now % copied_ids_skip_max;
  return {clock_record(lease_key, std::max(lease, now + message_lease_us)),
          clock_record(mark_key, std::max(value_of(mark_key).value_or(0), now + replay_mark_step_us)),
          clock_record(copied_key, now / 1000)};
}

namespace internal {

expected<unit> stored_ids::restore(const record& r, time_us now) {
  msgpack_reader in{r.value};
  const auto value = in.unsigned_integer();
  HANSE_CHECK(in.finish());
  if (as_text(r.key) == lease_key) {
    lease_ = value;
    clock_ = message_clock{lease_at_start(value, now)};
  } else if (as_text(r.key) == copied_key) {
    copied_ms_ = value;
  } else {
    mark_ = value;
    replays_ = replay_window{floor_at_start(value, now / 1000), limits_};
  }
  return ok();
}

std::optional<message_id> stored_ids::next(time_us now, std::size_t count) {
  const auto first = clock_.next(now);
  if (!first) return std::nullopt;
  for (std::size_t i = 1; i < count; ++i) // at the same time, ids are consecutive
    if (!clock_.next(now)) return std::nullopt;
  assert_that(clock_.last() <= lease_, "a message's id lies within the stored lease");
  return first;
}

std::optional<stored_ids::due_write> stored_ids::lease_to_persist(time_us now) {
  const auto lease = clock_.lease_to_persist(now);
  if (!lease) return std::nullopt;
  lease_ = std::max(lease_, *lease);
  return due_write{clock_record(lease_key, lease_), *lease};
}

std::optional<stored_ids::due_write> stored_ids::mark_to_persist(time_ms now) {
  const auto mark = replays_.mark_to_persist(now);
  if (!mark) return std::nullopt;
  mark_ = std::max(mark_, *mark);
  return due_write{clock_record(mark_key, mark_), *mark};
}

} // namespace internal

} // namespace hanse
