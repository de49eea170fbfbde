// Describes the engines of a plug-in without starting a node. It does not need CAF's headers.
#pragma once

#include "hanse/crypto/error.hpp"

#include <filesystem>
#include <string>

namespace hanse {

/// Loads a plug-in, and returns a JSON list with the type, protocol and handlers of each of its engines. Call it once
/// in a process, before the first actor_system. Errors: those of load_plugin and add_plugin_engines.
expected<std::string> describe_plugin(const std::filesystem::path& file);

} // namespace hanse
