// Memory for tables that may outgrow a node's bound. Beyond a small part, it is the mapping of a file, so the system
// keeps only those pages in memory for which it has room. The file has no name, and ends with the process.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <functional>
#include <memory_resource>

namespace hanse::internal {

/// The first `unspilled_bytes` are ordinary memory. So is the rest if `folder` cannot take it, which `on_failure` then
/// hears of. Not thread-safe.
std::shared_ptr<std::pmr::memory_resource> make_spilling_memory(std::filesystem::path folder,
                                                                std::size_t unspilled_bytes,
                                                                std::function<void(const error&)> on_failure);

} // namespace hanse::internal
