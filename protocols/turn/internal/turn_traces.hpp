// Puts what the turn of a traced message sends into that message's trace. A stored message keeps its trace id. The
// continuation of a workflow is no such message, so its trace is only in memory, and a restart ends it.
#pragma once

#include "hanse/protocols/turn/internal/open_turn.hpp"

namespace hanse::internal {

inline constexpr std::size_t traced_waits_max = 1024; ///< of one engine; beyond that, the trace of the oldest ends

/// Not thread-safe.
class turn_traces {
public:
  explicit turn_traces(const turn_config& config) : config_(config) {} ///< it must outlive this object

  trace_context context_of(const open_turn& turn) const;

  /// Puts a message into the trace of its turn. An answer stays in the trace of its request.
  void add_to_trace(post& p, const open_turn& turn) const;

  /// Remembers the workflows that a turn has begun, if it was traced.
  void note_waits(const open_turn& ended);

  /// Puts the turn of a workflow's continuation into the trace of the turn that has begun the wait.
  void resume(std::uint64_t conversation, open_turn& turn, envelope& continuation) const;

private:
  const turn_config& config_;
  std::map<std::uint64_t, trace_place> waits_; ///< by the number of the workflow
};

} // namespace hanse::internal
