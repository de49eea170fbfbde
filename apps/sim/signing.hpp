// Signs messages with Ed25519 or, for speed, with a keyed hash. The simulated nodes cannot tell the difference.
#pragma once

#include "hanse/protocols/topics/topic_event.hpp"
#include "hanse/protocols/wire/message_batch.hpp"

#include <memory>

namespace hanse::sim {

/// A payload with a valid signature.
struct opened_payload {
  identity source;
  std::vector<envelope> messages;
};

class signing_policy {
public:
  /// If `real`, uses `seal` and `open` of production. If not, uses production's format with a stand-in for the
  /// signature, which only `seal` of this object can make.
  signing_policy(bool real, std::uint64_t seed);

  bool real() const noexcept { return real_; }

  /// Returns the payloads of a batch: one, or with stand-ins one for each message. Precondition: as for hanse::seal.
  std::vector<bytes> seal(const key_pair& key, std::span<const message_burst> messages, random_source& random) const;

  /// Returns the payload of a single message.
  bytes seal(const key_pair& key, const envelope& message) const;

  /// Errors: those of hanse::open, or similar ones.
  expected<opened_payload> open(const shared_bytes& payload) const;

  /// Returns a signer for events of topics. `random` must outlive it.
  std::unique_ptr<event_signer> make_event_signer(const key_pair& key, random_source& random) const;
  event_verifier& events() const { return *events_; }

private:
  bool real_;
  std::array<std::byte, 32> secret_;
  std::unique_ptr<event_verifier> events_;
};

} // namespace hanse::sim
