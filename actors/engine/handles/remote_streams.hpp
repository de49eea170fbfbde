// The streams of CAF 1.x between actors here and on other nodes. CAF expects that no message of a stream is lost. So
// if one fails, or one end is lost, both ends are told.
//
// A source's messages travel as any others through the same handle do, which keeps their order and their flow control.
// They have numbers, so that the reader never gets one that follows a hole. If they are unreliable, a check follows
// them at the next sweep, which reveals a hole at the end. The few messages of a reader are always reliable.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/caf_private/stream_messages.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <map>

namespace hanse::internal {

/// `proxy` stands for a stream's other end. Thread-safe.
class remote_streams {
public:
  /// Notes a message that `sender` sends to `proxy`. Returns its number in the stream, or 0 if it needs none.
  std::uint64_t sent(const compat::stream_step& step, const caf::strong_actor_ptr& sender,
                     const caf::strong_actor_ptr& proxy);

  /// Notes a message of another node to `receiver`. Replaces it with the end of its stream if it follows a hole.
  void received(caf::message& content, std::uint64_t number, caf::actor_id receiver);

  /// Notes that the unreliable messages of a source have left up to `number`, so that they need a check.
  void left(const caf::strong_actor_ptr& proxy, std::uint64_t reader_flow, std::uint64_t number);

  /// Ends the stream of a local reader if one of its messages up to `number` has not come. Returns false then.
  bool check(const caf::strong_actor_ptr& reader, std::uint64_t reader_flow, std::uint64_t number,
             compat::host_type* host);

  /// Ends the stream of a message that has not reached `proxy`.
  void fail(const compat::stream_step& step, const caf::strong_actor_ptr& proxy, const caf::error& why,
            compat::host_type* host);

  /// Ends the streams with `proxy`, which has ended for `reason`.
  void lose(const caf::strong_actor_ptr& proxy, const caf::error& reason, compat::host_type* host);

  /// Sends the checks, tells readers of the streams that have broken, and forgets the streams of local actors that are
  /// gone.
  void sweep(time_ms now);

private:
  struct local_end {
    caf::weak_actor_ptr actor;
    caf::actor_id proxy = 0; ///< its serial
    compat::stream_step began;
    std::uint64_t last_number = 0;
    bool has_source_quit = false;
    time_ms silent_ms = 0; ///< since when nothing has come from a source that has quit
  };
  using stream_key = std::pair<caf::actor_id, std::uint64_t>; ///< the reader, and its number for the stream

  void end_those(const std::function<bool(local_end&)>& is_meant, const caf::error& why, compat::host_type* host);

  checked_mutex mutex_;
  std::map<stream_key, local_end> ends_ HANSE_GUARDED_BY(mutex_);
  std::map<stream_key, std::pair<caf::weak_actor_ptr, caf::error>>
      unreported_ HANSE_GUARDED_BY(mutex_); ///< remote readers, and why their streams broke
  /// Of `left`.
  std::map<stream_key, std::pair<caf::weak_actor_ptr, std::uint64_t>> unchecked_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
