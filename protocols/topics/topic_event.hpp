// An event of a topic: its place in the causal order, its bytes, and the signed parcels in which events travel.
// A topic's log delivers events in order. Batch signatures: crypto/signatures/signature.hpp.
// Layout: topic_event.cpp.
#pragma once

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse {

inline constexpr std::size_t event_deps_max = 15; ///< heads of other chains; 16 with the previous event of its own
inline constexpr std::size_t event_seen_max = 32;
inline constexpr std::size_t event_body_max =
    256 * 1024; ///< bytes, so that the proof of a fork fits into one message; larger bodies go into blocks
inline constexpr std::size_t event_size_max = 264 * 1024;  ///< bytes of a whole event
inline constexpr std::size_t parcel_size_max = 640 * 1024; ///< bytes; fits into body_size_max with what surrounds it
inline constexpr std::size_t parcel_events_max = batch_size_max;
inline constexpr std::size_t parcel_overhead_max = 128;          ///< bytes of a batch without its events
inline constexpr std::size_t parcel_overhead_per_event_max = 22; ///< bytes that a batch adds to each event

/// What is promised for an event.
enum class event_mode : std::uint8_t {
  causal = 0,     ///< reliable and in causal order
  unreliable = 1, ///< at most once, in no order, never repaired
  join = 2,       ///< causal, but only for the order: takes in more heads than one event holds; not for subscribers
};

/// An event that another one depends on.
struct event_dep {
  chain_key chain;
  std::uint64_t seq = 0;
  digest id;
  friend auto operator<=>(const event_dep&, const event_dep&) = default;
};

struct topic_event {
  identity topic;
  chain_key chain;       ///< the publisher, and its epoch
  std::uint64_t seq = 0; ///< 1, 2, …; unreliable events are counted separately
  event_mode mode = event_mode::causal;
  time_ms published_ms = 0;       ///< by the publisher's clock, for display
  std::optional<digest> previous; ///< id of the chain's previous event; none for seq 1 and for unreliable events
  std::vector<event_dep> deps;    ///< heads of other chains that the publisher had delivered; ascending by chain
  std::vector<chain_mark>
      seen; ///< other chains delivered since its last event; the event depends on them, too; ascending
  shared_bytes body;
  friend bool operator==(const topic_event&, const topic_event&) = default;
};

/// Returns the bytes of `event`, which are hashed and signed. Precondition: `event` is within the limits above.
bytes encode(const topic_event& event);

/// Decodes strictly. The body is a slice of `wire`. Weak keys are found when a signature is verified. Errors: those of
/// msgpack_reader, `bad_version`, `bad_value`, `not_canonical` (order).
expected<topic_event> decode_event(const shared_bytes& wire);

/// The id of an event: the hash of its bytes with a context of its own. The id is what is signed.
digest event_id(byte_view wire) noexcept;

/// Signs for one publisher. An interface, so that simulations of many nodes can use substitutes.
class event_signer {
public:
  virtual ~event_signer() = default;
  virtual const identity& publisher() const noexcept = 0;
  virtual message_signature sign_one(const digest& id) = 0;

  /// 2..parcel_events_max ids.
  virtual signed_batch sign_many(std::span<const digest> ids) = 0;
};

/// Checks signatures. The counterpart of event_signer.
class event_verifier {
public:
  virtual ~event_verifier() = default;
  virtual expected<unit> verify_one(const identity& publisher, const digest& id, const message_signature& sig) = 0;
  virtual expected<unit> verify_many(const identity& publisher, std::span<const digest> ids,
                                     std::span<const batch_salt> salts, const signature_bytes& sig) = 0;
};

/// Signs with an Ed25519 key. `random` must outlive it.
class key_event_signer final : public event_signer {
public:
  key_event_signer(key_pair key, random_source& random) : key_(std::move(key)), random_(random) {}
  const identity& publisher() const noexcept override { return key_.identity(); }
  message_signature sign_one(const digest& id) override { return {sign_single(key_, id)}; }
  signed_batch sign_many(std::span<const digest> ids) override { return sign_batch(key_, ids, random_); }

private:
  key_pair key_;
  random_source& random_;
};

/// The verifier that nodes use. A composite publisher signs its events one by one.
class key_event_verifier final : public event_verifier {
public:
  expected<unit> verify_one(const identity& publisher, const digest& id, const message_signature& sig) override {
    return hanse::verify(publisher, id, sig);
  }
  expected<unit> verify_many(const identity& publisher, std::span<const digest> ids, std::span<const batch_salt> salts,
                             const signature_bytes& sig) override {
    return verify_batch(publisher, ids, salts, sig);
  }
};

/// Events of one publisher under one signature, as they travel. All views point into `wire`.
struct event_parcel {
  shared_bytes wire;
  identity publisher;
  std::vector<byte_view> events;
  std::vector<digest> ids;
  signed_batch batch;      ///< salts and signature of a batch, without its root; no salts: a single event
  message_signature alone; ///< the signature of a single event
};

/// Signs 1 to parcel_events_max events of `signer.publisher()`, given by their bytes and ids. Precondition: with the
/// overheads above, they fit parcel_size_max.
event_parcel seal_parcel(event_signer& signer, std::span<const byte_view> events, std::span<const digest> ids);

/// Reads structure and hashes, but verifies nothing. Check for duplicates and for the permission to publish before
/// verifying.
/// Errors: those of msgpack_reader and decode_message_signature, `bad_version`, `bad_value`, `too_long`.
expected<event_parcel> read_parcel(const shared_bytes& wire);

/// Verifies all events at once. Errors: those of `verify` and `verify_batch` (crypto/signatures/signature.hpp).
expected<unit> verify_parcel(const event_parcel& parcel, event_verifier& verifier);

/// Returns a parcel with only event `index` and its proof. Computes the whole tree of a batch. Precondition: a valid
/// index.
bytes parcel_alone(const event_parcel& parcel, std::size_t index);

/// The proof that a publisher forked: two signed events with the same place in its chain, or an event and a successor
/// that names another one as its predecessor.
struct fork_proof {
  bytes first; ///< parcels of one event each; the one with the smaller id first
  bytes second;
};

bytes encode(const fork_proof& proof);

/// Decodes and verifies a proof. Errors: those of read_parcel, decode_event and verify_parcel;
/// `bad_value` if the two do not contradict each other, or are in the wrong order.
expected<fork_proof> decode_fork_proof(byte_view wire, event_verifier& verifier);

/// Returns the first event of a verified proof.
expected<topic_event> forked_event(const fork_proof& proof);

} // namespace hanse
