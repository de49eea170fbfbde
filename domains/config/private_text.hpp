// Reads files with secrets that people may have saved again, in any form that text_decoder takes.
#pragma once

#include "hanse/crypto/keys/key_file.hpp"

namespace hanse {

/// Returns the lines of a file without spaces at their ends, each ended by "\n".
/// Errors: those of read_private_file and text_decoder.
expected<secret_bytes> read_private_text(const std::filesystem::path& path, std::size_t size_max);

/// Like load_key_file, but also for a file in UTF-16.
expected<key_pair> load_edited_key_file(const std::filesystem::path& path, const passphrase_source& passphrase = {});

} // namespace hanse
