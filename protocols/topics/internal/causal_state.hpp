// The state of causal_multicast, shared by its sources: causal_multicast.cpp (publishing), causal_delivery.cpp (order),
// causal_repair.cpp (digests, wants), causal_joining.cpp. Not installed.
#pragma once

#include "hanse/protocols/topics/causal_multicast.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <deque>
#include <map>
#include <set>

namespace hanse {

using parcel_ptr = std::shared_ptr<const event_parcel>;

class causal_multicast::impl {
public:
  impl(const identity& topic, const identity& self, event_verifier& verifier, random_source& random,
       const multicast_config& config)
      : topic_(topic), self_(self), verifier_(verifier), random_(random), config_(config) {}

  /// An event in a parcel.
  struct slot {
    parcel_ptr parcel;
    std::uint32_t index = 0;
    const digest& id() const { return parcel->ids[index]; }
    std::size_t size() const { return parcel->events[index].size(); }
  };

  struct held_event {
    topic_event event;
    slot where;
    identity from;
    time_ms arrived_ms = 0;
  };

  /// An event without its body. It proves that the events before it exist, and says which others it still waits for.
  struct event_outline {
    topic_event event;
    digest id;
  };

  struct chain {
    chain_key key;
    bool verified = false;       ///< an event of it was verified
    bool is_head = false;        ///< its tip is in the past of no other event
    bool is_touched = false;     ///< in touched_
    std::uint64_t delivered = 0; ///< all events up to here were delivered
    std::optional<digest> tip;   ///< the id of event `delivered`, if known
    std::uint64_t known = 0;     ///< events up to here are said to exist
    std::uint64_t required = 0;  ///< the highest event that a held event depends on
    std::uint64_t joined_at = 0; ///< events up to here were published before this node joined
    time_ms joined_ms = 0;       ///< when members said so
    bool is_passed_over = false; ///< event `delivered` was skipped, because its publisher was unauthorised
    std::deque<slot> stored;     ///< the last delivered events, without gaps
    std::map<std::uint64_t, held_event> pending;
    std::optional<event_outline> outline; ///< of the earliest event that waits, if there was no room to hold it
    time_ms changed_ms = 0;
    time_ms published_ms = 0; ///< of the last delivered event
    // repair
    std::vector<identity> hints; ///< nodes that said that there is more, latest first
    time_ms want_at = 0;         ///< 0: nothing is missing
    time_ms since = 0;           ///< since when something is missing
    std::uint32_t attempts = 0;
    std::set<identity> refused; ///< members that said they lack it; at most refusals_max
    struct {
      time_ms until_ms = 0;
      std::uint64_t seq = 0;
    } given_up; ///< the missing event on which dependencies were last dropped
    // unreliable events
    std::uint64_t loose_top = 0;
    std::uint64_t loose_window = 0; ///< bit i: loose_top - i was seen
    std::uint64_t stored_first() const { return delivered - stored.size() + 1; }
  };

  struct local_publisher {
    std::shared_ptr<event_signer> signer;
    chain_key key;
    std::uint64_t loose_seq = 0;
    std::vector<std::pair<shared_bytes, event_mode>> queue;
    std::uint64_t confirmed = 0; ///< another node has said that it has the events up to here
  };

  // causal_multicast.cpp
  void publish_parcel(local_publisher& p, std::size_t& from, time_ms now, multicast_effects& out);
  void fold_heads(local_publisher& p, time_ms now, multicast_effects& out);
  topic_event next_event(local_publisher& p, std::uint64_t seq, const std::optional<digest>& previous, event_mode mode,
                         time_ms now);
  void seal(local_publisher& p, std::vector<bytes>& wires, std::vector<topic_event>& events, std::vector<digest>& ids,
            time_ms now, multicast_effects& out);
  void take_past(topic_event& e);
  void note_confirmed(const std::vector<chain_mark>& marks);
  std::vector<multicast_deliver> latest(std::size_t count, bool with_joins) const;

  // causal_delivery.cpp
  payload_verdict offer(const identity& from, const shared_bytes& wire, bool is_repair, time_ms now,
                        multicast_effects& out);
  std::optional<payload_verdict> screen(const event_parcel& parcel, time_ms now);
  bool is_known(const topic_event& e, const digest& id, time_ms now);
  void accept(topic_event&& e, slot&& where, const identity& from, bool is_repair, time_ms now, multicast_effects& out);
  void accept_loose(chain& c, topic_event&& e, const digest& id, multicast_effects& out);
  std::size_t weight_of(const slot& s) const;
  void hold(chain& c, topic_event&& e, slot&& where, const identity& from, time_ms now);
  static const topic_event* first_waiting(const chain& c);
  void deliver(chain& c, topic_event&& e, slot&& where, time_ms now, multicast_effects& out);
  void advance(chain& c, slot&& where, time_ms published_ms, time_ms now);
  std::uint64_t logged(const chain_key& key) const { return log_top_ ? log_top_(key) : 0; }
  bool deps_satisfied(const topic_event& e, const identity& from, time_ms arrived_ms, time_ms now);
  bool is_awaited(const identity& stranger, time_ms now);
  void pass_over(const event_dep& dep, multicast_effects& out);
  void skip_to(chain& c, std::uint64_t seq);
  static bool follows(const chain& c, const topic_event& e);
  bool drain(chain& c, time_ms now, multicast_effects& out, bool history_only);
  void drain_all(time_ms now, multicast_effects& out, bool history_only = false);
  void forget_pending(chain& c, std::uint64_t up_to = UINT64_MAX);
  void trim_store();
  void drop_oldest_stored();
  const slot* stored(const chain& c, std::uint64_t seq) const;
  chain* find(const chain_key& key);
  chain* find_or_make(const chain_key& key, bool verified);
  void evict(chain& c);
  void forget_former_publishers();
  bool is_over(const chain_key& key) const;
  void refuse_event(chain& c, const slot& next, multicast_effects& out);
  void fork(const slot& a, const slot& b, const identity& publisher, multicast_effects& out);
  void forked(const identity& publisher, fork_proof proof, multicast_effects& out);
  bool may_publish(const identity& publisher) const { return !authorised_ || authorised_(publisher); }
  void set_head(chain& c, bool is_head);

  // causal_repair.cpp
  void note_exists(chain& c, std::uint64_t seq, const identity& from, time_ms now);
  void need(chain& c, time_ms now);
  std::vector<chain_range> missing_of(const chain& c, std::size_t events_max) const;
  std::optional<identity> source_for(const chain& c);
  bool is_hopeless(const chain& c, time_ms now) const;
  void send_wants(time_ms now, multicast_effects& out);
  void give_up(chain& c, time_ms now, multicast_effects& out);
  void drop_dependencies_on(const chain& c);
  void send_digests(time_ms now, multicast_effects& out);
  std::vector<chain_mark> digest_marks(bool idle, time_ms now);
  void news(time_ms now);
  void on(const identity& from, const multicast_digest& d, time_ms now, multicast_effects& out);
  void on(const identity& from, const multicast_want& w, time_ms now, multicast_effects& out);
  void on(const identity& from, const multicast_events& e, time_ms now, multicast_effects& out);
  void on(const identity& from, const multicast_fork_notice& f, time_ms now, multicast_effects& out);
  bool spend(const identity& peer, std::uint64_t bytes, time_ms now);
  void send_fork_proof(const identity& to, const identity& publisher, time_ms now, multicast_effects& out);
  void offer_answer(const identity& from, const shared_bytes& parcel, time_ms now, multicast_effects& out);

  // causal_joining.cpp
  void on(const identity& from, const multicast_join& j, time_ms now, multicast_effects& out);
  void on(const identity& from, const multicast_welcome& w, time_ms now, multicast_effects& out);
  void tick_joining(time_ms now, multicast_effects& out);
  void settle(const std::vector<chain_mark>& marks, time_ms now, multicast_effects& out);
  void settle_by_answers(time_ms now, multicast_effects& out);
  static bool is_impossible(std::uint64_t events, time_ms published_ms, time_ms claimed_ms);
  chain* refuted_by(const chain_mark& event, time_ms published_ms);
  void drop_false_marks(const chain_mark& event, time_ms published_ms);
  std::size_t opinions_wanted() const { return std::min<std::size_t>(3, members_.size()); }

  bool is_member(const identity& node) const;
  void send(const identity& to, const multicast_control& body, multicast_effects& out) {
    out.emplace_back(peer_message{to, encode(body)});
  }

  identity topic_, self_;
  event_verifier& verifier_;
  random_source& random_;
  multicast_config config_;
  std::function<bool(const identity&)> authorised_;
  std::function<std::uint64_t(const chain_key&)> log_top_;
  multicast_stats stats_;

  std::map<chain_key, chain> chains_;
  chain* last_found_ = nullptr; ///< most parcels are of the same chain as the one before
  std::size_t rumours_ = 0;
  bool has_new_chains_ = false; ///< since the last flush
  std::map<chain_key, chain*> heads_;
  std::vector<chain*> touched_; ///< delivered since the last own event
  struct {
    std::deque<chain*> order; ///< the chains of the stored events, oldest event first; at most `store_events_max`
    std::size_t bytes = 0;
    std::size_t unbroken = 0; ///< events that were delivered since the last one was skipped
  } store_;
  std::set<chain_key> waiting_;                                                     ///< chains with pending events
  quota<> held_{config_.books.held_event_bytes.resized(config_.pending_bytes_max)}; ///< their weight, by publisher
  std::set<chain_key> needy_;                                                       ///< chains with want_at set
  std::map<identity, fork_proof> forked_;
  struct {
    std::map<identity, time_ms> since; ///< at most `rumours_max`
    std::optional<time_ms> check_at;   ///< when events that wait for them are checked again
  } strangers_;                        ///< unauthorised publishers that events depend on
  std::map<identity, local_publisher> publishers_;
  std::vector<topic_event> scratch_; ///< events of the parcel that is being read

  std::vector<identity> members_; ///< ascending
  std::vector<identity> near_;
  bool keeps_near_ = false;
  rate_limiter answered_{{config_.answer_bytes_per_second, SIZE_MAX, 1000}}; ///< bytes; only members get answers

  struct digest_state {
    rate_limiter answered;
    std::optional<time_ms> at = {};
    std::uint32_t rounds_left = 0;
    std::size_t turn = 0;
    std::uint32_t idle_rounds = 0;       ///< since the last change
    std::optional<chain_key> after = {}; ///< where the last idle digest ended
  };
  digest_state digests_{rate_limiter{{1, SIZE_MAX, config_.digest_reply_ms}}};

  bool joined_ = false;
  struct {
    bool started = false;
    bool knows_all_members = false;
    std::uint32_t history = 0, tries = 0;
    time_ms started_ms = 0;
    time_ms at = 0;                                ///< of the next try
    std::set<identity> unsettled;                  ///< members that are joining as well
    std::map<identity, multicast_welcome> settled; ///< answers of members that have joined
  } joining_;
};

} // namespace hanse
