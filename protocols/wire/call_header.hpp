// What typed actors say about a message beyond its arguments: which actor sends it, which handler it is for, and
// whether it is a call at all. The header stands before the arguments in the body of an envelope. The router removes it
// for receivers that do not read it. Layout: call_header.cpp.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/protocols/wire/lineage.hpp"

namespace hanse {

/// Bytes of the arguments of one message between typed actors. Above body_size_max they travel in pieces.
inline constexpr std::size_t message_size_max = 64 * 1024 * 1024;
inline constexpr std::size_t call_types_size_max = 4096; ///< bytes of the type names in a header

/// A node that advertises this protocol reads call headers. It is also the protocol of messages to references.
inline const protocol_id& actors_protocol() {
  static const protocol_id p{"hanse.actors", 1, 0};
  return p;
}

/// A node that advertises `actors_protocol` with this version reads the outcomes of faults, and tells the size of its
/// window for one-way messages.
inline const protocol_id& outcomes_protocol() {
  static const protocol_id p{actors_protocol().name, 1, 1};
  return p;
}

/// A random name that only its receivers know. All zero means none.
struct reference {
  std::array<std::byte, 16> bytes{};
  friend auto operator<=>(const reference&, const reference&) = default;
  explicit operator bool() const noexcept { return !equal(bytes, reference{}.bytes); }
};

/// Where an actor is reached. With a reference, `at` is its node. Without one, `at` is the engine itself.
struct actor_address {
  identity at = {};
  reference ref = {};
  friend auto operator<=>(const actor_address&, const actor_address&) = default;
};

/// The numbers travel between nodes.
enum class call_kind : std::uint8_t {
  call = 0,    ///< arguments for a handler, or its results
  failure = 1, ///< an answer: the error that the handler returned
  probe = 2,   ///< asks whether the receiver reads headers
  barrier = 3, ///< is answered when the actor has handled all earlier messages
  link = 4,
  unlink = 5,
  exit = 6,     ///< the reason
  hold = 7,     ///< references that the sending node uses
  release = 8,  ///< references that it has stopped using
  down = 9,     ///< the reason why `target` has ended
  piece = 10,   ///< an offset, and that part of the message `transfer`
  answer = 11,  ///< the outcome of `question`; in a reply: that outcome follows in a message of its own
  sibling = 12, ///< what durable engines that share keys tell each other
};

/// Where a reliable message stands among those that a durable engine has sent. It stays when the message is repeated.
struct outbox_position {
  std::uint64_t number = 0;   ///< rises from message to message; 0: the sender is not durable
  std::uint64_t previous = 0; ///< of the message before it to the same destination, if that has no outcome yet
};

/// Returns none if a receiver whose last number from this sender is `last` shall handle the message. Otherwise, returns
/// the result for its sender: `none` or `replayed` for a repeated tell or ask, `queue_full` if one is missing before
/// it.
std::optional<errc> screen_number(message_kind kind, const outbox_position& position, std::uint64_t last);

namespace internal {
/// Whether a durable sender repeats a message that has failed with this code.
bool may_pass(errc code);

/// Names a durable call (a *question*) of a workflow (a *conversation*). See turn/internal/stored_answers.hpp.
struct question_id {
  std::uint64_t conversation = 0; ///< 0: none
  std::uint32_t index = 0;
  explicit operator bool() const noexcept { return conversation != 0; }
  friend auto operator<=>(const question_id&, const question_id&) = default;
};
} // namespace internal

/// When a reliable one-way call counts as handled. The numbers travel between nodes.
enum class call_form : std::uint8_t {
  with_result = 0, ///< when its handler's result is there, as for a request
  one_way = 1,     ///< when the actor has taken it from its mailbox
  burst = 2,       ///< likewise, for up to calls_per_burst_max calls whose arguments follow as msgpack binaries
};
inline constexpr std::size_t calls_per_burst_max = 128;

struct call_header {
  call_kind kind = call_kind::call;
  reference target = {};                    ///< the receiving actor, unless it is the engine of the envelope
  std::optional<actor_address> sender = {}; ///< an empty `at` stands for the source of the envelope
  std::uint64_t handler = 0;                ///< a hash of the names of the argument types; 0: none
  std::optional<std::string> types = {};    ///< these names themselves, separated by semicolons
  reference transfer = {};                  ///< the arguments came before, in pieces with this name
  outbox_position position = {};
  internal::lineage named = {};         ///< who has named the receiver to the sender
  internal::passed_handles passed = {}; ///< who has named `sender`, and the handles among the arguments
  internal::question_id question = {};
  bool has_deadline = false; ///< the caller of a request waits no longer than its ttl
  call_form form = call_form::with_result;
};

/// Returns the beginning of a body with this header. The caller appends the arguments.
bytes encode(const call_header& h);

/// Errors: those of msgpack_reader, `bad_value`.
expected<call_header> decode_call_header(byte_view header);

struct call_parts {
  byte_view header; ///< empty if the body has none
  byte_view arguments;
};

/// Splits a body. No msgpack value begins like a header, so a body of plain arguments is returned whole.
call_parts split_call(byte_view body);

namespace internal {
/// A body whose header was read. Its arguments have no further header.
struct checked_call {
  call_header header; ///< the default one if the body has none
  byte_view arguments;
  bool has_header = false;

  /// Whether the caller of this request waits no longer than its ttl. Only a typed handle may wait longer.
  bool has_deadline() const noexcept { return !has_header || header.has_deadline; }
};

/// The only way in which a node reads a header. Errors: those of decode_call_header, and `bad_value` if a call has a
/// second header.
expected<checked_call> read_call(byte_view body);

/// As remove_call_header, for a message whose body was read.
expected<unit> remove_header(envelope& e, const checked_call& call);

/// Whether the message answers the question of a durable object (protocols/turn/internal/stored_answers.hpp). Such a
/// message reaches no handler, so the gate lets it pass.
inline bool is_stored_answer(const envelope& message, const call_header& header) {
  return header.kind == call_kind::answer && header.handler == 0 && message.kind == message_kind::tell &&
         message.protocol.name == actors_protocol().name;
}

/// Whether the message is one of protocols/turn/internal/sibling_messages.hpp. The gate lets it pass, too, because an
/// engine takes it only from the engines that its operator has named.
inline bool is_sibling_message(const envelope& message, const call_header& header) {
  return header.kind == call_kind::sibling && message.kind == message_kind::tell &&
         message.protocol.name == actors_protocol().name;
}
} // namespace internal

/// Whether the message has a header, or one of the `count` messages of a burst (burst.hpp).
bool has_call_header(const envelope& e, std::size_t count = 1);

/// Whether one of these headers says who has named its receiver, its sender or a handle.
bool has_lineage(const envelope& e, std::size_t count = 1);

/// Whether the caller of this request waits no longer than its ttl. Only a typed handle may wait longer.
bool ttl_is_deadline(const envelope& request);

/// Removes the header of a message, if it has one. Errors: `unsupported_version` if the message means nothing without
/// its header, and those of `read_call`.
expected<unit> remove_call_header(envelope& e);

/// Whether a typed handle has sent this message or burst for a handler.
bool is_call(const envelope& e, std::size_t count = 1);

} // namespace hanse
