// Raft (Ongaro and Ousterhout 2014, figure 2) as a durable engine that replicates numbers by key. The servers are the
// engine's committee. It also orders commands for its siblings. It has no snapshots and no changes of membership.
//
// The paper asks a server to update stable storage before it responds. A durable engine needs no code for that,
// because the messages of a turn leave when its writes have committed.
#pragma once

#include "ordered.hpp"

#include <hanse/actors/committee.hpp>
#include <hanse/actors/durable.hpp>

#include <algorithm>
#include <map>
#include <set>

namespace raft {

using term_t = std::uint64_t;
using index_t = std::uint64_t;

/// An entry of the log. One without a value or a command only reads.
struct entry {
  term_t term = 0;
  std::string key = {};
  std::optional<std::int64_t> value = {};
  std::string command = {};
  HANSE_FIELDS(term, key, value)
  HANSE_OPTIONAL_FIELDS(command)
};

class server {
public:
  static constexpr auto protocol = "raft/1.0";
  static constexpr std::chrono::milliseconds heartbeat{100};
  static constexpr hanse::time_ms election_ms = 500; ///< the timeout is between this and twice this
  static constexpr std::size_t batch_max = 64;       ///< entries in one message
  static constexpr std::size_t key_size_max = 256;

  explicit server(hanse::durable_context context) : context_(std::move(context)) { context_.start(keep_time()); }

  /// Any server takes `put` and `get`, which return the key's value. A key begins with the value 0.
  hanse::deferred<std::int64_t> put(std::string key, std::int64_t value) { return propose({term(), key, value}); }
  hanse::deferred<std::int64_t> get(std::string key) { return propose({term(), key}); }

  void order(const std::string& command) {
    if (!leader_ || command.size() > key_size_max) return;
    is_leader() ? extend_log({.term = term(), .command = command}) : servers_[leader_].order(command).send();
  }

  void request_vote(term_t their_term, index_t their_index, term_t their_last_term) {
    const bool is_up_to_date = std::pair{their_last_term, their_index} >= std::pair{last_term(), last_index()};
    if (!is_current(their_term) || !is_up_to_date || store_.get("voted_for", sender()) != sender()) return;
    vote_for(sender());
    servers_[sender()].grant_vote(term()).send();
  }

  void grant_vote(term_t their_term) {
    if (is_current(their_term) && !votes_.empty()) count_vote(sender());
  }

  void append_entries(term_t their_term, index_t previous, term_t previous_term, const std::vector<entry>& entries,
                      index_t committed) {
    const auto leader = servers_[sender()];
    if (!is_current(their_term)) return leader.append_result(term(), false, applied()).send(); // it learns the new term
    leader_ = sender();
    votes_.clear();
    postpone_election();
    if (previous > last_index() || log(previous).term != previous_term)
      return leader.append_result(term(), false, applied()).send();
    auto i = previous;
    for (const auto& e : entries)
      if (++i > last_index() || log(i).term != e.term) write_last(i, e);
    apply_up_to(std::min(committed, i));
    leader.append_result(term(), true, i).send();
  }

  /// `their_index` is an entry up to which the follower's log is the leader's.
  void append_result(term_t their_term, bool success, index_t their_index) {
    if (!is_current(their_term) || !is_leader()) return;
    auto& other = followers_.at(sender());
    if (success) {
      other.matched = std::max(other.matched, their_index);
      commit_replicated();
    } else {
      other.next = std::max(other.matched, std::min(their_index, last_index())) + 1;
    }
    if (other.next <= last_index()) replicate(sender());
  }

  HANSE_METHODS(put, get, order, request_vote, grant_vote, append_entries, append_result)
  HANSE_FOR_MEMBERS(order, request_vote, grant_vote, append_entries, append_result)

private:
  struct follower {
    index_t next = 1, matched = 0;
  };

  term_t term() const { return store_.get<term_t>("term", 0); }
  index_t last_index() const { return store_.get<index_t>("last_index", 0); }
  term_t last_term() const { return log(last_index()).term; }
  index_t applied() const { return store_.get<index_t>("applied", 0); }
  entry log(index_t i) const { return store_.get<entry>(hanse::numbered_key("log/", i), {}); }

  static hanse::identity sender() { return hanse::caller().id; }
  bool is_leader() const { return leader_ == context_.self(); }

  // --- elections ---

  void postpone_election() { election_at_ms_ = context_.now_ms() + election_ms + context_.random().below(election_ms); }

  hanse::task<> keep_time() {
    postpone_election();
    while (true) {
      co_await hanse::sleep_for(heartbeat);
      if (is_leader())
        replicate_to_all();
      else if (context_.now_ms() >= election_at_ms_)
        stand_for_election();
    }
  }

  void begin_term(term_t next) {
    store_.put("term", next);
    store_.erase("voted_for");
    leader_ = {};
    votes_.clear();
    clients_.clear(); // they get `in_doubt`, because the next leader may still commit their entries
  }

  /// Whether a message is of the current term. A later term becomes the current one.
  bool is_current(term_t their_term) {
    if (their_term > term()) begin_term(their_term);
    return their_term == term();
  }

  void stand_for_election() {
    begin_term(term() + 1);
    vote_for(context_.self());
    servers_.broadcast<&server::request_vote>(term(), last_index(), last_term());
    count_vote(context_.self());
  }

  void vote_for(const hanse::identity& candidate) {
    store_.put("voted_for", candidate);
    context_.event("voted", {{"term", term()}, {"for", candidate}});
    postpone_election();
  }

  void count_vote(const hanse::identity& voter) {
    votes_.insert(voter);
    if (votes_.size() < servers_.quorum()) return;
    votes_.clear();
    leader_ = context_.self();
    context_.event("leader", {{"term", term()}});
    for (const auto& id : servers_.others()) followers_[id] = {last_index() + 1, 0};
    extend_log({term()}); // entries of earlier terms commit only with one of this term
  }

  // --- replication ---

  hanse::deferred<std::int64_t> propose(const entry& e) {
    if (e.key.size() > key_size_max) return hanse::error{hanse::errc::too_long, "the key is too long"};
    if (!leader_) return hanse::error{hanse::errc::not_found, "there is no leader; try again"};
    if (!is_leader()) return e.value ? servers_[leader_].put(e.key, *e.value) : servers_[leader_].get(e.key);
    auto answer = clients_[last_index() + 1];
    extend_log(e);
    return answer;
  }

  void write_last(index_t i, const entry& e) {
    store_.put(hanse::numbered_key("log/", i), e);
    store_.put("last_index", i);
  }

  void extend_log(const entry& e) {
    write_last(last_index() + 1, e);
    replicate_to_all();
    commit_replicated();
  }

  void replicate_to_all() {
    for (const auto& id : servers_.others()) replicate(id);
  }

  void replicate(const hanse::identity& id) {
    auto& other = followers_.at(id);
    const auto previous = other.next - 1;
    std::vector<entry> entries;
    while (other.next <= last_index() && entries.size() < batch_max) entries.push_back(log(other.next++));
    servers_[id].append_entries(term(), previous, log(previous).term, std::move(entries), applied()).send();
  }

  void commit_replicated() {
    std::vector<index_t> matched{last_index()};
    for (const auto& [id, other] : followers_) matched.push_back(other.matched);
    std::ranges::sort(matched, std::greater{});
    if (const auto i = matched[servers_.quorum() - 1]; log(i).term == term()) apply_up_to(i);
  }

  void apply_up_to(index_t committed) {
    for (auto i = applied() + 1; i <= committed; ++i) {
      const auto e = log(i);
      if (e.value) store_.put("value/" + e.key, *e.value);
      if (!e.command.empty())
        for (const auto& c : consumers_) c.deliver(e.command).send();
      store_.put("applied", i);
      context_.event("applied", {{"index", i}, {"term", e.term}});
      if (const auto client = clients_.extract(i)) client.mapped().set(store_.get<std::int64_t>("value/" + e.key, 0));
    }
  }

  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  hanse::committee<server> servers_ = context_.committee<server>({.reliable = false}).with_majority();
  std::vector<hanse::remote<consumer>> consumers_ = context_.siblings<consumer>();
  std::map<hanse::identity, follower> followers_; ///< of this term's leader
  hanse::identity leader_;                        ///< of the current term, if it is known
  std::set<hanse::identity> votes_;               ///< empty unless this server is a candidate
  hanse::time_ms election_at_ms_ = 0;
  std::map<index_t, hanse::deferred<std::int64_t>> clients_; ///< of this term's leader, by their entries
};

} // namespace raft
