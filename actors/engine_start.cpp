// Constructs engines and hosts them, at their first start and after a failure.
#include "hanse/actors/engine/internal/engine_start.hpp"

#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_keys.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"

#include <format>

namespace hanse::internal {
namespace {

/// Calls `spawn`, which runs the engine's constructor, and lets the node own the actor.
template <class Spawn>
expected<caf::strong_actor_ptr> construct_engine(const node_core& core, const engine_options& options, Spawn spawn) {
  try {
    auto actor = spawn();
    core.own(actor);
    core.catalog->note_failure(options.key->identity(), {});
    return actor;
  } catch (...) {
    return report_failed_start(core, options, "the engine's constructor");
  }
}

/// Spawns the actor in a turn, which the actor continues with its `make_behavior`.
expected<caf::strong_actor_ptr> spawn_in_turn(const std::shared_ptr<node_core>& core, const engine_options& options,
                                              const std::shared_ptr<durable_engine>& engine,
                                              std::span<const handler_types> handlers, const durable_factory& make) {
  if (!engine->machine()->begin()) return error{errc::cancelled, "the engine has stopped"};
  engine->machine()->defer(
      [weak = std::weak_ptr{core}, id = options.key->identity()] { resume_ended_children(weak, id); });
  auto actor = construct_engine(*core, options, [&] {
    const turn_scope scope{engine.get()};
    return make(core->system, durable_parts{{core, options}, engine, handlers});
  });
  if (!actor) engine->machine()->abort(actor.error(), false);
  return actor;
}

} // namespace

error report_failed_start(const node_core& core, const engine_options& options, std::string_view thrower) {
  auto why = error_of_exception(thrower);
  if (why == errc::cancelled) return why; // the node stops
  const auto id = options.key ? options.key->identity() : identity{};
  core.catalog->note_failure(id, why);
  core.services->log(
      log_level::error, "engine_failed",
      {{"engine", options.name.empty() ? to_short_string(id) : options.name}, {"reason", to_string(why)}});
  return why;
}

expected<hosted<caf::strong_actor_ptr>> host_plain(const std::shared_ptr<node_core>& core, hosting how,
                                                   std::uint32_t restarts, engine_options options,
                                                   const engine_interface& interface, plain_factory make) {
  if (!options.key) options.key = new_key(*core);
  const auto unhosted = begin_hosting(core->system);
  HANSE_TRY(auto first, construct_engine(*core, options, [&] { return make(core, options); }));
  std::function<caf::strong_actor_ptr()> again;
  if (restarts > 0)
    again = [weak = std::weak_ptr{core}, options, restarts, make = std::move(make)]() mutable -> caf::strong_actor_ptr {
      const auto alive = weak.lock();
      if (!alive || restarts-- == 0) return nullptr;
      auto next = construct_engine(*alive, options, [&] { return make(alive, options); });
      return next ? *std::move(next) : nullptr;
    };
  HANSE_TRY(const auto id, host_engine(core, first, interface, std::move(options), how, std::move(again)));
  return hosted<caf::strong_actor_ptr>{std::move(first), id};
}

expected<hosted<caf::strong_actor_ptr>> host_durable(const std::shared_ptr<node_core>& core, hosting how,
                                                     std::uint32_t restarts, engine_options options,
                                                     const engine_interface& interface, durable_factory make) {
  HANSE_TRY(options.key, key_of_durable(*core, options));
  const auto hosted_as = [&](const identity& id) {
    return hosted<caf::strong_actor_ptr>{remote_handle(*core, interface, core->services->self, id, {}), id};
  };
  if (auto* parent = current_turn()) {
    HANSE_TRY(const auto runs, is_running_child(*parent, *core, options.key->identity()));
    if (runs) return hosted_as(options.key->identity());
  }
  HANSE_TRY(const auto engine, durable_engine::open(core, options));
  const auto first = spawn_in_turn(core, options, engine, interface.handlers, make);
  auto again = [weak = std::weak_ptr{core}, options, engine, handlers = interface.handlers, restarts,
                make = std::move(make)]() mutable -> caf::strong_actor_ptr {
    const auto alive = weak.lock();
    const auto state = engine->state();
    if (!alive || engine->notes.has_quit || state.is_hopeless || state.is_ending) return nullptr;
    if (!state.has_lacked_room && restarts-- == 0) return nullptr;
    auto next = spawn_in_turn(alive, options, engine, handlers, make);
    return next ? *std::move(next) : nullptr;
  };
  const auto id = first ? host_engine(core, *first, interface, std::move(options), how, std::move(again), engine)
                        : expected<identity>{first.error()};
  if (id) return hosted_as(*id);
  engine->machine()->close();
  return id.error();
}

} // namespace hanse::internal
