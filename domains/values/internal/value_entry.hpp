// One member's newest word on one key: a value, or a tombstone if it has erased the key.
// Layout: ../value_entry.cpp.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/domains/membership/map_op.hpp"

#include <memory>
#include <memory_resource>
#include <set>

namespace hanse::internal {

/// A node keeps the entries of so many authors for one key. Larger: a write that others have not seen survives their
/// erasures more often. Smaller: a key with many authors costs less. All members must use the same number.
inline constexpr std::size_t value_authors_max = 8;

inline constexpr std::size_t value_entry_size_max = map_value_max + 1024;

/// So many entries share a signature at most. Larger: each entry carries a longer proof. Smaller: more signatures.
inline constexpr std::size_t value_batch_max = 32;

/// So many verified batches are remembered. Smaller: a newcomer to a large domain verifies signatures again.
inline constexpr std::size_t verified_batches_max = 32'768;

/// Entries are dated in microseconds, so that a burst of writes to one key stays close to the clock.
using value_stamp = std::uint64_t;

constexpr value_stamp stamp_of(time_ms time) {
  return 1000 * time;
}

using short_hash = std::array<std::byte, 16>;

short_hash shortened(const digest& hash);

/// The first 64 bits of some bytes, most significant first.
std::uint64_t leading_number(byte_view data);

/// An entry that the author of another one had seen. A few bytes name its author well enough, because every writer may
/// replace every entry.
struct seen_entry {
  value_stamp stamp = 0;
  std::uint64_t author = 0;
  friend auto operator<=>(const seen_entry&, const seen_entry&) = default;
};

using seen_list = std::pmr::vector<seen_entry>;

/// What an author signs.
struct value_statement {
  std::string_view key;
  value_stamp stamp = 0;
  seen_list seen = {};                 ///< the newest of each other author, descending, and all before `stamp`
  std::optional<byte_view> value = {}; ///< none: the key is erased
  /// The entry whose value this one repeats for another author. What has replaced that entry replaces this one, too.
  std::optional<seen_entry> original = {};
};

enum class entry_signature : std::uint8_t {
  missing, ///< the entry is a draft, which must not leave this node
  own,
  shared, ///< with the other entries of a batch
};

/// A statement with its signature. Its views point into `wire`.
struct value_entry : value_statement {
  explicit value_entry(std::pmr::memory_resource* memory)
      : value_statement{.key = {}, .seen = seen_list{memory}}, wire(memory) {}
  value_entry(const value_entry&) = delete;
  value_entry& operator=(const value_entry&) = delete;

  std::pmr::vector<std::byte> wire;
  identity author;
  short_hash id = {};   ///< does not depend on the signature
  std::size_t size = 0; ///< of `wire`, without the proof of a shared signature
  entry_signature signature = entry_signature::own;

  seen_entry as_seen() const;

  /// Whether its author had seen that entry. A full list of seen entries stands for all older ones, too.
  bool has_seen(const seen_entry& other) const;
  bool replaces(const value_entry& other) const;

  /// The order in which concurrent entries win.
  bool is_later_than(const value_entry& other) const { return std::pair{stamp, id} > std::pair{other.stamp, other.id}; }
};

using value_ptr = std::shared_ptr<const value_entry>;
using value_list = std::pmr::vector<value_ptr>;

/// An entry that already counts at its author, and still waits for its signature.
struct value_draft {
  std::shared_ptr<value_entry> entry;
  digest hash;
};

/// Precondition: the statement is within the limits that `read_entry` checks.
value_draft draft_entry(const identity& domain, const identity& author, const value_statement& statement,
                        std::pmr::memory_resource* memory = std::pmr::get_default_resource());

/// Gives 1 to `value_batch_max` drafts one signature. This moves their keys and values, so views of them end.
void sign_drafts(const key_pair& author, std::span<const value_draft> drafts, random_source& random);

/// Returns an entry with its own signature. The precondition is that of `draft_entry`.
value_ptr sign_entry(const identity& domain, const key_pair& author, const value_statement& statement);

/// Does not verify the signature. Errors: those of msgpack_reader, `bad_value`.
expected<value_ptr> read_entry(const identity& domain, byte_view wire,
                               std::pmr::memory_resource* memory = std::pmr::get_default_resource());

/// Verifies the entries of a domain. It verifies a shared signature once, and from then on only the entries' proofs.
class entry_verifier {
public:
  explicit entry_verifier(const identity& domain) : domain_(domain) {}

  bool accepts(const value_entry& entry);

private:
  identity domain_;
  std::set<digest> batches_;
};

/// Returns what a new entry of `author` has seen if it replaces all of `entries`.
seen_list seen_in(const value_list& entries, const identity& author);

/// Whether another one of `entries` replaces `entry`.
bool is_replaced(const value_entry& entry, const value_list& entries);

/// Returns the latest value that no other entry replaces, or null. So an erasure removes only what it has seen.
value_ptr winner_of(const value_list& entries);

} // namespace hanse::internal
