// Applies the verdicts of an engine's gate (protocols/routing/gate.hpp) to its typed handlers.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/protocols/routing/gate.hpp"

namespace hanse::internal {

/// The name of a handler in engine_options::handler_callers.
std::string_view rule_name_of(const handler_types& handler);

/// The handlers of an engine that are open to one caller.
class open_handlers {
public:
  /// With `is_call`, the handlers that are only for events are closed, too.
  explicit open_handlers(std::span<const handler_types> all, const verdict& admitted = {}, bool is_call = false);

  std::span<const handler_types> list() const noexcept { return fewer_ ? *fewer_ : all_; }

  /// Like decode_call. If some handlers are closed, a body that fits none of the others is `permission_denied`.
  expected<decoded_call> decode(byte_view body, std::uint64_t name = 0) const;

private:
  std::span<const handler_types> all_;
  std::optional<std::vector<handler_types>> fewer_;
};

/// Asks a subscriber's gate about the events of a publisher.
verdict verdict_on_events(const node_core& core, const gate& subscriber, const identity& publisher);

} // namespace hanse::internal
