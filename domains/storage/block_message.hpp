// The messages of `blocks/1` between members of a domain. Layout: block_message.cpp.
#pragma once

#include "hanse/domains/storage/block_store.hpp"
#include "hanse/protocols/wire/protocol_id.hpp"

#include <variant>

namespace hanse {

inline constexpr std::size_t block_names_max = 256;   ///< names in one message
inline constexpr std::size_t search_names_max = 64;   ///< names in one search
inline constexpr std::size_t message_blocks_max = 64; ///< blocks in one message; 29 of 32 KiB fit
inline constexpr std::size_t message_bytes_max =
    928 * 1024; ///< bytes of blocks in one message; leaves room for names in body_size_max
inline constexpr std::uint8_t search_ttl_max = 8;

/// "blocks/1"
inline protocol_id blocks_protocol() {
  return {"blocks", 1, 0};
}

struct named_block {
  digest name;
  byte_view bytes; ///< borrowed from the body that was decoded
};

/// Requests blocks.
struct blocks_get {
  std::vector<digest> names;
};

/// Delivers requested blocks, and names those that are not here. A get may have several answers.
struct blocks_answer {
  std::vector<named_block> blocks;
  std::vector<digest> missing;
};

/// Asks which of these blocks the receiver has.
struct blocks_ask {
  std::vector<digest> names;
};

/// Answers an ask, or a search that reached this node.
struct blocks_presence {
  std::vector<digest> have;
  std::vector<digest> missing; ///< empty in answers to a search
};

/// Searches for blocks. Members forward it, and each member that has some of them answers `asker` directly.
struct blocks_search {
  std::uint64_t nonce = 0; ///< chosen by the asker; copies are dropped
  identity asker;
  std::uint8_t ttl = search_ttl_max;
  std::optional<identity> topic; ///< the search follows this topic's tree; empty: a random walk
  std::vector<digest> names;
};

/// Asks the receiver to keep blocks for the domain.
struct blocks_put {
  std::uint64_t id = 0; ///< chosen by the sender
  time_ms until = 0;
  std::vector<byte_view> blocks; ///< their names are their hashes
};

/// The result of a put, sent after the commit. `receipt` is empty if nothing was kept. No put has the id 0, with which
/// a member refuses a get or an ask. Earlier releases ignore that, but would take a new kind of message for an offence.
struct blocks_stored {
  std::uint64_t id = 0;
  errc code = errc::none; ///< why blocks were refused
  byte_view receipt;
};

using block_message =
    std::variant<blocks_get, blocks_answer, blocks_ask, blocks_presence, blocks_search, blocks_put, blocks_stored>;

/// Precondition: the message is within the limits above.
bytes encode(const block_message& m);

/// Whether the body is a blocks_answer, whose blocks the receiver checks against their names. Reads only its kind.
bool is_blocks_answer(byte_view body) noexcept;

/// The views in the result point into `body`. Errors: those of msgpack_reader, `bad_version`, `bad_type` (an unknown
/// kind), `bad_value`.
expected<block_message> decode_block_message(byte_view body);

} // namespace hanse
