// What the turns of a durable engine ask their caller to do, and the limits that they keep.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/capacity.hpp"

#include <variant>

namespace hanse {

inline constexpr std::size_t store_key_size_max = 1024;              ///< bytes of a key, or of the name of a timer
inline constexpr std::size_t store_value_size_max = 1024 * 1024;     ///< bytes of an encoded value
inline constexpr std::uint32_t turn_tries_max = 5;                   ///< then a message is set aside
inline constexpr time_ms outbox_patience_ms = 7 * 24 * 3'600'000ULL; ///< then a message is given up
inline constexpr time_ms durable_memory_ms = 2 * outbox_patience_ms; ///< a receiver remembers a durable sender so long
inline constexpr std::size_t set_aside_slots = 64;                   ///< per engine; a new message replaces the oldest

/// Write these rows in one transaction, then call `committed`. An empty value erases its row.
struct turn_commit {
  std::vector<std::pair<std::string, bytes>> rows;
};

/// Tell the handle that sent a message what has become of it.
struct turn_outcome {
  receiver handle;
  answer outcome;
};

/// Write this to the node's log.
struct turn_report {
  std::string_view event;
  error why;
  bool is_error = false; ///< otherwise it is a warning
  identity peer = {};
};

/// The engine cannot go on. Take it from the router.
struct turn_halt {
  error why;
};

/// Call this function, which a turn has deferred.
using turn_action = std::function<void()>;

/// A `post` and a `handled` go to the router.
using turn_effect = std::variant<turn_commit, post, handled, turn_outcome, turn_report, turn_halt, turn_action>;

struct turn_ready {
  std::vector<turn_effect> effects;   ///< perform these in order; none of them waits for a commit any more
  std::vector<turn_effect> discarded; ///< destroy these, which may hold the last handle of an actor
  bool wakes = false;                 ///< a turn may be able to begin
};

} // namespace hanse
