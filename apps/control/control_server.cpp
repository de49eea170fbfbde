// Accepts clients with poll(2), and limits their number.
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
  std::unique_ptr<control_server> server{new control_server{backend, for_programs, clients_max}};
  HANSE_TRY(server->listener_, listen_local(socket));
  server->paths_.push_back(socket);
  server->acceptor_ = std::thread{[s = server.get()] { s->accept_clients(); }};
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

control_server::~control_server() {
  stop();
  if (acceptor_.joinable()) acceptor_.join();
  for (const auto& path : paths_) ::unlink(path.c_str());
  listener_.reset();
  for (auto& c : clients_) c.thread.join();
}

void control_server::accept_clients() {
  while (true) {
    pollfd entries[2] = {{listener_.get(), POLLIN, 0}, {service_.stop.fd(), POLLIN, 0}};
    ::poll(entries, 2, -1);
    if (entries[1].revents != 0) return;
    clients_.remove_if([](client& c) {
      if (!c.finished) return false;
      c.thread.join();
      return true;
    });
    if (entries[0].revents != 0) accept_one();
  }
}

void control_server::report(const char* what, int failure) {
  const error why{errc::io_error, std::string{what} + ": " + std::generic_category().message(failure) +
                                      "; raise the node's limits on open files, tasks or memory"};
  service_.backend.clients_refused(service_.for_programs ? "client socket" : "control socket",
                                   failure == 0 ? error{} : why);
}

void control_server::accept_one() {
  unique_fd socket{::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)};
  if (!socket && errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
    report("cannot accept a client", errno);
    service_.stop.wait_until(steady_now() + std::chrono::milliseconds{100}); // poll would return at once
  }
  if (!socket || !peer_is_owner(socket.get())) return;
  const auto in_reserve = static_cast<std::size_t>(std::ranges::count(clients_, true, &client::is_in_reserve));
  const auto is_full = clients_.size() - in_reserve >= service_.clients_max;
  if (is_full && (service_.for_programs || in_reserve >= control_reserve_max)) {
    // The socket's buffer is empty, so this line fits and the write does not wait.
    (void)line_channel{std::move(socket), 0, nullptr}.write_line(encode_reply(too_many_clients(service_)),
                                                                 steady_now());
    return;
  }
  auto& c = clients_.emplace_back();
  c.is_in_reserve = is_full;
  try {
    c.thread = std::thread{[this, &c, s = std::move(socket)]() mutable {
      serve(std::move(s), c.is_in_reserve);
      c.finished = true;
    }};
    report("", 0);
  } catch (const std::system_error& refused) { // the client sees its connection end
    clients_.pop_back();
    report("cannot start a thread for a client", refused.code().value());
  }
}

void control_server::serve(unique_fd socket, bool is_in_reserve) {
  control_connection connection{std::move(socket), service_};
  if (is_in_reserve)
    connection.serve_once();
  else
    connection.serve();
}

} // namespace hanse::app
