// Ends an engine whose data is about to be erased, so that no caller waits for it in vain.
#include "hanse/actors/operation.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"
#include "hanse/protocols/turn/internal/child_rows.hpp"
#include "hanse/protocols/turn/internal/turn_objects.hpp"

namespace hanse::operate {

using namespace internal;
namespace {

bool router_hosts(const node_core& core, const identity& engine) {
  return ask<engine_entry>(core, core.router, get_engine_atom_v, engine).has_value();
}

/// Lets the router sign for a stopped engine. The entry has no protocols, so its advert says that the engine has ended.
/// Errors: `stale`, `not_found` (no key).
expected<unit> host_for_signing(const node_core& core, const identity& engine, const std::optional<key_pair>& key) {
  if (!key) return error{errc::not_found, "the engine does not run, and the node lacks its key"};
  engine_entry entry;
  entry.id = engine;
  entry.key = key;
  entry.gateway = make_gateway(core, nullptr, {}, engine);
  entry.engine = entry.gateway; // the router removes an entry without an actor at once
  entry.reads_call_headers = true;
  describe_copy(core, entry);
  if (entry.copy.stopped.code != errc::none) return entry.copy.stopped;
  return ask<unit>(core, core.router, add_engine_atom_v, std::move(entry));
}

expected<unit> post_last_answers(const node_core& core, const identity& engine, const std::optional<key_pair>& key) {
  if (const auto durable = core.durable->find(engine)) HANSE_CHECK(drain(core, *durable));
  HANSE_TRY(auto disk, core.durable->disk());
  bool can_sign = router_hosts(core, engine);
  return for_each_last_answer(rows_of(std::move(disk), engine), engine, [&](post last) -> expected<unit> {
    if (!std::exchange(can_sign, true)) HANSE_CHECK(host_for_signing(core, engine, key));
    if (!core.posts->add(std::move(last), nullptr)) return error{errc::cancelled, "the node has stopped"};
    return ok();
  });
}

} // namespace

expected<unit> end_with_last_answers(node& n, const identity& engine, const std::optional<key_pair>& key) {
  const auto& core = *n.core();
  if (const auto told = post_last_answers(core, engine, key); !told && told.code() != errc::stale)
    core.services->log(log_level::warning, "callers_not_told",
                       {{"engine", to_string(engine)}, {"reason", to_string(told.error())}});
  if (router_hosts(core, engine)) HANSE_CHECK(n.release(engine, false));
  // Other engines may wait for its undelivered messages. A copy that another one has replaced must not speak, though.
  if (host_for_signing(core, engine, key))
    HANSE_CHECK(ask<engine_entry>(core, core.router, remove_engine_atom_v, engine, deletion()));
  return ok();
}

std::optional<key_pair> key_of_child(node& n, const identity& parent, const identity& child) {
  const auto disk = n.core()->durable->disk();
  const auto stored = disk ? rows_of(*disk, parent).get(child_key(child)) : disk.error();
  const auto row = stored ? decode_child_row(*stored) : stored.error();
  return row ? row->key : std::nullopt;
}

} // namespace hanse::operate
