// Sends one message to several receivers: decides which members of a group get a copy, who replaces a member that
// fails, and when the message is answered. For unicast, anycast, multicast and quorumcast. routing.hpp ranks the
// members. There is one machine per message. Its inputs are the route and the fate of each copy.
#pragma once

#include "hanse/protocols/routing/routing.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <variant>

namespace hanse {

inline constexpr std::size_t group_tries_max = 3;    ///< copies sent to one member if no other can replace it
inline constexpr std::uint32_t group_retry_ms = 100; ///< pause before the second try; twice that before the third
inline constexpr std::uint32_t group_unlinked_timeout_ms = 2000; ///< then a member without a link counts as late

/// Send a copy with an id of its own, and report its fate by `answered` or `failed`.
struct group_copy {
  std::size_t member = 0; ///< identifies the member in inputs; a retry has the same number
  identity destination;   ///< an engine or node, or for a domain the member node
  identity node;          ///< the next hop; none: on this node
};

/// An answer, and the member that signed it.
struct member_answer {
  identity from;
  shared_bytes body;
};

/// The result, once. Without a fault, enough members have answered, and `body` is the first answer.
struct group_done {
  std::optional<fault_body> fault;
  shared_bytes body;
  identity from;                      ///< the sender of that answer, or of the fault
  std::vector<member_answer> answers; ///< all of them, the first one first
};

using group_effect = std::variant<group_copy, group_done>;
using group_effects = std::vector<group_effect>;

/// Sends to the best members whose weights together reach the threshold, and does the same in nested groups. The next
/// member replaces one that fails. It also gets a copy when a member is late, whose answer then still counts. When no
/// other member is left, one that could not be reached is tried again, up to group_tries_max. The result is
///   * success with the first answer, when the weights of all answers reach the threshold;
///   * a fault, when too few members are left or the message has expired. If one receiver was needed, this is its own
///     fault (`timed_out` if it said nothing), otherwise `threshold_not_met` with the last member's fault in its text;
///   * the error of a handler, if one receiver was needed.
/// So quorumcast may reach more members than the threshold requires. A route has at most 64 members.
///
/// Anycast differs, because a second copy could run a second handler: a late member keeps the only copy. The owner of
/// the machine knows whether that copy has left the node and whether the sender allows another. It then calls `move`
/// or `hedge`. It must not report a fault that leaves the copy in doubt, unless the sender allows another copy.
class group_send {
public:
  /// `r` must be of kind group and have members. The message expires at `expires_ms`.
  group_send(const route& r, time_ms expires_ms);

  void start(time_ms now, group_effects& out);

  /// A member has replied, or acknowledged the message (an empty body).
  void answered(std::size_t member, shared_bytes body, time_ms now, group_effects& out);

  /// A member's copy failed: it was not sent, was lost with its link, or was answered with a fault.
  void failed(std::size_t member, fault_body fault, time_ms now, group_effects& out);

  /// A member's copy waits for a link to its node, although the route said that there was one.
  void unlinked(std::size_t member, time_ms now);

  /// Anycast only: the copy of `member` was taken back before it left. `spare` gets one, and `member` becomes a spare.
  void move(std::size_t member, std::size_t spare, time_ms now, group_effects& out);

  /// Anycast only: the next member gets a copy beside that of `member`, which must be overdue.
  void hedge(std::size_t member, time_ms now, group_effects& out);

  void tick(time_ms now, group_effects& out);
  std::optional<time_ms> next_timer() const;

  bool done() const noexcept { return done_; }
  bool is_anycast() const noexcept { return is_anycast_; } ///< one answer of any member completes the message
  bool is_overdue(std::size_t member) const { return leaves_.at(member).now == state::overdue; }
  bool is_late(std::size_t member) const { return is_overdue(member) || leaves_.at(member).now == state::late; }
  std::size_t members() const noexcept { return leaves_.size(); }
  group_copy copy_for(std::size_t member) const;

  /// Returns the members that could get a copy: the unused ones by rank, then those that were tried longest ago.
  std::vector<std::size_t> spares() const;

private:
  enum class state : std::uint8_t {
    unused,
    waiting, ///< a copy is under way
    overdue, ///< a copy of an anycast is under way and late, and no other member gets one
    late,    ///< a copy is under way but late, so another member gets one
    again,   ///< failed; may be tried again
    answered,
    failed,
  };
  /// A member, or a nested group.
  struct child {
    bool group = false;
    std::size_t index = 0; ///< in leaves_ or groups_
  };
  struct leaf {
    std::size_t above = 0; ///< in groups_
    std::uint32_t weight = 1;
    identity destination, node;
    bool linked = false;
    state now = state::unused;
    std::size_t tries = 0;
    time_ms due_ms = 0; ///< waiting: when it is late; again: when it may be tried
    time_ms sent_ms = 0;
  };
  struct group {
    std::size_t above = 0; ///< itself: the root
    std::uint32_t weight = 1;
    std::uint64_t threshold = 1;
    state now = state::unused;
    std::vector<child> children; ///< best first
  };

  std::size_t add(const route& r, std::size_t above);
  void add_flat(const route& r);
  state state_of(const child& c) const { return c.group ? groups_[c.index].now : leaves_[c.index].now; }
  std::uint32_t weight_of(const child& c) const { return c.group ? groups_[c.index].weight : leaves_[c.index].weight; }
  std::uint64_t weight_in(const group& g, std::initializer_list<state> states) const;
  void advance(std::size_t index, time_ms now, group_effects& out);
  bool send_next(std::size_t index, time_ms now, group_effects& out);
  void settle(std::size_t index, state outcome, time_ms now, group_effects& out);
  void send(std::size_t member, time_ms now, group_effects& out);
  void finish(std::optional<fault_body> fault, group_effects& out);
  fault_body why_not() const;

  std::vector<leaf> leaves_;
  std::vector<group> groups_; ///< the root first
  time_ms expires_ms_;
  bool one_needed_; ///< any single member reaches the threshold, or there is only one
  bool is_anycast_;
  bool done_ = false;
  std::vector<member_answer> answers_;
  fault_body last_fault_;
  identity last_from_;
};

} // namespace hanse
