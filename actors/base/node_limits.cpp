#include "hanse/actors/base/node_limits.hpp"

#include "hanse/actors/base/node_core.hpp"

// capacity.hpp lists most limits. These queues follow the bound on memory, too:
//
// - Messages that wait for links get a quarter, of which one link gets a share. Messages that wait for a node without a
//   link get a 32nd for each node. Further messages fail with `queue_full`.
// - Input of all links that is not handled yet gets an eighth. Beyond that, the node reads slowly.
// - Large frames that have arrived in part get a 16th for direct links, and another for relayed links. Beyond that,
//   their links take turns.
// - The windows of circuits get an eighth at a relay, and an eighth at an end.
// - Events that wait for one subscriber or for a large body get an eighth. Further events are missed and reported.
// - Events that a topic's tree keeps for repairs get a 32nd.
// - Membership blocks of a domain that wait for earlier ones get a 16th. Further blocks are fetched again.

namespace hanse {

pool_config default_node_limits() {
  const limit_settings limits;
  pool_config pool;
  pool.handshakes_max = limits.handshakes;
  pool.links_max = limits.links;
  pool.idle_ms = limits.idle_close_ms;
  pool.queue_messages_max = limits.queue_messages;
  pool.queue_bytes_max = limits.queue_bytes;
  return pool;
}

expected<unit> internal::apply_limits(const node_options& options, node_tuning& tuning) {
  for (const auto& range : limit_ranges)
    if (const auto value = options.limits.*range.member; value < range.min || value > range.max)
      return error{errc::bad_config, std::string{"limits."} + range.key + ": expected " + std::to_string(range.min) +
                                         " to " + std::to_string(range.max) + ", found " + std::to_string(value)};

  const auto memory = options.limits.memory_bytes;
  if (memory != 0 && memory < memory_bytes_min)
    return error{errc::bad_config, "limits.memory_bytes: expected at least " + std::to_string(memory_bytes_min) +
                                       ", or 0 for no bound, found " + std::to_string(memory)};
  const node_options defaults;
  if (options.schemes != defaults.schemes) tuning.schemes = {options.schemes.begin(), options.schemes.end()};
  const auto copy = [&](std::uint64_t limit_settings::* limit, auto& setting, std::uint64_t factor = 1) {
    if (options.limits.*limit != defaults.limits.*limit) setting = factor * (options.limits.*limit);
  };
  copy(&limit_settings::handshakes, tuning.pool.handshakes_max);
  if (options.limits.handshakes != defaults.limits.handshakes) // neither direction may starve the other
    tuning.pool.handshakes_max_each_way = options.limits.handshakes - options.limits.handshakes / 4;
  copy(&limit_settings::handshake_timeout_ms, tuning.link.handshake_ms);
  copy(&limit_settings::links, tuning.pool.links_max);
  copy(&limit_settings::idle_close_ms, tuning.pool.idle_ms);
  copy(&limit_settings::heartbeat_ms, tuning.link.ping_ms);
  copy(&limit_settings::heartbeat_ms, tuning.link.dead_ms, 3);
  copy(&limit_settings::queue_messages, tuning.pool.queue_messages_max);
  copy(&limit_settings::queue_bytes, tuning.pool.queue_bytes_max);
  if (memory == 0) return ok();
  const auto queue_max = memory / 32;
  if (const auto queue = options.limits.queue_bytes; queue != defaults.limits.queue_bytes && queue > queue_max)
    return error{errc::bad_config, "limits.queue_bytes: expected at most " + std::to_string(queue_max) +
                                       ", a 32nd of limits.memory_bytes, found " + std::to_string(queue)};
  auto capacity = tuning.environment.capacity ? *tuning.environment.capacity : internal::capacity{};
  const auto pieces = capacity.piece_bytes;
  capacity.fit_into(memory);
  if (options.limits.is_memory_inferred) {
    // The quota for pieces decides how large a message may be. More than half of the memory would let peers end the
    // node.
    capacity.piece_bytes = pieces.resized(std::min<std::size_t>(pieces.size(), memory / 2));
    capacity.unsent_size_min = message_size_max;
  }
  tuning.environment.capacity = std::make_shared<internal::capacity>(std::move(capacity));
  tuning.pool.queue_bytes_max = std::min<std::size_t>(tuning.pool.queue_bytes_max, queue_max);
  return ok();
}

} // namespace hanse
