// Every part of a proof has a fixed length, so that no two statements have the same bytes.
#include "hanse/domains/join/join_proof.hpp"

// The MAC in join_proof.hpp is BLAKE2b-256. Its key is the BLAKE2b-256 of `hanse-psk-v1` and the pre-shared key. The
// role is one byte: 1 in the newcomer's proof and 2 in the introducer's. The channel is 32 bytes of the link's TLS
// exporter with the label `EXPORTER-Channel-Binding` and an empty context (RFC 9266). A challenge accepts one answer.

namespace hanse {

namespace {

constexpr std::string_view context{"hanse-join-v1\0\0\0", 16};

}

mac_bytes prove(const mac_key& key, join_role role, const join_facts& f) noexcept {
  const std::byte r{static_cast<std::uint8_t>(role)};
  return mac(key, {as_byte_view(context),
                   {&r, 1},
                   f.domain.wire(),
                   f.requester.wire(),
                   f.introducer.wire(),
                   f.nonce,
                   f.challenge,
                   f.channel});
}

const pre_shared_key* find_proven(const psk_list& keys, time_ms now, join_role role, const join_facts& facts,
                                  const mac_bytes& proof) {
  const pre_shared_key* found = nullptr;
  for (const auto& k : keys) {
    const bool fits = equal_constant_time(prove(k.key(), role, facts), proof);
    if (fits && k.valid_at(now) && !found) found = &k;
  }
  return found;
}

} // namespace hanse
