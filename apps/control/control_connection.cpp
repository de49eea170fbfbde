#include "hanse/control/control_connection.hpp"

#include <sys/socket.h>
#include <system_error>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::chrono::seconds idle_max{60};  // an idle client without channels is disconnected
constexpr std::chrono::seconds write_max{10}; // a client that does not read is disconnected, unless it has an engine
constexpr std::chrono::years engine_write_max{1}; // its handler may keep it from reading for any time
constexpr std::chrono::seconds reserve_max{2};    // how long a silent client may hold a place of the reserve
constexpr std::size_t channel_input_max = 4;      // lines that wait for their request; then the connection waits

/// Returns the channel of a line, or 0 if it has none.
std::uint64_t channel_of(const json& line) {
  const auto found = line.find("channel");
  return found != line.end() && found->is_number_unsigned() ? found->get<std::uint64_t>() : 0;
}

bool is_command(const json& line, const char* name) {
  const auto found = line.find("command");
  return found != line.end() && *found == name;
}

bool asks_for_frames(const json& line) {
  return line.size() == 1 && is_command(line, frames_command);
}

/// The rest of a node's memory is for its other work.
std::size_t line_cost_max(const control_backend& backend) {
  return backend.memory_bytes == 0 ? SIZE_MAX : backend.memory_bytes / 2;
}

} // namespace

error too_many_clients(const control_service& service) {
  return {errc::table_full,
          "the node has " + std::to_string(service.clients_max) + " clients at this socket; end some of them"};
}

control_connection::control_connection(unique_fd socket, control_service& service)
    : service_(service),
      messages_(std::move(socket), message_reader{request_depth_max, line_cost_max(service.backend)}, &service.stop) {}

control_connection::~control_connection() {
  for (auto& [number, c] : channels_) {
    const std::lock_guard lock{mutex_};
    c.cancelled = {errc::link_closed, service_.stop.is_set() ? "the node is stopping" : "the client has disconnected"};
    c.changed.notify_all();
  }
  for (auto& [number, c] : channels_) c.thread.join();
}

void control_connection::serve() {
  bool has_channels = false;
  while (true) {
    auto line = read(steady_now() + idle_max);
    if (!line && line.error() == errc::timed_out && (has_channels || has_subscribed_)) continue;
    if (!line) return;
    const auto number = channel_of(line->message);
    has_channels = has_channels || number != 0;
    if (is_command(line->message, "host_engine")) has_engine_ = true;
    if (is_command(line->message, "topic_subscribe")) has_subscribed_ = true;
    if (!has_channels && asks_for_frames(line->message)) {
      if (!switch_to_frames()) return;
    } else if (number == 0) {
      if (!answer_in_order(*std::move(line))) return;
    } else if (!line->message.contains("command")) {
      pass_to_channel(number, std::move(line->message));
    } else if (const auto opened = open_channel(number, *std::move(line)); !opened) {
      write(reply_message(opened.error(), number));
    }
  }
}

void control_connection::serve_once() {
  auto line = read(steady_now() + reserve_max);
  if (line && asks_for_frames(line->message) && switch_to_frames()) line = read(steady_now() + reserve_max);
  if (!line) return;
  if (channel_of(line->message) == 0) {
    const auto progress = [this](json note) { return write(progress_message(std::move(note))); };
    if (!write(reply_message(answer(*std::move(line), progress, {})))) return;
    if (!read(steady_now() + reserve_max)) return;
  }
  write(reply_message(too_many_clients(service_)));
}

expected<received_message> control_connection::read(steady_time deadline) {
  auto line = messages_.read(deadline);
  if (!line && line.error() == errc::too_long) write(reply_message(line.error()));
  return line;
}

bool control_connection::write(const json& message) {
  const std::lock_guard lock{write_mutex_};
  if (messages_.write(message, steady_now() + (has_engine_ || has_subscribed_ ? engine_write_max : write_max)))
    return true;
  ::shutdown(messages_.socket(), SHUT_RDWR); // nothing may follow half a line
  return false;
}

bool control_connection::switch_to_frames() {
  const bool is_written = write(reply_message(json::object()));
  messages_.use_frames();
  return is_written;
}

control_result control_connection::answer(received_message request, std::function<bool(json)> progress,
                                          request_input input) {
  if (request.flaw != errc::none) return request.flaw;
  return service_.backend.answer(json_document::of(std::move(request.message)), request.file.get(), std::move(progress),
                                 service_.for_programs, std::move(input), alive_);
}

bool control_connection::answer_in_order(received_message request) {
  const auto progress = [this](json note) { return write(progress_message(std::move(note))); };
  const auto input = [this](steady_time deadline) -> expected<json> {
    HANSE_TRY(auto next, messages_.read(deadline));
    return std::move(next.message);
  };
  return write(reply_message(answer(std::move(request), progress, input)));
}

expected<unit> control_connection::open_channel(std::uint64_t number, received_message request) {
  for (auto i = channels_.begin(); i != channels_.end();) {
    std::unique_lock lock{mutex_};
    const auto is_finished = i->second.is_finished;
    lock.unlock();
    if (is_finished) i->second.thread.join();
    i = is_finished ? channels_.erase(i) : std::next(i);
  }
  if (channels_.contains(number)) return error{errc::already_exists, "the channel is in use; choose another number"};
  if (channels_.size() >= control_channels_max)
    return error{errc::table_full, "a connection has at most " + std::to_string(control_channels_max) +
                                       " engines, subscriptions and requests at once; end some of them"};
  if (++service_.channels > 4 * service_.clients_max) {
    --service_.channels;
    return error{errc::table_full, "the node's clients have " + std::to_string(4 * service_.clients_max) +
                                       " engines, subscriptions and requests; end some of them"};
  }
  auto& c = channels_[number];
  try {
    c.thread = std::thread{&control_connection::run_channel, this, number, std::ref(c), std::move(request)};
  } catch (const std::system_error&) {
    channels_.erase(number);
    --service_.channels;
    return error{errc::table_full, "the node cannot start another thread; raise its limit of tasks"};
  }
  return ok();
}

void control_connection::run_channel(std::uint64_t number, channel& c, received_message request) {
  const auto progress = [&](json note) {
    if (!write(progress_message(std::move(note), number))) return false;
    const std::lock_guard lock{mutex_};
    return c.cancelled == errc::none;
  };
  const auto input = [&](steady_time deadline) { return take_input(c, deadline); };
  auto reply = answer(std::move(request), progress, input);
  --service_.channels;
  {
    const std::lock_guard lock{mutex_}; // before the last line, after which the client may use the number again
    c.is_finished = true;
    c.input.clear();
    c.changed.notify_all();
  }
  write(reply_message(std::move(reply), number));
}

/// Lines for a request that has ended are dropped. The client gets that request's last line.
void control_connection::pass_to_channel(std::uint64_t number, json line) {
  const auto found = channels_.find(number);
  if (found == channels_.end()) return;
  auto& c = found->second;
  std::unique_lock lock{mutex_};
  if (line.contains("cancel")) {
    c.cancelled = {errc::cancelled, "the client has cancelled the request"};
  } else {
    c.changed.wait(lock, [&] { return c.input.size() < channel_input_max; });
    line.erase("channel");
    if (!c.is_finished) c.input.push_back(std::move(line));
  }
  c.changed.notify_all();
}

expected<json> control_connection::take_input(channel& c, steady_time deadline) {
  std::unique_lock lock{mutex_};
  if (!c.changed.wait_until(lock, deadline, [&] { return !c.input.empty() || c.cancelled != errc::none; }))
    return errc::timed_out;
  if (c.input.empty()) return c.cancelled;
  auto line = std::move(c.input.front());
  c.input.pop_front();
  c.changed.notify_all();
  return line;
}

} // namespace hanse::app
