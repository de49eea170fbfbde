// Serves one client of a control socket, as a fiber of the socket's loop. A plain request is answered before the next
// message is read. A request with a "channel" runs beside the others, so one connection carries many requests and
// engines at once. It is a fiber, too, unless its command may block: then it borrows a thread.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/message_channel.hpp"
#include "hanse/control/message_outbox.hpp"

#include <atomic>
#include <deque>
#include <map>
#include <mutex>

namespace hanse::app {

/// What the connections of one socket share.
struct control_service {
  control_backend& backend;
  const bool for_programs;       ///< clients may use only the commands for programs
  const std::size_t clients_max; ///< they may have four times as many channels together
  const std::unique_ptr<fiber_loop> loop;
  stop_event stop = {};
  std::atomic<std::size_t> channels = 0;
};

/// The error for a client that finds all places taken.
error too_many_clients(const control_service& service);

class control_connection {
public:
  control_connection(unique_fd socket, control_service& service);

  /// Answers requests until the client disconnects or the service stops. Then it cancels the requests under way, and
  /// waits for them. A client in the reserve gets one plain request answered, which must come at once.
  /// Errors: `table_full` if it cannot begin; `queue_full` if the client was disconnected for lack of memory.
  expected<unit> serve(bool is_in_reserve);

private:
  /// A request that runs beside others. `mutex_` guards it.
  struct channel {
    task_condition changed;
    std::deque<received_message> input; ///< messages that the request has not taken yet
    error cancelled;                    ///< why the request should end, if it should
    memory_share::hold taken;           ///< of the last input, on which the request works until it asks for more
  };

  void answer_all();
  void answer_one();
  expected<received_message> read(steady_time deadline);
  bool reply(control_result result, std::uint64_t number = 0);
  void switch_to_frames();
  bool prepare_for(const nlohmann::json& request);
  control_result answer(received_message request, std::function<bool(nlohmann::json)> progress, request_input input);
  bool answer_in_order(received_message request, request_input input);
  expected<unit> open_channel(std::uint64_t number, received_message request);
  void run_channel(std::uint64_t number, channel& c, received_message request);
  void pass_to_channel(std::uint64_t number, received_message message);
  expected<nlohmann::json> take_input(channel& c, steady_time deadline);

  control_service& service_;
  message_channel messages_;
  message_outbox outbox_;
  bool may_idle_ = false;
  error lack_of_memory_; ///< why the client was disconnected, if that was the reason
  const std::shared_ptr<client_connection> alive_ =
      std::make_shared<client_connection>([this] { return outbox_.await_reading(); });
  std::mutex mutex_; ///< guards the members below
  std::map<std::uint64_t, channel> channels_;
  std::size_t running_ = 0; ///< requests on channels, until their replies are in the outbox
  task_condition input_taken_, request_ended_;
};

} // namespace hanse::app
