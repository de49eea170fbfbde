// The streams of CAF 1.x between actors here and on other nodes. If one end is lost, the other would wait for ever. CAF
// itself watches only readers with another CAF node id, and a representative has the id of this process.
#pragma once

#include "hanse/actors/caf_private/stream_messages.hpp"

#include <map>

namespace hanse::internal {

/// `far` is the serial of the representative of a stream's other end. Thread-safe.
class remote_streams {
public:
  /// Notes a message that `sender` sends to `far`.
  void sent(const compat::stream_step& step, const caf::strong_actor_ptr& sender, caf::actor_id far);

  /// Notes a message of another node to `receiver`.
  void received(const compat::stream_step& step, caf::actor_id receiver);

  /// Ends the streams with `far`, which has ended for `reason`.
  void lose(caf::actor_id far, const caf::error& reason, compat::host_type* host);

  /// Forgets the streams of local actors that are gone.
  void sweep();

private:
  struct local_end {
    caf::weak_actor_ptr actor;
    caf::actor_id far = 0;
    compat::stream_step began;
  };

  std::mutex mutex_;
  std::map<std::pair<caf::actor_id, std::uint64_t>, local_end> ends_; ///< by the reader, and its number for the stream
};

} // namespace hanse::internal
