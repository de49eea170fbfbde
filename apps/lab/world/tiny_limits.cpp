#include "hanse/lab/world/tiny_limits.hpp"

#include <algorithm>

namespace hanse::test {
namespace {

using hanse::internal::capacity;

struct tiny_range {
  hanse::internal::limit capacity::* member;
  std::size_t least, most;
  std::size_t for_each_node = 0;
};

constexpr std::size_t kib = 1024, mib = 1024 * kib;

constexpr tiny_range tiny_ranges[] = {
    {&capacity::replay_pairs, 8, 16, 8},
    {&capacity::replay_ids, 8, 64},
    {&capacity::requests, 8, 32, 2},
    {&capacity::group_messages, 1, 4},
    {&capacity::watches, 4, 8, 2},
    {&capacity::unrouted_messages, 2, 8},
    {&capacity::early_messages, 4, 8, 1},
    {&capacity::known_nodes, 4, 8, 2},
    {&capacity::known_engines, 8, 16, 8},
    {&capacity::cached_routes, 1, 4},
    {&capacity::sought_identities, 4, 8},
    {&capacity::kept_adverts, 4, 8},
    {&capacity::streams, 4, 8, 4},
    {&capacity::stream_messages, 2, 8},
    {&capacity::sent_stream_bytes, 8 * kib, 64 * kib},
    {&capacity::held_stream_bytes, 4 * kib, 16 * kib},
    {&capacity::open_stream_messages, 8, 16},
    {&capacity::backlog_bytes, 8 * kib, 32 * kib},
    {&capacity::one_way_bytes, 4 * kib, 16 * kib},
    {&capacity::all_backlog_bytes, 16 * kib, 64 * kib},
    {&capacity::held_one_way_bytes, 2 * kib, 16 * kib},
    {&capacity::remote_handles, 8, 16, 8},
    {&capacity::held_references, 4, 16},
    {&capacity::piece_bytes, 24 * mib, 48 * mib},
    {&capacity::spooled_bundles, 4, 16},
    {&capacity::idempotency_keys, 16, 32},
    {&capacity::idempotency_keys_per_caller, 2, 4},
    {&capacity::durable_senders, 8, 32},
    {&capacity::postponed_messages, 8, 32},
    {&capacity::waiting_callers, 4, 16},
    {&capacity::unsent_bytes, 32 * kib, 64 * kib},
    {&capacity::unsent_reserve_bytes, 8 * kib, 32 * kib},
    {&capacity::lane_window_bytes, kib, 8 * kib},
    {&capacity::queued_event_bytes, 2 * kib, 8 * kib},
    {&capacity::uncommitted_bytes, 1, 4 * kib},
    {&capacity::unsent_messages, 16, 64},
    {&capacity::unsent_bytes_in_memory, 1, 4 * kib},
    {&capacity::sent_piece_bytes, mib, 2 * mib},
    {&capacity::kept_events, 2, 16},
    {&capacity::kept_event_bytes, kib, 16 * kib},
    {&capacity::held_event_bytes, 4 * kib, 16 * kib},
};

} // namespace

capacity draw_tiny_limits(random_source& random, std::size_t nodes) {
  capacity limits;
  for (const auto& range : tiny_ranges) {
    const auto size = range.least + random.below(range.most - range.least + 1) + range.for_each_node * nodes;
    if (random.below(2) == 0) limits.*range.member = size;
  }
  limits.answer_streams = limits.streams;
  limits.idempotency_keys_per_caller =
      std::min(limits.idempotency_keys_per_caller.size(), limits.idempotency_keys.size());
  return limits;
}

} // namespace hanse::test
