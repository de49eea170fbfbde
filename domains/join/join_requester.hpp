// The requester's side of a join: asks one introducer after another until one admits this node or all have refused. It
// also leaves domains. Sans-IO. `peer_reach` tells the host which node to make reachable.
//
// Introducers are asked one at a time in random order, those of the wanted instance first. One that is silent or
// unreachable is passed over. When all refusals are permanent, the join has failed. Otherwise another round begins
// after a pause, which doubles each time. If a refusal brings a newer advert, the round starts again with the
// introducers of that advert.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/domains/join/join_proof.hpp"

#include <variant>

namespace hanse {

struct join_requester_config {
  std::uint64_t resend_ms = 1000;       ///< first wait before a request is repeated; doubles
  std::uint64_t introducer_ms = 10'000; ///< time for one introducer; then the next one is asked
  std::uint64_t silent_ms = 2'500;      ///< the same for one that has not answered at all, while others are left to ask
  std::uint64_t pause_min_ms = 2000;    ///< before the second round; doubles, with jitter
  std::uint64_t pause_max_ms = 300'000;
  unsigned rounds_max = 0;       ///< 0: no limit
  std::size_t attempts_max = 64; ///< domains at once
};

/// A domain to join or leave.
struct join_task {
  signed_domain_advert advert; ///< the latest that this node has
  psk_list keys;               ///< the newest first; the first valid one is tried first. Not needed to leave
  std::string instance;        ///< empty: any
  bool leave = false;
  bool is_returning = false; ///< it was a member of the domain or its predecessor, so introducers may know its identity
};

/// This node is a member now.
struct join_done {
  identity domain;
  identity introducer;
  member_level level = level_none;
  signed_domain_advert advert; ///< the latest: ours or the introducer's
  std::vector<bytes> adverts;  ///< signed node adverts of some members, not verified here
};

/// This node is no member any more.
struct join_left {
  identity domain;
  identity introducer;
};

/// The result of asking one introducer.
struct join_try {
  identity introducer;
  error why;
};

/// An introducer was passed over, and the next one is asked. For the log.
struct join_passed_over {
  identity domain;
  join_try attempt;
};

/// The join or leave has failed for good: all introducers refused, or rounds_max is reached. `tries` has the last
/// answer of each.
struct join_failed {
  identity domain;
  error why; ///< the refusal that says most
  std::vector<join_try> tries;
};

/// A refusal brought a newer advert of the domain. Store it (domain_advert_store).
struct join_advert {
  signed_domain_advert advert;
};

using requester_effect =
    std::variant<peer_message, peer_reach, join_done, join_left, join_passed_over, join_failed, join_advert>;
using requester_effects = std::vector<requester_effect>;

/// The state of a join or leave that is under way, for reports.
struct join_report {
  identity domain;
  bool leave = false;
  identity introducer; ///< the one that is asked now; empty during a pause
  unsigned round = 1;
  time_ms pause_until = 0;
  std::vector<join_try> tries; ///< of this round; of the previous one until there are some
};

/// Joins and leaves all domains of this node. Not thread-safe. `now` must not go backwards.
class join_requester {
public:
  /// `random` must outlive the machine.
  join_requester(const identity& self, random_source& random, const join_requester_config& config = {});

  /// Begins a join or leave. It ends with one join_done, join_left or join_failed, or with `cancel`.
  /// Errors: `already_exists` (under way for this domain), `table_full`, `bad_proof` (auth psk, and no valid key),
  /// `not_found` (no such instance, or no introducer but this node).
  expected<unit> start(join_task task, time_ms now, requester_effects& out);

  /// Gives up without telling the introducer. Returns false if nothing was under way.
  bool cancel(const identity& domain);

  /// Handles a body from the node `from`; `channel` identifies the link. Ignores bodies that fit nothing under way.
  /// Errors: those of decode_join_body; `bad_type` (a body that only introducers take).
  expected<unit> receive(const identity& from, const join_channel& channel, byte_view body, time_ms now,
                         requester_effects& out);

  /// Ends the pauses of all tasks for which `node` is an introducer that has not answered.
  void link_up(const identity& node, time_ms now);

  void tick(time_ms now, requester_effects& out);
  std::optional<time_ms> next_timer() const;

  std::vector<join_report> reports() const;

private:
  struct attempt {
    join_task task;
    std::vector<introducer> order;
    std::size_t at = 0;
    join_nonce nonce{};
    std::optional<join_facts> proven; // what our proof covers, once it was sent
    std::size_t key = 0;              // index in task.keys of the key that the proof uses
    unsigned restarts = 0;            // with this introducer
    bytes body;                       // the last message, for repetition
    std::uint64_t wait_ms = 0;
    time_ms resend_at = 0;
    time_ms give_up_at = 0;
    std::vector<join_try> tries;
    unsigned round = 1;
    time_ms pause_until = 0; // 0: asking
    std::uint64_t retry_after_ms = 0;
  };
  using attempts = std::map<identity, attempt>;

  expected<unit> plan(attempt& a);
  void shuffle(std::vector<introducer>& order, std::size_t from, std::size_t to);
  void contact(attempt& a, time_ms now, requester_effects& out);
  void ask(attempt& a, time_ms now, requester_effects& out);
  void send(attempt& a, bytes body, time_ms now, requester_effects& out);
  void pass_over(attempts::iterator i, error why, time_ms now, requester_effects& out);
  void end_round(attempts::iterator i, time_ms now, requester_effects& out);
  bool next_key(attempt& a, time_ms now) const;
  void on(attempts::iterator i, const join_channel& channel, const join_challenge& c, time_ms now,
          requester_effects& out);
  void on(attempts::iterator i, const join_accept& yes, time_ms now, requester_effects& out);
  void on(attempts::iterator i, const join_channel& channel, const join_refuse& no, time_ms now,
          requester_effects& out);
  expected<unit> believe(const attempt& a, const join_accept& yes) const;

  identity self_;
  random_source& random_;
  join_requester_config config_;
  attempts attempts_;
};

} // namespace hanse
