// The introducer's side of a join: challenges newcomers, checks their proofs, limits their tries, and explains
// refusals. It also lets members leave. Sans-IO. The host changes the membership, and the machine answers once that is
// durable.
//
// Use: call `serve` for each domain to which this node may admit members. Pass in the bodies of "hanse.join/1.0", with
// the authenticated node and the channel binding of the link. On `join_approve`, add the member unless it is one
// already, and call `approved` or `refuse`. On `join_withdraw`, remove it and call `withdrawn`.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/domains/join/join_proof.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <functional>
#include <variant>

namespace hanse {

struct join_introducer_config {
  rate_limit tries{5, 600, 60'000};  ///< new tries per minute, by one peer and by all together
  std::uint64_t session_ms = 60'000; ///< a try is forgotten this long after its last step
  std::size_t sessions_max = 1024;   ///< tries under way
  std::size_t domains_max = 64;
};

/// A domain to which this node admits members.
struct introduced_domain {
  signed_domain_advert advert;         ///< the latest
  psk_list keys;                       ///< with auth psk: the accepted keys, as long as they are valid
  member_level own_level = level_none; ///< of this node, according to the membership map
  std::function<bool(const identity&)> was_admitted = {}; ///< such a node returns by its identity, with any key
};

/// `node` has proved that it may join. Make it a member with this level unless it is one already, then call `approved`
/// or `refuse`. If the node asks again later, this effect comes again.
struct join_approve {
  identity domain;
  identity node;
  member_level level = level_none;
  std::string instance; ///< that the node wants to join; may be empty
  friend bool operator==(const join_approve&, const join_approve&) = default;
};

/// `node` wants to leave: remove it, then call `withdrawn`, or `refuse`.
struct join_withdraw {
  identity domain;
  identity node;
  friend bool operator==(const join_withdraw&, const join_withdraw&) = default;
};

/// A request was refused; for counters and the log.
struct join_refusal {
  identity domain;
  identity node;
  error why;
};

/// `node` has a newer advert of the domain than this node. Ask for it with domain_advert_store::ask.
struct join_behind {
  identity domain;
  identity node;
};

using introducer_effect = std::variant<peer_message, join_approve, join_withdraw, join_refusal, join_behind>;
using introducer_effects = std::vector<introducer_effect>;

/// Serves all domains to which a node admits members. Not thread-safe. `now` must not go backwards. A restart loses the
/// sessions; requesters then ask again.
class join_introducer {
public:
  /// `random` must outlive the machine.
  join_introducer(const identity& self, random_source& random, const join_introducer_config& config = {},
                  internal::standings_ptr nodes = {});

  /// Starts to admit members to a domain, or replaces its advert, keys and level.
  /// Errors: `stale` (an older version than before), `bad_config` (auth psk without keys), `table_full`.
  expected<unit> serve(introduced_domain domain);
  void stop(const identity& domain);

  /// Handles a body from the node `from`; `channel` identifies the link. Errors: those of decode_join_body; `bad_type`
  /// (a body for requesters). The node gets no answer then.
  expected<unit> receive(const identity& from, const join_channel& channel, byte_view body, time_ms now,
                         introducer_effects& out);

  /// `node` is durably a member with this level. Sends the acceptance with the first join_adverts_max of `adverts`,
  /// which are signed node adverts of members. Ignored if the node does not wait for an answer.
  void approved(const identity& domain, const identity& node, member_level level, std::span<const bytes> adverts,
                time_ms now, introducer_effects& out);

  /// `node` cannot join, or cannot leave. Sends `why` to it.
  void refuse(const identity& domain, const identity& node, const error& why, introducer_effects& out);

  /// `node` is durably no longer a member.
  void withdrawn(const identity& domain, const identity& node, introducer_effects& out);

  void tick(time_ms now, introducer_effects& out);
  std::optional<time_ms> next_timer() const;

  std::size_t sessions() const noexcept { return sessions_.size(); }

private:
  enum class stage : std::uint8_t { challenged, proven, leaving };
  struct session {
    stage at = stage::challenged;
    join_nonce nonce{};
    join_facts facts; // what the proofs cover, if there is a challenge
    bool challenged = false;
    bool asked = false; // the host was asked and has not answered
    std::string instance;
    std::optional<mac_bytes> answer; // the requester's proof, once it was accepted
    std::optional<mac_bytes> proof;  // this node's proof
    time_ms expires = 0;
  };
  using session_key = std::pair<identity, identity>; // domain, node

  void on(const identity& from, const join_channel& channel, const join_request& r, time_ms now,
          introducer_effects& out);
  void on(const identity& from, const join_channel& channel, const join_answer& a, time_ms now,
          introducer_effects& out);
  void on(const identity& from, const leave_request& r, time_ms now, introducer_effects& out);
  expected<unit> admits(const join_request& r) const;
  session* begin(const identity& from, const identity& domain, const join_nonce& nonce, time_ms now,
                 introducer_effects& out);
  void ask_host(const identity& domain, const identity& node, session& s, introducer_effects& out);
  void say_no(const identity& to, const identity& domain, const join_nonce& nonce, const error& why,
              introducer_effects& out, std::uint64_t retry_after_ms = 0);
  session* waiting(const identity& domain, const identity& node, stage at);

  identity self_;
  random_source& random_;
  join_introducer_config config_;
  std::map<identity, introduced_domain> domains_;
  std::map<session_key, session> sessions_;
  rate_limiter tries_;
};

} // namespace hanse
