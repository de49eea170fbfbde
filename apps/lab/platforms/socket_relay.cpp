// Between the two ends, "7+NODE" opens connection 7, "7 HEX" carries some of its bytes, and "7-" closes it.
#include "hanse/lab/platforms/socket_relay.hpp"

#include "hanse/crypto/bytes.hpp"
#include "hanse/text/text_file.hpp"

#include <charconv>
#include <poll.h>
#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::size_t relay_part_max = 1 << 16; // bytes of a connection in one line
constexpr std::size_t relay_line_max = 4 * relay_part_max;

/// The time by which a line has to come. There is no limit, but waiting needs a number.
steady_time far_future() {
  return steady_now() + std::chrono::hours{24 * 7};
}

} // namespace

expected<std::unique_ptr<socket_relay>>
socket_relay::listen(const std::map<std::string, std::filesystem::path>& sockets, unique_fd input, unique_fd output) {
  auto listeners = std::make_shared<std::vector<std::pair<std::string, unique_fd>>>();
  for (const auto& [node, path] : sockets) {
    HANSE_TRY(auto listener, listen_local(path));
    listeners->emplace_back(node, std::move(listener));
  }
  std::unique_ptr<socket_relay> relay{new socket_relay{std::move(output)}};
  relay->acceptor_.emplace([r = relay.get(), listeners] { r->accept_clients(std::exchange(*listeners, {})); });
  relay->receiver_.emplace(
      [r = relay.get(), from = std::make_shared<unique_fd>(std::move(input))] { r->receive(std::move(*from), {}); });
  return relay;
}

void socket_relay::serve(const std::filesystem::path& directory, unique_fd input, unique_fd output) {
  socket_relay{std::move(output)}.receive(std::move(input), directory);
}

socket_relay::~socket_relay() {
  stop_.set();
  ::shutdown(output_.get(), SHUT_WR); // ends the other end, and a write that hangs
  acceptor_.reset();
  receiver_.reset();
  readers_.clear();
}

void socket_relay::accept_clients(const std::vector<std::pair<std::string, unique_fd>>& listeners) {
  std::vector<pollfd> waiting;
  for (const auto& [node, listener] : listeners) waiting.push_back({listener.get(), POLLIN, 0});
  waiting.push_back({stop_.fd(), POLLIN, 0});
  for (std::uint64_t number = 0; !stop_.is_set();) {
    if (::poll(waiting.data(), waiting.size(), -1) <= 0) continue;
    for (std::size_t i = 0; i < listeners.size(); ++i) {
      unique_fd client{waiting[i].revents == 0 ? -1 : ::accept4(waiting[i].fd, nullptr, nullptr, SOCK_CLOEXEC)};
      if (client) carry(++number, std::move(client), listeners[i].first);
    }
  }
}

/// Performs what the other end sends. Only the end with a `directory` opens connections.
void socket_relay::receive(unique_fd input, const std::filesystem::path& directory) {
  line_channel lines{std::move(input), relay_line_max, &stop_};
  while (const auto line = lines.read_line(far_future())) {
    std::uint64_t number = 0;
    const auto* sign = std::from_chars(line->data(), line->data() + line->size(), number).ptr;
    if (number == 0 || *sign == '\0') continue; // a message of Slurm
    const std::string rest{sign + 1, line->data() + line->size()};
    if (*sign == '+' && !directory.empty()) {
      auto socket = connect_local(control_socket_of(directory, rest));
      socket ? carry(number, *std::move(socket), "") : send(number, "-");
    } else if (const auto socket = find(number)) {
      if (const auto part = from_hex(rest); *sign != ' ' || !part || !write_all(socket->get(), *part, "a socket"))
        ::shutdown(socket->get(), SHUT_RDWR);
    }
  }
  stop_.set(); // ends all connections
}

/// Passes the bytes of a connection to the other end until the connection ends. With `node`, has that end open it.
void socket_relay::carry(std::uint64_t number, unique_fd socket, const std::string& node) {
  ::fcntl(socket.get(), F_SETFL, 0); // writes wait
  const auto shared = std::make_shared<unique_fd>(std::move(socket));
  {
    std::lock_guard lock{mutex_};
    connections_[number] = shared;
  }
  if (!node.empty()) send(number, "+" + node);
  readers_.remove_if([](const task& reader) { return reader.has_ended(); });
  readers_.emplace_back([this, number, fd = shared->get()] {
    bytes part(relay_part_max);
    while (await_socket(fd, POLLIN, &stop_, far_future())) {
      const auto size = ::read(fd, part.data(), part.size());
      if (size <= 0) break;
      send(number, " " + to_hex(byte_view{part}.first(static_cast<std::size_t>(size))));
    }
    ::shutdown(fd, SHUT_RDWR);
    send(number, "-");
    std::lock_guard lock{mutex_};
    connections_.erase(number);
  });
}

void socket_relay::send(std::uint64_t number, const std::string& text) {
  std::lock_guard lock{output_mutex_};
  if (!write_all(output_.get(), as_byte_view(std::to_string(number) + text + '\n'), "the relay")) stop_.set();
}

std::shared_ptr<unique_fd> socket_relay::find(std::uint64_t number) {
  std::lock_guard lock{mutex_};
  const auto found = connections_.find(number);
  return found == connections_.end() ? nullptr : found->second;
}

} // namespace hanse::app
