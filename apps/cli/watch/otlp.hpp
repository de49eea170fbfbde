// Turns the steps of a trace into the spans of OpenTelemetry. docs/reference/monitoring.md describes the result.
#pragma once

#include "hanse/control/requests/routes.hpp"

namespace hanse::app {

/// Returns the steps of a trace as TracesData in OTLP's JSON encoding. It leaves out the steps that name no
/// span, which come from nodes of earlier releases.
nlohmann::json otlp_of(const std::string& trace, const std::vector<trace_step>& steps);

} // namespace hanse::app
