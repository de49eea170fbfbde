// The engine type "averager" for declared_figures.py. It is the push-pull averaging of Jelasity, Montresor and Babaoglu
// (2005): in each cycle of a second, it reports its value, and then averages it with that of a random peer.
#include <hanse/actors/plugin.hpp>

namespace averager {

using averager_actor = caf::typed_actor<caf::result<void>(std::string, double), caf::result<void>(double)>;

} // namespace averager

HANSE_PROTOCOL(averager::averager_actor, "averager/1.0")

namespace averager {

struct settings {
  std::int64_t cycles = 0;
};

template <class Inspector>
bool inspect(Inspector& f, settings& x) {
  return f.object(x).fields(f.field("cycles", x.cycles));
}

struct state {
  using parameters = settings;

  state(averager_actor::pointer self, hanse::engine_context given_context, const settings& given)
      : self(self), context(std::move(given_context)), cycles(given.cycles), value(draw(1000) / 1000.0) {}

  averager_actor::behavior_type make_behavior() {
    for (int cycle = 0; cycle <= cycles; ++cycle) {
      const std::chrono::seconds begin{1 + cycle};
      self->run_delayed(begin, [this, cycle] { context.event("estimate", {{"cycle", cycle}, {"value", value}}); });
      if (cycle < cycles) self->run_delayed(begin + std::chrono::milliseconds{100 + draw(800)}, [this] { push(); });
    }
    return {[this](const std::string& sender, double other) {
              const auto share = (other - value) / 2;
              value += share;
              if (const auto peer = context.peer<averager_actor>(sender)) hanse::compat::send(self, *peer, share);
            },
            [this](double share) { value -= share; }};
  }

  int draw(std::size_t count) { return static_cast<int>(context.random().below(count)); }

  void push() {
    const auto& names = context.peer_names();
    const auto& drawn = names[context.random().below(names.size() - 1)];
    if (const auto peer = context.peer<averager_actor>(drawn == context.node_name() ? names.back() : drawn))
      hanse::compat::send(self, *peer, std::string{context.node_name()}, value);
  }

  averager_actor::pointer self;
  hanse::engine_context context;
  std::int64_t cycles;
  double value;
};

} // namespace averager

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) {
  return registry.add<averager::averager_actor, averager::state>("averager");
})
