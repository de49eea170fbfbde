// Lets a node with a mirror send and receive while that mirror is away.
//
// The router may use only the message ids that `clock_table` covers, and renews these records every few seconds. So
// they commit to the local disk alone. A recovery makes up for that: it starts `local_clock_lead_us` ahead of the time,
// which is above all of them. A record that is further ahead also goes into the mirror, and waits for it.
#pragma once

#include "hanse/transport/router/router.hpp"

namespace hanse::internal {

/// It exceeds `message_lease_us`, by which the ids of a restarted peer are ahead. Larger: a recovered node and its
/// peers use ids that are further ahead of their clocks.
inline constexpr std::uint64_t local_clock_lead_us = 12'000'000;
static_assert(local_clock_lead_us >= message_lease_us + replay_mark_reserve_us);

/// A table of its own, because a commit that has waited for the mirror must not overwrite a later local one.
inline constexpr std::string_view far_clock_table = "far-clock";

/// Returns the copies of `clock` that the mirror needs.
std::vector<record> far_clock_records(const std::vector<record>& clock, time_us now);

/// Returns the records to write into a recovered database, which has these records of both tables.
std::vector<record> recovered_clock_records(const std::vector<record>& stored, time_us now);

} // namespace hanse::internal
