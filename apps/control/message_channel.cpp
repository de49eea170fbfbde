#include "hanse/control/message_channel.hpp"

#include <poll.h>

namespace hanse::app {

expected<received_message> message_channel::read(steady_time deadline) {
  while (true) {
    HANSE_TRY(auto next, reader_.next());
    if (next) return *std::move(next);
    HANSE_CHECK(await_socket(socket_.get(), POLLIN, stop_, deadline));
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
  for (byte_view rest = encoded;;) {
    HANSE_TRY(const auto sent, send_some(socket_.get(), rest, rest.size() == encoded.size() ? file : -1));
    rest = rest.subspan(sent);
    if (rest.empty()) return ok();
    HANSE_CHECK(await_socket(socket_.get(), POLLOUT, stop_, deadline));
  }
}

} // namespace hanse::app
