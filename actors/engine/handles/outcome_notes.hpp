// The outcomes of the errors that a node's handles have given to callers. A caf::error has no place for an outcome, and
// callers compare its code and read its context. But all copies of an error share that context. So the context's
// address finds the outcome, for as long as a caller has a copy.
#pragma once

#include "hanse/actors/engine/outcomes.hpp"

#include <map>
#include <mutex>

namespace hanse::internal {

/// Thread-safe.
class outcome_notes {
public:
  /// An error without a context is not noted.
  void add(caf::actor_id asked, const caf::error& why, request_outcome outcome);
  std::optional<request_outcome> find(caf::actor_id asked, const caf::error& why);

private:
  struct note {
    caf::message context;
    request_outcome outcome = request_outcome::in_doubt;
  };

  std::mutex mutex_; ///< guards the members below
  std::map<std::pair<const void*, caf::actor_id>, note> notes_;
  std::size_t sweep_at_ = 0; ///< the number of notes at which those of forgotten errors are erased
};

} // namespace hanse::internal
