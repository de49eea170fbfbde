// What three weather services agree on: a service that each may offer, and the events of their topic.
#pragma once

#include <hanse/hanse.hpp>

// [service]
/// Takes a city. Returns the organisation that answers, and tomorrow's temperature.
using forecast_actor = caf::typed_actor<caf::result<std::string, std::int32_t>(std::string)>;
HANSE_PROTOCOL(forecast_actor, "forecast/1.0")

struct forecaster {
  forecaster(forecast_actor::pointer, const hanse::engine_context& context) : name(context.node_name()) {}
  forecast_actor::behavior_type make_behavior() {
    return {[this](const std::string& city) -> caf::result<std::string, std::int32_t> {
      return {name, city == "Lisbon" ? 24 : 12};
    }};
  }
  std::string name;
};
// [service]

// [event]
/// An event has the name of a file, and the capability that fetches the file.
using report_actor = caf::typed_actor<caf::result<void>(std::string, hanse::eris_capability)>;
// [event]
