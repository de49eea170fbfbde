// The sizes of the tables in which a node keeps requests and answers for other nodes. Generated tests choose tiny
// ones, so that these tables overflow all the time.
#pragma once

#include <cstddef>

namespace hanse {

inline constexpr std::size_t idempotent_requests_max = 65'536; ///< remembered at once
inline constexpr std::size_t idempotent_per_caller_max = 4096;
inline constexpr std::size_t durable_senders_max = 65'536;         ///< whose marks one engine keeps
inline constexpr std::size_t postponed_max = 1024;                 ///< messages of one object; a node gets at most half
inline constexpr std::size_t unsent_bytes_max = 128 * 1024 * 1024; ///< per engine; one destination gets at most half

namespace internal {

/// Room beyond unsent_bytes_max for the turns of messages that other durable engines keep until they are handled. Such
/// a turn makes room at its sender, so two full outboxes drain each other. One sender gets at most half.
inline constexpr std::size_t outbox_reserve_bytes = 64 * 1024 * 1024;

/// What a message in an outbox counts as, beside its body. It is about the size of its bookkeeping.
inline constexpr std::size_t unsent_overhead_bytes = 1024;

struct capacity {
  std::size_t idempotency_keys = idempotent_requests_max;
  std::size_t idempotency_keys_per_caller = idempotent_per_caller_max;
  std::size_t durable_senders = durable_senders_max;
  std::size_t postponed = postponed_max;
  std::size_t unsent_bytes = unsent_bytes_max;
  std::size_t unsent_reserve_bytes = outbox_reserve_bytes;

  void assert_relations() const;
};

} // namespace internal
} // namespace hanse
