// The names of the error codes. They are looked up by number, because a peer may send a number that the enum lacks.
#include "hanse/crypto/error.hpp"

#include "hanse/crypto/text.hpp"

#include <algorithm>
#include <array>

namespace hanse {

namespace {

using code_names = std::array<std::string_view, 256>;

constexpr code_names all_names() {
  code_names names{};
  const auto name = [&names](std::size_t first, std::initializer_list<std::string_view> some) {
    std::ranges::copy(some, names.begin() + first);
  };
  name(0, {"none", "truncated", "trailing_bytes", "not_canonical", "too_long", "too_deep", "bad_type", "bad_value",
           "bad_checksum", "bad_version"});
  name(20, {"weak_key", "bad_signature", "wrong_signer", "threshold_not_met", "wrong_passphrase", "bad_permissions",
            "decryption_failed", "bad_proof"});
  name(40, {"expired", "clock_skew", "replayed", "not_hosted", "wrong_recipient", "hop_limit", "unsupported_protocol",
            "unsupported_version", "schema_mismatch", "stale", "in_doubt", "rate_limited"});
  name(60, {"no_route", "no_address", "untrusted", "constraint", "unreachable", "wrong_peer", "handshake_failed",
            "unauthenticated", "link_closed", "timed_out", "queue_full", "table_full", "duplicate_link"});
  name(80, {"engine_down", "engine_error", "not_found", "already_exists", "permission_denied", "bad_config", "io_error",
            "cancelled", "internal"});
  return names;
}

constexpr code_names names = all_names();

} // namespace

std::string_view to_string(errc code) noexcept {
  auto name = names[static_cast<std::uint8_t>(code)];
  return name.empty() ? std::string_view{"unknown"} : name;
}

bool is_known_errc(std::uint8_t number) noexcept {
  return !names[number].empty();
}

std::string to_string(const error& e) {
  std::string text{to_string(e.code)};
  if (!e.detail.empty()) text.append(": ").append(without_invitations(e.detail));
  return text;
}

} // namespace hanse
