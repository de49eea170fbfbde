// What an advert says about the other copies of its engine. See transport/router/internal/fencing.hpp.
//
// A key that is retired advertises a higher generation with `retired_protocol`, and then its end. Nodes keep both
// adverts, and use them to fence a restored copy with that key.
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

inline protocol_id retired_protocol() {
  return {"hanse.retired", 1, 0};
}

inline bool is_retired(const engine_advert& advert) {
  return !advert.protocols.empty() && advert.protocols.front() == retired_protocol();
}

/// The name in the last advert of an engine that was deleted with its undelivered messages. The advert has no
/// protocols, so nodes of all releases store it as an end and pass it on. Unlike a retirement, it fences no copy.
inline constexpr std::string_view deleted_engine_name = "(deleted)";

inline bool is_deleted(const engine_advert& advert) {
  return advert.protocols.empty() && advert.name == deleted_engine_name;
}

/// The reason for which the router removes an engine with that advert.
inline error deletion() {
  return {errc::engine_down, "the engine was deleted"};
}

/// Returns the error for a copy that `rival` fences. `ours` is that copy's generation, and `name` may be empty.
inline error fenced_by(const engine_advert& rival, const std::string& name, std::uint32_t ours) {
  const auto id = to_string(rival.engine), where = " at the node " + to_string(rival.node);
  const auto copy = "this copy of " + (name.empty() ? id : name) + " (generation " + std::to_string(ours) + ')';
  const auto take_over = "run `hanse engine resume " + id + " --take-over`";
  if (is_retired(rival))
    return {errc::stale, copy + " is fenced, because its key was retired. If the engine runs elsewhere with its new " +
                             "key, delete this copy. Otherwise, " + take_over + ", and then repeat the rekey"};
  const auto theirs = generation_of(rival);
  const auto why = theirs > ours ? "is out of date: generation " + std::to_string(theirs) + " has run" : "has a twin";
  return {errc::stale, copy + " is fenced, because it " + why + where +
                           ". Delete the wrong copy. To go on with this one, " + take_over};
}

} // namespace hanse::internal
