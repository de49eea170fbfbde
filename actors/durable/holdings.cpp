// Who holds how much of a node's tables, queues and disks, and how an operator frees that capacity.
#include "hanse/actors/operation.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse::operate {

using namespace internal;
namespace {

/// Reads the disk, so that engines count that do not run.
expected<unit> add_kept_bytes(std::vector<holding>& all, node& n) {
  HANSE_TRY(const auto disk, n.core()->durable->disk());
  HANSE_TRY(const auto engines, stored_engines(n));
  for (const auto& e : engines) {
    HANSE_TRY(const auto shares, rows_of(disk, e.id).scan(row_key(row_kind::share)));
    for (const auto& [row, value] : shares) {
      const auto holder = identity::decode_unchecked(as_byte_view(row).subspan(1));
      HANSE_TRY(const auto amount, only_number_in(value));
      if (holder) all.push_back({*holder, "kept_bytes", amount, 0, e.id}); // one row has the sum of all nodes
    }
  }
  return ok();
}

} // namespace

expected<std::vector<holding>> holdings_of(node& n) {
  const auto& limits = n.services().capacity();
  std::vector<holding> all;
  for (const auto& traits : all_limits())
    for (const auto& [holder, amount] : (limits.*traits.member).holders())
      if (holder && holder != n.id()) all.push_back({holder, traits.name, amount, (limits.*traits.member).size()});
  HANSE_TRY(const auto peers, n.peers());
  for (const auto& p : peers)
    if (p.backlog_bytes != 0)
      all.push_back({p.id, "all_backlog_bytes", p.backlog_bytes, limits.all_backlog_bytes.size()});
  HANSE_CHECK(add_kept_bytes(all, n));
  return all;
}

expected<unit> drop_holdings(node& n, const identity& holder) {
  const auto& core = *n.core();
  HANSE_CHECK(ask<unit>(core, core.router, drop_idempotency_keys_atom_v, holder));
  HANSE_TRY(const auto engines, n.local_engines());
  const auto& limits = n.services().capacity();
  const auto unsent = [&] {
    return limits.unsent_bytes.holders()[holder] + limits.unsent_reserve_bytes.holders()[holder];
  };
  for (auto before = SIZE_MAX; unsent() < before;) { // each maintenance turn reads only a few bodies from the disk
    before = unsent();
    for (const auto& e : engines) {
      if (!e.is_durable) continue;
      const auto done =
          run_maintenance(core, e.id, [holder](turn_machine& machine) { return machine.drop_holdings(holder); });
      if (done.code() != errc::engine_down) HANSE_CHECK(done); // what an ending engine holds stays in the list
    }
  }
  return core.durable->write_and_wait(core, {});
}

} // namespace hanse::operate
