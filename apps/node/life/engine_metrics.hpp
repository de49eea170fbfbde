// The figures of a node's engines as Prometheus reads them.
#pragma once

#include "hanse/control/requests/engines.hpp"

namespace hanse::app {

std::string metric_label(const char* name, const std::string& value);

/// An engine without a name has its short identity as the label `engine`.
std::string engine_metrics(const std::string& node, const engine_figures_request::reply& figures);

} // namespace hanse::app
