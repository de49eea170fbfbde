// See internal/instructions.hpp. The bits are those of the manual page OPENSSL_ia32cap and of OpenSSL's arm_arch.h.
#include "hanse/crypto/internal/instructions.hpp"

#include <openssl/crypto.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace hanse::internal {
namespace {

instructions instructions_of_openssl() noexcept {
  const auto has = [](unsigned long long features, unsigned bit) { return (features >> bit & 1U) != 0; };
  const auto* settings = OpenSSL_version(OPENSSL_CPU_INFO);
  unsigned long long basic = 0, extended = 0;
  if (std::sscanf(settings, "CPUINFO: OPENSSL_ia32cap=%llx:%llx", &basic, &extended) == 2)
    return {has(extended, 29), has(basic, 57)};
  if (std::sscanf(settings, "CPUINFO: OPENSSL_armcap=%llx", &basic) == 1) return {has(basic, 4), has(basic, 2)};
  return {};
}

} // namespace

instructions usable_instructions() noexcept {
  static const auto usable = [] {
    const char* named = secure_getenv("HANSE_INSTRUCTIONS");
    if (named == nullptr) return instructions_of_openssl();
    return instructions{std::strstr(named, "sha") != nullptr, std::strstr(named, "aes") != nullptr};
  }();
  return usable;
}

} // namespace hanse::internal
