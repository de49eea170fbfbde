#include "hanse/node/life/span_exporter.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/control/spans.hpp"
#include "hanse/node/commands/trace_steps.hpp"
#include "hanse/text/json/json_document.hpp"

#include <condition_variable>
#include <httplib.h>
#include <ranges>

namespace hanse::app {
namespace {

constexpr std::chrono::milliseconds export_every{250}; ///< longer: a busy node forgets steps before they are read
constexpr std::chrono::seconds collector_timeout{2};   ///< longer: a collector that hangs delays the node's stop
constexpr std::uint64_t span_quiet_us = 500'000;       ///< after its last step, a span waits so long for further ones
constexpr std::uint64_t span_open_us_max = 3'600'000'000; ///< then a request is exported without its answer
constexpr std::size_t open_spans_max = 16'384;
constexpr std::size_t batch_spans_max = 512;
constexpr std::size_t span_bytes_max = 32 << 20; ///< while the collector is away; beyond that, the oldest spans go

class span_exporter {
public:
  span_exporter(const node_parts& node, const std::string& collector)
      : node_(node), services_(node.node->services()), collector_(collector),
        client_(collector.substr(0, start_of_path(collector))) {
    client_.set_connection_timeout(collector_timeout);
    client_.set_read_timeout(collector_timeout);
    client_.set_write_timeout(collector_timeout);
    client_.set_keep_alive(true);
    client_.set_tcp_nodelay(true);
    path_ = collector.substr(start_of_path(collector));
    if (path_.size() <= 1) path_ = "/v1/traces";
  }

  void run(const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any sleep;
    for (bool is_last = false; !is_last;) {
      is_last = sleep.wait_for(lock, stop, export_every, [&stop] { return stop.stop_requested(); });
      read_steps();
      queue_spans(is_last);
      send();
    }
    if (!unsent_.empty()) warn_of_loss("the node has stopped before the collector took them");
  }

private:
  static std::size_t start_of_path(const std::string& url) {
    return std::min(url.size(), url.find('/', url.find("//") + 2));
  }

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

  void send() {
    for (; !unsent_.empty(); drop_oldest()) {
      const auto answer = client_.Post(path_, unsent_.front(), "application/json");
      const auto status = answer ? answer->status : 0;
      const auto why = answer ? "it answers with the status " + std::to_string(status)
                              : "the request fails at: " + httplib::to_string(answer.error());
      // OTLP allows a repetition only after these.
      const bool is_away = !answer || status == 429 || status == 502 || status == 503 || status == 504;
      if (is_away && !std::exchange(is_away_, true))
        services_.log(log_level::warning, "collector_away", {{"collector", collector_}, {"reason", why}});
      if (is_away) return;
      is_away_ = false;
      if (status / 100 != 2) warn_of_loss(why + "; check traces.collector");
    }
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
  httplib::Client client_;
  std::string path_;
  std::uint64_t next_step_ = 0;
  span_table spans_;
  std::deque<std::string> unsent_;
  std::size_t unsent_bytes_ = 0;
  bool is_away_ = false;
};

} // namespace

std::jthread export_spans(const node_parts& node, const std::string& collector) {
  return std::jthread{[&node, collector](const std::stop_token& stop) {
    try {
      span_exporter{node, collector}.run(stop);
    } catch (const std::exception& e) { // the library throws if it was built without TLS
      node.node->services().note_trouble("spans_not_sent", "",
                                         {errc::bad_config, std::string{e.what()} + "; check traces.collector"});
    }
  }};
}

} // namespace hanse::app
