// The actors of this node that other nodes know by a reference, because they have sent a message or were sent in one.
// The table keeps such an actor alive while a node holds its reference. Part of handle_table.hpp, which locks it.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <caf/actor_control_block.hpp>
#include <caf/error.hpp>

#include <unordered_map>

namespace hanse::internal {

/// How long a reference is valid after it was sent or released. Shorter: a reference that is still on its way, or is
/// being passed on, may find its actor gone.
inline constexpr time_ms reference_grace_ms = 30'000;
/// In a larger table, the references of actors that have ended are dropped early. Their monitors get no exit reason.
inline constexpr std::size_t ended_references_max = 65'536;

class reference_table {
public:
  explicit reference_table(limit holds) : holds_(std::move(holds)) {}

  /// Returns the reference of a local actor, and renews it.
  reference give(const caf::strong_actor_ptr& actor, time_ms now, random_source& random);

  reference reference_of(caf::actor_id actor) const;          ///< none if it has no reference
  caf::strong_actor_ptr actor_of(const reference& ref) const; ///< null if it is unknown

  struct hold_result {
    caf::strong_actor_ptr to_follow = {};  ///< the caller reports its end to `ended`
    std::optional<caf::error> reason = {}; ///< set if the node cannot hold it
  };
  /// An own peer may hold any number of references.
  hold_result hold(const reference& ref, const identity& node, bool is_own, time_ms now);
  void release(const reference& ref, const identity& node, time_ms now);
  void release_all(const identity& node, time_ms now);

  /// Returns the nodes that held the reference.
  std::vector<identity> ended(const reference& ref, const caf::error& reason, time_ms now);

  /// Forgets what has expired. The caller destroys `dropped` without holding a lock.
  void sweep(time_ms now, std::vector<caf::strong_actor_ptr>& dropped);

  bool empty() const noexcept { return entries_.empty(); }

private:
  struct lease {
    time_ms until_ms = 0;
    bool is_charged = false;
  };
  struct entry {
    caf::strong_actor_ptr actor;
    caf::actor_id id = 0;
    time_ms until_ms = 0;                   ///< valid until then, even without holders
    std::map<identity, lease> holders = {}; ///< by node
    bool is_followed = false;
    std::optional<caf::error> reason = {}; ///< set when a followed actor has ended
  };

  void end_lease(const identity& node, const lease& ended);

  std::map<reference, entry> entries_;
  std::unordered_map<caf::actor_id, reference> by_actor_;
  quota<> holds_;
};

} // namespace hanse::internal
