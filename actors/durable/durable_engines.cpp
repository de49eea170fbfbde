// See internal/durable_engines.hpp.
#include "hanse/actors/durable/internal/durable_engines.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/transport/router/router.hpp"

#include <bit>

namespace hanse::internal {

expected<std::weak_ptr<record_store>> durable_engines::disk() {
  const mutex_lock guard{mutex_};
  if (!has_disk_ && !memory_) {
    HANSE_TRY(auto opened, database::open(":memory:"));
    disk_ = memory_ = std::make_shared<database>(std::move(opened));
  }
  return disk_;
}

expected<unit> durable_engines::write_to_memory(const std::vector<record>& records) {
  if (has_disk_) return ok();
  HANSE_TRY(const auto in_memory, disk());
  return in_memory.lock()->write(records);
}

void durable_engines::write(const node_core& core, std::vector<record> records,
                            std::function<void(const error&)> done) {
  auto sink = make_sink(core.system, [written = write_to_memory(records), done = std::move(done)](caf::message& reply) {
    if (!written) return done(written.error());
    done(reply.match_elements<caf::error>() ? to_hanse(reply.get_as<caf::error>(0)) : error{});
  });
  compat::deliver(core.store, std::move(sink), caf::make_message_id(1),
                  caf::make_message(write_atom_v, std::move(records)), nullptr);
}

expected<unit> durable_engines::write_and_wait(const node_core& core, std::vector<record> records) {
  HANSE_CHECK(write_to_memory(records));
  return ask<unit>(core, core.store, write_atom_v, std::move(records));
}

void durable_engines::add(const identity& id, const std::shared_ptr<durable_engine>& engine) {
  const mutex_lock guard{mutex_};
  if (std::has_single_bit(engines_.size())) std::erase_if(engines_, [](const auto& e) { return e.second.expired(); });
  engines_[id] = engine;
}

std::shared_ptr<durable_engine> durable_engines::find(const identity& id) const {
  const mutex_lock guard{mutex_};
  const auto known = engines_.find(id);
  return known == engines_.end() ? nullptr : known->second.lock();
}

bool durable_engines::is_open(const identity& id) const {
  const auto engine = find(id);
  return engine && !engine->state().is_closed;
}

void durable_engines::close_all() {
  mutex_lock guard{mutex_};
  const auto all = engines_;
  guard.unlock();
  for (const auto& [id, engine] : all)
    if (const auto alive = engine.lock()) alive->machine()->close();
}

expected<unit> drain(const node_core& core, durable_engine& engine) {
  HANSE_CHECK(check_may_wait());
  engine.machine()->pause();
  const auto deadline = core.services->now_ms() + stop_patience_ms;
  for (auto now = engine.state(); !now.is_idle; now = engine.state()) {
    if (!now.is_closed && core.services->now_ms() >= deadline) break;
    HANSE_CHECK(core.durable->write_and_wait(core, {}));
  }
  return ok();
}

expected<unit> run_maintenance(const node_core& core, const identity& id,
                               std::function<expected<unit>(turn_machine&)> task, time_ms timeout_ms) {
  HANSE_CHECK(check_may_wait());
  const auto engine = core.durable->find(id);
  if (!engine || engine->state().is_closed)
    return error{errc::engine_down, "the engine " + to_short_string(id) + " does not run here; start it first"};
  struct outcome {
    expected<unit> done = ok();
    std::atomic<bool> is_taken = false; ///< by its turn, or by the caller that gives up
    std::atomic<bool> is_final = false;
  };
  const auto shared = std::make_shared<outcome>();
  const auto reporting = [shared, task = std::move(task)](turn_machine& machine) {
    if (shared->is_taken.exchange(true)) return ok();
    shared->done = task(machine);
    if (shared->done)
      machine.defer([shared] { shared->is_final = true; });
    else
      shared->is_final = true;
    return shared->done;
  };
  HANSE_CHECK(engine->machine()->run_between_turns(reporting));
  for (const auto give_up_ms = core.services->now_ms() + timeout_ms;;) {
    if (core.services->now_ms() >= give_up_ms && !shared->is_taken.exchange(true))
      return error{errc::timed_out, "a handler of the engine has not returned for " +
                                        std::to_string(timeout_ms / 1000) +
                                        " s, so nothing was changed; try again, or restart its program"};
    const auto before = engine->state();
    HANSE_CHECK(core.durable->write_and_wait(core, {}));
    if (shared->is_final) return shared->done;
    if (before.is_closed && before.is_idle) return error{errc::engine_down, "the engine has stopped"};
  }
}

expected<unit> pause_between_turns(const node_core& core, const identity& id, time_ms timeout_ms) {
  const auto pause = [](turn_machine& machine) {
    machine.pause();
    return ok();
  };
  return run_maintenance(core, id, pause, timeout_ms);
}

expected<unit> change_objects(const node_core& core, const identity& id,
                              std::function<expected<unit>(turn_objects&)> change) {
  const auto done = std::make_shared<expected<unit>>(ok());
  HANSE_CHECK(run_maintenance(core, id, [done, change = std::move(change)](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    *done = change(*objects);
    return done->code() == errc::not_found ? ok() : *done;
  }));
  return *done;
}

} // namespace hanse::internal
