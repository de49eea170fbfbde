// What adverts say about the abilities of nodes and engines.
#pragma once

#include "hanse/protocols/routing/advert_store.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <algorithm>

namespace hanse::internal {

inline bool is_durable(const advert_store& known, const identity& engine) {
  const auto* advert = known.engine(engine);
  return advert && !advert->value.protocols.empty() && advert->value.protocols.back().name == durable_protocol().name;
}

inline bool is_deleted(const advert_store& known, const identity& engine) {
  const auto* advert = known.engine(engine);
  return advert && is_deleted(advert->value);
}

/// A node without an advert is only addressed by references, which it would not have given out otherwise.
inline bool reads_call_headers(const advert_store& known, const identity& node) {
  const auto* advert = known.node(node);
  if (!advert) return true;
  const auto& spoken = advert->value.protocols;
  return std::ranges::find(spoken, actors_protocol().name, &protocol_id::name) != spoken.end();
}

inline bool reads_outcomes(const advert_store& known, const identity& node) {
  const auto* advert = known.node(node);
  return advert && std::ranges::any_of(advert->value.protocols, [](const protocol_id& p) {
           return p.name == outcomes_protocol().name && p.minor >= outcomes_protocol().minor;
         });
}

} // namespace hanse::internal
