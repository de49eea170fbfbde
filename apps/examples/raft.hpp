// Raft (Ongaro and Ousterhout 2014, figure 2) as a durable engine that replicates numbers by key. The servers are the
// engine's peers. It has no snapshots and no changes of membership.
//
// The paper asks a server to update stable storage before it responds. A durable engine needs no code for that,
// because the messages of a turn leave when its writes have committed.
#pragma once

#include <hanse/actors/durable.hpp>

#include <caf/typed_response_promise.hpp>

#include <algorithm>
#include <map>
#include <set>

namespace raft {

using term_t = std::uint64_t;
using index_t = std::uint64_t;

/// An entry of the log. One without a value only reads.
struct entry {
  term_t term = 0;
  std::string key = {};
  std::optional<std::int64_t> value = {};
};

template <class Inspector>
bool inspect(Inspector& f, entry& x) {
  return f.object(x).fields(f.field("term", x.term), f.field("key", x.key), f.field("value", x.value));
}

} // namespace raft

CAF_BEGIN_TYPE_ID_BLOCK(raft_types, caf::first_custom_type_id + 1500)
CAF_ADD_TYPE_ID(raft_types, (raft::entry))
CAF_ADD_TYPE_ID(raft_types, (std::vector<raft::entry>))
CAF_ADD_ATOM(raft_types, raft, put_atom)
CAF_ADD_ATOM(raft_types, raft, get_atom)
CAF_ADD_ATOM(raft_types, raft, request_vote_atom)
CAF_ADD_ATOM(raft_types, raft, grant_vote_atom)
CAF_ADD_ATOM(raft_types, raft, append_entries_atom)
CAF_ADD_ATOM(raft_types, raft, append_result_atom)
CAF_END_TYPE_ID_BLOCK(raft_types)

namespace raft {

/// Any server takes `put` and `get`, which return the key's value. A key begins with the value 0.
using server_actor =
    caf::typed_actor<caf::result<std::int64_t>(put_atom, std::string, std::int64_t),
                     caf::result<std::int64_t>(get_atom, std::string),
                     caf::result<void>(request_vote_atom, term_t, index_t last_index, term_t last_term),
                     caf::result<void>(grant_vote_atom, term_t),
                     caf::result<void>(append_entries_atom, term_t, index_t previous, term_t previous_term,
                                       std::vector<entry>, index_t committed),
                     caf::result<void>(append_result_atom, term_t, bool success, index_t last_index)>;

} // namespace raft

HANSE_PROTOCOL(raft::server_actor, "raft/1.0")

namespace raft {

class server {
public:
  static constexpr std::chrono::milliseconds heartbeat{100};
  static constexpr hanse::time_ms election_ms = 500; ///< the timeout is between this and twice this
  static constexpr std::size_t batch_max = 64;       ///< entries in one message
  static constexpr std::size_t key_size_max = 256;

  server(server_actor::pointer self, hanse::durable_context context) : self_(self), context_(std::move(context)) {
    for (const auto& [name, id] : context_.peers())
      if (id != context_.self()) others_[id].handle = context_.remote<server_actor>(id, {.reliable = false});
  }

  server_actor::behavior_type make_behavior() {
    postpone_election();
    tick();
    return {
        [this](put_atom, const std::string& key, std::int64_t value) {
          return propose({term(), key, value});
        },
        [this](get_atom, const std::string& key) {
          return propose({term(), key});
        },
        [this](request_vote_atom, term_t their_term, index_t their_index, term_t their_last_term) {
          if (is_current(their_term)) consider_vote(their_index, their_last_term);
        },
        [this](grant_vote_atom, term_t their_term) {
          if (is_current(their_term) && !votes_.empty()) count_vote(sender());
        },
        [this](append_entries_atom, term_t their_term, index_t previous, term_t previous_term,
               const std::vector<entry>& entries, index_t committed) {
          if (is_current(their_term))
            append(previous, previous_term, entries, committed);
          else if (others_.contains(sender())) // an old leader learns the new term
            send(sender(), append_result_atom_v, term(), false, applied());
        },
        [this](append_result_atom, term_t their_term, bool success, index_t their_index) {
          if (is_current(their_term) && is_leader()) take_result(success, their_index);
        },
    };
  }

private:
  struct follower {
    server_actor handle;
    index_t next = 1, matched = 0;
  };

  term_t term() const { return store_.get<term_t>("term", 0); }
  index_t last_index() const { return store_.get<index_t>("last_index", 0); }
  index_t applied() const { return store_.get<index_t>("applied", 0); }
  entry log(index_t i) const { return store_.get<entry>(hanse::numbered_key("log/", i), {}); }

  void write_last(index_t i, const entry& e) {
    store_.put(hanse::numbered_key("log/", i), e);
    store_.put("last_index", i);
  }

  void vote_for(const hanse::identity& candidate) {
    store_.put("voted_for", candidate);
    context_.event("voted", {{"term", term()}, {"for", candidate}});
    postpone_election();
  }

  hanse::identity sender() const { return hanse::caller(self_).id; }
  bool is_leader() const { return leader_ == context_.self(); }
  std::size_t majority() const { return (others_.size() + 1) / 2 + 1; }

  template <class... Ts>
  void send(const hanse::identity& to, Ts... message) {
    hanse::compat::send(self_, others_.at(to).handle, std::move(message)...);
  }

  // --- elections ---

  void postpone_election() { election_at_ms_ = context_.now_ms() + election_ms + context_.random().below(election_ms); }

  void tick() {
    if (is_leader())
      replicate_to_all();
    else if (context_.now_ms() >= election_at_ms_)
      stand_for_election();
    self_->run_delayed(heartbeat, [this] { tick(); });
  }

  void begin_term(term_t next) {
    store_.put("term", next);
    store_.erase("voted_for");
    leader_ = {};
    votes_.clear();
  }

  /// Whether a server of the current term has sent the message. A later term becomes the current one.
  bool is_current(term_t their_term) {
    if (!others_.contains(sender())) return false;
    if (their_term > term()) begin_term(their_term);
    return their_term == term();
  }

  void stand_for_election() {
    begin_term(term() + 1);
    vote_for(context_.self());
    for (const auto& [id, other] : others_) send(id, request_vote_atom_v, term(), last_index(), log(last_index()).term);
    count_vote(context_.self());
  }

  void consider_vote(index_t their_index, term_t their_last_term) {
    const bool is_up_to_date =
        std::pair{their_last_term, their_index} >= std::pair{log(last_index()).term, last_index()};
    if (!is_up_to_date || store_.get("voted_for", sender()) != sender()) return;
    vote_for(sender());
    send(sender(), grant_vote_atom_v, term());
  }

  void count_vote(const hanse::identity& voter) {
    votes_.insert(voter);
    if (votes_.size() < majority()) return;
    votes_.clear();
    leader_ = context_.self();
    context_.event("leader", {{"term", term()}});
    for (auto& [id, other] : others_) other = {other.handle, last_index() + 1, 0};
    extend_log({term()}); // entries of earlier terms commit only with one of this term
  }

  // --- replication ---

  caf::result<std::int64_t> propose(const entry& e) {
    if (e.key.size() > key_size_max) return caf::make_error(caf::sec::invalid_argument, "the key is too long");
    if (!leader_) return caf::make_error(caf::sec::runtime_error, "there is no leader; try again");
    auto answer = self_->make_response_promise<std::int64_t>();
    if (is_leader()) {
      clients_.emplace(last_index() + 1, std::pair{e.term, answer});
      extend_log(e);
    } else if (e.value) {
      answer.delegate(others_.at(leader_).handle, put_atom_v, e.key, *e.value);
    } else {
      answer.delegate(others_.at(leader_).handle, get_atom_v, e.key);
    }
    return answer;
  }

  void extend_log(const entry& e) {
    write_last(last_index() + 1, e);
    replicate_to_all();
    commit_replicated();
  }

  void replicate_to_all() {
    for (auto& [id, other] : others_) replicate(id, other);
  }

  void replicate(const hanse::identity& id, follower& other) {
    const auto previous = other.next - 1;
    std::vector<entry> entries;
    while (other.next <= last_index() && entries.size() < batch_max) entries.push_back(log(other.next++));
    send(id, append_entries_atom_v, term(), previous, log(previous).term, std::move(entries), applied());
  }

  void append(index_t previous, term_t previous_term, const std::vector<entry>& entries, index_t committed) {
    leader_ = sender();
    votes_.clear();
    postpone_election();
    if (previous > last_index() || log(previous).term != previous_term)
      return send(leader_, append_result_atom_v, term(), false, applied());
    auto i = previous;
    for (const auto& e : entries)
      if (++i > last_index() || log(i).term != e.term) write_last(i, e);
    apply_up_to(std::min(committed, i));
    send(leader_, append_result_atom_v, term(), true, i);
  }

  /// `their_index` is an entry up to which the follower's log is the leader's.
  void take_result(bool success, index_t their_index) {
    auto& other = others_.at(sender());
    if (success) {
      other.matched = std::max(other.matched, their_index);
      commit_replicated();
    } else {
      other.next = std::max(other.matched, std::min(their_index, last_index())) + 1;
    }
    if (other.next <= last_index()) replicate(sender(), other);
  }

  void commit_replicated() {
    std::vector<index_t> matched{last_index()};
    for (const auto& [id, other] : others_) matched.push_back(other.matched);
    std::sort(matched.rbegin(), matched.rend());
    if (const auto i = matched[majority() - 1]; log(i).term == term()) apply_up_to(i);
  }

  void apply_up_to(index_t committed) {
    for (auto i = applied() + 1; i <= committed; ++i) {
      const auto e = log(i);
      if (e.value) store_.put("value/" + e.key, *e.value);
      store_.put("applied", i);
      context_.event("applied", {{"index", i}, {"term", e.term}});
      while (auto client = clients_.extract(i)) {
        auto& [proposed_in, answer] = client.mapped();
        if (proposed_in == e.term)
          answer.deliver(store_.get<std::int64_t>("value/" + e.key, 0));
        else
          answer.deliver(caf::make_error(caf::sec::runtime_error, "another leader took over; try again"));
      }
    }
  }

  server_actor::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  std::map<hanse::identity, follower> others_;
  hanse::identity leader_;          ///< of the current term, if it is known
  std::set<hanse::identity> votes_; ///< empty unless this server is a candidate
  hanse::time_ms election_at_ms_ = 0;
  std::multimap<index_t, std::pair<term_t, caf::typed_response_promise<std::int64_t>>> clients_;
};

} // namespace raft
