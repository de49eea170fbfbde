// The one connection to the node's client socket, with the engine that makes all calls. Only the fibers of one
// loop use it.
#pragma once

#include "hanse/cli/http/statuses.hpp"
#include "hanse/control/requests/request.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

#include <chrono>
#include <filesystem>
#include <mutex>

namespace hanse::app::ingress {

/// A mutex that a fiber may hold while it waits. A task_mutex would block the thread of all fibers.
class fiber_mutex {
public:
  void lock() {
    std::unique_lock guard{mutex_};
    is_free_.wait(guard, [this] { return !is_locked_; });
    is_locked_ = true;
  }
  void unlock() {
    const std::lock_guard guard{mutex_};
    is_locked_ = false;
    is_free_.notify_all();
  }
  bool is_locked() const { return is_locked_; }

private:
  std::mutex mutex_;
  task_condition is_free_;
  bool is_locked_ = false;
};

struct outgoing_call {
  std::string to, protocol;
  bytes body;
  std::chrono::milliseconds timeout;
  std::uint64_t idempotency_key = 0; ///< 0: none
  std::string traceparent = {};      ///< empty: none
};

struct call_result {
  std::vector<std::uint8_t> body = {};
  std::optional<failure> failed = {};
};

/// After the node has restarted, the next request connects again, and the engine has the same identity.
class node_link {
public:
  node_link(std::filesystem::path socket, std::string engine_name, std::string secret)
      : socket_(std::move(socket)), engine_name_(std::move(engine_name)), secret_(std::move(secret)) {}
  ~node_link();

  const std::filesystem::path& socket() const { return socket_; }

  /// Connects if necessary, and returns the identity of the engine.
  expected<identity> caller();

  call_result call(outgoing_call call);

  /// Sends a request on a channel of its own. Errors: the node's own, `unreachable`, `link_closed`, `timed_out`.
  control_result ask(nlohmann::json request);

  template <request_type Request>
  expected<typename Request::reply> ask(const Request& request) {
    return reply_of<Request>(ask(request_message(request)));
  }

private:
  class session;

  expected<std::shared_ptr<session>> connected();

  const std::filesystem::path socket_;
  const std::string engine_name_, secret_;
  fiber_mutex connecting_;
  std::shared_ptr<session> session_;
};

} // namespace hanse::app::ingress
