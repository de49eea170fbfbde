// The engine of this test. Its handlers do what engines commonly do with senders and handles, and report each run.
#pragma once

#include "generated/access_control/plan.hpp"

#include <hanse/actors/node.hpp>

namespace outsiders {

/// What one run keeps from the outsider. All secrets have one length, so that they change no timing.
inline std::string secret; // NOLINT(*-avoid-non-const-global-variables): `inspect` has no other input

/// The argument of `quit`. The name of its field is a secret, too.
struct farewell {
  std::string text;
};

template <class Inspector>
bool inspect(Inspector& f, farewell& x) {
  return f.object(x).fields(f.field(secret, x.text));
}

} // namespace outsiders

CAF_BEGIN_TYPE_ID_BLOCK(outsider_types, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(outsider_types, (outsiders::farewell))
CAF_ADD_ATOM(outsider_types, outsiders, note_atom)
CAF_ADD_ATOM(outsider_types, outsiders, reply_atom)
CAF_ADD_ATOM(outsider_types, outsiders, bounce_atom)
CAF_ADD_ATOM(outsider_types, outsiders, forward_atom)
CAF_ADD_ATOM(outsider_types, outsiders, fail_atom)
CAF_ADD_ATOM(outsider_types, outsiders, give_atom)
CAF_ADD_ATOM(outsider_types, outsiders, spawn_atom)
CAF_ADD_ATOM(outsider_types, outsiders, lend_atom)
CAF_ADD_ATOM(outsider_types, outsiders, tell_atom)
CAF_ADD_ATOM(outsider_types, outsiders, ask_atom)
CAF_ADD_ATOM(outsider_types, outsiders, hand_atom)
CAF_ADD_ATOM(outsider_types, outsiders, pass_atom)
CAF_ADD_ATOM(outsider_types, outsiders, fetch_atom)
CAF_ADD_ATOM(outsider_types, outsiders, quit_atom)

namespace outsiders {
using mark = std::uint64_t;
using small_actor = caf::typed_actor<caf::result<mark>(mark), caf::result<void>(note_atom, mark)>;
using giver_actor = caf::typed_actor<caf::result<small_actor>(give_atom, mark)>;
} // namespace outsiders

CAF_ADD_TYPE_ID(outsider_types, (outsiders::small_actor))
CAF_ADD_TYPE_ID(outsider_types, (outsiders::giver_actor))
CAF_END_TYPE_ID_BLOCK(outsider_types)

HANSE_PROTOCOL(outsiders::small_actor, "small/1.0")
HANSE_PROTOCOL(outsiders::giver_actor, "giver/1.0")

namespace outsiders {

/// What the engines need of the test.
struct engine_setting {
  engine_plan plan;
  hanse::identity peer; ///< gets what the engine delegates or passes on, and `give` returns its handle
  std::string child_name;
  hanse::key_pair child_key;
  /// Notes a run of a handler. Returns false if the handler must not answer, which ends a chain of replies.
  std::function<bool(const std::string& handler, mark)> runs;
};

hanse::expected<hanse::identity> spawn(hanse::node& n, hanse::engine_options options, const engine_setting& setting);

/// Returns the handlers of an engine with rules.
std::span<const hanse::handler_types> all_handlers();

} // namespace outsiders
