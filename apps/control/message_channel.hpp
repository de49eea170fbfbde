// Writes and reads whole messages on a local socket, and waits for them.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/control/message_codec.hpp"

namespace hanse::app {

/// Writes all of `data`, with `file` unless that is -1. Errors: `timed_out`, `link_closed`, `cancelled`, `io_error`.
expected<unit> send_all(int socket, byte_view data, const stop_event* stop, steady_time deadline, int file = -1);

class message_channel {
public:
  /// `stop` may be null; it must outlive the channel.
  message_channel(unique_fd socket, message_reader reader, const stop_event* stop)
      : socket_(std::move(socket)), reader_(std::move(reader)), stop_(stop) {}

  void use_frames() noexcept { reader_.encoding = message_encoding::frames; }

  /// Errors: `too_long`, `queue_full`, `timed_out`, `link_closed`, `cancelled`, `io_error`.
  expected<received_message> read(steady_time deadline);

  /// Also sends `file`, an open descriptor, unless it is -1. Errors: those of `read`.
  expected<unit> write(const nlohmann::json& message, steady_time deadline, int file = -1);

  int socket() const noexcept { return socket_.get(); }

private:
  unique_fd socket_;
  message_reader reader_;
  const stop_event* stop_;
};

} // namespace hanse::app
