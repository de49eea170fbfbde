// What a durable object stores to continue later. Nothing is replayed from a journal: the continuation of a
// conversation is a message of the object to itself, which names its handler.
#pragma once

#include "hanse/protocols/wire/capacity.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse {

inline constexpr std::size_t object_key_size_max = 256; ///< bytes of an object's key, or of the name of its timer
inline constexpr std::size_t questions_max = 1024;      ///< in one conversation
inline constexpr std::size_t stored_answer_size_max = 900 * 1024;      ///< bytes of the results in one answer
inline constexpr time_ms conversation_timeout_ms = 7 * 24 * 3'600'000; ///< unless the object sets another

namespace internal {

/// Returns the engine for which BLAKE2b-256 of its 33 bytes and the key is highest (Thaler and Ravishankar, 1998).
identity rendezvous(std::string_view key, std::span<const identity> engines);

/// What has become of one question.
struct question_outcome {
  std::optional<fault_body> fault = {};
  bytes results = {}; ///< if there is no fault
};

/// A timer or a continuation of an object.
struct object_message {
  std::string key;
  std::string handler;
  bytes arguments = {};
  std::vector<question_outcome> outcomes = {};
  std::uint64_t born = 0;                ///< tells the object from earlier and later ones with its key
  std::optional<std::string> timer = {}; ///< its name, if it is one that the object has set
};

/// The protocol of such a message. It never travels.
inline const protocol_id& object_protocol() {
  static const protocol_id p{"hanse.object", 1, 0};
  return p;
}

/// Whether the message is a timer or a continuation of an object. The message of any other sender has an id.
inline bool is_object_message(const envelope& e) {
  return e.id == 0 && e.source == e.destination && e.protocol.name == object_protocol().name;
}

bytes encode(const question_outcome& outcome);
bytes encode(const object_message& message);

/// Errors: those of msgpack_reader and decode_fault.
expected<question_outcome> decode_question_outcome(byte_view wire);
expected<object_message> decode_object_message(byte_view wire);

/// One question, as an object asks it.
struct encoded_question {
  identity to;
  protocol_id protocol;
  bytes arguments = {};
  std::uint64_t handler = 0; ///< as in call_header
  bool is_safe_to_repeat = false;
};

/// What an object waits for, and how it continues.
struct conversation_plan {
  std::vector<encoded_question> questions = {};
  std::optional<std::size_t> enough = {}; ///< answers that are no errors; none: it waits for all outcomes
  time_ms timeout_ms = conversation_timeout_ms;
  std::string handler = {};
  bytes arguments = {};
};

} // namespace internal
} // namespace hanse
