// Reads and writes the list "schedule" of a scenario, by the keys that each action declares.
#pragma once

#include "hanse/lab/files/scenario_file.hpp"

namespace hanse::app {

/// Returns the actions, ascending by time.
std::vector<sim::action> read_schedule(object_reader& in, const sim::scenario& s);

nlohmann::ordered_json json_of_schedule(const std::vector<sim::action>& schedule, const sim::scenario& s);

} // namespace hanse::app
