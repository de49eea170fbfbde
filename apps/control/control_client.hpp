// Sends requests to a running node over its control socket, for the commands and the cluster runner.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/message_channel.hpp"

namespace hanse::app {

/// Receives the progress lines that come before an answer.
using progress_watch = std::function<void(const nlohmann::json&)>;

/// A connection for several requests, one after the other. Use it in one thread at a time.
class control_session {
public:
  /// Connects to the node at a socket. "SOCKET@NODE" means the node NODE (an identity or a name), which the one at
  /// SOCKET asks over the network. `cancel` may be null and must outlive the session. Errors: `not_found`,
  /// `unreachable` (no node there), `permission_denied`, `too_long`, `io_error`.
  static expected<control_session> open(const std::filesystem::path& place, const stop_event* cancel = nullptr);

  /// Sends `request`, with an open file for the node if `file` is not -1, and waits for the answer. With `on_progress`,
  /// each progress line restarts the timeout. Errors: the node's own; `link_closed`, `cancelled`, `timed_out`. After a
  /// timeout, close the session, because a late answer would be taken for the next one.
  control_result ask(const nlohmann::json& request, std::chrono::milliseconds timeout, int file = -1,
                     const progress_watch& on_progress = {});

  template <request_type Request>
  expected<typename Request::reply> ask(const Request& request, std::chrono::milliseconds timeout, int file = -1,
                                        const progress_watch& on_progress = {}) {
    return reply_of<Request>(ask(request_message(request), timeout, file, on_progress));
  }

private:
  control_session(const std::filesystem::path& place, unique_fd socket, const stop_event* cancel);

  expected<unit> ask_for_frames(steady_time deadline, std::chrono::milliseconds timeout);
  control_result round_trip(const nlohmann::json& request, steady_time deadline, std::chrono::milliseconds timeout,
                            int file, const progress_watch& on_progress);
  control_result exchange(const nlohmann::json& request, std::chrono::milliseconds timeout, int file,
                          const progress_watch& on_progress);

  message_channel channel_;
  bool has_chosen_encoding_ = false;
  std::string node_; ///< the node that the one at the socket asks; empty: the one at the socket answers
};

/// The two parts of "SOCKET@NODE"; NODE is empty if there is none.
std::pair<std::filesystem::path, std::string> split_node_address(const std::filesystem::path& place);

/// Whether `e`, an error of a request to `place`, says that no node runs at the socket.
bool is_not_up(const error& e, const std::filesystem::path& place);

/// Tells a user that no node runs at the socket of `place`, and what to do.
error no_node_at(const std::filesystem::path& place);

/// Sends one request over a connection of its own. Errors: those of control_session.
control_result ask_node(const std::filesystem::path& socket, const nlohmann::json& request,
                        std::chrono::milliseconds timeout, const stop_event* cancel = nullptr, int file = -1,
                        const progress_watch& on_progress = {});

template <request_type Request>
expected<typename Request::reply> ask_node(const std::filesystem::path& socket, const Request& request,
                                           std::chrono::milliseconds timeout, const stop_event* cancel = nullptr,
                                           int file = -1, const progress_watch& on_progress = {}) {
  return reply_of<Request>(ask_node(socket, request_message(request), timeout, cancel, file, on_progress));
}

/// The socket that a command talks to: `given`, else HANSE_SOCKET, else that of the default node directory.
std::filesystem::path choose_socket(const std::string& given);

/// $XDG_CONFIG_HOME/hanse or ~/.config/hanse: where `hanse node init` and `hanse node run` look without an argument.
std::filesystem::path default_node_directory();

} // namespace hanse::app
