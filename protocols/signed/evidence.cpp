#include "hanse/protocols/signed/evidence.hpp"

#include <algorithm>

namespace hanse {
namespace {

constexpr std::string_view evidence_format = "hanse-signed-v1";

/// Differs from the beginning of all else that a key signs (crypto/signatures/internal/contexts.hpp).
constexpr std::string_view value_signature_prefix{"hanse-value-v1\0\0", 16};

bytes bytes_to_sign(const identity& signer, const digest& hash) {
  bytes signed_part = to_bytes(value_signature_prefix);
  append(signed_part, signer.wire());
  append(signed_part, hash.view());
  return signed_part;
}

/// Both checks have a cache.
expected<unit> check_signature(const member_signature& part, const digest& hash) {
  HANSE_CHECK(check_public_key(part.signer.bytes()));
  if (verify_raw(part.signer, bytes_to_sign(part.signer, hash), part.signature)) return ok();
  return error{errc::bad_signature, to_short_string(part.signer) + " has not signed this"};
}

void write_statement(msgpack_writer& out, const statement& said) {
  out.text(said.type);
  out.text(said.context);
  out.blob(said.value);
}

/// Stops at the first error in `value`.
void clear_signs_of_zeros(bytes& value) {
  msgpack_reader in{value, message_size_max};
  in.allow_arguments();
  while (const auto next = in.peek()) {
    const auto at = value.size() - in.rest().size();
    if (next == token_kind::array)
      in.array(arguments_tokens_max);
    else if (next == token_kind::map)
      in.map(arguments_tokens_max);
    else if (next != token_kind::real)
      in.raw();
    else if (in.real() == 0)
      value[at + 1] = std::byte{0};
  }
}

} // namespace

bytes encode(const statement& said) {
  msgpack_writer out;
  out.array(3);
  write_statement(out, said);
  return std::move(out).take();
}

expected<unit> check(const statement& said) {
  if (std::max(said.type.size(), said.context.size()) > signed_label_size_max)
    return error{errc::too_long,
                 "a context and the name of a type have at most " + std::to_string(signed_label_size_max) + " bytes"};
  if (!is_utf8(said.type) || !is_utf8(said.context))
    return error{errc::bad_value, "a context is UTF-8 text; write bytes with to_hex"};
  msgpack_reader in{said.value, message_size_max};
  in.allow_arguments();
  in.raw();
  return in.finish();
}

evidence::evidence() {
  static const auto nothing = std::make_shared<const state>();
  state_ = nothing;
}

evidence::evidence(state verified) {
  if (verified.wire.empty()) {
    msgpack_writer out;
    out.array(6);
    out.text(evidence_format);
    write_statement(out, verified.said);
    verified.group.write(out);
    out.array(verified.group.members().size());
    auto next = verified.signatures.begin();
    for (const auto& member : verified.group.members())
      if (next != verified.signatures.end() && next->signer == member)
        out.blob((next++)->signature);
      else
        out.nil();
    verified.wire = std::move(out).take();
  }
  state_ = std::make_shared<const state>(std::move(verified));
}

expected<evidence> evidence::sign(const key_pair& key, statement said) {
  clear_signs_of_zeros(said.value);
  HANSE_CHECK(check(said));
  const auto hash = blake2b_256(encode(said));
  const member_signature own{key.identity(), key.sign_bytes(bytes_to_sign(key.identity(), hash))};
  return evidence{{std::move(said), hash, key.identity(), {own}, {}}};
}

expected<evidence> evidence::verify(statement said, const member_signature& signature) {
  clear_signs_of_zeros(said.value);
  HANSE_CHECK(check(said));
  const auto hash = blake2b_256(encode(said));
  HANSE_CHECK(check_signature(signature, hash));
  return evidence{{std::move(said), hash, signature.signer, {signature}, {}}};
}

expected<evidence> evidence::combine(const signer_group& group, std::span<const evidence> parts) {
  std::map<identity, signature_bytes> of_members;
  for (const auto& part : parts) {
    if (part.hash() != parts.front().hash()) return error{errc::bad_value, "the signatures are of different values"};
    for (const auto& [signer, signature] : part.state_->signatures)
      if (group.contains(signer)) of_members.emplace(signer, signature);
  }
  std::vector<identity> signers;
  std::vector<member_signature> signatures;
  for (const auto& [signer, signature] : of_members) {
    signers.push_back(signer);
    signatures.push_back({signer, signature});
  }
  if (!group.is_reached_by(signers)) return errc::threshold_not_met;
  return evidence{{parts.front().said(), parts.front().hash(), group, std::move(signatures), {}}};
}

expected<evidence> evidence::decode(byte_view wire, std::optional<std::string_view> type) {
  msgpack_reader in{wire, 2 * message_size_max};
  in.array_exactly(6);
  if (in.text(signed_label_size_max) != evidence_format || !in.good())
    return error{errc::bad_version, "this is no signed value or certificate that this version reads"};
  state read;
  read.said.type = in.text(signed_label_size_max);
  read.said.context = in.text(signed_label_size_max);
  read.said.value = to_bytes(in.blob(message_size_max));
  read.group = signer_group::read(in);
  in.array_exactly(read.group.members().size());
  std::vector<identity> signers;
  for (const auto& member : read.group.members()) {
    if (in.nil()) continue;
    auto& part = read.signatures.emplace_back(member_signature{member, {}});
    std::ranges::copy(in.blob_exactly(part.signature.size()), part.signature.begin());
    signers.push_back(member);
  }
  HANSE_CHECK(in.finish());
  if (type && read.said.type != *type)
    return error{errc::bad_type, "it was signed as " + read.said.type + ", not as " + std::string{*type}};
  HANSE_CHECK(check(read.said));
  if (!read.group.is_reached_by(signers)) return error{errc::threshold_not_met, "too few members have signed"};

  read.hash = blake2b_256(encode(read.said));
  for (const auto& part : read.signatures) HANSE_CHECK(check_signature(part, read.hash)); // last, because it costs most
  read.wire = to_bytes(wire);
  return evidence{std::move(read)};
}

std::vector<identity> evidence::signers() const {
  std::vector<identity> all;
  all.reserve(state_->signatures.size());
  for (const auto& part : state_->signatures) all.push_back(part.signer);
  return all;
}

std::vector<evidence> evidence::split() const {
  std::vector<evidence> all;
  all.reserve(state_->signatures.size());
  for (const auto& part : state_->signatures) all.push_back(evidence{{said(), hash(), part.signer, {part}, {}}});
  return all;
}

} // namespace hanse
