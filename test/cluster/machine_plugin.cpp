// The engine type "machine" for processors.py. It reports the time zone, and how the C library rounds.
#include <hanse/actors/plugin.hpp>
#include <hanse/hanse.hpp>

#include <bit>
#include <cmath>
#include <ctime>

namespace machine {

using probe_actor = caf::typed_actor<caf::result<std::string>(std::string)>;

struct probe {
  explicit probe(probe_actor::pointer) {}

  static probe_actor::behavior_type make_behavior() {
    return {[](const std::string&) {
      std::uint64_t roundings = 0;
      for (int i = 1; i < 20'000; ++i)
        for (const double x = i * 0.00037; const double y : {std::exp(x), std::log(x), std::pow(x, 1.3), std::sin(x)})
          roundings = roundings * 31 + std::bit_cast<std::uint64_t>(y);
      const std::time_t epoch = 0;
      std::tm local{};
      ::localtime_r(&epoch, &local);
      return std::to_string(roundings) + ' ' + std::to_string(local.tm_gmtoff);
    }};
  }
};

} // namespace machine

HANSE_PROTOCOL(machine::probe_actor, "machine/1.0")

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) {
  return registry.add<machine::probe_actor, machine::probe>("machine");
})
