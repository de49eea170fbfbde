#include "hanse/lab/runner/traffic_meter.hpp"

#include "hanse/control/requests/health.hpp"

namespace hanse::app {

void traffic_meter::sample_until(const stop_event& ended) {
  const auto begin = steady_now();
  for (auto [round, is_last] = std::pair{0, false}; !is_last; ++round) {
    is_last = ended.wait_until(begin + round * interval_ / 2);
    sample();
  }
}

void traffic_meter::sample() {
  const std::lock_guard lock{mutex_};
  const auto now_us = nodes_.journal.now_us();
  if (const auto counted = nodes_.platform().sent())
    note_growth(simulated_, *counted);
  else
    for (const auto& node : nodes_.nodes()) sample_process(node);
  sampled_us_ = now_us;
}

void traffic_meter::sample_process(const node_summary& node) {
  if (!node.running || node.paused) return;
  step_scope scope{steady_now() + interval_, abort_};
  const auto answer = nodes_.ask(node.name, counters_request{}, scope);
  if (!answer || nodes_.summary_of(node.name).starts != node.starts) return;
  const totals start{{0, sampled_us_.value_or(0)}};
  auto& before = processes_.try_emplace({node.name, node.starts}, start).first->second;
  if (answer->wire_bytes.sent < before.traffic.bytes) before = start;

  for (const auto& [name, counts] : answer->protocols.value_or(std::map<std::string, protocol_counts>{})) {
    const protocol_sample now{before.traffic.to_us, nodes_.journal.now_us(), name, counts.messages, counts.size};
    auto growth = now;
    const auto last = std::exchange(before.protocols[name], now);
    growth.messages -= last.messages;
    growth.bytes -= last.bytes;
    if (growth.messages > 0) nodes_.journal.add(std::move(growth));
  }
  const auto messages = answer->messages.sent, advert_bytes = answer->advert_bytes.value_or(sent_count{}).sent;
  // The node reads its counters one after the other.
  const auto own = std::min(answer->own_messages.value_or(sent_count{}).sent, messages);
  note_growth(before.traffic, {0, 0, messages - own, answer->wire_bytes.sent, advert_bytes, own});
}

/// The first sample only reads the counters. In `before` and `now`, the bytes include those of adverts.
void traffic_meter::note_growth(traffic_sample& before, traffic_sample now) {
  now.to_us = nodes_.journal.now_us();
  if (!sampled_us_) {
    before = now;
    return;
  }
  const auto grow = [&](std::uint64_t traffic_sample::* counter, std::uint64_t most = UINT64_MAX) {
    const auto growth = std::min(most, now.*counter - std::min(now.*counter, before.*counter));
    before.*counter += growth;
    return growth;
  };
  const auto bytes = grow(&traffic_sample::bytes);
  // An advert is counted before its link writes it. What the link has not written yet is left to the next sample.
  const auto advert_bytes = grow(&traffic_sample::advert_bytes, bytes);
  nodes_.journal.add(traffic_sample{std::exchange(before.to_us, now.to_us), now.to_us, grow(&traffic_sample::messages),
                                    bytes - advert_bytes, advert_bytes, grow(&traffic_sample::own_messages)});
}

} // namespace hanse::app
