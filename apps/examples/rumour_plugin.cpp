// Rumour spreading by push, as two engines on each node. In each round, a node that knows the rumour asks its peer
// sampler for a node, and tells that node. rumour.json measures how many rounds it takes until all nodes know.
#include <hanse/actors/base/errors.hpp>
#include <hanse/actors/plugin.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(rumour_types, caf::first_custom_type_id + 5100)
CAF_ADD_ATOM(rumour_types, rumour, sample_atom)
CAF_ADD_ATOM(rumour_types, rumour, start_atom)
CAF_ADD_ATOM(rumour_types, rumour, push_atom)
CAF_END_TYPE_ID_BLOCK(rumour_types)

namespace rumour {

using sampler_actor = caf::typed_actor<caf::result<std::string>(sample_atom)>;
using spreader_actor = caf::typed_actor<caf::result<bool>(start_atom), caf::result<void>(push_atom, std::int64_t)>;

} // namespace rumour

HANSE_PROTOCOL(rumour::sampler_actor, "sampler/1.0")
HANSE_PROTOCOL(rumour::spreader_actor, "rumour/1.0")

namespace rumour {

/// Names another node, each with the same probability. A gossip protocol such as Cyclon could take its place.
struct sampler {
  sampler(sampler_actor::pointer, hanse::engine_context context) : context(std::move(context)) {}

  sampler_actor::behavior_type make_behavior() {
    return {[this](sample_atom) -> caf::result<std::string> {
      const auto& names = context.peer_names();
      if (names.size() < 2) return caf::make_error(caf::sec::runtime_error, "a sampler needs two or more \"peers\"");
      const auto& drawn = names[context.random().below(names.size() - 1)];
      return drawn == context.node_name() ? names.back() : drawn;
    }};
  }

  hanse::engine_context context;
};

struct spreader {
  /// The rounds are synchronous as long as a message takes less time than this.
  static constexpr std::int64_t round_ms = 200;

  spreader(spreader_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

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
      push();
      await_next_round();
    });
  }

  void push() {
    const auto sampler = context.local<sampler_actor>("sampler");
    if (!sampler) return self->quit(hanse::to_caf(sampler.error()));
    hanse::compat::request(self, *sampler, std::chrono::seconds{10}, sample_atom_v)
        .then([this](const std::string& node) {
          const auto peer = context.peer<spreader_actor>(node);
          if (!peer) return self->quit(hanse::to_caf(peer.error()));
          hanse::compat::send(self, *peer, push_atom_v, *started_ms);
        });
  }

  spreader_actor::pointer self;
  hanse::engine_context context;
  std::optional<std::int64_t> started_ms; ///< the rumour: when its first round began
};

} // namespace rumour

HANSE_PLUGIN(caf::id_block::rumour_types, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK((registry.add<rumour::sampler_actor, rumour::sampler>("sampler")));
  return registry.add<rumour::spreader_actor, rumour::spreader>("rumour");
})
