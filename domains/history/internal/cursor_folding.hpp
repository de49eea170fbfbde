// Keeps the cursors that programs store small, however many publishers have come and gone. See folded_chains.
#pragma once

#include "hanse/domains/history/internal/log_context.hpp"

namespace hanse::internal {

/// A cursor names this many of its ended chains, because other logs may have got the latest ones in another order.
inline constexpr std::size_t unfolded_chains_min = 8;

/// Returns the same position without the older of the ended chains that it has passed.
topic_cursor folded(const topic_cursor& cursor, const topic_log& log, const log_host& host);

/// Returns the position with all its chains, if the log has exactly those that were folded.
std::optional<topic_cursor> unfolded(topic_cursor cursor, const topic_log& log);

/// For a cursor that does not unfold: returns the last events of the chains that it may stand for.
std::vector<chain_mark> doubtful_chains(const topic_cursor& cursor, const topic_log& log, const log_host& host);

} // namespace hanse::internal
