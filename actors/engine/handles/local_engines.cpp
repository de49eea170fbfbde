// See local_engines.hpp.
#include "hanse/actors/engine/handles/local_engines.hpp"

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

#include <list>

namespace hanse::internal {
namespace {

struct listed_engine {
  caf::weak_actor_ptr actor; ///< keeps its address from being used again
  local_engine_info info;
};

/// An engine is between its spawn and its listing.
struct open_hosting {
  const caf::actor_system* system = nullptr;
  caf::actor_id latest_before = 0; ///< the engine's actor has a higher id
  std::vector<std::function<void()>> waiters = {};
};

struct {
  checked_mutex mutex;
  std::unordered_map<const caf::actor_control_block*, listed_engine> all HANSE_GUARDED_BY(mutex);
  std::list<open_hosting> hostings HANSE_GUARDED_BY(mutex);
} engines_here;

} // namespace

void list_engine(const caf::strong_actor_ptr& actor, const local_engine_info& info) {
  if (engine_watcher::current) engine_watcher::current->is_listed(*actor->get(), info);
  const mutex_lock guard{engines_here.mutex};
  engines_here.all[actor.get()] = {caf::weak_actor_ptr{actor.get()}, info};
}

void unlist_engine(const caf::strong_actor_ptr& actor, const identity& id) {
  const mutex_lock guard{engines_here.mutex};
  const auto i = engines_here.all.find(actor.get());
  if (i != engines_here.all.end() && i->second.info.who.id == id) engines_here.all.erase(i);
}

local_engine_info engine_info_of(const caf::strong_actor_ptr& actor) {
  const mutex_lock guard{engines_here.mutex};
  const auto i = engines_here.all.find(actor.get());
  return i == engines_here.all.end() ? local_engine_info{} : i->second.info;
}

std::shared_ptr<void> begin_hosting(caf::actor_system& system) {
  mutex_lock guard{engines_here.mutex};
  const auto begun = engines_here.hostings.insert(engines_here.hostings.end(), {&system, system.latest_actor_id()});
  guard.unlock();
  return {nullptr, [begun](void*) {
            mutex_lock ending{engines_here.mutex};
            const auto waiters = std::move(begun->waiters);
            engines_here.hostings.erase(begun);
            ending.unlock();
            for (const auto& waiter : waiters) waiter();
          }};
}

bool await_hosting(const caf::strong_actor_ptr& actor, const std::function<void()>& then) {
  const mutex_lock guard{engines_here.mutex};
  const auto hosting = std::ranges::find_if(engines_here.hostings, [&actor](const open_hosting& h) {
    return h.system == actor->home_system && h.latest_before < actor->id();
  });
  if (hosting == engines_here.hostings.end() || engines_here.all.contains(actor.get())) return false;
  hosting->waiters.push_back(then);
  return true;
}

caller_info caller_of(const caf::strong_actor_ptr& sender, const caf::strong_actor_ptr& self) {
  if (!sender) {
    const auto* message = self ? current_message_of(self) : nullptr;
    return message ? signer_of_anonymous_call(message->mid) : caller_info{};
  }
  if (auto* remote = remote_actor::of(sender)) return remote->caller();
  if (const auto here = engine_info_of(sender).who; here.id) return here;
  const auto node = engine_info_of(self).who.node;
  return {node, node};
}

} // namespace hanse::internal
