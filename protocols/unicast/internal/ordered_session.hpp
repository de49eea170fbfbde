// One ordered session between two nodes that have loaded hanse::remoting, as a connection between two Erlang nodes is.
// Each side writes *frames* of any size into one sequence of bytes, and sends that in *chunks* through its reliable
// stream to the other node. So what arrives is a prefix of what was sent. Layout: ../ordered_session.cpp.
//
// Each side gives its half of a session a random number, and each chunk names both halves. A chunk with another number
// shows that its sender has ended the last session, so the receiver ends that one before it reads the chunk.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <deque>

namespace hanse::internal {

inline const protocol_id& session_protocol() {
  static const protocol_id p{"hanse.session", 1, 0};
  return p;
}

/// A probe with this `handler` asks whether a session can reach its receiver.
inline constexpr std::uint64_t asks_for_session = 2;
/// A barrier with this `handler` only asks for room. A node that has room answers before its actor has caught up.
inline constexpr std::uint64_t asks_for_room = 3;

inline constexpr std::size_t session_message_size_max = (std::size_t{1} << 31) - 1; ///< bytes of arguments
inline constexpr std::size_t session_chunk_size = 256 * 1024; ///< larger: the link's other messages wait longer
/// With so many chunks under way, further frames wait and share a chunk. Fewer: they wait for a round trip more often.
inline constexpr std::size_t session_chunks_under_way_max = 64;

/// Feature flags in the `number` of a hello. Nodes of 0.10 refuse a hello that lacks one.
inline constexpr std::uint64_t reads_homes = 1, sends_receipts = 2;

struct session_frame {
  /// The numbers travel between nodes.
  enum class kind : std::uint8_t {
    tell,    ///< a message from `from` for the gateway of `to`; none of them: the node
    ask,     ///< likewise; a reply or a fault repeats its `number`
    reply,   ///< the results of an ask
    fault,   ///< the error of an ask
    hello,   ///< the first frame: who the sender is
    welcome, ///< follows the receiver's hello: what the receiver may do
    signer,  ///< the engine `from` has signed that its node speaks for it in this session
    find,    ///< asks whether `to` can be reached through this session; the reply is empty if not
    watch,   ///< asks for a `down` when the engine `to` ends
    down,    ///< the engine `from` has ended, or has refused a one-way message
    forward, ///< a chunk of the session between the nodes `from` and `to`
    lost,    ///< the sender cannot forward to the node `from` any more
  };

  kind is = kind::tell;
  std::uint64_t number = 0; ///< of a tell: its calls, if they are a burst
  identity from = {}, to = {};
  std::optional<protocol_id> protocol = {}; ///< none: actors_protocol
  std::uint32_t ttl_ms = 0;                 ///< of a request that has a deadline
  time_ms deadline_ms = 0;
  shared_bytes body = {};
  byte_view homes = {}; ///< of the actors that it names; in a received frame, `body` owns these bytes
};

struct session_chunk {
  bool ends = false;                      ///< the session; `data` is a fault_body with the reason
  std::uint64_t sender = 0, receiver = 0; ///< the numbers of the halves; the receiver's is 0 until it is known
  std::uint64_t offset = 0;
  shared_bytes data = {};
  bool is_receipt = false; ///< it has no data, and its sender has received `offset` bytes

  /// Returns the chunk that tells the sender of this one that its session is over.
  session_chunk refusal(const error& why) const;
};

bytes encode(const session_chunk& chunk);
expected<session_chunk> decode_session_chunk(const shared_bytes& wire); ///< errors: `truncated`, `bad_type`

/// The body of the frame `hello`.
struct session_hello {
  bytes proof;         ///< that the sender has the secret of its own system; empty if it has none
  std::string process; ///< CAF's node id of the sender
};

bytes encode(const session_hello& hello);
expected<session_hello> decode_session_hello(byte_view body); ///< errors: those of msgpack_reader

/// What an engine signs in the frame `signer`. It holds only for one half of one session.
digest statement_of_signer(const identity& node, const identity& peer, std::uint64_t half);

/// What a node signs of a chunk that another node forwards.
digest statement_of_chunk(const identity& to, byte_view chunk);

/// Not thread-safe.
class ordered_session {
public:
  /// At most `window_bytes` are under way.
  ordered_session(std::uint64_t own_number, std::size_t window_bytes) : own_(own_number), window_bytes_(window_bytes) {}

  std::uint64_t own_number() const noexcept { return own_; }
  std::uint64_t peer_number() const noexcept { return peer_; }

  // --- sending ---

  /// Adds a frame. Its body is `frame.body`, followed by the parts in `more`.
  void add(const session_frame& frame, std::initializer_list<byte_view> more, time_ms now);

  /// Adds a call with call_form::burst to the last frame. Returns false unless that has the same `key` and header.
  bool join_burst(std::uint64_t key, byte_view header, byte_view arguments);
  void begin_burst(std::uint64_t key, const session_frame& frame, byte_view header, byte_view arguments, time_ms now);

  /// Returns the next chunk that may leave, encoded. Pass the same token to `confirm` or `send_again`.
  std::optional<shared_bytes> next_chunk(std::uint64_t token);
  void confirm(std::uint64_t token);          ///< it has arrived, and so have those before it
  bool send_again(std::uint64_t token);       ///< it has not left; returns false if it will be sent again anyway
  void send_all_again();                      ///< the route has changed
  void confirm_bytes(std::uint64_t received); ///< the peer has so many bytes; see session_chunk::is_receipt

  bool has_waiting_chunks() const noexcept { return under_way_ < chunks_.size(); }
  std::size_t unconfirmed_bytes() const noexcept { return unconfirmed_bytes_; }
  std::optional<time_ms> oldest_ms() const; ///< when the first unconfirmed frame was added
  /// Whether the peer may lack a one-way message or an answer. A request is left out, because its answer confirms it.
  bool has_unconfirmed_message() const;
  session_chunk last_chunk(const error& why) const;
  void clear(); ///< drops all that waits, in both directions

  // --- receiving ---

  enum class origin : std::uint8_t { this_session, earlier_session, later_session };
  origin origin_of(const session_chunk& chunk) const;
  static bool begins_session(const session_chunk& c) { return !c.ends && c.receiver == 0 && c.offset == 0; }

  /// Returns the frames that a chunk of this session completes. Its sender repeats a chunk that comes out of turn.
  /// Errors: those of msgpack_reader, `bad_value`. The session must end then.
  expected<std::vector<session_frame>> receive(const session_chunk& chunk);
  std::size_t incomplete_bytes() const noexcept { return incomplete_.size(); }
  session_chunk receipt() const { return {false, own_, peer_, received_bytes_, {}, true}; }

private:
  struct outgoing {
    std::shared_ptr<bytes> wire; ///< with room for its head
    time_ms since_ms = 0;
    bool is_sealed = false;
    std::uint64_t token = 0;
    bool ends_message = false; ///< see has_unconfirmed_message
  };
  struct open_burst {
    std::uint64_t key = 0;
    std::size_t frame_at = 0, header_at = 0; ///< in the last chunk
  };

  bytes& chunk_with_capacity(std::size_t size, time_ms now);
  void write(byte_view data, time_ms now);
  std::size_t place_of(std::uint64_t token) const;

  const std::uint64_t own_;
  const std::size_t window_bytes_;
  std::uint64_t peer_ = 0;
  std::deque<outgoing> chunks_; ///< the first `under_way_` have left
  std::size_t under_way_ = 0, bytes_under_way_ = 0, unconfirmed_bytes_ = 0;
  std::uint64_t sealed_bytes_ = 0, received_bytes_ = 0;
  open_burst burst_;
  bytes head_;       ///< a buffer
  bytes incomplete_; ///< the beginning of a frame
};

} // namespace hanse::internal
