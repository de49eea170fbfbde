#include "hanse/protocols/wire/capacity.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <algorithm>

namespace hanse::internal {
namespace {

/// The parts add up to more than the whole, because a node is rarely at many of its limits at once.
constexpr limit_traits traits_of_limits[] = {
    {"replay_pairs", &capacity::replay_pairs, 400, 32},
    {"replay_ids", &capacity::replay_ids, 8, 64},
    {"requests", &capacity::requests, 1000, 16},
    {"group_messages", &capacity::group_messages, 2000, 32},
    {"watches", &capacity::watches, 200, 64},
    {"unrouted_messages", &capacity::unrouted_messages, 2000, 32},
    {"early_messages", &capacity::early_messages, 2000, 32},
    {"known_nodes", &capacity::known_nodes, 1500, 16},
    {"known_engines", &capacity::known_engines, 1000, 16},
    {"cached_routes", &capacity::cached_routes, 300, 64},
    {"sought_identities", &capacity::sought_identities, 500, 64},
    {"kept_adverts", &capacity::kept_adverts, 300, 64},
    {"streams", &capacity::streams, 2000, 16},
    {"answer_streams", &capacity::answer_streams, 2000, 16},
    {"stream_messages", &capacity::stream_messages, 1000, 16},
    {"sent_stream_bytes", &capacity::sent_stream_bytes, 1, 8},
    {"held_stream_bytes", &capacity::held_stream_bytes, 1, 16},
    {"open_stream_messages", &capacity::open_stream_messages, 4096, 16},
    {"backlog_bytes", &capacity::backlog_bytes, 1, 8},
    {"one_way_bytes", &capacity::one_way_bytes, 1, 32},
    {"all_backlog_bytes", &capacity::all_backlog_bytes, 1, 4},
    {"held_one_way_bytes", &capacity::held_one_way_bytes, 1, 16},
    {"remote_handles", &capacity::remote_handles, 1000, 32},
    {"held_references", &capacity::held_references, 200, 64},
    {"piece_bytes", &capacity::piece_bytes, 1, 4},
    {"spooled_bundles", &capacity::spooled_bundles, 200, 64},
    {"idempotency_keys", &capacity::idempotency_keys, 1000, 32},
    {"idempotency_keys_per_caller", &capacity::idempotency_keys_per_caller, 1000, 128},
    {"durable_senders", &capacity::durable_senders, 400, 32},
    {"postponed_messages", &capacity::postponed_messages, 0, 1},
    {"waiting_callers", &capacity::waiting_callers, 600, 64},
    {"unsent_bytes", &capacity::unsent_bytes, 0, 1},
    {"unsent_reserve_bytes", &capacity::unsent_reserve_bytes, 1, 8},
    {"lane_window_bytes", &capacity::lane_window_bytes, 1, 64},
    {"queued_event_bytes", &capacity::queued_event_bytes, 1, 32},
    {"uncommitted_bytes", &capacity::uncommitted_bytes, 1, 64},
    {"unsent_messages", &capacity::unsent_messages, 1000, 8},
    {"unsent_bytes_in_memory", &capacity::unsent_bytes_in_memory, 1, 32},
    {"sent_piece_bytes", &capacity::sent_piece_bytes, 1, 8},
    {"kept_events", &capacity::kept_events, 500, 64},
    {"kept_event_bytes", &capacity::kept_event_bytes, 1, 32},
    {"held_event_bytes", &capacity::held_event_bytes, 1, 32},
};

static_assert(sizeof(capacity) == std::size(traits_of_limits) * sizeof(limit) + sizeof(capacity::unsent_size_min) +
                                      sizeof(capacity::nodes),
              "each limit has its traits");

} // namespace

std::span<const limit_traits> all_limits() {
  return traits_of_limits;
}

void capacity::fit_into(std::size_t memory_bytes) {
  for (const auto& traits : all_limits())
    if (auto& l = this->*traits.member; traits.memory_each != 0)
      l = l.resized(std::min(l.size(), memory_bytes / traits.part_of_memory / traits.memory_each));
}

void capacity::assert_relations() const {
  for (const auto& traits : all_limits()) assert_that((this->*traits.member).size() > 0, "each table has room");
  for (const auto* shared :
       {&replay_pairs, &watches, &early_messages, &streams, &answer_streams, &requests, &remote_handles,
        &held_references, &idempotency_keys, &durable_senders, &waiting_callers, &unsent_messages})
    assert_that(shared->size() >= 4, "the quarter of a table that is reserved has room for an entry");
  assert_that(unsent_bytes.size() >= 4 * unsent_overhead_bytes, "the reserved quarter of an outbox has room");
  assert_that(streams.size() == answer_streams.size(), "each stream of requests can have one of answers");
  assert_that(idempotency_keys_per_caller.size() <= idempotency_keys.size(), "a caller has no more keys than all");
  assert_that(postponed_messages.size() >= 2, "one node leaves room among an object's postponed messages");
  assert_that(unsent_reserve_bytes.size() >= unsent_overhead_bytes, "two full outboxes can drain each other");
  assert_that(one_way_bytes.size() >= 8 * message_overhead_bytes, "a barrier follows several one-way messages");
}

} // namespace hanse::internal
