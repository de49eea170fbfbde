#include "hanse/crypto/encryption/aead.hpp"

#include <doctest/doctest.h>

using namespace hanse;

TEST_CASE("aead: a text opens only with its key and its context, and only if no byte has changed") {
  seeded_random random{1};
  const auto key = mac_key::derive("test", as_byte_view("secret"));
  const auto text = as_byte_view("the text"), context = as_byte_view("row 7");
  const auto sealed = encrypt(key, text, context, random);
  CHECK(as_text(decrypt(key, sealed, context).value()) == "the text");
  CHECK(sealed != encrypt(key, text, context, random));
  CHECK(decrypt(key, sealed, as_byte_view("row 8")).code() == errc::decryption_failed);
  CHECK(decrypt(mac_key::derive("test", as_byte_view("other")), sealed, context).code() == errc::decryption_failed);
  for (std::size_t i = 0; i < sealed.size(); ++i) {
    auto changed = sealed;
    changed[i] ^= std::byte{1};
    CHECK(decrypt(key, changed, context).code() == errc::decryption_failed);
    CHECK(decrypt(key, byte_view{sealed}.first(i), context).code() == errc::decryption_failed);
  }
}
