// Starts a node from its configuration. Only this interface leads from the commands to CAF. `hanse node run`
// (node_command.cpp) adds the signals.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"
#include "hanse/node/config/node_config.hpp"

namespace hanse::app {

/// The secrets of a node, which its configuration does not contain.
struct node_secrets {
  std::optional<key_pair> key;            ///< the node's key, decrypted
  std::optional<secret_bytes> passphrase; ///< also encrypts the engines' key files; none: they are not encrypted
};

/// Called when the program has to stop the node: without an error if a user asked for it, else with the reason why the
/// node cannot go on. The call may come from any thread and must not block.
using end_handler = std::function<void(const error&)>;

/// Starts a node and returns when it listens, its engines run and its sockets are open. The caller has blocked SIGINT
/// and SIGTERM, so that every thread started here blocks them, too. apps/node implements this; tests link a fake.
/// Errors: `bad_config`, `io_error`, `wrong_passphrase`, …
expected<std::unique_ptr<control_backend>> start_node(const node_config& config, node_secrets secrets,
                                                      end_handler on_end);

} // namespace hanse::app
