#include "hanse/transport/pool/transport_traits.hpp"

#include <algorithm>

namespace hanse {

const transport_traits* find_transport(std::string_view scheme, std::span<const transport_traits> known) noexcept {
  const auto found = std::ranges::find(known, scheme, &transport_traits::scheme);
  return found == known.end() ? nullptr : &*found;
}

expected<unit> check_demands(const transport_traits& offered, const transport_preferences& wanted) {
  if (wanted.ordered && !offered.is_stream) return error{errc::constraint, "not ordered"};
  if (wanted.reliable && !offered.is_stream) return error{errc::constraint, "not reliable"};
  if (wanted.security == security_kind::encrypted && !offered.is_encrypted)
    return error{errc::constraint, "no encrypted channel with forward secrecy"};
  return ok();
}

} // namespace hanse
