#include "hanse/domains/storage/block_message.hpp"

#include "hanse/domains/storage/storage_receipt.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// The messages are arrays `[kind, 1, …]`. `name` is `bin 32`.
//
//   kind  message   further fields
//   0     get       `[name, …]` at most 256
//   1     answer    `[name, block, name, block, …]` at most 64 blocks, each bin ≤ 32,768; `[name, …]` that the sender
//                     lacks, at most 256
//   2     ask       `[name, …]` at most 256
//   3     presence  `[name, …]` that the sender has; `[name, …]` that it lacks; at most 256 each
//   4     search    nonce uint; asker `identity`; TTL uint 1 to 8; topic `identity / nil`; `[name, …]` at most 64
//   5     put       id number; until number; `[block, …]` 1 to 64, each bin ≤ 32,768
//   6     stored    id number; error uint ≤ 255, 0: none; receipt bin ≤ 4096, empty: nothing was stored
//
// The blocks in one message have at most 950,272 bytes, which is 29 blocks of 32 KiB. `stored` answers a `put` after
// the commit. It has a receipt for the stored blocks and the error of the others. A repeated `put` gets the same
// answer. A node answers the `put` of a member that it trusts too little with the error `untrusted`, and such a
// member's `get` or `ask` with the same error and the id 0. A node drops a search if it has seen the nonce, or if the
// asker is not a member that it trusts.

namespace hanse {

namespace {

using internal::field, internal::list_of;

constexpr internal::message_format block_message_format{.size_max = body_size_max};

/// Names and blocks take turns in one array.
void transfer_blocks(msgpack_writer& out, const std::vector<named_block>& blocks) {
  out.array(2 * blocks.size());
  for (const auto& b : blocks) internal::write_values(out, b.name, b.bytes);
}

void transfer_blocks(msgpack_reader& in, std::vector<named_block>& blocks) {
  const auto count = in.array(2 * message_blocks_max);
  if (count % 2 != 0) in.fail(errc::bad_value);
  for (std::size_t i = 0; i < count && in.good(); i += 2) {
    auto& b = blocks.emplace_back();
    internal::read_values(in, b.name, field(b.bytes, stored_block_size_max));
  }
}

constexpr auto block_message_fields = overloaded{
    [](is<blocks_answer> auto& m, const auto& f) {
      f([&m](auto& codec) { transfer_blocks(codec, m.blocks); }, list_of(m.missing, block_names_max));
    },
    [](is<blocks_presence> auto& m, const auto& f) {
      f(list_of(m.have, block_names_max), list_of(m.missing, block_names_max));
    },
    [](is<blocks_search> auto& m, const auto& f) {
      f(field(m.nonce, UINT64_MAX), m.asker, field(m.ttl, search_ttl_max), m.topic, list_of(m.names, search_names_max));
    },
    [](is<blocks_put> auto& m, const auto& f) {
      f(m.id, m.until, list_of(m.blocks, message_blocks_max, stored_block_size_max));
    },
    [](is<blocks_stored> auto& m, const auto& f) { f(m.id, m.code, field(m.receipt, receipt_size_max)); },
    [](auto& get_or_ask, const auto& f) { f(list_of(get_or_ask.names, block_names_max)); },
};

constexpr auto check_block_message = overloaded{
    [](const blocks_search& m) { return m.ttl == 0 ? errc::bad_value : errc::none; },
    [](const blocks_put& m) { return m.blocks.empty() ? errc::bad_value : errc::none; },
    [](blocks_stored& m) {
      if (!is_known_errc(static_cast<std::uint8_t>(m.code))) m.code = errc::internal; // a later build's reason
      return errc::none;
    },
    [](const auto&) { return errc::none; },
};

} // namespace

bytes encode(const block_message& m) {
  std::size_t bytes = 0; // reserved at once: a growing buffer would copy a full message ten times
  if (const auto* answer = std::get_if<blocks_answer>(&m))
    for (const auto& b : answer->blocks) bytes += b.bytes.size() + 64;
  if (const auto* put = std::get_if<blocks_put>(&m))
    for (const auto& b : put->blocks) bytes += b.size() + 64;
  return internal::encode_message(m, block_message_format, block_message_fields, bytes + 64);
}

bool is_blocks_answer(byte_view body) noexcept {
  msgpack_reader in{body};
  in.array(codec_tokens_max);
  return in.unsigned_integer() == block_message_format.first_kind + block_message{blocks_answer{}}.index() && in.good();
}

expected<block_message> decode_block_message(byte_view body) {
  return internal::decode_message<block_message>(body, block_message_format, block_message_fields, check_block_message);
}

} // namespace hanse
