// Owning pointers for OpenSSL objects, and the errors of its thread-local queue. Private to transport.
#pragma once

#include "hanse/crypto/internal/evp.hpp"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <memory>

namespace hanse::internal {

template <auto Free>
struct freed_by {
  template <class T>
  void operator()(T* object) const noexcept {
    Free(object);
  }
};

using pkey_ptr = std::unique_ptr<EVP_PKEY, freed_by<EVP_PKEY_free>>;
using x509_ptr = std::unique_ptr<X509, freed_by<X509_free>>;
using ssl_ctx_ptr = std::unique_ptr<SSL_CTX, freed_by<SSL_CTX_free>>;
using ssl_ptr = std::unique_ptr<SSL, freed_by<SSL_free>>;
using bio_method_ptr = std::unique_ptr<BIO_METHOD, freed_by<BIO_meth_free>>;

/// The longest certificate list that a peer may send, in bytes. Ours have 240 (TLS) and 550 (DTLS).
inline constexpr long certificate_list_max = 4096;

inline long ignore_bio_control(BIO*, int command, long, void*) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

/// A BIO over memory; null when OpenSSL is out of memory.
template <class Read, class Write>
bio_method_ptr make_bio_method(const char* name, Read read, Write write) {
  bio_method_ptr method{BIO_meth_new(BIO_TYPE_SOURCE_SINK, name)};
  if (!method || BIO_meth_set_read_ex(method.get(), read) != 1 || BIO_meth_set_write_ex(method.get(), write) != 1 ||
      BIO_meth_set_ctrl(method.get(), ignore_bio_control) != 1)
    return nullptr;
  return method;
}

/// Returns the reason of the oldest error in this thread's queue, and empties the queue.
inline std::string take_openssl_error() {
  const auto code = ERR_get_error();
  ERR_clear_error();
  const char* reason = code ? ERR_reason_error_string(code) : nullptr;
  return reason ? reason : "OpenSSL gives no reason";
}

} // namespace hanse::internal
