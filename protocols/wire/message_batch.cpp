// Payloads: the bytes around signed messages. Every cost that grows with a peer's input is bounded before it is paid.
// The received bytes bound all counts and the hashing, and envelopes are decoded only after the signature was verified.
// Layout: docs/reference/wire.md.
#include "hanse/protocols/wire/message_batch.hpp"

#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/encryption/chacha20.hpp"
#include "hanse/crypto/sha256.hpp"
#include "hanse/protocols/wire/internal/envelope_parts.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint8_t payload_version = 3;

/// A batch has the number of its form.
enum class payload_kind : std::uint8_t { alone, tree, list, alone_from_list, blake3_list, alone_from_blake3_list };

/// The mean size of bodies from which BLAKE3 is faster than a processor's SHA instructions.
constexpr std::size_t blake3_body_min = 16 * 1024;

/// Precedes the signature of a batch in the hash `root`. No message begins like this.
constexpr std::string_view root_context = "hanse-payload-v3";

/// Is signed together with a list of hashes. So the signature of a list is never valid for a message.
constexpr std::string_view list_context = "hanse-list-v1";

using salt_seed = std::array<std::byte, 32>;

/// A reader expects bodies of this size, and makes more salts if they are smaller.
constexpr std::size_t usual_body_size = 128;

/// Fields of a message or burst in the list of a batch.
constexpr std::size_t burst_field_count = 4;

constexpr bool is_from_list(payload_kind kind) noexcept {
  return kind == payload_kind::alone_from_list || kind == payload_kind::alone_from_blake3_list;
}

/// Fields of the whole array.
constexpr std::size_t field_count_of(payload_kind kind) noexcept {
  return kind == payload_kind::alone ? 4 : is_from_list(kind) ? 7 : 6;
}

template <class Stream>
digest hash_of(std::initializer_list<byte_view> parts) noexcept {
  Stream stream;
  for (const auto part : parts) stream.add(part);
  return stream.finish();
}

byte_view bytes_of(std::span<const digest> hashes) noexcept {
  return std::as_bytes(hashes);
}

/// Makes the salts of a batch from a seed. Only the seed is sent.
std::vector<batch_salt> salts_of(const salt_seed& seed, std::size_t count) {
  std::vector<batch_salt> salts(count);
  const auto all = std::as_writable_bytes(std::span{salts});
  chacha20_xor(all, all, seed, 0);
  return salts;
}

/// Hashes messages part by part. What the messages of a burst, or consecutive bursts, share is hashed only once.
template <class Stream>
class message_hasher {
public:
  /// A tree salts its own leaves. `expected_count` saves work if it is right.
  message_hasher(const salt_seed& seed, bool is_list, std::size_t expected_count)
      : salts(salts_of(seed, expected_count)), seed_(seed), is_list_(is_list) {
    hashes.reserve(expected_count);
  }

  void set_head(byte_view head) noexcept { after_head_ = Stream{}.add(head); }
  void set_fields(byte_view fields) noexcept {
    after_fields_ = after_head_;
    after_fields_.add(fields);
  }
  void add(message_id id, byte_view body_as_binary) {
    msgpack_writer number{std::move(buffer_)};
    number.unsigned_integer(id);
    auto stream = after_fields_;
    stream.add(number.view()).add(body_as_binary);
    if (hashes.size() == salts.size()) salts = salts_of(seed_, std::min(batch_size_max, 4 * salts.size()));
    if (is_list_) stream.add(salts[hashes.size()]);
    hashes.push_back(stream.finish());
    buffer_ = std::move(number).take();
  }

  std::vector<digest> hashes;
  std::vector<batch_salt> salts; ///< at least one for each hash

private:
  salt_seed seed_;
  bool is_list_;
  Stream after_head_, after_fields_;
  bytes buffer_;
};

void write_payload_head(msgpack_writer& out, payload_kind kind) {
  out.array(field_count_of(kind));
  out.unsigned_integer(payload_version);
  out.unsigned_integer(static_cast<std::uint8_t>(kind));
}

/// Reads the fields that both kinds begin with. Returns the number of fields of the whole array.
std::size_t read_payload_head(msgpack_reader& in, payload_kind& kind) {
  const auto count = in.array(codec_tokens_max);
  if (in.unsigned_integer() != payload_version) in.fail(errc::bad_version);
  kind = internal::read_number<payload_kind>(in, has_blake3() ? payload_kind::alone_from_blake3_list
                                                              : payload_kind::alone_from_list);
  if (count != field_count_of(kind)) in.fail(errc::bad_value);
  return count;
}

expected<unit> read_alone(msgpack_reader& in, payload_kind kind, unopened_batch& payload) {
  const auto message = in.blob(envelope_size_max);
  const auto signature = in.blob(message_signature_size_max);
  batch_salt salt;
  byte_view before, after; // the other hashes of its list
  if (is_from_list(kind)) {
    constexpr auto size_max = batch_size_max * digest::size_bytes;
    internal::read_values(in, salt, internal::field(before, size_max), internal::field(after, size_max));
    if (before.size() % digest::size_bytes != 0 || after.size() % digest::size_bytes != 0) in.fail(errc::bad_value);
  }
  HANSE_CHECK(in.finish());
  HANSE_TRY(payload.source, source_of(message));
  HANSE_TRY(payload.signature, decode_message_signature(signature));
  payload.bursts = {{message, {}, 0, {}, 1}};
  const auto context = as_byte_view(list_context);
  if (kind == payload_kind::alone_from_blake3_list) {
    payload.root = hash_of<blake3_stream>({message, salt});
    payload.signed_hash = hash_of<blake3_stream>({context, before, payload.root.view(), after});
  } else {
    payload.root = message_hash(message);
    payload.signed_hash =
        is_from_list(kind) ? sha256({context, before, sha256({message, salt}).view(), after}) : payload.root;
  }
  payload.hashes = {payload.root};
  return ok();
}

/// Reads the bodies of a message or burst, and hashes each message.
template <class Stream>
void read_bodies(msgpack_reader& in, unopened_burst& burst, message_hasher<Stream>& hasher) {
  burst.count = in.array(batch_size_max - hasher.hashes.size());
  if (in.good() && burst.count == 0) in.fail(error{errc::bad_value, "a burst without messages"});
  if (in.good() && burst.id > wire_number_max - burst.count) in.fail(error{errc::bad_value, "message id"});
  for (std::size_t i = 0; i < burst.count && in.good(); ++i) {
    if (const auto kind = in.peek(); kind && *kind != token_kind::blob) in.fail(errc::bad_type);
    const auto body = in.raw();
    const auto* begin = i == 0 ? body.data() : burst.bodies.data();
    burst.bodies = {begin, burst.bodies.size() + body.size()};
    if (in.good()) hasher.add(burst.id + i, body);
  }
}

template <class Stream>
void read_bursts(msgpack_reader& in, message_hasher<Stream>& hasher, unopened_batch& payload) {
  const auto items = in.array(burst_field_count * batch_size_max);
  if (in.good() && (items == 0 || items % burst_field_count != 0)) in.fail(errc::bad_value);
  if (!in.good()) return;
  payload.bursts.reserve(items / burst_field_count);
  byte_view head;
  for (std::size_t i = 0; i < items && in.good(); i += burst_field_count) {
    if (!in.nil()) {
      head = in.blob(envelope_size_max);
      hasher.set_head(head);
    } else if (i == 0) {
      in.fail(error{errc::bad_value, "the first message has no head"});
    }
    auto& burst = payload.bursts.emplace_back(unopened_burst{head, in.blob(envelope_size_max), 0, {}, 0});
    hasher.set_fields(burst.fields);
    burst.id = in.unsigned_integer(wire_number_max);
    read_bodies(in, burst, hasher);
  }
  if (in.good() && hasher.hashes.size() < 2) in.fail(errc::bad_value); // a single message uses another kind
}

template <class Stream>
expected<unit> read_batch(msgpack_reader& in, payload_kind kind, unopened_batch& payload) {
  payload.form = static_cast<batch_form>(kind);
  salt_seed seed{};
  auto& batch = payload.batch;
  internal::read_values(in, payload.source, batch.signature, seed);
  const bool is_list = kind != payload_kind::tree;
  message_hasher<Stream> hasher{seed, is_list, std::min(batch_size_max, 2 + payload.payload.size() / usual_body_size)};
  read_bursts(in, hasher, payload);
  HANSE_CHECK(in.finish());
  payload.hashes = std::move(hasher.hashes);
  batch.salts = std::move(hasher.salts);
  batch.salts.resize(payload.hashes.size());
  payload.root = sha256({as_byte_view(root_context), batch.signature});
  payload.signature = {batch.signature};
  if (is_list) payload.signed_hash = hash_of<Stream>({as_byte_view(list_context), bytes_of(payload.hashes)});
  return ok();
}

/// Encodes and signs several messages. Each is hashed right after it was written; the signature is filled in last.
template <class Stream>
bytes seal_batch(const key_pair& key, std::span<const message_burst> bursts, random_source& random, batch_form form) {
  std::size_t size = payload_overhead_max;
  for (const auto& burst : bursts) size += burst.first->body.size() + 128;
  auto out = msgpack_writer::with_capacity(size);
  const bool is_list = form != batch_form::tree;
  write_payload_head(out, static_cast<payload_kind>(form));
  out.blob(key.identity().wire());
  out.blob(signature_bytes{});
  const auto signature_end = out.size();
  salt_seed seed;
  random.fill(seed);
  out.blob(seed);
  out.array(burst_field_count * bursts.size());
  message_hasher<Stream> hasher{seed, is_list, count_messages(bursts)};
  bytes part;
  const envelope* before = nullptr;
  for (const auto& [first, count] : bursts) {
    if (before && internal::same_head(*before, *first)) {
      out.nil();
    } else {
      part.clear();
      internal::encode_head_to(part, *first);
      hasher.set_head(part);
      out.blob(part);
    }
    before = first;
    part.clear();
    internal::encode_fields_to(part, *first);
    hasher.set_fields(part);
    out.blob(part);
    out.unsigned_integer(first->id);
    out.array(count);
    for_each_in_burst(*first, count, [&](message_id id, byte_view body) {
      const auto begin = out.size();
      out.blob(body);
      hasher.add(id, out.view().subspan(begin));
    });
  }
  auto payload = std::move(out).take();
  const auto signature = is_list
                             ? sign_single(key, hash_of<Stream>({as_byte_view(list_context), bytes_of(hasher.hashes)}))
                             : sign_batch(key, hasher.hashes, hasher.salts).signature;
  std::ranges::copy(signature, payload.begin() + static_cast<std::ptrdiff_t>(signature_end - signature.size()));
  return payload;
}

/// The last bytes of the message may be in `body` instead of `message`.
bytes wrap_parts(byte_view message, byte_view body, const message_signature& proof,
                 payload_kind kind = payload_kind::alone) {
  const auto signature = encode(proof);
  auto writer = msgpack_writer::with_capacity(payload_overhead_max + message.size() + body.size() + signature.size());
  write_payload_head(writer, kind);
  auto out = std::move(writer).take();
  internal::append_blob_head(out, message.size() + body.size());
  for (const auto part : {message, body})
    out.insert(out.end(), part.begin(), part.end()); // not append(): it clears them
  internal::append_blob_head(out, signature.size());
  append(out, signature);
  return out;
}

/// Encodes and signs a single message. Its body is copied once.
bytes seal_alone(const key_pair& key, const envelope& message, batch_form form) {
  const auto front = internal::encode_front(message);
  const auto body = message.body.view();
  if (form != batch_form::blake3_list) return wrap_parts(front, body, {sign_single(key, sha256({front, body}))});
  const batch_salt salt{}; // a list of one has no other messages to hide
  const auto hash =
      hash_of<blake3_stream>({as_byte_view(list_context), hash_of<blake3_stream>({front, body, salt}).view()});
  auto out = msgpack_writer::appending_to(
      wrap_parts(front, body, {sign_single(key, hash)}, payload_kind::alone_from_blake3_list));
  internal::write_values(out, salt, byte_view{}, byte_view{});
  return std::move(out).take();
}

} // namespace

digest message_hash(byte_view message) noexcept {
  return sha256(message);
}

bytes wrap(byte_view message, const message_signature& proof) {
  return wrap_parts(message, {}, proof);
}

bytes seal(const key_pair& key, std::span<const message_burst> messages, random_source& random, batch_form form) {
  assert(!messages.empty() && count_messages(messages) <= batch_size_max);
  const bool is_alone = messages.size() == 1 && messages[0].count == 1;
  if (is_alone) return seal_alone(key, *messages[0].first, form);
  return form == batch_form::blake3_list ? seal_batch<blake3_stream>(key, messages, random, form)
                                         : seal_batch<sha256_stream>(key, messages, random, form);
}

batch_form fastest_form(batch_form newest, std::span<const message_burst> messages) noexcept {
  if (newest != batch_form::blake3_list || !has_sha256_instructions()) return newest;
  std::size_t size = 0;
  for (const auto& burst : messages) size += burst.first->body.size();
  return size >= blake3_body_min * count_messages(messages) ? newest : batch_form::list;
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
  read_payload_head(in, kind);
  if (!in.good()) return in.finish().error();
  expected<unopened_batch> result{unopened_batch{}};
  result->payload = payload;
  if (kind == payload_kind::blake3_list)
    HANSE_CHECK(read_batch<blake3_stream>(in, kind, *result));
  else if (kind == payload_kind::tree || kind == payload_kind::list)
    HANSE_CHECK(read_batch<sha256_stream>(in, kind, *result));
  else
    HANSE_CHECK(read_alone(in, kind, *result));
  return result;
}

expected<std::vector<opened_burst>> decode_bursts(const unopened_batch& payload) {
  std::vector<opened_burst> result;
  if (payload.batch.salts.empty()) {
    HANSE_TRY(auto message, decode_envelope(payload.payload.slice(payload.bursts[0].head)));
    result.push_back({std::move(message)});
    return result;
  }
  result.reserve(payload.bursts.size());
  envelope head;
  const std::byte* head_at = nullptr;
  for (const auto& burst : payload.bursts) {
    if (burst.head.data() != head_at) {
      HANSE_TRY(head, internal::decode_head(burst.head));
      if (head.source != payload.source) return error{errc::wrong_signer, "source of a message in a batch"};
      head_at = burst.head.data();
    }
    auto& e = result.emplace_back(opened_burst{head, burst.count}).message;
    HANSE_CHECK(internal::decode_fields(burst.fields, e));
    e.id = burst.id;
    e.body = payload.payload.slice(burst.count > 1 ? burst.bodies : msgpack_reader{burst.bodies}.blob(codec_size_max));
    HANSE_CHECK(check(e));
  }
  return result;
}

expected<std::vector<opened_burst>> open_bursts(const unopened_batch& payload) {
  if (!payload.batch.salts.empty() && payload.source.kind() != identity_kind::individual)
    return error{errc::bad_type, "a batch is signed by one key"};
  HANSE_CHECK(payload.signed_hash
                  ? verify(payload.source, *payload.signed_hash, payload.signature)
                  : verify_batch(payload.source, payload.hashes, payload.batch.salts, payload.batch.signature));
  return decode_bursts(payload);
}

expected<opened_batch> open(unopened_batch&& payload) {
  HANSE_TRY(auto bursts, open_bursts(payload));
  expected<opened_batch> result{opened_batch{std::move(payload), {}}};
  result->messages.reserve(result->hashes.size());
  for (const auto& burst : bursts)
    for_each_in_burst(burst.message, burst.count, [&](message_id id, byte_view body) {
      auto& message = result->messages.emplace_back(burst.message);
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
  const auto message = encode(opened.messages[index]);
  const std::span hashes{opened.hashes};
  if (!opened.signed_hash) return wrap(message, {prove(opened.batch, hashes, index)});
  msgpack_writer out;
  write_payload_head(out, opened.form == batch_form::list ? payload_kind::alone_from_list
                                                          : payload_kind::alone_from_blake3_list);
  internal::write_values(out, message, encode(opened.signature), opened.batch.salts[index],
                         bytes_of(hashes.first(index)), bytes_of(hashes.subspan(index + 1)));
  return std::move(out).take();
}

} // namespace hanse
