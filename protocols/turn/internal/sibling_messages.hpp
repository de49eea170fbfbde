// What engines that share a set of keys, *siblings*, tell each other (key_moves.hpp). A message of any size travels in
// parts that fit an envelope, so that an engine of any language can take it. Its receiver stores the parts:
//
//   row_kind::resharding, 'p', sender, number, index    [the part's bytes]
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/internal/engine_state.hpp"

namespace hanse::internal {

/// The numbers travel, and the missing ones are retired. Greetings and words about owners or causes are not reliable.
enum class sibling_message_kind : std::uint8_t {
  welcome = 1,        ///< answers a `hello`: the sender has the change, and these rules
  offer = 2,          ///< the sender has a key that belongs to the receiver; it may bring the idempotency keys of that
  offered_all = 3,    ///< it has offered each such key once
  claim = 4,          ///< the sender wants the key, and passes on no more of its messages
  object = 5,         ///< answers a claim with a packed_object, which is empty for a key that is new
  stays = 6,          ///< answers a claim: the object cannot move now; or brings idempotency keys without an object
  conflict = 7,       ///< answers an offer: the sender has an object with this key, too
  message = 8,        ///< a carried_message for the key
  answer = 9,         ///< [is_reliable, carried_message], which the receiver sends in its own name
  hello = 10,         ///< the sender has the change and these rules, and asks whether the receiver has the change
  keys = 12,          ///< idempotency keys without an object; only the stored outbox of Hanse 0.7 to 0.9 has it
  owners_wanted = 13, ///< the sender was restored, and may have forgotten the receiver's claims
  causes_wanted = 16, ///< from any durable engine: how far are these causes settled? See turn_causes.hpp
  causes = 17,        ///< answers that
};

inline bool is_about_causes(sibling_message_kind word) {
  return word == sibling_message_kind::causes_wanted || word == sibling_message_kind::causes;
}

inline bool is_greeting(sibling_message_kind word) {
  return word == sibling_message_kind::hello || word == sibling_message_kind::welcome;
}

inline bool is_reliable(sibling_message_kind word) {
  return !is_greeting(word) && word != sibling_message_kind::owners_wanted && !is_about_causes(word);
}

struct sibling_message {
  sibling_message_kind word = sibling_message_kind::hello;
  digest change = {}; ///< names the sender's lists of engines
  std::string key = {};
};

struct sibling_part {
  sibling_message of;
  std::uint64_t number = 0; ///< the same for all parts of a message
  std::uint32_t index = 0, count = 1;
  byte_view payload = {};
};

std::vector<post> sibling_posts(const identity& from, const identity& to, const sibling_message& message,
                                std::uint64_t number, byte_view payload);

/// The result has a view of the envelope's body. Errors: those of read_call and msgpack_reader, `bad_value`.
expected<sibling_part> read_sibling_part(const envelope& e);

/// Returns the payload of a message if this is its last missing part. Otherwise, stores the part in the open turn.
/// Errors: those of the disk.
expected<std::optional<bytes>> join_sibling_parts(const turn_rows& rows, engine_state& state, const identity& from,
                                                  const sibling_part& part);

} // namespace hanse::internal
