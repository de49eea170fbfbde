// Stores a file as content of a domain, and writes content to a file. Both wait. Not installed.
#pragma once

#include "hanse/actors/blocks.hpp"

namespace hanse::internal {

/// Errors: `io_error`, which names the file, and those of node_blocks::put.
expected<content_kept> put_file(node_blocks& blocks, const put_request& request, const std::filesystem::path& file);

/// Replaces `file` when all of the content is durable in a temporary file beside it.
/// Errors: `io_error`, which names the file, and those of node_blocks::get.
expected<unit> get_file(node_blocks& blocks, const get_request& request, const std::filesystem::path& file,
                        random_source& random);

} // namespace hanse::internal
