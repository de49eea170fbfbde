// What lets a trace follow the work from a message to those that its handler sends.
//
// An envelope carries only the trace id. The node at which a handler runs knows which message has caused which, and
// notes that in its own steps. A message has two spans, as in OpenTelemetry: one at its sender, and one at its
// receiver. Their ids follow from the envelope, so all nodes agree on them.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <atomic>
#include <memory>

namespace hanse::internal {

/// A node follows one trace for so many messages. Traced messages join no bursts, so with a larger number, one call
/// from the shell slows the stream of messages that it starts for longer.
inline constexpr std::uint32_t followed_messages_max = 1000;

/// A trace whose id begins with so many zero bytes ends at its first receiver. The calls of a scenario have such
/// traces, because following them would change the work that the scenario measures.
inline constexpr std::size_t short_trace_zeros = 4;

inline void end_at_first_receiver(trace_id& id) {
  std::fill_n(id.bytes.begin(), short_trace_zeros, std::byte{0});
}

/// Whether there is a trace, and the messages of its receiver's handler belong to it.
inline bool is_followed(const trace_id& id) {
  return std::any_of(id.bytes.begin(), id.bytes.begin() + short_trace_zeros,
                     [](std::byte b) { return b != std::byte{0}; });
}

/// Reads the last eight bytes as the id of a span.
inline std::uint64_t span_in(byte_view data) {
  std::uint64_t span = 0;
  for (const auto b : data.last(std::min(data.size(), sizeof span))) span = span << 8 | std::to_integer<unsigned>(b);
  return span;
}

/// Returns 16 hexadecimal digits.
inline std::string span_text(std::uint64_t span) {
  std::string text(16, '0');
  for (auto digit = text.rbegin(); span != 0; span >>= 4) *digit++ = "0123456789abcdef"[span & 15];
  return text;
}

/// Returns the span of a message at its sender.
inline std::uint64_t sender_span(const identity& source, message_id id) {
  return span_in(source.wire()) ^ id;
}

/// The same for an envelope. An answer belongs to the span of its request.
inline std::uint64_t sender_span(const envelope& e) {
  const bool is_answer = e.kind == message_kind::reply || e.kind == message_kind::fault;
  return is_answer ? sender_span(e.destination, e.in_reply_to) : sender_span(e.source, e.id);
}

inline std::uint64_t receiver_span(const envelope& e) {
  return ~sender_span(e);
}

/// The place of a new message in a trace.
struct trace_place {
  trace_id trace = {};
  std::uint64_t parent_span = 0; ///< 0: the message is not traced

  explicit operator bool() const noexcept { return parent_span != 0; }
};

/// The traced work of a handler. `node_services::follow` makes it. Thread-safe.
struct trace_context {
  trace_place place = {};
  std::shared_ptr<std::atomic<std::uint32_t>> messages = {}; ///< of this trace at this node; null: nothing is traced

  /// Counts a further message, and returns its place. Returns none after `followed_messages_max`.
  trace_place admit() const noexcept {
    const bool is_admitted = messages && *messages <= followed_messages_max && ++*messages <= followed_messages_max;
    return is_admitted ? place : trace_place{};
  }
};

} // namespace hanse::internal
