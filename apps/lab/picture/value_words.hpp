// Small parts of showing a value to people.
#pragma once

#include "hanse/protocols/wire/codec.hpp"

namespace hanse::sim {

/// What a signed value or a certificate claims.
struct signed_outline {
  std::string_view type;
  byte_view content;
  std::size_t signers = 0, members = 0;
};

/// Returns nothing for other bytes. Does not verify, because that would fill the nodes' caches and so change the run.
std::optional<signed_outline> look_into_signed(byte_view wire);

/// Returns at most `size` bytes, and does not end within a character.
std::string_view whole_characters(std::string_view text, std::size_t size);

std::string one_line(std::string_view text);  ///< with escapes for control characters
std::string size_in_words(std::size_t bytes); ///< "9.8 KiB"

} // namespace hanse::sim
