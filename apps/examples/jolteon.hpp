// Jolteon, the two-chain HotStuff of Gelashvili et al. ("Jolteon and Ditto", 2021), as a durable engine that orders
// commands. The replicas are the engine's peers, and fewer than a third of them may be faulty.
//
// Reading a signed value or a certificate verifies it, so the handlers only ask who has signed. A vote leaves when its
// turn has committed, so a replica that crashes remembers it.
//
// Beyond the paper's rules, a replica fetches the blocks that it has missed, and repeats its timeouts because messages
// may be lost. It keeps all committed blocks, and its pool has no share for each client.
#pragma once

#include <hanse/actors/durable.hpp>
#include <hanse/actors/signed.hpp>

#include <caf/typed_response_promise.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <stdexcept>

namespace jolteon {

using round_t = std::uint64_t;
using height_t = std::uint64_t;
using block_id = std::string;
using command = std::string;

struct vote {
  static constexpr auto signed_as = "vote";
  round_t round = 0;
  block_id block;
};

/// A quorum of votes for one block. The genesis block has round 0 and needs none.
using quorum_certificate = std::optional<hanse::certificate<vote>>;

struct timeout {
  static constexpr auto signed_as = "timeout";
  round_t round = 0;
  quorum_certificate qc_high;
};

/// A quorum of timeouts of one round, which may differ in their `qc_high`.
using timeout_certificate = std::vector<hanse::signed_value<timeout>>;

struct block {
  static constexpr auto signed_as = "block";
  round_t round = 0;
  quorum_certificate qc;  ///< of its parent
  timeout_certificate tc; ///< of the round before, unless that is the parent's
  hanse::time_ms proposed_ms = 0;
  std::vector<command> commands;
};

using signed_block = hanse::signed_value<block>;

template <class Inspector>
bool inspect(Inspector& f, vote& x) {
  return f.object(x).fields(f.field("round", x.round), f.field("block", x.block));
}

template <class Inspector>
bool inspect(Inspector& f, timeout& x) {
  return f.object(x).fields(f.field("round", x.round), f.field("qc_high", x.qc_high));
}

template <class Inspector>
bool inspect(Inspector& f, block& x) {
  return f.object(x).fields(f.field("round", x.round), f.field("qc", x.qc), f.field("tc", x.tc),
                            f.field("proposed_ms", x.proposed_ms), f.field("commands", x.commands));
}

inline round_t round_of(const quorum_certificate& qc) {
  return qc ? qc->value().round : 0;
}

inline round_t round_of(const timeout_certificate& tc) {
  return tc.empty() ? 0 : tc.front()->round;
}

inline block_id id_of(const signed_block& b) {
  return hanse::to_hex(b.hash().view());
}

} // namespace jolteon

CAF_BEGIN_TYPE_ID_BLOCK(jolteon_types, caf::first_custom_type_id + 1520)
CAF_ADD_TYPE_ID(jolteon_types, (jolteon::signed_block))
CAF_ADD_TYPE_ID(jolteon_types, (std::vector<jolteon::signed_block>))
CAF_ADD_TYPE_ID(jolteon_types, (hanse::signed_value<jolteon::vote>))
CAF_ADD_TYPE_ID(jolteon_types, (hanse::certificate<jolteon::vote>))
CAF_ADD_TYPE_ID(jolteon_types, (hanse::signed_value<jolteon::timeout>))
CAF_ADD_TYPE_ID(jolteon_types, (jolteon::timeout_certificate))
CAF_ADD_ATOM(jolteon_types, jolteon, submit_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, share_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, propose_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, vote_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, time_out_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, advance_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, fetch_atom)
CAF_ADD_ATOM(jolteon_types, jolteon, blocks_atom)
CAF_END_TYPE_ID_BLOCK(jolteon_types)

namespace jolteon {

/// Any replica takes `submit`, which returns the height of the block that has committed the command. A command is
/// committed once, however often it is submitted.
using replica_actor = caf::typed_actor<
    caf::result<height_t>(submit_atom, command), caf::result<void>(share_atom, command),
    caf::result<void>(propose_atom, signed_block), caf::result<void>(vote_atom, hanse::signed_value<vote>),
    caf::result<void>(time_out_atom, hanse::signed_value<timeout>),
    caf::result<void>(advance_atom, timeout_certificate), caf::result<void>(fetch_atom, hanse::certificate<vote>),
    caf::result<void>(blocks_atom, std::vector<signed_block>)>;

} // namespace jolteon

HANSE_PROTOCOL(jolteon::replica_actor, "jolteon/1.0")

namespace jolteon {

class replica {
public:
  struct parameters {
    std::uint32_t timeout_ms = 1000; ///< of a round; a leader without commands waits a quarter of it
    std::string chain = "jolteon";   ///< the context of all signatures; two chains with the same keys must differ in it

    template <class Inspector>
    friend bool inspect(Inspector& f, parameters& x) {
      return f.object(x).fields(f.field("timeout_ms", x.timeout_ms).fallback(parameters{}.timeout_ms),
                                f.field("chain", x.chain).fallback(parameters{}.chain));
    }
  };

  static constexpr std::size_t command_size_max = 256;
  static constexpr std::size_t batch_max = 256; ///< commands in a block
  static constexpr std::size_t pool_max = 4096; ///< commands, and clients, that wait
  static constexpr std::size_t fetch_max = 4;   ///< blocks in one message

  replica(replica_actor::pointer self, hanse::durable_context context, const parameters& p)
      : self_(self), context_(std::move(context)), timeout_(p.timeout_ms), chain_(p.chain) {
    for (const auto& [name, id] : context_.peers())
      if (id != context_.self()) others_.emplace(id, context_.remote<replica_actor>(id, {.reliable = false}));
    std::vector<hanse::identity> ids{context_.self()};
    for (const auto& [id, handle] : others_) ids.push_back(id);
    const auto quorum = hanse::signer_group::quorum_of(ids);
    if (!quorum) throw std::invalid_argument{"the peers make no quorum: " + to_string(quorum.error())};
    if (p.timeout_ms == 0) throw std::invalid_argument{"timeout_ms must be at least 1"};
    replicas_ = *quorum;
  }

  replica_actor::behavior_type make_behavior() {
    advance_round(std::max(round_of(qc_high_), round_of(tc_)) + 1);
    commit();
    return {
        [this](submit_atom, const command& c) { return submit(c); },
        [this](share_atom, const command& c) { add_to_pool(c); },
        [this](propose_atom, const signed_block& b) { on_proposal(b); },
        [this](vote_atom, const hanse::signed_value<vote>& v) { on_vote(v); },
        [this](time_out_atom, const hanse::signed_value<timeout>& t) { on_timeout(t); },
        [this](advance_atom, const timeout_certificate& tc) {
          if (is_valid(tc)) on_tc(tc);
          propose_if_busy();
        },
        [this](fetch_atom, const hanse::certificate<vote>& qc) { on_fetch(qc); },
        [this](blocks_atom, const std::vector<signed_block>& blocks) { on_blocks(blocks); },
    };
  }

private:
  // --- propose ---

  const hanse::identity& leader(round_t r) const { return replicas_.members()[r % replicas_.members().size()]; }

  /// A leader votes for its block at once, so it proposes only once in a round.
  void propose() {
    if (leader(round_) != context_.self() || voted_round_ >= round_) return;
    const auto tc = round_of(qc_high_) + 1 == round_ ? timeout_certificate{} : tc_;
    const auto b = context_.sign(block{round_, qc_high_, tc, context_.now_ms(), next_batch()}, chain_);
    multicast(propose_atom_v, b);
    on_proposal(b);
  }

  /// Proposes if commands wait, or if the others need one more block to learn that commands are committed.
  void propose_if_busy() {
    const auto has_commands = [](const signed_block& b) { return !b->commands.empty(); };
    if (!pool_.empty() || std::ranges::any_of(recent_, has_commands)) propose();
  }

  // --- vote ---

  void on_proposal(const signed_block& b) {
    if (!b.is_by(leader(b->round), chain_) || !is_valid(b->qc) || !is_valid(b->tc)) return;
    on_qc(b->qc);
    on_tc(b->tc);
    if (b->round < round_ || b->round <= voted_round_ || !is_safe(*b) || !fits(b->commands)) return;
    store_.put("block/" + id_of(b), b);
    stop_voting(b->round);
    context_.event("voted", {{"round", b->round}, {"block", id_of(b)}});
    const auto v = context_.sign(vote{b->round, id_of(b)}, chain_);
    if (leader(b->round + 1) == context_.self()) return on_vote(v);
    send(leader(b->round + 1), vote_atom_v, v);
  }

  /// A block extends that of the round before. If that round has timed out, it extends the highest lock of a quorum.
  static bool is_safe(const block& b) {
    if (b.tc.empty()) return b.round == round_of(b.qc) + 1;
    const auto respects_lock = [&](const auto& t) { return round_of(b.qc) >= round_of(t->qc_high); };
    return b.round == round_of(b.tc) + 1 && std::ranges::all_of(b.tc, respects_lock);
  }

  void stop_voting(round_t r) {
    voted_round_ = r;
    store_.put("voted_round", r);
  }

  /// A vote may overtake its block, so the next leader also collects those of the next few rounds.
  void on_vote(const hanse::signed_value<vote>& v) {
    if (v->round < round_ || v->round > round_ + others_.size() || leader(v->round + 1) != context_.self()) return;
    auto& votes = votes_.try_emplace(v->round, replicas_, chain_).first->second;
    if (const auto qc = votes.add(v)) on_qc(qc);
    propose_if_busy();
  }

  // --- lock, and advance the round ---

  bool is_valid(const quorum_certificate& qc) const { return !qc || qc->is_by(replicas_, chain_); }

  void on_qc(const quorum_certificate& qc) {
    if (round_of(qc) <= round_of(qc_high_)) return;
    qc_high_ = qc;
    store_.put("qc_high", *qc);
    context_.event("certified", {{"round", round_of(qc)}, {"block", qc->value().block}});
    advance_round(round_of(qc) + 1);
    commit();
  }

  void advance_round(round_t r) {
    if (r <= round_) return;
    round_ = r;
    votes_.erase(votes_.begin(), votes_.lower_bound(r));
    timeouts_ = {replicas_, chain_};
    in_this_round(timeout_, &replica::time_out);
    if (leader(r) == context_.self()) in_this_round(timeout_ / 4, &replica::propose);
  }

  // --- time out ---

  /// Calls `action` after `delay`, unless the round has ended by then.
  void in_this_round(std::chrono::milliseconds delay, void (replica::*action)()) {
    self_->run_delayed(delay, [this, action, r = round_] {
      if (r == round_) (this->*action)();
    });
  }

  void time_out() {
    stop_voting(round_);
    context_.event("timed_out", {{"round", round_}});
    in_this_round(timeout_, &replica::time_out_again);
    const auto t = context_.sign(timeout{round_, qc_high_}, chain_);
    multicast(time_out_atom_v, t);
    on_timeout(t);
  }

  /// The others may still be in an earlier round, so they also get the reason for this one.
  void time_out_again() {
    if (round_of(tc_) + 1 == round_ && !tc_.empty()) multicast(advance_atom_v, tc_);
    time_out();
  }

  void on_timeout(const hanse::signed_value<timeout>& t) {
    if (!is_valid(t->qc_high)) return;
    on_qc(t->qc_high);
    if (t->round == round_) timeouts_.add(t);
    if (timeouts_.has_quorum()) {
      on_tc(timeout_certificate{timeouts_.votes()});
      if (leader(round_) != context_.self()) send(leader(round_), advance_atom_v, tc_);
    }
    propose_if_busy();
  }

  bool is_valid(const timeout_certificate& tc) const {
    hanse::collector<timeout> timeouts{replicas_, chain_};
    for (const auto& t : tc) {
      if (t->round != round_of(tc) || !is_valid(t->qc_high)) return false;
      timeouts.add(t);
    }
    return tc.empty() || (timeouts.has_quorum() && timeouts.votes().size() == tc.size());
  }

  void on_tc(const timeout_certificate& tc) {
    for (const auto& t : tc) on_qc(t->qc_high);
    if (round_of(tc) < round_) return;
    tc_ = tc;
    store_.put("tc", tc);
    advance_round(round_of(tc) + 1);
  }

  // --- commit ---

  /// Commits a certified block and its ancestors if its child is certified, too, and has the next round.
  void commit() {
    recent_.clear();
    missing_.reset();
    for (auto qc = qc_high_; !height_of(qc); qc = recent_.back()->qc) {
      const auto b = store_.get<signed_block>("block/" + qc->value().block);
      if (!b) return fetch(*qc);
      recent_.push_back(*b);
    }
    const auto is_two_chain = [](const auto& child, const auto& parent) { return child->round == parent->round + 1; };
    const auto child = std::ranges::adjacent_find(recent_, is_two_chain);
    if (child == recent_.end()) return;
    for (auto b = recent_.end() - 1; b != child; --b) execute(*b);
  }

  /// Returns the height of a certified block if it is committed.
  std::optional<height_t> height_of(const quorum_certificate& qc) const {
    return qc ? store_.get<height_t>("height/" + qc->value().block) : height_t{0};
  }

  void execute(const signed_block& b) {
    const auto height = *height_of(b->qc) + 1;
    store_.put("height/" + id_of(b), height);
    context_.event("commit", {{"height", height}, {"round", b->round}, {"block", id_of(b)}});
    for (const auto& c : b->commands) {
      if (store_.get<height_t>(key_of(c))) continue;
      store_.put(key_of(c), height); // an application would apply the command here
      std::erase(pool_, c);
      while (auto client = clients_.extract(c)) client.mapped().deliver(height);
    }
  }

  // --- catch up ---

  /// Asks any replica for a block. If no answer comes, the next certificate makes this one ask again.
  void fetch(const hanse::certificate<vote>& qc) {
    missing_ = qc->block;
    const auto any = static_cast<std::ptrdiff_t>(context_.random().below(others_.size()));
    send(std::next(others_.begin(), any)->first, fetch_atom_v, qc);
  }

  void on_fetch(quorum_certificate qc) {
    const auto sender = hanse::caller(self_).id;
    if (!others_.contains(sender) || !is_valid(qc)) return;
    std::vector<signed_block> blocks;
    for (; qc && blocks.size() < fetch_max; qc = blocks.back()->qc) {
      const auto b = store_.get<signed_block>("block/" + qc->value().block);
      if (!b) break;
      blocks.push_back(*b);
    }
    if (!blocks.empty()) send(sender, blocks_atom_v, blocks);
  }

  /// The first block must be the missing one, and each further one the parent of the one before.
  void on_blocks(const std::vector<signed_block>& blocks) {
    if (blocks.empty() || id_of(blocks.front()) != missing_) return;
    for (const auto& b : blocks) {
      if (id_of(b) != missing_) break;
      store_.put("block/" + id_of(b), b);
      if (b->qc) missing_ = b->qc->value().block;
    }
    commit();
  }

  // --- commands ---

  static std::string key_of(const command& c) {
    return "command/" + hanse::to_hex(hanse::blake2b_256(hanse::as_byte_view(c)).view());
  }

  static bool fits(const std::vector<command>& batch) {
    return batch.size() <= batch_max &&
           std::ranges::all_of(batch, [](const command& c) { return c.size() <= command_size_max; });
  }

  caf::result<height_t> submit(const command& c) {
    if (!fits({c})) return caf::make_error(caf::sec::invalid_argument, "the command is too long");
    if (const auto height = store_.get<height_t>(key_of(c))) return *height;
    if (std::max(pool_.size(), clients_.size()) >= pool_max)
      return caf::make_error(caf::sec::runtime_error, "too many commands wait; try again");
    auto answer = self_->make_response_promise<height_t>();
    clients_.emplace(c, answer);
    multicast(share_atom_v, c);
    add_to_pool(c);
    return answer;
  }

  void add_to_pool(const command& c) {
    if (!fits({c}) || pool_.size() >= pool_max || std::ranges::count(pool_, c) > 0) return;
    if (!store_.get<height_t>(key_of(c))) pool_.push_back(c);
    propose_if_busy();
  }

  /// Returns the oldest commands that no ancestor of the next block has.
  std::vector<command> next_batch() const {
    std::set<std::string_view> proposed;
    for (const auto& b : recent_) proposed.insert(b->commands.begin(), b->commands.end());
    std::vector<command> batch;
    for (const auto& c : pool_)
      if (batch.size() < batch_max && !proposed.contains(c)) batch.push_back(c);
    return batch;
  }

  template <class... Ts>
  void send(const hanse::identity& to, const Ts&... message) {
    hanse::compat::send(self_, others_.at(to), message...);
  }

  template <class... Ts>
  void multicast(const Ts&... message) {
    for (const auto& [id, handle] : others_) send(id, message...);
  }

  replica_actor::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  const std::chrono::milliseconds timeout_;
  const std::string chain_;
  std::map<hanse::identity, replica_actor> others_;
  hanse::signer_group replicas_;

  // These three are also in the store.
  round_t voted_round_ = store_.get<round_t>("voted_round", 0); ///< the last in which it has voted or timed out
  quorum_certificate qc_high_ = store_.get<hanse::certificate<vote>>("qc_high");
  timeout_certificate tc_ = store_.get<timeout_certificate>("tc", {});

  round_t round_ = 0;
  std::map<round_t, hanse::collector<vote>> votes_;
  hanse::collector<timeout> timeouts_; ///< of this round
  std::vector<signed_block> recent_;   ///< the block of qc_high_, then its ancestors that were not committed before it
  std::optional<block_id> missing_;    ///< the newest ancestor that this replica lacks
  std::vector<command> pool_;          ///< commands that are not committed, oldest first
  std::multimap<command, caf::typed_response_promise<height_t>> clients_;
};

} // namespace jolteon
