// The outcomes of the errors that a node's handles have given to callers. A caf::error has no place for an outcome, and
// callers compare its code and read its context. But all copies of an error share that context. So the context's
// address finds the outcome, for as long as a caller has a copy.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/outcomes.hpp"

#include <map>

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

  checked_mutex mutex_;
  std::map<std::pair<const void*, caf::actor_id>, note> notes_ HANSE_GUARDED_BY(mutex_);
  /// The number of notes at which those of forgotten errors are erased.
  std::size_t sweep_at_ HANSE_GUARDED_BY(mutex_) = 0;
};

} // namespace hanse::internal
