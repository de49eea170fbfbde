// Owners for OpenSSL's handles, and key derivation through EVP_KDF.
#pragma once

#include "hanse/crypto/bytes.hpp"
#include "hanse/crypto/error.hpp"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include <memory>

namespace hanse::internal {

template <auto Free>
struct freer {
  template <class T>
  void operator()(T* p) const noexcept {
    Free(p);
  }
};

using kdf_ptr = std::unique_ptr<EVP_KDF, freer<EVP_KDF_free>>;
using kdf_context = std::unique_ptr<EVP_KDF_CTX, freer<EVP_KDF_CTX_free>>;
using cipher_context = std::unique_ptr<EVP_CIPHER_CTX, freer<EVP_CIPHER_CTX_free>>;

/// Returns the error for an algorithm that OpenSSL could not set up. OpenSSL's own reason never names FIPS mode.
inline error setup_failure(std::string detail) {
  if (EVP_default_properties_is_fips_enabled(nullptr) != 1) return {errc::internal, std::move(detail)};
  return {errc::bad_config,
          "OpenSSL is in FIPS mode, which lacks algorithms that Hanse needs; if your rules allow it, give this process "
          "an OpenSSL configuration without fips=yes, such as OPENSSL_CONF=/dev/null"};
}

/// `data` as a parameter. OpenSSL takes a non-const pointer, but does not write.
inline OSSL_PARAM bytes_param(const char* name, byte_view data) {
  return OSSL_PARAM_construct_octet_string(name, const_cast<std::byte*>(data.data()), data.size());
}

/// Runs the key derivation `name` with `params` (ended by OSSL_PARAM_construct_end). Returns whether it worked.
inline bool derive(const char* name, const OSSL_PARAM* params, std::span<std::byte> out) {
  const kdf_ptr kdf{EVP_KDF_fetch(nullptr, name, nullptr)};
  const kdf_context context{kdf ? EVP_KDF_CTX_new(kdf.get()) : nullptr};
  if (context && EVP_KDF_derive(context.get(), as_uint8(out), out.size(), params) == 1) return true;
  ERR_clear_error(); // the thread's queue is read by TLS, which must not find our failures
  return false;
}

} // namespace hanse::internal
