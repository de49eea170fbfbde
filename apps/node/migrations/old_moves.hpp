// What the moves of engines left in a node's folder up to release 0.3, before records described them.
#pragma once

#include "hanse/node/hosting/engine_host.hpp"

namespace hanse::app {

/// Turns the files NAME.exported and NAME.engine.json of release 0.2 into records. Call it when the node starts.
expected<unit> adopt_earlier_moves(engine_host& h);

/// Completes a move that release 0.3 began through a temporary file. That release renamed the file after it had saved
/// the record, whereas today's records name a temporary file only while the engine is leaving.
expected<unit> complete_move_of_0_3(engine_host& h, engine_record& e);

/// Removes the NAME.exported of an engine that has come back, because that file may contain the engine's key.
expected<unit> remove_export_note(engine_host& h, const engine_record& e);

/// Removes the NAME.key that release 0.3 left when this engine moved away.
expected<unit> remove_key_left_by_0_3(engine_host& h, const engine_record& e);

} // namespace hanse::app
