// Sends the spans of a node to a collector of OpenTelemetry, by OTLP over HTTP.
#pragma once

#include "hanse/actors/node_parts.hpp"

#include <thread>

namespace hanse::app {

/// Starts a thread that reads the node's traced steps, so that a slow collector delays no message. When the thread is
/// stopped, it tries once more to send what is left. It must end before the node does.
std::jthread export_spans(const node_parts& node, const std::string& collector);

} // namespace hanse::app
