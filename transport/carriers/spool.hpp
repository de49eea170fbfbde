// spool://DIRECTORY: sends messages as files that somebody carries, between nodes without a common network. A bundle is
// one signed payload (protocols/wire/message_batch.hpp), signed again by the sending node and sealed to the receiving
// node. It is a file whose name tells the receiver and the expiry. The host reads and writes the files.
// Layout: bundle.cpp.
//
// A message lives for an hour at most, but a bundle for up to thirty days. So the receiver checks the expiry of the
// bundle, and the lifetime of its messages begins when the bundle is opened.
// Messages are delivered at most once. The receiver makes the bundle's digest durable before it delivers the messages,
// and keeps it until the bundle has expired. The router skips its replay check, which only covers the last hour.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

namespace hanse {

/// A node lists this protocol in its advert to say that it accepts bundles from a directory. The protocol has no
/// messages.
inline constexpr std::string_view spool_protocol_name = "hanse.spool";
inline constexpr std::size_t bundle_payload_max = 960 * 1024;      ///< bytes; leaves room for adverts and encryption
inline constexpr std::size_t bundle_size_max = 1024 * 1024;        ///< bytes of a file
inline constexpr std::size_t bundle_adverts_max = 64;              ///< adverts in one bundle
inline constexpr std::size_t bundle_adverts_bytes_max = 16 * 1024; ///< of all adverts in one bundle
inline constexpr time_ms bundle_life_max_ms = 30ull * 86'400'000;  ///< thirty days
inline constexpr time_ms bundle_life_default_ms = 7ull * 86'400'000;
inline constexpr std::size_t bundles_open_max = 64;    ///< being read or delivered
inline constexpr std::size_t spool_files_max = 65'536; ///< names looked at in one scan

/// The name of a file: "<recipient>.<expiry, 11 hex digits>.<BLAKE2b-256 of the file, 64 hex digits>.bundle". It lets
/// nodes without the key sort and delete files. It is not signed.
struct bundle_name {
  identity recipient;
  time_ms expires_ms = 0;
  digest file;
  friend bool operator==(const bundle_name&, const bundle_name&) = default;
};

std::string to_string(const bundle_name& name);
/// Errors: `bad_value`, and those of identity::parse.
expected<bundle_name> parse_bundle_name(std::string_view text);

/// A file to write. The host writes it under another name, syncs it, then renames it, so that readers never see a part.
struct bundle_file {
  bundle_name name;
  hanse::bytes bytes;
};

/// The content of an opened bundle.
struct bundle {
  identity sender; ///< a node; it signed the bundle
  identity recipient;
  time_ms created_ms = 0;
  time_ms expires_ms = 0;
  bytes payload;              ///< for read_payload
  std::vector<bytes> adverts; ///< the sender's signed adverts, which the recipient needs for checks and answers
  digest id;                  ///< the digest of all fields above
};

/// Wraps, signs and seals. Errors: `too_long` (bundle_payload_max, bundle_adverts_max, bundle_adverts_bytes_max),
/// `bad_value` (empty, `life_ms` 0 or over its maximum), `bad_type` and `weak_key` (recipient).
expected<bundle_file> make_bundle(const key_pair& sender, const identity& recipient, byte_view payload, time_ms now,
                                  time_ms life_ms, random_source& random, const std::vector<bytes>& adverts = {});

/// Opens and verifies a file's bytes. Errors: `too_long`, `truncated`, `bad_version`, `decryption_failed` (for another
/// node, or altered), those of msgpack_reader, `wrong_recipient` (another node), `bad_signature`, `bad_value` (times).
expected<bundle> open_bundle(const key_pair& recipient, byte_view data);

// --- import ---

struct spool_read { ///< read the file, then call `content`, or `unreadable` if that fails
  std::string name;
};
struct spool_persist { ///< commit all of these together, then call `persisted`
  std::string name;
  std::vector<key_value_write> writes;
};
struct spool_deliver { ///< verify and deliver the payload, then call `handled`
  std::string name;
  hanse::bundle content;
};
struct spool_remove { ///< the file is no longer needed
  std::string name;
};
struct spool_refused { ///< count this; a spool_remove follows if the file is of no use
  std::string name;
  error why;
};
using spool_effect = std::variant<spool_read, spool_persist, spool_deliver, spool_remove, spool_refused>;

/// Takes the bundles for this node out of one directory. Leaves those of other nodes alone. Not thread-safe.
class spool_inbox {
public:
  explicit spool_inbox(key_pair self, internal::limit seen = bundles_seen_max)
      : self_(std::move(self)), shares_(std::move(seen)) {}

  /// Restores a record that `spool_persist` wrote before a restart. Errors: `bad_value`, those of msgpack_reader.
  expected<unit> restore(byte_view key, byte_view value);

  /// Takes the names of the files in the directory, in any order. Looks at the first spool_files_max.
  void scanned(const std::vector<std::string>& names, time_ms now, std::vector<spool_effect>& out);
  void content(const std::string& name, byte_view data, time_ms now, std::vector<spool_effect>& out);
  void unreadable(const std::string& name) { open_.erase(name); }
  void persisted(const std::string& name, std::vector<spool_effect>& out);
  /// The messages were delivered or finally refused, so the file is removed. A crash before this call loses them.
  void handled(const std::string& name, std::vector<spool_effect>& out);

  /// Forgets the digests of bundles that have expired, and erases their records.
  void tick(time_ms now, std::vector<spool_effect>& out);

  std::size_t seen() const noexcept { return seen_.size(); }

private:
  void refuse(const std::string& name, error why, bool useless, std::vector<spool_effect>& out);

  key_pair self_;
  std::map<std::string, std::optional<bundle>> open_; // no value while the file is being read
  std::map<digest, identity> seen_;                   // digest -> sender; none if restored after a restart
  std::set<std::pair<time_ms, digest>> by_expiry_;
  quota<> shares_; // of seen_
};

// --- export ---

struct spool_quota {
  std::size_t files_max = 4'096; ///< written by this node and still in the directory
  std::size_t bytes_max = 256 * 1024 * 1024;
  std::size_t files_per_recipient_max = 512;
};

/// Decides whether one more bundle may be written and which of our files have expired. The directory itself is
/// the state: `scanned` reports which of our files are still there.
class spool_outbox {
public:
  explicit spool_outbox(spool_quota quota = {}) : quota_(quota) {}

  /// Counts a file of this node that is in the directory. Call it for new files and for those found at the start.
  void wrote(const bundle_name& name, std::size_t size);
  /// Takes the names in the directory. Returns those of ours that are no longer kept.
  struct ended {
    std::vector<std::string> expired; ///< remove these files
    std::vector<std::string> carried; ///< somebody has taken these away
  };
  ended scanned(const std::vector<std::string>& names, time_ms now);
  /// Whether one more bundle may be written. Error: `queue_full` (names the quota).
  expected<unit> admits(const identity& recipient, std::size_t size) const;

  std::size_t files() const noexcept { return sizes_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }

private:
  void forget(std::map<std::string, std::size_t>::iterator which);

  spool_quota quota_;
  std::map<std::string, std::size_t> sizes_; // by name
  std::map<identity, std::size_t> per_recipient_;
  std::size_t bytes_ = 0;
};

} // namespace hanse
