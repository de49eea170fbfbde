// Arguments that are too large for one envelope travel ahead of their message, in pieces. The last piece goes first.
// Its number tells the size, so the receiving node reserves room for the whole message within the sender's share, or
// lets the sender wait. The room stays taken until the receiver has handled the message.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

inline constexpr std::size_t piece_size = 256 * 1024; ///< larger: other messages of the same sender wait longer
inline constexpr std::size_t pieces_under_way_min = 8, pieces_under_way_max = 24; ///< per message, by its path
/// How long pieces wait for the next one, or for their message. A sender waits at least as long for room.
inline constexpr time_ms piece_timeout_ms = 60'000;
/// The same while the link makes progress, or the pieces of other messages come: those may be ahead on a slow link.
inline constexpr time_ms piece_timeout_max_ms = 600'000;

/// What a sender of pieces needs of its node.
struct piece_outlet {
  caf::actor_system& system;
  services_ptr services;
  std::shared_ptr<post_queue> posts;
  bool is_stored = false; ///< the message waits in a durable outbox, so a stop need not wait for its pieces
};

/// Sends `arguments` with the source, destination and preferences of `like`. Then calls `done` with the name of the
/// transfer, in the router's thread. `is_reliable`: if the link breaks, the transfer begins again within its ttl.
/// That time begins anew whenever a patient transfer gets further than before.
void send_in_pieces(const piece_outlet& outlet, const envelope& like, shared_bytes arguments,
                    std::function<void(expected<reference>, compat::host_type*)> done, compat::host_type* host,
                    bool is_reliable = false);

/// Sends the arguments of `p` ahead, and then the message, which names them. Then calls `done`, with the error if the
/// message has not left.
void post_in_pieces(const piece_outlet& outlet, post p, std::function<void(const error&, compat::host_type*)> done,
                    compat::host_type* host);

/// Sends the results of `request` ahead. Then gives `done` the answer of `engine`, which has `header` and names the
/// transfer, or else a fault. There is no header if the request has had none.
void answer_in_pieces(const piece_outlet& outlet, const identity& engine, const envelope& request,
                      std::optional<call_header> header, bytes results,
                      std::function<void(post, compat::host_type*)> done);

inline error pieces_gone() {
  return {errc::not_found, "the pieces of this large message are gone; send it again"};
}

/// Thread-safe.
class piece_store {
public:
  explicit piece_store(limit room = kept_pieces_bytes_max) : room_(std::move(room)) {}

  struct whole {
    bytes body;
    std::shared_ptr<void> room; ///< gives the sender's share back when it is destroyed
  };

  /// Keeps the payload of a message of call_kind::piece for the engine or node `receiver`. One peer gets
  /// message_size_max for one receiver, so that a slow engine leaves room for the others. Errors: those of
  /// msgpack_reader, `queue_full`, `too_long`.
  expected<unit> put(const reference& transfer, byte_view payload, const identity& peer, const identity& receiver,
                     time_ms now);

  /// Removes a transfer and returns its bytes behind `header`. Error: that of `pieces_gone`.
  expected<whole> take(const reference& transfer, bytes header = {});

  /// Forgets transfers that were given up. Returns whether others remain. `progress_of` tells when the link of a peer
  /// has last made progress.
  bool sweep(time_ms now, const std::function<time_ms(const identity&)>& progress_of = {});

private:
  struct ledger;
  class reservation;
  struct kept_transfer {
    std::shared_ptr<reservation> room;
    std::map<std::uint64_t, bytes> pieces = {}; ///< by their number
    time_ms last_piece_ms = 0, expires_ms = 0;
  };

  const limit room_;
  checked_mutex mutex_;
  std::map<reference, kept_transfer> transfers_ HANSE_GUARDED_BY(mutex_);
  std::shared_ptr<ledger> ledger_ HANSE_GUARDED_BY(mutex_); ///< null until the first piece
};

} // namespace hanse::internal
