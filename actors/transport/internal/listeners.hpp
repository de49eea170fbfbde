// What the ports of hanse::remoting need from the node's listeners.
#pragma once

#include "hanse/protocols/wire/protocol_id.hpp"

namespace hanse::internal {

/// A node with hanse::remoting lists this protocol in the hello of a TCP connection that it has accepted. The minor
/// version is the port that has accepted it. Behind a proxy or a NAT, the client has dialled another number.
inline constexpr std::string_view accepted_at_protocol_name = "accepted-at";

/// A transport that keeps a record of its listeners implements this, too.
class listener_record {
public:
  virtual ~listener_record() = default;
  virtual void forget_listener(const std::string& address) = 0; ///< the node has closed it
};

} // namespace hanse::internal
