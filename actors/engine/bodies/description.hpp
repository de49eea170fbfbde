// An engine's description of its handlers, with the names and types of their fields. docs/reference/values.md has the
// format.
#pragma once

#include "hanse/actors/engine/body.hpp"

namespace hanse::internal {

/// Whether a call asks an engine for its description: it is for the handler "?", and has no arguments.
bool asks_for_description(byte_view body);

/// Returns a JSON object with the member "handlers". Without `system`, it cannot see past a handle in a struct.
/// It marks the handlers for which `has_rule` holds.
std::string describe_handlers(std::span<const handler_types> handlers, caf::actor_system* system,
                              const std::function<bool(const handler_types&)>& has_rule = {});

/// The same for an operator, with the member "continuations": the handlers that only the engine's objects reach.
std::string describe_for_operator(std::span<const handler_types> handlers, caf::actor_system* system);

/// Returns the JSON for a type that needs no type id. `read_new` reads a new value of it.
std::string describe_type(bool (*read_new)(caf::deserializer&));

/// Returns these types for people: ("add", job{text: text, priority?: int32}).
std::string describe_types(caf::type_id_list types, caf::actor_system* system);

} // namespace hanse::internal
