#include "hanse/cli/http/event_stream.hpp"

#include "hanse/cli/http/body_to_json.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/text/json/body_text.hpp"

#include <algorithm>
#include <format>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

constexpr std::uint32_t fetch_wait_ms = 1000;    ///< longer: a closed stream keeps its subscription for longer
constexpr std::chrono::seconds join_timeout{20}; ///< for the topic's other nodes
constexpr std::chrono::seconds silence_max{15};  ///< proxies close a connection that is silent for long

constexpr std::size_t fetched_events_max = 256;

std::size_t open_streams = 0;

const std::string retry_line = "retry: 1000\n";

std::string end_text(const http_response& why) {
  return "event: end\ndata: " + why.body + "\n\n";
}

class topic_stream {
public:
  explicit topic_stream(node_link& node) : node_(node), is_admitted_(++open_streams <= http_streams_max) {}
  topic_stream(const topic_stream&) = delete;
  topic_stream& operator=(const topic_stream&) = delete;
  ~topic_stream() {
    if (subscription_ != 0) (void)node_.ask(topic_unsubscribe_request{subscription_}); // or it has ended already
    --open_streams;
  }

  expected<unit> open(const std::string& topic, const std::string& last_event_id, std::uint32_t history) {
    if (!is_admitted_)
      return error{errc::table_full, std::to_string(http_streams_max) + " streams are open; close one of them"};
    const bool resumes = !last_event_id.empty();
    const auto given = parse_topic_cursor(last_event_id);
    const error foreign{errc::bad_value, "Last-Event-ID is not the id of an event of this topic"};
    if (resumes && !given) return foreign;
    topic_subscribe_request request{.topic = topic, .cursor = last_event_id, .notices = true};
    if (!resumes) request.history = history;
    knows_start_ = resumes || history == 0;
    HANSE_TRY(const auto opened, node_.ask(request));
    subscription_ = opened.subscription;
    cursor_ = resumes ? *given : topic_cursor{opened.topic.value_or(identity{}), opened.began_ms};
    if (cursor_.topic != opened.topic) return foreign;
    for (const auto deadline = steady_now() + join_timeout; steady_now() < deadline;) {
      HANSE_TRY(const auto state, node_.ask(topic_joined_request{to_string(cursor_.topic), fetch_wait_ms}));
      if (state.joined) return ok();
    }
    return error{errc::timed_out, "the node has not joined the topic; see `hanse topic show`"};
  }

  /// Writes events until the client goes. An error ends the stream with the event `end`, and the client may resume.
  void run(const stream_writer& write, memory_share& memory) {
    auto text = retry_line + (knows_start_ ? event_text("ready", "{}") : "event: ready\ndata: {}\n\n");
    const auto write_counted = [&] {
      const memory_share::hold held{memory, text.capacity()};
      return write(std::exchange(text, {}));
    };
    for (auto written_at = steady_now(); write_counted();) {
      auto next = fetch();
      if (next && next->size() > http_small_bytes && memory.is_full())
        next = error{errc::queue_full, "large events for slow clients fill the memory; resume the stream"};
      if (!next) {
        write(end_text(refusal(503, next.error())));
        return;
      }
      text = next->empty() && steady_now() > written_at + silence_max ? ":\n\n" : *std::move(next);
      if (!text.empty()) written_at = steady_now();
    }
  }

private:
  std::string event_text(const std::string& type, const std::string& data) const {
    return (type.empty() ? "" : "event: " + type + '\n') + "id: " + to_string(cursor_) + "\ndata: " + data + "\n\n";
  }

  expected<std::string> fetch() {
    const topic_events_request request{
        .subscription = subscription_, .count = fetch_count_, .wait_ms = fetch_wait_ms, .msgpack = true};
    HANSE_TRY(const auto fetched, node_.ask(request));
    std::string text;
    for (const auto& item : fetched.events) {
      HANSE_TRY(const auto more, item.start ? take_start(*item.start) : item.gap ? take_gap(item) : take_event(item));
      text += more;
    }
    if (text.empty()) return text;
    // A client may stall at any time, so the node keeps all events beyond a small message.
    const auto fitting = fetched.events.size() * http_small_bytes / text.size();
    fetch_count_ = static_cast<std::uint32_t>(std::clamp<std::size_t>(fitting, 1, fetched_events_max));
    return text;
  }

  expected<std::string> take_start(const std::string& cursor) {
    HANSE_TRY(cursor_, parse_topic_cursor(cursor));
    return "id: " + cursor + "\n\n";
  }

  expected<std::string> take_gap(const subscription_item& item) {
    HANSE_TRY(const auto publisher, identity::parse(item.gap->publisher));
    if (item.kept == true) cursor_.pass({publisher, item.gap->epoch}, item.gap->last);
    return event_text("gap", message_of(*item.gap).dump());
  }

  expected<std::string> take_event(const subscription_item& item) {
    HANSE_TRY(const auto publisher, identity::parse(item.publisher.value_or("")));
    if (item.causal == true) cursor_.pass({publisher, item.epoch.value_or(0)}, item.seq.value_or(0));
    const auto body = item.msgpack ? byte_view{*item.msgpack} : byte_view{};
    auto values = json_of_values(arguments_of(body));
    if (!values) values = json{{"$bytes", to_hex(body)}}.dump();
    const auto head = std::format(R"({{"published_ms":{},"publisher":"{}","seq":{},"values":)",
                                  item.published_ms.value_or(0), to_string(publisher), item.seq.value_or(0));
    return event_text("", head + *values + '}');
  }

  node_link& node_;
  const bool is_admitted_;
  bool knows_start_ = true; ///< otherwise, the node says later where the history begins
  std::uint64_t subscription_ = 0;
  std::uint32_t fetch_count_ = 1;
  topic_cursor cursor_;
};

} // namespace

http_response stream_topic(node_link& node, memory_share& memory, const std::string& topic,
                           const http_request& request) {
  const auto serve = [&](const stream_writer& write) -> std::optional<http_response> {
    const auto history = request.number("history", topic_history_max);
    if (!history) return refusal(400, history.error());
    topic_stream stream{node};
    const auto last_id = request.headers.find("Last-Event-ID");
    const auto opened = stream.open(topic, last_id.value_or(""), static_cast<std::uint32_t>(history->value_or(0)));
    if (opened) {
      stream.run(write, memory);
      return std::nullopt;
    }
    // An EventSource gives up for good after any status but 200, and tries again after the end of a stream.
    auto refused = response_to({opened.error()});
    const bool may_pass = refused.status == 429 || refused.status >= 500;
    const bool is_event_source = last_id || request.headers.find("Accept").value_or("").contains("text/event-stream");
    if (!may_pass || !is_event_source) return refused;
    write(retry_line + end_text(refused));
    return std::nullopt;
  };
  return {.content_type = "text/event-stream",
          .headers = {{{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}}},
          .stream = serve};
}

} // namespace hanse::app::ingress
