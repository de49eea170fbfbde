// See reference_table.hpp.
#include "hanse/actors/engine/handles/reference_table.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/transport/router/watch_table.hpp"

namespace hanse::internal {

reference reference_table::give(const caf::strong_actor_ptr& actor, time_ms now, random_source& random) {
  auto& ref = by_actor_[actor->id()];
  if (!ref) random.fill(ref.bytes);
  entries_.try_emplace(ref, entry{actor, actor->id()}).first->second.until_ms = now + reference_grace_ms;
  return ref;
}

reference reference_table::reference_of(caf::actor_id actor) const {
  const auto i = by_actor_.find(actor);
  return i == by_actor_.end() ? reference{} : i->second;
}

caf::strong_actor_ptr reference_table::actor_of(const reference& ref) const {
  const auto i = entries_.find(ref);
  return i == entries_.end() ? nullptr : i->second.actor;
}

reference_table::hold_result reference_table::hold(const reference& ref, const identity& node, bool is_own,
                                                   time_ms now) {
  const auto i = entries_.find(ref);
  if (i == entries_.end())
    return {.reason = to_caf(error{errc::engine_down, "its node does not know the actor any more"})};
  auto& e = i->second;
  if (e.reason) return {.reason = e.reason};
  if (!is_own && !e.holders.contains(node) && !holds_.take(node))
    return {.reason = to_caf(error{errc::table_full, "this node holds too many references of the actor's node"})};
  e.holders.try_emplace(node, lease{.is_charged = !is_own}).first->second.until_ms = now + handle_lease_ms;
  return {.to_follow = std::exchange(e.is_followed, true) ? nullptr : e.actor};
}

void reference_table::end_lease(const identity& node, const lease& ended) {
  if (ended.is_charged) holds_.give_back(node);
}

void reference_table::release(const reference& ref, const identity& node, time_ms now) {
  const auto i = entries_.find(ref);
  if (i == entries_.end()) return;
  const auto held = i->second.holders.extract(node);
  if (!held) return;
  end_lease(node, held.mapped());
  i->second.until_ms = now + reference_grace_ms;
}

void reference_table::release_all(const identity& node, time_ms now) {
  for (const auto& [ref, e] : entries_)
    if (e.holders.contains(node)) release(ref, node, now);
}

std::vector<identity> reference_table::ended(const reference& ref, const caf::error& reason, time_ms now) {
  const auto i = entries_.find(ref);
  if (i == entries_.end()) return {};
  i->second.reason = reason;
  i->second.until_ms = now + reference_grace_ms;
  std::vector<identity> nodes;
  for (const auto& [node, held] : std::exchange(i->second.holders, {})) {
    end_lease(node, held);
    nodes.push_back(node);
  }
  return nodes;
}

void reference_table::sweep(time_ms now, std::vector<caf::strong_actor_ptr>& dropped) {
  for (auto i = entries_.begin(); i != entries_.end();) {
    auto& e = i->second;
    std::erase_if(e.holders, [&](const auto& holder) {
      if (holder.second.until_ms > now) return false;
      end_lease(holder.first, holder.second);
      return true;
    });
    const bool is_in_the_way = entries_.size() > ended_references_max && compat::has_ended(e.actor);
    if (!e.holders.empty() || (e.until_ms > now && !is_in_the_way)) {
      ++i;
      continue;
    }
    by_actor_.erase(e.id);
    dropped.push_back(std::move(e.actor));
    i = entries_.erase(i);
  }
}

} // namespace hanse::internal
