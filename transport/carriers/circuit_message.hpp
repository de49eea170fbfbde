// The messages of hanse.circuit/1.0, between an end of a circuit and its relay. Layout: circuit_message.cpp.
#pragma once

#include "hanse/transport/carriers/circuit_flow.hpp"

namespace hanse::internal {

inline constexpr std::size_t circuit_data_max = std::size_t{32} * 1024;

struct circuit_message {
  enum class kind : std::uint8_t { open, data, ack, close };

  bool is_forwarded = false; ///< false: from an end to the relay; true: from the relay to an end
  identity other;            ///< the end that neither sends nor receives this message
  std::uint64_t number = 0;  ///< of the circuit
  circuit_message::kind what = kind::open;
  std::uint64_t value = 0; ///< data: the bytes before these; ack: the bytes that were taken; close: an error code
  byte_view data = {};     ///< ack: the windows; close: the error's detail

  bytes encoded() const;

  /// The result points into `body`. Errors: those of msgpack_reader, `bad_version`.
  static expected<circuit_message> decode(byte_view body);

  /// Returns this message, encoded as an ack or as a close.
  bytes encoded_with(const circuit_ack& ack) const;
  bytes encoded_with(const error& why) const;

  expected<circuit_ack> ack() const; ///< errors: those of msgpack_reader
  error reason() const;              ///< of a close; its detail is short and printable
};

} // namespace hanse::internal
