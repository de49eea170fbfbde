// `blocks/1`: how members of a domain exchange blocks. A node has one machine per domain. It serves blocks, stores
// blocks for others, finds out who has a block, and fetches from several members at once. block_store.hpp decides what
// is kept; content_transfer.hpp turns blocks into content.
//
// A wanted block is requested from members that are known to deliver. When none is left, random members are asked. Then
// searches go out along topics' trees and as random walks (TTL 8), and every member that has the block answers
// directly. A window limits what is under way to a member, requested or pushed, so that a slow link has no long queue
// (answer_window.hpp: LEDBAT, RFC 6298). Sources: want/have/don't-have as in Bitswap 1.2, random walks of Lv et al.,
// "Search and replication in unstructured peer-to-peer networks" (2002).
//
// In a small domain, a search also asks every member in turn, and ends when all have denied the block. A member denies
// a block by saying that it lacks it, or by refusing this node.
//
// Blocks are hashed before anything else is done with them. A member that sends wrong bytes is reported and not used
// for a while, and the block is fetched elsewhere. Stored blocks are never fetched again, so a crash loses no progress.
#pragma once

#include "hanse/domains/storage/answer_window.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/domains/storage/storage_protocol.hpp"
#include "hanse/protocols/wire/quota.hpp"

namespace hanse {

/// Limits and timers.
struct block_exchange_config {
  identity domain{};
  std::uint8_t serve_trust_min = 64; ///< trust that a member needs to be served and to store blocks here (default: 128)
  std::uint64_t fetch_lease_ms = 24 * 3600 * 1000; ///< lease on fetched blocks, kept for others and for resuming
  std::size_t wants_max = 8192;                    ///< blocks wanted at once
  std::uint32_t window_initial = 2;    ///< blocks requested from a member and not answered: 64 KiB, 0.3 s at 2 Mbit/s
  std::uint32_t window_max = 256;      ///< 8 MiB; of blocks that are known to be small, twice as many
  std::size_t ask_width = 4;           ///< members that are asked at once whether they have a block
  std::size_t walks = 2;               ///< random walks per search
  std::size_t search_trees = 8;        ///< trees per search, drawn at random
  std::size_t tree_width = 8;          ///< neighbours in one tree that a search goes to
  std::uint32_t search_wait_ms = 1000; ///< wait for answers in the first round; doubles with each round
  std::uint32_t search_rounds_max = 6; ///< then the block is given up, after about a minute
  std::size_t serve_names_max = 1024;  ///< names that one member may wait for (four windows); more are refused
  std::size_t serve_names_all_max = 16 * 1024; ///< the same for all members together, in equal shares
  std::size_t serve_bytes_step = 1024 * 1024;  ///< bytes sent between two ticks; with more, the link idles meanwhile
  std::size_t serve_bytes_turn = 512 * 1024;   ///< bytes sent to one member before it is the next one's turn
  std::uint32_t asked_names_per_s = 16 * 1024; ///< names looked up for the asks of one member: 80 ms of work per second
  std::size_t early_max = 64;                  ///< requests kept from nodes that are not known as members yet
  std::size_t early_of_one_max = 4;
  std::uint32_t early_ms = 2000;      ///< how long they are kept; a new member is usually known here within 50 ms
  std::size_t flood_max = 4096;       ///< dropped names, or searches, per second before a member is reported
  std::uint32_t searches_per_s = 200; ///< searches forwarded per second for one member
  std::size_t members_max = 4096;     ///< further ones are ignored
  std::size_t trees_max = 256;        ///< topics whose trees are used for searches
  std::uint32_t slow_link_bytes_per_s = 32 * 1024; ///< assumed for a link until its first answer
  std::uint32_t rest_ms = 5000;                    ///< first pause for a member that does not answer; doubles
  std::uint64_t penalty_ms = 600'000;              ///< how long a member that sent wrong data is not used
  std::size_t nonces_max = 4096;                   ///< searches that are remembered, to drop copies
  std::size_t pushes_max = 8;                      ///< puts under way to one member
  std::size_t push_bytes_initial = 64 * 1024;      ///< their bytes, at first: two blocks
  std::size_t push_bytes_max = 4 * message_bytes_max;
  std::uint32_t push_tries_max = 5;
  std::uint32_t push_tries_absent_max = 2; ///< to a member that has shown no sign of life; these take about 10 s
  std::uint32_t refusal_ms = 60'000;       ///< how long a member whose push has failed is the last candidate
  std::size_t recent_max = 256;            ///< fetched blocks kept in memory for readers: 8 MiB
  std::size_t acks_max = 256;              ///< puts of others that wait for the commit; more are refused
  /// How long the progress of a link excuses a missing answer. Longer: a member that trickles delays a get for longer.
  std::uint32_t slow_link_patience_ms = 60'000;
};

/// storage_protocol documents the functions of the interface.
class block_exchange final : public storage_protocol {
public:
  /// `store` and `random` must outlive it. `key` is the node's: it signs receipts.
  block_exchange(block_store& store, key_pair key, random_source& random, const block_exchange_config& config);

  void set_member(const identity& node, std::uint8_t trust) override;
  void drop_member(const identity& node, block_effects& out) override;
  void allow_store(const identity& node, bool allowed) override;
  void peer_up(const identity& node) override;
  void peer_down(const identity& node, time_ms now, block_effects& out) override;
  void member_refuses(const identity& node, const error& why, time_ms now, block_effects& out) override;
  void set_block_sources(const std::optional<std::set<identity>>& sources) override;
  void set_tree(const identity& topic, std::vector<identity> neighbours) override;
  expected<unit> want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                      block_effects& out) override;
  expected<unit> want_small(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                            block_effects& out) override;
  void unwant(const digest& name) override;
  std::optional<bytes> take_recent(const digest& name) override;
  expected<unit> push(const identity& to, std::uint64_t token, std::vector<digest> names, time_ms until, time_ms now,
                      block_effects& out) override;
  expected<unit> receive(const identity& from, byte_view body, time_ms now, block_effects& out) override;
  void tick(time_ms now, block_effects& out) override;
  std::optional<time_ms> next_timer() const override;
  std::vector<identity> candidates(time_ms now) override;
  error why_members_are_left_out() const override;
  std::size_t push_room(const identity& to) const override;
  const storage_stats& stats() const noexcept override { return stats_; }

  const identity& domain() const noexcept { return config_.domain; }
  std::size_t wanted() const noexcept { return wants_.size(); }

private:
  struct flight {
    time_ms sent = 0;
    std::uint64_t ahead = 0; ///< units under way when it was sent, including itself
    bool is_small = false;
  };
  struct push_under_way {
    std::uint64_t token = 0;
    std::vector<digest> names;
    time_ms until = 0, begun = 0, sent = 0;
    std::uint64_t bytes = 0, ahead = 0; ///< as in flight
    std::uint32_t tries = 0;
  };
  struct member {
    std::uint8_t trust = 0;
    bool may_store = true;
    bool is_present = false; ///< a link has come up, or a message has come, since its last link went down
    // requests to this member
    std::map<digest, flight> flights;
    answer_window window; ///< of blocks
    bool gives = false;   ///< it has delivered a block, or said that it has one
    std::uint32_t failures = 0;
    time_ms asked = 0, heard = 0, idle_until = 0, punished_until = 0;
    error refusal;                   ///< why it has last refused this node
    std::uint64_t refused_below = 0; ///< it holds for wanted blocks with a lower `order`; 0: it has ended
    // pushes to this member
    std::map<std::uint64_t, push_under_way> pushes;
    std::uint64_t pushed_bytes = 0; ///< bytes of all pushes
    time_ms push_heard = 0, refuses_until = 0;
    answer_window push_window; ///< of bytes
    // requests from this member
    std::deque<digest> queue;
    std::set<digest> queued;
    std::uint64_t dropped = 0;
    time_ms second = 0;
    std::uint32_t searches = 0;
    std::uint64_t asked_names = 0;
  };
  /// A request that arrived before its sender was known as a member.
  struct early_request {
    identity from;
    bytes body;
    time_ms until = 0;
  };
  struct wanted_block {
    std::uint64_t order = 0;
    std::uint32_t wishes = 1;     ///< calls of `want` minus calls of `unwant`
    std::optional<identity> from; ///< the member that it was requested from
    std::set<identity> has;       ///< members that said that they have it
    std::set<identity> lacks;     ///< members that lack it or did not answer; cleared in each round
    std::set<identity> denied;    ///< the `sources_` that have said that they lack it, in any round
    time_ms gives_up_at = 0;      ///< set while all sources deny it
    bool timed_out = false;       ///< a request timed out, so an answer may belong to an earlier request
    bool is_small = false;
    std::uint32_t round = 0;
    time_ms round_ends = 0;
  };
  struct pending_ack {
    std::uint64_t batch;
    identity to;
    std::uint64_t id;
    errc code;
    time_ms until;
    std::vector<digest> names;
  };
  using members = std::map<identity, member>;

  // block_exchange.cpp
  bool usable(const member& m, time_ms now) const noexcept;
  void draw(std::vector<identity>& from, std::size_t count);
  std::vector<identity> some_members(std::size_t count, const std::set<identity>& except);
  std::vector<identity> along(const identity& topic, const std::set<identity>& except);
  void misbehaved(const identity& node, error why, time_ms now, block_effects& out);
  void end_pushes(const identity& node, member& m, const error& why, block_effects& out);
  void fail(const error& why, block_effects& out);
  void send(const identity& to, const block_message& m, block_effects& out);
  expected<unit> hold(const identity& from, byte_view body, time_ms now);
  error refuse_distrusted(const identity& from, byte_view body, block_effects& out);
  error distrust_of(const identity& node) const;
  void hear_early(time_ms now, block_effects& out);

  // block_fetch.cpp
  expected<unit> add_wants(std::span<const digest> names, bool are_small, std::span<const identity> providers,
                           time_ms now, block_effects& out);
  static std::uint64_t load_of(const member& m);
  void forget(const digest& name);
  expected<unit> on(const identity& from, const blocks_answer& m, time_ms now, block_effects& out);
  expected<unit> on(const identity& from, const blocks_presence& m, time_ms now, block_effects& out);
  void remember(const named_block& b);
  void delivered(member& m, const digest& name, const wanted_block& w, time_ms now);
  void land(wanted_block& w, const digest& name);
  void arrived(const digest& name, const identity& from, block_effects& out);
  void give_up_flights(member& m, const identity& who);
  bool is_on_slow_link(const internal::path_state& path, time_ms sent, time_ms limit, time_ms now) const;
  void time_out(time_ms now, block_effects& out);
  void pump(time_ms now, block_effects& out);
  bool fill(const identity& who, member& m, time_ms now, block_effects& out);
  bool somebody_may_give(const wanted_block& w, time_ms now) const;
  void note_denial(wanted_block& w, const identity& who) const;
  bool denies(const identity& who, const wanted_block& w) const;
  bool do_all_sources_deny(const wanted_block& w) const;
  error why_missing(const wanted_block& w) const;
  std::vector<identity> members_to_ask(const std::vector<digest>& names, bool far);
  void look_around(time_ms now, block_effects& out);
  void ask_fresh(time_ms now, block_effects& out);
  void search(const std::vector<digest>& names, bool far, time_ms now, block_effects& out);

  // block_serve.cpp
  expected<unit> on(const identity& from, const blocks_get& m, time_ms now, block_effects& out);
  expected<unit> on(const identity& from, const blocks_ask& m, time_ms now, block_effects& out);
  expected<unit> on(const identity& from, const blocks_search& m, time_ms now, block_effects& out);
  expected<unit> on(const identity& from, const blocks_put& m, time_ms now, block_effects& out);
  expected<unit> on(const identity& from, const blocks_stored& m, time_ms now, block_effects& out);
  member& asking(const identity& from, time_ms now);
  void forget_queue(const identity& who, member& m);
  void serve(block_effects& out);
  std::size_t serve_one(const identity& to, std::size_t bytes_max, block_effects& out);
  void acknowledge(block_effects& out);
  expected<blocks_put> read_push(std::uint64_t id, const push_under_way& p, std::vector<bytes>& kept);
  void time_out_pushes(const identity& who, member& m, time_ms now, block_effects& out);
  expected<std::vector<digest>> split_present(const std::vector<digest>& names, std::vector<digest>& missing);

  key_pair key_;
  random_source* random_;
  block_exchange_config config_;
  members members_;
  std::optional<std::set<identity>> sources_;       ///< see set_block_sources; also nothing in a large domain
  std::map<identity, std::vector<identity>> trees_; ///< neighbours, by topic
  std::map<digest, wanted_block> wants_;
  std::map<std::uint64_t, digest> open_; ///< wanted and not requested from anybody, in the order of need
  std::uint64_t next_order_ = 1, next_push_ = 1;
  std::map<digest, bytes> recent_;
  std::deque<digest> recent_order_; ///< may still name blocks that were taken
  std::deque<pending_ack> acks_;
  std::set<std::uint64_t> nonces_;
  std::deque<std::uint64_t> nonce_order_;
  std::set<identity> waiting_;   ///< members with a queue
  quota<> waiting_names_;        ///< in all their queues
  std::size_t served_bytes_ = 0; ///< since the last tick
  std::optional<identity> served_last_;
  std::deque<early_request> early_;
  std::vector<identity> fresh_; ///< members that are new since the last tick; at most ask_width
  storage_stats stats_;
  bool failed_ = false;
  time_ms ticked_ = 0;
};

} // namespace hanse
