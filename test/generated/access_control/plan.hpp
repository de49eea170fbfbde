// What a seed generates: engines, their rules, and who the outsider is. All runs of a seed share one plan.
#pragma once

#include <hanse/crypto/random.hpp>

#include <array>
#include <set>
#include <string>
#include <vector>

namespace outsiders {

/// The handlers of every engine, by their names in rules. The one without an atom echoes. Engines with rules also have
/// `quit`, which is always closed to the outsider.
inline constexpr std::array handler_names{"uint64_t", "note", "reply", "bounce", "forward", "fail", "give",
                                          "spawn",    "lend", "tell",  "ask",    "hand",    "pass", "fetch"};

/// Each message carries a mark, which tells whose work it is. Action N of the outsider has the mark `first_action + N`.
inline constexpr std::uint64_t first_action = 1000;
inline constexpr std::size_t action_count = 100;

/// The callers of an engine or handler. Each rule admits the host and its friend. An engine with `none` sets no
/// `callers`, so its node's default rule holds.
enum class rule { anybody, members, high_members, listed, none };

struct engine_plan {
  std::string name, node;
  rule callers = rule::anybody;
  rule of_handlers = rule::anybody;
  std::set<std::string> ruled_handlers = {};
  bool has_rules = false, is_durable = false, subscribes = false, has_supervisors = false, serves_domain = false;
};

struct plan {
  explicit plan(std::uint64_t from_seed);

  bool admits(rule r) const { return r == rule::anybody || (r == rule::members && is_member); } ///< the outsider
  bool is_open_by_default(const engine_plan& e) const;
  bool is_closed(const engine_plan& e) const;
  bool is_closed(const engine_plan& e, const std::string& handler) const;
  std::string in_words() const;

  std::uint64_t seed;
  bool is_member, may_publish; ///< otherwise a stranger, and a member without any permission
  bool has_client;             ///< the outsider also has a program at the host's client socket
  /// The outsider passes handles of its own actors. An engine that has called it may converse for it without a limit.
  bool lures;
  bool restarts, respawns; ///< the host restarts; the operator spawns a closed engine again, without its rules
  /// The host and its friend have the default rule of real nodes, and have not added the outsider.
  bool has_defaults;
  bool is_private;                      ///< the domain has a pre-shared key
  bool has_tiny_limits = seed % 2 == 1; ///< at the host and its friend
  bool is_harmless = false;             ///< the outsider only makes plain calls of handlers that are open to it
  std::vector<engine_plan> engines;     ///< the first two are the hubs of the host and its friend, which admit anybody
  std::set<std::size_t> actions;        ///< the outsider performs these; each is drawn from the seed and its number
};

inline bool one_in(hanse::random_source& random, std::uint64_t n) {
  return random.below(n) == 0;
}

template <class Range>
auto any_of(hanse::random_source& random, const Range& all) {
  return *std::next(all.begin(), static_cast<std::ptrdiff_t>(random.below(all.size())));
}

template <class T>
T any_of(hanse::random_source& random, std::initializer_list<T> all) {
  return all.begin()[random.below(all.size())];
}

} // namespace outsiders
