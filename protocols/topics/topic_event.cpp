// Encodes, signs and verifies events and parcels. Every cost that grows with a peer's input is bounded by the received
// bytes before it is paid.
#include "hanse/protocols/topics/topic_event.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// An event is an array of 11 elements, at most 264 KiB. Its id is the BLAKE2b-256 of `hanse-event-v1` and these bytes.
// The publisher signs the id.
//
//   #     field           form
//                         rule
//   0     format version  1
//   1     topic           identity
//   2, 3  chain           identity, number
//                         the publisher and its epoch
//   4     seq             number
//                         1, 2, … in the chain; unreliable events have a count of their own
//   5     mode            uint ≤ 2
//                         0 causal, 1 unreliable, 2 join
//   6     published       number
//                         time
//   7     previous        nil / bin 32
//                         nil iff seq is 1 or the event is unreliable
//   8     deps            at most 15 [publisher, epoch, seq, bin 32]
//                         chains strictly ascending, without its own; empty in unreliable events
//   9     seen            at most 32 [publisher, epoch, seq]
//                         chains strictly ascending; empty in unreliable events
//   10    body            bin ≤ 262,144
//                         empty in a join
//
// The body of a large event has 68 bytes: c1 01, which begins no msgpack value, and the capability.
//
// A parcel has at most 640 KiB. There are two forms, whose signatures are over the ids of the events:
//
//   form   fields
//   alone  `[1, 0, event, signature]`
//   batch  `[1, 1, publisher, signature, [salt, event, salt, event, …]]` with signature `bin 64`, salt `bin 16` and 2
//            to 1024 events
//
// A fork proof is `[1, parcel, parcel]`: two parcels of the form *alone*, whose events have the same topic and chain.
// Either they have the same seq, or one is the next after the other and names another id as `previous`. The smaller id
// comes first.

namespace hanse {

namespace {

constexpr std::uint8_t event_version = 1;
constexpr std::size_t event_field_count = 11;
constexpr std::uint8_t parcel_version = 1;
constexpr std::uint8_t fork_proof_version = 1;
constexpr std::size_t alone_field_count = 4;
constexpr std::size_t batch_field_count = 5;

/// Precedes the bytes of an event in the hash that is its id. A message begins with an array, so a signature of an
/// event is never valid for a message.
constexpr std::string_view event_context = "hanse-event-v1";

constexpr auto event_dep_fields = [](auto& d, const auto& f) { f(d.chain.publisher, d.chain.epoch, d.seq, d.id); };
constexpr auto seen_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };

/// The fields between version and body.
constexpr auto event_fields = [](auto& e, const auto& f) {
  f(e.topic, e.chain.publisher, e.chain.epoch, e.seq, internal::field(e.mode, event_mode::join), e.published_ms,
    e.previous, internal::list_of(e.deps, event_deps_max, event_dep_fields),
    internal::list_of(e.seen, event_seen_max, seen_fields));
};

/// Checks what the limits of the fields do not say.
expected<unit> check(const topic_event& e) {
  const auto has_no_seq = [](const auto& place) { return place.seq == 0; };
  if (e.seq == 0 || std::ranges::any_of(e.deps, has_no_seq) || std::ranges::any_of(e.seen, has_no_seq))
    return error{errc::bad_value, "sequence number 0"};
  if (e.previous.has_value() != (e.seq != 1 && e.mode != event_mode::unreliable))
    return error{errc::bad_value, "the previous event does not fit the sequence number"};
  if (std::ranges::count(e.deps, e.chain, &event_dep::chain) != 0)
    return error{errc::bad_value, "a dependency on the own chain"};
  if (!internal::ascends(e.deps, &event_dep::chain) || !internal::ascends(e.seen, &chain_mark::chain))
    return errc::not_canonical;
  if (e.mode == event_mode::unreliable && (!e.deps.empty() || !e.seen.empty()))
    return error{errc::bad_value, "an unreliable event with a past"};
  if (e.mode == event_mode::join && !e.body.empty()) return error{errc::bad_value, "a join with a body"};
  return ok();
}

msgpack_writer begin_parcel(std::size_t fields, std::uint8_t kind, std::size_t size) {
  auto out = msgpack_writer::with_capacity(size);
  out.array(fields);
  out.unsigned_integer(parcel_version);
  out.unsigned_integer(kind);
  return out;
}

/// Where the events of a parcel begin. The functions below append to it.
using event_offsets = std::vector<std::size_t>;

bytes wire_alone(byte_view event, const message_signature& signature, event_offsets& offsets) {
  const auto data = encode(signature);
  auto out = begin_parcel(alone_field_count, 0, parcel_overhead_max + event.size() + data.size());
  out.blob(event);
  offsets.push_back(out.size() - event.size());
  out.blob(data);
  return std::move(out).take();
}

bytes wire_batch(const identity& publisher, const signed_batch& batch, std::span<const byte_view> events,
                 event_offsets& offsets) {
  std::size_t size = parcel_overhead_max;
  for (const auto event : events) size += event.size() + parcel_overhead_per_event_max;
  auto out = begin_parcel(batch_field_count, 1, size);
  out.blob(publisher.wire());
  out.blob(batch.signature);
  out.array(2 * events.size());
  for (std::size_t i = 0; i < events.size(); ++i) {
    out.blob(batch.salts[i]);
    out.blob(events[i]);
    offsets.push_back(out.size() - events[i].size());
  }
  return std::move(out).take();
}

expected<unit> read_alone(msgpack_reader& in, event_parcel& parcel) {
  const auto event = in.blob(event_size_max);
  const auto signature = in.blob(message_signature_size_max);
  HANSE_CHECK(in.finish());
  HANSE_TRY(parcel.alone, decode_message_signature(signature));
  HANSE_TRY(const auto head, decode_event(parcel.wire.slice(event)));
  parcel.publisher = head.chain.publisher;
  parcel.events = {event};
  parcel.ids = {event_id(event)};
  return ok();
}

expected<unit> read_batch(msgpack_reader& in, event_parcel& parcel) {
  internal::read_values(in, parcel.publisher, parcel.batch.signature);
  const auto items = in.array(2 * parcel_events_max);
  if (in.good() && (items < 4 || items % 2 != 0)) in.fail(errc::bad_value); // a single event uses the other kind
  if (in.good()) {
    parcel.events.reserve(items / 2);
    parcel.batch.salts.reserve(items / 2);
  }
  for (std::size_t i = 0; i < items && in.good(); i += 2) {
    internal::read_values(in, parcel.batch.salts.emplace_back(),
                          internal::field(parcel.events.emplace_back(), event_size_max));
  }
  HANSE_CHECK(in.finish());
  if (parcel.publisher.kind() != identity_kind::individual)
    return error{errc::bad_type, "a batch is signed by one key"};
  parcel.ids.reserve(parcel.events.size());
  for (const auto event : parcel.events) parcel.ids.push_back(event_id(event));
  return ok();
}

/// One of the two events in the proof of a fork.
struct side {
  topic_event event;
  digest id;
};

expected<side> read_side(byte_view wire, event_verifier* verifier) {
  HANSE_TRY(const auto parcel, read_parcel(shared_bytes::copy_of(wire)));
  if (parcel.events.size() != 1) return error{errc::bad_value, "a proof is about single events"};
  if (verifier) HANSE_CHECK(verify_parcel(parcel, *verifier));
  HANSE_TRY(auto event, decode_event(parcel.wire.slice(parcel.events[0])));
  return side{std::move(event), parcel.ids[0]};
}

} // namespace

bytes encode(const topic_event& e) {
  auto out = msgpack_writer::with_capacity(192 + e.body.size() + 90 * e.deps.size() + 60 * e.seen.size());
  out.array(event_field_count);
  event_fields(e, [&](const auto&... fields) { internal::write_values(out, event_version, fields...); });
  out.blob(e.body.view());
  return std::move(out).take();
}

expected<topic_event> decode_event(const shared_bytes& wire) {
  msgpack_reader in{wire.view(), event_size_max};
  internal::read_head(in, event_field_count, event_version);
  expected<topic_event> result{topic_event{}};
  auto& e = *result;
  event_fields(e, [&](auto&&... fields) { internal::read_values(in, fields...); });
  const auto body = in.blob(event_body_max);
  if (in.good()) e.body = wire.slice(body);
  HANSE_CHECK(in.finish());
  HANSE_CHECK(check(e));
  return result;
}

digest event_id(byte_view wire) noexcept {
  return blake2b_256({as_byte_view(event_context), wire});
}

event_parcel seal_parcel(event_signer& signer, std::span<const byte_view> events, std::span<const digest> ids) {
  assert(!events.empty() && events.size() == ids.size() && events.size() <= parcel_events_max);
  event_parcel parcel;
  parcel.publisher = signer.publisher();
  parcel.ids.assign(ids.begin(), ids.end());
  event_offsets offsets;
  offsets.reserve(events.size());
  if (events.size() == 1) {
    parcel.alone = signer.sign_one(ids[0]);
    parcel.wire = shared_bytes{wire_alone(events[0], parcel.alone, offsets)};
  } else {
    parcel.batch = signer.sign_many(ids);
    parcel.wire = shared_bytes{wire_batch(parcel.publisher, parcel.batch, events, offsets)};
  }
  assert(parcel.wire.size() <= parcel_size_max);
  parcel.events.reserve(events.size());
  for (std::size_t i = 0; i < events.size(); ++i)
    parcel.events.push_back(parcel.wire.view().subspan(offsets[i], events[i].size()));
  return parcel;
}

expected<event_parcel> read_parcel(const shared_bytes& wire) {
  msgpack_reader in{wire.view(), parcel_size_max};
  const auto fields = in.array(batch_field_count);
  if (in.unsigned_integer() != parcel_version) in.fail(errc::bad_version);
  const auto kind = in.unsigned_integer(1);
  if (fields != (kind == 0 ? alone_field_count : batch_field_count)) in.fail(errc::bad_value);
  if (!in.good()) return in.finish().error();
  expected<event_parcel> result{event_parcel{}};
  result->wire = wire;
  HANSE_CHECK(kind == 0 ? read_alone(in, *result) : read_batch(in, *result));
  return result;
}

expected<unit> verify_parcel(const event_parcel& parcel, event_verifier& verifier) {
  if (parcel.batch.salts.empty()) return verifier.verify_one(parcel.publisher, parcel.ids[0], parcel.alone);
  return verifier.verify_many(parcel.publisher, parcel.ids, parcel.batch.salts, parcel.batch.signature);
}

bytes parcel_alone(const event_parcel& parcel, std::size_t index) {
  assert(index < parcel.events.size());
  if (parcel.batch.salts.empty()) return to_bytes(parcel.wire.view());
  event_offsets offsets;
  return wire_alone(parcel.events[index], message_signature{prove(parcel.batch, parcel.ids, index)}, offsets);
}

bytes encode(const fork_proof& proof) {
  return internal::encode_array(fork_proof_version, proof.first, proof.second);
}

expected<fork_proof> decode_fork_proof(byte_view wire, event_verifier& verifier) {
  msgpack_reader in{wire};
  fork_proof proof;
  internal::read_head(in, 3, fork_proof_version);
  internal::read_values(in, internal::field(proof.first, parcel_size_max),
                        internal::field(proof.second, parcel_size_max));
  HANSE_CHECK(in.finish());
  HANSE_TRY(const auto a, read_side(proof.first, &verifier));
  HANSE_TRY(const auto b, read_side(proof.second, &verifier));
  if (a.event.topic != b.event.topic || a.event.chain != b.event.chain)
    return error{errc::bad_value, "events of different chains"};
  if (a.event.mode == event_mode::unreliable || b.event.mode == event_mode::unreliable)
    return error{errc::bad_value, "unreliable events have no place"};
  const auto denies = [](const side& x, const side& y) {
    return x.event.seq == y.event.seq + 1 && x.event.previous != y.id;
  };
  const bool is_fork = a.event.seq == b.event.seq || denies(a, b) || denies(b, a);
  if (!is_fork || !(a.id < b.id)) return error{errc::bad_value, "no contradiction"};
  return proof;
}

expected<topic_event> forked_event(const fork_proof& proof) {
  HANSE_TRY(auto a, read_side(proof.first, nullptr));
  return std::move(a.event);
}

} // namespace hanse
