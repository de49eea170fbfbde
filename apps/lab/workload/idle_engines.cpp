// See internal/idle_engines.hpp.
#include "hanse/lab/workload/internal/idle_engines.hpp"

// The simulator checks `idle_answers` only in scenarios that have neither steps nor engines, whose links are fast, and
// whose only faults are `slow`, `stuck` and `failing`.

namespace hanse::sim {

// Every engine with such a handler would advertise these protocols, so the arguments are ones that no user would
// choose.
using idle_actor = caf::typed_actor<caf::result<void>(caf::idle_atom, caf::ping_atom)>;
using member_actor = caf::typed_actor<caf::result<void>(caf::idle_atom, caf::join_atom)>;

} // namespace hanse::sim

HANSE_PROTOCOL(hanse::sim::idle_actor, "hanse.idle.test/1.0")
HANSE_PROTOCOL(hanse::sim::member_actor, "hanse.member.test/1.0")

namespace hanse::sim {
namespace {

template <class Actor, class Argument>
struct engine_without_work {
  explicit engine_without_work(typename Actor::pointer) {}

  typename Actor::behavior_type make_behavior() {
    return {[](caf::idle_atom, Argument) {}};
  }
};

template <class Actor, class Argument>
void call_without_work(node& from, const identity& to, failure_handler on_failure) {
  const auto call = [callee = from.remote<Actor>(to),
                     on_failure = std::move(on_failure)](caf::event_based_actor* self) {
    compat::request(self, callee, std::chrono::milliseconds{idle_answer_ms}, caf::idle_atom_v, Argument{})
        .then([] {}, [on_failure](const caf::error& why) { on_failure(hanse::to_string(to_hanse(why))); });
  };
  hanse::internal::system_of(*from.core()).spawn(call);
}

} // namespace

expected<unit> start_idle_engine(node& n, const key_pair& key) {
  using engine = engine_without_work<idle_actor, caf::ping_atom>;
  HANSE_CHECK((n.spawn_engine<idle_actor, engine>({.name = std::string{spared_engine}, .key = key})));
  return ok();
}

expected<unit> start_member_engine(node& n, const key_pair& key, const identity& domain) {
  HANSE_CHECK((n.spawn_engine<member_actor, engine_without_work<member_actor, caf::join_atom>>(
      {.key = key, .serves = {domain}})));
  return ok();
}

void call_idle_engine(node& from, const identity& engine, failure_handler on_failure) {
  call_without_work<idle_actor, caf::ping_atom>(from, engine, std::move(on_failure));
}

void call_member_engines(node& from, const identity& domain, failure_handler on_failure) {
  call_without_work<member_actor, caf::join_atom>(from, domain, std::move(on_failure));
}

} // namespace hanse::sim
