// Serves the dashboard on loopback, only for the user who started it. The address contains a secret token, and requests
// for another host name are refused, which prevents DNS rebinding. The dashboard changes no node. Its page is built in.
#pragma once

#include "hanse/cli/watch/observer.hpp"

namespace hanse::app {

/// A running dashboard. Its threads end within a second after the last copy.
struct dashboard {
  std::string url; ///< http://127.0.0.1:PORT/TOKEN/
  std::uint16_t port = 0;
  std::string token;
  std::shared_ptr<void> server;
};

/// Listens on 127.0.0.1. Port 0 chooses a free port. The README.md in this folder lists the paths that it serves.
/// Errors: `already_exists` (the port is in use), `permission_denied` (a privileged port), `io_error`.
expected<dashboard> serve_dashboard(std::vector<std::filesystem::path> sockets, std::uint16_t port);

} // namespace hanse::app
