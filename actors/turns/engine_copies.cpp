// See ../engine_copies.hpp. A move raises the generation to the next hundred, and a restore raises it by one. So a
// restored copy replaces the earlier lives on its own node, but not a copy that has moved away since the backup.
#include "hanse/actors/engine_copies.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/turns/internal/copies.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/actors/turns/internal/engine_rows.hpp"
#include "hanse/protocols/routing/internal/advert_keys.hpp"
#include "hanse/protocols/routing/internal/retired_keys.hpp"
#include "hanse/protocols/turn/internal/restore_doubts.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {
namespace {

constexpr std::uint32_t generations_per_move = 100;

struct copy_row {
  std::uint32_t generation = first_generation;
  bytes restore;        ///< the node's last restore that the generation has counted
  bytes stopped;        ///< the text of the error
  bool is_saved = true; ///< not stored
};

std::uint32_t after_move(std::uint32_t generation) {
  return (generation / generations_per_move + 1) * generations_per_move;
}

expected<copy_row> decode_copy_row(byte_view value) {
  copy_row row;
  if (value.empty()) return row;
  msgpack_reader in{value};
  internal::read_array(in, row.generation, internal::field(row.restore, codec_size_max),
                       internal::field(row.stopped, codec_size_max));
  HANSE_CHECK(in.finish());
  return row;
}

record copy_record(const identity& engine, const copy_row& row) {
  return internal::engine_rows{{}, engine}.record_of(internal::row_key(internal::row_kind::generation),
                                                     internal::encode_array(row.generation, row.restore, row.stopped));
}

/// The generation rises with each take-over, also if that repeats the restore of one backup.
std::vector<record> records_of_going_back(const identity& engine, const copy_row& row) {
  auto [key, value] = internal::gone_back_row(row.generation / generations_per_move);
  return {copy_record(engine, row), internal::engine_rows{{}, engine}.record_of(key, std::move(value))};
}

/// Returns no bytes if the table lacks the key.
expected<bytes> read_record(const node_core& core, std::string_view table, const bytes& key) {
  HANSE_TRY(const auto weak, core.durable->disk());
  const auto disk = weak.lock();
  if (!disk) return error{errc::cancelled, "the node has stopped"};
  auto end = key;
  end.emplace_back();
  HANSE_TRY(const auto found, disk->scan(table, key, end, 1));
  return found.empty() ? bytes{} : found.front().value;
}

/// Returns a value that changes each time the node starts from a backup. It is empty if the node never has.
expected<bytes> last_restore(const node_core& core) {
  const auto mark = copy_mark();
  return read_record(core, mark.table, mark.key);
}

/// An engine that had no data at the time of the backup has left only its advert.
expected<bool> is_older_than_restore(const node_core& core, const identity& engine) {
  HANSE_TRY(auto disk, core.durable->disk());
  HANSE_TRY(const auto header,
            internal::engine_rows(std::move(disk), engine).get(internal::row_key(internal::row_kind::header)));
  if (!header.empty()) return true;
  const auto key = internal::engine_advert_key(engine);
  HANSE_TRY(const auto stored, read_record(core, advert_table, key));
  if (stored.empty()) return false;
  advert_store adverts;
  HANSE_CHECK(adverts.restore(key, stored));
  const auto& last = adverts.engine(engine)->value;
  return last.node == core.services->self && generation_of(last) != 0;
}

expected<copy_row> read_copy_row(const node_core& core, const identity& engine) {
  HANSE_TRY(auto disk, core.durable->disk());
  HANSE_TRY(const auto value,
            internal::engine_rows(std::move(disk), engine).get(internal::row_key(internal::row_kind::generation)));
  HANSE_TRY(auto row, decode_copy_row(value));
  HANSE_TRY(auto restore, last_restore(core));
  if (restore != row.restore) return copy_row{row.generation + 1, std::move(restore), std::move(row.stopped), false};
  return row;
}

/// The highest numbers that the node knows from the adverts of an engine, or 0.
struct advertised_numbers {
  std::uint32_t generation = 0;
  std::uint64_t version = 0;
};

expected<advertised_numbers> advertised_numbers_of(const node_core& core, const identity& engine) {
  HANSE_TRY(const auto stored,
            internal::ask<std::vector<record>>(core, core.store, load_atom_v, std::string{advert_table}));
  advert_store adverts;
  for (const auto& r : stored)
    if (as_text(r.key).ends_with(as_text(engine.wire()))) HANSE_CHECK(adverts.restore(r.key, r.value));
  const auto* advert = adverts.newest_copy(engine);
  if (!advert) return advertised_numbers{};
  return advertised_numbers{generation_of(advert->value), adverts.engine(engine)->value.version};
}

engine_copy copy_in(const copy_row& row) {
  return {row.generation, row.stopped.empty() ? error{} : error{errc::stale, std::string{as_text(row.stopped)}}};
}

} // namespace

/// A crash before the commit is harmless: the next start counts the restore again, with the same result.
bool internal::count_restore(const node_core& core, const identity& engine) {
  if (!core.durable->has_disk() || core.services->incarnation().id == 0) return false;
  const auto row = read_copy_row(core, engine);
  if (!row || row->is_saved) return false;
  const auto is_older = is_older_than_restore(core, engine);
  const bool is_restored = !is_older || *is_older;
  core.durable->write(core, is_restored ? records_of_going_back(engine, *row) : std::vector{copy_record(engine, *row)},
                      [](const error&) {});
  return is_restored;
}

void internal::describe_copy(const node_core& core, engine_entry& entry) {
  if (!core.durable->has_disk()) return;
  const auto row = read_copy_row(core, entry.id);
  entry.copy = row ? copy_in(*row) : engine_copy{0, row.error()};
  entry.halt = [weak = core.weak_from_this(), id = entry.id, row](const error& why) {
    const auto alive = weak.lock();
    if (!alive) return;
    if (const auto engine = alive->durable->find(id)) engine->close();
    alive->services->log(log_level::error, "engine_halted", {{"engine", to_string(id)}, {"reason", to_string(why)}});
    if (!row) return;
    const copy_row stopped{row->generation, row->restore, to_bytes(why.detail)};
    alive->durable->write(*alive, {copy_record(id, stopped)}, [](const error&) {});
  };
}

expected<record> internal::record_of_arrival(const node_core& core, const identity& engine, byte_view row) {
  HANSE_TRY(const auto brought, decode_copy_row(row));
  HANSE_TRY(auto restore, last_restore(core));
  return copy_record(engine, {after_move(brought.generation), std::move(restore), brought.stopped});
}

expected<record> internal::record_of_restore(const node_core& core, const identity& engine) {
  const auto ours = read_copy_row(core, engine); // it may be the damaged row
  HANSE_TRY(auto restore, last_restore(core));
  return copy_record(engine, {ours ? ours->generation : first_generation, std::move(restore),
                              to_bytes("the restore of this engine was interrupted; repeat it")});
}

expected<unit> internal::retire_key(const node_core& core, const key_pair& key) {
  HANSE_TRY(const auto ours, read_copy_row(core, key.identity()));
  HANSE_TRY(const auto advertised, advertised_numbers_of(core, key.identity()));
  const auto version = next_advert_version(advertised.version, core.services->now_ms());
  const std::vector protocols{retired_protocol(), durable_protocol(after_move(ours.generation))};
  const engine_advert retirement{key.identity(), core.services->self, version, protocols, {}};
  const engine_advert end{key.identity(), core.services->self, version + 1, {}, {}};
  return ask<unit>(core, core.router, advertise_atom_v, std::vector{sign(retirement, key).wire, sign(end, key).wire});
}

expected<engine_copy> copy_of(node& n, const identity& engine) {
  HANSE_CHECK(n.core()->durable->write_and_wait(*n.core(), {}));
  HANSE_TRY(const auto row, read_copy_row(*n.core(), engine));
  return copy_in(row);
}

expected<std::uint32_t> take_over(node& n, const identity& engine) {
  const auto& core = *n.core();
  if (core.durable->is_open(engine))
    return error{errc::permission_denied, "the engine " + to_short_string(engine) + " runs here; stop it first"};
  HANSE_TRY(const auto ours, copy_of(n, engine));
  HANSE_TRY(const auto advertised, advertised_numbers_of(core, engine));
  // A copy that has left may run unheard.
  const auto highest = std::max(advertised.generation, after_move(ours.generation));
  HANSE_TRY(auto restore, last_restore(core));
  const copy_row row{after_move(highest), std::move(restore), {}};
  HANSE_CHECK(core.durable->write_and_wait(core, records_of_going_back(engine, row)));
  HANSE_CHECK(internal::ask<unit>(core, core.router, advertise_atom_v));
  return row.generation;
}

} // namespace hanse
