#include "hanse/control/control_connection.hpp"

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::chrono::seconds idle_max{60};   // an idle client without channels is disconnected
constexpr std::chrono::seconds reserve_max{2}; // how long a silent client may hold a place of the reserve
constexpr std::size_t channel_input_max = 4;   // messages that wait for their request; then the connection waits
constexpr std::size_t request_copies = 3;      // a command reads its request into a struct, and then makes a message

/// Returns the channel of a message, or 0 if it has none.
std::uint64_t channel_of(const json& message) {
  const auto found = message.find("channel");
  return found != message.end() && found->is_number_unsigned() ? found->get<std::uint64_t>() : 0;
}

std::string_view command_in(const json& message) {
  const auto found = message.find("command");
  return found != message.end() && found->is_string() ? found->get_ref<const std::string&>() : std::string_view{};
}

bool asks_for_frames(const json& message) {
  return message.size() == 1 && command_in(message) == frames_command;
}

} // namespace

error too_many_clients(const control_service& service) {
  return {errc::table_full,
          "the node has " + std::to_string(service.clients_max) + " clients at this socket; end some of them"};
}

control_connection::control_connection(unique_fd socket, control_service& service)
    : service_(service),
      messages_(std::move(socket), message_reader{request_depth_max, service.backend.memory.get()}, &service.stop),
      outbox_(messages_.socket(), service.stop, service.backend.memory->in_transit) {}

expected<unit> control_connection::serve(bool is_in_reserve) {
  bool has_delivered = false;
  HANSE_CHECK(service_.loop->start([this, &has_delivered, wake = service_.loop->waker()] {
    if (const auto sent = outbox_.deliver(); sent.code() == errc::queue_full) lack_of_memory_ = sent.error();
    has_delivered = true;
    wake();
  }));
  is_in_reserve ? answer_one() : answer_all();

  std::unique_lock lock{mutex_};
  for (auto& [number, c] : channels_) {
    c.cancelled = {errc::link_closed, service_.stop.is_set() ? "the node is stopping" : "the client has disconnected"};
    c.changed.notify_all();
  }
  request_ended_.wait(lock, [this] { return running_ == 0; });
  lock.unlock();
  outbox_.close();
  while (!has_delivered) service_.loop->pause();
  if (lack_of_memory_ != errc::none) return lack_of_memory_;
  return ok();
}

void control_connection::answer_all() {
  memory_share::hold taken; // see channel::taken
  const auto input = [this, &taken](steady_time deadline) -> expected<json> {
    taken = {};
    HANSE_TRY(auto next, messages_.read(deadline));
    taken = std::move(next.memory);
    return std::move(next.message);
  };
  bool has_channels = false;
  while (auto next = read(has_channels || may_idle_ ? steady_time::max() : steady_now() + idle_max)) {
    const auto number = channel_of(next->message);
    has_channels = has_channels || number != 0;
    if (!has_channels && asks_for_frames(next->message)) {
      switch_to_frames();
    } else if (number == 0) {
      if (!answer_in_order(*std::move(next), input)) return;
      taken = {};
    } else if (!next->message.contains("command")) {
      pass_to_channel(number, *std::move(next));
    } else if (const auto opened = open_channel(number, *std::move(next)); !opened) {
      if (!reply(opened.error(), number)) return;
    }
  }
}

void control_connection::answer_one() {
  auto next = read(steady_now() + reserve_max);
  if (next && asks_for_frames(next->message)) {
    switch_to_frames();
    next = read(steady_now() + reserve_max);
  }
  if (!next) return;
  if (channel_of(next->message) == 0 && (!answer_in_order(*std::move(next), {}) || !read(steady_now() + reserve_max)))
    return;
  reply(too_many_clients(service_));
}

expected<received_message> control_connection::read(steady_time deadline) {
  auto next = messages_.read(deadline);
  if (next.code() == errc::queue_full) lack_of_memory_ = next.error();
  if (next.code() == errc::too_long || next.code() == errc::queue_full) reply(next.error());
  return next;
}

/// Returns false if the client gets no more messages.
bool control_connection::reply(control_result result, std::uint64_t number) {
  auto encoded = outbox_.encode(reply_message(std::move(result), number));
  if (const auto admitted = service_.backend.memory->admit_reply(encoded.size()); !admitted)
    encoded = outbox_.encode(reply_message(admitted.error(), number));
  return outbox_.add(std::move(encoded));
}

void control_connection::switch_to_frames() {
  reply(json{{"frame_bytes_max", std::min(control_frame_max, service_.backend.memory->frame_size_max())}});
  outbox_.use_frames();
  messages_.use_frames();
}

/// Gives the client the patience that the command asks for. Returns whether the request needs a thread.
bool control_connection::prepare_for(const json& request) {
  const auto found = service_.backend.commands.find(command_in(request));
  if (found == service_.backend.commands.end()) return false; // it is only refused
  if (found->second.client_may_pause) {
    may_idle_ = true;
    outbox_.allow_pauses();
  }
  return found->second.needs_thread;
}

control_result control_connection::answer(received_message request, std::function<bool(json)> progress,
                                          request_input input) {
  if (request.flaw != errc::none) return request.flaw;
  if (const auto cost = request.memory.size(); cost != 0) {
    HANSE_TRY(request.memory, service_.backend.memory->take(request_copies * cost));
  }
  return service_.backend.answer(json_document::of(std::move(request.message)), request.file.get(), std::move(progress),
                                 service_.for_programs, std::move(input), alive_);
}

bool control_connection::answer_in_order(received_message request, request_input input) {
  const auto progress = [this](json note) { return outbox_.add(outbox_.encode(progress_message(std::move(note)))); };
  bool is_connected = true;
  const auto run = [&] {
    auto result = answer(std::move(request), progress, input); // the request ends here, before its reply waits
    is_connected = reply(std::move(result));
  };
  if (!prepare_for(request.message))
    run();
  else if (const auto ran = run_blocking(run); !ran)
    return reply(ran.error());
  return is_connected;
}

expected<unit> control_connection::open_channel(std::uint64_t number, received_message request) {
  if (!outbox_.await_capacity()) return errc::link_closed; // or the replies to a client that never reads would pile up
  const std::lock_guard lock{mutex_};
  if (channels_.contains(number)) return error{errc::already_exists, "the channel is in use; choose another number"};
  if (channels_.size() >= control_channels_max)
    return error{errc::table_full, "a connection has at most " + std::to_string(control_channels_max) +
                                       " engines, subscriptions and requests at once; end some of them"};
  if (service_.channels >= 4 * service_.clients_max)
    return error{errc::table_full, "the node's clients have " + std::to_string(4 * service_.clients_max) +
                                       " engines, subscriptions and requests; end some of them"};
  const bool needs_thread = prepare_for(request.message);
  auto run = [this, number, &c = channels_[number], shared = std::make_shared<received_message>(std::move(request))] {
    run_channel(number, c, std::move(*shared));
    const std::lock_guard ending{mutex_};
    --running_;
    request_ended_.notify_all();
  };
  if (auto started = needs_thread ? service_.loop->threads.start(std::move(run)) : service_.loop->start(std::move(run));
      !started) {
    channels_.erase(number);
    return started;
  }
  ++service_.channels;
  ++running_;
  return ok();
}

void control_connection::run_channel(std::uint64_t number, channel& c, received_message request) {
  const auto progress = [&](json note) {
    if (!outbox_.add(outbox_.encode(progress_message(std::move(note), number)))) return false;
    const std::lock_guard lock{mutex_};
    return c.cancelled == errc::none;
  };
  const auto input = [&](steady_time deadline) { return take_input(c, deadline); };
  auto result = answer(std::move(request), progress, input);
  {
    const std::lock_guard lock{mutex_}; // before the last message, after which the client may use the number again
    channels_.erase(number);
    --service_.channels;
    input_taken_.notify_all();
  }
  reply(std::move(result), number);
}

/// Messages for a request that has ended are dropped. The client gets that request's last message.
void control_connection::pass_to_channel(std::uint64_t number, received_message received) {
  const bool cancels = received.message.contains("cancel");
  std::unique_lock lock{mutex_};
  auto found = channels_.end();
  input_taken_.wait(lock, [&] {
    found = channels_.find(number);
    return cancels || found == channels_.end() || found->second.input.size() < channel_input_max;
  });
  if (found == channels_.end()) return;
  auto& c = found->second;
  received.message.erase("channel");
  received.file = {};
  if (cancels)
    c.cancelled = {errc::cancelled, "the client has cancelled the request"};
  else
    c.input.push_back(std::move(received));
  c.changed.notify_all();
}

expected<json> control_connection::take_input(channel& c, steady_time deadline) {
  std::unique_lock lock{mutex_};
  c.taken = {};
  const auto has_news = [&] { return !c.input.empty() || c.cancelled != errc::none; };
  if (!c.changed.wait(lock, has_news, deadline)) return errc::timed_out;
  if (c.input.empty()) return c.cancelled;
  auto message = std::move(c.input.front().message);
  c.taken = std::move(c.input.front().memory);
  c.input.pop_front();
  input_taken_.notify_all();
  return message;
}

} // namespace hanse::app
