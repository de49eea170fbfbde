// How the router keeps all but one copy of a durable engine from running. It compares the generation of an engine here
// with that in adverts from elsewhere. The lower generation is stale and stops. Equal ones are twins, and both stop,
// because each may have done what the other does not know. docs/guide/copies.md says what operators do then.
#include "hanse/transport/router/router.hpp"

namespace hanse {

namespace {

error stopped_by(const engine_advert& rival, const engine_entry& e) {
  const auto theirs = generation_of(rival), ours = e.copy.generation;
  const auto where = " at the node " + to_string(rival.node);
  return {errc::stale, "this copy of " + (e.name.empty() ? to_string(e.id) : e.name) + " (generation " +
                           std::to_string(ours) + ") " +
                           (theirs > ours ? "is out of date: generation " + std::to_string(theirs) + " has run" + where
                                          : "has a twin" + where) +
                           ". Delete the wrong copy. To go on with this one, run `hanse engine resume " +
                           to_string(e.id) + " --take-over`"};
}

} // namespace

expected<unit> router::check_copy(const engine_entry& e) const {
  if (e.copy.stopped.code != errc::none) return e.copy.stopped;
  const auto* known = directory_.adverts().newest_copy(e.id);
  if (!known || e.copy.generation == 0) return ok();
  const auto& rival = known->value;
  const auto theirs = generation_of(rival);
  // An engine without data keeps its generation when it moves. It brings the version of its last advert instead.
  const bool has_ended = known != directory_.adverts().engine(e.id);
  const bool is_twin =
      !has_ended && theirs == e.copy.generation && rival.node != scope_.self && rival.version > e.advert_version;
  if (is_twin || theirs > e.copy.generation) return stopped_by(rival, e);
  return ok();
}

/// Handles an advert of a running engine that is later than ours, or of a higher generation.
void router::meet_rival(const engine_advert& rival) {
  const auto* e = engines_.find(rival.engine);
  if (!e || e->copy.generation == 0) return;
  const auto theirs = generation_of(rival), ours = e->copy.generation;
  if (theirs == ours && rival.node == scope_.self) return; // an earlier life of this node, whose clock was ahead
  const bool goes_on = rival.protocols.empty() || std::is_lt(compare_generations(theirs, ours));
  // A later advert wins back the nodes that compare only versions, and tells a twin of this copy.
  if (goes_on || theirs == ours) advertise(*e, rival.version);
  if (goes_on) return;
  e->halt(stopped_by(rival, *e));
  (void)remove_engine(rival.engine, {}); // as in a move, so that senders keep their messages for the other copy
}

} // namespace hanse
