// Carries the bans that a node has made since a backup into the node that is restored from it. Otherwise a restore
// would admit a peer that the operator has shut out. A ban that was lifted since the backup comes back, which is safe.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <filesystem>
#include <set>

namespace hanse::app {

/// Returns whom the node of `backup` has banned according to `place`: that node's directory, its configuration, or
/// another backup of it. The node must not run. Errors: `wrong_signer` (another node is there), those of reading.
expected<std::set<identity>> read_bans(const std::filesystem::path& place, const std::filesystem::path& backup);

/// Writes the bans to the database of a node that does not run. Errors: those of database.
expected<unit> write_bans(const std::filesystem::path& database_file, const std::set<identity>& banned);

} // namespace hanse::app
