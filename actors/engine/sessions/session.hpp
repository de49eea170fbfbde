// The session with one other node (protocols/unicast/internal/ordered_session.hpp), for the threads of all actors that
// send through it. session_table.hpp reads what arrives, and ends sessions.
//
// A sender adds its frame under the session's lock, and wakes the router unless another sender has. The router then
// takes all waiting frames as chunks. So a busy session costs one post and one signature for many messages.
//
// Invariants:
// - `charged_` covers all unconfirmed frames. A sender that would exceed the node's bound ends the session, because
//   CAF's `send` can neither wait nor fail, and a gap in the order would be worse.
// - An engine signs once before its first frame, so that the peer knows that this node speaks for it.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/handles/channel.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"

#include <condition_variable>

namespace hanse::internal {

class session;

/// A node that has no bound on its memory keeps so much for the sessions of peers outside its own system.
inline constexpr std::size_t foreign_session_bytes_max = std::size_t{2} << 30;
inline constexpr std::size_t signers_per_session_max = 1024; ///< then both sides forget them, and they sign again

/// What the sessions of one node share. Thread-safe. It takes no other lock while it has its own.
class session_resources {
public:
  session_resources(services_ptr services, router_actor router, std::size_t memory_bytes);

  /// Charges what waits in a session or a mailbox for a peer's sake. Error: `queue_full`, which ends its session.
  expected<unit> charge(const identity& peer, bool is_own, std::size_t size);
  void give_back(const identity& peer, std::size_t size);
  bool has_spare_capacity(const identity& peer); ///< so that its senders need not wait for their receivers

  /// The keys of this node, and of its engines that are not durable.
  void add_key(const key_pair& key);
  void remove_key(const identity& engine);
  std::optional<key_pair> key_of(const identity& source);

  /// Wakes the router, which then calls `take_ready`.
  void note_ready(std::shared_ptr<session> ready, compat::host_type* host);
  void wake_router(compat::host_type* host) const;
  std::vector<std::shared_ptr<session>> take_ready();

  const services_ptr services;
  std::atomic<std::size_t> held_back{0}; ///< the messages that wait in all hold-back queues

private:
  const router_actor router_;
  const std::size_t memory_bytes_;
  checked_mutex mutex_;
  quota<> shares_ HANSE_GUARDED_BY(mutex_);
  std::map<identity, key_pair> keys_ HANSE_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<session>> ready_ HANSE_GUARDED_BY(mutex_);
};

/// Keeps what is sent to one node in order while a handle finds out whether it can use the session. Thread-safe.
class hold_back_queue {
public:
  using work = std::function<void(compat::host_type*)>;

  explicit hold_back_queue(std::shared_ptr<session_resources> resources) : resources_(std::move(resources)) {}

  bool is_blocked() const noexcept { return blockers_ != 0; }
  void block();
  void resume(compat::host_type* host);
  void run_in_order(work next, compat::host_type* host); ///< runs it now, unless the queue is blocked

private:
  const std::shared_ptr<session_resources> resources_;
  std::atomic<std::size_t> blockers_{0};
  checked_mutex mutex_; ///< also guards changes of `blockers_`
  std::deque<work> waiting_ HANSE_GUARDED_BY(mutex_);
};

/// Thread-safe. The functions that send fail with the reason for the session's end, or with `engine_down` if the
/// engine `frame.from` has left this node.
class session final : public connection, public std::enable_shared_from_this<session> {
public:
  using parts = std::initializer_list<byte_view>;
  using on_answer = std::function<void(answer, compat::host_type*)>;

  /// With `waits_for_hello`, it blocks `until_hello`.
  session(std::shared_ptr<session_resources> resources, const identity& peer, std::shared_ptr<session> via,
          std::shared_ptr<hold_back_queue> queue, bool is_own, bool waits_for_hello);
  ~session() override;
  session(const session&) = delete;
  session& operator=(const session&) = delete;

  expected<unit> send(const session_frame& frame, parts more, compat::host_type* host);
  expected<unit> send_in_burst(std::uint64_t key, const session_frame& frame, byte_view header, byte_view arguments,
                               compat::host_type* host);
  /// Unless this fails, `done` is called once, in the router's thread.
  expected<unit> ask(session_frame frame, parts more, on_answer done, compat::host_type* host);

  // A `down` and an answer must not overtake earlier messages, so they wait behind those in `queue`.
  void tell_down(const actor_address& ended, const caf::error& reason, compat::host_type* host);
  /// Answers a request that `count_request` has counted.
  void send_answer(const envelope& answer, compat::host_type* host, byte_view homes = {});
  void count_request() noexcept { ++open_requests_; }

  std::size_t message_bytes_max() const noexcept override { return session_message_size_max; }
  bool introduce(const identity& engine) override;
  void forget_signer(const identity& engine); ///< it has left this node

  /// Ends the session from any thread. Sending fails from now on, and the router then reports the handles down.
  void break_off(const error& why);
  bool has_ended() const noexcept override { return has_ended_; }
  bool is_busy(); ///< frames are unconfirmed, or the peer waits for answers
  std::optional<time_ms> oldest_unconfirmed_ms();
  bool may_lose_messages(); ///< if it ends now
  bool has_spare_capacity() { return resources_->has_spare_capacity(peer); }

  // --- what the peer has said ---
  bool has_signed(const identity& engine);
  caf::node_id process() override;
  std::optional<actor_home> home_of(const actor_address& address) override;
  /// Waits for the peer's welcome, and returns the actor that spawns and finds actors there. Null if the peer does not
  /// count this node as its own. Errors: `timed_out`, and the reason for the session's end.
  expected<caf::strong_actor_ptr> await_spawn_server(std::chrono::milliseconds timeout);

  const std::shared_ptr<hold_back_queue> queue;
  /// Messages pass it after `queue`. Only the peer's hello says whether they must tell the homes of their actors.
  hold_back_queue until_hello;
  std::atomic<bool> keeps_link{false}; ///< the node dials the peer only for this session's sake

  // --- for the session_table ---

  /// See session_routes.hpp. It belongs to the router's thread.
  struct route_state {
    std::shared_ptr<session> via; ///< the session with the node that forwards its chunks now; null: they go directly
    std::vector<std::shared_ptr<session>> forwarders; ///< all that have forwarded for it, and still could
    bool can_change = false;                          ///< the peer's hello has come
    std::atomic<time_ms> link_due_ms{0};              ///< the session ends then, unless it has a route; 0: never
  } route;
  bool has_greeted = false; ///< the peer's first chunk was read; it belongs to the router's thread

  void stop_waiting_for_hello(compat::host_type* host); ///< idempotent
  bool has_heard_peer();
  void ping(); ///< makes a peer that has ended the session say so
  session_chunk receipt();
  bool confirm_bytes(std::uint64_t received); ///< returns whether that has confirmed a chunk
  void send_all_again();

  /// Keeps the homes of a frame until `forget_homes`. Returns false if one of them contradicts an earlier one.
  expected<bool> learn_homes(byte_view homes);
  void forget_homes();

  struct ready_chunks {
    std::vector<std::pair<std::uint64_t, shared_bytes>> chunks; ///< with their tokens
    error broken = {};
  };
  ready_chunks take_chunks(std::uint64_t& last_token);
  void confirm(std::uint64_t token);
  bool pause(std::uint64_t token); ///< until `resume`, because that chunk has found no room; false: it does already
  void resume();
  ordered_session::origin origin_of(const session_chunk& chunk);
  expected<std::vector<session_frame>> receive(const session_chunk& chunk);
  std::size_t incomplete_bytes();
  on_answer take_request(std::uint64_t number); ///< empty if there is none
  bool take_signer(const session_frame& frame);
  void take_hello(caf::node_id process);
  void take_welcome(caf::strong_actor_ptr spawn_server);

  struct remains {
    session_chunk last_chunk;
    std::map<std::uint64_t, on_answer> requests;
    caf::strong_actor_ptr spawn_server;
  };
  remains end(const error& why, const error& for_peer);

private:
  template <class Add>
  expected<unit> add(const identity& source, std::size_t size, compat::host_type* host, Add write);
  void send_in_order(session_frame frame, compat::host_type* host);
  expected<unit> sign_for(const identity& engine, time_ms now) HANSE_REQUIRES(mutex_);
  void note_confirmed(std::unique_lock<std::mutex>& guard) HANSE_REQUIRES(mutex_);
  void notify_router(std::unique_lock<std::mutex>& guard, compat::host_type* host) HANSE_REQUIRES(mutex_);

  const std::shared_ptr<session_resources> resources_;
  const bool waits_for_hello_;
  std::atomic<bool> has_ended_{false};
  std::atomic<std::size_t> open_requests_{0};

  checked_mutex mutex_; ///< its holder may lock the session_resources, but never a session_table or the handle_table
  std::condition_variable is_welcomed_;
  ordered_session machine_ HANSE_GUARDED_BY(mutex_);
  error broken_ HANSE_GUARDED_BY(mutex_);
  std::size_t charged_ HANSE_GUARDED_BY(mutex_) = 0;
  bool is_router_notified_ HANSE_GUARDED_BY(mutex_) = false, is_paused_ HANSE_GUARDED_BY(mutex_) = false;
  std::map<std::uint64_t, on_answer> requests_ HANSE_GUARDED_BY(mutex_);
  std::uint64_t last_request_ HANSE_GUARDED_BY(mutex_) = 0;
  std::set<identity> own_signers_ HANSE_GUARDED_BY(mutex_), peer_signers_ HANSE_GUARDED_BY(mutex_);
  std::size_t signatures_sent_ HANSE_GUARDED_BY(mutex_) = 0, signatures_taken_ HANSE_GUARDED_BY(mutex_) = 0;
  caf::node_id process_ HANSE_GUARDED_BY(mutex_);
  std::map<actor_address, actor_home> homes_ HANSE_GUARDED_BY(mutex_);
  std::optional<caf::strong_actor_ptr> spawn_server_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
