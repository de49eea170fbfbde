// See ../engine_copies.hpp. A move raises the generation to the next hundred, and a restore raises it by one. So a
// restored copy replaces the earlier incarnations on its own node, but not a copy that has moved away since the backup.
#include "hanse/actors/engine_copies.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/protocols/routing/internal/advert_keys.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/router.hpp"

#include <format>

// A generation begins at 100. A take-over raises it by at least one more hundred than a move. `rekey` raises that of
// the new key as a move does, and that of the old key by generations_per_retirement.

namespace hanse {
namespace {

constexpr std::uint32_t generations_per_move = 100;
constexpr std::uint32_t generations_per_retirement = 1000; ///< a restored copy may move before it hears of that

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

/// The stored adverts of an engine. Both are empty if the node does not know the engine.
struct known_adverts {
  engine_advert last, of_newest_copy;
};

expected<known_adverts> adverts_of(const node_core& core, const identity& engine) {
  advert_store adverts;
  for (const auto& key : internal::engine_advert_keys(engine)) {
    HANSE_TRY(const auto stored, read_record(core, advert_table, key));
    if (!stored.empty()) HANSE_CHECK(adverts.restore(key, stored));
  }
  if (!adverts.engine(engine)) return known_adverts{};
  return known_adverts{adverts.engine(engine)->value, adverts.newest_copy(engine)->value};
}

/// An engine that had no data at the time of the backup has left only its advert.
expected<bool> is_older_than_restore(const node_core& core, const identity& engine) {
  HANSE_TRY(const auto has_data, internal::has_stored_data(core, engine));
  if (has_data) return true;
  HANSE_TRY(const auto known, adverts_of(core, engine));
  return known.last.node == core.services->self && generation_of(known.last) != 0;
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

/// Returns an engine's copy row, and raises its generation if the engine has moved here without data. Without that, the
/// empty copy in a backup of its old node could fence it.
expected<copy_row> count_empty_move(const node_core& core, const engine_entry& entry) {
  HANSE_TRY(auto row, read_copy_row(core, entry.id));
  if (entry.advert_version == 0 || row.generation >= after_move(first_generation)) return row;
  HANSE_TRY(const auto has_data, internal::has_stored_data(core, entry.id));
  if (has_data) return row;
  row.generation = after_move(row.generation);
  core.durable->write(core, {copy_record(entry.id, row)}, [](const error&) {});
  return row;
}

engine_copy copy_in(const copy_row& row) {
  return {row.generation, row.stopped.empty() ? error{} : error{errc::stale, std::string{as_text(row.stopped)}}};
}

} // namespace

expected<bool> internal::has_stored_data(const node_core& core, const identity& engine) {
  HANSE_TRY(auto disk, core.durable->disk());
  HANSE_TRY(const auto header,
            internal::engine_rows(std::move(disk), engine).get(internal::row_key(internal::row_kind::header)));
  return !header.empty();
}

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

expected<unit> internal::check_node_kept_its_key(const node_core& core, const identity& engine) {
  if (core.durable->has_only_own_data) return ok();
  HANSE_TRY(const auto has_own_data, internal::has_stored_data(core, engine));
  if (has_own_data) return ok();
  HANSE_TRY(const auto disk, core.durable->disk());
  HANSE_TRY(const auto stored, engines_with_rows(disk));
  for (const auto& other : stored) {
    if (core.durable->is_open(other)) continue;
    const auto known = adverts_of(core, other); // the damaged advert of another engine must not stop this one
    if (!known || !known->last.node || known->last.node == core.services->self) continue;
    HANSE_TRY(const auto has_data, internal::has_stored_data(core, other));
    if (has_data)
      return error{errc::bad_config,
                   std::format("a durable engine finds its data by its name and its node's key, but the engine {} has "
                               "stored its data here under the node {}; start the node with that key, or first spawn "
                               "that engine with its own key, or erase its data with erase_engine_data",
                               to_string(other), to_string(known->last.node))};
  }
  core.durable->has_only_own_data = true;
  return ok();
}

void internal::describe_copy(const node_core& core, engine_entry& entry) {
  if (!core.durable->has_disk()) return;
  const auto row = count_empty_move(core, entry);
  entry.copy = row ? copy_in(*row) : engine_copy{0, row.error()};
  entry.halt = [weak = core.weak_from_this(), id = entry.id, row](const error& why) {
    const auto alive = weak.lock();
    if (!alive) return;
    if (const auto engine = alive->durable->find(id)) engine->machine()->close();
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
  HANSE_TRY(const auto known, adverts_of(core, key.identity()));
  const auto version = next_advert_version(known.last.version, core.services->now_ms());
  const std::vector protocols{retired_protocol(), durable_protocol(ours.generation + generations_per_retirement)};
  const engine_advert retirement{key.identity(), core.services->self, version, protocols, {}};
  const engine_advert end{key.identity(), core.services->self, version + 1, {}, {}};
  return ask<unit>(core, core.router, advertise_atom_v, std::vector{sign(retirement, key).wire, sign(end, key).wire});
}

expected<std::vector<identity>> internal::retired_receivers_of(const node_core& core, const identity& engine) {
  std::vector<identity> receivers, retired;
  if (const auto running = core.durable->find(engine)) receivers = running->machine()->outbox().destinations();
  for (const auto& receiver : receivers) {
    HANSE_TRY(const auto known, adverts_of(core, receiver));
    if (is_retired(known.of_newest_copy) && known.last.protocols.empty()) retired.push_back(receiver);
  }
  return retired;
}

expected<bool> internal::has_resharding_record(const node_core& core, const key_pair& key) {
  HANSE_TRY(const auto known, adverts_of(core, key_of_resharding_record(key).identity()));
  return known.last.version != 0;
}

/// Also checks the stored adverts, so that a stale copy cannot move or get a new key before its first start.
expected<engine_copy> copy_of(node& n, const identity& engine) {
  HANSE_CHECK(n.core()->durable->write_and_wait(*n.core(), {}));
  HANSE_TRY(const auto row, read_copy_row(*n.core(), engine));
  HANSE_TRY(const auto known, adverts_of(*n.core(), engine));
  const auto& rival = known.of_newest_copy;
  if (!row.stopped.empty() || generation_of(rival) <= row.generation) return copy_in(row);
  HANSE_TRY(const auto has_data, internal::has_stored_data(*n.core(), engine));
  const bool may_be_empty_copy = !row.restore.empty() && !internal::is_retired(rival); // plain engines retire keys, too
  if (!has_data && !may_be_empty_copy) return copy_in(row);
  return engine_copy{row.generation, internal::fenced_by(rival, rival.name, row.generation)};
}

expected<std::uint32_t> take_over(node& n, const identity& engine) {
  const auto& core = *n.core();
  if (core.durable->is_open(engine))
    return error{errc::permission_denied, "the engine " + to_short_string(engine) + " runs here; stop it first"};
  HANSE_TRY(const auto ours, copy_of(n, engine));
  HANSE_TRY(const auto known, adverts_of(core, engine));
  // The engine may have moved, and this node may lack its new advert.
  const auto highest = std::max(generation_of(known.of_newest_copy), after_move(ours.generation));
  HANSE_TRY(auto restore, last_restore(core));
  const copy_row row{after_move(highest), std::move(restore), {}};
  HANSE_CHECK(core.durable->write_and_wait(core, records_of_going_back(engine, row)));
  HANSE_CHECK(internal::ask<unit>(core, core.router, take_over_atom_v));
  return row.generation;
}

} // namespace hanse
