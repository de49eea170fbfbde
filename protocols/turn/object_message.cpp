// See object_message.hpp. An outcome is [none, results], or [fault, [request_outcome] or none]. A message is [key,
// handler, arguments, outcomes, born, timer].
#include "hanse/protocols/turn/object_message.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

identity rendezvous(std::string_view key, std::span<const identity> engines) {
  std::pair<digest, identity> best;
  for (const auto& engine : engines) best = std::max(best, {blake2b_256({engine.wire(), as_byte_view(key)}), engine});
  return best.second;
}

bytes encode(const question_outcome& outcome) {
  const auto& fault = outcome.fault;
  if (!fault) return encode_array(bytes{}, outcome.results);
  return encode_array(hanse::encode(*fault), fault->outcome ? encode_array(*fault->outcome) : bytes{});
}

bytes encode(const object_message& m) {
  std::vector<bytes> outcomes;
  outcomes.reserve(m.outcomes.size());
  for (const auto& outcome : m.outcomes) outcomes.push_back(encode(outcome));
  return encode_array(m.key, m.handler, m.arguments, outcomes, m.born, m.timer);
}

expected<question_outcome> decode_question_outcome(byte_view wire) {
  question_outcome outcome;
  byte_view fault;
  msgpack_reader in{wire};
  read_array(in, field(fault, codec_size_max), field(outcome.results, stored_answer_size_max));
  HANSE_CHECK(in.finish());
  if (fault.empty()) return outcome;
  HANSE_TRY(outcome.fault, decode_fault(fault));
  const auto stated = std::exchange(outcome.results, {});
  if (stated.empty()) return outcome;
  msgpack_reader of_fault{stated};
  read_array(of_fault, field(outcome.fault->outcome.emplace(), request_outcome::in_doubt));
  HANSE_CHECK(of_fault.finish());
  if (outcome.fault->outcome == request_outcome::answered) return errc::bad_value;
  return outcome;
}

expected<object_message> decode_object_message(byte_view wire) {
  object_message m;
  std::vector<byte_view> outcomes;
  msgpack_reader in{wire, SIZE_MAX};
  read_array(in, field(m.key, object_key_size_max), field(m.handler, object_key_size_max),
             field(m.arguments, body_size_max), list_of(outcomes, questions_max, codec_size_max), m.born,
             field(m.timer, object_key_size_max));
  HANSE_CHECK(in.finish());
  for (const auto outcome : outcomes) {
    HANSE_TRY(m.outcomes.emplace_back(), decode_question_outcome(outcome));
  }
  return m;
}

} // namespace hanse::internal
