// Turns the journal of a run into figures and series.
#include "hanse/lab/figures/comparison.hpp"

#include <algorithm>
#include <cmath>

// The traffic of a run is sampled. So if a node crashes, `messages` and `bytes` miss its traffic of at most half an
// interval. A real process with `"testing": false` counts its adverts in `bytes` rather than in `advert_bytes`.

namespace hanse::app {
namespace {

class run_meter {
public:
  run_meter(const run_history& history, std::uint32_t interval_ms)
      : history_(history), begin_us_(history.work_began_us.value_or(0)), interval_us_(std::int64_t{1000} * interval_ms),
        intervals_(static_cast<std::size_t>((history.ended_us - begin_us_) / interval_us_)) {}

  measured_run measure() {
    if (!history_.calls.empty()) add_calls();
    for (const auto& sample : history_.traffic) {
      spread("messages", sample.from_us, sample.to_us, static_cast<double>(sample.messages));
      spread("bytes", sample.from_us, sample.to_us, static_cast<double>(sample.bytes));
      spread("advert_bytes", sample.from_us, sample.to_us, static_cast<double>(sample.advert_bytes));
      run_.figures[own_messages_figure] += static_cast<double>(sample.own_messages);
    }
    for (auto& [name, value] : run_.figures)
      if (name == "messages" || name == "bytes" || name == "advert_bytes") value = std::round(value);
    for (std::size_t i = 0; const auto& event : history_.events)
      count("events:" + event.name, event.at_us, i++ < history_.events_before_work ? 0 : 1);
    for (auto fault : history_.faults) {
      ++run_.figures["faults:" + fault.kind];
      fault.from_us -= begin_us_;
      fault.to_us = fault.to_us.value_or(history_.ended_us) - begin_us_;
      run_.faults.push_back(std::move(fault));
    }
    return std::move(run_);
  }

private:
  /// Returns the interval of a time. The last one is left out, because it is incomplete and its rates would be wrong.
  std::optional<std::size_t> interval_at(std::int64_t us) const {
    const auto index = static_cast<std::size_t>((us - begin_us_) / interval_us_);
    return us >= begin_us_ && index < intervals_ ? std::optional{index} : std::nullopt;
  }

  /// Adds to a figure, and to the series of its rate.
  void count(const std::string& name, std::int64_t at_us, double amount) {
    run_.figures[name] += at_us >= begin_us_ ? amount : 0;
    auto& rates = run_.series[name + "_per_second"];
    rates.resize(intervals_);
    if (const auto index = interval_at(at_us)) rates[*index] += amount * 1e6 / static_cast<double>(interval_us_);
  }

  /// Counts an amount as if it had come evenly between two times. All of it belongs to the work.
  void spread(const std::string& name, std::int64_t from_us, std::int64_t to_us, double amount) {
    from_us = std::max(from_us, begin_us_);
    if (to_us <= from_us) return count(name, from_us, amount);
    for (auto at = from_us; at < to_us;) {
      const auto end = std::min(to_us, at + interval_us_ - (at - begin_us_) % interval_us_);
      count(name, at, amount * static_cast<double>(end - at) / static_cast<double>(to_us - from_us));
      at = end;
    }
  }

  /// Returns for how long at least one load has run.
  std::int64_t loaded_us() const {
    auto loads = history_.loads_us;
    std::ranges::sort(loads);
    std::int64_t sum = 0, counted_until_us = begin_us_;
    for (const auto& [from_us, until_us] : loads) {
      sum += std::max<std::int64_t>(0, until_us - std::max(from_us, counted_until_us));
      counted_until_us = std::max(counted_until_us, until_us);
    }
    return std::max<std::int64_t>(1, sum);
  }

  /// Counts each call at its end, but plots its latency at the time when it was due. So a stall shows where it began.
  void add_calls() {
    std::vector<double> all;
    std::vector<std::vector<double>> by_interval(intervals_);
    for (const auto& call : history_.calls) {
      count("calls", call.ended_us, call.is_answered ? 1 : 0);
      count("failures", call.ended_us, call.is_answered ? 0 : 1);
      if (!call.is_answered) continue;
      all.push_back(static_cast<double>(call.ended_us - call.due_us) / 1000);
      if (const auto index = interval_at(call.due_us)) by_interval[*index].push_back(all.back());
    }
    run_.figures["calls_per_second"] = static_cast<double>(all.size()) * 1e6 / static_cast<double>(loaded_us());
    for (const auto& [name, part] : {std::pair{"p50_ms", .5}, std::pair{"p99_ms", .99}}) {
      run_.figures[name] = percentile_of(all, part);
      for (const auto& latencies : by_interval) run_.series[name].push_back(percentile_of(latencies, part));
    }
  }

  const run_history& history_;
  const std::int64_t begin_us_, interval_us_;
  const std::size_t intervals_;
  measured_run run_;
};

} // namespace

double percentile_of(std::vector<double> values, double part) {
  if (values.empty()) return NAN;
  const auto rank = std::ceil(part * static_cast<double>(values.size()) - 1e-9); // 0.07 * 100 is slightly above 7
  const auto ranked = values.begin() + static_cast<std::ptrdiff_t>(std::max(rank, 1.0)) - 1;
  std::ranges::nth_element(values, ranked);
  return *ranked;
}

measured_run measure_run(const run_history& history, std::uint32_t interval_ms) {
  return run_meter{history, interval_ms}.measure();
}

} // namespace hanse::app
