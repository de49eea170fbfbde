// Checks a block database that no node has open. block_database.cpp, which knows the layout, defines it.
#pragma once

#include "hanse/crypto/error.hpp"

#include <cstdint>
#include <filesystem>

namespace hanse {

/// Reads all of the file, and counts the blocks that do not have their hash. Errors: those of sqlite_file::inspect.
expected<std::uint64_t> count_damaged_blocks(const std::filesystem::path& path);

} // namespace hanse
