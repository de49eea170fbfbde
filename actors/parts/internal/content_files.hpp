// Stores a file or a folder as content of a domain, and writes content to one. All of these wait. Not installed.
#pragma once

#include "hanse/actors/blocks.hpp"

namespace hanse::internal {

/// Errors: `io_error`, which names the file, and those of node_blocks::put.
expected<content_kept> put_file(node_blocks& blocks, const put_request& request, const std::filesystem::path& file);

/// Replaces `file` when all of the content is durable in a temporary file beside it.
/// Errors: `io_error`, which names the file, `bad_type` for a folder unless `is_raw`, and those of node_blocks::get.
expected<unit> get_file(node_blocks& blocks, const get_request& request, const std::filesystem::path& file, bool is_raw,
                        random_source& random);

/// Errors: those of folder_reader and node_blocks::put_folder.
expected<content_kept> put_folder(node_blocks& blocks, const put_request& request, const std::filesystem::path& folder);

/// Errors: those of folder_writer and node_blocks::get.
expected<unit> get_folder(node_blocks& blocks, get_request request, const std::filesystem::path& folder);

/// Fetches the manifests of a folder, and returns the capabilities of all that they list, and last `content` itself,
/// which may also be a file. Errors: those of node_blocks::get and decode_manifest.
expected<std::vector<eris_capability>> parts_of_content(node_blocks& blocks, const identity& domain,
                                                        const eris_capability& content);

} // namespace hanse::internal
