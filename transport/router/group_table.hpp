// Messages to several receivers that are under way: to groups (composite identities) and to domains. For each of them,
// a group_send machine decides which members get a copy. Copies are posted like any message, and their outcome is
// reported here. A copy for a domain stays addressed to the domain, and its next hop is the member. Part of router.hpp.
//
// A message that needs one member has one copy at a time. The next member gets a copy only if that one is known to be
// unhandled: it was refused, or it was taken back before it left this node. Only a hedged request may have two copies,
// within a budget. This is the design of gRPC's retries (gRFC A6).
//
// A member's node may be back before the program that serves the domain. So a call that waits for a server to return
// starts over from time to time, if no copy can have been handled. Any other call takes a refusal as final.
//
// A reliable message to a domain needs no stream, because its only copy is a request. An unreliable one-way message
// goes the same way as a *trial* while it is unknown whether its member serves the domain.
#pragma once

#include "hanse/protocols/routing/group_send.hpp"
#include "hanse/transport/router/directory.hpp"
#include "hanse/transport/router/request_table.hpp"

namespace hanse {

inline constexpr std::uint32_t route_patience_ms = 2000; ///< how long a message waits for its destination's advert
inline constexpr std::size_t missed_copies_max = 1024;   ///< whose late answers still shorten a member's pause

/// How long a call that has waited for a member goes on asking when all members are back, and none serves the domain.
/// Smaller: the call misses a program that starts slowly. Larger: its caller learns later that the program is gone.
inline constexpr time_ms returning_server_patience_ms = 10'000;

class group_table {
public:
  /// A copy whose request has ended, and that must never leave this node.
  struct withdrawal {
    message_id id = 0;
    pending_request request;
  };

  /// All three must outlive the table.
  group_table(router_scope& scope, directory& known, request_table& requests)
      : scope_(scope), directory_(known), requests_(requests), history_(known.history()) {}

  /// Starts a message that has its id. With `awaits_domain`, its destination is unknown, and it waits for a domain of
  /// that identity to be found. Errors: `bad_value`, `constraint`, `queue_full`.
  expected<unit> start(const post& p, bool awaits_domain = false);

  /// Return the copies to take back, and the next one to post. Call both, in this order, after every other function.
  std::vector<withdrawal> take_withdrawals() { return std::exchange(withdrawals_, {}); }
  std::optional<post> next_copy();

  /// Reports that a copy was sent with the id `copy`. Returns false if the message has ended meanwhile.
  bool sent(message_id group, std::size_t member, message_id copy);

  /// Reports that a copy was answered, acknowledged or failed.
  void ended(message_id group, std::size_t member, answer a);

  /// `node` has replied to a request that has ended, which may be a copy that a member has missed.
  void answered_late(message_id copy, const identity& node);

  /// A link has come up or a dial has failed. Moves the copies that wait for an undialable node to better members.
  void avoid_undialable();

  /// The link that the route was based on has gone, so the copy waits in the pool for another one.
  void unlinked(message_id group, std::size_t member);

  /// Returns the copies that went to a node whose link is gone. The caller fails them, so that other members get copies
  /// at once. Left out are reliable copies, which their streams retransmit, and the only copy of a message.
  std::vector<message_id> copies_at(const identity& node) const;

  void tick();
  std::optional<time_ms> next_timer() const;
  void stop(const error& why);
  void audit() const; ///< see crypto/internal/assertions.hpp

private:
  struct sent_copy {
    identity member;
    identity node; ///< none: this node, or unknown
    time_us at_us = 0;
    bool is_open = true;
    bool is_overdue = false; ///< it has outlived its message's time
    message_id id = 0;
  };
  struct missed_copy {
    member_history::service service;
    identity member, node;
  };
  struct entry {
    post original;
    member_history::service service;
    std::optional<group_send> machine;        ///< none until the members are known
    std::map<std::size_t, message_id> copies; ///< under way, by member
    std::map<std::size_t, sent_copy> last;    ///< of each member that was sent a copy
    bool is_to_domain = false, is_trial = false, awaits_domain = false;
    bool may_be_handled = false; ///< by a member whose copy has ended
    bool is_unhandled = true;    ///< every copy so far was refused
    time_ms since_ms = 0;
    time_ms timer_ms = 0; ///< 0: not set

    std::set<identity> without_server; ///< members that have refused it since it last started, for lack of a server
    bool has_awaited_server = false;   ///< a copy has waited for an undialable member with an engine for its protocol
    bool has_started_over = false;
    time_ms ask_again_ms = 0;  ///< when to look whether one of `without_server` has an engine; 0: never
    time_ms asks_until_ms = 0; ///< set when all members have refused it for the first time

    bool is_anycast() const { return machine && machine->is_anycast(); }
    bool is_hedged() const { return is_anycast() && original.hedged && original.message.kind == message_kind::ask; }
    bool has_one_copy() const { return is_anycast() && !is_hedged(); }
    bool replaces_stream() const { return is_to_domain && (original.reliable || is_trial); }
    bool waits_for_only_copy() const {
      return replaces_stream() && std::ranges::any_of(last, [](const auto& copy) { return copy.second.is_open; });
    }
  };

  expected<route> choose(const envelope& message);
  bool may_get_members(const envelope& message, const error& why) const;
  void find_members(message_id id);
  void perform(message_id id, group_effects effects);
  post copy_of(const entry& e, message_id id, const group_copy& copy) const;
  void consider_trial(entry& g, message_id id, const route& first);
  bool is_unsent(const entry& g, std::size_t member) const;
  std::optional<std::size_t> dialable_spare(const entry& g) const;
  void withdraw(entry& g, std::size_t member);
  void replace_overdue(entry& g, group_effects& effects);
  void note_wait(entry& g, const identity& node) const;
  time_ms next_round_ms(const entry& g) const;
  bool should_ask_again(const entry& g) const;
  bool waits_for_program(entry& g, const fault_body& last) const;
  void start_over(message_id id, entry& g, time_ms at_ms);
  std::vector<identity> others_than(const entry& g, const identity& member) const;
  void note_outcome(const entry& g, const sent_copy& copy, const answer& a);
  void note_missed(const entry& g, const sent_copy& copy);
  void blame(const identity& node);
  void note_unanswered(const entry& g);
  void end(message_id id, answer a);
  void set_timer(message_id id, entry& e, std::optional<time_ms> due);

  router_scope& scope_;
  directory& directory_;
  request_table& requests_;
  member_history& history_;
  std::unordered_map<message_id, entry> entries_;
  std::set<std::pair<time_ms, message_id>> timers_;
  std::deque<post> copies_;
  std::vector<withdrawal> withdrawals_;
  std::map<message_id, missed_copy> missed_;
};

} // namespace hanse
