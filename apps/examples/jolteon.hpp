// Jolteon, the two-chain HotStuff of Gelashvili et al. ("Jolteon and Ditto", 2021), as a durable engine that orders
// commands for its siblings. The replicas are the engine's committee, and fewer than a third of them may be faulty.
//
// Reading a signed value or a certificate verifies it, so the handlers only ask who has signed. A vote leaves when its
// turn has committed, so a replica that crashes remembers it.
//
// Beyond the paper's rules, a replica fetches the blocks that it has missed, and repeats its timeouts because messages
// may be lost. It keeps all committed blocks, and its pool has no share for each client.
#pragma once

#include "ordered.hpp"

#include <hanse/actors/committee.hpp>
#include <hanse/actors/durable.hpp>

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
  HANSE_FIELDS(round, block)
};

/// A quorum of votes for one block. The genesis block has round 0 and needs none.
using quorum_certificate = std::optional<hanse::certificate<vote>>;

struct timeout {
  static constexpr auto signed_as = "timeout";
  round_t round = 0;
  quorum_certificate qc_high;
  HANSE_FIELDS(round, qc_high)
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
  HANSE_FIELDS(round, qc, tc, proposed_ms, commands)
};

using signed_block = hanse::signed_value<block>;

inline round_t round_of(const quorum_certificate& qc) {
  return qc ? qc->value().round : 0;
}

inline round_t round_of(const timeout_certificate& tc) {
  return tc.empty() ? 0 : tc.front()->round;
}

inline block_id id_of(const signed_block& b) {
  return hanse::to_hex(b.hash().view());
}

class replica {
public:
  struct parameters {
    std::uint32_t timeout_ms = 1000; ///< of a round; a leader without commands waits a quarter of it
    std::string chain = "jolteon";   ///< the context of all signatures; two chains with the same keys must differ in it
    HANSE_OPTIONAL_FIELDS(timeout_ms, chain)
  };

  static constexpr auto protocol = "jolteon/1.0";
  static constexpr std::size_t command_size_max = 256;
  static constexpr std::size_t batch_max = 256; ///< commands in a block
  static constexpr std::size_t pool_max = 4096; ///< commands, and clients, that wait
  static constexpr std::size_t fetch_max = 4;   ///< blocks in one message

  replica(hanse::durable_context context, const parameters& p)
      : context_(std::move(context)), timeout_(p.timeout_ms), chain_(p.chain) {
    if (p.timeout_ms == 0) throw std::invalid_argument{"timeout_ms must be at least 1"};
    advance_round(std::max(round_of(qc_high_), round_of(tc_)) + 1);
    commit();
  }

  /// Any replica takes a command, and returns the height of the block that has committed it. A command is committed
  /// once, however often it is submitted.
  hanse::deferred<height_t> submit(const command& c) {
    if (!fits({c})) return hanse::error{hanse::errc::too_long, "the command is too long"};
    if (const auto height = store_.get<height_t>(key_of(c))) return *height;
    if (std::max(pool_.size(), clients_.size()) >= pool_max)
      return hanse::error{hanse::errc::queue_full, "too many commands wait; try again"};
    auto answer = clients_.emplace(c, hanse::deferred<height_t>{})->second;
    order(c);
    return answer;
  }

  void order(const command& c) {
    replicas_.broadcast<&replica::share>(c);
    share(c);
  }

  void share(const command& c) {
    if (!fits({c}) || pool_.size() >= pool_max || std::ranges::contains(pool_, c)) return;
    if (!store_.get<height_t>(key_of(c))) pool_.push_back(c);
    lead_if_busy();
  }

  void propose(const signed_block& b) {
    if (!b.is_by(leader(b->round), chain_) || !is_valid(b->qc) || !is_valid(b->tc)) return;
    on_qc(b->qc);
    on_tc(b->tc);
    if (b->round < round_ || b->round <= voted_round_ || !is_safe(*b) || !fits(b->commands)) return;
    store_.put("block/" + id_of(b), b);
    stop_voting(b->round);
    context_.event("voted", {{"round", b->round}, {"block", id_of(b)}});
    const auto v = context_.sign(jolteon::vote{b->round, id_of(b)}, chain_);
    if (leader(b->round + 1) == context_.self()) return vote(v);
    replicas_[leader(b->round + 1)].vote(v).send();
  }

  /// A vote may overtake its block, so the next leader also collects those of the next few rounds.
  void vote(const hanse::signed_value<jolteon::vote>& v) {
    if (v->round < round_ || v->round >= round_ + replicas_.size() || leader(v->round + 1) != context_.self()) return;
    auto& votes = votes_.try_emplace(v->round, replicas_.group(), chain_).first->second;
    if (const auto qc = votes.add(v)) on_qc(qc);
    lead_if_busy();
  }

  void time_out(const hanse::signed_value<timeout>& t) {
    if (!is_valid(t->qc_high)) return;
    on_qc(t->qc_high);
    if (t->round == round_) timeouts_.add(t);
    if (timeouts_.has_quorum()) {
      on_tc(timeout_certificate{timeouts_.votes()});
      if (leader(round_) != context_.self()) replicas_[leader(round_)].advance(tc_).send();
    }
    lead_if_busy();
  }

  void advance(const timeout_certificate& tc) {
    if (is_valid(tc)) on_tc(tc);
    lead_if_busy();
  }

  /// Sends a replica that has missed a block that block and its nearest ancestors.
  void fetch(const hanse::certificate<jolteon::vote>& newest) {
    if (!is_valid(newest)) return;
    std::vector<signed_block> found;
    for (quorum_certificate qc = newest; qc && found.size() < fetch_max; qc = found.back()->qc) {
      const auto b = store_.get<signed_block>("block/" + qc->value().block);
      if (!b) break;
      found.push_back(*b);
    }
    if (!found.empty()) replicas_[hanse::caller().id].blocks(found).send();
  }

  /// The first block must be the missing one, and each further one the parent of the one before.
  void blocks(const std::vector<signed_block>& fetched) {
    if (fetched.empty() || id_of(fetched.front()) != missing_) return;
    for (const auto& b : fetched) {
      if (id_of(b) != missing_) break;
      store_.put("block/" + id_of(b), b);
      if (b->qc) missing_ = b->qc->value().block;
    }
    commit();
  }

  HANSE_METHODS(submit, order, share, propose, vote, time_out, advance, fetch, blocks)
  HANSE_FOR_MEMBERS(order, share, propose, vote, time_out, advance, fetch, blocks)

private:
  // --- lead a round ---

  const hanse::identity& leader(round_t r) const { return replicas_.members()[r % replicas_.size()]; }

  /// A leader votes for its block at once, so it proposes only once in a round.
  void lead() {
    if (leader(round_) != context_.self() || voted_round_ >= round_) return;
    const auto tc = round_of(qc_high_) + 1 == round_ ? timeout_certificate{} : tc_;
    const auto b = context_.sign(block{round_, qc_high_, tc, context_.now_ms(), next_batch()}, chain_);
    replicas_.broadcast<&replica::propose>(b);
    propose(b);
  }

  /// Proposes if commands wait, or if the others need one more block to learn that commands are committed.
  void lead_if_busy() {
    const auto has_commands = [](const signed_block& b) { return !b->commands.empty(); };
    if (!pool_.empty() || std::ranges::any_of(recent_, has_commands)) lead();
  }

  // --- vote, lock, and advance the round ---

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

  bool is_valid(const quorum_certificate& qc) const { return !qc || qc->is_by(replicas_.group(), chain_); }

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
    timeouts_ = {replicas_.group(), chain_};
    context_.start(keep_time(r));
  }

  // --- time out ---

  hanse::task<> keep_time(round_t r) {
    co_await hanse::sleep_for(timeout_ / 4);
    if (r != round_) co_return;
    lead();
    co_await hanse::sleep_for(timeout_ - timeout_ / 4);
    for (bool is_repeat = false; r == round_; is_repeat = true) {
      // The others may still be in an earlier round, so they also get the reason for this one.
      if (is_repeat && !tc_.empty() && round_of(tc_) + 1 == r) replicas_.broadcast<&replica::advance>(tc_);
      stop_voting(r);
      context_.event("timed_out", {{"round", r}});
      const auto t = context_.sign(timeout{r, qc_high_}, chain_);
      replicas_.broadcast<&replica::time_out>(t);
      time_out(t);
      co_await hanse::sleep_for(timeout_);
    }
  }

  bool is_valid(const timeout_certificate& tc) const {
    hanse::collector<timeout> timeouts{replicas_.group(), chain_};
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
      if (!b) return ask_for(*qc);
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
      store_.put(key_of(c), height);
      for (const auto& sibling : consumers_) sibling.deliver(c).send();
      std::erase(pool_, c);
      while (auto client = clients_.extract(c)) client.mapped().set(height);
    }
  }

  /// Asks any replica for a block. If no answer comes, the next certificate makes this one ask again.
  void ask_for(const hanse::certificate<jolteon::vote>& qc) {
    missing_ = qc->block;
    const auto& others = replicas_.others();
    replicas_[others[context_.random().below(others.size())]].fetch(qc).send();
  }

  // --- commands ---

  static std::string key_of(const command& c) {
    return "command/" + hanse::to_hex(hanse::blake2b_256(hanse::as_byte_view(c)).view());
  }

  static bool fits(const std::vector<command>& batch) {
    return batch.size() <= batch_max &&
           std::ranges::all_of(batch, [](const command& c) { return c.size() <= command_size_max; });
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

  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  const std::chrono::milliseconds timeout_;
  const std::string chain_;
  const hanse::committee<replica> replicas_ = context_.committee<replica>({.reliable = false});
  const std::vector<hanse::remote<consumer>> consumers_ = context_.siblings<consumer>();

  // These three are also in the store.
  round_t voted_round_ = store_.get<round_t>("voted_round", 0); ///< the last in which it has voted or timed out
  quorum_certificate qc_high_ = store_.get<hanse::certificate<jolteon::vote>>("qc_high");
  timeout_certificate tc_ = store_.get<timeout_certificate>("tc", {});

  round_t round_ = 0;
  std::map<round_t, hanse::collector<jolteon::vote>> votes_;
  hanse::collector<timeout> timeouts_; ///< of this round
  std::vector<signed_block> recent_;   ///< the block of qc_high_, then its ancestors that were not committed before it
  std::optional<block_id> missing_;    ///< the newest ancestor that this replica lacks
  std::vector<command> pool_;          ///< commands that are not committed, oldest first
  std::multimap<command, hanse::deferred<height_t>> clients_;
};

} // namespace jolteon
