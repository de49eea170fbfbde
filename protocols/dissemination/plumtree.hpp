// "plumtree/1": sends payloads along a spanning tree of the overlay, and announcements along its other links. If a
// payload is late, the link of an announcement becomes part of the tree. The overlay is HyParView (hyparview.hpp).
// Source: Leitão, Pereira, Rodrigues, "Epidemic broadcast trees" (SRDS 2007). Beyond the paper, neighbours are scored,
// timers follow the measured round trips, and the tree changes only for a shortcut that several payloads confirm.
//
// Scores: a neighbour is banned for `ban_ms` when it has sent `invalid_max` invalid payloads, or when it has failed to
// send what it announced `broken_max` times, and at least eight times as often as it succeeded.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/dissemination/hyparview.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <deque>

namespace hanse {

/// Limits and timers.
struct plumtree_config {
  hyparview_config overlay;
  std::uint32_t optimisation_hops = 3;     ///< a link becomes part of the tree if it would have saved so many hops
  std::uint32_t optimisation_payloads = 4; ///< for so many payloads in a row; the paper has 1
  std::uint32_t announce_ms = 10;          ///< how long announcements are collected
  std::uint32_t rtt_initial_ms = 200;      ///< assumed until it is measured
  std::uint32_t graft_rtts = 10, graft_min_ms = 60; ///< time from an announcement to the first graft
  std::uint32_t regraft_min_ms = 40; ///< time to the next graft: one and a half round trips, at least this
  std::size_t seen_max = 32'768;     ///< payloads that are recognised as duplicates
  std::size_t cache_max = 2048;      ///< payloads kept for grafts
  std::size_t cache_bytes_max = 32 * 1024 * 1024;
  std::size_t missing_max = 8192; ///< announced payloads that have not come; one neighbour may have an eighth
  std::uint64_t graft_bytes_per_second = 8 << 20; ///< sent to each neighbour for grafts
  std::uint32_t invalid_max = 3;
  std::uint32_t broken_max = 12;
};

class plumtree final : public dissemination {
public:
  explicit plumtree(const dissemination_context& context, const plumtree_config& config = {});

  std::size_t cached_bytes() const noexcept { return cached_bytes_; }

  /// Drops the oldest payloads until at most so many bytes are left.
  void trim_cache(std::size_t bytes_max);

  void members_changed(const std::vector<identity>& members, time_ms now, dissemination_effects& out) override;
  void set_reachable(std::optional<std::vector<identity>> nodes) override { overlay_.set_reachable(std::move(nodes)); }
  void peer_up(const identity& peer, time_ms now, dissemination_effects& out) override {
    overlay_.peer_up(peer, now, out);
  }
  void peer_down(const identity& peer, time_ms now, dissemination_effects& out) override;
  void broadcast(const shared_bytes& payload, time_ms now, dissemination_effects& out) override;
  expected<unit> receive(const identity& from, byte_view body, time_ms now, dissemination_effects& out) override;
  void flush(time_ms now, dissemination_effects& out) override;
  void tick(time_ms now, dissemination_effects& out) override;
  std::optional<time_ms> next_timer() const override;
  std::vector<identity> neighbours() const override;
  dissemination_stats stats() const override { return stats_; }
  std::vector<identity> eager() const override;
  const hyparview& overlay() const noexcept { return overlay_; }

private:
  struct announcement {
    digest id;
    std::uint32_t hop = 0;
  };
  struct payload_entry {
    std::uint32_t hop = 0;
    shared_bytes payload;
  };
  struct peer {
    bool eager = true;
    std::vector<payload_entry> payloads;     ///< for the next flush
    std::vector<announcement> announcements; ///< for the first flush after announce_at_
    std::uint32_t invalid = 0, broken = 0, kept = 0;
    std::uint32_t shortcuts = 0; ///< its announcements in a row that showed a shorter way than the tree's
    std::size_t missing = 0;     ///< entries of missing_ that it announced first
  };
  struct seen_entry {
    std::uint32_t hop = 0;
    shared_bytes payload; ///< empty if it is not kept (any more)
    identity from;
    time_ms at = 0;
  };
  struct missing_entry {
    std::vector<std::pair<identity, std::uint32_t>> announcers; ///< not asked yet, with their hops; at most 8
    std::optional<identity> asked;
    identity first; ///< the first one that announced it, whose share of the table it uses
    time_ms due = 0;
  };

  expected<unit> receive_payloads(const identity& from, msgpack_reader& in, time_ms now, dissemination_effects& out);
  expected<unit> receive_announcements(const identity& from, msgpack_reader& in, time_ms now,
                                       dissemination_effects& out);
  expected<unit> receive_grafts(const identity& from, msgpack_reader& in, time_ms now);
  void take(const identity& from, std::uint32_t hop, shared_bytes payload, time_ms now, dissemination_effects& out);
  void forward(const digest& id, std::uint32_t hop, const shared_bytes& payload, const identity& but, time_ms now);
  void remember(const digest& id, const seen_entry& seen);
  void optimise(const identity& announcer, std::uint32_t hop, const seen_entry& seen, time_ms now,
                dissemination_effects& out);
  void send_payloads(const identity& to, peer& p, dissemination_effects& out);
  void send_announcements(const identity& to, peer& p, dissemination_effects& out);
  void graft(const identity& to, const std::vector<digest>& ids, dissemination_effects& out);
  void prune(const identity& to, dissemination_effects& out);
  using missing_table = std::map<digest, missing_entry>;
  missing_table::iterator forget_missing(missing_table::iterator at);
  void ask_for_missing(time_ms now, dissemination_effects& out);
  void broke_promise(const identity& id, time_ms now, dissemination_effects& out);
  void score_out(const identity& id, const error& why, time_ms now, dissemination_effects& out);
  void view_changed(time_ms now, dissemination_effects& out);

  dissemination_context context_;
  plumtree_config config_;
  hyparview overlay_;
  std::map<identity, peer> peers_; ///< the overlay's neighbours
  std::map<digest, seen_entry> seen_;
  std::deque<digest> seen_order_;
  std::deque<digest> cached_; ///< the ids in seen_ that have a payload
  std::size_t cached_bytes_ = 0;
  rate_limiter grafted_{{config_.graft_bytes_per_second, SIZE_MAX, 1000}};
  missing_table missing_;
  time_ms missing_due_ = UINT64_MAX; ///< at or before the first due time
  std::optional<time_ms> announce_at_;
  dissemination_stats stats_;
};

} // namespace hanse
