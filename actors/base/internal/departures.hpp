// Tells a sender when its one-way messages have left this node, or were dropped here; see hanse::when_sent and
// remote_options::reports_failures.
//
// A message may wait in a window, a stream, the pool or a link, and may fail in each. Its body goes with it, and is
// freed when the node is done with the message. So the end of the body's memory signals its departure.
#pragma once

#include "hanse/crypto/error.hpp"
#include "hanse/protocols/wire/shared_bytes.hpp"

#include <functional>
#include <list>
#include <mutex>

namespace hanse::internal {

/// The bodies of one handle that the node still holds. Thread-safe.
class departures : public std::enable_shared_from_this<departures> {
public:
  /// Returns an empty body, which counts until its last owner has dropped it.
  std::shared_ptr<bytes> new_body();

  /// Calls `then` when all bodies that were made so far are gone. It runs in any thread, which may hold any lock.
  void when_gone(std::function<void()> then);

private:
  /// The bodies between two calls of `when_gone`.
  struct batch {
    std::size_t bodies = 0;
    std::function<void()> then = {}; ///< empty while bodies may join
  };
  struct counted_body;

  void end_batches();

  std::mutex mutex_;
  std::list<batch> batches_; ///< the oldest first
};

/// Returns the same body, which takes `report` along wherever its message waits.
std::shared_ptr<bytes> with_loss_report(std::shared_ptr<bytes> body, std::function<void(const error&)> report);

/// Calls the report of a body whose message was dropped, if it has one.
void report_loss(const shared_bytes& body, const error& why);

} // namespace hanse::internal
