#include "hanse/lab/world/seeded_system.hpp"

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/caf_private/internal/stepped_system.hpp"
#include "hanse/actors/engine/internal/local_engines.hpp"

#include <caf/system_messages.hpp>

#include <algorithm>

namespace hanse::test {

class seeded_system::impl : public internal::stepped_system {};

seeded_system::seeded_system() : impl_(std::make_unique<impl>()) {
  impl_->system.await_actors_before_shutdown(false); // no thread would run them
}
seeded_system::~seeded_system() = default;

caf::actor_system& seeded_system::actors() noexcept {
  return impl_->system;
}

std::size_t seeded_system::jobs() const noexcept {
  return impl_->jobs.size();
}

caf::actor_id seeded_system::actor_of(std::size_t job) const {
  const auto* actor = internal::actor_in(impl_->jobs[job]);
  return actor ? actor->id() : 0;
}

bool seeded_system::is_action(std::size_t job) const {
  const auto* next = internal::next_message_of(impl_->jobs[job]);
  return next && next->payload.match_elements<caf::action>();
}

void seeded_system::run(std::size_t job) {
  if (auto* watcher = internal::engine_watcher::current) // a durable engine has its own mailbox, and tells the watcher
    if (const auto* next = internal::next_message_of(impl_->jobs[job]))
      watcher->handles(*internal::actor_in(impl_->jobs[job]), *next);
  std::swap(impl_->jobs.front(), impl_->jobs[job]);
  impl_->run_front();
}

void seeded_system::kill(std::size_t job) {
  if (auto* actor = internal::actor_in(impl_->jobs[job])) { // urgent messages come first
    const bool is_open =
        actor->enqueue(compat::make_element(nullptr, caf::make_message_id(caf::message_priority::high),
                                            caf::make_message(caf::exit_msg{actor->address(), caf::exit_reason::kill})),
                       nullptr);
    if (is_open) (void)compat::mailbox_is_empty(actor); // or CAF 1.x would first handle what it has fetched
  }
  run(job);
}

void seeded_system::set_aside(std::size_t job, std::uint64_t group) {
  aside_[group].push_back(std::exchange(impl_->jobs[job], impl_->jobs.back()));
  impl_->jobs.pop_back();
}

void seeded_system::put_back(std::uint64_t group) {
  if (const auto held = aside_.extract(group))
    for (auto* job : held.mapped()) impl_->jobs.push_back(job);
}

std::uint64_t seeded_system::now_us() const noexcept {
  return internal::in_us(impl_->system.clock().now());
}

std::uint64_t seeded_system::next_timer_us() const noexcept {
  return impl_->next_timer();
}

void seeded_system::advance_us(std::uint64_t by) {
  impl_->advance(std::chrono::microseconds{by});
}

} // namespace hanse::test
