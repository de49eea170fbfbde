#include "hanse/actors/engine/signed_bodies.hpp"

#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/node.hpp"

namespace hanse::internal {
namespace {

statement answer_statement(const protocol_id& protocol, byte_view question, byte_view results) {
  msgpack_reader in{results, message_size_max};
  msgpack_writer value;
  value.array(1 + in.array(codec_tokens_max));
  value.blob(question);
  value.raw(in.rest());
  return {std::string{answer_type}, to_string(protocol), std::move(value).take()};
}

} // namespace

without_handles::without_handles() noexcept : before_(std::exchange(handle_scope::now, nullptr)) {}

without_handles::~without_handles() {
  handle_scope::now = before_;
}

bytes body_of_value(byte_view value) {
  msgpack_writer out;
  out.array(1);
  out.raw(value);
  return std::move(out).take();
}

expected<bytes> value_of_body(expected<bytes> body) {
  if (body) body->erase(body->begin());
  return body;
}

bytes encode_group(const signer_group& group) {
  msgpack_writer out;
  group.write(out);
  return std::move(out).take();
}

expected<signer_group> decode_group(byte_view wire) {
  msgpack_reader in{wire};
  auto group = signer_group::read(in);
  HANSE_CHECK(in.finish());
  return group;
}

expected<bytes> question_of(const caf::message& content, std::span<const handler_types> handlers) {
  const without_handles scope;
  return for_handler(hanse::encode_message(content), content.types(), handlers);
}

/// Only a node of release 0.10 asks unreliably, and it needs the whole signed value.
expected<bytes> sign_answer(const key_pair& key, const envelope& request, byte_view question, byte_view results) {
  HANSE_TRY(const auto proof, evidence::sign(key, answer_statement(request.protocol, question, results)));
  msgpack_writer body;
  body.array(request.stream ? 2 : 1);
  body.blob(request.stream ? results : byte_view{proof.wire()});
  if (request.stream) body.blob(proof.signatures().front().signature);
  return std::move(body).take();
}

expected<evidence> read_signed_answer(const identity& member, const protocol_id& protocol, byte_view question,
                                      byte_view body) {
  msgpack_reader in{body};
  const bool is_whole = in.array(2) == 1; // from a node of release 0.10
  const auto first = in.blob(body_size_max);
  member_signature signature{member};
  if (!is_whole) std::ranges::copy(in.blob_exactly(signature.signature.size()), signature.signature.begin());
  HANSE_CHECK(in.finish());
  if (!is_whole) return evidence::verify(answer_statement(protocol, question, first), signature);
  HANSE_TRY(auto vote, evidence::decode(first, answer_type));
  msgpack_reader value{vote.said().value};
  value.array(codec_tokens_max);
  if (vote.signer() != member || vote.said().context != to_string(protocol) ||
      !equal(value.blob(body_size_max), question))
    return error{errc::bad_signature, "it has not signed an answer to this request"};
  return vote;
}

} // namespace hanse::internal
