#include "hanse/program/runtime/engine_rekeying.hpp"

#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/program/runtime/runtime_moves.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"

namespace hanse::app {

namespace {

constexpr std::size_t copied_bytes_at_once = std::size_t{4} << 20;

/// Says why a row cannot pass to another identity, or nothing if it can.
std::string_view obstacle_in(std::string_view row) {
  using internal::row_kind;
  switch (static_cast<row_kind>(row.front())) {
  case row_kind::unsent:
    return "unsent messages; start their receivers";
  case row_kind::given_up:
  case row_kind::skipped:
    return "failed messages; see `hanse engine failed`";
  case row_kind::spread:
    return "a part in a spread of keys; add a new engine with `hanse engine spread` instead";
  default:
    break;
  }
  const auto of_object = internal::parse_object_row(row);
  const bool waits = row.front() == static_cast<char>(row_kind::conversation) ||
                     (of_object && of_object->part != internal::object_part::head);
  return waits ? "objects that wait; see `hanse engine waiting`" : "";
}

expected<unit> copy_data(node& host, const engine_record& from, const identity& to) {
  for (bytes after;;) {
    HANSE_TRY(auto rows, read_engine_data(host, from.id, after, copied_bytes_at_once));
    if (rows.empty()) return ok();
    after = rows.back().key;
    for (const auto& row : rows)
      if (const auto obstacle = obstacle_in(as_text(row.key)); !obstacle.empty())
        return error{errc::permission_denied,
                     from.name + " must first end the work of its old identity. It has " + std::string{obstacle}};
    std::erase_if(
        rows, [](const auto& row) { return as_text(row.key) == internal::row_key(internal::row_kind::generation); });
    HANSE_CHECK(write_engine_data(host, to, std::move(rows)));
  }
}

/// Erases the data and the record of an identity, but neither its children nor the key file that has its name.
expected<unit> discard(engine_host& h, engine_record e) {
  e.place = engine_place::gone;
  e.key_file.clear();
  HANSE_CHECK(h.records().save(e));
  HANSE_CHECK(complete_move(h, e.id));
  return h.records().remove(e.id);
}

} // namespace

expected<engine_record> rekey_engine(engine_host& h, const engine_record& engine) {
  if (engine.place != engine_place::here) return cannot_run(engine);
  if (!h.records().contains(engine.key_file))
    return error{errc::permission_denied,
                 "the key file of " + engine.name + " is not in this node's folder of engines"};
  const bool was_running = h.is_running(engine.id);
  if (was_running && engine.type.empty())
    return error{errc::permission_denied, "a program runs " + engine.name + "; stop that program first"};
  HANSE_CHECK(h.keys().key_of(engine));
  HANSE_TRY(const auto copy, copy_of(h.node(), engine.id));
  if (copy.stopped != errc::none) return copy.stopped;

  auto& random = h.node().services().random();
  const auto key = key_pair::generate(random);
  auto next = engine;
  next.id = key.identity();
  next.place = engine_place::arriving; // so the next start erases an incomplete copy
  next.key_file = h.keys().of_moved(next.id);
  next.version = next.imported = next.refused = 0;
  const auto change = [&]() -> expected<unit> {
    HANSE_CHECK(h.records().save(next));
    HANSE_CHECK(h.keys().save(next.key_file, key, random));
    if (was_running) HANSE_CHECK(h.node().release(engine.id, true));
    HANSE_CHECK(copy_data(h.node(), engine, next.id));
    const auto written = std::exchange(next.key_file, engine.key_file);
    next.place = engine_place::here;
    HANSE_CHECK(h.records().save(next));
    return rename_file(written, next.key_file);
  };
  if (const auto changed = change(); !changed) {
    if (!h.keys().key_of(engine)) return changed.error(); // the new key is in place, so its data must stay
    HANSE_CHECK(discard(h, next));
    if (was_running && !h.is_running(engine.id)) HANSE_CHECK(h.run(engine));
    return changed.error();
  }
  HANSE_CHECK(discard(h, engine));
  return next;
}

} // namespace hanse::app
