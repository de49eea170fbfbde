// What config.json files of releases 0.1 and 0.2 may still contain. These are the user's own files, so a node reads
// them in their old form at each start, and never rewrites them.
#pragma once

#include <filesystem>
#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns the configuration with today's keys in place of those of 0.1. An old key that stands beside its successor
/// stays, so that the reader reports it.
nlohmann::json upgrade_config_keys(nlohmann::json config);

/// Returns whether a path that begins with "~" exists literally below `base`. Release 0.2 took "~" for a folder of that
/// name, and its data may still be there.
bool is_in_folder_named_tilde(const std::string& path, const std::filesystem::path& base);

} // namespace hanse::app
