// See internal/durable_engines.hpp.
#include "hanse/actors/turns/internal/durable_engines.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/transport/router/router.hpp"

#include <bit>

namespace hanse::internal {
namespace {

class message_sink final : public compat::proxy {
public:
  message_sink(caf::actor_config& config, std::function<void(caf::message&)> take,
               std::shared_ptr<durable_engine> engine)
      : compat::proxy(config), take_(std::move(take)), engine_(std::move(engine)) {}

  const char* name() const override { return "hanse.sink"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    take_(what->payload);
    if (!what->mid.is_request()) return true;
    if (!engine_) {
      compat::respond(std::move(what), caf::strong_actor_ptr{ctrl()}, {}, host);
      return true;
    }
    const auto topic = topic_of(std::exchange(what->payload, {}));
    engine_->after_events(
        topic, [request = std::make_shared<caf::mailbox_element_ptr>(std::move(what)),
                self = caf::strong_actor_ptr{ctrl()}] { compat::respond(std::move(*request), self, {}, nullptr); });
    return true;
  }

private:
  static identity topic_of(const caf::message& batch) {
    if (!batch.match_elements<std::vector<topic_delivery>>()) return {};
    const auto& items = batch.get_as<std::vector<topic_delivery>>(0);
    return items.empty() ? identity{} : items.front().topic;
  }

  const std::function<void(caf::message&)> take_;
  const std::shared_ptr<durable_engine> engine_;
};

} // namespace

caf::strong_actor_ptr make_sink(caf::actor_system& system, std::function<void(caf::message&)> take,
                                std::shared_ptr<durable_engine> engine) {
  return compat::make_proxy<message_sink>(system, system.next_actor_id(), std::move(take), std::move(engine));
}

bool is_sink(const caf::strong_actor_ptr& actor) {
  const auto& behind = *actor->get();
  return typeid(behind) == typeid(message_sink);
}

expected<std::weak_ptr<record_store>> durable_engines::disk() {
  const std::lock_guard guard{mutex_};
  if (!has_disk_ && !memory_) {
    HANSE_TRY(auto opened, database::open(":memory:"));
    disk_ = memory_ = std::make_shared<database>(std::move(opened));
  }
  return disk_;
}

expected<unit> durable_engines::write_to_memory(const std::vector<record>& records) {
  if (has_disk_) return ok();
  HANSE_CHECK(disk());
  return memory_->write(records);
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
  const std::lock_guard guard{mutex_};
  if (std::has_single_bit(engines_.size())) std::erase_if(engines_, [](const auto& e) { return e.second.expired(); });
  engines_[id] = engine;
}

std::shared_ptr<durable_engine> durable_engines::find(const identity& id) const {
  const std::lock_guard guard{mutex_};
  const auto known = engines_.find(id);
  return known == engines_.end() ? nullptr : known->second.lock();
}

bool durable_engines::is_open(const identity& id) const {
  const auto engine = find(id);
  return engine && !engine->state().is_closed;
}

void durable_engines::close_all() {
  std::unique_lock guard{mutex_};
  const auto all = engines_;
  guard.unlock();
  for (const auto& [id, engine] : all)
    if (const auto alive = engine.lock()) alive->close();
}

expected<unit> drain(const node_core& core, durable_engine& engine) {
  HANSE_CHECK(check_may_wait());
  engine.pause();
  const auto deadline = core.services->now_ms() + stop_patience_ms;
  for (auto now = engine.state(); !now.is_idle; now = engine.state()) {
    if (!now.is_closed && core.services->now_ms() >= deadline) break;
    HANSE_CHECK(core.durable->write_and_wait(core, {}));
  }
  return ok();
}

} // namespace hanse::internal
