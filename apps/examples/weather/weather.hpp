// What three weather services agree on: a service that each may offer, and the events of their topic.
#pragma once

#include <hanse/hanse.hpp>

// [service]
struct forecast {
  std::string source; ///< the organisation that answers
  std::int32_t degrees = 0;
  HANSE_FIELDS(source, degrees)
};

class forecaster {
public:
  static constexpr auto protocol = "forecast/2.0";

  explicit forecaster(const hanse::engine_context& context) : name_(context.node_name()) {}

  forecast tomorrow(const std::string& city) const { return {name_, city == "Lisbon" ? 24 : 12}; }
  HANSE_METHODS(tomorrow)

private:
  std::string name_;
};
// [service]

// [event]
struct reports {
  static constexpr auto protocol = "reports/1.0";

  void report(std::string file, hanse::eris_capability capability);
  HANSE_METHODS(report)
};
// [event]
