// What `schemes` and `limits` of node_options mean for the machines of a node. It does not need CAF.
#pragma once

#include "hanse/actors/node_options.hpp"
#include "hanse/transport/pool/pool.hpp"

#include <array>

namespace hanse {

/// One member of limit_settings, with its name and the values that it may have.
struct limit_range {
  const char* key;
  std::uint64_t limit_settings::* member;
  std::uint64_t min, max;
};

inline constexpr std::array<limit_range, 9> limit_ranges{{
    {"handshakes", &limit_settings::handshakes, 1, 4096},
    {"handshake_timeout_ms", &limit_settings::handshake_timeout_ms, 100, 600'000},
    {"links", &limit_settings::links, 1, 100'000},
    {"idle_close_ms", &limit_settings::idle_close_ms, 1'000, 86'400'000},
    {"heartbeat_ms", &limit_settings::heartbeat_ms, 100, 3'600'000},
    {"queue_messages", &limit_settings::queue_messages, 1, 1'000'000},
    {"queue_bytes", &limit_settings::queue_bytes, 1 << 20, 1 << 30},
    {"flooded_nodes", &limit_settings::flooded_nodes, 8, 16'384},
    {"memory_bytes", &limit_settings::memory_bytes, 0, std::uint64_t{1} << 50},
}};

inline constexpr std::uint64_t memory_bytes_min = 64 << 20; ///< with less, the largest body would not fit a share

/// Returns the configuration of the connection pool for the default limit_settings.
pool_config default_node_limits();

namespace internal {
/// Copies `schemes` and each of the `limits` to `tuning`, unless it has its default. Errors: `bad_config`.
expected<unit> apply_limits(const node_options& options, node_tuning& tuning);
} // namespace internal

} // namespace hanse
