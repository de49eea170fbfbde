// hanse pub
#include "hanse/common/base/text_file.hpp"
#include "hanse/common/control/control_client.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/program/commands/content/event_commands.hpp"
#include "hanse/program/commands/request_command.hpp"

#include <thread>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t pub_batch_bytes_max = 256 << 10; ///< more: a batch does not fit into the message of --node
constexpr std::chrono::minutes pub_timeout{1};
constexpr std::chrono::seconds pub_room_wait{10}; ///< how long a batch waits while the node's queue is full
constexpr std::chrono::milliseconds pub_room_retry{20};

struct publish_options {
  std::string topic, body, handler, from;
  bool lines = false;
};

expected<bytes> event_from_text(const publish_options& o, const std::string& text) {
  auto body = body_from_text(text, o.handler);
  if (!body) return error{errc::bad_value, "an event is a JSON list, such as '[\"hello\"]': " + body.error().detail};
  if (body->size() > event_content_max) return check_body(*body, event_content_max).error();
  return body;
}

void refuse_event_text(command_context& c, const error& why) {
  if (why == errc::bad_value)
    c.usage_error(why.detail);
  else
    c.fail("publish", why);
}

json publish_request(const publish_options& o) {
  json request{{"command", "topic_publish"}, {"topic", o.topic}};
  if (!o.from.empty()) request["from"] = o.from;
  return request;
}

/// Publishes lines of standard input, many in one request. Its functions report a failure, and return false then.
class line_publisher {
public:
  line_publisher(command_context& c, const publish_options& o) : c_(c), o_(o) {}

  /// Adds a line to the batch. Sends the batch first if it is full.
  bool add(const std::string& line, std::size_t number) {
    const auto body = event_from_text(o_, line);
    const bool fits = body && bodies_.size() < events_at_once_max && size_bytes_ + body->size() <= pub_batch_bytes_max;
    if (!fits && !flush()) return false;
    if (!body) {
      refuse_event_text(c_, body.error());
      return stop_at(number);
    }
    size_bytes_ += body->size();
    bodies_.push_back(to_hex(*body));
    numbers_.push_back(number);
    return true;
  }

  /// Publishes the batch.
  bool flush() {
    if (has_failed_) return false;
    if (bodies_.empty()) return true;
    // `ask` waits for a node that is starting.
    if (!std::exchange(has_node_, true) && !c_.ask("publish", {{"command", "status"}}))
      return stop_at(numbers_.front());
    for (auto give_up = steady_now() + pub_room_wait; !bodies_.empty();) {
      const auto before = bodies_.size();
      const auto sent = send();
      if (bodies_.size() < before) give_up = steady_now() + pub_room_wait;
      if (sent) continue;
      if (sent.code() != errc::queue_full || steady_now() >= give_up) return fail(sent.error());
      std::this_thread::sleep_for(pub_room_retry);
    }
    size_bytes_ = 0;
    return true;
  }

private:
  /// Sends one request, and removes the events that the node has published from the batch.
  expected<unit> send() {
    auto request = publish_request(o_);
    const bool is_batch = takes_batches_ && bodies_.size() > 1;
    if (is_batch)
      request["batch"] = bodies_;
    else
      request["msgpack"] = bodies_.front();
    const auto answer = ask_node(c_.socket(), request, pub_timeout);
    if (!answer && is_batch && is_unknown_key(answer.error(), "batch")) {
      takes_batches_ = false;
      return ok();
    }
    if (!answer) return answer.error();
    const auto count =
        static_cast<std::ptrdiff_t>(std::min(answer->value("published", std::size_t{1}), bodies_.size()));
    bodies_.erase(bodies_.begin(), bodies_.begin() + count);
    numbers_.erase(numbers_.begin(), numbers_.begin() + count);
    if (bodies_.empty() || !answer->contains("refused")) return ok();
    const auto& why = answer->at("refused");
    return error{errc_of(why.value("code", "")), why.value("detail", "")};
  }

  bool fail(const error& why) {
    c_.fail_to_ask("publish", why);
    stop_at(numbers_.front());
    if (why == errc::in_doubt || why == errc::timed_out || why == errc::link_closed || why == errc::cancelled)
      c_.err << "       Lines " << numbers_.front() << " to " << (takes_batches_ ? numbers_.back() : numbers_.front())
             << " may be published, too.\n";
    return false;
  }

  bool stop_at(std::size_t number) {
    c_.err << "       Stopped at line " << number << " of standard input; the lines before it are published.\n";
    has_failed_ = true;
    return false;
  }

  command_context& c_;
  const publish_options& o_;
  std::vector<std::string> bodies_;  ///< in hexadecimal
  std::vector<std::size_t> numbers_; ///< of their lines
  std::size_t size_bytes_ = 0;
  bool has_node_ = false, has_failed_ = false;
  bool takes_batches_ = true; ///< false: the node is of version 0.5 or older
};

void publish_lines(command_context& c, const publish_options& o) {
  line_publisher publisher{c, o};
  const auto read = read_input_lines(
      control_line_max, [&](const std::string& line, std::size_t number) { return publisher.add(line, number); },
      [&] { return publisher.flush(); });
  if (publisher.flush() && !read) c.fail("publish", read.error());
}

void publish_events(command_context& c, const publish_options& o) {
  if (o.lines == !o.body.empty()) return c.usage_error("give --body or --stdin");
  if (o.lines) return publish_lines(c, o);
  const auto body = event_from_text(o, o.body);
  if (!body) return refuse_event_text(c, body.error());
  auto request = publish_request(o);
  request["msgpack"] = to_hex(*body);
  c.ask("publish", request, pub_timeout);
}

} // namespace

void add_pub_command(CLI::App& parent, command_context& context) {
  auto [pub, event] = add_command(parent, context, "pub", "Publish events to a topic", publish_events,
                                  "Example:\n  hanse pub news --body '[\"hello\"]'");
  pub.add_option("TOPIC", event.topic, "The topic's identity, or its name")->required();
  pub.add_option("--body", event.body, "A JSON list; bytes are {\"$bytes\": \"01ff\"}");
  pub.add_option("--handler", event.handler, "The handler of subscribers that it is for, if several fit");
  pub.add_flag("--stdin", event.lines, "Publish each line of the input as an event");
  pub.add_option("--from", event.from, "A local engine to publish as; by default the node itself");
}

} // namespace hanse::app
