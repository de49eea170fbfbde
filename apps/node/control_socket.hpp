// Lets the program `hanse`, its dashboard and Python work with a node inside your own program. Link `hanse::control`.
#pragma once

#include "hanse/actors/node.hpp"

#include <filesystem>

namespace hanse {

struct control_options {
  std::filesystem::path socket = {}; ///< empty: control.sock in the node's `data_dir`
  /// Called when an operator runs `hanse node stop` or `hanse node drain`. It must not wait, so it should only tell
  /// your main thread to end the program. Without it, the node refuses these commands.
  std::function<void()> on_stop = {};
  std::vector<identity> operators = {}; ///< nodes that may send the same commands over the network
  bool requires_secrets = false;        ///< a Python program gets an engine with a name only with a secret
};

/// Opens the node's control socket for operators, and its client socket for programs. Only your own user and root can
/// connect. The sockets close when the node stops. Errors: `bad_config` (the node has no `data_dir`), `already_exists`
/// (the sockets are open), `too_long` (the socket's path), `bad_permissions` (others can read its folder), `io_error`.
expected<unit> open_control_socket(node& n, control_options options = {});

} // namespace hanse
