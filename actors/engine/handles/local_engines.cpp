// See local_engines.hpp.
#include "hanse/actors/engine/handles/local_engines.hpp"

#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"

namespace hanse::internal {
namespace {

struct listed_engine {
  caf::weak_actor_ptr actor; ///< keeps its address from being used again
  local_engine_info info;
};

struct {
  std::mutex mutex;
  std::unordered_map<const caf::actor_control_block*, listed_engine> all;
} engines_here;

} // namespace

void list_engine(const caf::strong_actor_ptr& actor, const local_engine_info& info) {
  if (engine_watcher::current) engine_watcher::current->is_listed(info);
  const std::lock_guard guard{engines_here.mutex};
  engines_here.all[actor.get()] = {caf::weak_actor_ptr{actor.get()}, info};
}

void unlist_engine(const caf::strong_actor_ptr& actor, const identity& id) {
  const std::lock_guard guard{engines_here.mutex};
  const auto i = engines_here.all.find(actor.get());
  if (i != engines_here.all.end() && i->second.info.who.id == id) engines_here.all.erase(i);
}

local_engine_info engine_info_of(const caf::strong_actor_ptr& actor) {
  const std::lock_guard guard{engines_here.mutex};
  const auto i = engines_here.all.find(actor.get());
  return i == engines_here.all.end() ? local_engine_info{} : i->second.info;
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
