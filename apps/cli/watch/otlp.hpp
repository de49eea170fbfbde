// Turns the steps of a trace into the spans of OpenTelemetry. docs/reference/monitoring.md describes the result.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Returns a result of `path_of_trace` as TracesData in OTLP's JSON encoding. It leaves out the steps that name no
/// span, which come from nodes of earlier releases.
nlohmann::json otlp_of(const nlohmann::json& path);

} // namespace hanse::app
