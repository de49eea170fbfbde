// The keys that earlier releases used in configurations, scenarios and answers. Readers of files see only today's keys.
// docs/guide/upgrading.md lists the old ones for users.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string_view>

namespace hanse::app {

/// Returns the document with today's keys in place of old ones. An old key whose value is wrong, or which stands beside
/// its successor, stays, so that the reader reports it.
nlohmann::json upgrade_config_keys(nlohmann::json config);
nlohmann::json upgrade_scenario_keys(nlohmann::json scenario);

/// Returns the answer to a control command with the old keys beside today's. "look" is what `hanse top` sees.
nlohmann::json with_old_keys(std::string_view command, nlohmann::json answer);

} // namespace hanse::app
