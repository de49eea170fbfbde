#include "hanse/protocols/wire/lineage.hpp"

#include <algorithm>
#include <cassert>

// An untyped `caf::actor` inside a value is sent with the lineages of all handles to that actor, because CAF does not
// tell which of these handles the value contains.

namespace hanse::internal {

void lineage::add(const party& namer) {
  const auto place = std::ranges::lower_bound(namers, namer);
  if (place == namers.end() || *place != namer) namers.insert(place, namer);
  if (namers.size() > namers_max) namers = {party{}};
}

void lineage::add(const lineage& other) {
  for (const auto& namer : other.namers) add(namer);
  hops = std::max(hops, other.hops);
}

void note_passed(passed_handles& passed, const identity& at, const lineage& named) {
  if (!named) return;
  const bool has_room = passed.size() - passed.count({}) < passed_handles_max || passed.contains(at);
  passed[has_room ? at : identity{}].add(named);
  assert(passed.size() <= passed_handles_max + 1);
}

lineage provenance::of(const identity& at) const {
  auto named = of_message;
  for (const auto& key : {at, identity{}})
    if (const auto found = passed.find(key); found != passed.end()) named.add(found->second);
  if (at != signer.id && at != signer.node) named.add(signer);
  return named;
}

} // namespace hanse::internal
