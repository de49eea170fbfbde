// Tendermint (Buchman, Kwon and Milosevic, "The latest gossip on BFT consensus", 2018, algorithm 1). The replicas
// decide one value at each height, in rounds that begin at 0. Fewer than a third of them may be faulty.
//
// The paper assumes that gossip delivers every message. Here a proposal carries its polka, every step has a timeout,
// and a replica that waits repeats its votes. A replica that is behind jumps to the last decision of another.
#pragma once

#include "../replica.hpp"

#include <hanse/actors/signed.hpp>

namespace suite::tendermint {

/// In each schedule, A decides a value while the others lose the precommits and hear no more from A. B and C have
/// locked that value, and D has missed its polka.
inline const bug_names bugs{
    // A locked replica prevotes for any proposal. D proposes a new value in a later round.
    "ignored_lock",
    // A restart forgets the lock. B and C restart, and D proposes a new value.
    "unstored_lock",
    // A quorum of precommits for nil releases the lock. One round ends that way, and then D proposes a new value.
    "early_unlock",
    // Any polka releases the lock, however old. In a round before A's decision, D alone has seen a polka for another
    // value, which it now proposes.
    "stale_polka",
    // The timeout does not grow with the round. This needs none of the above, but messages that take longer than the
    // first timeout for good, as the scenario's rule `asynchrony` allows.
    "fixed_timeout",
};

using height_t = std::uint64_t;
using round_t = std::uint64_t;
using value_t = std::string; ///< empty for nil

struct prevote {
  static constexpr auto signed_as = "prevote";
  height_t height = 0;
  round_t round = 0;
  value_t value;
  SUITE_FIELDS(prevote, height, round, value)
};

struct precommit {
  static constexpr auto signed_as = "precommit";
  height_t height = 0;
  round_t round = 0;
  value_t value;
  SUITE_FIELDS(precommit, height, round, value)
};

using polka = hanse::certificate<prevote>;
using decision = hanse::certificate<precommit>;

struct proposal {
  static constexpr auto signed_as = "proposal";
  height_t height = 0;
  round_t round = 0;
  value_t value;
  std::optional<polka> valid; ///< for this value, in an earlier round
  SUITE_FIELDS(proposal, height, round, value, valid)
};

struct status {
  height_t height = 0;
  SUITE_FIELDS(status, height)
};

} // namespace suite::tendermint

CAF_BEGIN_TYPE_ID_BLOCK(tendermint_types, caf::first_custom_type_id + 1800)
CAF_ADD_TYPE_ID(tendermint_types, (hanse::signed_value<suite::tendermint::proposal>))
CAF_ADD_TYPE_ID(tendermint_types, (hanse::signed_value<suite::tendermint::prevote>))
CAF_ADD_TYPE_ID(tendermint_types, (hanse::signed_value<suite::tendermint::precommit>))
CAF_ADD_TYPE_ID(tendermint_types, (suite::tendermint::status))
CAF_ADD_TYPE_ID(tendermint_types, (suite::tendermint::decision))
CAF_ADD_ATOM(tendermint_types, suite::tendermint, propose_atom)
CAF_ADD_ATOM(tendermint_types, suite::tendermint, prevote_atom)
CAF_ADD_ATOM(tendermint_types, suite::tendermint, precommit_atom)
CAF_ADD_ATOM(tendermint_types, suite::tendermint, decision_atom)
CAF_END_TYPE_ID_BLOCK(tendermint_types)

namespace suite::tendermint {

using hanse::signed_value;

using actor = caf::typed_actor<caf::result<void>(propose_atom, signed_value<proposal>),
                               caf::result<void>(prevote_atom, signed_value<prevote>),
                               caf::result<void>(precommit_atom, signed_value<precommit>), caf::result<void>(status),
                               caf::result<void>(decision_atom, decision)>;

} // namespace suite::tendermint

HANSE_PROTOCOL(suite::tendermint::actor, "tendermint/1.0")

namespace suite::tendermint {

class replica : public replica_base<replica, actor> {
public:
  replica(actor::pointer self, hanse::durable_context context, const parameters& p)
      : replica_base(self, std::move(context), p, bugs) {}

  actor::behavior_type make_behavior() {
    wait_in_step();
    return {handler<propose_atom, signed_value<proposal>>(), handler<prevote_atom, signed_value<prevote>>(),
            handler<precommit_atom, signed_value<precommit>>(), handler<status>(), handler<decision_atom, decision>()};
  }

  void on(replica_id, propose_atom, const signed_value<proposal>& p) {
    if (p->height != height() || !p.is_by(ids_[proposer(p->round)], chain) || !is_valid(*p)) return;
    proposals_.try_emplace(p->round, *p);
    apply_rules();
  }

  void on(replica_id, prevote_atom, const signed_value<prevote>& v) {
    if (v->height != height() || !votes_of(prevotes_, v->round).accepts(v)) return;
    const auto seen = votes_of(prevotes_, v->round).add(v);
    if (seen && !v->value.empty() && (!state_.valid || state_.valid->value().round < v->round)) {
      state_.valid = seen;
      save();
    }
    raise(rounds_begun_, v);
    apply_rules();
  }

  void on(replica_id, precommit_atom, const signed_value<precommit>& v) {
    if (v->height != height() || !votes_of(precommits_, v->round).accepts(v)) return;
    const auto quorum = votes_of(precommits_, v->round).add(v);
    if (quorum && !v->value.empty()) return decide(*quorum);
    if (quorum && has("early_unlock") && v->round == state_.round) state_.locked.reset();
    raise(rounds_begun_, v);
    raise(rounds_ended_, v);
    apply_rules();
  }

  void on(replica_id from, const status& s) {
    if (last_ && s.height < height()) send(from, decision_atom_v, *last_);
  }

  void on(replica_id, decision_atom, const decision& d) {
    if (d.is_by(validators_, chain) && d->height >= height() && !d->value.empty()) decide(d);
  }

private:
  static constexpr auto chain = "tendermint";
  static constexpr std::uint64_t block_interval_ms = 200, repeat_ms = 100;

  /// What a replica stores about the current height.
  struct state {
    round_t round = 0;
    std::optional<signed_value<prevote>> prevoted;
    std::optional<signed_value<precommit>> precommitted;
    std::optional<polka> locked, valid;
    SUITE_FIELDS(state, round, prevoted, precommitted, locked, valid)
  };

  height_t height() const { return last_ ? last_->value().height + 1 : 1; }
  replica_id proposer(round_t r) const { return static_cast<replica_id>((height() + r) % size()); }
  std::uint64_t timeout_ms() const { return 80 + (has("fixed_timeout") ? 0 : 20 * state_.round); }

  template <class Vote>
  hanse::collector<Vote>& votes_of(std::map<round_t, hanse::collector<Vote>>& all, round_t r) {
    return all.try_emplace(r, validators_, chain).first->second;
  }

  template <class Vote>
  void raise(std::vector<round_t>& counts, const signed_value<Vote>& v) {
    auto& count = counts.at(id_of(v.signer()));
    count = std::max(count, v->round + 1);
  }

  void save() {
    if (has("unstored_lock"))
      store_.put("state", state{state_.round, state_.prevoted, state_.precommitted, {}, {}});
    else
      store_.put("state", state_);
  }

  bool is_valid(const proposal& p) const {
    if (!p.valid) return !p.value.empty();
    const auto& v = p.valid->value();
    return p.valid->is_by(validators_, chain) && v.height == p.height && v.round < p.round && v.value == p.value;
  }

  bool respects_lock(const proposal& p) const {
    if (!state_.locked || state_.locked->value().value == p.value || has("ignored_lock")) return true;
    return p.valid && (p.valid->value().round >= state_.locked->value().round || has("stale_polka"));
  }

  /// Takes the next step for which the messages are there.
  void apply_rules() {
    const auto r = state_.round;
    if (const auto begun = reached_by(faulty_max() + 1, rounds_begun_); begun > r + 1) return start_round(begun - 1);
    if (!state_.prevoted) {
      if (proposals_.contains(r)) send_prevote(respects_lock(proposals_[r]) ? proposals_[r].value : value_t{});
    } else if (!state_.precommitted) {
      if (const auto seen = votes_of(prevotes_, r).certificate()) send_precommit(seen);
    } else if (!is_ending_ && reached_by(size() - faulty_max(), rounds_ended_) > r) {
      is_ending_ = true;
      restart(timer_, timeout_ms(), [this] { start_round(state_.round + 1); });
    }
  }

  /// Starts the timer that ends the current step.
  void wait_in_step() {
    const auto pause_ms = state_.round == 0 ? block_interval_ms : 0;
    if (state_.precommitted)
      restart(timer_, repeat_ms, [this] { repeat_votes(); });
    else if (state_.prevoted)
      restart(timer_, timeout_ms(), [this] { send_precommit({}); });
    else if (proposer(state_.round) == me_)
      restart(timer_, pause_ms, [this] { propose(); });
    else
      restart(timer_, pause_ms + timeout_ms(), [this] { send_prevote({}); });
  }

  void start_round(round_t r) {
    state_ = {r, {}, {}, state_.locked, state_.valid};
    is_ending_ = false;
    save();
    wait_in_step();
    if (r == 0) return;
    context_.event("new_round", {{"height", height()}, {"round", r}});
    broadcast(status{height()});
    apply_rules();
  }

  /// A proposer prevotes in the same turn, so it proposes only once in a round.
  void propose() {
    restart(timer_, timeout_ms(), [this] { send_prevote({}); });
    const auto value = state_.valid ? state_.valid->value().value : new_value();
    broadcast(propose_atom_v, context_.sign(proposal{height(), state_.round, value, state_.valid}, chain));
  }

  void send_prevote(const value_t& value) {
    state_.prevoted = context_.sign(prevote{height(), state_.round, value}, chain);
    save();
    wait_in_step();
    broadcast(prevote_atom_v, *state_.prevoted);
  }

  void send_precommit(const std::optional<polka>& seen) {
    const auto value = seen ? seen->value().value : value_t{};
    if (!value.empty()) {
      state_.locked = seen;
      context_.event("locked", {{"height", height()}, {"round", state_.round}, {"value", value}});
    }
    state_.precommitted = context_.sign(precommit{height(), state_.round, value}, chain);
    save();
    wait_in_step();
    broadcast(precommit_atom_v, *state_.precommitted);
  }

  void repeat_votes() {
    wait_in_step();
    broadcast(status{height()});
    broadcast(precommit_atom_v, *state_.precommitted);
  }

  void decide(const decision& d) {
    context_.event("decided", {{"height", d->height}, {"round", d->round}, {"value", d->value}});
    last_ = d;
    store_.put("decision", d);
    state_ = {};
    proposals_.clear();
    prevotes_.clear();
    precommits_.clear();
    rounds_begun_ = rounds_ended_ = std::vector<round_t>(size());
    start_round(0);
  }

  hanse::signer_group validators_ = *hanse::signer_group::quorum_of(ids_);
  std::optional<decision> last_ = store_.get<decision>("decision");
  state state_ = store_.get<state>("state", {});

  std::map<round_t, proposal> proposals_;
  std::map<round_t, hanse::collector<prevote>> prevotes_;
  std::map<round_t, hanse::collector<precommit>> precommits_;
  std::vector<round_t> rounds_begun_ = std::vector<round_t>(size()); ///< by each replica, as its votes show
  std::vector<round_t> rounds_ended_ = std::vector<round_t>(size()); ///< by each replica, as its precommits show
  bool is_ending_ = false;                                           ///< a quorum has ended this round
  timer timer_ = 0;
};

} // namespace suite::tendermint
