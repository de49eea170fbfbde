#include "hanse/node/life/span_exporter.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/control/spans.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/node/commands/trace_steps.hpp"
#include "hanse/node/http/http_client.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_table.hpp"

#include <charconv>
#include <condition_variable>
#include <deque>
#include <format>
#include <ranges>
#include <sstream>

namespace hanse::app {
namespace {

constexpr std::chrono::milliseconds export_every{250}; ///< longer: a busy node forgets steps before they are read
constexpr std::chrono::seconds collector_timeout{10};  ///< as in the exporters of OpenTelemetry
constexpr std::chrono::seconds last_timeout{2};        ///< longer: a collector that hangs delays the node's stop
constexpr std::chrono::milliseconds first_backoff{1000}, backoff_max{30'000};
constexpr std::chrono::seconds retry_after_max{86'400}; ///< a later date could overflow the clock
constexpr std::size_t quoted_size_max = 300;            ///< of what a collector says
constexpr std::uint64_t span_quiet_us = 500'000;        ///< after its last step, a span waits so long for further ones
constexpr std::uint64_t span_open_us_max = 3'600'000'000; ///< then a request is exported without its answer
constexpr std::size_t open_spans_max = 16'384;
constexpr std::size_t batch_spans_max = 512;
constexpr std::size_t span_bytes_max = 32 << 20; ///< while the collector is away; beyond that, the oldest spans go

std::size_t start_of_path(const std::string& url) {
  return std::min(url.size(), url.find('/', url.find("//") + 2));
}

/// The variable is like "api-key=SECRET,tenant=shop", as in all exporters of OpenTelemetry.
http_request post_to(const std::string& collector) {
  http_request request{"POST", collector.substr(start_of_path(collector)), {{{"Content-Type", "application/json"}}}};
  if (request.target.ends_with('/')) request.target.pop_back();
  if (!request.target.ends_with("/v1/traces")) request.target += "/v1/traces";
  const auto* const variable = std::getenv("OTEL_EXPORTER_OTLP_HEADERS");
  for (const auto entry : std::string_view{variable ? variable : ""} | std::views::split(',')) {
    std::string name{std::from_range, entry | std::views::take_while([](char c) { return c != '='; })};
    const auto value = std::string_view{entry}.substr(std::min(name.size() + 1, entry.size()));
    std::erase(name, ' ');
    if (!name.empty()) request.headers.add(std::move(name), percent_decoded(value).value_or(std::string{value}));
  }
  return request;
}

/// Returns the collector's words if it has rejected some spans of a request that it has accepted.
std::string partial_failure_in(const http_response& answer) {
  const auto body = parse_json(answer.body);
  const nlohmann::json::json_pointer count{"/partialSuccess/rejectedSpans"};
  if (!body || !body->contains(count) || body->at(count) == 0 || body->at(count) == "0") return {};
  return to_line(body->at("partialSuccess"));
}

/// Returns the time that a header Retry-After asks for, as a number of seconds or as a date.
std::chrono::seconds wait_in(const std::string& retry_after) {
  std::uint32_t wanted_s = 0;
  std::from_chars(retry_after.data(), retry_after.data() + retry_after.size(), wanted_s);
  std::istringstream text{retry_after};
  std::chrono::sys_seconds date;
  const bool is_date = !(text >> std::chrono::parse("%a, %d %b %Y %T GMT", date)).fail();
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  return std::clamp(is_date ? date - now : std::chrono::seconds{wanted_s}, {}, retry_after_max);
}

class span_exporter {
public:
  span_exporter(const node_parts& node, const std::string& collector)
      : node_(node), services_(node.node->services()), collector_(collector),
        client_(collector.substr(0, start_of_path(collector))), request_(post_to(collector)) {}

  void run(const std::stop_token& stop) {
    stop_event stopping;
    const std::stop_callback interrupt{stop, [&stopping] { stopping.set(); }};
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any sleep;
    for (bool is_last = false; !is_last;) {
      is_last = sleep.wait_for(lock, stop, export_every, [&stop] { return stop.stop_requested(); });
      read_steps();
      queue_spans(is_last);
      if (is_last)
        send(last_timeout, nullptr);
      else if (steady_now() >= next_attempt_)
        send(collector_timeout, &stopping);
    }
    if (!unsent_.empty()) warn_of_loss("the node has stopped before the collector took them");
  }

private:
  void read_steps() {
    const auto expected_number = next_step_;
    auto events = services_.steps_since(next_step_);
    if (next_step_ - expected_number > events.size()) warn_of_loss("they came faster than they could be sent");
    // The events of engines are no work. They have no protocol, and neither has the end of a call without an answer.
    std::erase_if(events, [](const trace_event& e) { return e.protocol.name.empty() && e.event != "fault"; });
    if (events.empty()) return;
    auto steps = describe_steps(node_, events);
    if (!steps) return warn_of_loss(to_string(steps.error()));
    for (auto&& [event, step] : std::views::zip(events, *steps)) spans_.add(to_string(event.trace), std::move(step));
  }

  void queue_spans(bool is_last) {
    auto excess = spans_.size() - std::min(spans_.size(), open_spans_max);
    const auto due = spans_.take([&, now = services_.now_us()](const span& s) {
      const auto wait_us = s.awaits_answer() ? span_open_us_max : span_quiet_us;
      return is_last || std::exchange(excess, excess - (excess > 0)) > 0 || s.steps.back().time_us + wait_us <= now;
    });
    for (const auto batch : due | std::views::chunk(batch_spans_max))
      unsent_bytes_ += unsent_.emplace_back(to_line(otlp_of({batch.begin(), batch.end()}))).size();
    while (unsent_bytes_ > span_bytes_max) {
      drop_oldest();
      warn_of_loss("the collector has not taken them for too long");
    }
  }

  void send(std::chrono::seconds timeout, const stop_event* stop) {
    for (; !unsent_.empty(); drop_oldest()) {
      request_.body = unsent_.front();
      const auto answer = client_.send(request_, timeout, stop);
      if (!answer) return back_off("the request fails: " + answer.error().detail, "");
      const auto why = std::format("it answers with the status {}", answer->status);
      constexpr std::array may_be_repeated{408, 429, 502, 503, 504}; // OTLP allows no others
      if (std::ranges::contains(may_be_repeated, answer->status))
        return back_off(why, answer->headers.find("Retry-After").value_or(""));
      backoff_ = {};
      if (answer->status / 100 != 2)
        warn_of_loss(why + ": " + printable(answer->body.substr(0, quoted_size_max)) + "; check traces.collector");
      else if (const auto rejected = partial_failure_in(*answer); !rejected.empty())
        warn_of_loss("it has rejected some: " + rejected.substr(0, quoted_size_max));
    }
  }

  /// Chance keeps the nodes of a collector from returning at once.
  void back_off(const std::string& why, const std::string& retry_after) {
    if (backoff_.count() == 0)
      services_.log(log_level::warning, "collector_away", {{"collector", collector_}, {"reason", why}});
    backoff_ = std::clamp(2 * backoff_, first_backoff, backoff_max);
    const auto drawn = backoff_ * static_cast<int>(50 + system_random{}.next_u64() % 50) / 100;
    next_attempt_ = steady_now() + std::max<std::chrono::milliseconds>(drawn, wait_in(retry_after));
  }

  void drop_oldest() {
    unsent_bytes_ -= unsent_.front().size();
    unsent_.pop_front();
  }

  void warn_of_loss(const std::string& reason) const {
    services_.log(log_level::warning, "spans_dropped", {{"collector", collector_}, {"reason", reason}});
  }

  const node_parts& node_;
  node_services& services_;
  const std::string collector_;
  http_client client_;
  http_request request_;
  std::uint64_t next_step_ = 0;
  span_table spans_;
  std::deque<std::string> unsent_;
  std::size_t unsent_bytes_ = 0;
  std::chrono::milliseconds backoff_{}; ///< 0 while the collector answers
  steady_time next_attempt_;
};

} // namespace

std::jthread export_spans(const node_parts& node, const std::string& collector) {
  return std::jthread{[&node, collector](const std::stop_token& stop) {
    try {
      span_exporter{node, collector}.run(stop);
    } catch (const std::exception& e) { // such as for a header that is too long
      node.node->services().note_trouble("spans_not_sent", "",
                                         {errc::bad_config, std::string{e.what()} + "; check traces.collector"});
    }
  }};
}

} // namespace hanse::app
