// Reads the stored files of a running node for its backup.
#pragma once

#include "hanse/actors/blocks.hpp"
#include "hanse/node/backup/backup.hpp"

namespace hanse::app {

/// Gives `take` the pieces with all that a node stores at this moment. Needs room in `data_dir` for a copy of puts.db.
/// Returns the number of damaged blocks, whose leases are in the pieces without their bytes.
expected<std::uint64_t> read_content(node_blocks& blocks, const std::filesystem::path& data_dir,
                                     const piece_taker& take);

} // namespace hanse::app
