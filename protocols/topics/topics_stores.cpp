// The topics of a node: the bound on the events that all of them together keep in memory. The largest stores lose their
// oldest events first, so a quiet topic keeps its history.
#include "hanse/protocols/dissemination/plumtree.hpp"
#include "hanse/protocols/topics/internal/topics_state.hpp"

#include <algorithm>

namespace hanse {

/// A tree caches the same buffers that the multicast stores, and also those of unreliable events.
void topics::impl::count_store(instance& i) {
  const auto* tree = dynamic_cast<const plumtree*>(i.spread.get());
  stored_bytes_ -= i.stored_bytes;
  i.stored_bytes = std::max(i.multicast.stored_bytes(), tree ? tree->cached_bytes() : 0);
  stored_bytes_ += i.stored_bytes;
}

/// Frees an eighth of the capacity at once, because it has to look at all topics. Events that exist only here go last,
/// and only from topics in which no other node takes part.
void topics::impl::shorten_stores() {
  const auto capacity_bytes = config_.all_stores_bytes_max, goal = capacity_bytes - capacity_bytes / 8;
  if (stored_bytes_ <= std::max(capacity_bytes, shortened_bytes_ + capacity_bytes / 8) && !are_stores_full()) return;
  for (const bool spares_all_own : {true, false}) {
    std::size_t size_max = 0;
    for (const auto& [topic, i] : instances_) size_max = std::max(size_max, i->stored_bytes);
    while (size_max > 0 && stored_bytes_ > goal) {
      size_max = size_max / 4 * 3;
      for (const auto& [topic, i] : instances_) {
        if (i->stored_bytes <= size_max) continue;
        i->multicast.shorten_store(size_max, spares_all_own || !nodes_of(i->domain, topic).empty());
        if (auto* tree = dynamic_cast<plumtree*>(i->spread.get()))
          tree->trim_cache(std::max(size_max, i->multicast.stored_bytes()));
        count_store(*i);
      }
    }
  }
  shortened_bytes_ = stored_bytes_;
}

} // namespace hanse
