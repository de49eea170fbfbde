// ERIS 1.0 (Encoding for Robust Immutable Storage, https://eris.codeberg.page/spec): encodes content of any size as
// encrypted blocks of equal size, and a short capability to read it. Encoder and decoder are streams with constant
// memory: one block per level. A block's name is the BLAKE2b-256 of its bytes, so a node can store and check it without
// any key. Everybody who has the capability can read the content.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/crypto/random.hpp"

#include <deque>
#include <functional>
#include <optional>

namespace hanse {

/// The two block sizes of the specification; the value is the base 2 logarithm and goes into the capability.
enum class eris_block_size : std::uint8_t {
  small = 10, ///< 1 KiB, recommended below 16 KiB of content
  large = 15, ///< 32 KiB
};

constexpr std::size_t bytes_of(eris_block_size s) noexcept {
  return std::size_t{1} << static_cast<unsigned>(s);
}

/// What the specification recommends for content of `size` bytes: small below 16 KiB (ERIS 1.0 section 2.1).
constexpr eris_block_size recommended_block_size(std::uint64_t size) noexcept {
  return size < 16 * 1024 ? eris_block_size::small : eris_block_size::large;
}

inline constexpr std::size_t eris_pair_size = 64;       ///< bytes of a reference and a key in an inner node
inline constexpr std::size_t eris_capability_size = 66; ///< bytes

/// References in one inner node.
constexpr std::size_t arity_of(eris_block_size s) noexcept {
  return bytes_of(s) / eris_pair_size;
}

/// The highest level that content below 2^63 bytes needs. A capability that claims more is refused before anything is
/// fetched.
constexpr std::uint8_t eris_level_max(eris_block_size s) noexcept {
  return s == eris_block_size::small ? 13 : 5;
}

/// A key of ChaCha20, or a convergence secret.
using eris_key = std::array<std::byte, 32>;

/// The convergence secret of all zeros. Equal content under an equal secret gives equal blocks, so with this one,
/// anybody who guesses the content can recognise its blocks.
inline constexpr eris_key eris_null_secret{};

/// A node of the tree: where its block is, and the key that opens it.
struct eris_pair {
  digest reference;
  eris_key key{};
  friend bool operator==(const eris_pair&, const eris_pair&) = default;
};

/// Everything that is needed to read content. This is a secret: never log it.
struct eris_capability {
  eris_block_size block_size = eris_block_size::large;
  std::uint8_t level = 0; ///< of the root; 0: the root is the content's only block
  eris_pair root;
  friend bool operator==(const eris_capability&, const eris_capability&) = default;
};

/// 66 bytes: block size, level, reference, key.
bytes encode(const eris_capability& c);

/// Errors: `truncated`, `trailing_bytes`, `bad_value` (no such block size), `too_deep` (above eris_level_max).
expected<eris_capability> decode_eris_capability(byte_view wire);

/// `urn:eris:` and 106 characters of base 32 (RFC 4648, no padding).
std::string to_urn(const eris_capability& c);

/// Errors: those of decode_eris_capability, `bad_value` (prefix, character), `not_canonical` (spare bits).
expected<eris_capability> parse_eris_urn(std::string_view text);

/// Receives each block that the encoder makes. The view is valid during the call. An error stops the encoder.
using eris_block_sink = std::function<expected<unit>(const digest& reference, byte_view block)>;

/// Makes a leaf from `content`, which fills a whole block. Writes the encrypted block to `block`, which has the same
/// size and may be the same memory. Leaves are independent, so several can be made at once, in any order.
eris_pair make_eris_leaf(const eris_key& convergence_secret, byte_view content, std::span<std::byte> block) noexcept;

/// Encodes a stream. Memory: one block for the content and one per level, together less than 224 KiB. The sink gets
/// children before their parents, and equal blocks each time they occur. Not thread-safe.
class eris_encoder {
public:
  eris_encoder(eris_block_size size, const eris_key& convergence_secret, eris_block_sink sink);

  /// Takes more content, in pieces of any size. Errors: those of the sink. After an error, the encoder only returns
  /// that error.
  expected<unit> update(byte_view content);

  /// Adds the next content as a leaf that make_eris_leaf made under the same secret. The caller keeps the leaf's block;
  /// the sink does not get it. Precondition: the content so far fills whole blocks. Errors: as for update.
  expected<unit> add_leaf(const eris_pair& leaf);

  /// Ends the content. Call once. Errors: the sink's.
  expected<eris_capability> finish();

  std::uint64_t content_size() const noexcept { return content_size_; }

private:
  expected<unit> leaf(byte_view content);
  expected<unit> add(std::size_t level, const eris_pair& pair);
  expected<unit> node(std::size_t level);
  expected<unit> note(expected<unit> result);

  eris_block_size size_;
  eris_key secret_;
  eris_block_sink sink_;
  bytes pending_;             // content of a block that is not full
  bytes cipher_;              // one block, reused
  std::vector<bytes> levels_; // [n]: the pairs of nodes of level n that have no parent yet
  std::uint64_t content_size_ = 0;
  std::optional<error> failed_;
};

/// Whether a block still has to be compared with its reference. Blocks from the store are trusted: it checks what it
/// reads.
enum class block_check : std::uint8_t { hash, trusted };

/// A node of the tree, as eris_walk visits it.
struct eris_node {
  eris_pair pair;
  std::uint8_t level = 0;
  bool last = true; ///< the last one of its level, with the end of the content; it may be partly filled
};

/// Visits a tree in the order of its content, each inner node before the nodes below it. Levels only decrease, so there
/// are no loops. All inner nodes except the last of each level must be full, as encoders make them. Memory: one block
/// per level.
class eris_walk {
public:
  /// Starts at the leaf `first_leaf`, but still visits the inner nodes on the way there.
  explicit eris_walk(const eris_capability& c, std::uint64_t first_leaf = 0, std::uint64_t size_max = UINT64_MAX);

  /// The current node; null at the end.
  const eris_node* current() const noexcept { return current_ ? &*current_ : nullptr; }

  /// Descends into the current node, an inner one, with its block. `bad_checksum` means that this is another block:
  /// nothing has changed, so try another copy. All other errors are permanent, since the capability is damaged or
  /// forged: `bad_value` (size), `decryption_failed` (key or level), `not_canonical` (shape), `too_long` (above
  /// `size_max`).
  expected<unit> enter(byte_view block, block_check check = block_check::hash);

  /// Moves on to the node after the current one. After an inner node, this skips everything below it.
  void next();

  eris_block_size block_size() const noexcept { return size_; }

private:
  struct frame {
    bytes pairs;
    std::size_t count, index;
    std::uint8_t level; // of the node that the pairs are in
    bool last;
  };
  void take_current();

  eris_block_size size_;
  std::uint64_t skip_, size_max_;
  std::vector<frame> path_;
  std::optional<eris_node> current_;
};

/// Bounds of a decoder.
struct eris_decoder_config {
  std::size_t ahead_max = 64;          ///< leaves that `wanted` names in advance, so that they can be fetched
  std::uint64_t size_max = 1ull << 40; ///< bytes of content, 1 TiB. A small tree can claim 2^60 of zeros
  std::uint64_t offset = 0;            ///< where to begin in the content
};

/// Takes a part of the content, in order. The view is valid during the call.
using eris_content_sink = std::function<void(byte_view content)>;

/// Decodes a stream. The caller asks which blocks are wanted, fetches them, and provides them.
/// Memory: a block, one per level, and `ahead_max` pairs.
class eris_decoder {
public:
  explicit eris_decoder(const eris_capability& c, const eris_decoder_config& config = {});

  /// The references that are needed, in order; the first one is needed now. If blocks are equal, a reference occurs
  /// more than once. Empty only when the decoder is done.
  std::vector<digest> wanted() const;

  /// The first reference that is wanted; null when the decoder is done.
  const digest* next() const noexcept;

  /// The inner node that leads to the leaves after the known ones, or null. If it is provided early, `wanted` can name
  /// more leaves.
  const digest* inner() const noexcept;

  /// Whether `provide` accepts this block now: the next leaf, or the node that `inner` returns.
  bool takes(const digest& reference) const noexcept;

  /// Takes a block for which `takes` returns true. Errors: those of eris_walk::enter; `bad_value` if the last leaf has
  /// no padding or `config.offset` is behind the end. After any error but `bad_checksum`, the content cannot be read.
  expected<unit> provide(const digest& reference, byte_view block, const eris_content_sink& out,
                         block_check check = block_check::hash);

  bool done() const noexcept { return leaves_.empty() && !walk_.current(); }
  std::uint64_t content_size() const noexcept { return content_size_; } ///< bytes that came out so far

private:
  expected<unit> leaf(byte_view block, const eris_content_sink& out, block_check check);
  void refill();

  eris_walk walk_;
  eris_decoder_config config_;
  std::deque<eris_node> leaves_;
  bytes plain_;
  std::uint64_t content_size_ = 0;
  std::size_t skip_; // bytes to leave out of the first leaf
};

} // namespace hanse
