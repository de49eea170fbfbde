// Serves a control socket. One thread runs a fiber for each client, so that a request that waits does not hold up
// others. Clients, the sizes of messages and idle time are bounded.
#pragma once

#include "hanse/control/control_connection.hpp"

#include <thread>
#include <vector>

namespace hanse::app {

/// Returns `control_clients_max`, or less if so many clients could use up the descriptors of this process.
std::size_t control_clients_allowed();

/// Threads run from `start` to the destructor.
class control_server {
public:
  /// Listens at `socket`. `backend` must outlive the server. With `for_programs`, clients may use only the commands for
  /// programs. Otherwise, `control_reserve_max` clients beyond `clients_max` get one request answered each, so that
  /// subscribers cannot lock the operator out. Errors: those of `listen_local`.
  static expected<std::unique_ptr<control_server>> start(const std::filesystem::path& socket, control_backend& backend,
                                                         bool for_programs = false,
                                                         std::size_t clients_max = control_clients_allowed());

  /// Makes the socket appear in `directory`, too. A container that mounts that directory also sees the socket of the
  /// node's next run. Errors: `bad_permissions`, `io_error`.
  expected<unit> link_into(const std::filesystem::path& directory);

  /// Stops taking requests, without waiting. Requests under way are still answered.
  void stop();

  /// Stops, waits for the requests under way and removes the socket.
  ~control_server();

private:
  control_server(control_backend& backend, bool for_programs, std::size_t clients_max, std::unique_ptr<fiber_loop> loop)
      : service_{backend, for_programs, clients_max, std::move(loop)} {}

  void accept_clients();
  void accept_one();
  void report(const error& why);
  void back_off(const error& why);

  control_service service_;
  std::vector<std::filesystem::path> paths_; ///< the socket, and links to it
  unique_fd listener_;
  std::size_t clients_ = 0, clients_in_reserve_ = 0; ///< only the loop's fibers touch these
  std::thread thread_;                               ///< runs the loop
};

} // namespace hanse::app
