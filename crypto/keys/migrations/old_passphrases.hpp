// Releases up to 0.2 took the first line of a passphrase file as it was. So a file from Windows locked a key with bytes
// that nobody types.
#pragma once

#include "hanse/crypto/keys/secret_bytes.hpp"

#include <vector>

namespace hanse::internal {

/// Returns the passphrase, and then the bytes that those releases read from each way of saving it on Windows.
std::vector<secret_bytes> with_spellings_of_0_2(const secret_bytes& passphrase);

} // namespace hanse::internal
