// Gives an engine a new key, and with it a new identity. Its name, settings and data stay.
#pragma once

#include "hanse/node/hosting/engine_host.hpp"

namespace hanse::app {

/// Stops the engine if it runs, and returns its new record. The caller starts it again. A crash may leave the records
/// of both identities, of which only one has the key and can run.
/// Errors: `permission_denied` (the engine has work under way that belongs to its identity, or the node does not own
/// its key file), those of the disk. The engine then runs as before. Unless it `is_forced`, it also refuses an engine
/// that a recorded resharding names.
expected<engine_record> rekey_engine(engine_host& h, const engine_record& engine, bool is_forced = false);

} // namespace hanse::app
