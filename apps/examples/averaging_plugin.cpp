// Gossip averaging, after Jelasity, Montresor and Babaoglu (2005). Each node begins with a random number. Once in each
// cycle, it asks a random peer for its number, and both take the mean of the two. averaging.json measures the variance.
#include <hanse/actors/base/errors.hpp>
#include <hanse/actors/plugin.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(averaging_types, caf::first_custom_type_id + 5200)
CAF_ADD_ATOM(averaging_types, averaging, start_atom)
CAF_ADD_ATOM(averaging_types, averaging, exchange_atom)
CAF_END_TYPE_ID_BLOCK(averaging_types)

namespace averaging {

using averager_actor = caf::typed_actor<caf::result<void>(start_atom), caf::result<double>(exchange_atom, double)>;

} // namespace averaging

HANSE_PROTOCOL(averaging::averager_actor, "averaging/1.0")

namespace averaging {

struct averager {
  struct parameters {
    std::uint32_t cycles = 30;
    std::uint32_t report_every = 1; ///< cycles

    friend bool inspect(auto& f, parameters& x) {
      return f.object(x).fields(
          f.field("cycles", x.cycles).fallback(30U),
          f.field("report_every", x.report_every).fallback(1U).invariant([](auto n) { return n > 0; }));
    }
  };

  static constexpr std::uint64_t cycle_ms = 1000;

  averager(averager_actor::pointer self, hanse::engine_context context, parameters settings)
      : self(self), context(std::move(context)), settings(settings),
        value(static_cast<double>(this->context.random().below(1'000'000)) / 1e6) {}

  averager_actor::behavior_type make_behavior() {
    return {[this](start_atom) { begin_cycle(); },
            [this](exchange_atom, double theirs) { return std::exchange(value, (value + theirs) / 2); }};
  }

  /// All nodes begin a cycle at the same instant, and each has its exchange at a random time within the cycle.
  void begin_cycle() {
    if (cycle % settings.report_every == 0) context.event("estimate", {{"cycle", cycle}, {"value", value}});
    if (cycle++ == settings.cycles) return context.event("done");
    self->run_delayed(std::chrono::milliseconds{context.random().below(cycle_ms * 9 / 10)}, [this] { exchange(); });
    self->run_delayed(std::chrono::milliseconds{cycle_ms}, [this] { begin_cycle(); });
  }

  void exchange() {
    const auto& names = context.peer_names();
    if (names.empty()) return self->quit(caf::make_error(caf::sec::runtime_error, "averaging needs \"peers\""));
    const auto peer = context.peer<averager_actor>(names[context.random().below(names.size())]);
    // Another exchange may change the value meanwhile. Adding the difference keeps the sum of all values the same.
    hanse::compat::request(self, *peer, std::chrono::milliseconds{cycle_ms}, exchange_atom_v, value)
        .then([this, sent = value](double theirs) { value += (theirs - sent) / 2; },
              [this](const caf::error&) { context.event("missed"); });
  }

  averager_actor::pointer self;
  hanse::engine_context context;
  const parameters settings;
  double value;
  std::uint32_t cycle = 0;
};

} // namespace averaging

HANSE_PLUGIN(caf::id_block::averaging_types, [](hanse::engine_registry& registry) {
  return registry.add<averaging::averager_actor, averaging::averager>("averaging");
})
