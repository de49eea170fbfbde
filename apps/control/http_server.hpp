// An HTTP server for a few clients on this machine, with a thread of its own: cpp-httplib with our settings. Include it
// only in .cpp files, because httplib.h is large.
#pragma once

#include "hanse/text/text_file.hpp"

#include <httplib.h>
#include <thread>

namespace hanse::app {

/// Set up `http`, then call start(). The server runs until it is destroyed.
struct http_server {
  explicit http_server(std::size_t workers) {
    http.new_task_queue = [workers] { return new httplib::ThreadPool(workers); };
    http.set_keep_alive_timeout(2);
    http.set_read_timeout(2);
    http.set_write_timeout(5);
    http.set_payload_max_length(1024);
    // Without SO_REUSEPORT, which is httplib's default and would share the port with another process.
    http.set_socket_options([](socket_t s) {
      const int yes = 1;
      ::setsockopt(s, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    });
  }
  ~http_server() {
    http.stop();
    if (thread.joinable()) thread.join();
  }

  /// Listens and returns the port; 0 takes a free one. Errors: `already_exists` (the port is in use; `advice` says what
  /// to do), `permission_denied`, `io_error`.
  expected<std::uint16_t> start(const std::string& address, std::uint16_t port, const std::string& advice) {
    errno = 0;
    const int bound = port == 0 ? http.bind_to_any_port(address) : http.bind_to_port(address, port) ? port : -1;
    if (bound <= 0) {
      const auto name = "port " + std::to_string(port) + " of " + address;
      if (errno == EADDRINUSE) return error{errc::already_exists, name + " is in use; " + advice};
      return io_failure(name, errno == 0 ? EADDRNOTAVAIL : errno);
    }
    thread = std::thread{[this] { http.listen_after_bind(); }};
    while (!http.is_running()) std::this_thread::yield(); // before that, `stop` would do nothing
    return static_cast<std::uint16_t>(bound);
  }

  httplib::Server http;
  std::thread thread;
};

} // namespace hanse::app
