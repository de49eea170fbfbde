// The link machine over datagrams: one authenticated DTLS session with one node. link.hpp does the same over a stream.
// Data is unreliable and unordered. Hello and adverts are repeated until they are acknowledged, one at a time, because
// the messages that follow depend on them. Layout: datagram_link.cpp.
#pragma once

#include "hanse/transport/link/fragments.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/session/dtls_session.hpp"

#include <deque>

namespace hanse {

/// The kind of a message on a datagram link: the numbers of frame_kind, and `ack`.
enum class datagram_kind : std::uint8_t { hello = 1, data = 2, adverts = 3, ping = 4, pong = 5, bye = 6, ack = 7 };

inline constexpr std::size_t datagram_payload_max = fragments_max * (dtls_message_max - fragment_header_size);
inline constexpr std::size_t datagram_control_max = 64; ///< hello and adverts that wait to be acknowledged

struct datagram_link_config {
  hello ours{{link_protocol}, {}};
  identity self;               ///< a link to oneself is refused (`wrong_peer`)
  time_ms up_ms = 10'000;      ///< for the hello, after the session is established
  time_ms ping_ms = 5'000;     ///< silence before a ping
  time_ms dead_ms = 15'000;    ///< silence before the link ends with `timed_out`
  time_ms repeat_min_ms = 250; ///< first wait for an acknowledgement; doubles
  time_ms repeat_max_ms = 4'000;
};

struct datagram_link_effects {
  std::vector<bytes> datagrams;      ///< to be sent to the peer
  std::vector<shared_bytes> data;    ///< signed payloads, in any order
  std::vector<shared_bytes> adverts; ///< in the order in which they were sent
  std::optional<link_up> up;         ///< once
  std::optional<error> closed;       ///< once; nothing happens after it
  std::vector<error> dropped = {};   ///< one reason for each message or fragment of the peer that was dropped
};

/// Not thread-safe, not copyable. Input from a peer never makes a call throw.
class datagram_link {
public:
  datagram_link(std::unique_ptr<dtls_session> session, datagram_link_config config, random_source& random);

  /// Starts the handshake of a dialer. The sessions of a dtls_listener have started already.
  void start(time_ms now, datagram_link_effects& fx);

  /// Closes with the errors of dtls_session::receive, `wrong_peer` (this node), `unsupported_version`, those of
  /// decode_hello, or the reason in the peer's bye. Other malformed messages are dropped.
  void received(byte_view datagram, time_ms now, datagram_link_effects& fx);

  /// Errors: `unauthenticated` (not up), `link_closed`, `too_long` (datagram_payload_max), `bad_value` (empty).
  expected<unit> send_data(byte_view payload, datagram_link_effects& fx);

  /// Repeated until acknowledged. Errors: as send_data, and `queue_full`.
  expected<unit> send_adverts(byte_view payload, time_ms now, datagram_link_effects& fx);

  void close(const error& why, datagram_link_effects& fx);

  void tick(time_ms now, datagram_link_effects& fx);
  std::optional<time_ms> next_timer() const;

  link_state state() const noexcept { return state_; }
  bool settled() const noexcept { return control_.empty(); } ///< hello and all adverts were acknowledged

private:
  struct control {
    datagram_kind kind{};
    hanse::bytes bytes;
    std::uint32_t number = 0; // 0: not sent yet
  };
  void perform(const expected<unit>& done, dtls_effects& session_fx, time_ms now, datagram_link_effects& fx);
  void report_lost(datagram_link_effects& fx);
  void on_established(time_ms now, datagram_link_effects& fx);
  void on_message(const whole_message& m, time_ms now, datagram_link_effects& fx);
  void on_control(const whole_message& m, datagram_link_effects& fx);
  void on_hello(byte_view data, datagram_link_effects& fx);
  void on_ack(byte_view data, time_ms now, datagram_link_effects& fx);
  time_ms ping_at() const;
  void send_control(time_ms now, datagram_link_effects& fx);
  expected<unit> put(datagram_kind kind, std::uint32_t number, byte_view data, datagram_link_effects& fx);
  expected<unit> check_sendable(byte_view payload) const;
  void end(const error& why, datagram_link_effects& fx);
  void take_output(dtls_effects& session_fx, datagram_link_effects& fx);

  std::unique_ptr<dtls_session> session_;
  datagram_link_config config_;
  random_source& random_;
  reassembly in_;
  link_state state_ = link_state::handshake;
  std::deque<control> control_; // the first one was sent and waits for its acknowledgement
  std::uint32_t next_number_ = 1;
  std::uint32_t last_control_ = 0; // number of the last control message from the peer
  std::uint64_t reported_lost_ = 0;
  bool established_ = false;
  time_ms up_by_ = 0, repeat_at_ = 0, wait_ms_ = 0;
  time_ms last_input_ = 0, pinged_ = 0;
};

} // namespace hanse
