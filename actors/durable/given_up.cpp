// See ../given_up.hpp.
#include "hanse/actors/given_up.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/durable/internal/event_retries.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse {
namespace {

expected<unit> decide_on_failed_turn(node& n, const identity& id, std::uint64_t number, bool tries_again) {
  return internal::change_objects(
      *n.core(), id, [=](internal::turn_objects& objects) { return objects.decide_on_failed(number, tries_again); });
}

expected<unit> take_dead_letter_and_wait(node& n, const identity& id, std::uint64_t number, bool sends_again) {
  HANSE_CHECK(internal::check_may_wait());
  auto& engines = *n.core()->durable;
  const auto engine = engines.find(id);
  if (!engine || engine->state().is_closed)
    return error{errc::engine_down, "the engine " + to_short_string(id) + " does not run here; start it first"};
  HANSE_TRY(const auto records, internal::unhandled_events_of(n, id));
  if (const auto events = std::ranges::find(records, number, &internal::unhandled_events::number);
      events != records.end()) {
    if (sends_again) return internal::retry_events(n, id, *events);
    return internal::run_maintenance(*n.core(), id, [number](auto& machine) { return machine.drop_events(number); });
  }
  const auto taken = engine->machine()->take_dead_letter_between_turns(number, sends_again);
  if (taken.code() == errc::not_found) return decide_on_failed_turn(n, id, number, sends_again);
  HANSE_CHECK(taken);
  HANSE_TRY(auto disk, engines.disk());
  const auto committed = internal::rows_of(std::move(disk), id);
  for (;;) { // the engine's commit may have to follow one that is under way
    const auto before = engine->state();
    HANSE_CHECK(engines.write_and_wait(*n.core(), {}));
    HANSE_TRY(const auto row, committed.get(internal::dead_letter_key(number)));
    if (row.empty()) return ok();
    if (before.is_closed && before.is_idle) return error{errc::engine_down, "the engine has stopped"};
  }
}

} // namespace

expected<std::vector<given_up_message>> given_up_messages(node& n, const identity& engine, std::uint64_t after,
                                                          std::size_t limit) {
  HANSE_TRY(auto disk, n.core()->durable->disk());
  return internal::scan_dead_letters(internal::rows_of(std::move(disk), engine), after, limit);
}

expected<unit> send_again(node& n, const identity& engine, std::uint64_t number) {
  return take_dead_letter_and_wait(n, engine, number, true);
}

expected<unit> drop_given_up(node& n, const identity& engine, std::uint64_t number) {
  return take_dead_letter_and_wait(n, engine, number, false);
}

} // namespace hanse
