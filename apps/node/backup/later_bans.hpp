// Carries the bans that a node has made since a backup, the peers that it has forgotten or expelled, and the
// pre-shared keys that it has rotated, into the restored node. Otherwise a restore would admit a peer that the operator
// has shut out. A ban that was lifted since the backup comes back, which is safe.
#pragma once

#include "hanse/transport/router/router_scope.hpp"

#include <filesystem>
#include <vector>

namespace hanse::app {

/// Returns the records that shut out whom the node of `backup` has banned or forgotten according to `place`: that
/// node's directory, its configuration, or another backup of it. The node must not run. Errors: `wrong_signer` (another
/// node is there), those of reading.
expected<std::vector<record>> read_bans(const std::filesystem::path& place, const std::filesystem::path& backup);

/// Writes the bans to the database of a node that does not run. Errors: those of database.
expected<unit> write_bans(const std::filesystem::path& database_file, const std::vector<record>& bans);

} // namespace hanse::app
