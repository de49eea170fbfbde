// Gives the rows that releases up to 0.5 have stored about topics today's form, as the node reads them.
#pragma once

#include "hanse/actors/base/messages.hpp"

namespace hanse::internal {

/// A row of topic_life_table had no time. It gets the present one, so that no time counts as having passed.
void upgrade_life_row(record& row, std::uint64_t now_us);

/// A row of topic_kept_table had no retention. It gets the default one.
void upgrade_kept_row(record& row);

} // namespace hanse::internal
