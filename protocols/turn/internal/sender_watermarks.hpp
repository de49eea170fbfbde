// How far a durable engine has handled the reliable messages of each sender. A watermark commits with the turn of its
// message, so the router needs no watermark of its own before delivery, and restores its streams from these.
//
// A watermark has two parts. The position in the sender's stream recognises retransmissions. A durable sender also
// repeats a message in new streams, so it numbers its messages (see turn_outbox.hpp), and the watermark has the last
// number. It is kept for durable_memory_ms. An older message may have been handled under a watermark that is gone, so
// it is in doubt. When the senders of one node fill its share, its oldest watermarks go early, and the same holds for
// what they covered.
#pragma once

#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/unicast/internal/in_stream.hpp"

#include <set>

namespace hanse::internal {

/// Not thread-safe.
class sender_watermarks {
public:
  sender_watermarks(turn_rows& rows, limit senders) : rows_(rows), watermark_shares_(std::move(senders)) {}

  expected<unit> load();

  /// The records for reliable_unicast::host_durable.
  std::vector<key_value_write> streams(const identity& engine, time_ms now) const;

  /// Returns none if the engine shall get this message. Otherwise, returns the result for its sender.
  std::optional<errc> screen(const inbound& in, const outbox_position& position, time_ms now);

  /// Records a message as handled, with the result for its sender.
  void advance(const inbound& in, const outbox_position& position, errc result, time_ms now);

  std::uint64_t number_of(const identity& sender) const; ///< of its last message here; 0: none

  /// Returns the sender's node. It is known only if the sender has a watermark or was the last one screened.
  identity node_of(const identity& sender) const;

  /// Erases the oldest watermarks of a node that no retransmission needs any more. Returns false if it has none.
  bool forget_oldest(const identity& node, time_ms now);

  /// Writes the watermarks that have changed to `rows.next`, and erases those whose messages cannot come again.
  void write(time_ms now);

private:
  struct sender_watermark {
    stream_record stream;
    std::uint64_t number = 0;
    identity node; ///< whose share it uses
  };

  bool free_quota(const account& node, time_ms now);
  std::uint64_t forgotten_number(const identity& node) const;

  turn_rows& rows_;
  std::map<identity, sender_watermark> watermarks_;
  std::set<identity> changed_;
  quota<> watermark_shares_;
  std::pair<identity, identity> screened_; ///< the last sender with its node, whose watermark may not exist yet
  time_ms sweep_ms_ = 0, eviction_ms_ = 0;
};

} // namespace hanse::internal
