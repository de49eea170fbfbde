// Serves the metrics of an actor system at /metrics, as `caf.middleman.prometheus-http` asks of the middleman. It
// answers one request at a time. The library has no HTTP server otherwise, and this page needs next to none.
#pragma once

#include "hanse/actors/sockets/sockets.hpp"

#include <caf/actor_system.hpp>

#include <atomic>
#include <thread>

namespace hanse::internal {

class metrics_page {
public:
  /// Returns null unless the configuration names a port. Errors: `bad_config`, those of listen_tcp.
  static expected<std::unique_ptr<metrics_page>> open(caf::actor_system& system);

  metrics_page(caf::actor_system& system, socket_fd listener);
  ~metrics_page();
  metrics_page(const metrics_page&) = delete;
  metrics_page& operator=(const metrics_page&) = delete;

  std::uint16_t port() const { return local_port(listener_); }

private:
  void serve(caf::actor_system& system) const;

  const socket_fd listener_;
  std::atomic<bool> is_closing_{false};
  std::thread thread_;
};

} // namespace hanse::internal
