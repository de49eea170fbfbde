// What the engines of a change (key_moves.hpp) have said about themselves in their greetings. No key may move to an
// engine that would admit more callers to its object.
#pragma once

#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/turn/internal/resharding_state.hpp"

namespace hanse::internal {

/// Not thread-safe.
class sibling_rules {
public:
  sibling_rules(const identity& engine, const identity& node) : engine_(engine) { engines_[engine].node = node; }

  void set_own(const engine_access* access); ///< null: the engine has no rules
  bytes greeting() const;

  /// Errors: those of msgpack_reader.
  expected<unit> hear(const identity& sibling, byte_view greeting);
  void forget_others();

  /// Errors: `permission_denied` if an engine that shall have keys admits a caller that one which has them refuses.
  expected<unit> check(const resharding_state& change) const;

private:
  struct rule {
    std::string handler; ///< empty: the whole engine
    std::vector<identity> identities = {};
    std::optional<identity> domain = {};
    std::uint8_t level_max = 0;
  };
  struct terms {
    identity node;
    std::vector<rule> rules;
  };

  bool is_within(const rule& inner, const rule& outer, const resharding_state& change) const;

  const identity engine_;
  std::map<identity, terms> engines_;
};

} // namespace hanse::internal
