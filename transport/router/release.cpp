#include "hanse/transport/router/release.hpp"

#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>
#include <format>

namespace hanse::internal {

protocol_id release_protocol() {
  return {actors_protocol().name, actors_protocol().major, release_number};
}

static bool advert_lists(const node_advert& advert, const protocol_id& wanted, std::uint16_t least_minor) {
  return std::ranges::any_of(advert.protocols, [&](const protocol_id& p) {
    return p.name == wanted.name && p.major == wanted.major && p.minor >= least_minor;
  });
}

bool has_supported_release(const node_advert& advert) {
  return advert_lists(advert, actors_protocol(), oldest_release_number);
}

expected<unit> check_release(const node_advert& advert) {
  // Every release has listed both protocols. The peers of docs/reference/wire.md do not.
  const bool is_hanse = advert_lists(advert, node_protocol(), 0) && advert_lists(advert, monitor_protocol(), 0);
  if (!is_hanse || has_supported_release(advert)) return ok();
  return error{errc::unsupported_version, std::format("the node {} is too old; upgrade it to Hanse 0.{} or later",
                                                      to_short_string(advert.node), oldest_release_number)};
}

} // namespace hanse::internal
