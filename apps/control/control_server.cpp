// Accepts clients, and limits their number.
#include "hanse/control/control_server.hpp"

#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <system_error>

namespace hanse::app {

std::size_t control_clients_allowed() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return control_clients_max;
  return std::min<std::size_t>(control_clients_max, limit.rlim_cur / 8); // a client may also pass four files
}

expected<std::unique_ptr<control_server>> control_server::start(const std::filesystem::path& socket,
                                                                control_backend& backend, bool for_programs,
                                                                std::size_t clients_max) {
  HANSE_TRY(auto loop, fiber_loop::create());
  clients_max = std::min(clients_max, backend.memory->clients_max);
  std::unique_ptr<control_server> server{new control_server{backend, for_programs, clients_max, std::move(loop)}};
  HANSE_TRY(server->listener_, listen_local(socket));
  server->paths_.push_back(socket);
  server->thread_ = std::thread{[s = server.get()] { s->service_.loop->run([s] { s->accept_clients(); }); }};
  return server;
}

expected<unit> control_server::link_into(const std::filesystem::path& directory) {
  HANSE_CHECK(make_private_directory(directory));
  const auto path = directory / paths_.front().filename();
  ::unlink(path.c_str()); // a node that died has left it
  if (::link(paths_.front().c_str(), path.c_str()) != 0) return io_failure(path, errno);
  paths_.push_back(path);
  return ok();
}

void control_server::stop() {
  service_.stop.set();
  service_.loop->wake_all();
}

control_server::~control_server() {
  stop();
  for (const auto& path : paths_) ::unlink(path.c_str());
  if (thread_.joinable()) thread_.join();
}

void control_server::accept_clients() {
  while (!service_.stop.is_set()) {
    const auto waited = await_socket(listener_.get(), POLLIN, &service_.stop, steady_time::max());
    if (waited)
      accept_one();
    else if (waited.code() != errc::cancelled)
      back_off(waited.error());
  }
}

void control_server::report(const error& why) {
  service_.backend.clients_refused(service_.for_programs ? "client socket" : "control socket", why);
}

/// Without a pause, the client that waits would be tried again at once.
void control_server::back_off(const error& why) {
  report({why.code, why.detail + "; raise the node's limits on open files or memory"});
  service_.loop->pause(steady_now() + std::chrono::milliseconds{100});
}

void control_server::accept_one() {
  unique_fd socket{::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)};
  if (!socket && errno != EAGAIN && errno != EINTR && errno != ECONNABORTED)
    return back_off({errc::io_error, "cannot accept a client: " + std::generic_category().message(errno)});
  if (!socket || !peer_is_owner(socket.get())) return;
  const auto is_full = clients_ >= service_.clients_max;
  if (is_full && (service_.for_programs || clients_in_reserve_ >= control_reserve_max)) {
    // The socket's buffer is empty, so this line fits.
    (void)send_some(socket.get(), as_byte_view(encode_reply(too_many_clients(service_)) + '\n'));
    return;
  }
  auto& count = is_full ? clients_in_reserve_ : clients_;
  const auto connection = std::make_shared<control_connection>(std::move(socket), service_);
  const auto started = service_.loop->start([this, connection, is_full, &count] {
    if (const auto served = connection->serve(is_full); !served) report(served.error());
    --count;
  });
  if (started) ++count;
  report(started ? error{} : started.error()); // after an error, the client sees its connection end
}

} // namespace hanse::app
