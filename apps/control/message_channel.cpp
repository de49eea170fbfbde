#include "hanse/control/message_channel.hpp"

#include <poll.h>

namespace hanse::app {

expected<unit> send_all(int socket, byte_view data, const stop_event* stop, steady_time deadline, int file) {
  for (auto rest = data;;) {
    HANSE_TRY(const auto sent, send_some(socket, rest, rest.size() == data.size() ? file : -1));
    rest = rest.subspan(sent);
    if (rest.empty()) return ok();
    HANSE_CHECK(await_socket(socket, POLLOUT, stop, deadline));
  }
}

expected<received_message> message_channel::read(steady_time deadline) {
  while (true) {
    HANSE_TRY(auto next, reader_.next());
    if (next) return *std::move(next);
    HANSE_CHECK(reader_.await_input(socket_.get(), stop_, deadline));
    HANSE_CHECK(reader_.receive(socket_.get()));
  }
}

expected<unit> message_channel::write(const nlohmann::json& message, steady_time deadline, int file) {
  bytes encoded;
  append_message(encoded, message, reader_.encoding);
  const auto size_max = reader_.encoding == message_encoding::lines ? control_line_max : control_frame_max;
  if (encoded.size() > size_max)
    return error{errc::too_long,
                 "the request is over " + std::to_string(size_max >> 20) + " MiB; send larger data as content"};
  return send_all(socket_.get(), encoded, stop_, deadline, file);
}

} // namespace hanse::app
