// The rumour of apps/examples/rumour_plugin.cpp with the API of release 0.7, for rumour.py --beside. It is a single
// engine, because engines could not name each other then. That only favours the earlier release.
#include <hanse/actors/plugin.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(rumour_types, caf::first_custom_type_id + 5100)
CAF_ADD_ATOM(rumour_types, rumour, start_atom)
CAF_ADD_ATOM(rumour_types, rumour, push_atom)
CAF_END_TYPE_ID_BLOCK(rumour_types)

namespace rumour {
using spreader_actor = caf::typed_actor<caf::result<bool>(start_atom), caf::result<void>(push_atom, std::int64_t)>;
} // namespace rumour

HANSE_PROTOCOL(rumour::spreader_actor, "rumour/1.0")

namespace rumour {

struct spreader {
  static constexpr std::int64_t round_ms = 200;

  spreader(spreader_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {
    for (const auto& [name, id] : this->context.peers())
      if (id != this->context.self()) others.push_back(id);
  }

  spreader_actor::behavior_type make_behavior() {
    return {[this](start_atom) {
              learn(static_cast<std::int64_t>(context.now_ms()));
              return true;
            },
            [this](push_atom, std::int64_t started_ms) { learn(started_ms); }};
  }

  std::int64_t age_ms() const { return static_cast<std::int64_t>(context.now_ms()) - *started_ms; }

  void learn(std::int64_t started) {
    if (started_ms) return;
    started_ms = started;
    context.event("informed", {{"round", age_ms() / round_ms}});
    await_next_round();
  }

  void await_next_round() {
    self->run_delayed(std::chrono::milliseconds{round_ms - age_ms() % round_ms}, [this] {
      const auto peer = context.remote<spreader_actor>(others[context.random().below(others.size())]);
      hanse::compat::send(self, peer, push_atom_v, *started_ms);
      await_next_round();
    });
  }

  spreader_actor::pointer self;
  hanse::engine_context context;
  std::vector<hanse::identity> others;
  std::optional<std::int64_t> started_ms;
};

} // namespace rumour

HANSE_PLUGIN(caf::id_block::rumour_types, [](hanse::engine_registry& registry) {
  return registry.add<rumour::spreader_actor, rumour::spreader>("rumour");
})
