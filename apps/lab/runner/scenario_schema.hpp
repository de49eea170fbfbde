// The JSON Schema of scenario files, with which editors complete and check them.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns the schema. Its keys, types and limits are those that the reader of scenarios asks for.
nlohmann::json scenario_schema();

} // namespace hanse::app
