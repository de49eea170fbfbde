// A socket for the blocking functions of Beast and Asio, which by themselves would wait for ever.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <poll.h>

namespace hanse::app {

class timed_socket {
public:
  using lowest_layer_type = boost::asio::ip::tcp::socket;
  using executor_type = lowest_layer_type::executor_type;
  using error_code = boost::system::error_code;

  explicit timed_socket(lowest_layer_type connected) : socket_(std::move(connected)) {
    error_code ignored; // the socket is broken then, and its first use says so
    ignored = socket_.non_blocking(true, ignored);
    ignored = socket_.set_option(boost::asio::ip::tcp::no_delay{true}, ignored);
  }

  std::chrono::seconds silence_max{};        ///< a wait fails after so long without a byte
  steady_time deadline = steady_time::max(); ///< and at this time
  const stop_event* stop = nullptr;          ///< and as soon as this is set

  lowest_layer_type& lowest_layer() { return socket_; }
  executor_type get_executor() { return socket_.get_executor(); }

  template <class Buffers>
  std::size_t read_some(const Buffers& to, error_code& failure) {
    return repeat(POLLIN, failure, [&] { return socket_.read_some(to, failure); });
  }

  template <class Buffers>
  std::size_t write_some(const Buffers& from, error_code& failure) {
    return repeat(POLLOUT, failure, [&] { return socket_.write_some(from, failure); });
  }

  // Beast looks for the forms that throw, but nothing calls them.
  template <class Buffers>
  std::size_t read_some(const Buffers& to);
  template <class Buffers>
  std::size_t write_some(const Buffers& from);

private:
  static constexpr unsigned operations_in_turn = 64; ///< more: a quick peer holds up the other fibers for longer

  std::size_t repeat(short events, error_code& failure, const auto& attempt) {
    if (auto* loop = fiber_loop::current(); loop && ++operations_ % operations_in_turn == 0) loop->pause(steady_now());
    for (const auto until = std::min(deadline, steady_now() + silence_max);;) {
      const auto count = attempt();
      if (failure != boost::asio::error::would_block) return count;
      if (await_socket(socket_.native_handle(), events, stop, until)) continue;
      failure = boost::asio::error::timed_out;
      return 0;
    }
  }

  unsigned operations_ = 0;
  lowest_layer_type socket_;
};

} // namespace hanse::app
