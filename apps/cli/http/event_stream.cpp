#include "hanse/cli/http/event_stream.hpp"

#include "hanse/control/requests/topics.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/text/json/body_text.hpp"

#include <atomic>

namespace hanse::app::ingress {
namespace {

using nlohmann::json;

constexpr std::uint32_t fetch_wait_ms = 1000;    ///< longer: a closed stream keeps its subscription for longer
constexpr std::chrono::seconds join_timeout{20}; ///< for the topic's other nodes
constexpr std::chrono::seconds silence_max{15};  ///< proxies close a connection that is silent for long

std::atomic<std::size_t> open_streams = 0;

class topic_stream {
public:
  explicit topic_stream(node_link& node) : node_(node), is_admitted_(++open_streams <= http_streams_max) {}
  topic_stream(const topic_stream&) = delete;
  topic_stream& operator=(const topic_stream&) = delete;
  ~topic_stream() {
    if (subscription_ != 0) (void)node_.ask(topic_unsubscribe_request{subscription_}); // or it has ended already
    --open_streams;
  }

  expected<unit> open(const std::string& topic, const std::string& last_event_id) {
    if (!is_admitted_)
      return error{errc::table_full, std::to_string(http_streams_max) + " streams are open; close one of them"};
    const bool resumes = !last_event_id.empty();
    const auto given = parse_topic_cursor(last_event_id);
    const error foreign{errc::bad_value, "Last-Event-ID is not the id of an event of this topic"};
    if (resumes && !given) return foreign;
    HANSE_TRY(const auto opened,
              node_.ask(topic_subscribe_request{.topic = topic, .cursor = last_event_id, .notices = true}));
    subscription_ = opened.subscription;
    cursor_ = resumes ? *given : topic_cursor{opened.topic.value_or(identity{}), opened.began_ms};
    if (cursor_.topic != opened.topic) return foreign;
    for (const auto deadline = steady_now() + join_timeout; steady_now() < deadline;) {
      HANSE_TRY(const auto state, node_.ask(topic_joined_request{to_string(cursor_.topic), fetch_wait_ms}));
      if (state.joined) return ok();
    }
    return error{errc::timed_out, "the node has not joined the topic; see `hanse topic show`"};
  }

  void run(const stream_writer& write) {
    auto text = "retry: 1000\n" + event_text("ready", json::object());
    for (auto written_at = steady_now(); write(text);) {
      if (!text.empty()) written_at = steady_now();
      auto next = fetch();
      if (!next) { // the client resumes at its last id
        write("event: end\ndata: " + refusal(503, next.error()).body + "\n\n");
        return;
      }
      text = next->empty() && steady_now() > written_at + silence_max ? ":\n\n" : *std::move(next);
    }
  }

private:
  std::string event_text(const std::string& type, const json& data) const {
    return (type.empty() ? "" : "event: " + type + '\n') + "id: " + to_string(cursor_) + "\ndata: " + data.dump() +
           "\n\n";
  }

  expected<std::string> fetch() {
    const topic_events_request request{.subscription = subscription_, .wait_ms = fetch_wait_ms, .msgpack = true};
    HANSE_TRY(const auto fetched, node_.ask(request));
    std::string text;
    for (const auto& item : fetched.events) {
      HANSE_TRY(const auto more, item.start ? take_start(*item.start) : item.gap ? take_gap(item) : take_event(item));
      text += more;
    }
    return text;
  }

  expected<std::string> take_start(const std::string& cursor) {
    HANSE_TRY(cursor_, parse_topic_cursor(cursor));
    return "id: " + cursor + "\n\n";
  }

  expected<std::string> take_gap(const subscription_item& item) {
    HANSE_TRY(const auto publisher, identity::parse(item.gap->publisher));
    if (item.kept == true) cursor_.pass({publisher, item.gap->epoch}, item.gap->last);
    return event_text("gap", message_of(*item.gap));
  }

  expected<std::string> take_event(const subscription_item& item) {
    HANSE_TRY(const auto publisher, identity::parse(item.publisher.value_or("")));
    if (item.causal == true) cursor_.pass({publisher, item.epoch.value_or(0)}, item.seq.value_or(0));
    const auto body = item.msgpack ? byte_view{*item.msgpack} : byte_view{};
    auto values = body_to_json(arguments_of(body));
    return event_text("", {{"publisher", to_string(publisher)},
                           {"seq", item.seq.value_or(0)},
                           {"published_ms", item.published_ms.value_or(0)},
                           {"values", values ? *std::move(values) : json{{"$bytes", to_hex(body)}}}});
  }

  node_link& node_;
  const bool is_admitted_;
  std::uint64_t subscription_ = 0;
  topic_cursor cursor_;
};

} // namespace

http_response stream_topic(node_link& node, const std::string& topic, const std::string& last_event_id) {
  const auto stream = std::make_shared<topic_stream>(node);
  if (const auto opened = stream->open(topic, last_event_id); !opened) return response_to({opened.error()});
  return {.headers = {{"Cache-Control", "no-store"}, {"X-Accel-Buffering", "no"}},
          .stream = [stream](const stream_writer& write) { stream->run(write); }};
}

} // namespace hanse::app::ingress
