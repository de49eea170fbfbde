// The commands that a node answers at its control socket. Each has a function that reads the arguments and acts.
// apps/node adds the commands of a real node, and tests add fake ones. docs/reference/control.md lists them,
// and describes the messages that go over the socket, here as lines of JSON:
//
//   request   {"command": "ping", "destination": "echo"}
//   reply     {"done": true, "ok": true, "result": {…}}   or   {"done": true, "ok": false, "error": {code, detail}}
//   progress  {"done": false, …} lines may come before; a client that does not know them skips them
//   channel   a request with {"channel": N} runs beside others, and all lines about it have this number
#pragma once

#include "hanse/control/message_codec.hpp"
#include "hanse/control/requests/request.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/text/json/object_reader.hpp"

#include <chrono>
#include <nlohmann/json.hpp>

namespace hanse::app {

/// The levels of JSON in a request, which may contain a body.
inline constexpr std::size_t request_depth_max = json_depth_max + arguments_depth_max;

/// Returns the next line that the client writes to its request. Errors: `timed_out` at the deadline; any other one if
/// no line will come.
using request_input = std::function<expected<nlohmann::json>(std::chrono::steady_clock::time_point deadline)>;

inline constexpr std::size_t control_clients_max = 1024;  ///< connections to one socket, all by this user
inline constexpr std::size_t control_reserve_max = 64;    ///< further connections of the operator, for one request each
inline constexpr std::size_t control_channels_max = 1024; ///< requests under way on one connection

struct client_connection {
  std::function<bool()> await_reading; ///< see message_outbox
};

/// A request, with the file that it came with.
struct control_request {
  object_reader& in; ///< the arguments
  int file = -1;     ///< an open file of the client, closed after the call; -1: none
  /// Sends a line before the answer. Returns false when the client has disconnected or cancelled. Thread-safe.
  std::function<bool(nlohmann::json)> progress = [](const nlohmann::json&) { return true; };
  request_input input = {}; ///< empty if the client cannot write to this request
  bool is_program = false;  ///< it has come through the client socket, so it lacks the owner's rights
  std::weak_ptr<client_connection> connection = {}; ///< lives as long as the client's connection, if it has one
  socket_memory* memory = nullptr;                  ///< that of the backend

  /// Waits until the client has read most earlier lines, and then like socket_memory::await_turn.
  /// Error: `queue_full`, also if the client has read nothing for `client_stall_max`.
  expected<memory_share::hold> await_turn() const;

  /// Checks the arguments. Call it when all are read, before anything is done. Error: `bad_value` with every problem.
  expected<unit> check();
};

/// Commands may run in several threads and fibers at once. They may block for their timeout, or 5 s if they have none.
/// They never throw because of what a peer or a user did.
class control_backend {
public:
  struct command {
    std::function<control_result(control_request&)> answer;
    bool for_programs = false; ///< programs at the client socket may use it, too
    /// False if it waits only in ways that let other fibers run (see tasks/fiber_loop.hpp), and so holds no thread.
    bool needs_thread = true;
    bool client_may_pause = false; ///< after this command, the client may be silent or not read for any time
  };
  std::map<std::string, command, std::less<>> commands; ///< complete before the first request
  const std::shared_ptr<socket_memory> memory = std::make_shared<socket_memory>();

  virtual ~control_backend() = default;

  /// Answers one request line. Errors: those of the command; `bad_value` for a wrong request; `permission_denied` for a
  /// command that programs may not use.
  control_result answer(std::string_view line, int file = -1, std::function<bool(nlohmann::json)> progress = {},
                        bool is_program = false, request_input input = {},
                        std::weak_ptr<client_connection> connection = {});

  /// Answers a request that is already parsed. The simulator hands over its requests in this form.
  control_result answer(const expected<json_document>& document, int file, std::function<bool(nlohmann::json)> progress,
                        bool is_program = false, request_input input = {},
                        std::weak_ptr<client_connection> connection = {});

  /// Stops the node cleanly: writes its state, closes its links and sockets, and returns when everything has ended.
  /// Later requests get the error `cancelled`. Called once, from the main thread.
  virtual void stop() {}

  virtual bool has_lost_messages() const { return false; } ///< whether `stop` has, which the node has then logged

  /// Hears why the system lets a socket take no client, and `errc::none` when it does again.
  virtual void clients_refused(const char* /*socket*/, const error& /*why*/) {}
};

/// Asks the node of this process.
template <request_type Request>
expected<typename Request::reply> ask(control_backend& node, const Request& request) {
  return reply_of<Request>(node.answer(json_document::of(request_message(request)), -1, {}));
}

/// The exit status of a node that has stopped as it was told to, but has lost messages or answers.
inline constexpr int exit_lost_messages = 3;

/// Returns the last message about a request. `channel` is that of the request, or 0.
nlohmann::json reply_message(control_result result, std::uint64_t channel = 0);

/// Returns a message that comes before the reply.
nlohmann::json progress_message(nlohmann::json fields, std::uint64_t channel = 0);

/// Takes the result out of a message from the node. Returns nothing for progress, and leaves such a message as it is.
std::optional<control_result> take_result(nlohmann::json& reply);

/// Encodes the last line of a reply. `channel` is that of the request, or 0.
std::string encode_reply(const control_result& result, std::uint64_t channel = 0);

/// Decodes a line from the node; nothing for a progress line. Errors: that of the reply; `bad_value` if it is none.
std::optional<control_result> decode_reply(const std::string& line);

/// {"code": "no_route", "detail": "…"}, or null if there is no error.
nlohmann::json to_json(const error& e);

/// The code called `name`, or `errc::internal`.
errc errc_of(std::string_view name) noexcept;

} // namespace hanse::app
