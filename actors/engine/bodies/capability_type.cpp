// A capability as a field of a message. See base/type_ids.hpp and body.hpp.
#include "hanse/actors/engine/bodies/capability_type.hpp"

#include "hanse/actors/caf_private/internal/type_registration.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/domains/content/eris.hpp"

namespace hanse::internal {
namespace {

/// Stands for a capability in CAF's table of types. If the library instantiated CAF's templates for eris_capability
/// itself, the linker could merge them with those of a program that has its own `inspect` for that type.
struct registered_capability : eris_capability {
  template <class Inspector>
  friend bool inspect(Inspector& f, registered_capability& x) {
    return inspect_capability(f, x);
  }
};
static_assert(sizeof(registered_capability) == sizeof(eris_capability));

} // namespace

void register_capability_type() {
  constexpr auto name = caf::type_name<eris_capability>::value; // a copy, so that the linker cannot merge it either
  register_type<registered_capability>(caf::type_id_v<eris_capability>, name);
}

std::string capability_text(const eris_capability& x) {
  return to_urn(x);
}

bool parse_capability(std::string_view text, eris_capability& x) {
  const auto read = parse_eris_urn(text);
  if (read) x = *read;
  return read.has_value();
}

} // namespace hanse::internal
