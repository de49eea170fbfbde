// Pre-shared keys of a domain: the secrets that let a node join it. A text file holds them, several while one is being
// replaced. `hanse domain psk` makes random keys. They are not passwords, and join_introducer.hpp limits how often a
// peer may guess.
//
// The file is text, one key a line, the newest first; a line that begins with "#" is a comment:
//
//   3f0c…                                  used to join, and accepted
//   91ab… until 1700000000000              the previous key, accepted until then (milliseconds since 1970)
#pragma once

#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/domains/content/eris.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <filesystem>

namespace hanse {

inline constexpr std::size_t psk_length_min = 16;      ///< characters: 64 bits as hexadecimal digits
inline constexpr std::size_t psk_length_max = 256;     ///< characters
inline constexpr std::size_t psk_count_max = 8;        ///< keys at once: enough for rotations that overlap
inline constexpr std::size_t psk_file_size_max = 8192; ///< bytes

/// One key.
struct pre_shared_key {
  secret_bytes text;                  ///< psk_length_min to psk_length_max characters from '!' to '~'
  std::optional<time_ms> valid_until; ///< empty: forever

  bool valid_at(time_ms now) const noexcept { return !valid_until || now < *valid_until; }
  /// The MAC key for proofs that a node knows this pre-shared key.
  mac_key key() const { return mac_key::derive("hanse-psk-v1", text); }
};

/// Newest first; a newcomer tries the keys in this order.
using psk_list = std::vector<pre_shared_key>;

/// A fresh key of 64 hexadecimal digits, valid forever.
pre_shared_key make_psk(random_source& random);

/// Makes the key of a domain whose owner has chosen none, from 32 secret bytes. Its text begins with "invite-", which
/// tells each node that has it to hand out invitations in place of tickets (invitation.hpp).
pre_shared_key generated_psk(byte_view secret);
bool is_generated(const pre_shared_key& key) noexcept;

/// Rotates the keys. `fresh` comes first, the others expire at `until` at the latest, and those that have expired at
/// `now` are left out. The oldest key stays even then, because some members may have no other to verify large events
/// with. Error: `table_full` (more than psk_count_max).
expected<psk_list> rotate(const psk_list& keys, pre_shared_key fresh, time_ms now, time_ms until);

/// Reads the text of a key file. Errors: `too_long`; `bad_value` for no key, more than psk_count_max keys, a key that
/// is too short, too long, repeated or has other characters, or a malformed "until". The detail names the line, never
/// the key.
expected<psk_list> parse_psk_text(byte_view text);

/// The text of a key file. Precondition: the keys are such that parse_psk_text accepts them.
secret_bytes to_psk_text(const psk_list& keys);

/// Reads a key file. Errors: those of read_private_file (`bad_permissions` if others can read it) and parse_psk_text.
expected<psk_list> load_psk_file(const std::filesystem::path& file);

/// A convergence secret of a domain: the MAC of its identity under a key derived from the newest of `keys`. Members
/// that store the same content with it get the same blocks, but others cannot test whether content that they guess is
/// stored (ERIS 1.0 section 2.2; docs/reference/content.md). Without keys, anybody who knows the domain can.
eris_key convergence_secret(const identity& domain, const psk_list& keys);

} // namespace hanse
