// Serves one client of a control socket. A plain request is answered before the next line is read. A request with a
// "channel" runs in a thread of its own, so one connection carries many requests and engines at once.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/message_channel.hpp"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

namespace hanse::app {

/// What the connections of one socket share.
struct control_service {
  control_backend& backend;
  const bool for_programs;       ///< clients may use only the commands for programs
  const std::size_t clients_max; ///< they may have four times as many channels together
  stop_event stop = {};
  std::atomic<std::size_t> channels = 0;
};

/// The error for a client that finds all places taken.
error too_many_clients(const control_service& service);

class control_connection {
public:
  control_connection(unique_fd socket, control_service& service);

  /// Cancels the requests under way, and waits for them.
  ~control_connection();

  /// Answers requests until the client disconnects or the service stops.
  void serve();

  /// Answers one plain request, which must come at once, and refuses the next one.
  void serve_once();

private:
  /// A request that runs in a thread of its own. `mutex_` guards it.
  struct channel {
    std::thread thread;
    std::condition_variable changed;
    std::deque<nlohmann::json> input; ///< lines that the request has not taken yet
    error cancelled;                  ///< why the request should end, if it should
    bool is_finished = false;
  };

  expected<received_message> read(steady_time deadline);
  bool write(const nlohmann::json& message);
  bool switch_to_frames();
  control_result answer(received_message request, std::function<bool(nlohmann::json)> progress, request_input input);
  bool answer_in_order(received_message request);
  expected<unit> open_channel(std::uint64_t number, received_message request);
  void run_channel(std::uint64_t number, channel& c, received_message request);
  void pass_to_channel(std::uint64_t number, nlohmann::json line);
  expected<nlohmann::json> take_input(channel& c, steady_time deadline);

  control_service& service_;
  message_channel messages_;
  std::atomic<bool> has_engine_ = false;
  std::atomic<bool> has_subscribed_ = false;                     ///< its reader may be busy for any time
  const std::shared_ptr<void> alive_ = std::make_shared<unit>(); ///< see control_request::connection
  std::mutex write_mutex_;
  std::mutex mutex_;
  std::map<std::uint64_t, channel> channels_; ///< only the thread that reads adds and removes entries
};

} // namespace hanse::app
