// Finds out which copy of a message has arrived when. A node sends a reliable message again until it is acknowledged,
// and all copies have the same bytes.
#pragma once

#include "hanse/lab/record/run_journal.hpp"

#include <span>
#include <unordered_map>

namespace hanse::app {

struct message_copies {
  std::unordered_map<const trace_moment*, const trace_moment*> sent_as; ///< the "sent" of each "received" that has one
  std::unordered_map<const trace_moment*, std::size_t> number; ///< of each "sent" that is a repetition, from 2 on
};

/// Precondition: the moments ascend by time.
message_copies match_copies(std::span<const trace_moment* const> moments);

} // namespace hanse::app
