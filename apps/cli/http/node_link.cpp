#include "hanse/cli/http/node_link.hpp"

#include "hanse/control/control_backend.hpp"
#include "hanse/control/message_channel.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/tasks/tasks.hpp"

#include <future>
#include <sys/socket.h>
#include <thread>
#include <unordered_map>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

constexpr std::uint64_t engine_channel = 1;
constexpr std::chrono::seconds node_timeout{15};       ///< for what the node does by itself
constexpr std::chrono::milliseconds verdict_wait{250}; ///< after a call's timeout, to hear that it was never sent

/// While so many calls are open, a new one waits briefly for others. The node and the engine then take them together,
/// which costs far less than taking them one by one.
constexpr std::size_t busy_calls = 8;
constexpr std::chrono::microseconds gathering_time{300};
constexpr std::size_t gathered_body_max = 16 << 10; ///< bytes; a larger call goes alone, which bounds a frame

failure failure_in(const json& reported) {
  const auto told = reported.value("outcome", "");
  return {{errc_of(reported.value("code", "")), reported.value("detail", "")},
          told == "unhandled" ? outcome::unhandled
          : told == "failed"  ? outcome::failed
                              : outcome::in_doubt};
}

} // namespace

class node_link::session {
public:
  explicit session(unique_fd socket) : channel_(std::move(socket), message_reader{2 * request_depth_max}, nullptr) {}
  ~session() {
    hang_up();
    if (reader_.joinable()) reader_.join();
  }

  identity engine;
  std::atomic<bool> is_open = true;

  expected<unit> start(const std::string& name, const std::string& secret) {
    HANSE_CHECK(exchange({{"command", frames_command}}));
    channel_.use_frames();
    // Without a protocol, nobody can call the engine.
    auto request = request_message(host_engine_request{.name = name, .secret = secret, .msgpack = true});
    request["channel"] = engine_channel;
    HANSE_TRY(const auto announced, exchange(request));
    HANSE_TRY(const auto announcement, read_reply<engine_announcement>(announced));
    engine = announcement.engine;
    reader_ = std::thread{[this] { read_until_closed(); }};
    return ok();
  }

  control_result ask(json request) {
    HANSE_TRY(auto ticket, open_ticket());
    request["channel"] = ticket.id;
    write(request);
    HANSE_TRY(auto line, await(ticket, node_timeout));
    return *take_result(line);
  }

  call_result call(const outgoing_call& c) {
    auto ticket = open_ticket();
    if (!ticket) return {.failed = failure{ticket.error()}};
    json item(json::value_t::object);
    item["id"] = ticket->id;
    item["to"] = c.to;
    item["protocol"] = c.protocol;
    item["msgpack"] = binary_of(c.body);
    item["timeout_ms"] = c.timeout.count();
    if (!c.traceparent.empty()) item["traceparent"] = c.traceparent;
    if (c.idempotency_key != 0) {
      item["idempotency_key"] = c.idempotency_key;
      item["reliable"] = true;
    }
    write_call(std::move(item), ticket->is_busy && c.body.size() <= gathered_body_max);
    auto answer = await(*ticket, c.timeout + verdict_wait);
    if (answer.code() == errc::timed_out)
      return {.failed = failure{{errc::timed_out, "no answer within --timeout"}, outcome::in_doubt}};
    if (!answer) return {.failed = failure{{errc::in_doubt, answer.error().detail}, outcome::in_doubt}};
    if (const auto reported = answer->find("error"); reported != answer->end())
      return {.failed = failure_in(*reported)};
    return {std::move(answer->at("msgpack").get_binary())};
  }

private:
  /// Calls and requests draw their ids and channels from one counter, so that they share one table.
  struct reply_ticket {
    std::uint64_t id;
    std::future<expected<json>> reply;
    bool is_busy;
  };

  static error closed() { return {errc::link_closed, "the connection to the node has closed"}; }

  void hang_up() { ::shutdown(channel_.socket(), SHUT_RDWR); }

  /// Returns the first line that the node writes for a request. Only for the time before the reader starts.
  control_result exchange(const json& request) {
    const auto deadline = steady_now() + node_timeout;
    HANSE_CHECK(channel_.write(request, deadline));
    HANSE_TRY(auto line, channel_.read(deadline));
    if (auto result = take_result(line.message)) return *std::move(result);
    return std::move(line.message);
  }

  expected<reply_ticket> open_ticket() {
    const std::lock_guard lock{mutex_};
    if (!is_open) return closed();
    const auto id = ++last_id_;
    return reply_ticket{id, waiting_[id].get_future(), waiting_.size() > busy_calls};
  }

  expected<json> await(reply_ticket& ticket, std::chrono::milliseconds timeout) {
    if (ticket.reply.wait_for(timeout) == std::future_status::ready) return ticket.reply.get();
    const std::lock_guard lock{mutex_};
    waiting_.erase(ticket.id);
    return error{errc::timed_out, "the node does not answer; see `hanse node doctor`"};
  }

  /// A frame that was written in part spoils the connection. The reader then tells all that wait.
  void write(const json& message) {
    const std::lock_guard lock{writing_};
    if (!channel_.write(message, steady_now() + node_timeout)) hang_up();
  }

  void write_call(json item, bool may_gather) {
    json line(json::value_t::object);
    line["channel"] = engine_channel;
    if (may_gather) {
      std::unique_lock lock{mutex_};
      gathered_.push_back(std::move(item));
      if (gathered_.size() > 1) return; // the thread of the first call writes them all
      lock.unlock();
      std::this_thread::sleep_for(gathering_time);
      lock.lock();
      line["calls"] = std::exchange(gathered_, {});
    } else {
      line["calls"].push_back(std::move(item));
    }
    write(line);
  }

  void deliver(std::uint64_t id, json& reply) {
    std::unique_lock lock{mutex_};
    auto waiter = waiting_.extract(id);
    lock.unlock();
    if (waiter) waiter.mapped().set_value(std::move(reply));
  }

  void read_until_closed() {
    while (true) {
      auto read = channel_.read(steady_now() + std::chrono::hours{1});
      if (read.code() == errc::timed_out) continue;
      if (!read || !read->message.is_object()) break;
      auto& line = read->message;
      const auto channel = line.value("channel", engine_channel);
      const bool is_done = line.value("done", false);
      if (is_done && channel == engine_channel) break;
      if (is_done)
        deliver(channel, line);
      else if (const auto answers = line.find("answers"); answers != line.end())
        for (auto& answer : *answers) deliver(answer.value("id", std::uint64_t{0}), answer);
    }
    hang_up();
    const std::lock_guard lock{mutex_};
    is_open = false;
    for (auto& [id, waiter] : std::exchange(waiting_, {})) waiter.set_value(closed());
  }

  message_channel channel_;
  std::thread reader_;
  std::mutex writing_;
  std::mutex mutex_; ///< guards the members below
  std::uint64_t last_id_ = engine_channel;
  std::unordered_map<std::uint64_t, std::promise<expected<json>>> waiting_;
  json::array_t gathered_;
};

expected<std::shared_ptr<node_link::session>> node_link::connected() {
  const std::lock_guard lock{mutex_};
  if (session_ && session_->is_open) return session_;
  auto socket = connect_local(socket_);
  if (!socket)
    return error{errc::unreachable, "no node answers at " + socket_.string() + " (" +
                                        std::string{to_string(socket.code())} +
                                        "); start one with `hanse node run`, or name its socket with --socket"};
  auto made = std::make_shared<session>(*std::move(socket));
  HANSE_CHECK(made->start(engine_name_, secret_));
  return session_ = made;
}

expected<identity> node_link::caller() {
  HANSE_TRY(const auto now, connected());
  return now->engine;
}

call_result node_link::call(const outgoing_call& call) {
  const auto now = connected();
  return now ? (*now)->call(call) : call_result{.failed = failure{now.error()}};
}

control_result node_link::ask(nlohmann::json request) {
  HANSE_TRY(const auto now, connected());
  return now->ask(std::move(request));
}

} // namespace hanse::app::ingress
