// How an engine's key says that it was retired: it advertises a higher generation with this protocol, and then its end.
// Nodes keep both adverts, so a copy that a restore brings back is fenced, also by a peer of release 0.6.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

inline protocol_id retired_protocol() {
  return {"hanse.retired", 1, 0};
}

inline bool is_retired(const engine_advert& advert) {
  return !advert.protocols.empty() && advert.protocols.front() == retired_protocol();
}

} // namespace hanse::internal
