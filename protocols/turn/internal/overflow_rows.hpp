// Stores a message whose body is too large for an envelope. Its own row has the beginning of the body, and rows of the
// kind `overflow` have the rest. So no row is larger than a megabyte, which backups and exports rely on.
#pragma once

#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

/// Returns the message with as much of its body as an envelope takes.
envelope head_of(envelope message);

/// Returns the rows with the rest of the body. The message's id is its number.
turn_rows::list overflow_rows_of(const envelope& message);

/// Returns only the keys of those rows.
std::vector<std::string> overflow_keys_of(const envelope& message);

/// Returns the whole message. Errors: those of the disk, `too_long`.
expected<envelope> with_overflow(envelope head, const turn_rows& rows, std::size_t size_max = SIZE_MAX);

} // namespace hanse::internal
