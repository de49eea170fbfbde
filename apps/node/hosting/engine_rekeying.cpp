#include "hanse/node/hosting/engine_rekeying.hpp"

#include "hanse/actors/base/services.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/node/moves/runtime_moves.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/node/objects/remembered_exports.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"

namespace hanse::app {

namespace {

constexpr std::size_t copied_bytes_at_once = std::size_t{4} << 20;

/// Says why a row cannot pass to another identity, or nothing if it can.
std::string_view obstacle_in(std::string_view row) {
  using internal::row_kind;
  switch (static_cast<row_kind>(row.front())) {
  case row_kind::unsent:
    return "undelivered messages; let it run until their receivers have them";
  case row_kind::dead_letter:
  case row_kind::skipped:
    return "dead letters; see `hanse engine failed`";
  case row_kind::resharding:
    return "a part in resharding; add a new engine with `hanse engine spread` instead";
  default:
    break;
  }
  const auto of_object = internal::parse_object_row(row);
  const bool waits = row.front() == static_cast<char>(row_kind::workflow) ||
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

expected<unit> copy_exports(node& host, const identity& from, const identity& to) {
  for (bytes after;;) {
    auto rows = next_export_rows(host, from, after);
    if (rows.empty()) return ok();
    after = rows.back().key;
    HANSE_CHECK(take_export_rows(host, to, rows));
  }
}

/// These are the keys of a plain engine. Those of a durable one are among its data.
expected<unit> copy_idempotency_keys(node& host, const identity& from, const identity& to) {
  HANSE_TRY(auto rows, read_idempotency_keys(host, from));
  for (auto& row : rows) std::ranges::copy(to.wire(), row.key.begin() + 1 + identity::size_bytes);
  return write_idempotency_keys(host, to, std::move(rows));
}

/// `copy_data` refuses an engine that has stored a change itself. But it may have been stopped when the others got it,
/// or restored from an earlier backup.
expected<unit> check_shares_no_keys(engine_host& h, const engine_record& engine, const key_pair& key) {
  const auto refuse = [&engine](const std::string& others) {
    return error{errc::permission_denied,
                 engine.name + " shares its keys with " + others +
                     ", and callers would miss its objects under a new identity; replace it by a new engine with "
                     "`hanse engine spread`, or use `hanse engine rekey --force` if no caller uses engine_for"};
  };
  if (spread_of(h.node(), engine.id)) return ok();
  for (const auto& [id, other] : h.records().all())
    if (const auto spread = spread_of(h.node(), id); spread && std::ranges::count(spread->others(id), engine.id) != 0)
      return refuse(to_short_string(id));
  HANSE_TRY(const auto was_resharded, internal::has_resharding_record(*h.node().core(), key));
  return was_resharded ? expected<unit>{refuse("other engines since its backup")} : ok();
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

expected<engine_record> rekey_engine(engine_host& h, const engine_record& engine, bool is_forced) {
  if (engine.place != engine_place::here) return cannot_run(engine);
  if (!h.records().contains(engine.key_file))
    return error{errc::permission_denied,
                 "the key file of " + engine.name + " is not in this node's directory of engines"};
  await_fencing(h.node());
  const bool was_running = h.is_running(engine.id);
  if (was_running && engine.type.empty())
    return error{errc::permission_denied, "a program runs " + engine.name + "; stop that program first"};
  HANSE_TRY(const auto old_key, h.keys().key_of(engine));
  if (!is_forced) HANSE_CHECK(check_shares_no_keys(h, engine, old_key));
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
    HANSE_CHECK(copy_idempotency_keys(h.node(), engine.id, next.id));
    HANSE_CHECK(copy_exports(h.node(), engine.id, next.id));
    const auto written = std::exchange(next.key_file, engine.key_file);
    next.place = engine_place::here;
    HANSE_CHECK(h.records().save(next));
    return h.keys().rename(written, next.key_file);
  };
  if (const auto changed = change(); !changed) {
    if (!h.keys().key_of(engine)) return changed.error(); // the new key is in place, so its data must stay
    HANSE_CHECK(discard(h, next));
    if (was_running && !h.is_running(engine.id)) HANSE_CHECK(h.run(engine));
    return changed.error();
  }
  HANSE_CHECK(internal::retire_key(*h.node().core(), old_key));
  if (next.key_file == h.keys().of_moved(engine.id)) { // that name belongs to the old identity
    next.key_file = h.keys().of_moved(next.id);
    HANSE_CHECK(h.keys().save(next.key_file, key, random));
    HANSE_CHECK(h.records().save(next));
  }
  HANSE_CHECK(discard(h, engine));
  return next;
}

} // namespace hanse::app
