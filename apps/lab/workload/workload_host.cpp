// See internal/workload_host.hpp. workload_engine.cpp has the engine.
#include "hanse/lab/workload/internal/workload_host.hpp"

#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {

void workload_host::check_size(std::string_view table, std::uint64_t size, std::uint64_t most) {
  if (size > most)
    testify({.what = testimony::kind::exceeded, .number = size, .value = most, .text = std::string{table}});
}

void workload_host::check_sizes(const router& machine) {
  const auto& limits = machine.limits();
  const auto s = machine.streams();
  const auto& adverts = machine.known().adverts();
  check_size("outgoing streams", s.streams_out, limits.answer_streams.size());
  check_size("queued bytes", s.queued_bytes, 2 * std::max(limits.sent_stream_bytes.size(), envelope_size_max));
  check_size("incoming streams", s.streams_in, limits.streams.size());
  check_size("messages held back", s.pending, limits.held_stream_bytes.size() / 1024);
  check_size("bytes held back", s.pending_bytes, limits.held_stream_bytes.size());
  check_size("messages in hand", s.open, limits.open_stream_messages.size());
  check_size("nodes known", adverts.node_count(), limits.known_nodes.size());
  check_size("engines known", adverts.engine_count(), limits.known_engines.size());
  check_size("replay pairs", machine.replays().size(), limits.replay_pairs.size());
  check_size("replay ids", machine.replays().remembered_ids(),
             limits.replay_ids.size() + replay_window_small * machine.replays().size());
}

void workload_host::report_forks(const domain_effects::value_type& effect) {
  if (const auto* event = std::get_if<domain_event>(&effect); event && event->name == "forked")
    testify({testimony::kind::accused, owner(event->node)});
}

void workload_host::report_forks(const topics_effects::value_type& effect) {
  if (const auto* fork = std::get_if<topic_forked>(&effect))
    testify({testimony::kind::accused, owner(fork->publisher)});
}

void workload_host::report_advert(const identity& subject, std::uint64_t version) {
  if (const auto of = owner(subject); of != any_node)
    testify({testimony::kind::learned, of, version, 0, subject == engine_id_of(of)});
}

} // namespace hanse::sim
