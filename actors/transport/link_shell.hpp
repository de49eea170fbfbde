// The actor around one link. It owns the link's socket, signs and verifies messages, and so relieves the router's
// thread. It signs one batch of messages at a time. Messages that arrive meanwhile form the next batch, so an idle link
// adds no delay. For mem://, it writes to the peer's link directly.
#pragma once

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/mem_network.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/sockets/internal/black_holes.hpp"
#include "hanse/actors/sockets/internal/lead_packets.hpp"
#include "hanse/actors/sockets/internal/socket_gauge.hpp"
#include "hanse/actors/sockets/stream_socket.hpp"
#include "hanse/actors/transport/internal/frame_quota.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/link/link_backlog.hpp"
#include "hanse/transport/link/link_debt.hpp"
#include "hanse/transport/link/link_stop.hpp"
#include "hanse/transport/link/outbox.hpp"
#include "hanse/transport/session/tls_session.hpp"

#include <caf/stateful_actor.hpp>

#include <atomic>
#include <deque>
#include <mutex>
#include <unordered_set>

namespace hanse {

inline constexpr std::size_t link_under_way_max = 4 << 20; ///< bytes received but not handled; then reading pauses
inline constexpr std::uint32_t last_bytes_ms = 5000;       ///< how long a link that has ended may still write

/// Makes TLS sessions that prove `key`. Errors: those of tls_context::make.
expected<session_maker> tls_sessions(const key_pair& key);

/// What the links of a node hold together. Thread-safe.
struct link_memory {
  explicit link_memory(std::size_t bound);

  const std::size_t bound;               ///< of the node's memory; 0: none
  std::atomic<std::size_t> unsent{0};    ///< bytes in the outboxes
  std::atomic<std::size_t> unhandled{0}; ///< bytes that were received and are under way
  /// The quotas of a bounded node. A direct link carries the relayed frames, so those must not use up its quota.
  internal::frame_quota direct_frames, relayed_frames;
  internal::black_hole_table black_holes;
};

/// The connection to the peer.
struct link_wire {
  std::uint64_t id = 0; ///< of the link
  int fd = -1;          ///< a connected socket, which the link then owns; -1 for mem://
  std::shared_ptr<socket_poller> poller;
};

struct link_peers {
  router_actor router;
  transport_actor transport;
  std::shared_ptr<link_memory> memory;
  /// Peers are found by host and port, so `wrong_peer` follows each restart of a server. The router still reports it
  /// for a peer whose identity the program has named.
  bool may_change_identity = false;
  /// See lead_packets.hpp. Only for peers that wait as long for the rest of a frame as for any input, because a lead
  /// would make the others close a stalled link earlier.
  bool sends_leads = false;
};

class link_shell {
public:
  using pointer = link_actor::pointer;
  static inline const char* name = "hanse.link";

  /// Without `node_key`, each source signs its own batches.
  link_shell(pointer self, services_ptr services, link_role role, const session_maker& sessions, link_config config,
             link_wire wire, link_peers peers, std::optional<key_pair> node_key = {});
  ~link_shell();
  link_shell(const link_shell&) = delete;
  link_shell& operator=(const link_shell&) = delete;

  link_actor::behavior_type make_behavior();

private:
  /// The number of received bytes that are still being handled. Shared with the messages that came in them.
  struct work_under_way {
    std::atomic<std::size_t> bytes{0};
    std::atomic<std::size_t> bytes_max{link_under_way_max}; ///< as of the last pause
    std::atomic<std::uint32_t> cost_ms{0}; ///< what handled messages have cost, until it is added to the debt
    std::atomic<bool> paused{false};       ///< reading pauses until half of the bytes are handled and the debt is paid
    std::atomic<bool> is_idle{false};      ///< the next read is short, so the poller's thread may do it
  };

  struct advert_slice {
    std::vector<bytes> wires;
    credit_ptr charged; ///< for their whole frame
  };

  void watch_socket();
  void set_far(caf::strong_actor_ptr far);
  void take(std::vector<outbound> messages);
  std::vector<outbound> take_beyond_share(std::vector<outbound>& messages) const;
  void count_unsent();
  void send_later();
  void give_back_unsent();
  bool is_output_full();
  void send_waiting(bool at_any_rate = false);
  void ask_receipt_if_due(link_effects& effects);
  void follow_input(link_effects& effects, time_ms now);
  void follow_backlog(link_effects& effects);
  void close(const error& why, bool graceful);
  void note_cargo(const std::vector<outbound>& messages);
  internal::peer_machine ask_peer_machine();
  void probe_if_due(link_effects& effects);
  void tick();
  time_ms last_activity_ms() const;
  time_ms stop_deadline() const;
  void report_loss();
  void finish_stop_if_due(link_effects& effects);
  void abandon_backlog(link_effects& effects);
  template <class F>
  void run(F input);
  void perform(link_effects& effects);
  bytes payload_of(const key_pair& key, std::span<const message_burst> messages, bytes buffer);
  std::vector<opened_burst> open_with_signature(const shared_bytes& payload);
  std::vector<opened_burst> open_without_signature(const shared_bytes& payload);
  std::vector<opened_burst> refuse_payload(const error& why, std::size_t count);
  void open_payload(shared_bytes payload, std::vector<inbound>& messages);
  void deliver(std::vector<inbound> messages, std::size_t size);
  void note_marks(const hello& said);
  void hand_over_if_due(link_effects& effects);
  void pass_on_waiting();
  bool holds_messages() const;
  void learn(const shared_bytes& payload);
  void remember(const digest& root);
  credit_ptr charge(std::size_t size);
  void spend(std::uint32_t cost_ms);
  void on_socket();
  void read_from_wire(bool at_any_rate = false);
  void write(bytes& data);
  void write_to_socket(bytes& data);
  void watch_packets(int fd);
  void end_if_stuck();
  void wait_for_socket();
  time_ms debt_pause_ms(time_ms now) const;
  internal::frame_quota& frames() const;
  void claim_frame(const link_effects& effects);
  bool waits_for_frame_quota() const;
  std::size_t read_size_max() const;
  void pause_if_due(time_ms now);
  void resume_if_due();
  void schedule_tick(time_ms now);
  bool has_news() const;
  bool has_clock_moved() const;
  void measure();
  void compare_clocks();
  void end(const error& why);
  void leave();

  pointer self_;
  services_ptr services_;
  std::uint64_t id_;
  link_peers peers_;
  hanse::link link_;
  identity peer_;
  std::pair<std::shared_ptr<socket_poller>, socket_fd> unwatched_; ///< until the actor runs
  std::optional<stream_socket> socket_;
  std::optional<internal::black_hole_watch> packets_; ///< only with TCP
  std::optional<internal::lead_sender> leads_;        ///< likewise
  caf::strong_actor_ptr far_;                         ///< mem://: the peer's link
  internal::buffered_wire* simulated_wire_ = nullptr; ///< `far_`, if it is one
  std::deque<caf::byte_buffer> unread_;               ///< from `far_`; it waits only while reading pauses
  std::size_t claimed_bytes_ = 0;                     ///< of `frames`, for the frame that is arriving

  std::deque<advert_slice> unlearned_; ///< not yet given to the router
  bool is_router_learning_ = false;    ///< it has a full slice
  std::vector<inbound> held_;          ///< received behind `unlearned_`, or during the handover

  outbox outbox_;
  std::size_t counted_unsent_ = 0; ///< the part of link_memory::unsent that is in `outbox_`
  internal::link_backlog backlog_;
  const std::shared_ptr<internal::socket_gauge> gauge_;
  std::uint64_t heard_bytes_ = 0;   ///< that the backlog knows of
  bool takes_wide_streams_ = false; ///< the peer does
  std::optional<key_pair> node_key_;
  delegation_cache issued_, verified_; ///< of our engines, and of the peer's
  std::uint64_t messages_in_ = 0, messages_out_ = 0;
  bool flush_sent_ = false;
  bool was_lone_ = false; ///< the last message that has arrived
  std::shared_ptr<work_under_way> under_way_ = std::make_shared<work_under_way>();
  bool up_ = false, ended_ = false;
  bool leaving_ = false;    ///< no more messages come: this actor ends when its last bytes are written
  bool has_warned_ = false; ///< about different clocks
  link_debt debt_{services_->now_ms()};
  const std::size_t recent_max_;
  std::unordered_set<digest> recent_;
  std::deque<digest> recent_order_;
  tick_timer timer_;
  time_ms measured_ms_ = 0;
  std::int64_t measured_ahead_ms_ = 0;
  std::uint64_t measured_bytes_ = 0;
  std::uint64_t measured_messages_ = 0;
  bool reads_unsigned_ = false; ///< the peer does
  bool was_busy_ = true;        ///< before the last report; then one more shows that the link is idle

  /// The node stops, and the link stays up until the peer has read its backlog.
  struct pending_stop {
    error why;
    time_ms began_ms = 0;
  };
  std::optional<pending_stop> stop_;
  const time_ms drain_ms_;
  internal::pause_probe probe_;
  internal::link_cargo cargo_ = internal::link_cargo::repeatable; ///< the worst that may not have arrived yet

  internal::link_marks marks_; ///< `takes_over` ends with the handover
  bool is_retiring_ = false;   ///< a direct link takes over from this one
  bool has_sent_last_ = false, has_received_last_ = false;
};

} // namespace hanse
