// hanse pub
#include "hanse/cli/content/event_commands.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/domains/history/event_content.hpp"
#include "hanse/text/text_file.hpp"

#include <future>
#include <thread>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::size_t pub_batch_bytes_max = 256 << 10; ///< more: a batch does not fit into the message of --node
constexpr std::chrono::minutes pub_timeout{1};
constexpr std::chrono::seconds pub_capacity_wait{10}; ///< how long a batch waits while the node's queue is full
constexpr std::chrono::milliseconds pub_capacity_retry{20};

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

/// Lines of standard input that go to the node in one request.
struct line_batch {
  std::vector<bytes> bodies;
  std::vector<std::size_t> numbers; ///< of their lines
  std::size_t size_bytes = 0;
};

/// Publishes lines in batches, and reads the next batch while the node works on one. Its functions report a failure,
/// and return false then.
class line_publisher {
public:
  line_publisher(command_context& c, const publish_options& o) : c_(c), o_(o) {}

  /// Adds a line to the batch. Sends the batch first if it is full.
  bool add(const std::string& line, std::size_t number) {
    auto body = event_from_text(o_, line);
    if (!body) {
      if (!flush()) return false;
      refuse_event_text(c_, body.error());
      return stop_at(number);
    }
    const bool fits =
        next_.bodies.size() < events_at_once_max && next_.size_bytes + body->size() <= pub_batch_bytes_max;
    if (!fits && !begin_sending()) return false;
    next_.size_bytes += body->size();
    next_.bodies.push_back(*std::move(body));
    next_.numbers.push_back(number);
    return true;
  }

  /// Returns when all lines are published.
  bool flush() { return begin_sending() && finish_sending(); }

private:
  bool begin_sending() {
    if (!finish_sending()) return false;
    if (next_.bodies.empty()) return true;
    // `ask` waits for a node that is starting.
    if (!std::exchange(has_node_, true) && !c_.ask("publish", status_request{})) return stop_at(next_.numbers.front());
    sent_ = std::exchange(next_, {});
    sending_ = std::async(std::launch::async | std::launch::deferred, [this] { return send_batch(); });
    return true;
  }

  bool finish_sending() {
    if (!sending_.valid()) return !has_failed_;
    const auto sent = sending_.get();
    if (sent) return true;
    const auto& why = sent.error();
    const auto first = sent_.numbers.front(), last = sent_.numbers.back();
    c_.fail_to_ask("publish", why);
    stop_at(first);
    if (why == errc::in_doubt || why == errc::timed_out || why == errc::link_closed || why == errc::cancelled ||
        why == errc::truncated)
      c_.err << "       Lines " << first << " to " << last << " may be published, too.\n";
    return false;
  }

  expected<unit> send_batch() {
    for (auto give_up = steady_now() + pub_capacity_wait; !sent_.bodies.empty();) {
      const auto before = sent_.bodies.size();
      const auto sent = send_request();
      if (sent_.bodies.size() < before) give_up = steady_now() + pub_capacity_wait;
      if (sent) continue;
      if (sent.code() != errc::queue_full || steady_now() >= give_up) return sent.error();
      std::this_thread::sleep_for(pub_capacity_retry);
    }
    return ok();
  }

  /// Removes the events that the node has published from the batch.
  expected<unit> send_request() {
    topic_publish_request request{.topic = o_.topic, .from = o_.from};
    auto& bodies = sent_.bodies;
    if (bodies.size() > 1)
      request.batch = bodies;
    else
      request.msgpack = bodies.front();
    std::size_t published = 0;
    const auto answer = ask_node(c_.socket(), request, pub_timeout, nullptr, -1, [&published](const json& line) {
      if (const auto progress = read_reply<topic_publish_request::progress>(line)) published = progress->published;
    });
    if (!answer && published == 0) return answer.error();
    const auto count = static_cast<std::ptrdiff_t>(answer ? bodies.size() : std::min(published, bodies.size()));
    bodies.erase(bodies.begin(), bodies.begin() + count);
    sent_.numbers.erase(sent_.numbers.begin(), sent_.numbers.begin() + count);
    return ok(); // the next request begins with the refused event, and gets the reason
  }

  bool stop_at(std::size_t number) {
    c_.err << "       Stopped at line " << number << " of standard input; the lines before it are published.\n";
    has_failed_ = true;
    return false;
  }

  command_context& c_;
  const publish_options& o_;
  bool has_node_ = false, has_failed_ = false;
  line_batch next_;
  line_batch sent_; ///< belongs to `sending_` while that is valid
  std::future<expected<unit>> sending_;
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
  c.ask("publish", topic_publish_request{.topic = o.topic, .from = o.from, .msgpack = *body}, pub_timeout);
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
