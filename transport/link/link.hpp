// The link machine: one authenticated connection with one node. It combines a session, frames, hello, heartbeats and
// measurements. pool.hpp decides which links a node has.
//
// States: `start` -> handshake of the session -> both sides send hello -> *up* when the peer's hello has arrived ->
// closed.
// Use: pass all bytes that arrive to `received`, perform the effects, and call `tick` at `next_timer`.
#pragma once

#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/link/framing.hpp"
#include "hanse/transport/link/hello.hpp"
#include "hanse/transport/link/link_metrics.hpp"
#include "hanse/transport/session/secure_session.hpp"

namespace hanse {

inline constexpr std::size_t recent_payloads_max = 1024;

struct link_config {
  hello ours{{link_protocol}, {}};              ///< at most hello_size_max bytes
  identity self;                                ///< a link to oneself is refused (`wrong_peer`)
  std::optional<identity> expected_peer;        ///< any other peer is refused (`wrong_peer`)
  time_ms handshake_ms = 10'000;                ///< from start to up, else `timed_out`
  time_ms frame_ms = 10'000;                    ///< for each `frame_step` bytes of a frame, else `timed_out`
  time_ms ping_ms = 5'000;                      ///< silence before a ping
  time_ms dead_ms = 15'000;                     ///< silence before the link is `timed_out`
  time_ms measure_ms = 30'000;                  ///< between pings on a busy link
  time_ms stall_ms = 60'000;                    ///< time for the peer to read any output, else `timed_out`
  time_ms drain_ms = 5'000;                     ///< how long `finish` waits for the peer's bye
  std::size_t pending_max = 2 * frame_size_max; ///< bytes that are not yet written; a frame must fit
  std::size_t recent_max = recent_payloads_max; ///< payloads whose replays are refused before they are verified
  std::size_t frame_step = 8192;                ///< smaller: a peer can hold the buffer of a frame for longer
};

/// The link is up. Says who the peer is and what its hello contained.
struct link_up {
  identity peer;
  hello theirs;
  protocol_id spoken; ///< the link protocol that both speak
};

/// What to do after a call, in this order: deliver `up`, `adverts`, `data`; write `output`; if `closed`, close the
/// stream once `output` is written. Calls append; the caller clears.
struct link_effects {
  bytes output;                        ///< to be sent to the peer; report it with `written`
  std::vector<shared_bytes> data;      ///< payloads of data frames, slices of one buffer per chunk
  std::vector<shared_bytes> adverts;   ///< payloads of adverts frames
  std::vector<std::uint64_t> receipts; ///< see `ask_receipt`; may also contain late answers to pings
  std::optional<link_up> up;           ///< once
  std::optional<error> closed;         ///< once; nothing happens after it
  bool has_last_message = false;       ///< the peer has sent internal::last_message_ping
};

enum class link_state : std::uint8_t {
  idle,      ///< before `start`
  handshake, ///< until the peer's hello
  up,
  draining, ///< `finish` was called: sends nothing more, but delivers messages until the peer's bye
  closed,
};

/// A link. Not thread-safe, not copyable. Input from a peer never makes a call throw. All times come from the node's
/// clock, which is also sent in pings.
class link {
public:
  /// `random` is used by the constructor only (it makes pings hard to guess).
  link(link_role role, std::unique_ptr<secure_session> session, link_config config, random_source& random);

  /// Starts the handshake. Call it when the stream is open.
  void start(time_ms now, link_effects& fx);

  /// Takes bytes from the stream. Buffers at most this chunk and one frame. Closes with: `handshake_failed`,
  /// `wrong_peer`, `weak_key` (session); `unauthenticated` (another frame before hello), `unsupported_version`,
  /// `bad_version` (hello); `too_long`, `bad_type`, `bad_value` and those of msgpack_reader (malformed frames);
  /// `decryption_failed`; `link_closed`, or the reason in the peer's bye.
  void received(byte_view data, time_ms now, link_effects& fx);

  /// Adds a frame. Full records are encrypted at once, the rest by `flush`. After an error, nothing is sent:
  /// `unauthenticated` (not up yet), `link_closed`, `too_long` (frame_payload_max), `bad_value` (empty), `queue_full`
  /// (over `writable_budget`).
  expected<unit> send_data(byte_view payload, link_effects& fx);
  expected<unit> send_adverts(byte_view payload, link_effects& fx);

  /// Asks the peer to return `number` when it has read everything before. It does so as the answer to a ping.
  /// Precondition: the link is up.
  void ask_receipt(std::uint64_t number, link_effects& fx);

  /// Encrypts the rest of the frames. Call it after each burst.
  void flush(time_ms now, link_effects& fx);

  /// Reports that `count` bytes of output were written to the stream.
  void written(std::size_t count, time_ms now);

  /// Tells whether the caller reads from the stream. While it does not (back-pressure), a silent peer does not time
  /// out. Pings still go out, so that the peer sees that this node is alive.
  void set_reading(bool reading, time_ms now);

  /// The largest payload that `send_…` accepts now. 0 if it accepts none.
  std::size_t writable_budget() const noexcept;

  /// Bytes of output (and of plaintext waiting for `flush`) that were not reported as written.
  std::size_t pending() const noexcept { return unwritten_ + plain_.size(); }

  /// Sends bye and closes at once. Messages on their way to us are lost; `finish` waits for them.
  void close(const error& why, link_effects& fx);

  /// Sends bye, then delivers messages until the peer's bye arrives. Nothing is lost in either direction.
  void finish(const error& why, time_ms now, link_effects& fx);

  /// The stream ended or broke without a bye.
  void disconnected(const error& why, link_effects& fx);

  /// Call at `next_timer` or later; calls too early do nothing.
  void tick(time_ms now, link_effects& fx);

  /// When to call `tick`; UINT64_MAX: never.
  time_ms next_timer() const noexcept;

  link_state state() const noexcept { return state_; }
  time_ms frame_step_ms() const noexcept { return frame_step_ms_; } ///< when an incomplete frame last made a step
  batch_form batches() const noexcept { return batches_; }          ///< the newest form that the peer reads
  link_role role() const noexcept { return role_; }
  const identity& peer() const noexcept { return session_->peer(); }
  const frame_reader& reader() const noexcept { return reader_; }
  const link_metrics& metrics() const noexcept { return metrics_; }
  const secure_session& session() const noexcept { return *session_; }

private:
  bool pump(byte_view& data, link_effects& fx);
  void on_established(link_effects& fx);
  void on_frames(link_effects& fx);
  void on_frame(const frame_view& f, link_effects& fx);
  void on_first_frame(const frame_view& f, link_effects& fx);
  void on_hello(byte_view payload, link_effects& fx);
  void on_payload(byte_view payload, std::vector<shared_bytes>& into, link_effects& fx);
  void on_ping(byte_view payload, link_effects& fx);
  void on_pong(byte_view payload, link_effects& fx);
  void on_bye(byte_view payload, link_effects& fx);
  void send_ping(link_effects& fx);
  expected<unit> send_frame(frame_kind kind, byte_view payload, link_effects& fx);
  void put(frame_kind kind, byte_view payload, link_effects& fx);
  void put_plain(byte_view data, link_effects& fx);
  void encrypt(byte_view plaintext, link_effects& fx);
  void encrypt_pending(link_effects& fx);
  void refuse(const error& why, link_effects& fx);
  void end(const error& why, link_effects& fx);
  void account(std::size_t output_before, const link_effects& fx);
  void note_partial();
  time_ms ping_at() const noexcept;
  time_ms sign_of_life_at() const noexcept;
  std::optional<error> overdue() const;

  link_role role_;
  link_state state_ = link_state::idle;
  std::unique_ptr<secure_session> session_;
  link_config config_;
  frame_reader reader_;
  bytes plain_; // frames not yet encrypted, less than one record
  std::size_t unwritten_ = 0;
  time_ms now_ = 0; // time of the latest call that passed one
  time_ms started_ = 0;
  time_ms last_input_ = 0;               // when plaintext came in
  std::optional<time_ms> partial_since_; // when the incomplete frame or record began, or made its last step
  std::uint64_t partial_bytes_in_ = 0;   // bytes that had arrived by then
  time_ms frame_step_ms_ = 0;
  time_ms last_output_ = 0;
  time_ms last_ping_ = 0;
  time_ms last_written_ = 0; // when output last made progress or began to wait
  time_ms drain_until_ = 0;
  error drain_why_;
  std::uint64_t ping_seed_;
  std::optional<ping_bytes> ping_out_; // unanswered
  batch_form batches_ = batch_form::tree;
  bool reading_ = true;
  enum class traffic : std::uint8_t { messages, own_pings, their_pings } latest_ = traffic::messages;
  link_metrics metrics_;
};

} // namespace hanse
