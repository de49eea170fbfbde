// What a search reads of a run.
#pragma once

#include <cstdint>
#include <string>

namespace hanse::sim {

/// One thing that has happened, as the search and the text trace read it.
struct trace_moment {
  std::int64_t at_us = 0;
  std::string what; ///< sent, received, lost, refused, commit, event, call, answer, fault, recovery, violation
  std::string node;
  std::string text = {};
  std::string peer = {};     ///< the other end of a message
  std::string key = {};      ///< is the same for a message and its arrival, and for a fault and its end
  bool is_own = false;       ///< a message of Hanse's own protocols
  std::string label = {};    ///< the handler of a message, or the name of an event
  std::string protocol = {}; ///< of a message
};

} // namespace hanse::sim
