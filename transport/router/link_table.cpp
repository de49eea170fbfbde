// See internal/link_table.hpp.
#include "hanse/transport/router/internal/link_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"

namespace hanse::internal {

void link_table::add(link_id id, const receiver& handle, link_peer far, bool takes_over, time_ms now) {
  assert_that(static_cast<bool>(far.node), "the peer of a link that is up has proved its identity");
  link_in_use link{handle, id, id, std::move(far), now};
  if (const auto* old = takes_over ? find(link.far.node) : nullptr) {
    link.far.channel = old->far.channel; // a proof that is bound to it may be under way
    link.first_id = old->first_id;       // monitors must not take the change for a break
    link.serves_programs = old->serves_programs;
  }
  const auto peer = link.far.node;
  links_[peer] = std::move(link);
}

void link_table::remove(const identity& peer, link_id id) {
  if (const auto* link = find(peer); link && link->id == id) links_.erase(peer);
}

const link_in_use* link_table::find(const identity& peer) const {
  const auto link = links_.find(peer);
  return link == links_.end() ? nullptr : &link->second;
}

receiver link_table::handle_of(const identity& peer) const {
  const auto* link = find(peer);
  return link ? link->handle : receiver{};
}

std::shared_ptr<const path_gauge> link_table::gauge_of(const identity& peer) const {
  const auto* link = find(peer);
  return link ? link->far.gauge : nullptr;
}

bool link_table::note_use(const identity& peer, time_ms now) {
  auto& link = links_.at(peer);
  if (now < link.used_ms + note_use_ms) return false;
  link.used_ms = now;
  return true;
}

std::vector<link_id> link_table::take_busy(time_ms now) {
  std::vector<link_id> busy;
  if (now < looked_ms_ + note_use_ms) return busy;
  looked_ms_ = now;
  for (auto& [peer, link] : links_) {
    if (!link.far.gauge || link.far.gauge->get().progress_ms <= link.used_ms) continue;
    link.used_ms = now;
    busy.push_back(link.id);
  }
  return busy;
}

} // namespace hanse::internal
