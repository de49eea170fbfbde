// See internal/start_checks.hpp.
#include "hanse/actors/parts/internal/start_checks.hpp"

#include "hanse/actors/carriers/spool_directory.hpp"
#include "hanse/actors/sockets/datagram_sockets.hpp"

#include <unistd.h>

namespace hanse::internal {
namespace {

/// Listens for a moment. A transport of a plug-in listens only once, so it is left out.
expected<unit> try_to_listen(const transport_address& address) {
  if (address.scheme == "tls") HANSE_CHECK(listen_tcp(address.host, address.port));
  if (address.scheme == "dtls") HANSE_CHECK(datagram_sockets{}.listen(address.host, address.port));
  if (address.scheme == "spool") HANSE_CHECK(spool_directory::open(address.host));
  if (address.scheme == "unix") {
    HANSE_CHECK(listen_unix(address.host));
    ::unlink(address.host.c_str());
  }
  return ok();
}

expected<unit> check_settings(const node_options& options, const node_transports& transports) {
  for (const auto& text : options.listen) {
    HANSE_TRY(const auto address, parse_transport_address(text, transports.known));
    HANSE_CHECK(try_to_listen(address));
  }
  for (const auto& ticket : options.peers)
    if (const auto advert = parse_ticket(ticket); !advert)
      return error{errc::bad_config, "peers: " + to_string(advert.error())};
  return ok();
}

} // namespace

expected<unit> check_before_migration(const node_core& core, const node_options& options, const node_tuning& tuning,
                                      const node_transports& transports) {
  auto fine = check_settings(options, transports);
  if (fine && tuning.check_settings) fine = tuning.check_settings(core);
  if (fine) return ok();
  return error{fine.code(), fine.error().detail + ". The data is unchanged, so the earlier release can still run"};
}

} // namespace hanse::internal
