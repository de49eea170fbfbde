// What Hanse's own transports declare. A router gets the traits of its node's transports, and knows none by its name.
#pragma once

#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/link/datagram_link.hpp"
#include "hanse/transport/pool/transport_traits.hpp"

namespace hanse {

inline constexpr transport_traits tls_traits{
    .scheme = "tls", .form = address_form::host_port, .is_stream = true, .is_encrypted = true};

inline constexpr transport_traits unix_traits{
    .scheme = "unix", .form = address_form::path, .is_stream = true, .is_encrypted = true};

inline constexpr transport_traits mem_traits{
    .scheme = "mem", .form = address_form::name, .is_stream = true, .is_encrypted = true, .needs_machine = false};

inline constexpr transport_traits circuit_traits{.scheme = "circuit",
                                                 .form = address_form::relayed,
                                                 .is_stream = true,
                                                 .is_encrypted = true,
                                                 .protocol = "hanse.circuit"};

inline constexpr transport_traits punch_traits{
    .scheme = "punch", .form = address_form::name, .is_stream = true, .is_encrypted = true, .protocol = "hanse.punch"};

inline constexpr transport_traits dtls_traits{.scheme = "dtls",
                                              .form = address_form::host_port,
                                              .is_encrypted = true,
                                              .payload_max = datagram_payload_max,
                                              .reach = transport_reach::session};

inline constexpr transport_traits spool_traits{.scheme = "spool",
                                               .form = address_form::path,
                                               .delay_ms = delay_tolerant_ttl_ms,
                                               .payload_max = bundle_payload_max,
                                               .reach = transport_reach::courier,
                                               .protocol = spool_protocol_name,
                                               .may_block = true};

} // namespace hanse
