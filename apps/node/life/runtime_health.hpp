// Serves metrics, from CAF's registry and the node's findings, and health checks over HTTP.
#pragma once

#include "hanse/node/commands/recent_findings.hpp"
#include "hanse/node/life/node_life.hpp"
#include "hanse/node/mirror/mirror_status.hpp"

#include <caf/fwd.hpp>

namespace hanse::app {

/// Serves /metrics (Prometheus), /healthz (200 unless the node has failed or does not answer) and /readyz (200 while
/// `life` is ready, the node answers, its durable engines have their programs, and its commits do not wait for a
/// mirror) until the result is destroyed. Errors: `already_exists` (the port is in use), `io_error`.
expected<std::shared_ptr<void>> serve_health(const node_config& config, caf::actor_system& system,
                                             const node_life& life, recent_findings& findings,
                                             const mirror_status& mirror, const identity& self = {});

} // namespace hanse::app
