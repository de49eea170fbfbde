// What an operator does with the mirror of a node that does not run.
#pragma once

#include "hanse/actors/store/record_store.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/node/mirror/mirror_status.hpp"

namespace hanse::app {

struct recovered_node {
  std::vector<digest> unreplicated_puts = {}; ///< their root blocks
  std::filesystem::path set_aside = {};       ///< where the outdated data is now, if there was any
  mirror_server source = {};
};

/// Fences every other machine of this node, and rebuilds its data directory from the mirror. A recovery can be repeated
/// after an interruption. Errors: `bad_config`, `not_found` (the mirror is not whole), `in_doubt` (a silent server may
/// have later commits), `already_exists` (the directory lacks nothing), and those of mirror_tables and database::open.
expected<recovered_node> recover_from_mirror(const node_config& config, const key_pair& key);

/// Does the part of a recovery that follows once `db` has the mirror's records: it writes the folder `engines` and the
/// ledger `puts`, and raises the clock. Returns the roots of the puts that had no replica.
expected<std::vector<digest>> complete_recovery(record_store& db, const std::filesystem::path& engines,
                                                const std::filesystem::path& puts, time_ms now);

/// Lets a stopped node start without its mirror. Returns whether the mirror knows that it is outdated from now on.
/// Errors: `not_found`, and unless it `is_forced`, `bad_config` if another machine has taken the mirror over.
expected<bool> give_up_mirror_of_stopped_node(const node_config& config, const key_pair& key, bool is_forced);

} // namespace hanse::app
