#include "hanse/cli/http/node_link.hpp"

#include "hanse/control/control_backend.hpp"
#include "hanse/control/message_channel.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/tasks/tasks.hpp"

#include <map>
#include <sys/socket.h>
#include <thread>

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
constexpr std::size_t gathered_bytes_max = 64 << 10; ///< after so many, the next call begins another frame

failure failure_in(const json& reported) {
  const auto told = reported.value("outcome", "");
  return {{errc_of(reported.value("code", "")), reported.value("detail", "")},
          told == "unhandled" ? outcome::unhandled
          : told == "failed"  ? outcome::failed
                              : outcome::in_doubt};
}

} // namespace

/// One fiber writes to the node, and one reads from it. They end when the session closes.
class node_link::session : public std::enable_shared_from_this<session> {
public:
  explicit session(unique_fd socket) : channel_(std::move(socket), message_reader{2 * request_depth_max}, nullptr) {}

  identity engine;
  bool is_open = true;

  expected<unit> start(const std::string& name, const std::string& secret) {
    HANSE_CHECK(exchange({{"command", frames_command}}));
    channel_.use_frames();
    // Without a protocol, nobody can call the engine.
    auto request = request_message(host_engine_request{.name = name, .secret = secret, .msgpack = true});
    request["channel"] = engine_channel;
    HANSE_TRY(const auto announced, exchange(request));
    HANSE_TRY(const auto announcement, read_reply<engine_announcement>(announced));
    engine = announcement.engine;
    auto started = loop_.start([self = shared_from_this()] { self->read_until_closed(); });
    if (started) started = loop_.start([self = shared_from_this()] { self->write_until_closed(); });
    if (!started) close();
    return started;
  }

  void close() {
    ::shutdown(channel_.socket(), SHUT_RDWR);
    is_open = false;
    wake_writer_();
    for (const auto& [id, waiter] : waiting_) waiter->wake();
  }

  control_result ask(json request) {
    request["channel"] = ++last_id_;
    ticket own{last_id_, std::move(request)};
    HANSE_TRY(auto line, await(own, node_timeout));
    return *take_result(line);
  }

  call_result call(outgoing_call c) {
    json item(json::value_t::object);
    item["id"] = ++last_id_;
    item["to"] = std::move(c.to);
    item["protocol"] = std::move(c.protocol);
    item["msgpack"] = binary_of(c.body);
    item["timeout_ms"] = c.timeout.count();
    if (!c.traceparent.empty()) item["traceparent"] = c.traceparent;
    if (c.idempotency_key != 0) {
      item["idempotency_key"] = c.idempotency_key;
      item["reliable"] = true;
    }
    ticket own{last_id_, std::move(item), std::exchange(c.body, {}).size()};
    ++open_calls_;
    auto answer = await(own, c.timeout + verdict_wait);
    --open_calls_;
    if (!answer && own.id > last_written_id_) return {.failed = failure{answer.error()}};
    if (answer.code() == errc::timed_out)
      return {.failed = failure{{errc::timed_out, "no answer within --timeout"}, outcome::in_doubt}};
    if (!answer) return {.failed = failure{{errc::in_doubt, answer.error().detail}, outcome::in_doubt}};
    if (const auto reported = answer->find("error"); reported != answer->end())
      return {.failed = failure_in(*reported)};
    return {std::move(answer->at("msgpack").get_binary())};
  }

private:
  /// A call or a request that waits for its reply. Both draw their ids from one counter, so that they share one table.
  struct ticket {
    std::uint64_t id;
    json message;                               ///< until it is written
    std::optional<std::size_t> call_bytes = {}; ///< only for a call
    std::function<void()> wake = fiber_loop::current()->waker();
    json reply = {};
  };

  /// Returns the first line that the node writes for a request. Only for the time before the reader starts.
  control_result exchange(const json& request) {
    const auto deadline = steady_now() + node_timeout;
    HANSE_CHECK(channel_.write(request, deadline));
    HANSE_TRY(auto line, channel_.read(deadline));
    if (auto result = take_result(line.message)) return *std::move(result);
    return std::move(line.message);
  }

  expected<json> await(ticket& own, std::chrono::milliseconds timeout) {
    if (own.id == last_written_id_ + 1) wake_writer_();
    waiting_[own.id] = &own;
    for (const auto deadline = steady_now() + timeout; own.reply.is_null() && is_open && steady_now() < deadline;)
      loop_.pause(deadline);
    waiting_.erase(own.id);
    if (!own.reply.is_null()) return std::move(own.reply);
    if (!is_open) return error{errc::link_closed, "the connection to the node has closed"};
    return error{errc::timed_out, "the node does not answer; see `hanse node doctor`"};
  }

  /// Returns the next request, or the next calls together, or null.
  json take_unwritten() {
    json calls;
    std::size_t size = 0;
    for (auto next = waiting_.upper_bound(last_written_id_); next != waiting_.end(); ++next) {
      auto& waiter = *next->second;
      if (size >= gathered_bytes_max || (!waiter.call_bytes && !calls.empty())) break;
      last_written_id_ = waiter.id;
      if (!waiter.call_bytes) return std::move(waiter.message);
      calls.push_back(std::move(waiter.message));
      size += *waiter.call_bytes;
    }
    if (calls.empty()) return nullptr;
    json line(json::value_t::object);
    line["channel"] = engine_channel;
    line["calls"] = std::move(calls);
    return line;
  }

  void write_until_closed() {
    wake_writer_ = loop_.waker();
    while (is_open) {
      if (const auto line = take_unwritten(); !line.is_null()) {
        if (!channel_.write(line, steady_now() + node_timeout)) close(); // a part of a frame spoils the connection
        continue;
      }
      last_written_id_ = last_id_; // the others have given up
      loop_.pause();
      if (open_calls_ <= busy_calls) continue;
      // The whole loop sleeps, so that it is not woken for each request. Then the other fibers read them all.
      std::this_thread::sleep_for(gathering_time);
      loop_.pause(steady_now());
    }
  }

  void deliver(std::uint64_t id, json& reply) {
    const auto found = waiting_.find(id);
    if (found == waiting_.end()) return;
    found->second->reply = std::move(reply);
    found->second->wake();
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
    close();
  }

  fiber_loop& loop_ = *fiber_loop::current();
  message_channel channel_;
  std::function<void()> wake_writer_ = [] {};
  std::uint64_t last_id_ = engine_channel, last_written_id_ = engine_channel;
  std::map<std::uint64_t, ticket*> waiting_;
  std::size_t open_calls_ = 0;
};

node_link::~node_link() {
  if (session_) session_->close();
}

expected<std::shared_ptr<node_link::session>> node_link::connected() {
  const std::lock_guard turn{connecting_};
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

call_result node_link::call(outgoing_call call) {
  const auto now = connected();
  return now ? (*now)->call(std::move(call)) : call_result{.failed = failure{now.error()}};
}

control_result node_link::ask(nlohmann::json request) {
  HANSE_TRY(const auto now, connected());
  return now->ask(std::move(request));
}

} // namespace hanse::app::ingress
