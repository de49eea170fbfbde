// The blocks of a domain's blocklace, as the request `domain_graph` returns them.
#pragma once

#include "hanse/control/requests/domains.hpp"
#include "hanse/domains/membership/membership_protocol.hpp"

namespace hanse::app {

/// Returns a reply with only `creators`, `blocks` and `left_out`.
domain_graph_request::reply graph_of(const lace_drawing& drawing,
                                     const std::function<std::string(const identity&)>& name_of);

} // namespace hanse::app
