#include "hanse/control/control_connection.hpp"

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
std::uint64_t channel_of(const expected<json>& line) {
  if (!line) return 0;
  const auto found = line->find("channel");
  return found != line->end() && found->is_number_unsigned() ? found->get<std::uint64_t>() : 0;
}

/// Returns false if a line certainly has no channel, hosts no engine and does not subscribe, so that only the backend
/// has to parse it.
bool may_concern_connection(const std::string& line) {
  return line.find("channel") != line.npos || line.find("host_engine") != line.npos || line.find("\\u") != line.npos ||
         line.find("topic_subscribe") != line.npos;
}

/// The rest of a node's memory is for its other work.
std::size_t line_cost_max(const control_backend& backend) {
  return backend.memory_bytes == 0 ? SIZE_MAX : backend.memory_bytes / 2;
}

/// A longer line would cost too much whatever it contains, so it is not even read to its end.
std::size_t line_size_max(const control_backend& backend) {
  return std::min(control_line_max, line_cost_max(backend) / parsing_cost(" "));
}

std::string encode_progress(json line, std::uint64_t channel) {
  line["done"] = false;
  if (channel != 0) line["channel"] = channel;
  return to_line(line);
}

} // namespace

error too_many_clients(const control_service& service) {
  return {errc::table_full,
          "the node has " + std::to_string(service.clients_max) + " clients at this socket; end some of them"};
}

control_connection::control_connection(unique_fd socket, control_service& service)
    : service_(service), lines_(std::move(socket), line_size_max(service.backend), &service.stop) {
  lines_.accept_files();
}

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
    auto parsed = may_concern_connection(*line) ? parse_json(*line, request_depth_max) : expected<json>{json::object()};
    const auto number = channel_of(parsed);
    has_channels = has_channels || number != 0;
    if (parsed && parsed->is_object() && parsed->value("command", json{}) == "host_engine") has_engine_ = true;
    if (parsed && parsed->is_object() && parsed->value("command", json{}) == "topic_subscribe") has_subscribed_ = true;
    if (number == 0 || parsed->contains("command")) parsed = json{}; // the backend parses a request itself
    if (number == 0) {
      if (!answer_in_order(*line)) return;
    } else if (!parsed->is_null()) {
      pass_to_channel(number, *std::move(parsed));
    } else if (const auto opened = open_channel(number, *std::move(line)); !opened) {
      write(encode_reply(opened.error(), number));
    }
  }
}

void control_connection::serve_once() {
  const auto line = read(steady_now() + reserve_max);
  if (!line) return;
  if (channel_of(parse_json(*line, request_depth_max)) == 0) {
    const auto file = lines_.take_file();
    const auto progress = [this](json note) { return write(encode_progress(std::move(note), 0)); };
    if (!write(encode_reply(service_.backend.answer(*line, file.get(), progress)))) return;
    if (!read(steady_now() + reserve_max)) return;
  }
  write(encode_reply(too_many_clients(service_)));
}

/// A parsed line can take thirty times the memory of its text.
expected<std::string> control_connection::read_within_memory(steady_time deadline) {
  auto line = lines_.read_line(deadline);
  const auto most = line_cost_max(service_.backend);
  if (!line || most == SIZE_MAX || parsing_cost(*line) <= most) return line;
  return error{errc::too_long, "the line has more values than fit into half of the node's memory; send a large body as "
                               "\"msgpack\", split the line, or raise limits.memory_bytes"};
}

expected<std::string> control_connection::read(steady_time deadline) {
  auto line = read_within_memory(deadline);
  if (!line && line.error() == errc::too_long) write(encode_reply(line.error()));
  return line;
}

bool control_connection::write(std::string line) {
  const std::lock_guard lock{write_mutex_};
  if (lines_.write_line(std::move(line),
                        steady_now() + (has_engine_ || has_subscribed_ ? engine_write_max : write_max)))
    return true;
  lines_.shut_down(); // nothing may follow half a line
  return false;
}

bool control_connection::answer_in_order(const std::string& line) {
  const auto file = lines_.take_file(); // closed when its request is answered
  const auto progress = [this](json note) { return write(encode_progress(std::move(note), 0)); };
  const auto input = [this](steady_time deadline) -> expected<json> {
    HANSE_TRY(const auto next, read_within_memory(deadline));
    auto parsed = parse_json(next, request_depth_max);
    if (parsed) return parsed;
    return json(json::value_t::discarded);
  };
  return write(encode_reply(service_.backend.answer(line, file.get(), progress, service_.for_programs, input, alive_)));
}

expected<unit> control_connection::open_channel(std::uint64_t number, std::string line) {
  auto file = lines_.take_file();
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
    c.thread =
        std::thread{&control_connection::run_channel, this, number, std::ref(c), std::move(line), std::move(file)};
  } catch (const std::system_error&) {
    channels_.erase(number);
    --service_.channels;
    return error{errc::table_full, "the node cannot start another thread; raise its limit of tasks"};
  }
  return ok();
}

void control_connection::run_channel(std::uint64_t number, channel& c, const std::string& line, unique_fd file) {
  const auto progress = [&](json note) {
    if (!write(encode_progress(std::move(note), number))) return false;
    const std::lock_guard lock{mutex_};
    return c.cancelled == errc::none;
  };
  const auto input = [&](steady_time deadline) { return take_input(c, deadline); };
  const auto reply = service_.backend.answer(line, file.get(), progress, service_.for_programs, input, alive_);
  file.reset();
  --service_.channels;
  {
    const std::lock_guard lock{mutex_}; // before the last line, after which the client may use the number again
    c.is_finished = true;
    c.input.clear();
    c.changed.notify_all();
  }
  write(encode_reply(reply, number));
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
