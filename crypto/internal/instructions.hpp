// Which of the processor's instructions for cryptography a node counts on when it chooses a hash or a cipher.
#pragma once

namespace hanse::internal {

struct instructions {
  bool has_sha256 = false, has_aes = false;
};

/// Returns the instructions that OpenSSL uses. The environment variable HANSE_INSTRUCTIONS names others, such as
/// "sha,aes" or "none", so that one machine can make the choices of another.
instructions usable_instructions() noexcept;

} // namespace hanse::internal
