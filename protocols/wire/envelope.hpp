// The envelope: everything in a message between nodes except its body. message_batch.hpp signs it. Layout:
// docs/reference/wire.md.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/identity.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

#include <optional>

namespace hanse {

inline constexpr std::uint8_t envelope_version = 1;
inline constexpr std::size_t envelope_field_count = 19;       ///< elements of the array
inline constexpr std::size_t envelope_size_max = 1000 * 1024; ///< bytes; leaves room for frame and signature in 1 MiB
inline constexpr std::size_t body_size_max = 960 * 1024;      ///< bytes
inline constexpr std::uint32_t ttl_max_ms = 3600 * 1000;      ///< an hour: bounds how long replay state must live
inline constexpr std::uint32_t ttl_default_ms = 30 * 1000;
inline constexpr std::uint64_t clock_skew_max_ms = 120 * 1000;
inline constexpr std::size_t causal_deps_max = 32; ///< keeps a dependency list under 2.5 KiB

/// Milliseconds since the Unix epoch, from an injected clock. On the wire, times, ids, epochs and sequence numbers are
/// at most wire_number_max (codec.hpp).
using time_ms = std::uint64_t;

/// Unique per source, strictly increasing (see message_clock.hpp): microseconds of the sender's clock, corrected.
using message_id = std::uint64_t;

enum class message_kind : std::uint8_t {
  tell = 0,  ///< one way
  ask = 1,   ///< the sender waits for a reply or a fault
  reply = 2, ///< answers `in_reply_to`
  fault = 3, ///< an error in answer to `in_reply_to`; the body is a `fault_body`
};

/// How far a message may travel.
enum class scope_kind : std::uint8_t { any = 0, local = 1, domain = 2 };

struct routing_preferences {
  scope_kind scope = scope_kind::any;
  identity domain = {};         ///< only with scope_kind::domain
  std::uint8_t trust_min = 0;   ///< 0..255; nodes with less trust are excluded
  std::uint32_t rtt_max_ms = 0; ///< 0: no limit
  std::uint64_t key = 0; ///< messages to a domain with the same key go to the same member; 0: none; not on the wire
  friend bool operator==(const routing_preferences&, const routing_preferences&) = default;
};

enum class security_kind : std::uint8_t {
  any = 0,       ///< whatever the transport offers; messages are signed end to end anyway
  encrypted = 1, ///< an encrypted, authenticated channel with forward secrecy
};

/// What the way to the next node must provide. `datagrams` is only a preference.
struct transport_preferences {
  bool ordered = false;
  bool reliable = false;
  security_kind security = security_kind::encrypted;
  bool datagrams = false; ///< prefer datagrams to a link; not on the wire
  bool patient = false;   ///< the message outlives its ttl while a slow link makes progress; not on the wire
  friend bool operator==(const transport_preferences&, const transport_preferences&) = default;
};

/// Identifies a delivery in a reliable causal stream; see reliable_unicast.hpp.
struct causal_dep {
  identity source;
  identity destination;
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;
  time_ms expires_ms = 0; ///< after this time, nobody waits for it
  friend auto operator<=>(const causal_dep&, const causal_dep&) = default;
};

/// The position of a reliable message in its stream (source, destination).
struct stream_position {
  std::uint64_t epoch = 0;      ///< higher after each restart of the sender; older ones are refused
  std::uint64_t seq = 0;        ///< 1, 2, 3, … within the epoch
  std::vector<causal_dep> deps; ///< strictly ascending, at most causal_deps_max
  friend bool operator==(const stream_position&, const stream_position&) = default;
};

/// Identifies one causally related piece of work across nodes; zero: not traced.
struct trace_id {
  std::array<std::byte, 16> bytes{};
  friend auto operator<=>(const trace_id&, const trace_id&) = default;
  explicit operator bool() const noexcept { return !equal(bytes, trace_id{}.bytes); }
};

struct envelope {
  identity source;
  identity destination;
  message_id id = 0;
  message_id in_reply_to = 0; ///< 0: none
  message_kind kind = message_kind::tell;
  protocol_id protocol;
  time_ms sent_ms = 0;
  std::uint32_t ttl_ms = ttl_default_ms; ///< 1..ttl_max_ms
  routing_preferences routing;
  transport_preferences transport;
  std::optional<stream_position> stream; ///< only in reliable causal messages
  trace_id trace;
  shared_bytes body;

  time_ms expires_ms() const noexcept { return sent_ms + ttl_ms; }

  /// A request answers nothing, so the wire carries its idempotency key in the place of `in_reply_to`. 0: none.
  std::uint64_t idempotency_key() const noexcept { return kind == message_kind::ask ? in_reply_to : 0; }
  void set_idempotency_key(std::uint64_t key) noexcept { in_reply_to = key; } ///< precondition: it is a request

  friend bool operator==(const envelope&, const envelope&) = default;
};

/// Checks the rules that a decoder also applies, except for the sizes of names. The id must be set. Replies and faults
/// must have `in_reply_to`, and a tell must not. The domain must be set with scope_kind::domain, and only then. Times,
/// ttl, stream and body must be in range.
/// Errors: `bad_value`, `too_long` (body, deps), `not_canonical` (deps not strictly ascending).
expected<unit> check(const envelope& e);

/// Returns the canonical bytes, which are hashed and signed. Preconditions: `check(e)`, and source, destination and
/// protocol name are set.
bytes encode(const envelope& e);

/// Returns an upper bound for the size of the canonical bytes.
std::size_t encoded_size_max(const envelope& e) noexcept;

/// Appends the canonical bytes to `out` without a temporary buffer. Returns their number.
std::size_t encode_to(bytes& out, const envelope& e);

/// Decodes an envelope. Its body is a slice of `wire`. The keys of its identities are checked when a signature is
/// verified.
/// Errors: those of msgpack_reader, `bad_version`, and those of `check`.
expected<envelope> decode_envelope(const shared_bytes& wire);

/// Reads only the source, which must be known to verify the signature.
/// Errors: those of msgpack_reader, `bad_version`.
expected<identity> source_of(byte_view wire);

/// Checks that a message has not expired and does not come from the future. The clocks may differ by up to
/// clock_skew_max_ms in both directions. Errors: `expired`, `clock_skew`.
expected<unit> check_time(const envelope& e, time_ms now);

/// Smaller differences between clocks are ignored. A new link knows the difference after one round trip, and until then
/// a message can be delivered after one that depends on it. A smaller value makes this possible between more nodes.
inline constexpr std::int64_t clock_difference_min_ms = 5000;

/// Takes the times of `e` to this node's clock, where that of the sender's node is `ahead_ms` ahead, give or take
/// `error_ms`. The message expires as early, and what it depends on as late, as the clocks allow: a message is never
/// delivered after one that depends on it. Ignores differences that are not certainly above clock_difference_min_ms,
/// and those above clock_skew_max_ms, where `check_time` refuses the message.
void adjust_times(envelope& e, std::int64_t ahead_ms, std::int64_t error_ms) noexcept;

inline constexpr std::size_t fault_detail_size_max = 512;   ///< bytes
inline constexpr std::size_t fault_category_size_max = 128; ///< bytes

/// What has become of a request. The numbers travel.
enum class request_outcome : std::uint8_t {
  answered = 0,
  failed = 1,    ///< the handler has run, and has returned an error or thrown
  unhandled = 2, ///< no handler has taken the request, and none will; it is safe to ask again
  in_doubt = 3,  ///< a handler may have taken the request, or may still
};

std::string_view to_string(request_outcome outcome) noexcept;

/// The body of a `message_kind::fault`.
struct fault_body {
  errc code = errc::internal;                  ///< never `none`; unknown numbers are kept
  std::string detail;                          ///< at most 512 bytes
  std::uint8_t engine_code = 0;                ///< the engine's own error code, with errc::engine_error only
  std::string engine_category;                 ///< name of the engine's error enum, at most 128 bytes; likewise
  std::optional<request_outcome> outcome = {}; ///< none: its maker has not said, as a foreign peer does not

  /// The outcome is no part of the error.
  friend bool operator==(const fault_body& a, const fault_body& b) {
    return a.code == b.code && a.detail == b.detail && a.engine_code == b.engine_code &&
           a.engine_category == b.engine_category;
  }
};

/// Without a stated outcome, only `engine_error` is known to come from a handler.
inline request_outcome outcome_of(const fault_body& f) noexcept {
  return f.outcome.value_or(f.code == errc::engine_error ? request_outcome::failed : request_outcome::in_doubt);
}

/// Accepts any text: cuts it at a character if it is too long, and replaces non-ASCII bytes by '?' if it is not UTF-8.
/// It leaves the outcome out, so that every peer reads the result.
bytes encode(const fault_body& f);

/// The same with the outcome, for a node that advertises `outcomes_protocol` (call_header.hpp).
bytes encode_with_outcome(const fault_body& f);

/// Errors: those of msgpack_reader, `bad_version`, `bad_value`.
expected<fault_body> decode_fault(byte_view body);

std::string to_string(const trace_id& t);                 ///< 32 hexadecimal digits
expected<trace_id> parse_trace_id(std::string_view text); ///< errors: `bad_value`

} // namespace hanse
