// The keys that hostile_peer.cpp uses and attacks_test.cpp must know beforehand.
#pragma once

#include "hanse/crypto/keys.hpp"

namespace hanse::test {

enum class hostile : std::uint8_t {
  absent,  ///< a member that has stopped
  hoarder, ///< a member that stores tiny blocks
  decoy,   ///< a node that exists only in an advert
};

inline key_pair hostile_key(hostile who) {
  return key_pair::from_seed(std::array<std::byte, 32>{static_cast<std::byte>(who)});
}

} // namespace hanse::test
