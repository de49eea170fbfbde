// Stores a folder that comes as a stream (domains/content/folder_stream.hpp).
#pragma once

#include "hanse/domains/content/eris.hpp"

namespace hanse::internal {

/// Fills the span with the next bytes and returns their number; 0: the end.
using stream_source = std::function<expected<std::size_t>(std::span<std::byte>)>;

/// Gives each file and each manifest to `store`, a manifest after all that it lists. Returns the capability of the
/// root. Errors: theirs, `truncated`, `bad_value`, `already_exists` (a name twice), `too_deep`, `too_long`.
expected<eris_capability> store_folder(const stream_source& stream,
                                       const std::function<expected<eris_capability>(const stream_source&)>& store);

/// Returns a source that gives these bytes, which must outlive it.
stream_source source_of(byte_view content);

} // namespace hanse::internal
