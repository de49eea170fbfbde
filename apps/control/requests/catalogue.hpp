// Describes every request that a node serves, for the manual's tables and for the tests of clients.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns a list with the `command`, `subject`, `audience` and `about` of each request, and the forms of its
/// `arguments`, its `reply` and its `progress` lines.
nlohmann::json request_catalogue();

} // namespace hanse::app
