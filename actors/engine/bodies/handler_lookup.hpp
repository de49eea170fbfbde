// Finds the handler that a body is for, by the name in its header or else by its types.
#pragma once

#include "hanse/actors/engine/interface.hpp"
#include "hanse/protocols/wire/envelope.hpp"

namespace hanse::internal {

/// Identifies a handler in all programs, by the names of its argument types with commas or semicolons between them.
/// The upper half is a hash of these names. The lower half ignores namespaces and the types of numbers, so it also
/// finds the handler for a caller that has its own copy of the interface.
std::uint64_t handler_name(std::string_view type_names);

/// Returns the same names without namespaces, and with '#' for each type of numbers.
std::string loosened(std::string_view names);

struct decoded_call {
  caf::message content;
  const handler_types* handler = nullptr;
};

/// Like decode_message for handlers. `name`: the handler that the caller means; 0 if it did not say.
expected<decoded_call> decode_call(std::span<const handler_types> handlers, byte_view body, std::uint64_t name = 0);

/// Whether a body says that it is for one of `handlers`, by the handler's name or by the atom with which it begins.
bool names_handler(std::span<const handler_types> handlers, byte_view body);

/// Writes the name of `handler` into its encoded arguments if they fit another of `handlers`, too. So they also reach
/// the right handler where a call header does not arrive: in a topic, a group or a domain.
void name_if_ambiguous(bytes& body, const handler_types& handler, std::span<const handler_types> handlers);

/// Errors: `bad_config` if a type of the interface is not registered. Otherwise returns the types that cannot travel.
expected<std::string> check_types(std::span<const handler_types> handlers);

/// Like decode_message, for an answer. No result at all counts as an empty `nullable`.
expected<caf::message> decode_results(caf::type_id_list types, byte_view body);

} // namespace hanse::internal
