// Payloads: the bytes around signed messages. Every cost that grows with a peer's input is bounded before it is paid.
// The received bytes bound all counts and the hashing, and envelopes are decoded only after the signature was verified.
// Layout: docs/reference/wire.md.
#include "hanse/protocols/wire/message_batch.hpp"

#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/encryption/chacha20.hpp"
#include "hanse/protocols/wire/internal/envelope_parts.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint8_t payload_version = 3;

/// A batch has the number of its form.
enum class payload_kind : std::uint8_t { alone, tree, whole = 7, blake3_whole };

/// The bytes from which BLAKE3 is faster than a processor's SHA instructions.
constexpr std::size_t blake3_size_min = 16 * 1024;

/// Precedes the signature of a batch in the hash `root`. No message begins like this.
constexpr std::string_view root_context = "hanse-payload-v3";

/// Is signed together with the hash of a whole batch. So the signature of a batch is never valid for a message.
constexpr std::string_view whole_context = "hanse-whole-v1";

using salt_seed = std::array<std::byte, 32>;

/// Fields of a message or burst in the list of a batch.
constexpr std::size_t burst_field_count = 4;

constexpr std::size_t delegation_field_count = 3;

/// Room for the head or the fields of a message. Fields with causal dependencies may need more.
constexpr std::size_t part_room = 256;

/// Fields of the whole array. A whole batch with delegations has one more.
constexpr std::size_t field_count_of(payload_kind kind) noexcept {
  return kind == payload_kind::alone ? 4 : 6;
}

/// Returns the hash that is signed for a whole batch. `content` is the part of the payload after the signature.
/// A build without BLAKE3 meets that form only in a simulation, where SHA-256 stands in.
digest hash_whole(payload_kind kind, byte_view content) noexcept {
  const auto hash = kind == payload_kind::blake3_whole && has_blake3() ? blake3(content) : sha256(content);
  return sha256({as_byte_view(whole_context), std::array{static_cast<std::byte>(kind)}, hash.view()});
}

/// Makes the salts of a batch from a seed. Only the seed is sent.
std::vector<batch_salt> salts_of(const salt_seed& seed, std::size_t count) {
  std::vector<batch_salt> salts(count);
  const auto all = std::as_writable_bytes(std::span{salts});
  chacha20_xor(all, all, seed, 0);
  return salts;
}

/// Hashes each message of a tree. What the messages of a burst, or consecutive bursts, share is hashed only once.
std::vector<digest> hash_messages(std::span<const unopened_burst> bursts) {
  std::vector<digest> hashes;
  hashes.reserve(count_messages(bursts));
  sha256_stream after_head;
  const std::byte* head_at = nullptr;
  msgpack_writer id;
  for (const auto& burst : bursts) {
    if (std::exchange(head_at, burst.head.data()) != burst.head.data()) after_head = sha256_stream{}.add(burst.head);
    const auto after_fields = sha256_stream{after_head}.add(burst.fields);
    msgpack_reader bodies{burst.bodies};
    for (std::size_t i = 0; i < burst.count; ++i) {
      id = msgpack_writer{std::move(id).take()};
      id.unsigned_integer(burst.id + i);
      auto stream = after_fields;
      stream.add(id.view()).add(bodies.raw());
      hashes.push_back(stream.finish());
    }
  }
  return hashes;
}

void write_payload_head(msgpack_writer& out, payload_kind kind, bool has_delegations = false) {
  out.array(field_count_of(kind) + (has_delegations ? 1 : 0));
  out.unsigned_integer(payload_version);
  out.unsigned_integer(static_cast<std::uint8_t>(kind));
}

/// Reads the fields that all kinds begin with. Returns whether the payload ends with delegations.
bool read_payload_head(msgpack_reader& in, payload_kind& kind) {
  const auto count = in.array(codec_tokens_max);
  if (in.unsigned_integer() != payload_version) in.fail(errc::bad_version);
  kind = internal::read_number<payload_kind>(in, payload_kind::blake3_whole);
  const bool is_known = kind <= payload_kind::tree || kind >= payload_kind::whole;
  const bool has_delegations = kind >= payload_kind::whole && count == field_count_of(kind) + 1;
  if (!is_known || (count != field_count_of(kind) && !has_delegations)) in.fail(errc::bad_value);
  return has_delegations;
}

expected<unit> read_alone(msgpack_reader& in, unopened_batch& payload) {
  const auto message = in.blob(envelope_size_max);
  const auto signature = in.blob(message_signature_size_max);
  HANSE_CHECK(in.finish());
  HANSE_TRY(payload.source, source_of(message));
  HANSE_TRY(payload.signature, decode_message_signature(signature));
  payload.bursts = {{message, {}, 0, {}, 1}};
  payload.root = message_hash(message);
  payload.signed_hash = payload.root;
  return ok();
}

/// Reads the bodies of a message or burst. `room`: how many messages its batch may still have.
void read_bodies(msgpack_reader& in, unopened_burst& burst, std::size_t room) {
  burst.count = in.array(room);
  if (in.good() && burst.count == 0) in.fail(error{errc::bad_value, "a burst without messages"});
  if (in.good() && burst.id > wire_number_max - burst.count) in.fail(error{errc::bad_value, "message id"});
  const auto rest = in.rest();
  for (std::size_t i = 0; i < burst.count && in.good(); ++i) (void)in.blob(codec_size_max);
  burst.bodies = rest.first(rest.size() - in.rest().size());
}

std::vector<unopened_burst> read_bursts(msgpack_reader& in) {
  std::vector<unopened_burst> bursts;
  const auto items = in.array(burst_field_count * batch_size_max);
  if (in.good() && (items == 0 || items % burst_field_count != 0)) in.fail(errc::bad_value);
  if (in.good()) bursts.reserve(items / burst_field_count);
  byte_view head;
  for (std::size_t i = 0, count = 0; i < items && in.good(); i += burst_field_count) {
    if (!in.nil())
      head = in.blob(envelope_size_max);
    else if (i == 0)
      in.fail(error{errc::bad_value, "the first message has no head"});
    auto& burst = bursts.emplace_back(unopened_burst{head, in.blob(envelope_size_max), 0, {}, 0});
    burst.id = in.unsigned_integer(wire_number_max);
    read_bodies(in, burst, batch_size_max - count);
    count += burst.count;
  }
  return bursts;
}

std::vector<delegation> read_delegations(msgpack_reader& in, const identity& node) {
  std::vector<delegation> all;
  const auto items = in.array(delegation_field_count * batch_sources_max);
  if (in.good() && (items == 0 || items % delegation_field_count != 0)) in.fail(errc::bad_value);
  for (std::size_t i = 0; i < items && in.good(); i += delegation_field_count) {
    delegation d{{}, node};
    internal::read_values(in, d.engine, d.until_ms, d.signature);
    if (in.good() && !all.empty() && !(all.back().engine < d.engine)) in.fail(errc::not_canonical);
    all.push_back(d);
  }
  return all;
}

/// Checks that the signer of a batch may sign this message, if the batch's delegations are valid.
expected<unit> check_signer(const unopened_batch& payload, const envelope& e) {
  if (e.source == payload.source) return ok();
  const auto d = std::ranges::lower_bound(payload.delegations, e.source, {}, &delegation::engine);
  if (d == payload.delegations.end() || d->engine != e.source)
    return error{errc::wrong_signer, "source of a message in a batch"};
  if (e.expires_ms() > d->until_ms) return error{errc::wrong_signer, "a message outlives its source's delegation"};
  return ok();
}

expected<unit> read_batch(msgpack_reader& in, payload_kind kind, bool has_delegations, unopened_batch& payload) {
  auto& batch = payload.batch;
  internal::read_values(in, payload.source, batch.signature);
  const auto content = in.rest();
  salt_seed seed{};
  internal::read_values(in, seed);
  payload.bursts = read_bursts(in);
  if (has_delegations) payload.delegations = read_delegations(in, payload.source);
  HANSE_CHECK(in.finish());
  payload.root = sha256({as_byte_view(root_context), batch.signature});
  payload.signature = {batch.signature};
  if (kind >= payload_kind::whole) {
    payload.signed_hash = hash_whole(kind, content);
    return ok();
  }
  const auto count = count_messages(payload.bursts);
  if (count < 2) return errc::bad_value; // a single message uses another kind
  batch.salts = salts_of(seed, count);
  payload.hashes = hash_messages(payload.bursts);
  return ok();
}

void write_bursts(msgpack_writer& out, std::span<const message_burst> bursts) {
  out.array(burst_field_count * bursts.size());
  bytes part;
  part.reserve(part_room);
  const envelope* before = nullptr;
  for (const auto& [first, count, source_key] : bursts) {
    if (before && internal::same_head(*before, *first)) {
      out.nil();
    } else {
      part.clear();
      internal::encode_head_to(part, *first);
      out.blob(part);
    }
    before = first;
    part.clear();
    internal::encode_fields_to(part, *first);
    out.blob(part);
    out.unsigned_integer(first->id);
    out.array(count);
    if (count == 1)
      out.blob(first->body.view());
    else
      out.raw(first->body.view());
  }
}

/// `content`: all that follows the signature. A tree is hashed as its reader will do it.
signature_bytes sign_content(const key_pair& key, payload_kind kind, byte_view content, const salt_seed& seed) {
  if (kind >= payload_kind::whole) return sign_single(key, hash_whole(kind, content));
  msgpack_reader in{content, SIZE_MAX};
  (void)in.blob(seed.size());
  const auto bursts = read_bursts(in);
  const auto salts = salts_of(seed, count_messages(bursts));
  return sign_batch(key, hash_messages(bursts), salts).signature;
}

/// Encodes and signs several messages. The signature is filled in last.
bytes seal_batch(const key_pair& key, std::span<const message_burst> bursts, random_source& random, payload_kind kind,
                 bytes buffer, std::span<const delegation> delegations = {}) {
  std::size_t size = payload_overhead_max + delegations.size() * delegation_size_max;
  for (const auto& burst : bursts) size += burst.first->body.size() + 160;
  buffer.clear();
  buffer.reserve(size);
  msgpack_writer out{std::move(buffer)};
  write_payload_head(out, kind, !delegations.empty());
  out.blob(key.identity().wire());
  out.blob(signature_bytes{});
  const auto signature_end = out.size();
  salt_seed seed; // without salts, it makes the signature differ when the same messages are sent again
  random.fill(seed);
  out.blob(seed);
  write_bursts(out, bursts);
  if (!delegations.empty()) out.array(delegation_field_count * delegations.size());
  for (const auto& d : delegations) internal::write_values(out, d.engine, d.until_ms, d.signature);
  auto payload = std::move(out).take();
  const auto signature = sign_content(key, kind, byte_view{payload}.subspan(signature_end), seed);
  copy_bytes(signature, &payload[signature_end - signature.size()]);
  return payload;
}

/// Encodes and signs a single message. The result reuses the memory of `buffer`.
bytes seal_alone(const key_pair& key, const envelope& message, bytes buffer) {
  buffer.clear();
  buffer.reserve(payload_overhead_max + encoded_size_max(message));
  msgpack_writer out{std::move(buffer)};
  write_payload_head(out, payload_kind::alone);
  auto payload = std::move(out).take();
  const auto size = internal::append_as_blob(payload, message);
  const auto signature = encode_single(sign_single(key, message_hash(byte_view{payload}.last(size))));
  internal::append_blob_head(payload, signature.size());
  append(payload, signature);
  return payload;
}

} // namespace

digest message_hash(byte_view message) noexcept {
  return sha256(message);
}

bytes wrap(byte_view message, const message_signature& proof) {
  const auto signature = encode(proof);
  auto out = msgpack_writer::with_capacity(payload_overhead_max + message.size() + signature.size());
  write_payload_head(out, payload_kind::alone);
  internal::write_values(out, message, signature);
  return std::move(out).take();
}

bytes seal(const key_pair& key, std::span<const message_burst> messages, random_source& random, batch_form form,
           bytes buffer) {
  assert(!messages.empty() && count_messages(messages) <= batch_size_max);
  const bool is_alone = messages.size() == 1 && messages[0].count == 1 && form != batch_form::blake3_whole;
  if (is_alone) return seal_alone(key, *messages[0].first, std::move(buffer));
  return seal_batch(key, messages, random, static_cast<payload_kind>(form), std::move(buffer));
}

bytes seal_as_node(const key_pair& node, std::span<const message_burst> messages, delegation_cache& issued,
                   random_source& random, batch_form form, bytes buffer) {
  assert(!messages.empty() && count_messages(messages) <= batch_size_max && form >= batch_form::whole);
  std::vector<delegation> delegations;
  for (const auto& m : messages) {
    const auto& e = *m.first;
    if (e.source == node.identity()) continue;
    const auto& engine = m.source_key->identity();
    const auto d = std::ranges::lower_bound(delegations, engine, {}, &delegation::engine);
    if (d == delegations.end() || d->engine != engine)
      delegations.insert(d, issued.issue(*m.source_key, node.identity(), e.expires_ms()));
    else if (d->until_ms < e.expires_ms())
      *d = issued.issue(*m.source_key, node.identity(), e.expires_ms());
  }
  return seal_batch(node, messages, random, static_cast<payload_kind>(form), std::move(buffer), delegations);
}

batch_form fastest_form(batch_form newest, std::span<const message_burst> messages, bool has_sha256) noexcept {
  if (newest != batch_form::blake3_whole || !has_sha256) return newest;
  std::size_t size = 0;
  for (const auto& burst : messages) size += burst.first->body.size();
  return size >= blake3_size_min ? newest : batch_form::whole;
}

bytes seal(const key_pair& key, std::span<const envelope* const> messages, random_source& random) {
  std::vector<message_burst> bursts;
  bursts.reserve(messages.size());
  for (const auto* message : messages) bursts.push_back({message});
  return seal(key, bursts, random);
}

expected<unopened_batch> read_payload(const shared_bytes& payload) {
  msgpack_reader in{payload.view(), payload_size_max};
  payload_kind kind{};
  const bool has_delegations = read_payload_head(in, kind);
  if (!in.good()) return in.finish().error();
  unopened_batch result{};
  result.payload = payload;
  HANSE_CHECK(kind == payload_kind::alone ? read_alone(in, result) : read_batch(in, kind, has_delegations, result));
  return result;
}

expected<std::vector<opened_burst>> decode_bursts(const unopened_batch& payload) {
  std::vector<opened_burst> result;
  if (payload.is_alone()) {
    const auto wire = payload.payload.slice(payload.bursts[0].head);
    HANSE_CHECK(internal::decode_envelope_to(wire, result.emplace_back().message));
    return result;
  }
  result.reserve(payload.bursts.size());
  envelope head;
  const std::byte* head_at = nullptr;
  for (const auto& burst : payload.bursts) {
    if (burst.head.data() != head_at) {
      HANSE_TRY(head, internal::decode_head(burst.head));
      head_at = burst.head.data();
    }
    auto& e = result.emplace_back(opened_burst{head, burst.count}).message;
    HANSE_CHECK(internal::decode_fields(burst.fields, e));
    e.id = burst.id;
    e.body = payload.payload.slice(burst.count > 1 ? burst.bodies : msgpack_reader{burst.bodies}.blob(codec_size_max));
    HANSE_CHECK(check(e));
    HANSE_CHECK(check_signer(payload, e));
  }
  return result;
}

expected<std::vector<opened_burst>> open_bursts(const unopened_batch& payload) {
  delegation_cache verified;
  return open_bursts(payload, verified);
}

expected<std::vector<opened_burst>> open_bursts(const unopened_batch& payload, delegation_cache& verified) {
  if (!payload.is_alone() && payload.source.kind() != identity_kind::individual)
    return error{errc::bad_type, "a batch is signed by one key"};
  HANSE_CHECK(payload.signed_hash
                  ? verify(payload.source, *payload.signed_hash, payload.signature)
                  : verify_batch(payload.source, payload.hashes, payload.batch.salts, payload.batch.signature));
  for (const auto& d : payload.delegations) HANSE_CHECK(verified.verify(d));
  return decode_bursts(payload);
}

expected<opened_batch> open(unopened_batch&& payload) {
  HANSE_TRY(auto bursts, open_bursts(payload));
  opened_batch result{std::move(payload), {}};
  if (result.is_alone()) result.hashes = {result.root};
  result.messages.reserve(count_messages(bursts));
  for (const auto& burst : bursts)
    for_each_in_burst(burst.message, burst.count, [&](message_id id, byte_view body) {
      auto& message = result.messages.emplace_back(burst.message);
      message.id = id;
      message.body = burst.message.body.slice(body);
    });
  return result;
}

expected<opened_batch> open(const shared_bytes& payload) {
  HANSE_TRY(auto unopened, read_payload(payload));
  return open(std::move(unopened));
}

bytes payload_alone(const opened_batch& opened, std::size_t index) {
  if (opened.batch.salts.empty()) return to_bytes(opened.payload.view());
  return wrap(encode(opened.messages[index]), {prove(opened.batch, opened.hashes, index)});
}

} // namespace hanse
