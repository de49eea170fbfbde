// The keys of a log's rows. Each begins with `l`, the log's number and one of the letters below.
#pragma once

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

/// A start reads all rows before the entries.
inline constexpr char chain_row = 'c';       ///< publisher, epoch -> topic_log::chain
inline constexpr char first_epoch_row = 'f'; ///< publisher -> see topic_cursor::first_epochs
inline constexpr char loss_row = 'm';        ///< topic -> nothing; see topic_log::has_had_losses_
inline constexpr char sender_row = 'n';      ///< engine -> see topic_log::senders
inline constexpr char entry_row = 'x';       ///< publisher, epoch, topic_log::entry_key -> the entry

inline constexpr std::size_t log_prefix_size = 9;

inline constexpr auto chain_mark_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };

/// Appends eight bytes that sort like the number.
inline void append_number(bytes& key, std::uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) key.push_back(static_cast<std::byte>(number >> shift));
}

inline std::uint64_t number_at(byte_view key, std::size_t at) {
  std::uint64_t number = 0;
  for (auto i = at; i < std::min(at + 8, key.size()); ++i) number = number << 8 | std::to_integer<unsigned>(key[i]);
  return number;
}

inline bytes log_prefix(std::uint64_t number) {
  auto key = to_bytes("l");
  append_number(key, number);
  return key;
}

} // namespace hanse::internal
