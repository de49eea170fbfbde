// hanse cluster export: the nodes of a scenario for those who run containers.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// Returns a manifest of the scenario's nodes. It contains their private keys, which are generated here. `image` is a
/// container image with the program. `key_file` is the path of a temporary file, which must not exist yet. Errors:
/// `already_exists`, `io_error`.
expected<std::string> export_cluster(const scenario_file& plan, bool for_kubernetes, const std::string& image,
                                     const std::filesystem::path& key_file);

} // namespace hanse::app
