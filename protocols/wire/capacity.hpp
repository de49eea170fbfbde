// The sizes of a node's tables, windows and queues, in one value. The constants are its defaults. A bound on the node's
// memory makes them smaller, and a simulation makes them tiny, so that they overflow all the time.
#pragma once

#include "hanse/protocols/wire/limit.hpp"

#include <span>

namespace hanse {

inline constexpr std::size_t replay_pairs_max = 65'536;      ///< (source, destination) pairs
inline constexpr std::size_t replay_ids_max = 4'194'304;     ///< remembered ids over all pairs, 32 MiB
inline constexpr std::size_t pending_requests_max = 262'144; ///< per node
inline constexpr std::size_t groups_max = 16'384;            ///< messages to groups and domains under way
inline constexpr std::size_t watches_max = 65'536;           ///< engines watched, in each direction
inline constexpr std::size_t unresolved_posts_max = 16'384;  ///< posts that wait for a route or an id
inline constexpr std::size_t held_messages_max = 16'384;     ///< received messages that wait for an engine or the disk
inline constexpr std::size_t advert_nodes_max = 16'384;      ///< nodes known
inline constexpr std::size_t advert_engines_max = 65'536;    ///< engine adverts known
inline constexpr std::size_t cached_routes_max = 65'536;
inline constexpr std::size_t bundles_seen_max = 65'536; ///< the same for the files of a spool

/// Reliable messages that wait for one destination. Their senders get `queue_full` beyond these limits.
inline constexpr std::size_t reliable_queue_max = 131'072, reliable_queue_bytes_max = 64 * 1024 * 1024;

inline constexpr std::size_t idempotent_requests_max = 65'536; ///< remembered at once
inline constexpr std::size_t idempotent_per_caller_max = 4096;
inline constexpr std::size_t durable_senders_max = 65'536;         ///< whose marks one engine keeps
inline constexpr std::size_t postponed_max = 1024;                 ///< messages of one object; a node gets at most half
inline constexpr std::size_t unsent_bytes_max = 128 * 1024 * 1024; ///< per engine; one destination gets at most half
inline constexpr std::size_t queued_event_bytes_max = 64 << 20;    ///< per engine; each event counts 1 KiB more

namespace internal {

inline constexpr std::size_t message_overhead_bytes = 512;       ///< what a waiting message counts as, beside its body
inline constexpr std::size_t backlog_bytes_max = 128 << 20;      ///< of one engine's requests; a peer gets at most half
inline constexpr std::size_t one_way_share_bytes = 32 << 20;     ///< of one peer, for one engine
inline constexpr std::size_t peer_backlog_bytes_max = 512 << 20; ///< of one peer, for all engines that are busy
inline constexpr std::size_t held_one_way_bytes_max = 64 << 20;  ///< at their sender, for one engine; more are refused
inline constexpr std::size_t sought_identities_max = 4096;       ///< that messages wait for; an engine has a share
inline constexpr std::size_t kept_adverts_max = 32'768;          ///< for other nodes, each of which has a share
inline constexpr std::size_t remote_actors_max = 1 << 20;   ///< representatives that messages of other nodes have made
inline constexpr std::size_t reference_holds_max = 1 << 20; ///< pairs of a reference and a node that holds it
inline constexpr std::size_t kept_pieces_bytes_max = 256 * 1024 * 1024; ///< per node; one peer gets at most half
inline constexpr std::size_t waiting_callers_max = 16'384; ///< further callers wait only for their time to live
inline constexpr std::size_t uncommitted_bytes_max = 8 * 1024 * 1024; ///< then turns wait for the disk

/// Room beyond unsent_bytes_max for the turns of messages that other durable engines keep until they are handled. Such
/// a turn makes room at its sender, so two full outboxes drain each other. One sender gets at most half.
inline constexpr std::size_t outbox_reserve_bytes = 64 * 1024 * 1024;

/// What a message in an outbox counts as, beside its body. It is about the size of its bookkeeping.
inline constexpr std::size_t unsent_overhead_bytes = 1024;

struct capacity {
  // --- of the router ---
  limit replay_pairs = replay_pairs_max;
  limit replay_ids = replay_ids_max;
  limit requests = pending_requests_max;
  limit group_messages = groups_max;
  limit watches = watches_max;
  limit unrouted_messages = unresolved_posts_max;
  limit early_messages = held_messages_max;
  limit known_nodes = advert_nodes_max;
  limit known_engines = advert_engines_max;
  limit cached_routes = cached_routes_max;
  limit sought_identities = sought_identities_max;
  limit kept_adverts = kept_adverts_max;

  // --- of reliable streams ---
  limit streams = 16'384;                      ///< to this node
  limit answer_streams = 16'384;               ///< from this node
  limit stream_messages = reliable_queue_max;  ///< that wait for one destination
  limit sent_stream_bytes = 256 * 1024 * 1024; ///< that wait for all destinations
  limit held_stream_bytes = 64 * 1024 * 1024;  ///< received, and waiting for earlier messages
  limit open_stream_messages = 16'384;         ///< delivered and not handled yet, in units of 4 KiB

  // --- of busy engines ---
  limit backlog_bytes = backlog_bytes_max;
  limit one_way_bytes = one_way_share_bytes;
  limit all_backlog_bytes = 4 * peer_backlog_bytes_max; ///< of all peers; one peer gets at most a quarter
  limit held_one_way_bytes = held_one_way_bytes_max;

  // --- of handles, large messages and carriers ---
  limit remote_handles = remote_actors_max;
  limit held_references = reference_holds_max;
  limit piece_bytes = kept_pieces_bytes_max;
  limit spooled_bundles = bundles_seen_max;

  // --- of the router, and of each durable engine ---
  limit idempotency_keys = idempotent_requests_max;
  limit idempotency_keys_per_caller = idempotent_per_caller_max;

  // --- of each durable engine ---
  limit durable_senders = durable_senders_max;
  limit postponed_messages = postponed_max;
  limit waiting_callers = waiting_callers_max;
  limit unsent_bytes = unsent_bytes_max;
  limit unsent_reserve_bytes = outbox_reserve_bytes;
  limit lane_window_bytes = 4 * 1024 * 1024; ///< under way to one destination; 100 Mbit/s over a round trip of 300 ms
  limit queued_event_bytes = queued_event_bytes_max;
  limit uncommitted_bytes = uncommitted_bytes_max;

  // --- of all durable engines together ---
  limit unsent_messages = 1 << 22;
  limit unsent_bytes_in_memory = 16 * 1024 * 1024; ///< further bodies are read from the disk when they are sent
  limit sent_piece_bytes = 1024 * 1024 * 1024;     ///< of the large messages that are under way

  // --- of each topic ---
  limit kept_events = 16'384;
  limit kept_event_bytes = 32 * 1024 * 1024;
  limit held_event_bytes = 16 * 1024 * 1024; ///< received, and waiting for earlier events

  std::size_t unsent_size_min = 0; ///< a durable engine may send a message of this size, whatever `piece_bytes` is
  std::shared_ptr<standings> nodes = {}; ///< null until the books are open

  /// Makes each limit small enough for a node that may use so much memory.
  void fit_into(std::size_t memory_bytes);

  void assert_relations() const;
};

/// What is known of a limit beside its size.
struct limit_traits {
  const char* name;
  limit capacity::* member;
  std::size_t memory_each;    ///< bytes of memory for each unit of its size; 0: it is a limit on the disk
  std::size_t part_of_memory; ///< it may take the node's memory divided by this number
};

std::span<const limit_traits> all_limits();

} // namespace internal
} // namespace hanse
